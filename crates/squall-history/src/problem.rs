//! Problems in a history file, each with a position and a hint.

use std::borrow::Cow;
use std::fmt;

use crate::lines::Position;

/// Maximum bytes of the offending text stored in a [`Problem`].
const RAW_BYTES_MAX: usize = 200;

/// A JSON or EDN syntax error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseError {
    /// The byte offset of the error.
    pub offset: usize,
    /// The 1-based line number.
    pub line: usize,
    /// The 1-based column, in bytes.
    pub column: usize,
    /// A description of the error.
    pub message: Cow<'static, str>,
}

impl ParseError {
    /// Creates an error at byte `offset` of `text`.
    pub(crate) fn at_offset(
        text: &[u8],
        offset: usize,
        message: impl Into<Cow<'static, str>>,
    ) -> Self {
        let offset = offset.min(text.len());
        let before = &text[..offset];
        let line = 1 + before.iter().filter(|&&b| b == b'\n').count();
        let column = 1 + before.iter().rev().take_while(|&&b| b != b'\n').count();
        Self { offset, line, column, message: message.into() }
    }
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}: {}", self.line, self.column, self.message)
    }
}

impl std::error::Error for ParseError {}

/// The kinds of problem in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProblemCode {
    /// Invalid JSON or EDN.
    E01,
    /// A missing or unknown `type`.
    E02,
    /// A completion without an open invocation: the operation may have begun long before.
    E03,
    /// A second invocation while one is open: the earlier one becomes `info`.
    E04,
    /// A value that does not have the shape the checker needs.
    E05,
    /// A contradiction with a well-defined resolution. If `index` or `time` runs backwards, the
    /// line order is used; if an object repeats a key, the last value is used.
    E06,
    /// A process invokes another operation after an `info`.
    E07,
    /// The last line has no newline. It is used if it parses, and skipped otherwise.
    E09,
}

impl ProblemCode {
    /// Returns whether this problem downgrades a verdict of *held* to *unknown*.
    #[must_use]
    pub fn downgrades_verdict(self) -> bool {
        !matches!(self, Self::E06 | Self::E09)
    }
}

/// A problem in a history, with its position and a hint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The kind of problem.
    pub code: ProblemCode,
    /// The 1-based line number, or 0 if only the event is known; see
    /// [`SourceMap::locate`](crate::SourceMap::locate).
    pub line: usize,
    /// The 1-based column in bytes, or 0 if there is none.
    pub column: usize,
    /// The index of the affected event, if any.
    pub event: Option<u64>,
    /// The position of the affected event in the history, if known.
    pub(crate) event_position: Option<usize>,
    /// Whether the problem suggests that operations are missing from the history, which may explain
    /// an apparent violation.
    pub hides_operations: bool,
    /// The offending text, at most 200 bytes.
    pub raw: String,
    /// One sentence that describes the problem and how to fix it.
    pub hint: String,
}

impl Problem {
    pub(crate) fn new(code: ProblemCode, position: Position, raw: &[u8], hint: &str) -> Self {
        let (line, column) = position;
        let raw = &raw[..raw.len().min(RAW_BYTES_MAX)];
        let raw = match std::str::from_utf8(raw) {
            Ok(raw) => raw.to_owned(),
            Err(e) if e.error_len().is_none() => {
                String::from_utf8_lossy(&raw[..e.valid_up_to()]).into_owned()
            }
            Err(_) => raw.escape_ascii().to_string().chars().take(RAW_BYTES_MAX).collect(),
        };
        // E03 means that the log starts in the middle of a run or has lost lines.
        let hides_operations = code == ProblemCode::E03;
        let hint = hint.to_owned();
        Self { code, line, column, event: None, event_position: None, hides_operations, raw, hint }
    }

    /// Creates the problem for a truncated last line that was skipped (E09).
    pub(crate) fn truncated_line(position: Position, raw: &[u8]) -> Self {
        let hint = "the last line is cut off, so it was skipped";
        Self::new(ProblemCode::E09, position, raw, hint)
    }

    /// Creates the problem for a last line that was used although it may be truncated (E09).
    pub(crate) fn missing_newline(position: Position, raw: &[u8]) -> Self {
        let hint = "the last line has no newline; it was used as is";
        Self::new(ProblemCode::E09, position, raw, hint)
    }

    /// Creates the problem for a duplicate key in the object at `position` (E06).
    pub(crate) fn duplicate_key(position: Position, raw: &[u8], name: &str) -> Self {
        let hint = format!("`{name}` occurs twice in one object; the last value was used");
        Self::new(ProblemCode::E06, position, raw, &hint)
    }

    /// Creates a problem for the event with the given `index` and description `text`.
    #[must_use]
    pub fn for_event(code: ProblemCode, index: u64, text: &str, hint: &str) -> Self {
        Self { event: Some(index), ..Self::new(code, (0, 0), text.as_bytes(), hint) }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.event {
            Some(index) if self.line == 0 => write!(f, "{:?} at event {index}", self.code)?,
            _ => write!(f, "{:?} at line {}", self.code, self.line)?,
        }
        if self.column > 0 {
            write!(f, ", column {}", self.column)?;
        }
        // The first line is enough to locate the text.
        let raw = self.raw.trim();
        let first = raw.lines().next().unwrap_or_default();
        let more = if first.len() < raw.len() { " …" } else { "" };
        write!(f, ": {}: {first}{more}", self.hint)
    }
}

impl std::error::Error for Problem {}
