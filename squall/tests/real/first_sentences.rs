//! Tests that a report begins with the cause of a failure, and blames nothing else.

use std::fs;

use crate::hunts::install_node;
use crate::process::run;
use crate::shell::{Shell, repo_path};

/// Starts a lesson with its solution in Python, after some replacements.
fn start_with_mistake(lesson: &str, changes: &[(&str, &str)]) -> Shell {
    let shell = Shell::new();
    shell.run(&format!("learn start {lesson} --lang python")).assert_code(0);

    let solution = repo_path(&format!("lessons/{lesson}/solution/python/node.py"));
    let mut code = fs::read_to_string(solution).unwrap();
    for (old, new) in changes {
        assert!(code.contains(old), "{old}");
        code = code.replacen(old, new, 1);
    }
    fs::write(shell.path(&format!("{lesson}/node.py")), code).unwrap();
    shell
}

/// Installs a generator of unique IDs, given the body of its handler.
fn install_generator(handler: &str) -> Shell {
    let shell = Shell::new();
    let program = format!(
        "#!/usr/bin/env python3\nfrom squall import *\nnode = Node()\n@node.on('generate')\n\
         def generate(msg):\n    {handler}\nnode.run()\n"
    );
    install_node(&shell, &program);
    shell
}

fn first_line_after<'a>(report: &'a str, marker: &str) -> &'a str {
    let (_, rest) = report.split_once(marker).unwrap_or_else(|| panic!("{report}"));
    rest.trim_start().lines().next().unwrap()
}

#[test]
fn a_list_as_destination_is_named_instead_of_a_lua_error() {
    let shell = start_with_mistake("40-cap", &[("node.send(peer,", "node.send(node.peers,")]);
    let ended = shell.run("learn check 40 --rules --star 1");
    ended.assert_code(1).assert_stdout_contains("(\"dest\") of a \"gossip\" message is [");
    assert!(!ended.stdout.contains(".lua"), "{}", ended.stdout);
}

#[test]
#[ignore = "slow: several seconds"]
fn the_exception_of_a_copy_comes_first() {
    let shell = start_with_mistake("40-cap", &[("node.send(peer,", "node.send(peer + 1,")]);
    let report = shell.run("learn check 40 --rules --star 1").stdout;
    let first = first_line_after(&report, "✗ broken");
    assert!(first.starts_with("Error at node.py:") && first.contains("TypeError"), "{report}");
}

#[test]
#[ignore = "slow: checks a star twice"]
fn a_rule_and_its_retry_show_the_exception_of_a_run_that_held() {
    let changes = [("lambda: reply(entry[", "reply(entry["), ("if all(", "if False and all(")];
    let shell = start_with_mistake("40-cap", &changes);
    for marker in ["✗ broken", "✗ still fails"] {
        let report = shell.run("learn check 40 --star 2").stdout;
        let first = first_line_after(&report, marker);
        assert!(first.contains("TypeError") && first.contains("node.py:"), "{report}");
    }
}

#[test]
fn two_leaders_are_reported_in_the_checkers_words() {
    let shell = Shell::new();
    shell.run("learn start 22 --lang python").assert_code(0);
    let lines = shell.run("learn check 22 --star 2 --json").json_lines();
    assert!(lines[0]["why"].as_str().unwrap().contains("has two leaders"), "{lines:?}");
}

#[test]
fn an_unrecorded_id_is_explained_with_one_small_addition() {
    let shell = start_with_mistake("02-lost-replies", &[("counted.add(name)", "pass")]);
    shell.run("learn check 2 --rules --star 2").assert_code(1).assert_stdout_contains("9, not 3.");
}

#[test]
fn a_paxos_story_concerns_only_the_failing_key() {
    let change = (r#"if latest["accepted_ballot"] > 0:"#, r#"if latest["accepted_value"]:"#);
    let shell = start_with_mistake("31-paxos", &[change]);
    let report = shell.run("learn check 31 --rules --star 2").stdout;

    let fields = report.split_whitespace().filter_map(|word| word.strip_prefix("key="));
    let mut keys: Vec<u64> = fields.filter_map(|key| key.parse().ok()).collect();
    keys.dedup();
    assert_eq!(keys.len(), 1, "{report}");
}

#[test]
fn a_missing_reply_is_shrunk() {
    let handler = "if node.id != 'n0': \
                   node.reply(msg, {'type': 'generate_ok', 'id': [msg.src, msg['msg_id']]})";
    let shell = install_generator(handler);
    run(&shell, "hunt unique-ids --bin ./node.py --node-count 2 --runs 1 --seed 1")
        .assert_stdout_contains("got no reply")
        .assert_stdout_contains("shrunk from");
}

#[test]
fn an_exception_after_the_violation_is_not_called_its_cause() {
    for (seconds, is_blamed) in [(0.01, true), (2.9, false)] {
        // The nodes share nothing, and none stores a value.
        let program = format!(
            "#!/usr/bin/env python3\nfrom squall import *\nnode = Node()\n\
             for name in ['read', 'write', 'cas']:\n    \
             node.on(name)(lambda msg: node.reply(msg, dict(type=msg.type + '_ok', value=1)))\n\
             node.after({seconds}, lambda: 1 / 0)\nnode.run()\n"
        );
        let shell = Shell::new();
        install_node(&shell, &program);

        let flags = "--node-count 2 --rate 30 --time-limit 3 --seed 1 --no-shrink";
        for command in
            [format!("test lin-kv --bin ./node.py {flags}").as_str(), "analyze store/latest"]
        {
            let ended = run(&shell, command);
            ended.assert_code(1).assert_stdout_contains("(node.py:6)");
            assert_eq!(ended.stdout.contains("fix that first"), is_blamed, "{}", ended.stdout);
        }
    }
}
