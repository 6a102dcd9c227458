//! PostgreSQL's values as SQL literals, with the text that `psql` shows.
//!
//! A binary value means nothing without its type, so it is otherwise shown by its size.

use std::fmt::Write;

use fallible_iterator::FallibleIterator;
use jiff::SignedDuration;
use jiff::civil::{DateTime, date};
use postgres_protocol::types;
use postgres_types::{Kind, Type};

use super::Fields;
use crate::text::{TEXT_CHARS_MAX, describe_payload};

/// Dates and timestamps count from this moment.
const EPOCH: DateTime = date(2000, 1, 1).at(0, 0, 0, 0);
const US_PER_SECOND: i64 = 1_000_000;
const US_PER_DAY: i64 = 86_400 * US_PER_SECOND;
const NUMBER_TYPES: [Type; 7] =
    [Type::INT2, Type::INT4, Type::INT8, Type::OID, Type::FLOAT4, Type::FLOAT8, Type::NUMERIC];
/// The types whose binary form is their text. That includes a `bytea` that has only text.
const TEXT_TYPES: [Type; 8] = [
    Type::TEXT,
    Type::VARCHAR,
    Type::BPCHAR,
    Type::NAME,
    Type::JSON,
    Type::XML,
    Type::BYTEA,
    Type::VOID,
];

/// Formats a value. `oid` is 0 if its type is unknown.
pub(super) fn describe_value(bytes: Option<&[u8]>, oid: u32, is_binary: bool) -> String {
    let Some(bytes) = bytes else { return "NULL".to_owned() };
    let kind = Type::from_oid(oid);
    let text = match is_binary {
        true => kind.as_ref().and_then(|kind| binary_to_text(bytes, kind)),
        false => describe_payload(bytes),
    };
    let Some(text) = text else { return format!("({} bytes)", bytes.len()) };

    let is_number = text.ends_with(|it: char| it.is_ascii_digit()) && text.parse::<f64>().is_ok();
    match kind {
        Some(Type::BOOL) if text == "t" || text == "f" => (text == "t").to_string(),
        Some(kind) if is_number && NUMBER_TYPES.contains(&kind) => text,
        _ => format!("'{}'", text.replace('\'', "''")),
    }
}

fn binary_to_text(bytes: &[u8], kind: &Type) -> Option<String> {
    Some(match *kind {
        Type::BOOL => if types::bool_from_sql(bytes).ok()? { "t" } else { "f" }.to_owned(),
        Type::INT2 => types::int2_from_sql(bytes).ok()?.to_string(),
        Type::INT4 => types::int4_from_sql(bytes).ok()?.to_string(),
        Type::INT8 => types::int8_from_sql(bytes).ok()?.to_string(),
        Type::OID => types::oid_from_sql(bytes).ok()?.to_string(),
        Type::FLOAT4 => types::float4_from_sql(bytes).ok()?.to_string().replace("inf", "Infinity"),
        Type::FLOAT8 => types::float8_from_sql(bytes).ok()?.to_string().replace("inf", "Infinity"),
        Type::NUMERIC => format_numeric(Fields(bytes))?,
        Type::UUID => format_uuid(types::uuid_from_sql(bytes).ok()?),
        Type::DATE => format_date(types::date_from_sql(bytes).ok()?)?,
        Type::TIME => format_time(types::time_from_sql(bytes).ok()?)?,
        Type::TIMESTAMP => format_timestamp(types::timestamp_from_sql(bytes).ok()?, "")?,
        Type::TIMESTAMPTZ => format_timestamp(types::timestamp_from_sql(bytes).ok()?, "+00")?,
        Type::INTERVAL => format_interval(Fields(bytes))?,
        // The first byte is the version of the format.
        Type::JSONB => describe_payload(bytes.strip_prefix(&[1])?)?,
        _ if TEXT_TYPES.contains(kind) => describe_payload(bytes)?,
        _ => match kind.kind() {
            Kind::Array(element) => format_array(bytes, element)?,
            _ => return None,
        },
    })
}

