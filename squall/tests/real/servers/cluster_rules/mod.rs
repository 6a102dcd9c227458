//! Rules that run several nodes of a learner's service, on each engine.

use std::fs;

use crate::shell::{CommandOutput, Shell};

const STAR: &str = "[[star]]\ntitle = 'Notes'\nstarter = 'held'\n[[star.run]]\nflags = ''\n";

/// Checks the rules against a server that the command `run` starts. Returns the output of the
/// first star, whose rules must hold, and of the second, whose rule makes a node exit.
fn check_rules(run: &str, flags: &str) -> [CommandOutput; 2] {
    let shell = Shell::new();
    let dir = shell.path("projects/notes/s1-peers");
    fs::create_dir_all(&dir).unwrap();
    for (name, text) in [
        ("lesson.toml", format!("title = 'Notes'\nminutes = 1\n{}", STAR.repeat(3)).as_str()),
        ("lesson.md", "# Notes\n"),
        ("spec.md", ""),
        ("rules.lua", include_str!("rules.lua")),
    ] {
        fs::write(dir.join(name), text).unwrap();
    }
    let run_in = |dir: &str, line: &str| {
        let mut command = shell.command(line);
        command.env("SQUALL_PROJECTS_DIR", shell.path("projects")).current_dir(shell.path(dir));
        CommandOutput::from_output(line, command.output().unwrap())
    };

    run_in("", "learn start s1 --from-scratch --dir my-notes").assert_code(0);
    fs::write(shell.path("my-notes/notes.py"), include_str!("server.py")).unwrap();
    fs::write(shell.path("my-notes/squall-run.toml"), format!("run = '{run}'\n")).unwrap();

    let [first, second] = [1, 2]
        .map(|star| run_in("my-notes", &format!("learn check --rules --star {star} {flags}")));
    // In real time, a power loss is only a kill, so its rule counts as skipped.
    first.assert_code(if flags.contains("proxies") { 2 } else { 0 });
    assert!(shell.path("my-notes/saved-data/notes.json").is_file());
    second.assert_code(1).assert_stdout_contains("asked to exit");
    [first, second]
}

#[test]
fn a_cluster_runs_on_the_shims_and_its_failure_opens_in_the_debugger() {
    let [_, failure] = check_rules("python3 notes.py", "");
    failure.assert_stdout_contains("alice → n2").assert_stdout_contains("squall debug");
}

#[test]
#[cfg(target_os = "linux")]
fn a_cluster_that_a_script_starts_runs_on_the_layer() {
    let [_, failure] = check_rules("env sh -c \"python3 notes.py\"", "");
    failure.assert_stdout_contains("n2 has ended").assert_stdout_contains("system-call layer");
}

#[test]
fn a_cluster_runs_in_real_time_behind_proxies() {
    let [_, failure] = check_rules("python3 notes.py", "--network proxies");
    failure.assert_stdout_contains("real time");
}
