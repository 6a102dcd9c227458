//! Recognizes a secret in any text by what precedes it: a name, a URL's scheme or a header.

use std::ops::Range;

use super::MASK;
use super::dictionary::EMBEDDED_BYTES_MIN;
use super::formats::{looks_generated, looks_like_key};
use super::names::{Certainty, classify, find_secret_name, split_name};

/// Every name that [`classify`] accepts in a text contains one of these, and so do the
/// [`QUERY_NAMES`].
pub(super) const TERM_STARTS: [&str; 14] = [
    "appid", "auth", "cookie", "cred", "dsn", "jwt", "key", "pass", "pepper", "pwd", "salt",
    "secret", "sig", "tok",
];
/// The last words of the parameters that hold a key in a URL, but are ordinary names elsewhere.
const QUERY_NAMES: [&str; 4] = ["appid", "key", "sig", "signature"];
/// In prose, a key follows its name within this many words, as in `API key provided: VALUE`.
const PROSE_WORDS_MAX: usize = 2;
/// A longer word is not examined as a part of a name, or as prose.
const PROSE_WORD_BYTES_MAX: usize = 16;
/// Only so much of a longer value is masked.
const VALUE_BYTES_MAX: usize = 4_096;
/// A shorter value of an ambiguous name is probably an id or a counter.
pub(super) const TOKEN_BYTES_MIN: usize = 16;
/// The lines of a private key end within this many bytes.
const PRIVATE_KEY_BYTES_MAX: usize = 16 << 10;
/// A shorter word between the markers of a private key is code, unless it is padded.
const BASE64_BYTES_MIN: usize = 16;
/// These passwords from tutorials are ordinary words in logs.
const PLACEHOLDERS: [&str; 4] = ["example", "password", "postgres", "secret"];

/// How a value is attached to its name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax {
    /// `"name": "value"`, `name = 'value'` or `name=value`, so any word is a value.
    Exact,
    /// `name: value`, `name = value` or `--name value`, which may be prose or code.
    Loose,
}

pub(super) const fn is_in_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')
}

pub(super) const fn is_base64(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'=')
}

/// Returns whether a value only refers to a secret, or is masked already.
pub(super) fn is_placeholder(value: &str) -> bool {
    value.starts_with(['$', '{', '%', '<']) && (value.ends_with(['}', '>', ')']) || is_name(value))
        || value.contains(MASK)
        || PLACEHOLDERS.contains(&value)
}

/// Returns whether a value is like `$NAME` or `%s`, rather than a password with such a first sign.
fn is_name(value: &str) -> bool {
    let name = &value[1..];
    name.bytes().all(|byte| is_in_name(byte) && !byte.is_ascii_lowercase())
        || name.bytes().all(|byte| is_in_name(byte) && !byte.is_ascii_digit())
}

/// Returns how certainly the value of a name is a secret.
pub(super) fn judge(name: &str, value: &str, syntax: Syntax) -> Option<Certainty> {
    if value.len() < EMBEDDED_BYTES_MIN || value.starts_with('/') || is_placeholder(value) {
        return None;
    }
    let certainty = classify(name)?;
    let is_secret = match (certainty, syntax) {
        // An application's error messages are often listed by the names of their fields.
        (Certainty::Certain, Syntax::Exact) => {
            value.matches(' ').count() < 2 || name.to_lowercase().contains("phrase")
        }
        (Certainty::Certain, Syntax::Loose) => looks_generated(value),
        (Certainty::Likely, _) => value.len() >= TOKEN_BYTES_MIN && looks_generated(value),
    };
    is_secret.then_some(certainty)
}

/// Returns the value that follows the name at this range, if there is one.
pub(super) fn value_after(text: &str, name: Range<usize>) -> Option<(Range<usize>, Syntax)> {
    // The separator may follow the quote and the bracket that close the name.
    let after_name = text[name.end..].trim_start_matches(['\\', '"', '\'', ']']);
    let separator = after_name.trim_start_matches(' ');
    let rest = match separator.strip_prefix([':', '=']) {
        Some(rest) => rest.trim_start_matches(['=', '>']).trim_start_matches(' '),
        None if text[name].starts_with('-') && separator.len() < after_name.len() => separator,
        None => return None,
    };
    let start = text.len() - rest.len();
    let is_tight = after_name.strip_prefix('=') == Some(rest);
    let rest = &rest[..rest.floor_char_boundary(VALUE_BYTES_MAX)];

    // A quote has backslashes if its string is within another.
    let quoted = rest.strip_prefix('b').unwrap_or(rest);
    let unescaped = quoted.trim_start_matches('\\');
    if let Some(contents) = unescaped.strip_prefix(['"', '\'']) {
        let quote = &quoted[..quoted.len() - contents.len()];
        let start = start + rest.len() - contents.len();

        // In `input("password: ") + …`, the quote ends a string.
        let length = quoted_length(contents, quote)?;
        let is_code = contents.starts_with([')', ',', ' ', '+', '}', ']']);
        return (!is_code).then_some((start..start + length, Syntax::Exact));
    }

    let is_end = |letter: char| letter.is_whitespace() || "\"'`&;,\\<>()[]{}…\x1b".contains(letter);
    let (word, after) = rest.split_at(rest.find(is_end).unwrap_or(rest.len()));
    if word.starts_with([':', '-']) || after.starts_with(['(', '[', '{']) {
        return None;
    }

    // In `connect(password=given)`, the word is a variable.
    let may_be_code = after.starts_with([',', ')']) || word.contains('.');
    let is_exact = is_tight && !may_be_code && find_secret_name(word) != Some(word.len());
    Some((start..start + word.len(), if is_exact { Syntax::Exact } else { Syntax::Loose }))
}

