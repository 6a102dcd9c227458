//! The Redis protocol (RESP2 and RESP3): parses requests and writes replies.

use std::fmt;
use std::ops::Range;

/// Maximum number of parts in a request.
pub const PARTS_MAX: usize = 1 << 20;
/// Maximum size of one part.
pub const BULK_BYTES_MAX: usize = 8 << 20;
/// Maximum total size of a request.
pub const REQUEST_BYTES_MAX: usize = 12 << 20;
/// Maximum size of an inline request.
const INLINE_BYTES_MAX: usize = 64 << 10;

/// Maximum number of parts for which an idle connection keeps memory.
const RECYCLED_PARTS_MAX: usize = 16;

/// A parsed request, as ranges of the input buffer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The range of each part. An empty line has none.
    pub parts: Vec<Range<usize>>,
    /// Number of bytes consumed.
    pub used: usize,
}

/// A protocol error. The rest of the stream cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RespError(String);

impl fmt::Display for RespError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Protocol error: {}", self.0)
    }
}

impl std::error::Error for RespError {}

/// The parser's progress through an incomplete request, which avoids parsing its start again.
#[derive(Clone, Debug, Default)]
pub struct ParseState {
    args: Vec<Range<usize>>,
    /// Number of parts remaining, or `None` until the count has been read.
    remaining_args: Option<usize>,
    /// The offset of the next part.
    offset: usize,
}

impl ParseState {
    /// Takes back a request, so that the next one can reuse its memory.
    pub fn recycle(&mut self, Request { mut parts, .. }: Request) {
        if self.args.capacity() == 0 && parts.capacity() <= RECYCLED_PARTS_MAX {
            parts.clear();
            self.args = parts;
        }
    }
}

/// Parses the first request in `bytes`. Returns `None` if it is incomplete; call again with the
/// same `partial` once more bytes have been appended.
///
/// # Errors
/// Fails on a malformed or oversized request, with Redis's wording where there is one.
pub fn read_request(partial: &mut ParseState, bytes: &[u8]) -> Result<Option<Request>, RespError> {
    if bytes.first() != Some(&b'*') {
        return read_inline(bytes);
    }
    let mut left = match partial.remaining_args {
        Some(left) => left,
        None => {
            let Some((count, at)) = read_number(bytes, 1, "invalid multibulk length")? else {
                return Ok(None);
            };
            partial.offset = at;
            usize::try_from(count).unwrap_or(0)
        }
    };
    if left > PARTS_MAX {
        return Err(RespError("invalid multibulk length".to_owned()));
    }
    while left > 0 {
        partial.remaining_args = Some(left);
        let Some(part) = read_bulk_string(bytes, partial.offset)? else { return Ok(None) };
        partial.offset = part.end + 2;
        partial.args.push(part);
        left -= 1;
    }
    let ParseState { args, offset: used, .. } = std::mem::take(partial);
    Ok(Some(Request { parts: args, used }))
}

/// Parses the part that starts at `at`.
fn read_bulk_string(bytes: &[u8], at: usize) -> Result<Option<Range<usize>>, RespError> {
    match bytes.get(at) {
        None => return Ok(None),
        Some(b'$') => {}
        Some(&other) => {
            let got = char::from(other);
            return Err(RespError(format!("expected '$', got '{got}'")));
        }
    }
    let Some((length, start)) = read_number(bytes, at + 1, "invalid bulk length")? else {
        return Ok(None);
    };
    let length =
        usize::try_from(length).map_err(|_| RespError("invalid bulk length".to_owned()))?;
    if length > BULK_BYTES_MAX {
        return Err(RespError(format!(
            "a value of {length} bytes exceeds the limit of {BULK_BYTES_MAX}"
        )));
    }
    let end = start + length;
    if end > REQUEST_BYTES_MAX {
        return Err(RespError(format!(
            "the request exceeds the limit of {REQUEST_BYTES_MAX} bytes"
        )));
    }
    Ok((bytes.len() >= end + 2).then_some(start..end))
}

/// Parses an inline request: a line of words, as typed by hand.
fn read_inline(bytes: &[u8]) -> Result<Option<Request>, RespError> {
    let Some(end) = bytes.iter().take(INLINE_BYTES_MAX).position(|&b| b == b'\n') else {
        return match bytes.len() {
            INLINE_BYTES_MAX.. => Err(RespError("too big inline request".to_owned())),
            _ => Ok(None),
        };
    };
    let (mut parts, mut at) = (Vec::new(), 0);
    while at < end {
        if bytes[at].is_ascii_whitespace() {
            at += 1;
            continue;
        }
        let (part, next) = read_inline_arg(&bytes[..end], at)?;
        parts.push(part);
        at = next;
    }
    Ok(Some(Request { parts, used: end + 1 }))
}

