//! Converts knobs to and from the flat object of a plan's file.
//!
//! Saved runs hold a digest of their plan, so a plan that is read and written again must keep its
//! JSON, even if that has null knobs, default values or keys that no longer have an effect.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::{Map, Value};

use super::Knobs;

/// The knobs of earlier versions that no longer have an effect.
const OBSOLETE: [&str; 1] = ["cluster_revision"];

/// A knob that a file has in another form than this version would write.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Spelling {
    name: String,
    written: Value,
    /// The same value as this version would write it; `None` for a default.
    canonical: Option<Value>,
}

impl Knobs {
    /// Parses the object of a plan's file. A null knob counts as absent.
    ///
    /// # Errors
    /// Fails with a message that names the first unknown or invalid knob.
    pub(crate) fn from_object(object: Map<String, Value>) -> Result<Self, String> {
        let has_effect = |(name, value): &(&String, &Value)| {
            !value.is_null() && !OBSOLETE.contains(&name.as_str())
        };
        let effective = || object.iter().filter(has_effect);
        let mut knobs = parse(effective()).map_err(|error| {
            // The errors of flattened groups lack the key, so look for a knob that fails alone.
            let alone = effective().find_map(|knob| Some((knob.0, parse([knob]).err()?)));
            match alone {
                Some((name, error)) => format!("invalid knob {name}: {error}"),
                None => format!("invalid knobs: {error}"),
            }
        })?;

        let mut canonical = knobs.to_object().map_err(|error| error.to_string())?;
        for (name, written) in object {
            let canonical = canonical.remove(&name);
            if canonical.as_ref() != Some(&written) {
                knobs.spellings.push(Spelling { name, written, canonical });
            }
        }
        Ok(knobs)
    }

    /// Returns the object of a plan's file, which lacks the knobs that have their default values.
    ///
    /// # Errors
    /// Fails if a path is not UTF-8.
    pub fn to_object(&self) -> serde_json::Result<Map<String, Value>> {
        let defaults = Self::default().all_fields()?;
        let mut object = self.all_fields()?;
        object.retain(|name, value| *value != defaults[name]);

        for Spelling { name, written, canonical } in &self.spellings {
            let is_unchanged = object.get(name) == canonical.as_ref();
            if is_unchanged {
                object.insert(name.clone(), written.clone());
            }
        }
        Ok(object)
    }

    /// Sets the knob with this name, which comes from a flag or a table.
    ///
    /// # Errors
    /// Fails if the name is unknown, or the value is invalid for it.
    pub fn set(&mut self, name: &str, value: Value) -> Result<(), String> {
        let mut object = self.to_object().map_err(|error| error.to_string())?;
        object.insert(name.to_owned(), value);
        *self = Self::from_object(object)?;
        Ok(())
    }

    fn all_fields(&self) -> serde_json::Result<Map<String, Value>> {
        match Self::serialize(self, serde_json::value::Serializer)? {
            Value::Object(fields) => Ok(fields),
            other => unreachable!("a struct is serialized as an object, not as {other}"),
        }
    }
}

fn parse<'o>(
    knobs: impl IntoIterator<Item = (&'o String, &'o Value)>,
) -> serde_json::Result<Knobs> {
    let entries = knobs.into_iter().map(|(name, value)| (name.as_str(), value));
    Knobs::deserialize(de::value::MapDeserializer::new(entries))
}

impl Serialize for Knobs {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_object().map_err(ser::Error::custom)?.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Knobs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::from_object(Map::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}
