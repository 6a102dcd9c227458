//! `squall learn grade`: rechecking a class's submissions.

use std::fs;

use crate::process::{RunningCommand, run};
use crate::shell::{CommandOutput, Shell};

/// Hands in lesson 1 for a student, with this program or else the starter.
fn submit_lesson(shell: &Shell, student: &str, program: Option<&str>) {
    let dir = format!("{student}/01-echo");
    shell.run(&format!("learn start 1 --lang python --dir {dir}")).assert_code(0);
    if let Some(program) = program {
        fs::write(shell.path(&dir).join("node.py"), program).unwrap();
    }
}

const SKIPPED_RULE: &str = r#"rule("A rule.", function() skip("Other messages.") end)"#;
const PASSED_RULE: &str = r#"rule("A rule.", function() end)"#;

/// Runs a command with a quick version of lesson 1, which has these rules.
fn run_with_short_lesson(shell: &Shell, rules: &str, line: &str) -> CommandOutput {
    let star = "[[star]]\ntitle = 'Echo'\nstarter = 'held'\n\
                flags = '-n n1 --time-limit 1 --recovery 0 --seed 1'\n";
    let metadata = format!("title = 'Echo'\nminutes = 1\nworkload = 'echo'\n{}", star.repeat(3));
    for (name, text) in [
        ("lesson.md", "# 1. Echo\n"),
        ("lesson.toml", &metadata),
        ("rules.lua", rules),
        ("starter/python/node.py", ""),
        ("solution/python/node.py", ""),
    ] {
        let path = shell.path(&format!("lessons/01-echo/{name}"));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let output = shell.command(line).env("SQUALL_LESSONS_DIR", shell.path("lessons")).output();
    CommandOutput::from_output(line, output.unwrap())
}

#[test]
#[ignore = "slow: several seconds"]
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
fn a_service_in_go_is_found() {
    let shell = Shell::new();
    shell.run("learn start 36 --lang go --dir ada/homework/my-kv").assert_code(0);
    run(&shell, "learn grade ada --lesson 36 --timeout 1 --csv grades.csv");
    let csv = shell.read("grades.csv");
    assert!(csv.contains("ada,36-key-value-server,0") && !csv.contains("missing"), "{csv}");
}

#[test]
fn a_submission_that_hangs_is_stopped() {
    let shell = Shell::new();
    submit_lesson(&shell, "slow", Some("#!/usr/bin/env python3\nwhile True: pass\n"));
    run(&shell, "learn grade slow --timeout 1")
        .assert_code(1)
        .assert_stdout_contains("timeout: stopped");
}

/// Each student's program is correct, and reaches the teacher with another combination of changes.
#[test]
#[ignore = "slow: grades six submissions"]
fn a_correct_program_completes_the_lesson_however_it_is_handed_in() {
    let shell = Shell::new();
    let solution = shell.run("learn solution 1 --lang python --anyway").stdout;
    let places = [
        "homework 1/01-echo/node.py",
        "01-echo/01-echo/node.py",
        "lab1/node.py",
        "a/b/c/echo_server.py",
        "node.py",
    ];
    let encodings = [
        solution.replace('\n', "\r\n"),
        format!("\u{feff}{solution}"),
        solution.split_once('\n').unwrap().1.to_owned(),
    ];
    let mut students = Vec::new();
    for (index, (place, text)) in places.iter().zip(encodings.iter().cycle()).enumerate() {
        students.push(format!("student-{index}"));
        for (prefix, text) in [("", text.as_str()), ("__MACOSX/", "not a program")] {
            let path = shell.path(&format!("student-{index}/{prefix}{place}"));
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
    }
    // An unfinished main file must not hide the real work beside it.
    fs::write(shell.path("student-3/a/b/c/node.py"), "raise SystemExit(1)").unwrap();
    fs::write(shell.path("single.py"), &solution).unwrap();
    fs::write(shell.path("index.html"), "<p>").unwrap();
    let ended = run_with_short_lesson(
        &shell,
        "",
        &format!("learn grade index.html single.py {} --lesson 1", students.join(" ")),
    );
    ended.assert_code(0).assert_stdout_contains("6 of 6 submissions");
    assert!(ended.stderr.contains("skipping index.html"), "{ended:?}");
}

#[test]
fn the_reason_stays_whole_beside_a_long_name() {
    let (shell, name) = (Shell::new(), format!("{}_assignsubmission_file", "student".repeat(8)));
    fs::create_dir(shell.path(&name)).unwrap();
    fs::write(shell.path(&name).join("work.ZIP"), "").unwrap();
    run(&shell, &format!("learn grade {name} --lesson 1"))
        .assert_code(1)
        .assert_stdout_contains("missing: an archive is here, which must be extracted first");
}

#[test]
#[ignore = "slow: checks and grades a lesson"]
fn a_skipped_rule_shows_in_the_check_the_progress_and_the_grades() {
    let shell = Shell::new();
    let solution = shell.run("learn solution 1 --lang python --anyway").stdout;
    submit_lesson(&shell, ".", Some(&solution));
    for (line, code, expected) in [
        ("learn check 1 --rules", 2, "None of the scripted tests could run"),
        ("learn check 1", 2, "Skipped the rule \"A rule.\" Other messages."),
        ("learn check 1 --json", 2, r#""complete":"undecided""#),
        ("learn check 1 --star 1", 0, "held"),
        ("learn check 1 --star 2", 2, "provisional"),
        ("learn", 0, "★✧✧ provisional"),
        ("learn grade 01-echo --csv grades.csv", 2, "provisional, skipped: 1 rule"),
    ] {
        run_with_short_lesson(&shell, SKIPPED_RULE, line)
            .assert_code(code)
            .assert_stdout_contains(expected);
    }
    assert!(shell.read("grades.csv").trim_end().ends_with(",1 rule,1,2,node.py"));
}

// Observations: skipped-lesson-test
#[test]
#[ignore = "slow: several seconds"]
fn a_submission_with_a_skipped_test_is_undecided() {
    let shell = Shell::new();
    let solution = shell.run("learn solution 1 --lang python --anyway").stdout;
    submit_lesson(&shell, "ada", Some(&solution));

    let line = "learn grade ada --seed 7 --csv grades.csv --junit grades.xml";

    run_with_short_lesson(&shell, SKIPPED_RULE, line)
        .assert_code(2)
        .assert_stdout_contains("and 1 is undecided (?).\n2 stars are provisional")
        .assert_stdout_contains("squall learn check --seed 7");
    let csv = shell.read("grades.csv");
    assert!(
        csv.contains(",3,undecided,not exercised,") && csv.contains("Other messages."),
        "{csv}"
    );
    let junit = shell.read("grades.xml");
    assert!(junit.contains(r#"failures="0" errors="1""#) && junit.contains("<error "), "{junit}");

    run_with_short_lesson(&shell, PASSED_RULE, line).assert_code(0);
    assert!(shell.read("grades.csv").contains(",3,yes,held,"));
    assert!(shell.read("grades.xml").contains(r#"failures="0" errors="0""#));

    // A failure outweighs an undecided submission.
    submit_lesson(&shell, "ben", Some("#!/bin/sh\nexit 1\n"));
    run_with_short_lesson(&shell, SKIPPED_RULE, "learn grade ada ben").assert_code(1);
}

#[test]
fn the_table_names_the_file_that_was_graded() {
    let shell = Shell::new();
    shell.run("learn start 8 --lang python --dir ada/week8").assert_code(0);
    run(&shell, "learn grade ada --lesson 7").assert_stdout_contains("missing");

    fs::remove_file(shell.path("ada/week8/squall-lesson.txt")).unwrap();
    run(&shell, "learn grade ada --lesson 7 --timeout 0.1").assert_stdout_contains("week8/node.py");
}

#[test]
fn the_interpreter_of_another_machine_costs_no_stars() {
    let shell = Shell::new();
    let solution = shell.run("learn solution 1 --lang python --anyway").stdout;
    let program = format!("#!C:\\Program Files\\Python\\python.exe\r\n{solution}");
    submit_lesson(&shell, "ada", Some(&program));

    run_with_short_lesson(&shell, PASSED_RULE, "learn grade ada").assert_code(0);
}

#[test]
#[ignore = "slow: grades two services"]
fn the_edited_files_suffice_and_a_missing_one_does_not_come_from_the_solution() {
    let shell = Shell::new();
    let solution = shell.run("learn solution 36 --lang python --anyway").stdout;
    for student in ["ada", "ben"] {
        fs::create_dir(shell.path(student)).unwrap();
        for (name, text) in solution.split("==> ").filter_map(|it| it.split_once(" <==\n")) {
            fs::write(shell.path(student).join(name), text).unwrap();
        }
    }
    fs::remove_file(shell.path("ben/framing.py")).unwrap();

    let grading = RunningCommand::start(&shell, "learn grade ada ben --lesson 36 --seed 1");
    grading.finish(900).output.assert_stdout_contains("✓ ada").assert_stdout_contains("✗ ben");
}
