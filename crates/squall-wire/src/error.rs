//! Errors for lines that are not valid messages, with hints on how to fix the program.

use std::fmt;

/// A line that is not a valid message. It should be reported and skipped; later lines are
/// unaffected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineError {
    /// The kind of error.
    pub fault: LineErrorKind,
    /// The 1-based byte position in the line.
    pub column: usize,
}

/// The ways in which a line can be invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LineErrorKind {
    /// The line contains only whitespace.
    Empty,
    /// The line is not valid UTF-8.
    NotUtf8,
    /// The line is not valid JSON, for the given reason.
    NotJson(String),
    /// The line starts or ends inside an object, as when JSON is printed over several lines.
    Piece,
    /// The body has more than [`DEPTH_MAX`](crate::DEPTH_MAX) levels.
    TooDeep,
    /// The line is a JSON value of the given kind instead of an object.
    NotObject(&'static str),
    /// A required key is missing.
    Missing(&'static str),
    /// A key's value has the wrong type.
    WrongKind {
        /// The key.
        key: &'static str,
        /// The required type.
        expected: &'static str,
        /// The actual type.
        found: &'static str,
    },
    /// A key other than `src`, `dest`, `body` and `id`.
    UnknownKey(String),
}

/// The keys of an envelope.
const ENVELOPE_KEYS: [&str; 4] = ["src", "dest", "body", "id"];
/// Common wrong names for the envelope keys.
const ALIASES: [(&str, &str); 9] = [
    ("from", "src"),
    ("source", "src"),
    ("sender", "src"),
    ("to", "dest"),
    ("dst", "dest"),
    ("target", "dest"),
    ("destination", "dest"),
    ("message", "body"),
    ("payload", "body"),
];
/// Keys that belong inside the body.
const BODY_KEYS: [&str; 5] = ["type", "msg_id", "in_reply_to", "code", "text"];

impl LineError {
    /// Returns the error's finding code: SQ01 for invalid JSON, or SQ04 for JSON of the wrong
    /// shape.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self.fault {
            LineErrorKind::Empty
            | LineErrorKind::NotUtf8
            | LineErrorKind::NotJson(_)
            | LineErrorKind::Piece => "SQ01",
            LineErrorKind::TooDeep
            | LineErrorKind::NotObject(_)
            | LineErrorKind::Missing(_)
            | LineErrorKind::WrongKind { .. }
            | LineErrorKind::UnknownKey(_) => "SQ04",
        }
    }

    /// Returns a one-line suggestion for fixing the error.
    #[must_use]
    pub fn hint(&self) -> String {
        const WIRE_HINT: &str = "stdout is only for messages: print everything else to stderr";
        const SHAPE_HINT: &str = r#"a message is {"src":"n0","dest":"c1","body":{…}}"#;
        match &self.fault {
            LineErrorKind::Empty | LineErrorKind::NotJson(_) => WIRE_HINT.to_owned(),
            LineErrorKind::Piece => {
                "print each message on one line, without newlines or indentation".to_owned()
            }
            LineErrorKind::NotUtf8 => {
                "each line must be one JSON object, encoded as UTF-8".to_owned()
            }
            LineErrorKind::TooDeep => {
                "flatten the JSON, or send the deeply nested part as a string".to_owned()
            }
            LineErrorKind::NotObject(_) | LineErrorKind::WrongKind { key: "id", .. } => {
                SHAPE_HINT.to_owned()
            }
            LineErrorKind::Missing("src") | LineErrorKind::WrongKind { key: "src", .. } => {
                "src must be this node's id, which is the node_id in init".to_owned()
            }
            LineErrorKind::Missing("dest") | LineErrorKind::WrongKind { key: "dest", .. } => {
                "a reply's dest must be the src of its request".to_owned()
            }
            LineErrorKind::Missing(_) | LineErrorKind::WrongKind { .. } => SHAPE_HINT.to_owned(),
            LineErrorKind::UnknownKey(key) if BODY_KEYS.contains(&key.as_str()) => {
                format!("`{key}` belongs inside `body`")
            }
            LineErrorKind::UnknownKey(key) => match closest_key(key) {
                Some(known) => format!("did you mean `{known}`?"),
                None => "an envelope may only have the keys src, dest, body and id".to_owned(),
            },
        }
    }
}

impl fmt::Display for LineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.fault {
            LineErrorKind::Empty => f.write_str("the line is empty"),
            LineErrorKind::NotUtf8 => write!(f, "the line is not UTF-8 at column {}", self.column),
            LineErrorKind::NotJson(why) => {
                write!(f, "the line is not JSON at column {}: {why}", self.column)
            }
            LineErrorKind::Piece => {
                write!(
                    f,
                    "the line is an incomplete JSON object, cut off at column {}",
                    self.column
                )
            }
            LineErrorKind::TooDeep => {
                write!(f, "the body is nested deeper than {} levels", crate::DEPTH_MAX)
            }
            LineErrorKind::NotObject(found) => {
                write!(f, "the line is valid JSON, but is {found} instead of an object")
            }
            LineErrorKind::Missing(key) => write!(f, "the message has no `{key}`"),
            LineErrorKind::WrongKind { key, expected, found } => {
                write!(f, "`{key}` must be {expected}, but is {found}")
            }
            LineErrorKind::UnknownKey(key) => write!(f, "the message has an unknown key `{key}`"),
        }
    }
}

impl std::error::Error for LineError {}

fn closest_key(key: &str) -> Option<&'static str> {
    let lower = key.to_ascii_lowercase();
    if let Some(&(_, known)) = ALIASES.iter().find(|(alias, _)| *alias == lower) {
        return Some(known);
    }
    let close = ENVELOPE_KEYS.iter().map(|known| (edit_distance(&lower, known), *known)).min()?;
    (close.0 <= 1 || (close.0 == 2 && lower.len() >= 3)).then_some(close.1)
}

/// Longer keys cannot be misspellings of an envelope key, and are not compared.
const KEY_BYTES_MAX: usize = 32;

/// Returns the Levenshtein distance.
fn edit_distance(a: &str, b: &str) -> usize {
    if a.len() > KEY_BYTES_MAX {
        return a.len();
    }
    strsim::levenshtein(a, b)
}
