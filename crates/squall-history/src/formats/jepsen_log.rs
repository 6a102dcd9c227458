//! The console output of Jepsen and Maelstrom, also saved as `jepsen.log`. It has one line per
//! event, mixed with other lines. The line prefix depends on the version and the logging
//! configuration.
//!
//! ```text
//! 2020-05-06 07:08:09,001{GMT}   INFO   [jepsen worker 0] jepsen.util: 0   :invoke   :write   3
//! INFO [2020-05-06 07:08:09,002] jepsen worker 0 - jepsen.util 0   :ok   :write   3
//! ```

use crate::event_text;
use crate::json::decode_utf8;
use crate::jsonl::ParsedHistory;
use crate::lines::{RawLine, may_be_truncated, raw_lines, trim_with_column};
use crate::problem::{Problem, ProblemCode};

/// The name of the Jepsen logger that prints events.
const LOGGER: &str = "jepsen.util";
/// Number of lines examined to detect this format.
const SAMPLE_LINES: usize = 1_000;

/// Returns whether one of the first lines of `text` is an event in this format.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    has_event(text, event_offset)
}

/// Returns whether `event_offset` finds an event in one of the first lines.
pub(super) fn has_event(text: &[u8], place_of_event: fn(&str) -> Option<usize>) -> bool {
    let mut lines = raw_lines(text).take(SAMPLE_LINES);
    lines.any(|line| std::str::from_utf8(line.text).is_ok_and(|it| place_of_event(it).is_some()))
}

/// Returns the offset of the event in a line, after the logger's name and an optional colon or
/// dash. Returns `None` for the logger's other messages.
pub(super) fn event_offset(line: &str) -> Option<usize> {
    let places = line.match_indices(LOGGER).map(|(at, _)| at + LOGGER.len());
    let is_end = |c: char| c == ':' || c.is_whitespace();
    places.filter(|&at| line[at..].starts_with(is_end)).find_map(|at| {
        let event = line[at..].trim_start_matches(':').trim_start();
        let event = event.strip_prefix("- ").unwrap_or(event).trim_start();
        let mut words = event.split_whitespace();
        let process = words.next()?;
        let is_process = process.parse::<i64>().is_ok() || process.starts_with([':', '"']);
        // A quoted name may contain spaces.
        let has_type = words.next()?.starts_with(':') || process.starts_with('"');
        (is_process && has_type).then_some(line.len() - event.len())
    })
}

/// Parses a log. Lines without an event are skipped and counted.
///
/// # Errors
/// Fails on a line that starts like an event but is invalid (E01, E02).
pub fn read(text: &[u8]) -> Result<ParsedHistory, Problem> {
    read_lines(text, event_offset)
}

/// Parses the lines in which `event_offset` finds an event.
pub(super) fn read_lines(
    text: &[u8],
    place_of_event: fn(&str) -> Option<usize>,
) -> Result<ParsedHistory, Problem> {
    let mut read = ParsedHistory::default();
    for RawLine { number, text: line, may_be_cut } in raw_lines(text) {
        let (column, line) = trim_with_column(line);
        // Node output in the log may be invalid UTF-8.
        let words = String::from_utf8_lossy(line);
        let Some(at) = place_of_event(&words) else {
            read.lines_skipped += 1;
            continue;
        };
        let event = decode_utf8(line)
            .map_err(Into::into)
            .and_then(|line| event_text::parse_event(&line[at..]));
        match event {
            Ok(event) => {
                read.lines.add(read.history.events.len(), (number, column));
                read.history.push(event);
                if may_be_cut && may_be_truncated(line) {
                    read.problems.push(Problem::missing_newline((number, column), line));
                }
            }
            Err(_) if may_be_cut => {
                read.problems.push(Problem::truncated_line((number, column), line));
            }
            // The nemesis may log values that are not valid EDN.
            Err(wrong) if words[at..].starts_with(":nemesis") && wrong.code == ProblemCode::E01 => {
                read.lines_skipped += 1;
            }
            Err(wrong) => {
                let position = (number, column + at + wrong.offset);
                return Err(Problem::new(wrong.code, position, line, &wrong.hint));
            }
        }
    }
    Ok(read)
}
