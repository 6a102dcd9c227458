//! The course on ordinary computers: other interpreters, environments and file systems.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use crate::process::{RunningCommand, run};
use crate::shell::Shell;

/// Solves lesson 1 in the current directory, and returns the program.
fn solve_first_lesson(shell: &Shell, first_line: &str) -> String {
    shell.run("learn start 1 --lang python --dir .").assert_code(0);
    let solution = shell.run("learn solution 1 --lang python --anyway").stdout;
    let program = format!("{first_line}\n{}", solution.split_once('\n').unwrap().1);
    fs::write(shell.path("node.py"), &program).unwrap();
    program
}

/// Checks the starter of lesson 36, which needs a `.venv` but no download.
fn assert_libraries_are_installed(shell: &Shell) {
    shell.run("learn start 36 --lang python --dir .").assert_code(0);
    let ended = RunningCommand::start(shell, "learn check --rules").finish(300).output;

    ended.assert_stdout_contains("server.py");
    assert_eq!(shell.read(".venv/.squall-installed"), shell.read("requirements.txt"));
}

#[test]
fn a_program_with_the_interpreter_of_another_machine_is_checked_and_left_unchanged() {
    let shell = Shell::new();
    let program = solve_first_lesson(&shell, "#!/opt/laptop/bin/python3.13 -u");

    let ended = run(&shell, "learn check 1 --star 1");
    assert!(ended.assert_code(0).stderr.contains("env -S python3 -u"), "{ended:?}");
    assert_eq!(shell.read("node.py"), program);
}

/// Creates a `.venv` whose interpreter has been removed.
fn create_broken_venv(shell: &Shell) {
    fs::create_dir_all(shell.path(".venv/bin")).unwrap();
    fs::write(shell.path(".venv/pyvenv.cfg"), "").unwrap();
    for name in [".venv/bin/python", ".venv/bin/python3"] {
        symlink(shell.path("removed/python3"), shell.path(name)).unwrap();
    }
}

#[test]
#[ignore = "needs Python's ensurepip"]
fn squalls_venv_whose_python_is_gone_is_created_again() {
    let shell = Shell::new();
    create_broken_venv(&shell);
    fs::write(shell.path(".venv/.squall-created"), "").unwrap();

    assert_libraries_are_installed(&shell);
}

#[test]
fn the_learners_venv_is_kept_although_its_python_is_gone() {
    let shell = Shell::new();
    create_broken_venv(&shell);
    shell.run("learn start 36 --lang python --dir .").assert_code(0);

    let ended = run(&shell, "learn check --rules");
    assert!(ended.assert_code(69).stderr.contains("delete .venv"), "{ended:?}");
    assert!(shell.path(".venv/bin/python").is_symlink());
}

#[test]
#[ignore = "needs Python's ensurepip"]
fn a_venv_without_pip_gets_its_libraries() {
    let shell = Shell::new();
    let mut create = Command::new("python3");
    create.args(["-m", "venv", "--without-pip"]).arg(shell.path(".venv"));
    assert!(create.status().unwrap().success());
    fs::write(shell.path(".venv/.squall-installed"), "outdated").unwrap();

    assert_libraries_are_installed(&shell);
}

#[test]
#[cfg(target_os = "linux")]
fn a_disk_without_symbolic_links_gives_a_star_and_a_latest_run() {
    let shell = Shell::new();
    let source = "#include <errno.h>\n\
                  int symlink(const char *target, const char *link) { errno = EPERM; return -1; }";
    fs::write(shell.path("no_links.c"), source).unwrap();
    let mut compile = Command::new("cc");
    compile.args(["-shared", "-fPIC", "-o", "no_links.so", "no_links.c"]);
    assert!(compile.current_dir(shell.path(".")).status().unwrap().success());
    solve_first_lesson(&shell, "#!/usr/bin/env python3");

    let mut check = shell.command("learn check 1 --star 1");
    let output = check.env("LD_PRELOAD", shell.path("no_links.so")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(shell.path("store/latest").is_file());

    for line in ["replay latest", "analyze store/echo/latest/"] {
        run(&shell, line).assert_code(0);
    }
}
