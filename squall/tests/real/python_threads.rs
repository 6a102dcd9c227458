//! The places at which Python's threads switch, with whichever version `python3` is.

use std::fs;

use crate::flaky_tests::run;
use crate::shell::{Shell, repo_path};

const COUNTER: &str = include_str!("races/counter.py");

fn project(source: &str) -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("check.py"), source).unwrap();
    shell
}

#[test]
fn an_update_that_is_lost_within_one_line_is_found_even_without_site() {
    run(&project(COUNTER), "hunt --runs 300", "python3 -S check.py with_call")
        .assert_code(1)
        .assert_stdout_contains(" s: check.py:13 in with_call");
}

#[test]
fn an_update_that_is_lost_between_two_calls_of_a_library_is_found() {
    run(&project(COUNTER), "hunt --runs 300", "python3 -S check.py with_library")
        .assert_code(1)
        .assert_stdout_contains(" s: check.py:17 in with_library");
}

#[test]
fn a_race_between_plain_lines_is_reported_only_if_the_interpreter_has_it() {
    let mut python = std::process::Command::new("python3");
    python.args(["-c", "import sys; sys.exit(sys.version_info < (3, 10))"]);
    let has_race = !python.status().unwrap().success();

    run(&project(COUNTER), "hunt --runs 60", "python3 -S check.py without_call")
        .assert_code(has_race.into());
}

#[test]
fn a_switch_that_optimized_code_lacks_is_pointed_out() {
    let source = COUNTER.replace("old + 1", "old + len([old])");
    let shell = project(&source);
    run(&shell, "hunt --runs 300", "python3 -S check.py without_call").assert_code(1);
    assert!(shell.read("store/latest/results.json").contains("after the built-in len"));
}

#[test]
fn a_coverage_tool_does_not_hide_a_race() {
    let stock = include_str!("races/stock.py");
    let tracer = "import sys, threading\nfor it in sys, threading: it.settrace(lambda *_: None)";
    run(&project(&format!("{tracer}\n{stock}")), "hunt --runs 300", "python3 -S check.py")
        .assert_code(1)
        .assert_stdout_contains("AssertionError");
}

#[test]
fn healthy_tests_do_not_notice_the_hooks() {
    run(&project(include_str!("races/invisible.py")), "hunt --runs 30", "python3 check.py")
        .assert_code(0)
        .assert_stdout_contains("lines of Python");
}

#[test]
fn a_test_that_measures_its_recursion_depth_is_hunted_without_tracing() {
    let source = "import threading\ndef depth():\n    try: return depth() + 1\n    \
                  except RecursionError: return 0\nbefore = depth()\n\
                  threading.Thread().start()\nassert depth() == before\n";
    run(&project(source), "hunt --runs 10", "python3 -S check.py")
        .assert_code(0)
        .assert_stdout_contains("this hunt had no lock-switches");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_node_keeps_its_nonlocal_counter_when_a_thread_is_preempted() {
    let shell = Shell::new();
    fs::copy(repo_path("squall/tests/real/races/unique_ids.py"), shell.path("node.py")).unwrap();
    let load = "--seed 1 --rate 500 --time-limit 2 --concurrency 10";
    shell.run(&format!("test -w unique-ids --bin node.py --clock virtual {load}")).assert_code(0);
}
