//! Runs `tests/play/*`: interactive commands and their expected responses.
//!
//! `UPDATE_GOLDENFILES=1 cargo test -p squall --test it` regenerates the expected responses.

use std::fs;
use std::io::Write;
use std::process::Stdio;

use crate::shell::{CommandOutput, Shell, repo_path};

/// Runs the command on the script's first line, and feeds it the script's input lines.
fn run_play_script(shell: &Shell, script: &str) -> CommandOutput {
    let (first, rest) = script.split_once('\n').unwrap();
    let line = format!("{} --no-page", first.strip_prefix("$ squall ").unwrap());
    // Node arguments must come last.
    let line = match line.split_once(" -- ") {
        Some((flags, args)) => {
            format!("{flags} --no-page -- {}", args.trim_end_matches(" --no-page"))
        }
        None => line,
    };
    let mut command = shell.command(&line);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let words = rest.lines().filter(|line| line.starts_with(['>', '#']));
    let words: String = words.map(|line| format!("{}\n", line.trim_start_matches("> "))).collect();
    child.stdin.take().unwrap().write_all(words.as_bytes()).unwrap();
    CommandOutput::from_output(&line, child.wait_with_output().unwrap())
}

#[test]
fn scripted_sessions_match_their_output_and_replay() {
    let scripts = fs::read_dir(repo_path("tests/play")).unwrap().map(|f| f.unwrap().path());
    let mut count = 0;
    for script in scripts {
        let text = fs::read_to_string(&script).unwrap();
        let shell = Shell::new();
        let ended = run_play_script(&shell, &text);
        ended.assert_code(i32::from(ended.stdout.contains("\n✗ broken")));
        // The rest of the output varies: it includes the elapsed time and the directory name.
        let (story, _) =
            ended.stdout.split_once("\n  took ").unwrap_or_else(|| panic!("{ended:#?}"));
        let said = format!("{}\n{story}\n", text.lines().next().unwrap());
        if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
            fs::write(&script, &said).unwrap();
        }
        let golden = fs::read_to_string(&script).unwrap();
        assert_eq!(said, golden, "{}: UPDATE_GOLDENFILES=1 writes it anew", script.display());
        shell.run("replay latest").assert_stdout_contains("✓ identical run");
        count += 1;
    }
    assert!(count >= 5, "only {count} scripts");
}

#[test]
fn manual_transcript_matches_the_output() {
    let manual = fs::read_to_string(repo_path("docs/play.md")).unwrap();
    let (_, script) = manual.split_once("```text\n$ squall play").unwrap();
    let script = format!("$ squall play{}", script.split_once("```").unwrap().0);
    let ended = run_play_script(&Shell::new(), &script);
    let (_, answers) = script.split_once('\n').unwrap();
    assert!(ended.stdout.starts_with(answers), "{}", ended.stdout);
    ended.assert_code(1);
}

#[test]
fn session_is_saved_without_finish() {
    let shell = Shell::new();
    run_play_script(&shell, "$ squall play echo --seed 1\n> wait 1s\n").assert_code(0);
    assert!(!shell.path("store").exists(), "nobody has done anything");
    let ended = run_play_script(&shell, "$ squall play echo --seed 1\n> kill n1\n> wait 1s\n");
    // The only request got no response.
    ended.assert_code(2).assert_stdout_contains("saved in");
    shell.run("replay latest").assert_stdout_contains("✓ identical run");
}

#[test]
fn failure_to_save_a_session_is_reported() {
    let shell = Shell::new();
    fs::write(shell.path("store"), "no folder").unwrap();
    for last in ["> finish\n", ""] {
        let ended =
            run_play_script(&shell, &format!("$ squall play echo --seed 1\n> kill n1\n{last}"));
        ended.assert_code(73).assert_stdout_contains("cannot create ");
    }
}

#[test]
fn violation_without_user_action_fails_the_session() {
    let line = "$ squall play lin-kv --nemesis partition --nemesis-interval 2 --seed 4 --rate 20";
    let script = |rule: &str| format!("{line}{rule}\n> wait 10s\n");
    let broken = run_play_script(&Shell::new(), &script(" -- --without ask"));
    broken.assert_code(1).assert_stdout_contains("Broken: ");
    run_play_script(&Shell::new(), &script("")).assert_code(0);
}
