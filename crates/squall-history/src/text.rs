//! `history.txt`, a human-readable format with one event per line: process, type, function, value
//! and error, separated by tabs. It has no times, so other formats are preferred as input.

use crate::edn::write_name;
use crate::event::{Event, History, keywordize_error};
use crate::event_text;
use crate::json::decode_utf8;
use crate::jsonl::ParsedHistory;
use crate::lines::{
    RawLine, is_comment, may_be_truncated, raw_lines, skip_comments, trim_with_column,
};
use crate::problem::Problem;
use crate::value::Value;

/// Returns whether the second word of the first line is an event type.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    let first =
        raw_lines(skip_comments(text)).next().and_then(|line| std::str::from_utf8(line.text).ok());
    first.is_some_and(event_text::looks_like_event)
}

/// Parses a history. An invalid last line without a newline is skipped as truncated (E09). Lines
/// that start with `#` or `//` are comments, as in the other formats without a comment syntax.
///
/// # Errors
/// Fails on a field that is not valid EDN (E01), or a line that is not an event (E02).
pub fn read(text: &[u8]) -> Result<ParsedHistory, Problem> {
    let mut read = ParsedHistory::default();
    let mut has_raw_error = false;
    for RawLine { number, text: line, may_be_cut } in raw_lines(text) {
        let (column, line) = trim_with_column(line);
        if is_comment(line) {
            read.lines_skipped += 1;
            continue;
        }
        let event = decode_utf8(line).map_err(Into::into).and_then(|line| {
            let mut last = read.history.events.last_mut().filter(|_| has_raw_error);
            if last.as_mut().is_some_and(|last| append_continuation(last, line)) {
                return Ok(None);
            }
            event_text::parse_event(line).map(Some)
        });
        match event {
            Ok(Some(event)) => {
                has_raw_error =
                    matches!(event.error, Some(Value::Str(_))) && !line.ends_with(b"\"");
                read.lines.add(read.history.events.len(), (number, column));
                read.history.push(event);
                if may_be_cut && may_be_truncated(line) {
                    read.problems.push(Problem::missing_newline((number, column), line));
                }
            }
            Ok(None) => {}
            Err(_) if may_be_cut => {
                read.problems.push(Problem::truncated_line((number, column), line));
            }
            Err(wrong) => {
                let position = (number, column + wrong.offset);
                return Err(Problem::new(wrong.code, position, line, &wrong.hint));
            }
        }
    }
    Ok(read)
}

/// Appends `line` to the previous event's error if it continues that error, and returns whether it
/// did. Errors are printed verbatim, so they may span lines.
fn append_continuation(last: &mut Event, line: &str) -> bool {
    let is_event = line.split_ascii_whitespace().nth(1).is_some_and(|token| token.starts_with(':'));
    match &mut last.error {
        Some(Value::Str(text)) if !is_event => {
            *text = format!("{text}\n{line}").into();
            true
        }
        _ => false,
    }
}

/// Formats a history.
#[must_use]
pub fn write(history: &History) -> String {
    let mut out = String::new();
    for event in &history.events {
        write_event(event, &mut out);
    }
    out
}

/// Appends an event as one line.
pub fn write_event(event: &Event, out: &mut String) {
    event.process.to_value().write_edn(out);
    for name in [event.kind.as_str(), &event.f] {
        out.push('\t');
        write_name(name, out);
    }
    out.push('\t');
    event.value.write_edn(out);
    if let Some(error) = &event.error {
        out.push('\t');
        keywordize_error(error).write_edn(out);
    }
    out.push('\n');
}
