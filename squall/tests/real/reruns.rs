//! A hunt on a command starts in the present, and varies whatever plain reruns vary.

use std::fs::{self, File};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::flaky_tests::run;
use crate::shell::{CommandOutput, Shell};

/// The start time of all commands of a [`Shell`], in seconds since 1970.
const START: u64 = 1_767_225_600;

/// Hunts a Python program whose shared start-up ends between its two parts.
fn hunt_python(flags: &str, start_up: &str, test: &str) -> CommandOutput {
    let shell = Shell::new();
    let source = format!(
        "import random, threading\n{start_up}\nthread = threading.Thread()\nthread.start()\n\
         thread.join()\n{test}\n"
    );
    fs::write(shell.path("check.py"), source).unwrap();
    run(&shell, &format!("hunt --no-shrink --json {flags}"), "python3 -S check.py")
}

/// Returns the number of different values that a hunt of 12 runs gives to a Python expression.
fn count_values(start_up: &str, expression: &str) -> usize {
    let test =
        format!("print(f'--- FAIL: Test{{abs({expression})}} (0.00s)')\nraise SystemExit(1)");
    hunt_python("--runs 12 --variations none", start_up, &test).verdict()["failures"]
        .as_array()
        .unwrap()
        .len()
}

#[test]
fn runs_from_a_snapshot_draw_their_own_random_numbers() {
    assert_eq!(count_values("", "random.getrandbits(60)"), 12);
}

#[test]
fn a_chosen_seed_a_copy_and_a_saved_state_survive_the_snapshot() {
    let start_up = "import copy\nrandom.seed(7)\none = random.Random()\nother = copy.copy(one)";
    let test = "assert random.random() == random.Random(7).random()\n\
                assert one.random() == other.random()";
    hunt_python("--runs 2", start_up, test).assert_code(0);
    hunt_python("--runs 2", "old = random.getstate()", "assert random.getstate() == old")
        .assert_code(0);
}

#[test]
#[ignore = "slow: five hunts on Python"]
fn hash_seeds_addresses_process_ids_and_the_uptime_vary() {
    for expression in ["hash(__name__)", "id(thread)", "os.getpid()", "int(time.monotonic())"] {
        assert!(count_values("import os, time", expression) > 2, "{expression}");
    }
    assert_eq!(count_values("import time", "time.time_ns()"), 12);
}

#[test]
fn a_test_that_fails_in_the_afternoon_is_found_at_any_hour() {
    let shell = Shell::new();
    let script = "hour=$(date -u +%H); [ $hour -lt 13 ] || [ $hour -gt 22 ]";
    run(&shell, "hunt --runs 60", script)
        .assert_code(1)
        .assert_stdout_contains("needs      time-of-day");
    shell.run("replay").assert_code(1).assert_stdout_contains("identical run");

    run(&shell, "hunt --runs 60 --start-time 2028-02-29T14:00", script)
        .assert_code(1)
        .assert_stdout_contains("the run starts at 2028-02-29 14:00:");
}

#[test]
fn a_certificate_that_expires_within_the_day_is_not_a_flaky_test() {
    let ended =
        run(&Shell::new(), "hunt --runs 20", &format!("[ $(date +%s) -lt {} ]", START + 600));
    ended.assert_code(0).assert_stdout_contains("expire");
}

#[test]
fn a_command_starts_in_the_present() {
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let shell = Shell::new();
    let before = now();
    let mut command = shell.command("test --command");
    assert!(
        command.arg("date +%s").env_remove("SQUALL_START_TIME").output().unwrap().status.success()
    );

    let seen: u64 = shell.read("store/latest/output.log").trim().parse().unwrap();
    assert!((before..now() + 120).contains(&seen), "{seen}");
    shell.run("replay").assert_stdout_contains("identical run");
}

#[test]
fn the_files_of_a_newer_checkout_are_old_and_keep_their_order() {
    let shell = Shell::new();
    let check_out = |seconds: u64| {
        for (name, seconds) in [("source", seconds), ("output", seconds + 5)] {
            let time = UNIX_EPOCH + Duration::from_secs(seconds);
            File::create(shell.path(name)).unwrap().set_modified(time).unwrap();
        }
    };
    let script =
        "bash -c '[ output -nt source ] && touch source && [ source -nt output ]' && exit 7";

    check_out(START - 60);
    run(&shell, "hunt --runs 1", script).assert_code(1).assert_stdout_contains("status 7");
    check_out(START + 400 * 86_400);
    shell.run("replay").assert_code(1).assert_stdout_contains("identical run");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_replay_with_a_newer_certificate_names_the_flag() {
    let shell = Shell::new();
    fs::write(shell.path("test.sh"), "echo no certificate; false").unwrap();
    run(&shell, "test --seed 1", "sh test.sh").assert_code(1);

    fs::write(shell.path("test.sh"), format!("[ $(date +%s) -gt {} ]", START + 600)).unwrap();
    shell.run("replay").assert_code(1).assert_stdout_contains("--start-time");
    shell.run("replay --start-time now").assert_code(0);
}

#[test]
fn an_invalid_start_time_is_refused() {
    for time in ["tomorrow", "1969-01-01", "9999-01-01", "2027-02-29"] {
        run(&Shell::new(), &format!("test --start-time {time}"), "true").assert_code(64);
    }
}

#[test]
fn a_hunt_of_two_runs_reports_two_runs() {
    run(&Shell::new(), "hunt --runs 2", "false")
        .assert_code(1)
        .assert_stdout_contains(" 2 runs in");
}

#[test]
fn a_pass_lists_what_it_could_not_vary() {
    run(&Shell::new(), "hunt --runs 2 --variations no-time-of-day", "true")
        .assert_code(0)
        .assert_stdout_contains("not varied the date (--start-time)")
        .assert_stdout_contains("time-of-day");
}
