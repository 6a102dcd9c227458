//! The files saved for a run, and the cleanup when saving fails.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::shell::{CommandOutput, SQUALL, Shell};

const RUN: &str = "test -w broadcast --time-limit 20 --nemesis partition,kill --seed 7";

const FILES: [&str; 16] = [
    ".squall-manifest",
    "command.txt",
    "history.edn",
    "history.txt",
    "latency-quantiles.png",
    "latency-quantiles.svg",
    "latency-raw.png",
    "latency-raw.svg",
    "messages.svg",
    "plan.json",
    "rate.png",
    "rate.svg",
    "results.edn",
    "results.json",
    "timeline.html",
    "trace.jsonl",
];

#[test]
fn run_is_saved_and_linked_as_latest() {
    let shell = Shell::new();
    shell.run(RUN).assert_code(0);
    assert_eq!(file_names(&shell.path("store/broadcast/latest")), FILES);
    assert_eq!(file_names(&shell.path("store")), [".gitignore", "broadcast", "current", "latest"]);
    for link in ["store/latest", "store/current", "store/broadcast/latest"] {
        let target = fs::read_link(shell.path(link)).unwrap();
        assert!(target.is_relative(), "a store can be moved: {}", target.display());
        assert!(shell.path(link).join("plan.json").is_file(), "{link}");
    }
    let trace = shell.read("store/latest/trace.jsonl");
    let lines: Vec<serde_json::Value> =
        trace.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines[0]["type"], "trace");
    for (e, line) in lines[1..].iter().enumerate() {
        assert_eq!(line["e"], e, "numbers without gaps: {line}");
    }
    let last = lines.last().unwrap();
    assert_eq!((&last["k"], &last["name"]), (&"verdict".into(), &"held".into()), "{last}");
    let edn = shell.read("store/latest/history.edn");
    assert!(edn.lines().all(|line| line.starts_with('{') && line.ends_with('}')), "{edn}");
    assert!(shell.read("store/latest/results.edn").contains(":valid? true"));
    // A second run updates the links, even if it has the same timestamp.
    let first = fs::read_link(shell.path("store/latest")).unwrap();
    shell.run("test -w echo --time-limit 1 --seed 1").assert_code(0);
    assert_ne!(first, fs::read_link(shell.path("store/latest")).unwrap());
    assert!(shell.path("store/broadcast/latest/plan.json").is_file());
}

#[test]
fn saved_files_do_not_depend_on_the_environment() {
    let (here, there) = (Shell::new(), Shell::new());
    let line = "test -w lin-kv --time-limit 10 --rate 20 --latency 20 --latency-dist exponential \
        --nemesis partition,kill --nemesis-interval 1 --seed 11";
    here.run(line).assert_code(0);
    fs::create_dir(there.path("home")).unwrap();
    let mut command = there.command(line);
    command.env("TZ", "Asia/Kathmandu").env("HOME", there.path("home")).env("LC_ALL", "C");
    CommandOutput::from_output(line, command.output().unwrap()).assert_code(0);
    for file in FILES {
        let read = |shell: &Shell| fs::read(shell.path("store/latest").join(file)).unwrap();
        assert!(read(&here) == read(&there), "{file} differs");
    }
}

#[test]
fn failed_write_leaves_no_partial_run() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 1 --seed 1").assert_code(0);
    let latest = fs::read_link(shell.path("store/latest")).unwrap();
    // The limits, in 512-byte blocks, are too small for the plan, the trace and a sweep's results,
    // respectively.
    for (blocks, line) in
        [(1, RUN.to_owned()), (40, RUN.to_owned()), (1, "test echo --seeds 0..40".to_owned())]
    {
        let ended = run_with_file_size_limit(&shell, blocks, &line);
        ended.assert_code(74);
        assert_eq!(ended.stderr.lines().count(), 1, "{ended:#?}");
        assert!(ended.stderr.starts_with("squall: cannot write "), "{ended:#?}");
        assert_eq!(ended.stdout, "", "{ended:#?}");
        assert_eq!(latest, fs::read_link(shell.path("store/latest")).unwrap());
        assert!(shell.path("store/latest/results.json").is_file());
        let left = file_names(&shell.path("store/broadcast"));
        assert!(left.is_empty(), "{line} left {left:?}");
        assert_eq!(file_names(&shell.path("store/echo")).len(), 2, "{line}");
    }
}

#[test]
fn run_is_saved_even_if_its_diagrams_do_not_fit() {
    let shell = Shell::new();
    let ended = run_with_file_size_limit(&shell, 40, "test -w echo --time-limit 1 --seed 1");
    ended.assert_code(0);
    assert!(ended.stdout.contains("held"), "{ended:#?}");
    assert_eq!(ended.stderr.lines().count(), 1, "{ended:#?}");
    assert!(ended.stderr.starts_with("squall: cannot draw latency-raw.png, "), "{ended:#?}");
    let left = file_names(&shell.path("store/latest"));
    assert!(left.contains(&"timeline.html".to_owned()), "{left:?}");
    assert!(!left.iter().any(|name| name.ends_with(".png")), "half a picture is none: {left:?}");
}

/// Runs a command with files limited to `blocks` blocks, to simulate a full disk.
pub(crate) fn run_with_file_size_limit(shell: &Shell, blocks: u32, line: &str) -> CommandOutput {
    let script = format!("trap '' XFSZ; ulimit -f {blocks}; exec \"$0\" \"$@\"");
    let mut command = Command::new("sh");
    command.args(["-c", &script, SQUALL]).args(line.split_whitespace());
    command.current_dir(shell.path(""));
    CommandOutput::from_output(line, command.output().unwrap())
}

fn file_names(dir: &Path) -> Vec<String> {
    let files = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut names: Vec<_> =
        files.map(|file| file.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}
