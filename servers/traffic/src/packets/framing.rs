//! Splits a stream that has a program's own framing: JSON after a length or on lines, or else
//! whatever each call has transferred.

use memchr::memmem::find;
use serde::de::IgnoredAny;

use super::{Packet, Pairing, Split};
use crate::ParseError;

/// A header before a JSON object, such as a length or a checksum, has at most this many bytes.
const HEADER_BYTES_MAX: usize = 64;

/// Decodes the first message of an unknown protocol.
pub(super) fn decode(bytes: &[u8]) -> Split {
    let frame = |start: usize, end: usize| {
        let payload = bytes.get(start..end).ok_or(ParseError::Incomplete)?;
        Ok((end, Some(Packet::frame(payload.to_vec(), Pairing::ByTag))))
    };

    // No text begins with a zero, but any length below 16 MiB does.
    if bytes[0] == 0 {
        let (header, rest) = bytes.split_first_chunk().ok_or(ParseError::Incomplete)?;
        match (usize::try_from(u32::from_be_bytes(*header)), rest.first()) {
            (_, None) => return Err(ParseError::Incomplete),
            (Ok(length), Some(b'{' | b'[')) => return frame(header.len(), header.len() + length),
            _ => {}
        }
    }

    let spaces = bytes.len() - bytes.trim_ascii_start().len();
    let start = match bytes.get(spaces) {
        None => return Ok((spaces, None)),
        Some(b'{' | b'[') => Some(spaces),
        Some(_) => find(&bytes[..bytes.len().min(HEADER_BYTES_MAX)], b"{\""),
    };
    let Some(start) = start else { return frame(0, bytes.len()) };

    let mut values = serde_json::Deserializer::from_slice(&bytes[start..]).into_iter();
    match values.next() {
        Some(Ok(IgnoredAny)) => frame(start, start + values.byte_offset()),
        Some(Err(error)) if error.is_eof() => Err(ParseError::Incomplete),
        _ => frame(0, bytes.len()),
    }
}

/// Returns the JSON objects and arrays in the bytes that a program has written to a file.
#[must_use]
pub fn find_records(mut bytes: &[u8]) -> Vec<&[u8]> {
    let mut records = Vec::new();
    while let Some(start) = bytes.iter().position(|byte| matches!(byte, b'{' | b'[')) {
        bytes = &bytes[start..];

        // The objects within a torn record are not records themselves.
        let length = json_length(bytes);
        records.extend(length.map(|length| &bytes[..length]));
        let Some(used) = length.or_else(|| find(bytes, b"\n")) else { break };
        bytes = &bytes[used..];
    }
    records
}

/// Returns the length of the whole JSON object or array with which some bytes begin.
pub(super) fn json_length(bytes: &[u8]) -> Option<usize> {
    bytes.first().filter(|first| matches!(first, b'{' | b'['))?;
    let mut values = serde_json::Deserializer::from_slice(bytes).into_iter::<IgnoredAny>();
    values.next()?.ok().map(|_| values.byte_offset())
}
