//! Jepsen's human-readable event format, used in `history.txt` and in its logs: process, type,
//! function, value and an optional error, separated by whitespace.
//!
//! ```text
//! 3   :fail   :cas    [1 2]   connection refused
//! ```
//!
//! Every field is EDN except the error, which may be arbitrary text.

use std::borrow::Cow;

use crate::edn::EdnReader;
use crate::event::{Event, Kind, to_name};
use crate::event_fields;
use crate::problem::{ParseError, ProblemCode};
use crate::value::Value;

/// A parse error in an event.
pub(crate) struct LineError {
    pub code: ProblemCode,
    /// The byte offset of the error.
    pub offset: usize,
    pub hint: Cow<'static, str>,
}

impl From<ParseError> for LineError {
    fn from(error: ParseError) -> Self {
        Self { code: ProblemCode::E01, offset: error.offset, hint: error.message }
    }
}

/// Returns whether `text` looks like an event, possibly truncated: a process followed by a type.
pub(crate) fn looks_like_event(text: &str) -> bool {
    let mut words = text.split_whitespace();
    // A quoted name may contain spaces.
    let is_quoted = words.next().is_some_and(|process| process.starts_with('"'));
    let is_kind =
        |word: &str| word.strip_prefix(':').is_some_and(|word| parse_kind(word).is_some());
    let has_kind = if is_quoted { words.any(is_kind) } else { words.next().is_some_and(is_kind) };
    has_kind && words.next().is_some()
}

/// Parses an event type, ignoring case.
pub(crate) fn parse_kind(word: &str) -> Option<Kind> {
    Kind::parse(word).or_else(|| Kind::parse(&word.trim().to_ascii_lowercase()))
}

/// Parses one event.
pub(crate) fn parse_event(text: &str) -> Result<Event, LineError> {
    let mut reader = EdnReader::new(text.as_bytes());
    let wrong = |offset: usize, hint: &'static str| LineError {
        code: ProblemCode::E02,
        offset,
        hint: hint.into(),
    };
    let mut next = |missing: &'static str| -> Result<(usize, Value), LineError> {
        let form = reader.next_form()?;
        let form = form.ok_or_else(|| wrong(text.len().saturating_sub(1), missing))?;
        Ok((reader.form_offset(), form))
    };
    let (at, process) = next("the process is missing")?;
    let process = event_fields::parse_process(&process)
        .ok_or_else(|| wrong(at, "the process must be an integer or a name"))?;
    let (at, word) = next("the type is missing: expected :invoke, :ok, :fail or :info")?;
    let kind = word.as_text().and_then(parse_kind);
    let kind = kind.ok_or_else(|| wrong(at, "the type must be :invoke, :ok, :fail or :info"))?;
    let (at, function) = next("the function is missing")?;
    let function = match &function {
        Value::Nil => "",
        _ => function.as_text().ok_or_else(|| wrong(at, "the function must be a keyword"))?,
    };
    let (_, value) = next("the value is missing")?;
    let mut event = Event::new(kind, process, to_name(function), value);
    event.error = parse_error_value(text.get(reader.offset()..).unwrap_or_default().trim());
    Ok(event)
}

/// Parses an error as EDN, falling back to plain text.
fn parse_error_value(text: &str) -> Option<Value> {
    if text.is_empty() {
        return None;
    }
    match Value::from_edn(text) {
        Ok(Value::Nil) => None,
        Ok(value) if !matches!(value, Value::Symbol(_)) => Some(value),
        _ => Some(Value::str(text)),
    }
}
