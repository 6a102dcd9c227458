//! Runs `tests/report/mistakes/*`: beginner mistakes and the resulting terminal output. Lines
//! that start with `$` are setup commands. Lines that start with `>` are commands under test,
//! followed by their output.
//!
//! `ALL_CASES=1 UPDATE_GOLDENFILES=1 cargo test --workspace --test real mistakes` regenerates the
//! expected output.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use squall_harness::{sample_or_all, wait_for_value};
use squall_workbench::workloads::WORKLOADS;

use crate::process::{for_each_parallel, run_args};
use crate::shell::{SQUALL, Shell, repo_path};

/// The minimum terminal width.
const COLUMNS: usize = 80;
/// Placeholder for the report's section on the minimal plan.
const MINIMAL_PLAN_MARKER: &str = "  needs      …\n";

#[test]
#[ignore = "slow: several seconds"]
fn every_mistake_gets_actionable_advice() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/report/mistakes");
    let mut all: Vec<PathBuf> = fs::read_dir(dir).unwrap().map(|f| f.unwrap().path()).collect();
    all.sort();
    let scripts = Vec::from_iter(all.into_iter().step_by(sample_or_all(3, 1)));
    assert!(scripts.len() >= 10, "only {} scripts", scripts.len());
    for_each_parallel(&scripts, |script| {
        let text = fs::read_to_string(script).unwrap();
        // Some scripts wait out a short `--init-timeout`, which can end before Python has started.
        let said = wait_for_value("a node that starts in time", || {
            Some(run_script(&text)).filter(|said| !said.contains("started too slowly"))
        });
        if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
            fs::write(script, &said).unwrap();
        }
        let golden = fs::read_to_string(script).unwrap();
        assert_eq!(said, golden, "{}: UPDATE_GOLDENFILES=1 writes it anew", script.display());
    });
}

/// Runs a script and returns it with the actual output.
fn run_script(script: &str) -> String {
    let shell = Shell::new();
    let mut said = String::new();
    for line in script.lines() {
        if line.starts_with('#') {
            said.push_str(&format!("{line}\n"));
        } else if let Some(command) = line.strip_prefix("$ ") {
            said.push_str(&format!("{line}\n"));
            run_setup_command(&shell, command);
        } else if let Some(command) = line.strip_prefix("> squall ") {
            let ended = run_args(&shell, &split_args(command));
            said.push_str(&format!("{line}\n{}", normalize_output(&ended.stderr, false)));
            said.push_str(&normalize_output(&ended.stdout, true));
            said.push_str(&format!("exit {}\n", ended.code.unwrap_or(-1)));
        }
    }
    said
}

/// Defines `substitute PATTERN REPLACEMENT`, which edits `node.py`. `sed -i` is not portable.
const SUBSTITUTE: &str = r#"substitute() { python3 -c 'import pathlib, re, sys
node = pathlib.Path("node.py")
node.write_bytes(re.sub(*sys.argv[1:], node.read_text()).encode())' "$@"; }"#;

fn run_setup_command(shell: &Shell, command: &str) {
    let dir = Path::new(SQUALL).parent().unwrap().display();
    let command = format!("PATH='{dir}':$PATH; {SUBSTITUTE}; {command}");
    let mut sh = Command::new("sh");
    sh.args(["-c", &command])
        .env("PATH", &*crate::shell::PATH)
        .current_dir(shell.path(""))
        .env("REPOSITORY", repo_path("."));
    let output = sh.output().unwrap();
    assert!(output.status.success(), "set-up failed: {command}: {output:?}");
}

/// Splits a command into arguments. Double quotes group an argument that contains spaces.
fn split_args(command: &str) -> Vec<String> {
    let pieces = command.split('"').enumerate();
    let words = pieces.flat_map(|(at, piece)| match at % 2 {
        0 => piece.split_whitespace().map(str::to_owned).collect(),
        _ => vec![piece.to_owned()],
    });
    words.collect()
}

/// Normalizes output by removing the parts that vary between runs: operation counts, elapsed time
/// and paths.
fn normalize_output(text: &str, is_report: bool) -> String {
    let text = match text.split_once("\n  operations ") {
        Some((story, end)) if is_report => {
            format!("{}{}", strip_counterexample(story), report_ending(end))
        }
        _ => text.to_owned(),
    };
    let text = mask_workload_list(&text);
    let mut lines = String::new();
    for line in text.trim_end().lines() {
        // With external programs, the result of shrinking depends on timing.
        if lines.ends_with(MINIMAL_PLAN_MARKER) && line.starts_with("   ") {
            continue;
        }
        if is_report {
            assert!(line.chars().count() <= COLUMNS, "too long: {line}");
        }
        lines.push_str(&format!("{}\n", mask_counts(line)));
    }
    lines
}

/// Replaces the list of workloads, so that adding one does not change the golden files.
fn mask_workload_list(text: &str) -> String {
    let mut names: Vec<_> = WORKLOADS.iter().map(|workload| workload.name).collect();
    let text = text.replace(&names.join(", "), "WORKLOADS");
    names.retain(|name| *name != "lin-kv");
    text.replace(&names.join(", "), "OTHER WORKLOADS")
}

/// Removes the counterexample's operations from a report, because they vary between runs.
fn strip_counterexample(story: &str) -> String {
    let paragraphs: Vec<&str> = story.split("\n\n").collect();
    let is_picture = |paragraph: &&str| paragraph.starts_with("   1  ");
    let Some(picture) = paragraphs.iter().position(is_picture) else {
        return story.to_owned();
    };
    let is_proof = |line: &&str| line.ends_with(" operations.") || line.contains("contradict");
    let told = |(at, paragraph): (usize, &&str)| match at {
        at if at == picture => "  …".to_owned(),
        at if at == picture + 1 => {
            paragraph.lines().filter(|line| !is_proof(line)).collect::<Vec<_>>().join("\n")
        }
        _ => (*paragraph).to_owned(),
    };
    let paragraphs = paragraphs.iter().enumerate().filter(|(at, _)| at + 1 != picture);
    paragraphs.map(told).collect::<Vec<_>>().join("\n\n")
}

/// Returns the end of a report: everything after its measurements.
fn report_ending(end: &str) -> String {
    let next = &end[end.find("\n\n").unwrap() + 1..];
    assert!(next.contains("\n  next ") && next.contains(" squall "), "{end}");
    let lines = next.lines().map(|line| match line.split_once(" store/") {
        Some((command, _)) => format!("{command} store/…"),
        None => line.to_owned(),
    });
    format!("\n  …\n{}", lines.collect::<Vec<_>>().join("\n"))
}

/// Replaces the count in `(27 times)`, and every number in a request between nodes, with `N`.
fn mask_counts(line: &str) -> String {
    if line.starts_with("  needs      ") {
        return MINIMAL_PLAN_MARKER.trim_end().to_owned();
    }
    if line.trim_start().starts_with("request {") {
        let pieces = line.split(|c: char| c.is_ascii_digit()).filter(|piece| !piece.is_empty());
        return pieces.collect::<Vec<_>>().join("N");
    }
    let words: Vec<_> = line.split(' ').collect();
    let mut shown = Vec::new();
    for (at, word) in words.iter().enumerate() {
        let number = word.trim_start_matches('(');
        let is_count =
            !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit() || b == b',');
        let counts = words.get(at + 1).is_some_and(|next| next.starts_with("times"));
        shown.push(if is_count && counts { word.replace(number, "N") } else { (*word).to_owned() });
    }
    shown.join(" ")
}
