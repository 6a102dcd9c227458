//! The parts of `squall learn` that run no program: reading lessons, starting them and answering
//! questions.

use std::fs;
use std::io::Write;
use std::process::Stdio;

use crate::shell::Shell;

#[test]
fn course_map_shows_the_next_lesson() {
    let shell = Shell::new();
    shell.run("learn").assert_code(0).assert_stdout_contains("next  squall learn first-picture");
    fs::write(shell.path("squall-progress.txt"), "00-first-picture 3\n01-echo 2").unwrap();
    let ended = shell.run("learn");
    ended.assert_stdout_contains("★★☆").assert_stdout_contains("next  squall learn lost-replies");
    shell.run("learn --path weekend").assert_stdout_contains("next  squall learn lost-replies");
    assert!(shell.run("learn --path week").assert_code(64).stderr.contains("weekend"));
}

#[test]
fn check_after_reading_the_first_lesson_gives_the_next_step() {
    let shell = Shell::new();
    let assert_advice = |advice: &str| {
        let ended = shell.run("learn check");
        assert_eq!(ended.assert_code(64).stderr.lines().last(), Some(advice), "{ended:#?}");
    };
    shell.run("learn next").assert_code(0);
    assert_advice("To complete it: squall learn check first-picture");

    fs::write(shell.path("squall-progress.txt"), "00-first-picture 3\n").unwrap();
    assert_advice("To start it: squall learn start echo");
    shell.run("learn start echo").assert_code(0);
    assert_advice("To check it: squall learn check echo");
}

#[test]
fn a_path_is_remembered_until_another_is_chosen() {
    let shell = Shell::new();
    let all = shell.run("learn").stdout;
    let weekend = shell.run("learn --path weekend").stdout;
    assert!(weekend.lines().count() < all.lines().count());
    assert_eq!(shell.run("learn").stdout, weekend);
    shell.run("learn --path all").assert_code(0);
    assert!(shell.run("learn").stdout.contains("You are on the"));
    shell.run("learn --path none").assert_code(0);
    assert_eq!(shell.run("learn").stdout, all);
}

#[test]
fn a_position_is_refused_with_a_hint() {
    let shell = Shell::new();
    for line in ["learn 4.2", "learn start 4.2"] {
        let ended = shell.run(line);
        let words = Vec::from_iter(ended.assert_code(64).stderr.split_whitespace()).join(" ");
        assert!(words.contains("such as 4.2 no longer select a lesson; use its name"), "{words}");
    }
    assert!(shell.run("learn 36").stdout.starts_with("A key-value server"));
}

#[test]
fn a_figure_is_played_by_name_in_a_terminal() {
    let shell = Shell::new();
    shell.run("learn 0").assert_stdout_contains("$ squall play stale-read");

    fs::write(shell.path("script"), "99\r\nkill n9\r\nsolution\r\nundo\r\n").unwrap();
    let script = fs::File::open(shell.path("script")).unwrap();
    let output = shell.command("play stale-read").stdin(script).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("Choose a number from 1") && text.contains("unknown node n9"), "{text}");
    assert_eq!(text.matches("Goal reached").count(), 1, "{text}");

    let refused = shell.run("play stale-read --seed 2");
    assert!(refused.assert_code(64).stderr.contains("squall play lin-kv"));
}

#[test]
fn a_scenario_whose_nodes_have_names_still_accepts_n1() {
    let shell = Shell::new();
    let script = "isolate n1\nwrite platform 7 at n3; wait 50ms\nread platform at n1\n";
    fs::write(shell.path("script"), script).unwrap();
    let script = fs::File::open(shell.path("script")).unwrap();
    let output = shell.command("play stale-read").stdin(script).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("Goal reached"), "{text}");
}

#[test]
fn hidden_sections_are_opened_by_number() {
    let shell = Shell::new();
    let hidden = "It passes on only what is new to it.";
    let ended = shell.run("learn 7");
    ended.assert_code(0).assert_stdout_contains("▸ Answer: squall learn partitions --open 8");
    assert!(!ended.stdout.contains(hidden), "{}", ended.stdout);
    shell.run("learn partitions --open 8").assert_stdout_contains(hidden);
    shell.run("learn 7 --answers").assert_code(0).assert_stdout_contains(hidden);
    assert!(shell.run("learn 7 --open 99").assert_code(64).stderr.contains("sections 1 to"));
}

