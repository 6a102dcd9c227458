//! The parsers of test runners' output, against recordings of the real runners.

use std::fs;
use std::path::Path;

use squall_servers::TestOutput;
use squall_servers::command::{Delay, Schedule};

const RECORDINGS: &str = "../servers/servers/src/drivers/output/recordings";
/// Each runner, with the starts of the messages with which its recorded tests fail.
const RUNNERS: [(&str, &[&str]); 11] = [
    ("go", &["calc_test.go:9: got 1, want 2"]),
    ("rust", &["assertion `left == right` failed"]),
    ("pytest", &["assert (4 / 2) == 3"]),
    ("unittest", &["AssertionError: 2.0 != 3", "ZeroDivisionError"]),
    ("node", &["got 2, want 3", "Error: got 2, want 3"]),
    ("jest", &["got 2, want 3"]),
    ("vitest", &["Error: got 2, want 3"]),
    ("mocha", &["Error: got 2, want 3"]),
    ("junit", &["java.lang.AssertionError: expected:<1>", "org.opentest4j.AssertionFailedError"]),
    ("bun", &["got 2, want 3", "expect(received).toBe(expected)"]),
    ("deno", &["Error: got 2, want 3"]),
];

fn read_recordings(runner: &str) -> String {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join(RECORDINGS);
    fs::read_to_string(dir.join(format!("{runner}.txt"))).unwrap()
}

#[test]
fn each_runners_tests_are_counted_and_its_failures_named() {
    let mut checked = 0;
    for (runner, _) in RUNNERS {
        for recording in read_recordings(runner).split(">>> ").skip(1) {
            let (header, text) = recording.split_once('\n').unwrap();
            let output = TestOutput::new(text);

            // Even without `-v`, Go says that it has found no test.
            let is_empty = header.contains("no-match") || header.contains("no-test-files");
            let counts = match output.counts() {
                Some(it) if is_empty && header.contains("passed=?") && output.has_run_nothing() => {
                    assert_eq!(it.passed, 0);
                    "passed=? failed=? skipped=?".to_owned()
                }
                Some(it) => {
                    format!("passed={} failed={} skipped={}", it.passed, it.failed, it.skipped)
                }
                None if is_empty => "nothing".to_owned(),
                None => "passed=? failed=? skipped=?".to_owned(),
            };
            let found = format!("{counts} failures={}", output.failed_tests().join("|"));
            assert!(header.ends_with(&found), "{runner} {header}: {found}");
            checked += 1;
        }
    }
    assert!(checked > 120, "{checked}");
}

#[test]
fn each_runners_failed_tests_have_their_assertion() {
    for (runner, messages) in RUNNERS {
        let mut found = Vec::new();
        for recording in read_recordings(runner).split(">>> ") {
            let output = TestOutput::new(recording);
            for test in output.failed_tests() {
                let assertion = output.assertion_of(&test).unwrap_or_default();
                let index = messages.iter().position(|start| assertion.starts_with(start));
                found.push(index.unwrap_or_else(|| panic!("{assertion:?} in {recording}")));
            }
        }
        assert!((0..messages.len()).all(|index| found.contains(&index)), "{runner}: {found:?}");
    }
}

#[test]
fn an_assertion_is_not_taken_from_another_test_or_an_earlier_exception() {
    let go = "=== RUN   TestA\n    a_test.go:3: starting\n    a_test.go:5: lost\n\
              --- FAIL: TestA (0.00s)\n=== RUN   TestB\n    a_test.go:9: fine\n\
              --- PASS: TestB (0.00s)\n=== RUN   TestC\n--- FAIL: TestC (0.00s)\nFAIL\n";
    assert_eq!(TestOutput::new(go).assertion_of("TestA").unwrap(), "a_test.go:5: lost");
    assert_eq!(TestOutput::new(go).assertion_of("TestC"), None);

    let pytest = "____ Cart.test_a ____\nE   KeyError: 1\n\nDuring handling:\n_ _ _ _\n\
                  E   assert 1 == 2\nE    +  where 1 = f()\n____ test_b ____\nE   assert 3\n";
    let assertion = TestOutput::new(pytest).assertion_of("t.py::Cart::test_a");
    assert_eq!(assertion.unwrap(), "assert 1 == 2");

    let tap = "not ok 1 - a\n  ---\n  error: |-\n    Expected equal values:\n    \n    1 !== 2\n";
    assert_eq!(TestOutput::new(tap).assertion_of("a").unwrap(), "Expected equal values: 1 !== 2");
}

#[test]
fn the_excerpts_of_node_and_mocha_start_with_the_test_and_its_error() {
    let cancelled = "  not ok 1 - a\n    failureType: 'cancelledByParent'\n    \
                     error: 'test did not finish before its parent and was cancelled'\n\
                     not ok 1 - loads\n  duration_ms: 3\n  failureType: 'hookFailed'\n  \
                     error: 'no cache'\n";
    let crashed = "# Error: no cache\n# Subtest: loads\nnot ok 1 - loads\n  \
                   failureType: 'testCodeFailure'\n  error: 'test failed'\n";
    let listed = "TypeError: no cache\n✖ failing tests:\ntest at a.js:1:1\n✖ loads (7ms)\n  \
                  'test failed'\n";
    let mocha = "  1 failing\n\n  1) loads:\n     Error: no cache\n      at f (a.js:1:1)\nlog\n";

    for text in [cancelled, crashed, listed, mocha] {
        let lines = TestOutput::new(text).excerpt(2);
        assert!(lines[0].contains("loads") && lines[1].contains("no cache"), "{lines:?}");
    }
}

#[test]
fn the_counts_of_several_runners_are_added() {
    let text = "2 skipped in 0.01s\ntest result: ok. 1 passed; 0 failed; 3 ignored; 0 measured\n";
    let counts = TestOutput::new(text).counts().unwrap();
    assert_eq!((counts.passed, counts.skipped), (1, 5));
    assert!(TestOutput::new("ok  \tapp\t0.1s\n2 skipped in 0.01s\n").counts().is_none());
    assert!(TestOutput::new("copied 3 rows in 0.1s\nok 1\n").counts().is_none());
}

#[test]
fn schedules_keep_their_released_paths() {
    let mut schedule = Schedule::default();
    schedule.delays = Some(vec![Delay::default()]);
    assert!(schedule.delays.iter().flatten().all(|it| it.has_step_of(it) && it.ms == 0));
}
