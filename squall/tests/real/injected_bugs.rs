//! Enables one bug at a time in a test node, and checks the verdict, exit code and report. With no
//! bug enabled, the same tests pass.

use crate::process::{for_each_parallel, latest_results, python_bin_flag, run};
use crate::shell::{BROKEN, HELD, Shell};

/// A bug to enable, and the expected results.
struct Case {
    bug: &'static str,
    workload: &'static str,
    verdict: &'static str,
    /// The expected finding codes for `n0`, and whether each has a line number.
    findings: &'static [(&'static str, bool)],
    /// The expected anomaly class, or an empty string for none.
    anomaly: &'static str,
    /// Fragments that the report must contain.
    expected_output: &'static [&'static str],
}

const ECHO: &str = "-w echo --node-count 1 --rate 20 --time-limit 1";
const UNIQUE_IDS: &str = "-w unique-ids --node-count 1 --rate 20 --time-limit 1";
const LIN_KV: &str = "-w lin-kv --node-count 2 --rate 40 --time-limit 2";
const PARTITIONED: &str = "-w broadcast --node-count 3 --rate 20 --time-limit 2 --recovery 2 \
    --nemesis partition --nemesis-interval 1";

const fn case(bug: &'static str, workload: &'static str, verdict: &'static str) -> Case {
    Case { bug, workload, verdict, findings: &[], anomaly: "", expected_output: &[] }
}

const CASES: &[Case] = &[
    Case {
        anomaly: "not-converged",
        expected_output: &["At the end ", " lack", "⚡ partition ", "faults     partition "],
        ..case("drops-under-partition", PARTITIONED, "broken")
    },
    Case {
        anomaly: "duplicate-id",
        expected_output: &["was issued 2 times"],
        ..case("duplicate-ids", UNIQUE_IDS, "broken")
    },
    Case {
        anomaly: "not-linearizable",
        expected_output: &[", but the value was "],
        ..case("stale-read", LIN_KV, "broken")
    },
    Case {
        anomaly: "not-linearizable",
        expected_output: &[", but the value was "],
        ..case("lost-write", LIN_KV, "broken")
    },
    Case {
        findings: &[("SQ05", true)],
        expected_output: &[
            "was answered twice",
            "first  {",
            "second {",
            "reply to every request exactly once",
        ],
        ..case("replies-twice", ECHO, "node error")
    },
    Case {
        findings: &[("SQ04", true)],
        anomaly: "not-answered",
        expected_output: &[
            "received an invalid response to echo",
            "expected type \"echo_ok\", got \"fine\"",
            "request {\"type\":\"echo\"",
            "reply   {\"type\":\"fine\"",
        ],
        ..case("wrong-type", ECHO, "broken")
    },
    Case {
        findings: &[("SQ04", true)],
        expected_output: &["expected type \"generate_ok\", got \"fine\""],
        ..case("wrong-type", UNIQUE_IDS, "node error")
    },
    Case {
        findings: &[("SQ04", true)],
        anomaly: "not-answered",
        expected_output: &[
            "the extra key \"debug\"",
            "\"debug\":\"served by n0\"",
            "Client 0 received an invalid response to echo",
        ],
        ..case("extra-key", ECHO, "broken")
    },
    Case {
        findings: &[("SQ01", true)],
        expected_output: &["n0, line 6 of its stdout", "^ here", "print(…, file=sys.stderr)"],
        ..case("debug-print", ECHO, "node error")
    },
    Case {
        findings: &[("SQ01", true)],
        expected_output: &["a newline is missing", "^ here", "print(…, flush=True)"],
        ..case("no-newline", ECHO, "node error")
    },
    Case {
        findings: &[("SQ06", false), ("SQ03", false)],
        expected_output: &["exit status 1", "cannot start today", "the process had already ended"],
        ..case("dies-at-once", ECHO, "node error")
    },
    Case {
        findings: &[("SQ06", false)],
        anomaly: "not-answered",
        expected_output: &[
            "exit status 3",
            "giving up at request 5",
            "the last message sent to it was {",
        ],
        ..case("dies-later", ECHO, "broken")
    },
    Case {
        findings: &[("SQ06", false)],
        expected_output: &["exit status 3", "last lines on stderr:", "files      node-logs/\n"],
        ..case("dies-later", UNIQUE_IDS, "node error")
    },
    Case {
        findings: &[("SQ07", false)],
        anomaly: "not-answered",
        expected_output: &[
            "got no reply, although no fault was in force",
            "request got no response",
        ],
        ..case("never-answers", ECHO, "broken")
    },
    case("floods-stderr", ECHO, "held"),
    Case {
        findings: &[("SQ07", false)],
        anomaly: "not-answered",
        expected_output: &["closed its stdout", "keep stdout open"],
        ..case("closes-stdout", ECHO, "broken")
    },
];