#[test]
fn a_diagnosis_explains_each_answer_and_earns_no_star() {
    let shell = Shell::new();
    let diagnose = |answers: &str| {
        fs::write(shell.path("answers"), answers).unwrap();
        let answers = fs::File::open(shell.path("answers")).unwrap();
        let mut command = shell.command("learn the-long-outage --diagnose");
        let output = command.stdin(answers).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };

    let (code, text) = diagnose("0\nbackup\n3\n");
    assert_eq!(code, Some(1), "{text}");
    assert_eq!(text.matches("Choose a number from 1 to 4.").count(), 2, "{text}");
    assert!(text.contains("No. Requests had been failing") && !text.contains("2 of 3"), "{text}");

    let (code, text) = diagnose("2\r\n4\r\n1\r\n");
    assert_eq!((code, text.matches("✓ Correct.").count()), (Some(0), 3), "{text}");
    assert!(!shell.path("squall-progress.txt").exists());

    assert!(shell.run("learn echo --diagnose").assert_code(64).stderr.contains("post-mortem"));
}

#[test]
fn lesson_starts_in_its_own_directory() {
    let shell = Shell::new();
    shell.run("learn start 7 --lang ts").assert_code(0).assert_stdout_contains("cd 07-partitions");
    assert!(shell.read("07-partitions/README.md").contains("squall learn check"));
    assert!(shell.path("07-partitions/squall.js").is_file());
    // The next lesson defaults to the same language.
    shell.run("learn start 8").assert_code(0).assert_stdout_contains("The language is typescript");
    let own = shell.read("07-partitions/node.ts");
    let again = shell.run("learn start 7 --lang typescript");
    assert!(again.assert_code(73).stderr.contains("already exists"), "{again:?}");
    assert_eq!(shell.read("07-partitions/node.ts"), own);
}

#[test]
fn a_lesson_is_explained_in_the_language_of_the_readers_programs() {
    let shell = Shell::new();
    shell.run("learn 12").assert_stdout_contains("durable_set");

    shell.run("learn start 7 --lang go").assert_code(0);
    for text in [shell.read("07-partitions/README.md"), shell.run("learn 12").stdout] {
        assert!(text.contains("OpenLog") && !text.contains("durable_set"), "{text}");
    }
}

#[test]
fn solution_is_locked_until_the_lesson_is_done() {
    let shell = Shell::new();
    let early = shell.run("learn solution 7");
    assert!(early.assert_code(64).stderr.contains("--anyway"), "{early:?}");
    shell
        .run("learn solution 7 --anyway")
        .assert_code(0)
        .assert_stdout_contains("from squall import");
    fs::write(shell.path("squall-progress.txt"), "07-partitions 2\n").unwrap();
    shell
        .run("learn solution 7 --lang typescript")
        .assert_code(0)
        .assert_stdout_contains("squall.js");
}

#[test]
fn the_first_lesson_asks_until_the_answer_is_right() {
    let shell = Shell::new();
    let mut command = shell.command("learn check 0");
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut asked = command.spawn().unwrap();
    let answers = "4\n1\nHeld.\nyes\ny\nbroken\n";
    asked.stdin.take().unwrap().write_all(answers.as_bytes()).unwrap();
    let ended = asked.wait_with_output().unwrap();
    let said = String::from_utf8(ended.stdout).unwrap();
    assert!(ended.status.success() && said.matches("✗ No.").count() == 1, "{said}");
    assert!(shell.read("squall-progress.txt").contains("00-first-picture 3"));
}

#[test]
fn a_rust_learner_is_told_why_a_lesson_starts_in_python() {
    let shell = Shell::new();
    shell.run("learn start 1 --lang rust").assert_code(0);
    shell.run("learn start 2").assert_stdout_contains("no starter in rust");
}

#[test]
fn a_language_without_a_starter_gets_a_skeleton_or_the_specification() {
    for (args, file, text) in [
        ("17 --lang rust", "src/main.rs", "A skeleton."),
        ("17 --lang rust", "README.md", "squall doc placement"),
        ("17 --lang java", "spec/17-where-keys-live.md", "squall doc protocol"),
        ("33 --lang c++", "spec/33-dictionary-search.md", "## Requirements"),
        ("s1 --lang go", "squall-run.toml", "\nbuild = \"go build"),
    ] {
        let shell = Shell::new();
        shell.run(&format!("learn start {args} --dir .")).assert_code(0);
        assert!(shell.read(file).contains(text), "{args}");
    }
}

#[test]
fn the_next_steps_need_no_lesson_number_in_any_directory() {
    let shell = Shell::new();
    shell.run("learn start 2").assert_stdout_contains("squall learn check  ");
    shell.run("learn start 2 --dir again").assert_stdout_contains("squall learn check  ");
}

#[test]
fn a_misspelled_language_gets_a_suggestion() {
    for (typed, meant) in [("pyhton", "python"), ("rsut", "rust"), ("typscript", "typescript")] {
        let ended = Shell::new().run(&format!("learn start 17 --lang {typed}"));
        assert!(ended.assert_code(64).stderr.contains(&format!("mean {meant}?")), "{ended:?}");
    }
}
