//! `--junit`: XML reports for CI servers.

use std::fs;

use crate::shell::Shell;

/// Each run is a test case, which passes only if the verdict is `held`.
#[test]
fn every_run_is_a_test_case() {
    for (test, code, expected) in [
        (
            "echo --time-limit 2 --seed 1",
            0,
            "<testcase classname=\"squall.echo\" name=\"seed 0x1\"",
        ),
        (
            "echo --time-limit 2 --seed 1 --assert ok-count<1",
            1,
            "<failure type=\"broken\" message=\"assert",
        ),
        ("g-set --time-limit 2 --rate 0", 2, "<error type=\"not exercised\" message=\"nothing was"),
        (
            "echo --time-limit 2 --seeds 4..7",
            0,
            "tests=\"3\" failures=\"0\" errors=\"0\" skipped=\"0\"",
        ),
        ("echo --time-limit 2 --seeds 0..2 --assert ok-count<1", 1, "failures=\"2\" errors=\"0\""),
        ("echo --time-limit 2 --test-count 3", 0, "tests=\"3\""),
    ] {
        let shell = Shell::new();
        shell.run(&format!("test {test} --junit out.xml")).assert_code(code);
        let xml = shell.read("out.xml");
        assert!(xml.starts_with("<?xml") && xml.contains(expected), "{test}: {xml}");
        assert!(!xml.contains("ok-count<"), "{test}: {xml}");
    }
}

#[test]
fn unwritable_report_fails_before_the_run_starts() {
    let shell = Shell::new();
    shell.run("test echo --junit none/out.xml").assert_code(73);
    assert!(!shell.path("store").exists());
    shell.run("test echo --nodes n1,n1 --junit out.xml").assert_code(64);
    shell.run("test echo --seeds 0..2 --double --junit out.xml").assert_code(64);
}

#[test]
fn a_test_that_cannot_run_leaves_an_error() {
    let shell = Shell::new();
    shell.run("test echo --time-limit 1 --junit out.xml").assert_code(0);
    let earlier_pass = shell.read("out.xml");
    for line in
        ["test echo --nodes n1,n1", "hunt echo --bin ./missing", "hunt --cluster missing.toml"]
    {
        fs::write(shell.path("out.xml"), &earlier_pass).unwrap();
        shell.run(&format!("{line} --junit out.xml"));
        assert!(shell.read("out.xml").contains("<error type=\"unknown\""), "{line}");
    }
}

#[test]
fn cases_with_random_seeds_have_stable_names() {
    let shell = Shell::new();
    shell.run("test echo --time-limit 2 --test-count 2 --junit out.xml").assert_code(0);
    let xml = shell.read("out.xml");
    assert!(xml.contains("name=\"test\"") && xml.contains("name=\"test 2\""), "{xml}");
    shell.run("hunt echo --budget 0.1 --junit out.xml").assert_code(0);
    assert!(shell.read("out.xml").contains("name=\"hunt\""));
}

#[test]
fn a_finding_has_its_story_and_its_time() {
    let shell = Shell::new();
    shell
        .run("hunt lin-kv --impl paxos --runs 200 --junit out.xml -- --without adopt")
        .assert_code(1);
    let xml = shell.read("out.xml");
    assert!(xml.contains("What happened") && xml.contains("skipped=\"0\" time=\""), "{xml}");
}

#[test]
fn a_replay_is_a_test_case() {
    let shell = Shell::new();
    shell.run("test echo --time-limit 1 --seed 1").assert_code(0);
    shell.run("replay --junit out.xml").assert_code(0);
    let xml = shell.read("out.xml");
    assert!(xml.contains("tests=\"1\" failures=\"0\" errors=\"0\""), "{xml}");
    assert!(xml.contains("classname=\"squall.echo\" name=\"seed 0x1\""), "{xml}");

    shell.run("test echo --time-limit 1 --seed 2 --assert ok-count<1").assert_code(1);
    shell.run("replay --junit out.xml").assert_code(1);
    let xml = shell.read("out.xml");
    assert!(xml.contains("<failure type=\"broken\"") && xml.contains("identical run"), "{xml}");

    shell.run("replay missing.json --junit out.xml").assert_code(66);
    assert!(shell.read("out.xml").contains("<error type=\"unknown\""));
    shell.run("replay --node n0 --junit out.xml").assert_code(64);
}

#[test]
fn a_replay_that_passes_with_another_hash_is_an_error() {
    let shell = Shell::new();
    let hash = shell.run("test echo --time-limit 1 --json").verdict()["hash"].clone();
    let results = shell.read("store/latest/results.json");
    let results = results.replace(hash.as_str().unwrap(), "0123456789abcdef");
    fs::write(shell.path("store/latest/results.json"), results).unwrap();

    shell.run("replay --junit out.xml").assert_code(65);
    let xml = shell.read("out.xml");
    assert!(xml.contains("<error type=\"unknown\" message=\"different run"), "{xml}");
}
