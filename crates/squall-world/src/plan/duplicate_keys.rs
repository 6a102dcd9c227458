//! Rejects duplicate keys anywhere in a plan, including in the parts that are maps.

use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use squall_collections::SortedSet;

use super::PlanError;

/// Returns an error if any object in `text` has a duplicate key.
pub(super) fn reject_duplicate_keys(text: &str) -> Result<(), PlanError> {
    serde_json::from_str(text)
        .map(|UniqueKeys| ())
        .map_err(|error| PlanError(format!("cannot parse the plan: {error}")))
}

/// A JSON value without duplicate keys.
struct UniqueKeys;

impl<'d> Deserialize<'d> for UniqueKeys {
    fn deserialize<D: Deserializer<'d>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Self)
    }
}

impl<'d> Visitor<'d> for UniqueKeys {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_map<M: MapAccess<'d>>(self, mut map: M) -> Result<Self, M::Error> {
        let mut keys = SortedSet::new();
        while let Some(key) = map.next_key::<String>()? {
            let Self = map.next_value()?;
            if keys.contains(&key) {
                return Err(M::Error::custom(format!("the key {key:?} appears twice")));
            }
            keys.insert(key);
        }
        Ok(self)
    }

    fn visit_seq<S: SeqAccess<'d>>(self, mut items: S) -> Result<Self, S::Error> {
        while let Some(Self) = items.next_element()? {}
        Ok(self)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_str<E>(self, _: &str) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(self)
    }
}
