//! Plume's text format, which PolySI and AWDIT also read. Each line is a read or write with a key,
//! a value, a session and a transaction, all unsigned integers.
//!
//! ```text
//! w(1,7,0,0)      key 1, value 7, session 0, transaction 0
//! r(1,7,1,3)
//! w(2,7,0,-1)     an aborted write of session 0
//! ```
//!
//! The initial value of every key is 0, which is read as nil. Operations in transaction -1 were
//! aborted. There is no real-time order; a session's transactions are ordered by first appearance.

use std::borrow::Cow;

use super::sessions::Sessions;
use crate::jsonl::ParsedHistory;
use crate::lines::{RawLine, is_comment, raw_lines, skip_comments, trim_with_column};
use crate::problem::{Problem, ProblemCode};
use crate::value::Value;

/// The transaction number of aborted operations.
const ABORTED_TXN: i64 = -1;

/// Returns whether `text` appears to be in this format.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    let line = skip_comments(text);
    let is_op = line.starts_with(b"r(") || line.starts_with(b"w(");
    is_op && line.get(2).is_some_and(|b| b.is_ascii_digit())
}

/// Parses a history. A truncated last line is skipped (E09).
///
/// # Errors
/// Fails on the first line that is not a read or write with four integers (E01).
pub fn read(text: &[u8]) -> Result<ParsedHistory, Problem> {
    let mut sessions = Sessions::default();
    for RawLine { number, text: line, may_be_cut } in raw_lines(text) {
        let (start, line) = trim_with_column(line);
        if is_comment(line) {
            sessions.comments_count += 1;
            continue;
        }
        if may_be_cut && !line.ends_with(b")") {
            sessions.report_truncated_line((number, start), line);
            continue;
        }
        let wrong = |(column, hint): (usize, Cow<'_, str>)| {
            Problem::new(ProblemCode::E01, (number, start + column - 1), line, &hint)
        };
        let (is_read, [key, value, session, transaction]) = parse_op(line).map_err(wrong)?;
        let is_aborted = transaction == ABORTED_TXN;
        let transaction = sessions.get_or_insert_transaction(session, transaction, (number, start));
        transaction.is_aborted = is_aborted;
        let written = if value == 0 { Value::Nil } else { Value::Int(value) };
        if is_read {
            transaction.push_read(Value::Int(key), written);
        } else {
            transaction.push_write(Value::Int(key), written);
        }
    }
    Ok(sessions.into_parsed_history())
}

/// Parses a line such as `r(1,7,1,3)`. An error holds the column and a hint.
fn parse_op(line: &[u8]) -> Result<(bool, [i64; 4]), (usize, Cow<'static, str>)> {
    let is_read = match line.first() {
        Some(b'r') => true,
        Some(b'w') => false,
        _ => return Err((1, "expected r(…) or w(…)".into())),
    };
    let inner = line[1..].strip_prefix(b"(").and_then(|rest| rest.strip_suffix(b")"));
    let inner = inner.ok_or((2, Cow::from("expected (key,value,session,transaction)")))?;
    let mut numbers = [0; 4];
    let mut parts = inner.split(|&b| b == b',');
    let mut column = 3;
    for number in &mut numbers {
        let part = parts.next().ok_or((line.len(), Cow::from("expected four integers")))?;
        let digits = std::str::from_utf8(part).ok().map(str::trim);
        *number = digits
            .and_then(|digits| digits.parse().ok())
            .ok_or((column, Cow::from("expected an integer")))?;
        column += part.len() + 1;
    }
    match parts.next() {
        None => Ok((is_read, numbers)),
        Some(_) => Err((column, "expected four integers, found more".into())),
    }
}
