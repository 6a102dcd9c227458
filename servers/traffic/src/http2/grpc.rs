//! The messages and statuses of gRPC.
//!
//! Without the schema, no field's name says whether it is secret. A string is therefore shown only
//! if it has the form of a generated argument, such as `request-7`.

use percent_encoding::percent_decode_str;

use crate::text::describe_or_size;

/// Further fields, and deeper messages, are elided.
const FIELDS_MAX: usize = 12;
const DEPTH_MAX: usize = 3;
const VARINT_BYTES_MAX: usize = 10;
const ELIDED: &str = "…";

// The wire types of Protocol Buffers.
const VARINT: u64 = 0;
const FIXED_64: u64 = 1;
const LENGTH_DELIMITED: u64 = 2;
const FIXED_32: u64 = 5;

const STATUSES: [&str; 17] = [
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];

pub(super) fn describe_status(code: &str, message: Option<&str>) -> String {
    let name = code.parse().ok().and_then(|code: usize| STATUSES.get(code)).unwrap_or(&code);
    match message.map(|it| Vec::from_iter(percent_decode_str(it))) {
        Some(message) => format!("{name}: {}", describe_or_size(&message)),
        None => (*name).to_owned(),
    }
}

/// Describes a message as `{1: request-7, 3: 250}`. A field with its default value is not sent.
pub(super) fn describe_fields(mut message: &[u8], depth: usize) -> Option<String> {
    let mut values = Vec::new();
    while !message.is_empty() && values.len() < FIELDS_MAX {
        let tag = take_varint(&mut message)?;
        let number = Some(tag >> 3).filter(|it| *it > 0)?;
        let value = match tag & 7 {
            // A nested message may really be a secret string, whose bytes the numbers would show.
            VARINT => (depth == 0).then_some(take_varint(&mut message)?.cast_signed().to_string()),
            LENGTH_DELIMITED => {
                let length = usize::try_from(take_varint(&mut message)?).ok()?;
                describe_bytes(message.split_off(..length)?, depth)
            }
            FIXED_64 => message.split_off(..8).map(|_| None)?,
            FIXED_32 => message.split_off(..4).map(|_| None)?,
            _ => return None,
        };
        values.push(format!("{number}: {}", value.as_deref().unwrap_or(ELIDED)));
    }
    values.extend((!message.is_empty()).then(|| ELIDED.to_owned()));
    (depth == 0 || values.iter().any(|it| !it.ends_with(ELIDED)))
        .then(|| format!("{{{}}}", values.join(", ")))
}

fn describe_bytes(bytes: &[u8], depth: usize) -> Option<String> {
    let is_argument = |text: &&str| {
        text.split_once('-').is_some_and(|(name, number)| {
            name.chars().all(|it| it.is_ascii_alphabetic() || it == '_')
                && number.parse::<u32>().is_ok()
        })
    };
    match str::from_utf8(bytes).ok().filter(is_argument) {
        Some(text) => Some(text.to_owned()),
        None if depth < DEPTH_MAX => describe_fields(bytes, depth + 1),
        None => None,
    }
}

fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let last = bytes.iter().take(VARINT_BYTES_MAX).position(|byte| byte & 0x80 == 0)?;
    let groups = bytes.split_off(..=last)?.iter().rev();
    Some(groups.fold(0, |value, byte| value << 7 | u64::from(byte & 0x7f)))
}