/// The digits have base 10,000, and `weight` is the exponent of the first. See `numeric_send`.
fn format_numeric(mut fields: Fields<'_>) -> Option<String> {
    let count = fields.short()?;
    let weight = i32::from(fields.short()?);
    let mut text = match fields.short()?.cast_unsigned() {
        0x0000 => String::new(),
        0x4000 => "-".to_owned(),
        0xc000 => return Some("NaN".to_owned()),
        0xd000 => return Some("Infinity".to_owned()),
        0xf000 => return Some("-Infinity".to_owned()),
        _ => return None,
    };
    let scale = usize::try_from(fields.short()?).ok()?;
    let digits: Vec<i16> = (0..count).map(|_| fields.short()).collect::<Option<_>>()?;
    let is_long = 4 * weight.unsigned_abs() as usize + scale > TEXT_CHARS_MAX;
    if is_long || digits.iter().any(|digit| !(0..10_000).contains(digit)) {
        return None;
    }
    let digit = |exponent: i32| {
        usize::try_from(weight - exponent).ok().and_then(|at| digits.get(at)).copied().unwrap_or(0)
    };

    write!(text, "{}", digit(weight.max(0))).ok()?;
    for exponent in (0..weight).rev() {
        write!(text, "{:04}", digit(exponent)).ok()?;
    }
    if scale > 0 {
        let fraction = (1..).flat_map(|place| format!("{:04}", digit(-place)).into_bytes());
        text.push('.');
        text.extend(fraction.take(scale).map(char::from));
    }
    Some(text)
}

fn format_uuid(bytes: [u8; 16]) -> String {
    let hex = format!("{:032x}", u128::from_be_bytes(bytes));
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

fn format_date(days: i32) -> Option<String> {
    match days {
        i32::MAX => Some("infinity".to_owned()),
        i32::MIN => Some("-infinity".to_owned()),
        _ => {
            let moment =
                EPOCH.checked_add(SignedDuration::from_hours(24 * i64::from(days))).ok()?;
            (moment.year() > 0).then(|| moment.date().to_string())
        }
    }
}

/// Formats a time of day, or a number of hours.
fn format_time(us: i64) -> Option<String> {
    let seconds = (us >= 0).then_some(us / US_PER_SECOND)?;
    let fraction = format!(".{:06}", us % US_PER_SECOND);
    let fraction = fraction.trim_end_matches('0').trim_end_matches('.');
    Some(format!("{:02}:{:02}:{:02}{fraction}", seconds / 3_600, seconds / 60 % 60, seconds % 60))
}

fn format_timestamp(us: i64, zone: &str) -> Option<String> {
    match us {
        i64::MAX => format_date(i32::MAX),
        i64::MIN => format_date(i32::MIN),
        _ => {
            let day = format_date(us.div_euclid(US_PER_DAY).try_into().ok()?)?;
            Some(format!("{day} {}{zone}", format_time(us.rem_euclid(US_PER_DAY))?))
        }
    }
}

/// Returns `None` if any part is negative.
fn format_interval(mut fields: Fields<'_>) -> Option<String> {
    let us = types::int8_from_sql(fields.bytes(8)?).ok()?;
    let days = u32::try_from(fields.word()?.cast_signed()).ok()?;
    let months = u32::try_from(fields.word()?.cast_signed()).ok()?;

    let mut parts = Vec::new();
    for (count, unit) in [(months / 12, "year"), (months % 12, "mon"), (days, "day")] {
        parts.extend(
            (count > 0).then(|| format!("{count} {unit}{}", if count == 1 { "" } else { "s" })),
        );
    }
    if us != 0 || parts.is_empty() {
        parts.push(format_time(us)?);
    }
    Some(parts.join(" "))
}

/// Returns `None` for several dimensions, and for elements that would need quotes.
fn format_array(bytes: &[u8], element: &Type) -> Option<String> {
    let array = types::array_from_sql(bytes).ok()?;
    if array.dimensions().count().ok()? > 1 {
        return None;
    }
    let is_plain = |text: &String| {
        !text.is_empty()
            && !text.eq_ignore_ascii_case("null")
            && text.chars().all(|it| it.is_alphanumeric() || "-._:".contains(it))
    };

    let mut values = array.values();
    let mut texts = Vec::new();
    while let Some(value) = values.next().ok()? {
        texts.push(match value {
            Some(bytes) => binary_to_text(bytes, element).filter(is_plain)?,
            None => "NULL".to_owned(),
        });
    }
    Some(crate::mask_secrets(&format!("{{{}}}", texts.join(","))))
}
