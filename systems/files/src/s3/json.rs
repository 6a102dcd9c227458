//! The JSON of bucket policies and POST policies.

use serde::Deserialize;
use serde::de::Error as _;
use serde_json::value::RawValue;
use serde_json::{Error, from_str};

/// Parses an object. A derived `Deserialize` alone would also accept an array of the fields.
pub(super) fn parse_object<'t, T: Deserialize<'t>>(text: &'t str) -> Result<T, Error> {
    match text.trim_start().starts_with('{') {
        true => from_str(text),
        false => Err(Error::custom("expected a JSON object")),
    }
}

/// Returns the items of a non-empty array, or a single value of another type.
pub(super) fn parse_one_or_many(value: &RawValue) -> Result<Vec<&RawValue>, Error> {
    if !value.get().starts_with('[') {
        return Ok(vec![value]);
    }
    let items: Vec<_> = from_str(value.get())?;
    if items.is_empty() { Err(Error::custom("an array is empty")) } else { Ok(items) }
}

/// Parses a string, or a non-empty array of strings.
pub(super) fn parse_strings(value: &RawValue) -> Result<Vec<String>, Error> {
    parse_one_or_many(value)?.into_iter().map(|item| from_str(item.get())).collect()
}
