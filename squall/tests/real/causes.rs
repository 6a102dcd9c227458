//! From a finding to its cause: a node's state, the story, `squall play RUN` and `replay --bin`.

use std::fs;

use squall_harness::sample_or_all;

use crate::hunts::install_node;
use crate::languages::{Language, test_each_language};
use crate::process::{RunningCommand, run};
use crate::shell::{Shell, repo_path};
use crate::starters::run_shell_command;

const FORGETS_VOTE: (&str, &str) =
    ("set_term(me.current_term, voted_for=msg.src)", "me.voted_for = msg.src");
const IGNORES_TERM: (&str, &str) = (
    r#"(msg["last_log_term"], msg["last_log_index"]) >= (me.log[-1]["term"], last_index())"#,
    r#"msg["last_log_index"] >= last_index()"#,
);

/// Replays a plan with a changed Raft solution. Returns the shell and the report.
fn replay_raft(plan: &str, changes: &[(&str, &str)]) -> (Shell, String) {
    let shell = Shell::new();
    install_node(&shell, &changes.iter().fold(solution(), |it, (old, new)| it.replace(old, new)));
    fs::copy(repo_path(&format!("tests/report/plans/{plan}.json")), shell.path("plan")).unwrap();
    let report = run(&shell, "replay plan --bin ./node.py").assert_code(1).stdout.clone();
    (shell, report)
}

fn solution() -> String {
    fs::read_to_string(repo_path("lessons/25-raft-database/solution/python/node.py")).unwrap()
}

fn assert_in_order(report: &str, parts: &[&str]) {
    let story = report.split_once("What happened").expect(report).1;
    let mut rest = &*story.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("no {part:?} in order: {report}")).1;
    }
}

#[test]
fn a_forgotten_vote_is_told_in_order_and_a_fix_shows_the_vote_that_it_refuses() {
    let (shell, report) = replay_raft("forgotten-vote", &[FORGETS_VOTE]);
    let votes = ["n0 → n1 vote term=1 granted=true", "n0 → n2 vote term=1 granted=true"];
    assert_in_order(&report, &[votes[0], "restart n0", "voted_for: \"n1\" → None", votes[1]]);
    // Two nodes disagree, so neither is suggested.
    assert!(!report.contains("--node"), "{report}");
    install_node(&shell, &solution());
    run(&shell, "replay latest --bin ./node.py")
        .assert_code(0)
        .assert_stdout_contains("before 0.673  n0 → n2  vote term=1 granted=true")
        .assert_stdout_contains("now    0.673  n0 → n2  vote term=1 granted=false");
}

#[test]
fn the_message_that_overwrites_an_entry_is_shown_whole() {
    let (_, report) =
        replay_raft("overwritten-entry", &[IGNORES_TERM, ("node.agree", "0 and print")]);
    let parts = [
        "request_vote term=5",
        "vote term=5 granted=true",
        "to:13",
        "log[3]: {term: 4",
        "→ {term: 2",
    ];
    assert_in_order(&report, &parts);
    assert!(!report.contains("comparison and the write"), "{report}");
}

#[test]
#[ignore = "slow: replays a Raft in Python for each marked message"]
fn a_saved_run_passes_without_any_marked_message() {
    let (shell, report) = replay_raft("forgotten-vote", &[FORGETS_VOTE]);
    let marked = report.lines().filter(|line| line.get(4..7) == Some(". *")).count();
    assert!(marked >= 2, "{report}");
    let dir = fs::canonicalize(shell.path("store/latest")).unwrap();
    let play = |script: &str| {
        let command = format!("play {} --no-page", dir.display());
        RunningCommand::start_with_stdin(&shell, &command, script).finish(120).output
    };
    play("finish\n").assert_code(1).assert_stdout_contains("without changes: broken");
    play("drop 1\nreset\nfinish\n")
        .assert_code(1)
        .assert_stdout_contains("without changes: broken");
    for number in 1..=sample_or_all(1, marked) {
        let ended = play(&format!("drop {number}\nfinish\n"));
        assert!(!ended.stdout.contains("✗ broken") && ended.stdout.contains("edit "), "{ended:?}");
    }
    play("drop 99\n").assert_stdout_contains("expected a number from 1 to");
    play("drop n0 n2 ballot 0\n").assert_stdout_contains("the run has no such message");
    play("drop n0 n2 vote 0\nfinish\n").assert_stdout_contains("loses n0 n2 vote 0");
    run(&shell, "play latest --no-page --seed 5").assert_code(64);
}

test_each_language!(shown_state_is_traced_within_its_limits_and_leaves_the_hash_alone);

fn shown_state_is_traced_within_its_limits_and_leaves_the_hash_alone(language: &Language) {
    let Language { name, build, program } = language;
    let (source, run_call, show) = match *name {
        "python" => (
            "node.py",
            "node.run()",
            r#"node.show(lambda: {"me": node.id, "log": [7] * 100, "big": "x" * 5000})"#,
        ),
        "javascript" => (
            "node.js",
            "node.run()",
            r#"node.show(() => ({ me: node.id, log: Array(100).fill(7), big: "x".repeat(5000) }))"#,
        ),
        _ => (
            "main.go",
            "node.Run()",
            r#"node.ShowEachStep(func() squall.Body {
                return squall.Body{"me": node.ID, "log": make([]int, 100), "big": [5000]int{}}
            })"#,
        ),
    };
    let shell = Shell::new();
    shell.run(&format!("new {name} echo --dir mine")).assert_code(0);
    let test = || {
        assert!(build.is_empty() || run_shell_command(build, &shell.path("mine")), "{name}");
        let command = format!("test echo --bin mine/{program} --time-limit 2 --seed 1 --json");
        run(&shell, &command).assert_code(0).verdict()["hash"].clone()
    };
    let (plain, path) = (test(), format!("mine/{source}"));
    let text = shell.read(&path).replace(run_call, &format!("{show}; {run_call}"));
    fs::write(shell.path(&path), text).unwrap();
    assert_eq!(test(), plain);
    let trace = shell.read("store/latest/trace.jsonl");
    let is_view = |line: &&str| line.contains(r#""k":"view","a":"n1""#);
    let [view] = trace.lines().filter(is_view).collect::<Vec<_>>()[..] else { panic!("{trace}") };
    assert!(view.contains(r#""me":"n1""#) && view.contains(r#""log.length":100"#), "{view}");
    assert!(view.contains("log[36]") && !view.contains("log[35]") && view.len() < 4_000, "{view}");
}
