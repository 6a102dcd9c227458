//! A saved plan runs the program from the checkout that contains the plan.

use std::fs;

use crate::process::run;
use crate::shell::Shell;
use crate::starters::run_shell_command;

const ECHO: &str = r#"#!/usr/bin/env python3
from squall import Node
node = Node()
node.on("echo")(lambda msg: node.reply(msg, {"type": "echo_ok", "echo": ANSWER}))
node.run()
"#;

#[test]
fn copied_plan_runs_the_adjacent_program_unless_overridden() {
    let shell = Shell::new();
    shell.run("new python echo --dir first").assert_code(0);
    fs::write(shell.path("first/node.py"), ECHO.replace("ANSWER", "7")).unwrap();
    let test = "test -w echo --bin ./node.py --node-count 1 --time-limit 1 --seed 1";
    let tested = shell.command(test).current_dir(shell.path("first")).output().unwrap();
    assert_eq!(tested.status.code(), Some(1));
    let copy = "cp first/store/latest/plan.json first/bug.json && cp -r first second";
    assert!(run_shell_command(copy, &shell.path("")));
    run(&shell, "replay second/store/latest")
        .assert_code(1)
        .assert_stdout_contains("identical run");
    fs::write(shell.path("second/node.py"), ECHO.replace("ANSWER", "msg['echo']")).unwrap();
    run(&shell, "replay second/store/latest").assert_code(0).assert_stdout_contains("was broken");
    run(&shell, "replay first/bug.json").assert_code(1);
    run(&shell, "replay second/bug.json").assert_code(0);
    run(&shell, "replay first/bug.json --bin second/node.py").assert_code(0);
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow: several seconds"]
fn a_command_runs_in_a_copy_of_its_project_but_not_in_a_copy_of_the_store() {
    let shell = Shell::new();
    fs::create_dir(shell.path("first")).unwrap();
    fs::write(shell.path("first/check.sh"), "exit 1").unwrap();
    let mut test = shell.command("test --command");
    let tested = test.arg("sh check.sh").current_dir(shell.path("first")).output().unwrap();
    assert_eq!(tested.status.code(), Some(1));

    let copy = "cp -R first second && mkdir report && cp -R first/store report";
    assert!(run_shell_command(copy, &shell.path("")));
    fs::write(shell.path("second/check.sh"), "exit 0").unwrap();
    for (copy, directory, code) in [("second", "second", 0), ("report", "first", 1)] {
        let output = run(&shell, &format!("replay {copy}/store/latest"));
        let notice = format!("running the command in {}", shell.path(directory).display());
        assert!(output.assert_code(code).stderr.contains(&notice), "{output:#?}");
    }
}
