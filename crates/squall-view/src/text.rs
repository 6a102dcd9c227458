//! Escaping of untrusted text, and formatting of numbers and times for diagrams.

use std::borrow::Cow;
use std::fmt;

use squall_history::{escape_for_display, format_thousands};

/// Text that is escaped for use in HTML and SVG, in both content and attributes.
pub(crate) struct EscapedText<'a>(pub(crate) &'a str);

impl fmt::Display for EscapedText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text: Cow<'_, str> = escape_for_display(self.0);
        let mut rest = &*text;
        while let Some(at) = rest.find(['&', '<', '>', '"', '\'']) {
            f.write_str(&rest[..at])?;
            f.write_str(match rest.as_bytes()[at] {
                b'&' => "&amp;",
                b'<' => "&lt;",
                b'>' => "&gt;",
                b'"' => "&quot;",
                _ => "&#39;",
            })?;
            rest = &rest[at + 1..];
        }
        f.write_str(rest)
    }
}

/// Truncates `text` to `chars_max` characters, ending with an ellipsis if it was longer.
pub(crate) fn truncate(text: &str, chars_max: usize) -> Cow<'_, str> {
    let Some((last, _)) = text.char_indices().nth(chars_max) else { return Cow::Borrowed(text) };
    let end = text[..last].char_indices().next_back().map_or(0, |(at, _)| at);
    Cow::Owned(format!("{}…", &text[..end]))
}

/// Formats a number given in thousandths, without trailing zeros: `0.5`, `1,000`.
pub(crate) fn format_thousandths(n: u64) -> String {
    let digits = format!("{}.{:03}", format_thousands(n / 1_000), n % 1_000);
    digits.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Formats a time in seconds, with millisecond precision: `1.25 s`.
pub(crate) fn format_seconds(ns: u64) -> String {
    format!("{} s", format_thousandths(ns / 1_000_000))
}

/// Formats a duration in a suitable unit: `0 ms`, `12.346 ms`, `1.25 s`.
pub(crate) fn format_duration(ns: u64) -> String {
    if ns < 1_000_000_000 {
        format!("{} ms", format_thousandths(ns / 1_000))
    } else {
        format_seconds(ns)
    }
}

/// Formats a count with its noun: `1 operation`, `2 operations`.
pub(crate) fn format_count(n: usize, what: &str) -> String {
    format!("{} {what}{}", format_thousands(n as u64), if n == 1 { "" } else { "s" })
}
