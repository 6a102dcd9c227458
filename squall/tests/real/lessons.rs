//! `squall learn check`: grading a learner's program with stars and hints.

use std::fs;

use squall_harness::wait_until;

use crate::process::RunningCommand;
use crate::shell::Shell;

#[test]
#[ignore = "slow: several seconds"]
fn program_gets_stars_and_a_relevant_hint() {
    let shell = Shell::new();
    shell.run("learn start 7 --lang python").assert_code(0);
    let begun = shell.run("learn check 7");
    begun
        .assert_code(1)
        .assert_stdout_contains("★★")
        .assert_stdout_contains("✗ broken")
        .assert_stdout_contains("Hint:");
    assert!(shell.read("squall-progress.txt").contains("07-partitions 1\n"));

    let solution = shell.run("learn solution 7 --anyway").stdout;
    fs::write(shell.path("07-partitions/node.py"), solution).unwrap();
    let ended = shell.run("learn check 7 --json");
    let lines = ended.assert_code(0).json_lines();
    let verdicts: Vec<_> = lines.iter().filter_map(|line| line["verdict"].as_str()).collect();
    assert_eq!(verdicts, ["held"; 3], "{ended:?}");
    assert!(shell.read("squall-progress.txt").contains("07-partitions 3\n"));
    shell.run("learn").assert_stdout_contains("★★★");
}

#[test]
fn a_missing_handler_is_reported_once() {
    let shell = Shell::new();
    shell.run("learn start 1 --lang python").assert_code(0);
    let report = shell.run("learn check 1").stdout;
    assert_eq!(report.matches("Please echo").count(), 1, "{report}");
    assert!(report.contains("Hint:"), "{report}");
}

/// A node that never responds to `echo`. On the first request it overwrites itself with `next.txt`,
/// simulating a save in an editor.
const UNRESPONSIVE_NODE: &str = r#"#!/usr/bin/env python3
import json, os, sys
for line in sys.stdin:
    message = json.loads(line)
    if message["body"]["type"] == "init":
        body = {"type": "init_ok", "in_reply_to": message["body"]["msg_id"]}
        print(json.dumps({"src": "n1", "dest": message["src"], "body": body}), flush=True)
    elif os.path.exists(new := os.path.join(os.path.dirname(__file__), "next.txt")):
        with open(new) as source, open(__file__, "w") as own:
            own.write(source.read())
        os.remove(new)
"#;

#[test]
fn watch_discards_the_verdict_if_the_program_changes() {
    let shell = Shell::new();
    shell.run("learn start 1 --lang python").assert_code(0);
    fs::write(shell.path("01-echo/next.txt"), shell.run("learn solution 1 --anyway").stdout)
        .unwrap();
    fs::write(shell.path("01-echo/node.py"), UNRESPONSIVE_NODE).unwrap();
    let watching = RunningCommand::start(&shell, "learn watch 1 --star 1");
    wait_until("a verdict", || shell.read("out").contains("Save a file"));
    watching.signal("INT");
    let said = watching.finish(120).output.stdout;
    assert_eq!(said.matches("Echo  node.py").count(), 2, "{said}");
    assert!(said.contains("✓ held") && !said.contains('✗'), "{said}");
}

#[test]
fn missing_lesson_or_program_is_reported() {
    let shell = Shell::new();
    let lost = shell.run("learn check");
    assert!(lost.assert_code(64).stderr.contains("learn check first-picture"), "{lost:?}");
    let empty = shell.run("learn check 7");
    assert!(empty.assert_code(66).stderr.contains("squall learn start partitions"), "{empty:?}");
}

#[test]
#[ignore = "slow: every star of lesson 7"]
fn faults_from_a_broken_run_are_applied_to_the_learners_program() {
    let shell = Shell::new();
    shell.run("learn start 7 --lang python").assert_code(0);
    // This node catches up after a partition, but persists nothing.
    let forgetful = shell.run("learn solution 7 --anyway").stdout;
    let forgetful = forgetful.replace("node.durable_set(\"values\")", "set()");
    fs::write(shell.path("07-partitions/node.py"), forgetful).unwrap();
    let kills = "test broadcast --rate 1 --time-limit 20 --seed 8 --nemesis kill \
                 --nemesis-interval 10";
    shell.run(kills).assert_code(0);
    assert!(
        shell.run("learn storm 7").assert_code(65).stderr.contains("no guarantee was violated")
    );
    let words = "broadcast 5 at n1\nstep\ndrop n1 n5 gossip 0\npause n2\nresume n2\nfinish\n";
    let play = "play broadcast --no-page --rate 0 --seed 1 -- --without push-again";
    RunningCommand::start_with_stdin(&shell, play, words).finish(60).output.assert_code(1);
    assert!(shell.run("learn storm 7").assert_code(65).stderr.contains("specific messages"));
    shell.run(&format!("{kills} -- --without durable")).assert_code(1);
    shell.run("learn storm 7").assert_code(0).assert_stdout_contains("storm.json");

    let lines = shell.run("learn check 7 --json").assert_code(0).json_lines();
    let told = |line: &serde_json::Value| format!("{} {}", line["type"], line["verdict"]);
    let told: Vec<_> = lines[..3].iter().map(|line| told(line).replace('"', "")).collect();
    assert_eq!(told, ["star held", "star held", "storm broken"]);
}

