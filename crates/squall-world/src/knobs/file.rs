//! Converts knobs to and from the flat object of a plan's file.
//!
//! Saved runs hold a digest of their plan, so a plan that is read and written again must keep its
//! JSON, even if that has null knobs, default values or keys that no longer have an effect.

use std::sync::LazyLock;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::{Map, Value, json, to_value};

use super::Knobs;
use crate::LateDelivery;

/// The knobs of earlier versions that no longer have an effect.
const OBSOLETE: [&str; 1] = ["cluster_revision"];

/// Every knob, with its default value.
static DEFAULTS: LazyLock<Map<String, Value>> =
    LazyLock::new(|| Knobs::default().all_fields().expect("the defaults have no paths"));

/// The knobs that belong to no group.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Ungrouped {
    hunt: bool,
    late: Vec<LateDelivery>,
}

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
        let mut effective = object.clone();
        effective.retain(|name, value| !value.is_null() && !OBSOLETE.contains(&name.as_str()));
        if let Some(name) = effective.keys().find(|name| !DEFAULTS.contains_key(*name)) {
            return Err(format!("unknown knob {name}"));
        }

        let mut knobs = Self::parse(&Value::Object(effective)).map_err(|error| {
            // The error lacks the key, so look for a knob that fails alone.
            let fails = |(name, value): &(&String, &Value)| {
                !value.is_null() && Self::parse(&json!({ *name: value })).is_err()
            };
            let name = object.iter().find(fails).map_or("", |(name, _)| name);
            format!("invalid knob {name}: {error}")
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
        let mut object = self.all_fields()?;
        object.retain(|name, value| *value != DEFAULTS[name]);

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

    /// Lets each group take its fields. This needs much less code than serde's `flatten`.
    fn parse(object: &Value) -> serde_json::Result<Self> {
        let Ungrouped { hunt, late } = Deserialize::deserialize(object)?;
        Ok(Self {
            nodes: Deserialize::deserialize(object)?,
            clients: Deserialize::deserialize(object)?,
            checks: Deserialize::deserialize(object)?,
            servers: Deserialize::deserialize(object)?,
            workload: Deserialize::deserialize(object)?,
            hunt,
            late,
            spellings: Vec::new(),
        })
    }

    fn all_fields(&self) -> serde_json::Result<Map<String, Value>> {
        let Self { nodes, clients, checks, servers, workload, hunt, late, spellings: _ } = self;
        let groups = [
            to_value(nodes)?,
            to_value(clients)?,
            to_value(checks)?,
            to_value(servers)?,
            to_value(workload)?,
            json!({ "hunt": hunt, "late": late }),
        ];

        let mut fields = Map::new();
        for group in groups {
            let Value::Object(group) = group else { unreachable!("a group is a struct") };
            fields.extend(group);
        }
        Ok(fields)
    }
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
