//! AWDIT's test format. Lines of `=` separate sessions, and lines of `-` separate transactions.
//!
//! ```text
//! w 1 7
//! r 2 5
//! ---
//! r 1 7
//! ===
//! w 2 5
//! ```
//!
//! Keys and values are unsigned integers. The initial value of every key is 0, which is read as
//! nil. There is no real-time order.

use super::sessions::Sessions;
use crate::jsonl::ParsedHistory;
use crate::lines::{
    RawLine, is_comment, may_be_truncated, raw_lines, skip_comments, trim_with_column,
};
use crate::problem::{Problem, ProblemCode};
use crate::value::Value;

/// Returns whether `text` appears to be in this format.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    let first = raw_lines(skip_comments(text)).next().map(|line| line.text.trim_ascii());
    first.is_some_and(|line| {
        consists_of(line, b'=') || consists_of(line, b'-') || parse_op(line).is_ok()
    })
}

/// Parses a history. A truncated last line is skipped (E09).
///
/// # Errors
/// Fails on the first invalid line (E01).
pub fn read(text: &[u8]) -> Result<ParsedHistory, Problem> {
    let mut sessions = Sessions::default();
    let (mut session, mut transaction) = (0, 0);
    for RawLine { number, text: line, may_be_cut } in raw_lines(text) {
        let (start, line) = trim_with_column(line);
        if is_comment(line) {
            sessions.comments_count += 1;
            continue;
        }
        if may_be_cut && is_truncated(line) {
            sessions.report_truncated_line((number, start), line);
            continue;
        }
        if consists_of(line, b'=') {
            session += 1;
            continue;
        }
        if consists_of(line, b'-') {
            transaction += 1;
            continue;
        }
        let (is_read, key, value) = parse_op(line).map_err(|(column, hint)| {
            Problem::new(ProblemCode::E01, (number, start + column - 1), line, hint)
        })?;
        let value = if value == 0 { Value::Nil } else { Value::uint(value) };
        if may_be_cut && may_be_truncated(line) {
            sessions.report_missing_newline((number, start), line);
        }
        let transaction = sessions.get_or_insert_transaction(session, transaction, (number, start));
        if is_read {
            transaction.push_read(Value::uint(key), value);
        } else {
            transaction.push_write(Value::uint(key), value);
        }
    }
    Ok(sessions.into_parsed_history())
}

/// Returns whether a line is an incomplete prefix of a valid one.
fn is_truncated(line: &[u8]) -> bool {
    let is_op_with = |rest: &&[u8]| parse_op(&[line, rest].concat()).is_ok();
    parse_op(line).is_err() && [&b"0"[..], b" 0", b" 0 0"].iter().any(is_op_with)
}

fn consists_of(line: &[u8], byte: u8) -> bool {
    !line.is_empty() && line.iter().all(|&b| b == byte)
}

/// Parses a line such as `r 1 7`. An error holds the column and a hint.
fn parse_op(line: &[u8]) -> Result<(bool, u64, u64), (usize, &'static str)> {
    const HINT: &str = "expected r KEY VALUE, w KEY VALUE, or a line of - or =";
    let line = std::str::from_utf8(line).map_err(|error| (error.valid_up_to() + 1, HINT))?;
    let mut words = line.split_ascii_whitespace();
    let is_read = match words.next() {
        Some("r") => true,
        Some("w") => false,
        _ => return Err((1, HINT)),
    };
    let mut number = || {
        let word = words.next().ok_or((line.len(), HINT))?;
        word.parse().map_err(|_| (1 + line.find(word).unwrap_or(0), "expected an unsigned integer"))
    };
    let (key, value) = (number()?, number()?);
    if words.next().is_some() { Err((line.len(), HINT)) } else { Ok((is_read, key, value)) }
}
