//! `squall learn grade`: rechecking a class's submissions.

use std::fs;

use crate::process::run;
use crate::shell::Shell;

/// Hands in lesson 1 for a student, with this program or else the starter.
fn submit_lesson(shell: &Shell, student: &str, program: Option<&str>) {
    let dir = format!("{student}/01-echo");
    shell.run(&format!("learn start 1 --lang python --dir {dir}")).assert_code(0);
    if let Some(program) = program {
        fs::write(shell.path(&dir).join("node.py"), program).unwrap();
    }
}

#[test]
fn each_submission_is_checked_on_its_own_whatever_its_progress_file_claims() {
    let shell = Shell::new();
    let solution = shell.run("learn solution 1 --lang python --anyway").stdout;
    submit_lesson(&shell, "ada", Some(&solution));
    submit_lesson(&shell, "=1+1", None);
    fs::write(shell.path("=1+1/squall-progress.txt"), "01-echo 3\n").unwrap();
    submit_lesson(&shell, "crash", Some("#!/usr/bin/env python3\nimport os\nos.abort()\n"));
    fs::create_dir(shell.path("<none>")).unwrap();
    let flags = "--lesson 1 --seed 7 --csv grades.csv --junit grades.xml";
    let ended = run(&shell, &format!("learn grade ada =1+1 crash <none> {flags}"));
    ended.assert_code(1).assert_stdout_contains("1 of 4 submissions");

    let csv = shell.read("grades.csv");
    let starts = ["ada,01-echo,3,yes,held", "'=1+1,01-echo,0,no,", "crash,01-echo,0,no,node error"];
    assert!(csv.lines().skip(1).zip(starts).all(|(row, start)| row.starts_with(start)), "{csv}");
    assert!(csv.contains("'<none>,01-echo,0,no,missing"), "{csv}");
    let junit = shell.read("grades.xml");
    assert!(junit.contains(r#"tests="4" failures="3""#) && junit.contains("&lt;none"), "{junit}");
    assert!(!shell.path("ada/01-echo/store").exists());
}

#[test]
fn a_submission_that_hangs_is_stopped() {
    let shell = Shell::new();
    submit_lesson(&shell, "slow", Some("#!/usr/bin/env python3\nwhile True: pass\n"));
    run(&shell, "learn grade slow --timeout 1")
        .assert_code(1)
        .assert_stdout_contains("timeout: stopped");
}
