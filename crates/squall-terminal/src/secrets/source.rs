//! Recognizes the string constants in source code and settings that are secrets.
//!
//! It knows no language. A constant is any quoted text on one line, and its name is the word before
//! the operator that precedes it.

use std::ops::Range;

use super::dictionary::VALUE_BYTES_MIN;
use super::formats::{looks_generated, looks_random};
use super::labels::{TOKEN_BYTES_MIN, is_in_name, is_placeholder, quoted_length};
use super::names::{classify, is_setting};

/// The name of a constant is within this many bytes before it.
const CONTEXT_BYTES_MAX: usize = 160;
const QUOTES: [char; 3] = ['"', '\'', '`'];
/// The types that may come between a name and its `=`.
const TYPES: [&str; 5] = ["str", "string", "String", "bytes", "Final"];
/// The operators that give a variable of the environment its default.
const FALLBACKS: [&str; 5] = [",", " or", "||", "??", "default="];

/// A string in a source file.
pub(super) struct Constant<'a> {
    pub(super) range: Range<usize>,
    pub(super) value: &'a str,
    /// The code before its opening quote.
    before: &'a str,
}

/// Returns the strings that are long enough to be secrets.
pub(super) fn constants(source: &str) -> Vec<Constant<'_>> {
    let mut constants = Vec::new();
    let mut position = 0;
    while let Some(offset) = source[position..].find(QUOTES) {
        let opening = position + offset;
        position = opening + 1;
        if source[..opening].ends_with('\\') {
            continue;
        }

        // A quote without a partner is an apostrophe. Each line has at most one of each kind.
        let quote = &source[opening..position];
        let Some(length) = quoted_length(&source[position..], quote) else { continue };
        let range = position..position + length;
        position = source.ceil_char_boundary(range.end + 1);

        let before =
            &source[source.floor_char_boundary(opening.saturating_sub(CONTEXT_BYTES_MAX))..opening];
        if length >= VALUE_BYTES_MIN && !is_placeholder(&source[range.clone()]) {
            constants.push(Constant { value: &source[range.clone()], range, before });
        }
    }
    constants
}

impl<'a> Constant<'a> {
    /// Returns whether it is a secret, given a test for the names that suggest one.
    pub(super) fn is_secret(&self, is_secret_name: &dyn Fn(&str) -> bool) -> bool {
        let is_named = |name: &str| !is_setting(name) && is_secret_name(name);
        let is_key = || self.value.len() >= TOKEN_BYTES_MIN && looks_generated(self.value);
        looks_random(self.value)
            || self.name().is_some_and(|name| is_named(name) || is_key() && is_key_name(name))
    }

    /// Returns the name to which it is assigned, or of which it is the default.
    pub(super) fn name(&self) -> Option<&'a str> {
        // A constant may have a prefix, as in `b"…"`, and be wrapped in a call or in parentheses.
        let code = self.before.strip_suffix(['b', 'r', 'f']).unwrap_or(self.before).trim_end();
        let code = code.strip_suffix("[]byte(").or(code.strip_suffix('(')).unwrap_or(code);
        let code = code.trim_end();

        // A list such as `session_states` has ordinary words.
        let code = start_of_list(code).filter(|_| looks_generated(self.value)).unwrap_or(code);

        // In `getenv("NAME", "x")` and `env.NAME ?? "x"`, the name precedes the fallback.
        let fallback = FALLBACKS.iter().find_map(|operator| code.strip_suffix(operator));
        if let Some(lookup) = fallback {
            let name = last_word(lookup.trim_end_matches([',', ' ', ')', ']', '"', '\'']));
            let line = lookup.rsplit('\n').next().unwrap_or_default().to_lowercase();
            let is_variable = !name.bytes().any(|byte| byte.is_ascii_lowercase());
            let is_lookup = ["env", "get", "config"].iter().any(|word| line.contains(word));
            return (is_variable && is_lookup && !name.is_empty()).then_some(name);
        }

        // In `"session:" + id`, no operator precedes the quote. A comparison reveals a value too.
        let target = code.strip_suffix("=>").or(code.strip_suffix([':', '=']))?;
        let mut target = target.trim_end_matches([':', '=', '!', ' ', ']', '"', '\'']);
        if TYPES.contains(&last_word(target)) {
            target =
                target[..target.len() - last_word(target).len()].trim_end_matches([':', ' ', '&']);
        }

        // In `state, token = "x", 1`, the first value belongs to another name.
        let line = target.rsplit('\n').next().unwrap_or_default();
        let is_tuple = line.contains(',') && !line.contains(['(', '{', '"', '\'']);
        Some(last_word(target)).filter(|name| !name.is_empty() && !is_tuple)
    }
}

/// Returns whether a name is that of a key, such as `STRIPE_KEY`, if its value looks like one.
fn is_key_name(name: &str) -> bool {
    name.to_lowercase().ends_with("key") && classify(name).is_some()
}

/// Returns the code up to the operator before a list, if it ends within a list of strings.
fn start_of_list(code: &str) -> Option<&str> {
    let (before, items) = code.rsplit_once('[')?;
    let items = items.trim();
    let is_in_list = items.is_empty() || items.starts_with(QUOTES) && items.ends_with(',');
    Some(before.trim_end()).filter(|before| is_in_list && before.ends_with([':', '=']))
}

fn last_word(code: &str) -> &str {
    &code[code.len() - code.bytes().rev().take_while(|byte| is_in_name(*byte)).count()..]
}
