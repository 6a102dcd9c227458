//! Replaces the secrets in the inputs of a replay with references, and resolves those again.
//!
//! A reference is `***[$NAME]`. Its value is that of the variable `NAME`, or else of the registered
//! secret with that name. A secret without a name gets one that starts with `SQUALL_SECRET_`.

use std::collections::BTreeMap;
use std::{env, error, fmt};

use super::Masker;
use super::formats::looks_generated;
use super::labels::is_in_name;
use super::registry::{self, Registry};

const OPENING: &str = "***[$";
const GENERATED_PREFIX: &str = "SQUALL_SECRET_";
/// The hash of a shorter secret would let a reader test guesses, so its name has a number instead.
const HASHED_BYTES_MIN: usize = 20;
/// The text that an error quotes before a reference.
const CONTEXT_BYTES_MAX: usize = 30;

/// The references that could not be resolved.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MissingSecrets {
    /// The text that precedes the first reference to each name.
    contexts: BTreeMap<String, String>,
}

/// Replaces each secret in a text with a reference.
#[must_use]
pub fn withhold(text: &str) -> String {
    Masker::with_references().text(text).into_owned()
}

/// Returns whether a text may have a reference.
#[must_use]
pub fn has_references(text: &str) -> bool {
    text.contains(OPENING)
}

/// Resolves the references in a text. One that has no value stays, and is added to `missing`.
pub fn restore(text: &str, missing: &mut MissingSecrets) -> String {
    resolve_all(text, missing, str::to_owned)
}

/// Like [`restore`], for the references in the strings of JSON.
pub fn restore_in_json(json: &str, missing: &mut MissingSecrets) -> String {
    resolve_all(json, missing, |value| {
        let quoted = serde_json::Value::from(value).to_string();
        quoted[1..quoted.len() - 1].to_owned()
    })
}

fn resolve_all(text: &str, missing: &mut MissingSecrets, escape: fn(&str) -> String) -> String {
    let mut values = BTreeMap::new();
    let mut parts = text.split(OPENING);
    let mut previous = parts.next().unwrap_or_default();
    let mut restored = previous.to_owned();
    for part in parts {
        let length = part.bytes().take_while(|byte| is_in_name(*byte)).count();
        let (name, rest) = part.split_at(length);
        let Some(rest) = rest.strip_prefix(']').filter(|_| length > 0) else {
            restored.extend([OPENING, part]);
            continue;
        };

        if let Some(value) = values.entry(name).or_insert_with(|| resolve(name)) {
            restored.extend([&escape(value), rest]);
        } else {
            missing.contexts.entry(name.to_owned()).or_insert_with(|| context_of(previous));
            restored.extend([OPENING, part]);
        }
        previous = rest;
    }
    restored
}

/// Returns the value of a name, and registers it, so that the replay's own output masks it too.
fn resolve(name: &str) -> Option<String> {
    let mut registry = registry::write();
    let value = value_of(&registry, name).or_else(|| {
        let mut values = registry.dictionary.values().iter();
        values.find(|value| hashed_name(value).as_deref() == Some(name)).cloned()
    })?;
    registry.add_value(&value, None);
    registry.add_name(name, &value);
    Some(value)
}

fn value_of(registry: &Registry, name: &str) -> Option<String> {
    let variable = env::var(name).ok().filter(|value| !value.is_empty());
    variable.or_else(|| registry.value_by_name.get(name)?.clone())
}

/// Returns the last word before a reference, which is usually its flag or its field.
fn context_of(before: &str) -> String {
    let end = &before[before.ceil_char_boundary(before.len().saturating_sub(CONTEXT_BYTES_MAX))..];
    let end = end.trim_end_matches([' ', '"', '\'', ',', '[']);
    end.rsplit([' ', '[', '{', ',']).next().unwrap_or_default().replace('"', "")
}

pub(super) fn refer_to(secret: &str) -> String {
    format!("{OPENING}{}]", name_of(&mut registry::write(), secret))
}

/// Returns the name under which a replay is most likely to find a secret.
pub(super) fn name_of(registry: &mut Registry, secret: &str) -> String {
    let names = registry.names_by_value.get(secret).into_iter().flatten();
    let usable = names.filter(|name| {
        name.bytes().all(is_in_name) && value_of(registry, name).as_deref() == Some(secret)
    });
    let best = usable.min_by_key(|name| name.starts_with(GENERATED_PREFIX)).cloned();
    if let Some(name) = best.or_else(|| hashed_name(secret)) {
        return name;
    }

    loop {
        registry.last_number += 1;
        let name = format!("{GENERATED_PREFIX}{}", registry.last_number);
        if value_of(registry, &name).is_none() {
            registry.add_name(&name, secret);
            return name;
        }
    }
}

/// Returns a name by which a long secret can be picked from those of any environment or source.
fn hashed_name(secret: &str) -> Option<String> {
    fingerprint(secret).map(|hash| format!("{GENERATED_PREFIX}{hash:06X}"))
}

/// Returns a hash of 24 bits, unless the secret is weak enough to be guessed.
pub(super) fn fingerprint(secret: &str) -> Option<u32> {
    // FNV-1a, with one more round for the last byte. Plans contain it, so it must never change.
    let mix = |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    let hash = secret.bytes().fold(0x811c_9dc5, mix).wrapping_mul(0x0100_0193);
    let is_strong = secret.len() >= HASHED_BYTES_MIN && looks_generated(secret);
    is_strong.then_some(hash >> 8)
}

impl MissingSecrets {
    /// Fails unless every reference was resolved.
    ///
    /// # Errors
    /// If any is missing.
    pub fn into_result(self) -> Result<(), Self> {
        if self.contexts.is_empty() { Ok(()) } else { Err(self) }
    }
}

impl fmt::Display for MissingSecrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |(name, context): (&String, &String)| match context.as_str() {
            "" => name.clone(),
            _ => format!("{name} (the value after `{context}`)"),
        };
        let names = Vec::from_iter(self.contexts.iter().map(describe)).join(", ");
        let (subject, noun) = match self.contexts.len() {
            1 => ("a secret was not saved, and is", "variable"),
            _ => ("secrets were not saved, and are", "variables"),
        };
        write!(f, "{subject} in neither the environment nor the source; set the {noun} {names}")
    }
}

impl error::Error for MissingSecrets {}
