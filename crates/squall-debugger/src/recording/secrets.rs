//! Finds the secrets in a recording, and passes its texts through the masker.
//!
//! A string is a secret if it is ever stored under a name that suggests one. It is then masked
//! wherever it occurs, because programs copy their values. Each secret has its own mask, so equal
//! values remain equal.

use std::borrow::Cow;

use serde_json::Value;
use serde_json::value::to_raw_value;
use squall_collections::{SortedMap, SortedSet};
use squall_terminal::secrets::Masker;

use super::Recording;

/// A shorter string is a name or an id.
const SECRET_BYTES_MIN: usize = 4;
/// A shorter variable of the environment is a setting.
const VARIABLE_BYTES_MIN: usize = 6;
/// A shorter string has no room for a key, or for a name and its value.
const KEY_BYTES_MIN: usize = 10;
/// A longer key of an object is data, rather than the name of a field.
const FIELD_BYTES_MAX: usize = 12;

#[derive(Default)]
pub(super) struct Secrets {
    masker: Masker,
    /// Whether each name suggests a secret. A recording repeats a few names very often.
    names: SortedMap<String, bool>,
    /// The words of clients' messages, which squall has made up.
    public: SortedSet<String>,
    /// The strings in each collection, by process and id.
    contents: SortedMap<(Option<usize>, u64), Vec<String>>,
    /// The collections that have a secret's name.
    collections: SortedSet<(Option<usize>, u64)>,
}

impl Secrets {
    pub(super) fn find(recording: &Recording, environment: &[(String, String)]) -> Self {
        let mut secrets = Self { masker: Masker::numbered(), ..Self::default() };
        for input in recording.steps.iter().filter_map(|step| step.input.as_ref()) {
            secrets.public.extend([input.peer.clone(), input.name.clone()]);
            if input.client.is_some() {
                secrets.public.extend(input.body.split('"').map(str::to_owned));
            }
        }

        // A desktop has many variables about its session, whose values are paths or plain words.
        for (name, value) in environment {
            let is_plain = value.starts_with('/') || value.len() < VARIABLE_BYTES_MIN;
            if !is_plain && !name.starts_with("XDG_") {
                secrets.add_entry(None, &name.as_str().into(), &value.as_str().into());
            }
        }

        for step in &recording.steps {
            for batch in &step.batches {
                let events = serde_json::from_str(batch.get()).unwrap_or_default();
                secrets.add_events(step.process, &events);
            }
        }
        for collection in std::mem::take(&mut secrets.collections) {
            for text in secrets.contents.remove(&collection).unwrap_or_default() {
                secrets.add(&text);
            }
        }
        secrets
    }

    pub(super) fn mask(&mut self, recording: &mut Recording) {
        self.mask_text(&mut recording.headline);
        for step in &mut recording.steps {
            for batch in &mut step.batches {
                if self.may_occur_in(batch.get()) {
                    let mut events = serde_json::from_str(batch.get()).unwrap_or_default();
                    self.mask_events(&mut events);
                    *batch = to_raw_value(&events).expect("it is JSON");
                }
            }
            for message in step.input.iter_mut().chain(&mut step.sent) {
                if message.wire.is_some() {
                    self.mask_text(&mut message.name);
                }
                let mut body = message.parse_body();
                if self.mask_value(&mut body) {
                    message.body = body.to_string();
                }
            }
            for text in step.logs.iter_mut().chain([&mut step.text]).chain(&mut step.note) {
                self.mask_text(text);
            }
        }
    }

    fn add_events(&mut self, process: Option<usize>, events: &Value) {
        for event in events.as_array().into_iter().flatten() {
            match event[0].as_str() {
                Some("source") => self.add_literals(event[2]["text"].as_str().unwrap_or_default()),
                Some("set") => {
                    self.add_entry(process, &event[3], &event[4]);
                    self.add_content(process, &event[2], &event[4]);
                }
                Some("new") => {
                    let entries = event[4].as_array().map(Vec::as_slice).unwrap_or_default();
                    let has_names = event[2] == "map" || event[2] == "object";
                    for entry in entries.chunks(if has_names { 2 } else { 1 }) {
                        let value = &entry[entry.len() - 1];
                        self.add_entry(
                            process,
                            if has_names { &entry[0] } else { &Value::Null },
                            value,
                        );
                        self.add_content(process, &event[1], value);
                    }
                }
                _ => {}
            }
        }
    }

