//! Reduces a file name or a log line to its template.

use alloc::string::String;

/// Replaces each word that contains a digit with `#`.
#[must_use]
pub fn mask_numbers(text: &str) -> String {
    let is_separator = |c: char| !c.is_ascii_alphanumeric();
    let mut masked = String::with_capacity(text.len());
    for piece in text.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        masked.push_str(if word.bytes().any(|byte| byte.is_ascii_digit()) { "#" } else { word });
        masked.push_str(&piece[word.len()..]);
    }
    masked
}
