//! Common beginner mistakes. Each must be diagnosed with a suggested fix, and none may pass
//! silently.

use std::fs;

use squall_harness::wait_for_value;

use crate::process::{RunningCommand, for_each_parallel, latest_results, python_bin_flag};
use crate::shell::Shell;

/// A mistake and its flags, followed by the expected exit code, finding code and output fragments.
type Case = (&'static str, &'static str, i32, &'static str, &'static [&'static str]);

const ECHO: &str = "-w echo --node-count 1 --rate 20 --time-limit 1 --init-timeout 10";

const CASES: &[Case] = &[
    ("none", ECHO, 0, "", &["held"]),
    (
        "starts-slowly",
        "-w echo --node-count 1 --time-limit 1 --init-timeout 0.2 --clock wall",
        76,
        "SQ03",
        &["started too slowly: after 0.2 s", "--init-timeout"],
    ),
    (
        "dict",
        "-w echo --node-count 1 --time-limit 1 --init-timeout 2",
        76,
        "SQ01",
        &["print the message as JSON: print(json.dumps(message), flush=True)"],
    ),
    ("not-swapped", ECHO, 76, "SQ03", &["they were not swapped", "dest is the src of the request"]),
    ("to-itself", ECHO, 76, "SQ03", &["n0 replied to itself", "dest of a reply is the src"]),
    (
        "one-name",
        "-w echo --node-count 3 --rate 20 --time-limit 1",
        76,
        "SQ03",
        &["sent a message as n0", "a node must send messages under its own id"],
    ),
    ("raises", ECHO, 1, "SQ11", &["every echo was refused: KeyError('ehco')"]),
    (
        "passes-on-everything",
        "-w broadcast --node-count 3 --rate 10 --time-limit 60 --seed 1",
        76,
        "SQ13",
        &["message storm", "\"broadcast\" messages", "forward a message only if it is new"],
    ),
];

#[test]
#[ignore = "slow: several seconds"]
fn beginner_mistakes_are_diagnosed() {
    let bin = python_bin_flag("tests/nodes/beginner.py");
    for_each_parallel(CASES, |(mistake, flags, code, finding, says)| {
        let shell = Shell::new();
        let line = format!("test {flags} {bin} -- {mistake}");
        let outcome = wait_for_value("a node that starts in time", || {
            let outcome = RunningCommand::start(&shell, &line).finish(110);
            let is_late = outcome.output.stdout.contains("started too slowly");
            (!is_late || *mistake == "starts-slowly").then_some(outcome)
        });
        outcome.output.assert_code(*code);
        let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        for text in *says {
            let is_said = words(&outcome.output.stdout).contains(&words(text));
            assert!(is_said, "{mistake}: {text:?} is not in {:#?}", outcome.output);
        }
        let results = latest_results(&shell);
        let findings = results["findings"].as_array().unwrap();
        let is_found = findings.iter().any(|one| one["code"] == *finding);
        assert!(is_found || finding.is_empty() && findings.is_empty(), "{mistake}: {findings:?}");
        let trace = fs::metadata(shell.path("store/latest/trace.jsonl")).unwrap().len();
        assert!(trace < 200 << 20, "{mistake}: a trace of {trace} bytes");
        assert!(outcome.peak_mib < 500, "{mistake}: {} MiB", outcome.peak_mib);
    });
}