    /// Adds the constants of a source file, as in `password = "…"`, which may never be recorded.
    fn add_literals(&mut self, source: &str) {
        for secret in self.masker.find_in_source(source) {
            self.add(secret);
        }
    }

    fn add_entry(&mut self, process: Option<usize>, key: &Value, value: &Value) {
        let Some(text) = text_of(value) else {
            if let Some(id) = value[0].as_u64()
                && self.is_secret_name(key)
            {
                self.collections.insert((process, id));
            }
            return;
        };

        if text.len() >= SECRET_BYTES_MIN && self.is_secret_name(key) {
            self.add(text);
        } else if text.len() >= KEY_BYTES_MIN {
            // A URL or a connection string has a password within it.
            let is_key = key.as_str().is_some_and(|name| self.masker.is_key(name, text));
            for secret in if is_key { vec![text] } else { self.masker.find(text) } {
                self.add(secret);
            }
        }
    }

    fn is_secret_name(&mut self, key: &Value) -> bool {
        let Some(name) = key.as_str() else { return false };
        *self.names.entry(name.to_owned()).or_insert_with(|| self.masker.is_secret_name(name))
    }

    fn add_content(&mut self, process: Option<usize>, id: &Value, value: &Value) {
        if let Some((id, text)) = id.as_u64().zip(text_of(value))
            && text.len() >= SECRET_BYTES_MIN
        {
            self.contents.entry((process, id)).or_default().push(text.to_owned());
        }
    }

    fn add(&mut self, secret: &str) {
        if !self.public.contains(secret) {
            self.masker.add(secret);
        }
    }

    /// JSON may spell a secret in several ways, unless it has no escapes.
    fn may_occur_in(&self, json: &str) -> bool {
        json.contains('\\') || !self.masker.find(json).is_empty()
    }

    fn mask_events(&mut self, events: &mut Value) {
        for event in events.as_array_mut().into_iter().flatten() {
            let first_value = match event[0].as_str() {
                Some("snapshot") => {
                    if let Some(events) = event.get_mut(1) {
                        self.mask_events(events);
                    }
                    continue;
                }
                Some("parse") => {
                    event.get_mut(2).into_iter().for_each(|line| self.mask_line(line));
                    continue;
                }
                Some("new") => 4,
                _ => 2,
            };
            for value in event.as_array_mut().into_iter().flatten().skip(first_value) {
                self.mask_value(value);
            }
        }
    }

    /// Masks a line of input like the body of its message. JSON has many ways to spell a secret, so
    /// a line that the recorder has cut is dropped if it contains one.
    fn mask_line(&mut self, line: &mut Value) {
        let text = line.as_str().unwrap_or_default();
        match serde_json::from_str::<Value>(text) {
            Ok(mut envelope) => {
                if self.mask_value(&mut envelope) {
                    *line = envelope.to_string().into();
                }
            }
            Err(_) if !self.masker.find(text).is_empty() => *line = "…".into(),
            Err(_) => {}
        }
    }

    /// Returns whether the value has changed.
    fn mask_value(&mut self, value: &mut Value) -> bool {
        let mut has_changed = false;
        match value {
            Value::String(text) => has_changed = self.mask_text(text),
            Value::Array(items) => {
                for item in items {
                    has_changed |= self.mask_value(item);
                }
            }
            Value::Object(fields) => {
                for (mut key, mut field) in std::mem::take(fields) {
                    // The keys of a source's description are short words, which must stay.
                    has_changed |= key.len() > FIELD_BYTES_MAX && self.mask_text(&mut key);
                    has_changed |= self.mask_value(&mut field);
                    fields.insert(key, field);
                }
            }
            _ => {}
        }
        has_changed
    }

    /// Returns whether the text has changed.
    fn mask_text(&mut self, text: &mut String) -> bool {
        let Cow::Owned(masked) = self.masker.text(text) else { return false };
        *text = masked;
        true
    }
}

/// Returns a string, or the contents of Python's bytes.
fn text_of(value: &Value) -> Option<&str> {
    value.as_str().or_else(|| value["text"].as_str()?.strip_prefix("b'")?.strip_suffix('\''))
}
