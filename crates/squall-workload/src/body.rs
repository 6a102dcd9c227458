//! The body of a node's reply, split into fields whose values are left unparsed.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, DeserializeOwned, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

/// The top-level fields of a JSON object, in their original order. Bodies have only a few fields.
#[derive(Clone, Debug)]
pub struct Body<'b> {
    fields: Vec<(Key<'b>, &'b RawValue)>,
}

#[derive(Clone, Debug, serde::Deserialize)]
struct Key<'b>(#[serde(borrow)] Cow<'b, str>);

impl<'b> Deserialize<'b> for Body<'b> {
    fn deserialize<D: Deserializer<'b>>(from: D) -> Result<Self, D::Error> {
        struct Fields;
        impl<'b> Visitor<'b> for Fields {
            type Value = Body<'b>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map")
            }

            fn visit_map<A: MapAccess<'b>>(self, mut map: A) -> Result<Body<'b>, A::Error> {
                let mut fields = Vec::with_capacity(4);
                while let Some(field) = map.next_entry()? {
                    fields.push(field);
                }
                Ok(Body { fields })
            }
        }
        from.deserialize_map(Fields)
    }
}

impl<'b> Body<'b> {
    /// Parses a message body.
    ///
    /// # Errors
    /// Fails if the body is not a JSON object.
    pub fn parse(bytes: &'b [u8]) -> Result<Self, String> {
        serde_json::from_slice(bytes)
            .map_err(|error| format!("the body is not a JSON object: {error}"))
    }

    /// Returns the raw JSON value of `key`. If the key is duplicated, the last value wins.
    #[must_use]
    pub fn field(&self, key: &str) -> Option<&'b RawValue> {
        let mut last_first = self.fields.iter().rev();
        last_first.find(|(name, _)| name.0 == key).map(|(_, value)| *value)
    }

    /// Returns the value of `key` if it is a string.
    #[must_use]
    pub fn text(&self, key: &str) -> Option<String> {
        serde_json::from_str(self.field(key)?.get()).ok()
    }

    /// Returns all keys except `type`, `in_reply_to`, `msg_id` and those in `known`.
    pub fn unknown_keys<'s>(&'s self, known: &'s [&str]) -> impl Iterator<Item = &'s str> {
        let usual = ["type", "in_reply_to", "msg_id"];
        let keys = self.fields.iter().map(|(key, _)| &*key.0);
        keys.filter(move |key| !usual.contains(key) && !known.contains(key))
    }

    /// Checks that the body has only the standard keys and those in `known`.
    ///
    /// # Errors
    /// Fails on the first unexpected key.
    pub fn deny_unknown_keys(&self, known: &[&str]) -> Result<(), String> {
        match self.unknown_keys(known).next() {
            None => Ok(()),
            Some(key) => {
                let expected = known.iter().map(|key| format!("{key:?}, ")).collect::<String>();
                Err(format!(
                    "the reply has the extra key {key:?}; expected only {expected}\"type\", \
                     \"in_reply_to\" and \"msg_id\""
                ))
            }
        }
    }
}

/// Returns a required field of a reply.
pub fn field<'b>(reply: &Body<'b>, key: &str) -> Result<&'b RawValue, String> {
    reply.field(key).ok_or_else(|| format!("the reply has no {key:?}"))
}

/// Parses a required field of a reply. `shape` describes the type for the error message.
pub fn typed_field<T: DeserializeOwned>(
    reply: &Body<'_>,
    key: &str,
    shape: &str,
) -> Result<T, String> {
    let text = field(reply, key)?.get();
    serde_json::from_str(text)
        .map_err(|_| format!("{key:?} must be {shape}, got {}", truncate_for_display(text)))
}

/// Validates a list of integers. `null` counts as an empty list, since Go encodes nil slices that
/// way.
pub fn validate_integers(raw: &RawValue, key: &str) -> Result<String, String> {
    let text = raw.get();
    if text == "null" {
        return Ok("[]".to_owned());
    }
    let items: Vec<&RawValue> = serde_json::from_str(text).map_err(|_| {
        format!("{key:?} must be a list of integers, got {}", truncate_for_display(text))
    })?;
    if let Some(odd) = items.iter().find(|item| !is_integer(item.get())) {
        let odd = truncate_for_display(odd.get());
        return Err(format!("{key:?} must be a list of integers, but holds {odd}"));
    }
    Ok(text.to_owned())
}

/// Returns whether `text` is a JSON integer of any size.
pub fn is_integer(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit())
}

/// Truncates `text` to 80 characters for use in a message.
pub fn truncate_for_display(text: &str) -> String {
    if text.chars().count() <= 80 {
        return text.to_owned();
    }
    let start: String = text.chars().take(77).collect();
    format!("{start}...")
}