/// The closing line of a run with a node error.
const NODE_ERROR: &str = "A node failed; apart from that, no anomalies found. ಠ~ಠ";
/// Timeouts that are long enough for a healthy node on a busy machine.
const TIMEOUT_FLAGS: &str = "--init-timeout 10 --rpc-timeout 2 --seed 1";

#[test]
#[ignore = "slow: several seconds"]
fn every_bug_is_diagnosed_correctly() {
    let bin = python_bin_flag("tests/nodes/switch.py");
    for_each_parallel(CASES, |case| check_case(case, &bin));
}

fn check_case(case: &Case, bin: &str) {
    let Case { bug, workload, verdict, findings, anomaly, expected_output } = case;
    let (code, closing) = match *verdict {
        "held" => (0, HELD),
        "broken" => (1, BROKEN),
        _ => (76, NODE_ERROR),
    };
    let shell = Shell::new();
    let ended = run(&shell, &format!("test {workload} {bin} {TIMEOUT_FLAGS} -- --bug {bug}"));
    ended.assert_code(code).assert_last_line(closing);
    // Long text is wrapped, so normalize whitespace before comparing.
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let is_said = |text: &str| words(&ended.stdout).contains(&words(text));
    for text in *expected_output {
        assert!(is_said(text), "{text:?} is not in {ended:#?}");
    }
    let results = latest_results(&shell);
    assert_eq!(results["verdict"], *verdict, "{ended:#?}");
    let found = results["findings"].as_array().unwrap();
    assert_eq!(found.len(), findings.len(), "{bug}: {found:#?}");
    for (code, has_line) in *findings {
        let one = found.iter().find(|one| one["code"] == *code);
        let one = one.unwrap_or_else(|| panic!("{bug}: {code} is not in {found:#?}"));
        assert_eq!(one["node"], "n0", "{one}");
        assert_eq!(one["line_no"].is_u64(), *has_line, "{one}");
        ended.assert_stdout_contains(&format!("! {code} n0"));
        let help = format!("help: {}", one["help"].as_str().unwrap());
        assert!(is_said(&help), "{help:?} is not in {ended:#?}");
    }
    let anomalies = results["promises"][0]["anomalies"].as_array();
    let is_named = |class: &str| anomalies.is_some_and(|a| a.iter().any(|a| a["class"] == class));
    assert!(anomaly.is_empty() || is_named(anomaly), "{bug}: {anomaly} is not in {results}");
    if *bug == "floods-stderr" {
        let log = shell.read("store/latest/node-logs/n0.log");
        let lines = log.lines().filter(|line| line.ends_with(" about request 5")).count();
        assert_eq!(lines, 10_000, "every line is in its log");
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn node_passes_without_its_bugs() {
    let bin = python_bin_flag("tests/nodes/switch.py");
    for_each_parallel(&[ECHO, UNIQUE_IDS, LIN_KV, PARTITIONED], |load| {
        let shell = Shell::new();
        let ended = run(&shell, &format!("test {load} {bin} {TIMEOUT_FLAGS}"));
        ended.assert_code(0).assert_last_line(HELD);
        assert_eq!(latest_results(&shell)["findings"], serde_json::json!([]), "{ended:#?}");
    });
}
