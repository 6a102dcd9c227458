//! Turns payloads into short texts without secrets.

use serde_json::Value;
pub(super) use squall_terminal::secrets::{MASK, find_secret_name};

/// Longer texts are truncated.
pub(super) const TEXT_CHARS_MAX: usize = 2_000;

/// Ends a text after the first name that suggests a secret, or before the login in a URL. The
/// extent of the secret is unknown.
#[must_use]
pub fn mask_secrets(text: &str) -> String {
    let has_login =
        |start: &usize| text[*start..].split(['/', ' ']).next().is_some_and(|it| it.contains('@'));
    let login = text.match_indices("://").map(|(at, scheme)| at + scheme.len()).find(has_login);
    match find_secret_name(text).into_iter().chain(login).min().filter(|end| *end < text.len()) {
        Some(end) => format!("{} {MASK}", &text[..end]),
        None => text.to_owned(),
    }
}

fn is_secret_name(value: &Value) -> bool {
    value.as_str().is_some_and(|text| find_secret_name(text) == Some(text.len()))
}

fn mask_json(value: &mut Value) {
    match value {
        Value::String(text) => *text = mask_secrets(text),
        Value::Array(items) => {
            let names = items.iter().position(is_secret_name).map_or(items.len(), |it| it + 1);
            items[names..].fill(MASK.into());
            items.iter_mut().for_each(mask_json);
        }
        Value::Object(fields) => {
            // The object may be a pair of a name and a value.
            let is_secret_pair = fields.values().any(is_secret_name);
            for (name, value) in fields {
                // A fencing token is a number, and is often what a finding is about.
                let is_counter = value.is_number() && name.to_lowercase().contains("token");
                match find_secret_name(name) {
                    Some(_) if !is_counter => *value = MASK.into(),
                    _ if is_secret_pair && !is_secret_name(value) => *value = MASK.into(),
                    _ => mask_json(value),
                }
            }
        }
        _ => {}
    }
}

/// Returns a payload as one bounded line without secrets, or `None` if it is binary.
#[must_use]
pub fn describe_payload(bytes: &[u8]) -> Option<String> {
    if let Ok(mut json @ (Value::Object(_) | Value::Array(_))) = serde_json::from_slice(bytes) {
        mask_json(&mut json);
        return Some(bound(json.to_string()));
    }
    let text = one_line(str::from_utf8(bytes).ok()?);
    (!text.contains(char::is_control)).then(|| bound(mask_secrets(&text)))
}

pub(super) fn describe_or_size(bytes: &[u8]) -> String {
    describe_payload(bytes).unwrap_or_else(|| format!("({} bytes)", bytes.len()))
}

pub(super) fn one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

pub(super) fn bound(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(TEXT_CHARS_MAX) {
        text.replace_range(end.., "…");
        text.shrink_to_fit();
    }
    text
}
