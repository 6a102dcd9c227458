//! The three keys of a body that belong to the protocol.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;

/// The `type`, `msg_id` and `in_reply_to` of a body. All other keys are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Head<'a> {
    /// The value of `type`, if it is a string.
    pub name: Option<Cow<'a, str>>,
    /// The id of the message.
    pub msg_id: Id,
    /// The id of the request that this message responds to.
    pub in_reply_to: Id,
}

/// A message id as it appeared in the JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Id {
    /// The key is missing.
    #[default]
    Absent,
    /// `null`, which is allowed in messages to nodes and services, and never matches a request.
    Null,
    /// An integer.
    Number(u64),
    /// Any other value, such as `1.0`, `"1"`, `-1` or 2^70. It never matches a request.
    Other,
}

impl Id {
    /// Returns the id if it is a valid integer.
    #[must_use]
    pub const fn number(self) -> Option<u64> {
        match self {
            Self::Number(id) => Some(id),
            Self::Absent | Self::Null | Self::Other => None,
        }
    }

    /// Returns whether the key holds something other than a valid id or `null`.
    #[must_use]
    pub const fn is_invalid(self) -> bool {
        matches!(self, Self::Other)
    }

    fn from_raw(raw: &RawValue) -> Self {
        match raw.get() {
            "null" => Self::Null,
            // Only plain digits that fit in a `u64` form a valid id.
            text if text.bytes().all(|b| b.is_ascii_digit()) => {
                text.parse().map_or(Self::Other, Self::Number)
            }
            _ => Self::Other,
        }
    }
}

impl<'a> Head<'a> {
    /// Parses the head of a body. The head is empty if the body is not a JSON object.
    #[must_use]
    pub fn parse(body: &'a [u8]) -> Self {
        serde_json::from_slice(body).unwrap_or_default()
    }

    /// Parses the head of a body that is known to be valid JSON.
    pub(crate) fn parse_str(body: &'a str) -> Self {
        serde_json::from_str(body).unwrap_or_default()
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Head<'a> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(HeadVisitor)
    }
}

struct HeadVisitor;

impl<'de> Visitor<'de> for HeadVisitor {
    type Value = Head<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a body")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Head<'de>, M::Error> {
        let mut head = Head::default();
        while let Some(CowStr(key)) = map.next_key()? {
            match &*key {
                "type" => head.name = parse_string(map.next_value()?),
                "msg_id" => head.msg_id = Id::from_raw(map.next_value()?),
                "in_reply_to" => head.in_reply_to = Id::from_raw(map.next_value()?),
                _ => {
                    map.next_value::<IgnoredAny>()?;
                }
            }
        }
        Ok(head)
    }
}

/// Returns the contents of a JSON value if it is a string.
pub(crate) fn parse_string(raw: &RawValue) -> Option<Cow<'_, str>> {
    let text = raw.get();
    let content = text.strip_prefix('"')?.strip_suffix('"')?;
    if content.contains('\\') {
        return serde_json::from_str(text).ok().map(Cow::Owned);
    }
    Some(Cow::Borrowed(content))
}

/// A string, borrowed unless it has escapes.
pub(crate) struct CowStr<'a>(pub(crate) Cow<'a, str>);

impl<'de: 'a, 'a> Deserialize<'de> for CowStr<'a> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_str(CowStrVisitor).map(CowStr)
    }
}

struct CowStrVisitor;

impl<'de> Visitor<'de> for CowStrVisitor {
    type Value = Cow<'de, str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Self::Value, E> {
        Ok(Cow::Borrowed(text))
    }

    fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
        Ok(Cow::Owned(text.to_owned()))
    }
}
