//! A JSON array of events with the same keys as `history.jsonl`, as written by tools that store
//! Elle's histories as JSON. A plain sequence of multi-line objects, as `jq` prints them, is also
//! accepted.
//!
//! ```json
//! [{"index":0,"type":"invoke","process":0,"value":[["append",253,1]]},
//!  {"index":1,"type":"ok","process":0,"value":[["append",253,1]]}]
//! ```

use super::dbcop;
use crate::json::JsonFragment;
use crate::jsonl::{ParsedHistory, ParsedObjects, is_object};
use crate::lines::{LineCounter, skip_comments};
use crate::problem::{ParseError, Problem, ProblemCode};

/// Returns whether `text` appears to be in this format.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    // Skip comments here, so that the parser can report them as errors.
    let text = skip_comments(text);
    let Some(rest) = text.strip_prefix(b"[") else {
        return text.starts_with(b"{") && is_object(text) && !dbcop::matches_format(text);
    };
    let Some(rest) = rest.trim_ascii_start().strip_prefix(b"{") else { return false };
    rest.trim_ascii_start().starts_with(b"\"")
}

/// Parses a history.
///
/// # Errors
/// Fails on invalid JSON (E01), or on an element that is not an event (E02).
pub fn read(text: &[u8]) -> Result<ParsedHistory, Problem> {
    let is_array = text.trim_ascii_start().starts_with(b"[");
    let parts = if is_array {
        JsonFragment::from_input(text).and_then(|whole| whole.items())
    } else {
        JsonFragment::split_values(text)
    };
    let parts = parts.map_err(|error| syntax_problem(text, &error))?;
    let mut lines = LineCounter::new(text);
    let mut objects = ParsedObjects::default();
    for part in parts {
        objects.parse_object(part.source_text().as_bytes(), lines.position_at(part.offset()))?;
    }
    let mut read = ParsedHistory::default();
    objects.drain_into(&mut read, 0);
    read.normalize_fields().map(ParsedHistory::check_timestamps)
}

/// Parses an array with one event per line as JSON lines, ignoring the brackets and commas. Invalid
/// lines are reported as problems.
pub(super) fn read_as_json_lines(text: &[u8]) -> Option<ParsedHistory> {
    let mut lines = text.to_vec();
    let first = lines.iter_mut().find(|b| !b.is_ascii_whitespace());
    *first.filter(|b| **b == b'[')? = b' ';
    for line in lines.split_mut(|&b| b == b'\n') {
        let last = line.iter().rposition(|b| !b.is_ascii_whitespace());
        if let Some(last) = last.filter(|&last| b",]".contains(&line[last])) {
            line[last] = b' ';
        }
    }
    let own = super::find("jsonl")?;
    own.read_without_bad_lines(&lines).ok().filter(|read| !read.history.events.is_empty())
}

pub(super) fn syntax_problem(text: &[u8], error: &ParseError) -> Problem {
    let raw = &text[error.offset.min(text.len())..];
    Problem::new(ProblemCode::E01, (error.line, error.column), raw, &error.message)
}
