//! Parses a line of a process's output as a message.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::head::{CowStr, Head, parse_string};
use crate::{LineError, LineErrorKind};

/// Maximum nesting depth of a body, counting the body itself. This is the recursion limit of
/// `serde_json`.
pub const DEPTH_MAX: usize = 127;

/// A message as a process wrote it. Strings are borrowed unless they contain escapes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line<'a> {
    /// The claimed sender. It is not checked against the process that printed the line.
    pub src: Cow<'a, str>,
    /// The recipient.
    pub dest: Cow<'a, str>,
    /// The body, byte for byte. It may be any JSON value, but must be an object if sent to a client
    /// or service.
    pub body: &'a str,
    /// A parsed copy of the keys of the body that belong to the protocol.
    pub head: Head<'a>,
    /// Any text after the message, without leading whitespace. It indicates a missing newline, and
    /// can be parsed as another line.
    pub rest: &'a [u8],
}

/// Parses the first message of a line. The trailing newline is optional.
///
/// # Errors
/// Fails if the line does not start with a valid envelope. No part of it should be delivered then.
pub fn parse_line(line: &[u8]) -> Result<Line<'_>, LineError> {
    let Some(start) = line.iter().position(|b| !b.is_ascii_whitespace()) else {
        return Err(LineError { fault: LineErrorKind::Empty, column: 1 });
    };
    if line[start] != b'{' {
        return Err(not_object_error(line, start));
    }
    let mut values = serde_json::Deserializer::from_slice(line).into_iter::<Envelope<'_>>();
    let envelope = match values.next() {
        Some(Ok(envelope)) => envelope,
        Some(Err(error)) => return Err(invalid_json_error(line, &error)),
        None => return Err(LineError { fault: LineErrorKind::Empty, column: 1 }),
    };
    let rest = line[values.byte_offset()..].trim_ascii_start();
    let place = |raw: &RawValue| column(line, raw.get());
    envelope.into_line(&place, start + 1).map(|checked| Line { rest, ..checked })
}

/// The raw values of an envelope's keys. If a key is repeated, the last value wins, as in
/// Maelstrom.
#[derive(Default)]
struct Envelope<'a> {
    src: Option<&'a RawValue>,
    dest: Option<&'a RawValue>,
    body: Option<&'a RawValue>,
    id: Option<&'a RawValue>,
    /// The first unknown key and its value.
    unknown: Option<(Cow<'a, str>, &'a RawValue)>,
}

impl<'a> Envelope<'a> {
    fn into_line(
        self,
        place: &dyn Fn(&RawValue) -> usize,
        start: usize,
    ) -> Result<Line<'a>, LineError> {
        let missing = |key| LineError { fault: LineErrorKind::Missing(key), column: start };
        let wrong = |key, expected, raw: &RawValue| LineError {
            fault: LineErrorKind::WrongKind { key, expected, found: json_type_name(raw.get()) },
            column: place(raw),
        };
        if let Some((key, value)) = self.unknown {
            let fault = LineErrorKind::UnknownKey(key.into_owned());
            return Err(LineError { fault, column: place(value) });
        }
        let name = |key, raw: Option<&'a RawValue>| {
            let raw = raw.ok_or_else(|| missing(key))?;
            parse_string(raw).ok_or_else(|| wrong(key, "a string", raw))
        };
        let src = name("src", self.src)?;
        let dest = name("dest", self.dest)?;
        if let Some(id) = self.id.filter(|raw| json_type_name(raw.get()) != "an integer") {
            return Err(wrong("id", "an integer", id));
        }
        let raw = self.body.ok_or_else(|| missing("body"))?;
        let body = raw.get();
        if let Some(at) = find_excess_depth(body.as_bytes()) {
            return Err(LineError { fault: LineErrorKind::TooDeep, column: place(raw) + at });
        }
        Ok(Line { src, dest, body, head: Head::parse_str(body), rest: &[] })
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Envelope<'a> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(EnvelopeVisitor)
    }
}

