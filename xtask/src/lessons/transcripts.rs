//! Checks that each command in a lesson prints the output shown below it.

use std::fs;

use super::{CheckFailure, Lesson, Sandbox, read_file};
use crate::measure::Program;
use crate::{Error, root};

/// A wildcard line that matches any number of output lines.
const WILDCARD_LINE: &str = "…";

/// Runs a lesson's commands in order, in a directory that contains its starter. `is_piece` skips
/// commands that run external programs, which take most of the time.
pub(super) fn check_transcript(
    place: &Sandbox,
    lesson: &Lesson,
    is_piece: bool,
) -> Result<CheckFailure, Error> {
    let home = place.create_dir(&format!("{}-text", lesson.name))?;
    let number = lesson.number().to_string();
    let mut dir = home.clone();
    if lesson.dir.join("starter/python/node.py").exists() {
        let start = ["learn", "start", &number, "--lang", "python", "--dir", "text"];
        place.run_squall(&start, &home)?;
        dir = home.join("text");
        // The text's own `learn start` must not find itself inside a lesson's directory.
        fs::remove_file(dir.join("squall-lesson.txt")).ok();
    }
    let text = read_file(&lesson.dir.join("lesson.md"))?;
    let mut complaints = String::new();
    let blocks = parse_command_blocks(&text).into_iter();
    for (command, expected) in blocks.filter(|(line, _)| !is_piece || !line.contains("--bin")) {
        let ran = Program::new("sh")
            .args(["-c", &command])
            .current_dir(&dir)
            .env("PATH", place.search_path())
            .env(super::LESSONS_VARIABLE, root().join("lessons"))
            .run()?;
        let printed: Vec<&str> = ran.stdout.lines().collect();
        if let Some(line) = first_missing_line(&expected, &printed) {
            complaints.push_str(&format!(
                "$ {command}\nexpected line is missing: {line}\nactual output:\n"
            ));
            printed.iter().take(30).for_each(|line| complaints.push_str(&format!("  {line}\n")));
            ran.stderr.lines().take(5).for_each(|line| complaints.push_str(&format!("! {line}\n")));
        }
    }
    fs::remove_dir_all(&home).ok();
    Ok((!complaints.is_empty()).then_some(complaints))
}

/// Returns the commands in a lesson's text, each with its expected output.
fn parse_command_blocks(text: &str) -> Vec<(String, Vec<&str>)> {
    let blocks = text.split("```console\n").skip(1).filter_map(|rest| rest.split("```").next());
    let block = |block: &'_ str| -> Option<(String, usize)> {
        let mut end = 0;
        for line in block.split_inclusive('\n') {
            end += line.len();
            if !line.trim_end().ends_with('\\') {
                break;
            }
        }
        let command = block[..end].strip_prefix("$ ")?.replace("\\\n", "");
        Some((command.trim().to_owned(), end))
    };
    blocks
        .filter_map(|text| {
            block(text).map(|(command, end)| (command, text[end..].lines().collect()))
        })
        .collect()
}

/// Returns the first expected line that is not at the right position in the output.
fn first_missing_line<'l>(expected: &[&'l str], printed: &[&str]) -> Option<&'l str> {
    let (mut at, mut may_skip) = (0, false);
    for line in expected {
        if *line == WILDCARD_LINE {
            may_skip = true;
            continue;
        }
        while may_skip && at < printed.len() && printed[at] != *line {
            at += 1;
        }
        if printed.get(at) != Some(line) {
            return Some(line);
        }
        (at, may_skip) = (at + 1, false);
    }
    (!may_skip && at < printed.len()).then_some("(end of output; squall printed more lines)")
}

#[cfg(test)]
mod tests {
    use super::{first_missing_line, parse_command_blocks};

    #[test]
    fn a_command_may_have_several_lines_and_leave_out_some_that_it_prints() {
        let text = "Text\n```console\n$ squall \\\n    learn\n✓ held\n…\nend\n```\n";
        let blocks = parse_command_blocks(text);
        assert_eq!(blocks, [("squall     learn".to_owned(), vec!["✓ held", "…", "end"])]);
        let expected = &blocks[0].1;
        assert_eq!(first_missing_line(expected, &["✓ held", "1", "2", "end"]), None);
        assert_eq!(first_missing_line(expected, &["✓ held", "1"]), Some("end"));
        assert_eq!(first_missing_line(expected, &["held"]), Some("✓ held"));
        assert!(first_missing_line(expected, &["✓ held", "end", "more"]).is_some());
    }
}