/// Returns the key that follows the name at this range in a URL's query, in prose or in XML.
pub(super) fn key_near(text: &str, name: Range<usize>) -> Option<Range<usize>> {
    let (before, rest) = (&text.as_bytes()[..name.start], &text[name.end..]);
    let word_at = |start: usize| {
        let is_own = |byte: &u8| is_base64(*byte) || is_in_name(*byte);
        start..start + text[start..].bytes().take(VALUE_BYTES_MAX).take_while(is_own).count()
    };

    if matches!(before.last(), Some(b'?' | b'&')) && rest.starts_with('=') {
        let value = word_at(name.end + 1);
        let last = split_name(&text[name]).pop()?;
        let is_key = QUERY_NAMES.contains(&last.as_str()) && looks_like_key(&text[value.clone()]);
        return is_key.then_some(value);
    }

    // Only a space or a tag leads from a name to prose.
    let gap = rest.bytes().take(3).take_while(|byte| b": >".contains(byte)).count();
    if !rest[..gap].contains([' ', '>']) {
        return None;
    }
    let mut word = word_at(name.end + gap);
    for _ in 0..PROSE_WORDS_MAX {
        let after = &text[word.end..];
        let gap = [": ", " "].into_iter().find(|gap| after.starts_with(gap));
        match gap.filter(|_| word.len() < PROSE_WORD_BYTES_MAX) {
            Some(gap) => word = word_at(word.end + gap.len()),
            None => break,
        }
    }
    if !looks_like_key(&text[word.clone()]) {
        return None;
    }

    // The previous word may tell an `API key` from a `cache key`.
    let previous = before.strip_suffix(b" ").map_or(0, |before| {
        let letters = before.iter().rev().take(PROSE_WORD_BYTES_MAX);
        1 + letters.take_while(|byte| byte.is_ascii_alphabetic()).count()
    });
    let certainty = classify(&text[name.start - previous..name.end])?;
    let is_map_key = text[name].eq_ignore_ascii_case("key") && certainty == Certainty::Likely;
    (!is_map_key).then_some(word)
}

/// Returns the length of a string that ends with this quote, or is truncated, on the same line.
pub(super) fn quoted_length(contents: &str, quote: &str) -> Option<usize> {
    let bytes = contents.as_bytes();
    let mut length = 0;
    while length < bytes.len() && bytes[length] != b'\n' {
        let rest = &bytes[length..];
        if rest.starts_with(quote.as_bytes()) {
            return Some(length);
        }
        length += if rest[0] == b'\\' { 2 } else { 1 };
    }
    contents[..contents.floor_char_boundary(length)].find('…')
}

/// Returns the password in the URL whose authority begins at `start`. Without one, a long user name
/// is a key, as in Sentry's URLs.
pub(super) fn login_at(text: &str, start: usize) -> Option<Range<usize>> {
    let is_end = |letter: char| letter.is_whitespace() || "/\"'`<>\\".contains(letter);
    let (login, _) = text[start..].split(is_end).next()?.rsplit_once('@')?;
    let secret = match login.split_once(':') {
        Some((user, password)) if !password.is_empty() && password != user => password,
        None if login.len() >= TOKEN_BYTES_MIN && looks_generated(login) => login,
        _ => return None,
    };
    let end = start + login.len();
    (!is_placeholder(secret)).then_some(end - secret.len()..end)
}

/// Returns the credentials that begin at `start`, after `Basic` or `Bearer`.
pub(super) fn credentials_at(text: &str, start: usize) -> Option<Range<usize>> {
    let is_own = |byte: &u8| is_base64(*byte) || b"-._~".contains(byte);
    let word = &text[start..start + text[start..].bytes().take_while(is_own).count()];

    // Only the first letter of a word in prose may be a capital.
    let is_word =
        word.bytes().skip(1).all(|byte| byte.is_ascii_lowercase() || b"-.".contains(&byte));
    (word.len() >= EMBEDDED_BYTES_MIN && !is_word).then_some(start..start + word.len())
}

/// Returns the lines of a private key that begins at `start`, and the end of the last one.
pub(super) fn private_key_at(text: &str, start: usize) -> (Vec<Range<usize>>, usize) {
    let rest = &text[start..text.floor_char_boundary(start + PRIVATE_KEY_BYTES_MAX)];
    let body = &rest[..rest.find("-----END").unwrap_or(rest.len())];

    let mut lines = Vec::new();
    let mut offset = start;
    for run in body.as_bytes().chunk_by(|one, next| is_base64(*one) == is_base64(*next)) {
        // The letter of an escaped line break is not a part of the key.
        let skipped = usize::from(text[..offset].ends_with('\\'));
        let is_long = run.len() >= BASE64_BYTES_MIN || run.len() > 2 && run.ends_with(b"=");
        if is_base64(run[0]) && is_long {
            lines.push(offset + skipped..offset + run.len());
        }
        offset += run.len();
    }
    (lines, offset)
}
