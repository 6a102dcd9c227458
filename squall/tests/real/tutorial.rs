//! Follows `docs/tutorial.md` from top to bottom.
//!
//! A block that follows `<!-- file: PATH -->` is that file, or a diff for it. The commands of a
//! `console` block must print the lines below them, in which `…` matches any text.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::shell::{CommandOutput, PATH, SQUALL, Shell};

const PAGE: &str = include_str!("../../../docs/tutorial.md");

#[test]
#[ignore = "slow: several seconds"]
fn the_tutorial_works_as_written() {
    let shell = Shell::new();
    let (mut dir, mut command_count) = (shell.path(""), 0);
    let parts: Vec<_> = PAGE.split("```").collect();
    for [prose, block] in parts.as_chunks().0 {
        let (language, text) = block.split_once('\n').unwrap();
        let file =
            prose.trim_end().strip_suffix(" -->").and_then(|it| it.rsplit_once("<!-- file: "));
        match (language, file) {
            ("diff", Some((_, name))) => apply_diff(&dir.join(name), text),
            (_, Some((_, name))) => fs::write(dir.join(name), text).unwrap(),
            ("console", None) => {
                for step in format!("\n{text}").split("\n$ ").skip(1) {
                    run_step(step, &mut dir, &shell);
                    command_count += 1;
                }
            }
            _ => {}
        }
    }
    assert!(command_count >= 8, "{command_count}");
}

fn apply_diff(path: &Path, diff: &str) {
    let side = |omitted: char| -> String {
        diff.split_inclusive('\n')
            .filter(|it| !it.starts_with(omitted))
            .map(|it| &it[1..])
            .collect()
    };
    let (text, old) = (fs::read_to_string(path).unwrap(), side('+'));
    assert_eq!(text.matches(&old).count(), 1, "{old}");
    fs::write(path, text.replace(&old, &side('-'))).unwrap();
}

/// Runs a command in `dir`, and compares its output with the lines that follow it.
fn run_step(step: &str, dir: &mut PathBuf, shell: &Shell) {
    let (line, expected) = step.split_once('\n').unwrap_or((step, ""));
    if let Some(inner) = line.strip_prefix("cd ") {
        return dir.push(inner);
    }
    let path = format!("{}:{}", Path::new(SQUALL).parent().unwrap().display(), *PATH);
    let mut command = Command::new("sh");
    command.args(["-c", line]).current_dir(dir).stdin(Stdio::null()).env("PATH", path);
    command.env("TMPDIR", shell.path("")).env("XDG_CACHE_HOME", shell.path("cache"));
    let ended = CommandOutput::from_output(line, command.output().unwrap());
    ended.assert_code(expected.starts_with("✗ broken").into());
    let mut rest = ended.stdout.as_str();
    for part in expected.split('…').map(|part| part.trim_matches('\n')) {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part}\nis not in {ended:#?}")).1;
    }
}
