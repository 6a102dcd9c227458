//! Reads unquoted scalars and command lines as Compose does.

use serde_json::Value;

/// Go prints a number without an exponent if that exponent is in this range.
const DECIMAL_EXPONENTS: std::ops::Range<i32> = -4..6;

/// Returns the value of an unquoted scalar. Compose parses numbers and dates, and prints them
/// again, so `VERSION: 1.10` sets a variable to `1.1`, and `UMASK: 022` to `18`.
pub(crate) fn resolve_plain_scalar(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => return Value::Null,
        "true" | "True" | "TRUE" => return true.into(),
        "false" | "False" | "FALSE" => return false.into(),
        _ if text == "-0" || text.starts_with('_') => return text.into(),
        _ => {}
    }

    let digits = text.replace('_', "").to_lowercase();
    parse_integer(&digits).unwrap_or_else(|| {
        let printed = reprint_float(&digits).or_else(|| reprint_date(text));
        printed.as_deref().unwrap_or(text).into()
    })
}

fn parse_integer(text: &str) -> Option<Value> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (radix, digits) = match unsigned.split_at_checked(2) {
        Some(("0x", digits)) => (16, digits),
        Some(("0o", digits)) => (8, digits),
        Some(("0b", digits)) => (2, digits),
        _ if unsigned.starts_with('0') => (8, unsigned),
        _ => (10, unsigned),
    };

    let magnitude = u64::from_str_radix(digits, radix).ok()?;
    match text.starts_with('-') {
        _ if digits.starts_with('+') => None,
        true => 0_i64.checked_sub_unsigned(magnitude).map(Value::from),
        false => Some(magnitude.into()),
    }
}

fn reprint_float(text: &str) -> Option<String> {
    let number = text.parse::<f64>().ok()?;
    let scientific = format!("{number:e}");
    // Infinity and NaN have no exponent, and remain text.
    let (mantissa, exponent) = scientific.split_once('e')?;
    Some(match exponent.parse().ok()? {
        exponent if DECIMAL_EXPONENTS.contains(&exponent) => number.to_string(),
        exponent => format!("{mantissa}e{exponent:+03}"),
    })
}

/// Handles dates, and times in UTC to the second.
fn reprint_date(text: &str) -> Option<String> {
    let time = match &*text.replace(|it: char| it.is_ascii_digit(), "0") {
        "0000-00-00" => "00:00:00",
        "0000-00-00T00:00:00Z" | "0000-00-00 00:00:00" => &text[11..19],
        _ => return None,
    };
    let is_date = ("01"..="12").contains(&&text[5..7]) && ("01"..="31").contains(&&text[8..10]);
    is_date.then(|| format!("{} {time} +0000 UTC", &text[..10]))
}

/// Splits a command into words, and also returns the rest that Compose drops. Returns `None` if a
/// quote or a parenthesis is unbalanced.
///
/// A library for shell syntax does not fit: here, a backslash escapes any character even in double
/// quotes, `\n` is a newline, and the command ends at the first operator.
pub(crate) fn split_command(text: &str) -> Option<(Vec<String>, &str)> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut closer = None;
    let mut dropped = "";

    let mut chars = text.char_indices();
    while let Some((at, next)) = chars.next() {
        match (closer, next) {
            (None, ' ' | '\t' | '\r' | '\n') => words.extend(word.take()),
            (None, ';' | '&' | '|' | '<' | '>') => {
                // The 2 in `2>` belongs to the operator.
                word.take_if(|it| next == '>' && it.starts_with(|it: char| it.is_ascii_digit()));
                dropped = &text[at..];
                break;
            }
            (None, '"' | '\'') => closer = Some(next),
            (Some('"'), '"') | (Some('\''), '\'') => {
                word.get_or_insert_default();
                closer = None;
            }
            (_, '\\') if closer != Some('\'') => {
                word.get_or_insert_default().push(match chars.next()?.1 {
                    'n' => '\n',
                    't' => '\t',
                    other => other,
                });
            }
            _ => {
                // A command substitution is not run, but stays one word.
                closer = match (closer, next) {
                    (None, '`') => Some('`'),
                    (None, '(') if text[..at].ends_with('$') => Some(')'),
                    (None, '(' | ')') | (Some(')'), '(') => return None,
                    _ => closer.filter(|closer| *closer != next),
                };
                word.get_or_insert_default().push(next);
            }
        }
    }

    words.extend(word);
    closer.is_none().then_some((words, dropped))
}
