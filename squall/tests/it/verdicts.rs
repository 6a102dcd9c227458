//! Verdicts, their exit codes, and the closing lines that scripts match on.

use crate::shell::{BROKEN, HELD, Shell, UNKNOWN};

#[test]
fn held_exits_with_0() {
    let shell = Shell::new();
    let ended = shell.run("test -w broadcast --time-limit 10 --nemesis partition --seed 1");
    ended.assert_code(0).assert_last_line(HELD);
    ended.assert_stdout_contains("✓ held  broadcast  5 nodes, built-in, virtual time  seed 0x1\n");
    ended.assert_stdout_contains("  replay     squall replay latest\n");
    assert_eq!(ended.stderr, "", "nothing moves where nobody looks");
    assert!(!ended.stdout.contains('\x1b'), "no colour where nobody looks: {ended:#?}");
}

#[test]
fn additions_that_are_retried_during_a_pause_are_no_violation() {
    let line = "test -w g-counter --nemesis pause --retries 3 --rate 1 --time-limit 20 --seed 1";
    Shell::new().run(line).assert_code(0).assert_last_line(HELD);
}

#[test]
#[ignore = "slow: several seconds"]
fn broken_exits_with_1_and_shows_what_clients_observed() {
    let shell = Shell::new();
    let sweep = shell.run(&format!("{EARLY_ACK_TEST} --seeds 0..100 --json"));
    let path = sweep.assert_code(1).verdict()["paths"]["sweep"].as_str().unwrap().to_owned();
    let rows = shell.read(&path);
    let row = rows.lines().find(|row| row.contains("\"broken\"")).unwrap();
    let row: serde_json::Value = serde_json::from_str(row).unwrap();
    let seed = row["seed"].as_str().unwrap();
    let ended = shell.run(&format!("{EARLY_ACK_TEST} --seed {seed}"));
    ended.assert_code(1).assert_last_line(BROKEN).assert_stdout_contains("✗ broken");
    ended.assert_stdout_contains("\n   1  ").assert_stdout_contains(&format!("seed {seed}\n"));
    shell
        .run("replay latest")
        .assert_code(1)
        .assert_stdout_contains("broken")
        .assert_stdout_contains("identical run");
}

/// A test whose node sends acknowledgements before its writes are durable.
const EARLY_ACK_TEST: &str = "test -w broadcast --node-count 1 --rate 400 --time-limit 10 \
    --nemesis kill --nemesis-interval 0.25 --law-breaker release-before-sync";

#[test]
fn run_without_operations_is_not_exercised() {
    let shell = Shell::new();
    for line in ["test -w echo --rate 0", "test -w broadcast --rate 0", "test -w lin-kv --rate 0"] {
        let ended = shell.run(line);
        ended.assert_code(2).assert_last_line(UNKNOWN).assert_stdout_contains("? not exercised");
        ended.assert_stdout_contains("to get a verdict: ").assert_stdout_contains("--rate");
        let next = line.replace("--rate 0", "--rate 10");
        ended.assert_stdout_contains(&format!(
            "make clients send requests:\n             squall {next}\n"
        ));
    }
    let json = shell.run("test -w echo --rate 0 --json");
    json.assert_code(2);
    assert_eq!(json.verdict()["verdict"], "not exercised");
    assert_eq!(json.verdict()["results"]["valid?"], "unknown");
}

#[test]
fn assertions_affect_the_verdict() {
    let shell = Shell::new();
    let line = "test -w broadcast --time-limit 10 --seed 1 --latency 10";
    let ended = shell.run(&format!("{line} --assert msgs-per-op<30 --assert stable-max<=1s"));
    ended.assert_code(0).assert_last_line(HELD).assert_stdout_contains("✓ assert msgs-per-op<30");
    let ended = shell.run(&format!("{line} --assert msgs-per-op<0.01 --assert ok-fraction>=99%"));
    ended
        .assert_code(1)
        .assert_last_line(BROKEN)
        .assert_stdout_contains("✗ assert msgs-per-op<0.01");
    let json = shell.run(&format!("{line} --assert msgs-per-op<0.01 --json"));
    json.assert_code(1);
    assert_eq!(json.verdict()["verdict"], "broken");
    assert_eq!(json.verdict()["asserts"][0]["verdict"], "broken");
    // The assertion is saved with the run and checked again on replay.
    let results: serde_json::Value =
        serde_json::from_str(&shell.read("store/latest/results.json")).unwrap();
    assert_eq!((&results["verdict"], &results["valid?"]), (&"broken".into(), &false.into()));
    assert_eq!(results["asserts"][0]["assert"], "msgs-per-op<0.01");
    let trace = shell.read("store/latest/trace.jsonl");
    assert!(trace.lines().last().unwrap().contains("\"name\":\"broken\""));
    shell.run("replay latest").assert_code(1).assert_stdout_contains("✗ assert msgs-per-op<0.01");
    // If no value became stable, the metric does not exist and the assertion is inconclusive.
    let idle = "test -w broadcast --rate 0 --assert stable-max<1s";
    shell.run(idle).assert_code(2).assert_stdout_contains("? assert stable-max<1s");
}

#[test]
fn json_output_ends_with_the_verdict() {
    let shell = Shell::new();
    let ended = shell.run("test -w lin-kv --time-limit 5 --rate 20 --seed 3 --json");
    let lines = ended.assert_code(0).json_lines();
    assert_eq!(ended.stderr, "");
    assert_eq!((&lines[0]["type"], &lines[0]["seed"]), (&"start".into(), &"0x3".into()));
    for line in &lines {
        assert_eq!(line["v"], 1, "{line}");
    }
    let verdict = ended.verdict();
    assert_eq!(verdict["results"]["verdict"], "held");
    assert!(shell.path(verdict["paths"]["trace"].as_str().unwrap()).is_file(), "{verdict}");
}

#[test]
fn json_output_has_a_verdict_even_without_a_run() {
    let shell = Shell::new();
    std::fs::write(shell.path("plain"), "").unwrap();
    // The cases: a usage error, a program that cannot be started, an unwritable run directory and a
    // missing run.
    let lines = [
        ("test -w echo --rate -1 --json", 64, &["verdict"][..], "--rate -1"),
        ("test -w echo --bin /bin/sh --node-cwd no --json", 69, &["start", "verdict"], "SQ09 n1"),
        ("test -w echo --seeds 0..9 --store plain/store --json", 73, &["verdict"], "plain/store"),
        ("replay none --json", 66, &["verdict"], "none"),
    ];
    for (line, code, kinds, why) in lines {
        let ended = shell.run(line);
        let verdict = ended.assert_code(code).verdict();
        let told: Vec<_> = ended.json_lines().iter().map(|line| line["type"].clone()).collect();
        assert_eq!(told, kinds, "{line}");
        assert_eq!(verdict["verdict"], "unknown", "nothing was tested: {line}");
        let error = verdict["error"].as_str().unwrap();
        assert!(error.contains(why), "{error}");
        assert_eq!(ended.stderr, format!("squall: {error}\n"));
    }
}
