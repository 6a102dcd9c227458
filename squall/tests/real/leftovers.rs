//! A run leaves no processes behind, no matter how it ends.

use std::fs;

use crate::process::{RunningCommand, python_bin_flag};
use crate::shell::{Shell, UNKNOWN};

/// Returns the command for a long run in which each node has 50 child processes.
fn long_run_command() -> String {
    command_with_children("--time-limit 600")
}

fn command_with_children(flags: &str) -> String {
    let bin = python_bin_flag("tests/nodes/hostile.py");
    let test = format!("test -w echo {bin} --node-count 2 --rate 10 --seed 1 {flags}");
    format!("{test} -- --mode children")
}

/// Lists the files that squall left in the temporary directory.
fn leftover_files(shell: &Shell) -> Vec<String> {
    let files = fs::read_dir(shell.path("")).unwrap().flatten();
    let names = files.map(|file| file.file_name().to_string_lossy().into_owned());
    names.filter(|name| name.starts_with("squall-")).collect()
}

/// The number of processes: squall, its guard, two nodes and their children.
const PROCESS_COUNT: usize = 1 + 1 + 2 * (1 + 50);

#[test]
fn ctrl_c_ends_the_run_with_the_verdict_so_far() {
    let line = long_run_command();
    let shell = Shell::new();
    let running = RunningCommand::start(&shell, &line);
    running.wait_for_processes(PROCESS_COUNT);
    assert_eq!(leftover_files(&shell).len(), 1, "what its nodes keep is there while it runs");
    running.signal("INT");
    let ended = running.finish(60).output;
    assert_eq!(leftover_files(&shell), Vec::<String>::new());
    ended.assert_code(130).assert_last_line(UNKNOWN).assert_stdout_contains("? unknown");
    ended
        .assert_stdout_contains("the run ended early: interrupted")
        .assert_stdout_contains("squall replay latest");
    assert!(shell.path("store/latest/results.json").is_file());
}

#[test]
fn killing_squall_leaves_nothing_behind() {
    let line = long_run_command();
    let shell = Shell::new();
    let running = RunningCommand::start(&shell, &line);
    running.wait_for_processes(PROCESS_COUNT);
    running.signal("KILL");
    let ended = running.finish(60).output;
    assert_eq!(ended.code, None);
    assert!(!shell.path("store/latest").exists(), "half a run is not the latest");
    assert_eq!(leftover_files(&shell), Vec::<String>::new());
}

#[test]
#[ignore = "slow: several seconds"]
fn panic_is_reported_as_a_squall_bug_and_leaves_only_a_report() {
    // The World's thread panics at the time limit, while all nodes are still running.
    let line = command_with_children("--time-limit 6 --law-breaker panic");
    let shell = Shell::new();
    let running = RunningCommand::start(&shell, &line);
    running.wait_for_processes(PROCESS_COUNT);
    let ended = running.finish(60).output;
    ended.assert_code(70);
    assert_eq!((ended.stdout.as_str(), ended.stderr.lines().count()), ("", 1), "{ended:#?}");
    for text in [
        "this is a bug in squall, not in your node: ",
        "deliberate panic caused by the law-breaker",
        "please report it",
    ] {
        assert!(ended.stderr.contains(text), "{ended:#?}");
    }
    assert!(!shell.path("store/latest").exists(), "half a run is not the latest");
    // Only the crash report remains.
    let left = leftover_files(&shell);
    assert!(left.len() == 1 && left[0].starts_with("squall-report-"), "{left:?}");
    assert!(ended.stderr.contains(&left[0]), "{ended:#?}");
    let report = shell.read(&left[0]);
    let is_whole = report.contains("--law-breaker") && report.contains("panicking.rs");
    assert!(is_whole, "the command and the place are in it: {report}");
}

#[test]
fn panic_in_virtual_time_is_reported_as_a_squall_bug() {
    let shell = Shell::new();
    for line in ["test echo --law-breaker panic", "test echo --law-breaker panic --seeds 0..9"] {
        let ended = shell.run(&format!("{line} --jobs 1"));
        ended.assert_code(70);
        assert!(ended.stderr.contains("this is a bug in squall, not in your node: "), "{ended:#?}");
    }
}

#[test]
fn ctrl_c_ends_a_sweep_with_the_seeds_so_far() {
    let shell = Shell::new();
    let line = "test -w echo --time-limit 10 --seeds 0..1000000000 --jobs 2 --json";
    let running = RunningCommand::start(&shell, line);
    running.wait_for_file("store/echo", "sweep.jsonl");
    running.signal("INT");
    let ended = running.finish(60).output;
    let verdict = ended.assert_code(130).verdict();
    let rows = shell.read(verdict["paths"]["sweep"].as_str().unwrap());
    let held = verdict["schedules"]["held"].as_u64();
    assert_eq!(held, Some(rows.lines().count() as u64), "{verdict}");
}

/// The wrapper stands in for the first process of a container, which inherits all orphans.
#[test]
#[cfg(target_os = "linux")]
fn squall_reaps_the_processes_that_it_has_killed() {
    const WRAPPER: &str = "import ctypes, os, subprocess, sys
ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)
subprocess.run(sys.argv[1:], check=True, stdout=subprocess.DEVNULL)
count = 0
try:
    while os.wait():
        count += 1
except ChildProcessError:
    print(count)";
    let shell = Shell::new();
    let children = command_with_children("--time-limit 1 --recovery 0");
    let mut hunt = shell.command("hunt --runs 20 --command");
    hunt.arg("sleep 9 & sleep 1");
    for squall in [shell.command(&children), hunt] {
        let mut wrapper = std::process::Command::new("python3");
        wrapper.args(["-c", WRAPPER]).arg(squall.get_program()).args(squall.get_args());
        let output = wrapper.current_dir(shell.path("")).output().unwrap();
        let orphans: u64 = String::from_utf8(output.stdout).unwrap().trim().parse().unwrap();
        // A guard may outlive squall.
        assert!(orphans <= 2, "{squall:?}: {orphans}");
    }
}
