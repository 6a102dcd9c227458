//! `--command`: hunts on an existing test command.

use std::fs;

use crate::shell::{CommandOutput, Shell};

/// Fails if the writer is delayed by 20 ms.
const RACE: &str = "(: > $TMPDIR/ready) & sleep 0.02\ntest -e $TMPDIR/ready || \
                    { echo '--- FAIL: TestReady (0.02s)'; exit 1; }";

fn run(shell: &Shell, line: &str, command: &str) -> CommandOutput {
    let output = shell.command(line).args(["--command", command]).output().unwrap();
    CommandOutput::from_output(command, output)
}

/// Returns a command that reports an assertion as Antithesis's fallback SDK describes.
pub(crate) fn assertion(kind: &str, message: &str, hit: bool, condition: bool) -> String {
    let family = if kind.ends_with("eachable") { "reachability" } else { &kind.to_lowercase() };
    let record = serde_json::json!({ "antithesis_assert": {
        "assert_type": family, "display_type": kind, "message": message, "hit": hit,
        "condition": condition, "location": { "file": "/src/main.go", "begin_line": 7 },
    } });
    format!("echo '{record}' >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl\n")
}

#[test]
fn a_race_is_found_with_its_delay_and_replays_even_with_a_print_statement() {
    let shell = Shell::new();
    fs::write(shell.path("test.sh"), RACE).unwrap();
    let plans = [1, 3].map(|jobs| {
        run(&shell, &format!("hunt --runs 500 --jobs {jobs} --junit out.xml"), "sh test.sh")
            .assert_code(1)
            .assert_stdout_contains("TestReady failed")
            .assert_stdout_contains("needs      thread-delays")
            .assert_stdout_contains(" ms at 0.0");
        shell.read("store/latest/plan.json")
    });
    assert_eq!(plans[0], plans[1]);
    assert!(shell.read("out.xml").contains("TestReady failed"));
    shell.run("replay").assert_code(1).assert_stdout_contains("identical run");
    fs::write(shell.path("test.sh"), format!("test $SKIP && exit\n{RACE}")).unwrap();
    let output = shell.command("replay").env("SKIP", "1").output().unwrap();
    CommandOutput::from_output("replay", output)
        .assert_code(1)
        .assert_stdout_contains("current SKIP");
    fs::write(shell.path("test.sh"), format!("echo hello\n{RACE}")).unwrap();
    shell.run("replay").assert_code(1).assert_stdout_contains("hello");
    fs::write(shell.path("test.sh"), RACE.replace("sleep 0.02", "wait")).unwrap();
    shell.run("replay").assert_code(0).assert_stdout_contains("did not recur");
    run(&shell, "hunt --runs 50", "sh test.sh").assert_code(0);
}

#[test]
fn a_date_that_changes_between_two_readings_is_found() {
    let ended = run(&Shell::new(), "hunt --runs 20", "[ $(date -u +%d) = $(date -u +%d) ]");
    ended.assert_code(1).assert_stdout_contains("needs      midnight");
}

#[test]
fn a_command_that_cannot_be_tested_never_passes() {
    let shell = Shell::new();
    fs::write(shell.path("plain"), "").unwrap();
    for (verb, command, code, text) in [
        ("hunt", " ", 64, "is empty"),
        ("hunt", "./missing", 69, "was not found"),
        ("hunt", "./plain", 69, "not executable"),
        ("hunt", "exit 3", 1, "every time, also outside"),
        ("hunt", "test ! -d /squall-data", 2, "one outside the simulation did not"),
        ("hunt --jobs 1", "mkdir leftover", 2, "an earlier run"),
        ("hunt", "echo 'Ran 0 tests in 0s'", 2, "ran no tests"),
        ("hunt --budget 0.2", "while :; do :; done", 2, "within the budget"),
        ("hunt", "cat ./docker.sock", 69, "access to Docker"),
        ("test --clock virtual", "getent hosts example.invalid", 69, "access to the internet"),
        ("test", "sleep 9999", 1, "--time-limit"),
        ("test", "mkfifo $TMPDIR/f; cat $TMPDIR/f", 1, "wait forever"),
        ("test", "echo '{broken' > $ANTITHESIS_SDK_LOCAL_OUTPUT", 65, "malformed"),
        ("test", "head -c 2000000 /dev/zero > $ANTITHESIS_SDK_LOCAL_OUTPUT", 65, "1 MiB"),
    ] {
        let ended = run(&shell, verb, command);
        let output = format!("{}{}", ended.assert_code(code).stdout, ended.stderr);
        assert!(output.replace('\n', " ").contains(text), "{command}: {output}");
    }
}

#[test]
#[ignore = "slow: waits for its whole budget"]
fn a_run_that_hangs_until_the_budget_ends_is_not_a_pass() {
    let ended = run(&Shell::new(), "hunt --clock wall --budget 20", "mkdir once || sleep 999");
    ended.assert_code(2);
}

#[test]
fn assertions_decide_the_verdict_on_both_clocks() {
    let shell = Shell::new();
    let script = [
        "mkdir -p $ANTITHESIS_OUTPUT_DIR || exit\n".to_owned(),
        assertion("Always", "declared", false, false),
        assertion("Always", "sum", true, false),
        assertion("Unreachable", "default", true, true),
        assertion("Reachable", "retry", true, false),
        assertion("Sometimes", "full", true, false),
    ];
    fs::write(shell.path("test.sh"), script.concat()).unwrap();
    for clock in ["virtual", "wall"] {
        run(&shell, &format!("test --clock {clock}"), "sh test.sh")
            .assert_code(1)
            .assert_stdout_contains("Always \"sum\" at main.go:7")
            .assert_stdout_contains("Unreachable \"default\"");
        let flags = "--runs 2 --ignore-assertion sum --ignore-assertion default";
        let ended = run(&shell, &format!("hunt --clock {clock} {flags}"), "sh test.sh");
        assert_eq!(ended.assert_code(0).stdout.matches("never true").count(), 2);
        assert_eq!(ended.stdout.contains("cannot be replayed exactly"), clock == "wall");
    }
}