struct EnvelopeVisitor;

impl<'de> Visitor<'de> for EnvelopeVisitor {
    type Value = Envelope<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a message")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Envelope<'de>, M::Error> {
        let mut envelope = Envelope::default();
        while let Some(CowStr(key)) = map.next_key()? {
            let value = map.next_value()?;
            match &*key {
                "src" => envelope.src = Some(value),
                "dest" => envelope.dest = Some(value),
                "body" => envelope.body = Some(value),
                "id" => envelope.id = Some(value),
                _ => {
                    envelope.unknown.get_or_insert((key, value));
                }
            }
        }
        Ok(envelope)
    }
}

/// Returns the error for a line that does not start with `{`.
fn not_object_error(line: &[u8], start: usize) -> LineError {
    if matches!(line[start], b'}' | b']') {
        return LineError { fault: LineErrorKind::Piece, column: start + 1 };
    }
    let mut values = serde_json::Deserializer::from_slice(line).into_iter::<IgnoredAny>();
    match values.next() {
        Some(Err(error)) => invalid_json_error(line, &error),
        Some(Ok(_)) | None => {
            let end = values.byte_offset().max(start);
            let (text, rest) = line.split_at(end);
            let text = &text[start..];
            if text.starts_with(b"\"") && rest.trim_ascii_start().starts_with(b":") {
                return LineError { fault: LineErrorKind::Piece, column: start + 1 };
            }
            let found = json_type_name(&String::from_utf8_lossy(text));
            LineError { fault: LineErrorKind::NotObject(found), column: start + 1 }
        }
    }
}

fn invalid_json_error(line: &[u8], error: &serde_json::Error) -> LineError {
    let column = error.column().max(1);
    if let Err(broken) = std::str::from_utf8(line)
        && (broken.valid_up_to() < column || error.is_eof())
    {
        return LineError { fault: LineErrorKind::NotUtf8, column: broken.valid_up_to() + 1 };
    }
    if error.is_eof() && line.trim_ascii_start().starts_with(b"{") {
        return LineError { fault: LineErrorKind::Piece, column };
    }
    let text = error.to_string();
    // Strip serde's position, since the column is reported separately.
    let why = text.split(" at line ").next().unwrap_or_default().to_owned();
    LineError { fault: LineErrorKind::NotJson(why), column }
}

/// Returns the 1-based column at which `part` starts in `line`.
fn column(line: &[u8], part: &str) -> usize {
    part.as_ptr().addr().saturating_sub(line.as_ptr().addr()) + 1
}

/// Describes the type of a JSON value, for error messages.
fn json_type_name(text: &str) -> &'static str {
    match text.as_bytes().first() {
        Some(b'{') => "an object",
        Some(b'[') => "an array",
        Some(b'"') => "a string",
        Some(b't' | b'f') => "a boolean",
        Some(b'n') => "null",
        _ if text.bytes().any(|b| matches!(b, b'.' | b'e' | b'E')) => "a fraction",
        _ => "an integer",
    }
}

/// Returns the offset at which a valid JSON body exceeds [`DEPTH_MAX`] levels, if it does.
fn find_excess_depth(body: &[u8]) -> Option<usize> {
    let is_open = |byte: u8| matches!(byte, b'{' | b'[');
    // Fast path: almost all bodies have too few brackets to exceed the limit.
    if body.iter().map(|&b| usize::from(is_open(b))).sum::<usize>() <= DEPTH_MAX {
        return None;
    }
    let (mut depth, mut in_string, mut at) = (0_usize, false, 0);
    while at < body.len() {
        match body[at] {
            b'\\' if in_string => at += 1,
            b'"' => in_string = !in_string,
            byte if !in_string && is_open(byte) => {
                depth += 1;
                if depth > DEPTH_MAX {
                    return Some(at);
                }
            }
            b'}' | b']' if !in_string => depth -= 1,
            _ => {}
        }
        at += 1;
    }
    None
}