#[test]
#[ignore = "slow: checks the rules of a Raft lesson twice"]
fn a_broken_rule_reads_like_a_unit_test_and_earns_no_star() {
    let shell = Shell::new();
    shell.run("learn start 23 --lang python").assert_code(0);
    let solution = shell.run("learn solution 23 --anyway").stdout;
    fs::write(shell.path("23-replicated-log/node.py"), &solution).unwrap();
    shell
        .run("learn check 23 --rules")
        .assert_code(0)
        .assert_stdout_contains("The scripted tests pass");
    assert!(!shell.path("squall-progress.txt").exists());
    let mistake = solution.replace(r#"if msg["success"]:"#, "if True:");
    fs::write(shell.path("23-replicated-log/node.py"), mistake).unwrap();
    let ended = shell.run("learn check 23 --rules");
    ended.assert_code(1).assert_stdout_contains("acknowledged a request after a rejection");
    ended
        .assert_stdout_contains("n2 → n1")
        .assert_stdout_contains("Rule: A rejection confirms no entries.");
}

#[test]
fn an_exercise_from_scratch_has_only_a_specification_and_runs_the_given_command() {
    let shell = Shell::new();
    shell
        .run("learn start 22 --from-scratch --dir .")
        .assert_code(0)
        .assert_stdout_contains("Stage 1 of 4");
    assert!(shell.read("spec/22-election.md").contains("request_vote"));
    assert!(!shell.path("node.py").exists());
    assert!(shell.run("learn check").assert_code(65).stderr.contains("set run to the command"));
    shell.run("new python echo --dir library").assert_code(0);
    let solution = shell.run("learn solution 22 --lang python --anyway").stdout;
    fs::write(shell.path("library/raft.py"), solution).unwrap();
    fs::write(shell.path("squall-run.toml"), "run = \"python3 library/raft.py\"\n").unwrap();
    shell.run("learn check --star 1").assert_code(0).assert_stdout_contains("✓ held");
}

#[test]
#[ignore = "slow: a hunt, and every star of lesson 7"]
fn a_debugging_exercise_is_found_by_its_hunt_and_earns_no_stars() {
    let shell = Shell::new();
    let started = shell.run("learn start 7 --debug --seed 4 --lang python --dir .");
    let hunt = started.stdout.lines().find_map(|it| it.trim().strip_prefix("squall hunt")).unwrap();
    shell.run(&format!("hunt {hunt} --no-shrink")).assert_code(1);
    fs::write(shell.path("node.py"), shell.run("learn solution 7 --anyway").stdout).unwrap();
    shell.run("learn check").assert_code(0).assert_stdout_contains("You have fixed the bug");
    shell.run("learn").assert_stdout_contains("0 of ");
    assert!(
        shell
            .run("learn start 1 --debug")
            .assert_code(64)
            .stderr
            .contains("is for lessons partitions,")
    );
}

#[test]
fn the_first_sentence_names_the_cause_with_its_file_and_line() {
    let shell = Shell::new();
    shell.run("learn start 1 --lang python").assert_code(0);
    for (code, cause) in [("for line in []", "SyntaxError"), ("print(FOREVER)", "NameError")] {
        fs::write(shell.path("01-echo/node.py"), format!("#!/usr/bin/env python3\n{code}\n"))
            .unwrap();
        let report = shell.run("learn check 1").stdout;
        let error = format!("Error at node.py:2: {cause}");
        assert!(report.split("\n\n").nth(1).unwrap().trim().starts_with(&error), "{report}");
        assert!(report.lines().rev().take(24).any(|line| line.contains(&error)), "{report}");
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn ctrl_c_keeps_the_stars_that_were_shown_and_blames_nobody() {
    let shell = Shell::new();
    shell.run("learn start 1 --lang python").assert_code(0);
    fs::write(shell.path("01-echo/node.py"), shell.run("learn solution 1 --anyway").stdout)
        .unwrap();
    let watching = RunningCommand::start(&shell, "learn watch 1");
    wait_until("two stars", || shell.read("out").contains("★★ "));
    watching.signal("INT");
    let report = watching.finish(120).output.stdout;
    assert!(report.contains("Lesson complete") && !report.contains("Hint"), "{report}");
    let progress = shell.read("squall-progress.txt");
    assert!(progress.contains("01-echo 2") || progress.contains("01-echo 3"), "{progress}");
}

/// Clients cannot tell, because they read only from a key's owner.
#[test]
#[ignore = "slow: checks a lesson"]
fn an_invariant_finds_backups_that_store_nothing_and_its_run_replays() {
    let shell = Shell::new();
    shell.run("learn start 39 --lang python").assert_code(0);
    let solution = shell.run("learn solution 39 --anyway").stdout;
    let forgetful = solution.replace(r#"in msg["changes"]:"#, "in []:");
    fs::write(shell.path("39-scaling/node.py"), forgetful).unwrap();
    let test = "test store --bin 39-scaling/node.py --node-count 3 --time-limit 10 --seed 1";
    shell.run(test).assert_code(0);
    shell.run(&format!("{test} --invariants 39:2")).assert_code(1);
    fs::write(shell.path("squall-progress.txt"), "").unwrap();
    let replay = shell.run("replay latest");
    replay
        .assert_code(1)
        .assert_stdout_contains("backup")
        .assert_last_line("The test found a violation.");
}

#[test]
#[ignore = "slow: several seconds"]
fn checking_only_the_rules_gives_the_nodes_each_stars_arguments() {
    let shell = Shell::new();
    shell.run("learn start 40 --lang python").assert_code(0);
    let solution = shell.run("learn solution 40 --anyway").stdout;
    fs::write(shell.path("40-cap/node.py"), solution).unwrap();

    let ended = shell.run("learn check 40 --rules");
    ended.assert_code(0).assert_stdout_contains("The scripted tests pass");
}
