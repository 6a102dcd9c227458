//! Escapes the values that a mapping puts into URLs and text bodies, so that they stay data.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::to_plain_text;

/// The characters that are escaped in a URL: all but RFC 3986's unreserved ones.
const URL_ESCAPE_SET: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// Formats a value for one kind of text.
pub(super) type Escaper = fn(&Value) -> String;

/// Returns the escaper for a body with this `Content-Type`.
pub(super) fn escaper(content_type: &str) -> Escaper {
    let media_type = content_type.split(';').next().unwrap_or_default().trim().to_lowercase();
    match media_type.rsplit(['/', '+', '-']).next() {
        Some("urlencoded") => escape_for_url,
        Some("json" | "ndjson") => escape_for_json,
        Some("xml") => escape_for_xml,
        _ => to_plain_text,
    }
}

/// Formats a value as a segment of a path, or as a part of a query.
#[must_use]
pub fn escape_for_url(value: &Value) -> String {
    let text = to_plain_text(value);
    // As a path segment, these would select another directory.
    let set = if [".", ".."].contains(&&*text) { NON_ALPHANUMERIC } else { URL_ESCAPE_SET };
    utf8_percent_encode(&text, set).to_string()
}

/// The template supplies the quotes around a string.
fn escape_for_json(value: &Value) -> String {
    let text = value.to_string();
    if value.is_string() { text[1..text.len() - 1].to_owned() } else { text }
}

fn escape_for_xml(value: &Value) -> String {
    let entities =
        [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;"), ('\'', "&apos;")];
    entities.iter().fold(to_plain_text(value), |text, (c, entity)| text.replace(*c, entity))
}
