//! Reads the constants that can select rows.
//!
//! Keys are compared as text, so a value is a key only if it has one spelling. That excludes
//! fractions, times, truth values and documents.

use super::super::Value;
use super::super::clauses::{Tokens, before, enclosed, find, split};
use super::super::tokens::Kind;
use super::DEPTH_MAX;
use crate::pseudonyms::KeyValue;
use crate::text::MASK;

/// A longer value is a payload, and selects no row.
const KEY_BYTES_MAX: usize = 64;
const UUID_BYTES: usize = 36;
const DATE_BYTES: usize = 10;
/// The symbols in the name of a type, as in `numeric(8, 2)` or `"public"."Role"[]`.
const TYPE_SYMBOLS: &[&str] = &["(", ",", ")", ".", "[", "]", "::"];

/// Returns the value of an expression that is only a constant.
pub(super) fn read_value(expression: Tokens<'_>) -> Option<KeyValue> {
    let text = match strip_casts(expression)? {
        [token] if token.secret.is_some() => {
            return Some(KeyValue::secret(MASK, normalize(token.secret?)?));
        }
        [token] => match token.value() {
            Value::Literal(text) => text,
            Value::Relative | Value::Unknown => return None,
        },
        [sign, number] if sign.is("-") && number.kind == Kind::Number => {
            format!("-{}", number.text)
        }
        _ => return None,
    };
    normalize(&text).filter(|text| text.len() <= KEY_BYTES_MAX).map(KeyValue::plain)
}

/// Returns the values between commas, if all of them are known.
pub(super) fn read_list(list: Tokens<'_>) -> Option<Vec<KeyValue>> {
    split(list, ",").into_iter().map(read_value).collect()
}

/// Returns the elements of `ARRAY[1, 2]` or `'{1,2}'`, if all of them are known.
pub(super) fn read_array(expression: Tokens<'_>) -> Option<Vec<KeyValue>> {
    let literal = match strip_casts(expression)? {
        [word, open, list @ .., close] if word.is("ARRAY") && open.is("[") && close.is("]") => {
            return read_list(list);
        }
        [token] if token.kind == Kind::String && !token.text.contains(MASK) => token.contents(),
        _ => return None,
    };

    let read_element = |element: &str| {
        let element = element.trim();
        let unquoted = element.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        let text = unquoted.unwrap_or(element);
        let is_plain = !text.contains(['"', '\\', '{', '}']) && text.len() <= KEY_BYTES_MAX;
        normalize(text).filter(|_| is_plain).map(KeyValue::plain)
    };
    literal.strip_prefix('{')?.strip_suffix('}')?.split(',').map(read_element).collect()
}

/// Removes the parentheses and casts around an expression.
fn strip_casts(mut tokens: Tokens<'_>) -> Option<Tokens<'_>> {
    for _ in 0..DEPTH_MAX {
        let (first, rest) = tokens.split_first()?;
        tokens = if let Some(inside) = enclosed(tokens) {
            inside
        } else if let Some(inside) = enclosed(rest).filter(|_| first.is("CAST")) {
            before(inside, &["AS"])
        } else if let Some(cast) = find(tokens, &["::"]) {
            let mut symbols = tokens[cast..].iter().filter(|token| token.kind == Kind::Symbol);
            symbols.all(|symbol| symbol.is_any(TYPE_SYMBOLS)).then(|| &tokens[..cast])?
        } else {
            return Some(tokens);
        };
    }
    None
}

/// Returns the usual spelling of a value, or `None` if it has several.
fn normalize(text: &str) -> Option<String> {
    if let Ok(integer) = text.parse::<i128>() {
        return Some(integer.to_string());
    }
    let is_in_uuid = |byte: u8| byte.is_ascii_hexdigit() || byte == b'-';
    if text.len() == UUID_BYTES && text.bytes().all(is_in_uuid) {
        return Some(text.to_ascii_lowercase());
    }

    let is_numeric = text.starts_with(|first: char| first.is_ascii_digit() || first == '-');
    let is_time = match text.as_bytes() {
        [_, _, _, _, b'-', _, _, b'-', ..] => text.len() > DATE_BYTES,
        [_, _, b':', ..] | [_, b':', ..] => true,
        _ => false,
    };
    let is_keyword =
        ["null", "true", "false", "t", "f"].iter().any(|word| text.eq_ignore_ascii_case(word));
    let is_ambiguous = is_numeric && (is_time || text.parse::<f64>().is_ok())
        || is_keyword
        || text.starts_with(['{', '[']);
    (!is_ambiguous).then(|| text.to_owned())
}
