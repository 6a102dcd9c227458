//! Checks that the documentation matches the program: `squall doc`, the help text and the page for
//! Maelstrom users.

use std::collections::BTreeSet;
use std::path::Path;

use crate::shell::{Shell, repo_path};

#[test]
fn every_workload_error_service_and_fault_is_documented() {
    let shell = Shell::new();
    shell.run("doc").assert_code(0).assert_stdout_contains("doc/workloads.md");
    let workloads = shell.read("doc/workloads.md");
    for part in ["## kafka\n", "| `commit_offsets {\"offsets\":{str:int}}` |", "- `raft`: "] {
        assert!(workloads.contains(part), "{part} is not in {workloads}");
    }
    let protocol = shell.read("doc/protocol.md");
    for part in
        ["| 30 | txn-conflict | had no", "| 13 | crash | may", "- `lin-tso`: ", "- `pause`: "]
    {
        assert!(protocol.contains(part), "{part} is not in {protocol}");
    }
    shell.run("doc doc/workloads.md").assert_code(73);
}

#[test]
fn doc_prints_topics_and_never_overwrites_files() {
    let shell = Shell::new();
    for (topic, says) in [
        ("errors", "| 20 | key-does-not-exist | had no effect |"),
        ("services", "- `lin-kv`: "),
        ("faults", "- `partition`: "),
        ("protocol", "| `in_reply_to` |"),
        ("echo", "| `echo "),
        ("held", "not a proof"),
        ("node error", "exit code is 76"),
        ("sq09", "chmod +x"),
        ("clock-skew", "--nemesis clock-skew"),
        ("power", "--nemesis power"),
        ("lose-response", "A fault of real servers"),
    ] {
        shell.run(&format!("doc {topic}")).assert_code(0).assert_stdout_contains(says);
        assert!(!shell.path(topic).exists(), "{topic} is printed, not written");
    }
    shell.run("doc pages").assert_code(0).assert_stdout_contains("pages/protocol.md");
    shell.run("doc pages").assert_code(0);
    std::fs::write(shell.path("pages/protocol.md"), "my own").unwrap();
    std::fs::remove_file(shell.path("pages/workloads.md")).unwrap();
    let ended = shell.run("doc pages");
    ended.assert_code(73);
    assert!(ended.stderr.contains("pages/protocol.md already exists"), "{ended:#?}");
    assert!(ended.stderr.contains("nothing was written"), "{ended:#?}");
    assert_eq!(shell.read("pages/protocol.md"), "my own");
    assert!(!shell.path("pages/workloads.md").exists());
}

/// Adds the finding codes, such as `SQ09`, in the sources below `dir`.
fn collect_finding_codes(dir: &Path, codes: &mut BTreeSet<String>) {
    for path in dir.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            collect_finding_codes(&path, codes);
        } else if path.extension().is_some_and(|it| it == "rs") {
            let text = std::fs::read_to_string(path).unwrap();
            let numbers = text.split("\"SQ").skip(1).filter_map(|rest| rest.get(..2));
            codes.extend(numbers.filter(|it| it.parse::<u8>().is_ok()).map(|it| format!("SQ{it}")));
        }
    }
}

#[test]
fn every_finding_code_is_explained() {
    let (shell, mut codes) = (Shell::new(), BTreeSet::new());
    for dir in ["course", "crates", "servers"] {
        collect_finding_codes(&repo_path(dir), &mut codes);
    }
    assert!(codes.len() >= 20, "{codes:?}");
    shell.run("doc not-converged").assert_stdout_contains("still return different results");
    for code in codes {
        shell.run(&format!("doc {code}")).assert_stdout_contains(&format!("## {code}: "));
    }
}

#[test]
fn help_lists_every_fault() {
    let shell = Shell::new();
    shell.run("doc").assert_code(0);
    let protocol = shell.read("doc/protocol.md");
    let (_, faults) = protocol.split_once("## Faults").unwrap();
    let help = shell.run("test --help").assert_code(0).stdout.clone();
    let mut words = help.split(|letter: char| letter.is_whitespace() || letter == '.');
    let names: Vec<_> = faults.split('`').skip(1).step_by(2).collect();
    assert!(names.len() > 10, "{names:?}");
    for name in names.iter().filter(|name| !name.starts_with("--")) {
        assert!(words.clone().any(|word| word == *name), "{name} is not in {help}");
    }
    assert!(words.any(|word| word == "--nemesis"));
}

/// The flags of `maelstrom test`, as listed in its help text.
const MAELSTROM_FLAGS: &[&str] = &[
    "availability",
    "bin",
    "concurrency",
    "consistency-models",
    "help",
    "key-count",
    "latency",
    "latency-dist",
    "leave-db-running",
    "log-net-recv",
    "log-net-send",
    "log-stderr",
    "logging-json",
    "max-txn-length",
    "max-writes-per-key",
    "nemesis",
    "nemesis-interval",
    "no-ssh",
    "node",
    "node-count",
    "nodes",
    "nodes-file",
    "password",
    "rate",
    "ssh-private-key",
    "strict-host-key-checking",
    "test-count",
    "time-limit",
    "topology",
    "username",
    "workload",
];

#[test]
fn every_maelstrom_flag_is_accepted_and_documented() {
    let help = Shell::new().run("test --help").assert_code(0).stdout.clone();
    let page = include_str!("../../../docs/maelstrom.md");
    for name in MAELSTROM_FLAGS {
        let flag = format!("--{name}");
        let mut words = help.split([' ', '\n', ',']);
        assert!(words.any(|word| word == flag), "{flag} is not in {help}");
        assert!(page.contains(&format!("`{flag}`")), "{flag} is not in docs/maelstrom.md");
    }
}
