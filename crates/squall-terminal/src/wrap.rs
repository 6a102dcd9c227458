//! Wraps long lines at spaces, where a terminal would break them inside a word.

use std::borrow::Cow;
use std::os::fd::AsFd;

use squall_history::wrap_text;
use terminal_size::{Width, terminal_size_of};
use textwrap::core::display_width;

/// The programs of the commands that messages suggest. A line break would spoil such a command when
/// it is pasted, so it gets a line of its own.
const PROGRAMS: [&str; 6] = ["squall ", "perl ", "chmod ", "curl ", "docker ", "export "];
/// A gap that ends within this many columns separates a label from its text.
const LABEL_COLUMNS_MAX: usize = 28;
/// Narrower terminals wrap the text themselves.
const COLUMNS_MIN: usize = 40;
const ANSI_RESET: &str = "\x1b[0m";

/// Wraps `text` to the width of `stream`. Returns it unchanged if that is not a terminal.
pub(crate) fn fit_to_terminal(text: &str, stream: impl AsFd) -> Cow<'_, str> {
    match terminal_size_of(stream) {
        Some((Width(columns), _)) if usize::from(columns) >= COLUMNS_MIN => {
            let lines = text.split('\n').map(|line| fit_line(line, columns.into()));
            lines.collect::<Vec<_>>().join("\n").into()
        }
        _ => text.into(),
    }
}

fn fit_line(line: &str, columns: usize) -> Cow<'_, str> {
    let is_json = line.starts_with('{');
    if is_json || display_width(line) <= columns {
        return line.into();
    }
    let (prose, command) = line.split_at(command_start(line).unwrap_or(line.len()));
    if prose.trim().is_empty() {
        return fit_command(prose, command, columns).into();
    }
    let indent = " ".repeat(hanging_indent(line).min(columns / 2));
    let mut lines = wrap_text(prose.trim_end(), columns, &indent);
    lines.extend((!command.is_empty()).then(|| fit_command("    ", command, columns)));
    lines.join("\n").into()
}

/// Finds a command that follows a label, a colon or a prompt, or that starts the line.
fn command_start(line: &str) -> Option<usize> {
    let is_set_off = |before: &str| {
        let is_after_label = before.strip_suffix(' ').is_some_and(|it| it.ends_with(ANSI_RESET));
        before.is_empty()
            || is_after_label
            || [": ", "  ", "$ "].iter().any(|it| before.ends_with(it))
    };
    let starts = PROGRAMS.iter().flat_map(|program| line.match_indices(program));
    starts.map(|(at, _)| at).filter(|at| is_set_off(&line[..*at])).min()
}

/// Continues a long command with backslashes, unless it has quotes, inside which they would count.
fn fit_command(indent: &str, command: &str, columns: usize) -> String {
    let line = format!("{indent}{command}");
    if display_width(&line) <= columns || command.contains(['\'', '"']) {
        return line;
    }
    wrap_text(&line, columns - 2, "      ").join(" \\\n")
}

/// Returns the column at which a line's text starts, after any marks and labels.
fn hanging_indent(line: &str) -> usize {
    let gap_ends = line.match_indices("  ").map(|(at, _)| {
        let text = line[at..].trim_start().trim_start_matches(ANSI_RESET).trim_start();
        display_width(&line[..line.len() - text.len()])
    });
    gap_ends.take_while(|column| *column <= LABEL_COLUMNS_MAX).last().unwrap_or(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_continues_below_its_text() {
        let line = "  \x1b[2mlatency   \x1b[0m stable after 12 ms (median), 40 (p95)";
        let wrapped = fit_line(line, 40);
        assert_eq!(wrapped.lines().last(), Some("             (median), 40 (p95)"), "{wrapped}");
    }

    #[test]
    fn a_suggested_command_can_be_pasted() {
        let fix = r"perl -pi -e 's/\r$//' '/a long path/with spaces/node.py'";
        let line = format!("squall: the line has a Windows line ending; try: {fix}");
        assert_eq!(fit_line(&line, 40).lines().last(), Some(&*format!("    {fix}")));
        let long = "  squall test broadcast --node-count 25 --nemesis partition";
        let continued = "  squall test broadcast --node-count \\\n      25 --nemesis partition";
        assert_eq!(fit_line(long, 40), continued);
    }

    #[test]
    fn json_and_long_words_stay_whole() {
        let json = format!("{{\"text\": \"{}\"}}", "a word ".repeat(20));
        assert_eq!(fit_line(&json, 40), json);
        let url = format!("http://localhost/?key={}", "0".repeat(32));
        assert_eq!(fit_line(&format!("see {url} now"), 40), format!("see\n  {url}\n  now"));
    }
}
