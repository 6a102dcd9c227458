//! The README's first command, `squall demo double-count`, and the reports that follow it.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use crate::process::run;
use crate::shell::{BROKEN, CommandOutput, HELD, PATH, Shell, repo_path};
use crate::terminal::{NO_KEYS, run_in_terminal};

const DEMO: &str = "demo double-count";
const SCRIPT: &str = "store/double-count/node.py";
const FAULTY_LINE: &str = r#"node.py:19  counts[msg.src] = counts.get(msg.src, 0) + msg["delta"]"#;

/// Runs a line as if it were pasted into a shell.
fn paste(shell: &Shell, line: &str) -> CommandOutput {
    let mut command = Command::new("sh");
    command.args(["-c", line]).current_dir(shell.path("")).env("PATH", &*PATH);
    CommandOutput::from_output(line, command.output().unwrap())
}

#[test]
fn the_first_command_shows_what_the_picture_promises() {
    let readme = fs::read_to_string(repo_path("README.md")).unwrap();
    let first = readme.lines().find_map(|line| line.strip_prefix("cargo run -- ")).unwrap();
    let shell = Shell::new();
    let ended = run(&shell, first);
    ended.assert_code(0);

    // The README quotes the report, and the tutorial has the program.
    let (_, excerpt) = readme.split_once("```text\n").unwrap();
    for line in excerpt.lines().take_while(|line| *line != "```") {
        ended.assert_stdout_contains(line);
    }
    let tutorial = fs::read_to_string(repo_path("docs/tutorial.md")).unwrap();
    assert!(tutorial.contains(&shell.read(SCRIPT)));

    let (_, cause) = ended.stdout.split_once("\nCause: ").unwrap();
    assert!(cause.contains(FAULTY_LINE), "{cause}");
    assert_eq!(fs::read_dir(shell.path("store/g-counter/latest/node-logs")).unwrap().count(), 3);
    assert!(shell.read("store/.gitignore").ends_with("\n*\n"));
}

#[test]
#[ignore = "slow: several seconds"]
fn the_offered_commands_work_without_squall_in_the_path() {
    let shell = Shell::new();
    let report = run(&shell, DEMO).assert_code(0).stdout.clone();
    let command = |end: &str| {
        let line = report.lines().find(|line| line.ends_with(end));
        line.unwrap_or_else(|| panic!("{report}"))["  with fix   ".len()..].to_owned()
    };

    // `--out` replaces the server of a page, which would wait for Ctrl-C.
    paste(&shell, &(command(" view latest") + " --out run.html")).assert_code(0);
    assert!(shell.path("run.html").is_file());
    paste(&shell, &(command(" learn --web") + " --help")).assert_code(0);
    paste(&shell, &(command(" --fixed") + " --check"))
        .assert_code(0)
        .assert_stdout_contains("✓ no violation found")
        .assert_stdout_contains("+ counts[msg.src] = max(");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_repeated_demo_keeps_an_edited_program() {
    let shell = Shell::new();
    run(&shell, DEMO).assert_code(0);
    run(&shell, &format!("{DEMO} --check")).assert_code(1).assert_stdout_contains(SCRIPT);

    fs::write(shell.path(SCRIPT), "mine").unwrap();
    run(&shell, DEMO)
        .assert_code(0)
        .assert_stdout_contains("store/double-count-2/node.py")
        .assert_stdout_contains(FAULTY_LINE);
    assert_eq!(shell.read(SCRIPT), "mine");
}

#[test]
fn the_demo_runs_where_it_cannot_be_saved() {
    let shell = Shell::new();
    fs::write(shell.path("store"), "a file").unwrap();
    let ended = run(&shell, DEMO);
    ended.assert_code(0).assert_stdout_contains(FAULTY_LINE);
    assert!(!ended.stdout.contains("view latest"), "{ended:#?}");
    assert_eq!(shell.read("store"), "a file");
}

#[test]
fn without_python_the_demo_offers_one_that_needs_none() {
    let shell = Shell::new();
    let run_bare = |line: &str| {
        let output = shell.command(line).env("PATH", shell.path("bin")).output().unwrap();
        CommandOutput::from_output(line, output)
    };
    let ended = run_bare(DEMO);
    assert!(ended.assert_code(69).stderr.contains("python3 is not installed"), "{ended:#?}");
    assert!(ended.stderr.ends_with(" demo stale-read\n"), "{ended:#?}");
    assert!(!shell.path("store").exists());
    run_bare("demo stale-read").assert_code(0);

    let python = shell.path("bin/python3");
    fs::create_dir(shell.path("bin")).unwrap();
    fs::write(&python, "#!/bin/sh\necho Python 3.8.10\n").unwrap();
    fs::set_permissions(&python, fs::Permissions::from_mode(0o755)).unwrap();
    let ended = run_bare(DEMO);
    assert!(ended.assert_code(69).stderr.contains("python3 is Python 3.8.10"), "{ended:#?}");
}

#[test]
fn the_row_debug_runs_debug_and_a_small_terminal_ends_with_the_next_step() {
    let shell = Shell::new();
    run(&shell, DEMO).assert_code(0);
    let ended = run_in_terminal(&shell, "replay", &[], NO_KEYS);

    let ending = "
↑ The full report is above.
✗ broken  g-counter  3 nodes, node.py, virtual time  seed 0x0
  The final read by client 1 returned 2, but the sum of all adds is 1.

  saved in   store/latest
  files      node-logs/, timeline.html, messages.svg
  play       with other faults:  squall play latest
  debug      in the terminal:    squall debug latest
  view       in a browser:       squall view latest

  next       fix the node, then replay this run:
             squall replay latest
";
    assert!(ended.assert_code(1).stdout.ends_with(&format!("{ending}\n{BROKEN}\n")), "{ended:#?}");
    run(&shell, "debug latest").assert_code(0).assert_stdout_contains(FAULTY_LINE);
}

#[test]
#[ignore = "slow: several seconds"]
fn a_passing_replay_gives_its_result_first() {
    let shell = Shell::new();
    run(&shell, DEMO).assert_code(0);
    fs::copy(shell.path("store/latest/plan.json"), shell.path("plan.json")).unwrap();
    let script = shell.read(SCRIPT).replace("counts.get(msg.src, 0) + ", "");
    fs::write(shell.path(SCRIPT), script).unwrap();

    // The saved run has an earlier verdict to compare with, and the copy of its plan has none.
    for line in ["replay latest", "replay plan.json"] {
        let ended = run(&shell, line);
        ended.assert_code(0).assert_last_line(HELD);
        ended.assert_stdout_contains("\n\n  ✓ this plan failed before and now passes\n");
        ended.assert_stdout_contains("  next       repeat your hunt");
        assert!(!ended.stdout.contains("no earlier run"), "{ended:#?}");
    }
}
