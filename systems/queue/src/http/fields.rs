//! Field types that accept the ways in which clients commonly write a value.

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// A whole number. Fractions, as in `time.time() * 1000`, are rounded up, and digits in a string
/// are accepted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct WholeNumber(pub(super) u64);

impl WholeNumber {
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the cast saturates"
    )]
    pub(super) fn from_json(value: &Value) -> Option<Self> {
        let fraction = || value.as_f64().filter(|it| *it >= 0.0).map(|it| it.ceil() as u64);
        value.as_u64().or_else(fraction).or_else(|| value.as_str()?.trim().parse().ok()).map(Self)
    }
}

impl<'de> Deserialize<'de> for WholeNumber {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let number = Self::from_json(&Value::deserialize(from)?);
        number.ok_or_else(|| D::Error::custom("expected a non-negative number"))
    }
}

/// One name or a list of names.
#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "expected a string or a list of strings")]
pub(super) enum NameList {
    One(String),
    Many(Vec<String>),
}

impl From<NameList> for Vec<String> {
    fn from(names: NameList) -> Self {
        match names {
            NameList::One(name) => vec![name],
            NameList::Many(names) => names,
        }
    }
}
