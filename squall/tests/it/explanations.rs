//! Runs `tests/check/*`. Each script holds an invalid history, the command that checks it and
//! the expected output.
//!
//! The core of each history must show the same anomaly, and removing any one of its operations must
//! remove the violation.
//!
//! `UPDATE_GOLDENFILES=1 cargo test -p squall --test it` regenerates the expected output.

use std::fs;
use std::path::Path;

use squall_check::Verdict;
use squall_check::checkers::{self, CheckSettings};
use squall_history::jsonl;

use crate::shell::Shell;

#[test]
fn broken_histories_are_explained() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/check");
    let mut scripts: Vec<_> = fs::read_dir(dir).unwrap().map(|f| f.unwrap().path()).collect();
    scripts.sort();
    assert!(scripts.len() >= 13, "only {} scripts", scripts.len());
    for script in scripts {
        let text = fs::read_to_string(&script).unwrap();
        let (history, rest) = text.split_once("\n> ").unwrap();
        let history = history.trim_end();
        let line = rest.lines().next().unwrap();
        let shell = Shell::new();
        fs::write(shell.path("history.jsonl"), format!("{history}\n")).unwrap();
        let ended = shell.run(line.strip_prefix("squall ").unwrap());
        ended.assert_code(1);
        let said = format!("{history}\n\n> {line}\n{}\n", strip_elapsed_time(&ended.stdout));
        if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
            fs::write(&script, &said).unwrap();
        }
        let golden = fs::read_to_string(&script).unwrap();
        assert_eq!(said, golden, "{}: UPDATE_GOLDENFILES=1 writes it anew", script.display());
        assert!(count_explanation_lines(&said) <= 12, "{} is too long", script.display());
        assert_minimal_core(&shell, history, &script);
    }
}

/// Strips the elapsed time from the output.
fn strip_elapsed_time(said: &str) -> String {
    let line = |line: &str| match line.rsplit_once("), ") {
        Some((before, _)) if line.ends_with(" s") => format!("{before})"),
        _ => line.to_owned(),
    };
    said.lines().map(line).collect::<Vec<_>>().join("\n")
}

/// Counts the lines of explanation below the first sentence.
fn count_explanation_lines(said: &str) -> usize {
    said.lines().filter(|line| line.starts_with("        ")).count()
}

/// Asserts that the core shows the same anomaly as the full history, and that it is minimal.
fn assert_minimal_core(shell: &Shell, history: &str, script: &Path) {
    let ended = shell.run("check history.jsonl --core core.jsonl --json");
    let class = ended.json_lines()[0]["anomalies"][0]["class"].as_str().unwrap().to_owned();
    let checker = ended.json_lines()[0]["checker"].as_str().unwrap().to_owned();
    let again = shell.run("check core.jsonl --json");
    assert_eq!(
        again.json_lines()[0]["anomalies"][0]["class"],
        class.as_str(),
        "{}",
        script.display()
    );
    let core = jsonl::read(shell.read("core.jsonl").as_bytes()).unwrap().history;
    assert!(core.events.len() < history.lines().count(), "{} has no noise", script.display());
    let checker = checkers::find(&checker).unwrap();
    for op in core.operations().list {
        let gone = [op.invocation.index];
        let less = checker.remove_operations(&core, &CheckSettings::standard(), &gone);
        let verdict = (checker.check)(&less, &CheckSettings::standard()).verdict;
        assert_ne!(verdict, Verdict::Broken, "{} without {gone:?}", script.display());
    }
}