/// Parses the word at `at`, and returns its range and the offset after it. A quoted word may
/// contain spaces.
fn read_inline_arg(line: &[u8], at: usize) -> Result<(Range<usize>, usize), RespError> {
    let quote = Some(line[at]).filter(|byte| b"\"'".contains(byte));
    let start = at + usize::from(quote.is_some());
    let ends = |byte: &u8| quote.map_or_else(|| byte.is_ascii_whitespace(), |quote| *byte == quote);
    let length = line[start..].iter().position(ends);
    let end = start + length.unwrap_or(line.len() - start);
    let word = &line[start..end];
    let behind = line.get(end + usize::from(quote.is_some()));
    let is_whole = match quote {
        Some(_) => length.is_some() && behind.is_none_or(u8::is_ascii_whitespace),
        None => !word.iter().any(|byte| b"\"'".contains(byte)),
    };
    if !is_whole {
        return Err(RespError("unbalanced quotes in request".to_owned()));
    }
    if quote.is_some() && word.contains(&b'\\') {
        return Err(RespError(
            "inline requests do not support escapes: use a Redis client".to_owned(),
        ));
    }
    Ok((start..end, end + usize::from(quote.is_some())))
}

/// Parses a number that ends a line, and returns it with the offset of the next line.
fn read_number(bytes: &[u8], at: usize, wrong: &str) -> Result<Option<(i64, usize)>, RespError> {
    /// Maximum length of a number, including its sign and line ending.
    const LINE_BYTES_MAX: usize = 24;
    let rest = &bytes[at.min(bytes.len())..];
    // Fast path for the usual short numbers.
    let mut number = 0;
    for (digits, &byte) in rest.iter().enumerate().take(8) {
        match byte {
            b'0'..=b'9' => number = number * 10 + i64::from(byte - b'0'),
            b'\r' if digits > 0 && rest.get(digits + 1) == Some(&b'\n') => {
                return Ok(Some((number, at + digits + 2)));
            }
            _ => break,
        }
    }
    let Some(end) = rest.iter().take(LINE_BYTES_MAX).position(|&b| b == b'\n') else {
        return match rest.len() {
            LINE_BYTES_MAX.. => Err(RespError(wrong.to_owned())),
            _ => Ok(None),
        };
    };
    let line = rest[..end].strip_suffix(b"\r").unwrap_or(&rest[..end]);
    let number = std::str::from_utf8(line).ok().and_then(|text| text.parse().ok());
    number.map_or_else(|| Err(RespError(wrong.to_owned())), |n| Ok(Some((n, at + end + 1))))
}

/// A reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply<'r> {
    /// A simple string, such as OK.
    Simple(&'r str),
    /// An error. Clients match on its first word.
    Error(&'r str),
    /// An integer.
    Integer(i64),
    /// A bulk string.
    Bulk(&'r [u8]),
    /// The null reply, as for a missing key.
    Null,
    /// The header of an array with this many elements.
    Array(usize),
    /// The header of a map with this many pairs.
    Map(usize),
}

/// Appends a reply, in RESP3 if `is_resp3` is set and otherwise in RESP2.
pub fn write_reply(out: &mut Vec<u8>, reply: Reply<'_>, is_resp3: bool) {
    let mut digits = itoa::Buffer::new();
    let mut line = |kind: u8, text: &str| {
        out.push(kind);
        // Replace line breaks, which would end the reply early.
        out.extend(text.bytes().map(|b| if b == b'\r' || b == b'\n' { b' ' } else { b }));
        out.extend_from_slice(b"\r\n");
    };
    match reply {
        Reply::Simple(text) => line(b'+', text),
        Reply::Error(text) => line(b'-', text),
        Reply::Integer(n) => line(b':', digits.format(n)),
        Reply::Array(count) => line(b'*', digits.format(count)),
        Reply::Map(count) if is_resp3 => line(b'%', digits.format(count)),
        Reply::Map(count) => line(b'*', digits.format(2 * count)),
        Reply::Null if is_resp3 => line(b'_', ""),
        Reply::Null => line(b'$', "-1"),
        Reply::Bulk(bytes) => {
            line(b'$', digits.format(bytes.len()));
            out.extend_from_slice(bytes);
            out.extend_from_slice(b"\r\n");
        }
    }
}
