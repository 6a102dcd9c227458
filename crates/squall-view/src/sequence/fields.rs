//! The fields of a message: their text, and whether they carry the values of a request.

use serde_json::Value;
use serde_json::value::RawValue;
use squall_collections::SortedSet;
use squall_history::trace::Line;

/// The fields that tell a reader nothing. `b64` holds a binary body.
const HIDDEN_FIELDS: [&str; 4] = ["type", "msg_id", "in_reply_to", "b64"];
/// The fields of requests whose values are unique, however short they are.
const UNIQUE_FIELDS: [&str; 2] = ["message", "element"];
/// Maximum number of bytes of a message's text that are kept.
const TEXT_BYTES_MAX: usize = 4_000;
/// A number or a name with fewer characters may occur in a message by chance.
const DISTINCTIVE_CHARS_MIN: usize = 3;

/// Describes the body of a `send` line, without its name.
pub(super) fn describe_body(line: &Line<'_>) -> String {
    let name = line.name.as_deref().unwrap_or_default();
    let summary = |text: &str| {
        text.strip_prefix(name).unwrap_or(text).trim_start_matches([',', ' ']).to_owned()
    };
    let mut text = line.text.as_deref().map_or_else(|| format_fields(line.body), summary);
    let end = (0..=TEXT_BYTES_MAX).rev().find(|at| text.is_char_boundary(*at));
    text.truncate(end.unwrap_or(0));
    text
}

/// Formats the fields of a body as `name=value`, in their original order.
pub(super) fn format_fields(body: Option<&RawValue>) -> String {
    let text = body.map_or("", RawValue::get);
    let Ok(Value::Object(map)) = serde_json::from_str(text) else { return String::new() };
    let mut fields: Vec<_> = map.iter().collect();
    fields.retain(|(name, _)| !HIDDEN_FIELDS.contains(&name.as_str()));
    fields.sort_by_cached_key(|(name, _)| text.find(&format!("\"{name}\"")));
    let field = |(name, value): &(&String, &Value)| format!("{name}={}", format_value(value));
    fields.iter().map(field).collect::<Vec<_>>().join(" ")
}

/// Formats a value without quotes, and without the ids of any message that it contains.
pub(super) fn format_value(value: &Value) -> String {
    let join = |parts: Vec<String>| parts.join(",");
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => format!("[{}]", join(items.iter().map(format_value).collect())),
        Value::Object(map) => {
            let fields = map.iter().filter(|(name, _)| *name != "msg_id");
            let field = |(name, value)| format!("{name}:{}", format_value(value));
            format!("{{{}}}", join(fields.map(field).collect()))
        }
        _ => value.to_string(),
    }
}

fn words(text: &str) -> Vec<&str> {
    let is_separator = |it: char| !it.is_alphanumeric() && !"-_.".contains(it);
    text.split(is_separator).filter(|word| !word.is_empty()).collect()
}

/// Returns what is left of a message without its numbers and ids: each pair of adjacent words, such
/// as `ok false`, with the message's name.
pub(super) fn features(name: &str, fields: &str) -> SortedSet<String> {
    let fields = fields.replace("[]", " empty ").replace("{}", " empty ");
    let generalize =
        |word| if str::contains(word, |it: char| it.is_ascii_digit()) { "#" } else { word };
    let words: Vec<&str> = words(&fields).into_iter().map(generalize).collect();
    let pairs =
        words.windows(2).filter(|it| it[0] != "#").map(|it| format!("{name} {} {}", it[0], it[1]));
    pairs.chain([name.to_owned()]).collect()
}

/// The signs that a message is about certain requests. Each is a list of phrases, all of which must
/// occur in the message.
#[derive(Default)]
pub(super) struct Signatures(SortedSet<Vec<Vec<String>>>);

impl Signatures {
    /// Adds a client's request: its arguments together, each of its micro-operations, and its
    /// distinctive values.
    pub(super) fn add_request(&mut self, body: Option<&RawValue>) {
        let body = body.and_then(|it| serde_json::from_str::<Value>(it.get()).ok());
        let Some(Value::Object(fields)) = body else { return };
        let phrase = |text: &str| words(text).into_iter().map(str::to_owned).collect::<Vec<_>>();
        let mut arguments = Vec::new();
        for (name, value) in fields.iter().filter(|it| !HIDDEN_FIELDS.contains(&it.0.as_str())) {
            if let Value::Array(steps) = value {
                let is_write = |step: &&Value| step.get(2).is_some_and(|it| !it.is_null());
                let writes = steps.iter().filter(is_write);
                self.0.extend(writes.map(|step| vec![phrase(&format_value(step))]));
            } else if !value.is_object() {
                arguments.push(phrase(&format!("{name} {}", format_value(value))));
                self.add_distinctive_words(&format_value(value), |_| true);
                let is_unique = UNIQUE_FIELDS.contains(&name.as_str());
                self.0.extend(is_unique.then(|| vec![phrase(&format_value(value))]));
            }
        }
        self.0.extend(Some(arguments).filter(|it| it.len() > 1));
    }

    /// Adds the words that look like an id or a unique value.
    pub(super) fn add_distinctive_words(&mut self, text: &str, is_wanted: impl Fn(&str) -> bool) {
        let is_distinctive = |word: &&str| {
            word.len() >= DISTINCTIVE_CHARS_MIN && word.contains(|it: char| it.is_ascii_digit())
        };
        let found = words(text).into_iter().filter(is_distinctive).filter(|it| is_wanted(it));
        self.0.extend(found.map(|word| vec![vec![word.to_owned()]]));
    }

    pub(super) fn occur_in(&self, text: &str) -> bool {
        let words = words(text);
        let occurs = |phrase: &Vec<String>| {
            !phrase.is_empty() && words.windows(phrase.len()).any(|it| it == &phrase[..])
        };
        self.0.iter().any(|phrases| phrases.iter().all(occurs))
    }
}
