//! `squall analyze`: checking a saved run again.

use std::fs;

use crate::shell::Shell;

/// Runs whose verdicts depend on every kind of saved data: faults, findings, metrics and an early
/// end.
const RUNS: &[&str] = &[
    "-w broadcast --nemesis partition,kill --nemesis-interval 1 --assert msgs-per-op<1000",
    "-w lin-kv --impl abd --nemesis partition,kill,drop --nemesis-interval 1 --rate 50",
    "-w kafka --nemesis pause --nemesis-interval 2 --rate 50",
    "-w txn-list-append --availability 0.5",
    "-w unique-ids --assert ok-count<5",
    "-w g-set --rate 0",
    "-w lin-kv --impl raft --law-breaker lying-disk --nemesis kill --nemesis-interval 1 --rate 50",
];

#[test]
#[ignore = "slow: several seconds"]
fn analyze_reproduces_the_original_results() {
    for run in RUNS {
        let shell = Shell::new();
        let tested = shell.run(&format!("test {run} --time-limit 10 --seed 3"));
        let results = shell.read("store/latest/results.json");
        let ended = shell.run("analyze --write");
        ended
            .assert_code(tested.code.unwrap())
            .assert_stdout_contains("✓ the same verdict as before\n");
        assert_eq!(shell.read("store/latest/results.json"), results, "{run}");
        let json = shell.run("analyze --json -t -1").verdict();
        assert_eq!(json["verdict"], json["before"], "{run}");
    }
}

#[test]
fn changed_verdict_is_reported_but_not_saved_by_default() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    let results = shell.read("store/latest/results.json");
    let edited =
        results.replace("\"verdict\":\"held\",\"valid?\"", "\"verdict\":\"broken\",\"valid?\"");
    assert_ne!(edited, results);
    fs::write(shell.path("store/latest/results.json"), &edited).unwrap();
    shell
        .run("analyze")
        .assert_code(0)
        .assert_stdout_contains("≠ the verdict has changed from broken to held");
    assert_eq!(shell.read("store/latest/results.json"), edited);
}

#[test]
fn verdict_is_recomputed_from_the_trace() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    let answered = "\"value\":{\"type\":\"echo_ok\",\"in_reply_to\":1,\"echo\":\"Please";
    let trace = shell.read("store/latest/trace.jsonl");
    assert!(trace.contains(answered), "{answered} is not in {trace}");
    let edited = trace.replacen(answered, &answered.replace("Please", "Never"), 1);
    fs::write(shell.path("store/latest/trace.jsonl"), edited).unwrap();
    shell
        .run("analyze")
        .assert_code(1)
        .assert_stdout_contains("≠ the verdict has changed from held to broken");
}

#[test]
fn missing_or_corrupt_run_is_reported_in_one_line() {
    let shell = Shell::new();
    shell.run("analyze").assert_code(66);
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    shell.run("analyze -t -2").assert_code(66);
    let trace = shell.read("store/latest/trace.jsonl");
    let last = trace.trim_end().rfind('\n').unwrap();
    for (file, text, word) in [
        ("trace.jsonl", &trace[..last], "the last line, the verdict, is missing"),
        ("results.json", "{}", "missing field"),
        ("plan.json", "[", "plan.json"),
    ] {
        let before = shell.read(&format!("store/latest/{file}"));
        fs::write(shell.path(&format!("store/latest/{file}")), text).unwrap();
        let ended = shell.run("analyze");
        ended.assert_code(65);
        assert!(ended.stderr.contains(word) && ended.stderr.lines().count() == 1, "{ended:#?}");
        fs::write(shell.path(&format!("store/latest/{file}")), before).unwrap();
    }
}
