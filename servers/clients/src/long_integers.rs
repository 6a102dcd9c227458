//! Keeps the integers in responses that do not fit in 64 bits.
//!
//! `serde_json` would round them to floats. They become strings of digits instead, which pass
//! unchanged through workloads, histories and checks. When such a string goes back to the server in
//! JSON, it loses its quotes again.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde_json::Value;
use squall_node::Refusal;

use crate::indeterminate_error;

/// Maximum total length of the distinct integers. A response beyond it has an unknown outcome.
const DIGITS_MAX: usize = 32 << 20;

/// The long integers that a server has sent as JSON numbers.
#[derive(Debug, Default)]
pub(crate) struct LongIntegers(Mutex<Seen>);

#[derive(Debug, Default)]
struct Seen {
    integers: HashSet<String>,
    /// Their total length.
    digits: usize,
}

impl LongIntegers {
    /// Parses a response, and remembers its long integers. Returns `None` if it is not JSON.
    pub(crate) fn parse(&self, bytes: &[u8]) -> Result<Option<Value>, Refusal> {
        let Ok(json) = str::from_utf8(bytes) else { return Ok(None) };
        let ranges = find_long_integers(json);
        if ranges.is_empty() {
            return Ok(serde_json::from_str(json).ok());
        }

        let mut quoted = String::new();
        let mut copied = 0;
        for range in &ranges {
            quoted.extend([&json[copied..range.start], "\"", &json[range.clone()], "\""]);
            copied = range.end;
        }
        quoted.push_str(&json[copied..]);
        let Ok(value) = serde_json::from_str::<Value>(&quoted) else { return Ok(None) };

        for range in ranges {
            self.remember(&json[range])?;
        }
        Ok(Some(value))
    }

    /// Formats a value as JSON, in which the remembered integers are numbers.
    pub(crate) fn format(&self, value: &Value) -> String {
        match value {
            Value::String(text) if self.seen().integers.contains(text) => text.clone(),
            Value::Array(items) => {
                let items = Vec::from_iter(items.iter().map(|item| self.format(item)));
                format!("[{}]", items.join(","))
            }
            Value::Object(fields) => {
                let mut pairs = Vec::new();
                for (name, field) in fields {
                    pairs.push(format!("{}:{}", Value::from(name.as_str()), self.format(field)));
                }
                format!("{{{}}}", pairs.join(","))
            }
            other => other.to_string(),
        }
    }

    fn remember(&self, integer: &str) -> Result<(), Refusal> {
        let mut seen = self.seen();
        if seen.integers.contains(integer) {
            return Ok(());
        }
        if seen.digits + integer.len() > DIGITS_MAX {
            return Err(indeterminate_error(format!(
                "the responses' integers of more than 64 bits exceed squall's limit of {} MiB",
                DIGITS_MAX >> 20
            )));
        }
        seen.digits += integer.len();
        seen.integers.insert(integer.to_owned());
        Ok(())
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the positions of the long integers outside the strings of a JSON text.
fn find_long_integers(json: &str) -> Vec<Range<usize>> {
    let bytes = json.as_bytes();
    let is_in_number = |byte: &u8| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E');
    let mut ranges = Vec::new();
    let mut is_in_string = false;
    let mut position = 0;
    while position < bytes.len() {
        let start = position;
        position += 1;
        match bytes[start] {
            b'"' => is_in_string = !is_in_string,
            // An escaped quote does not end the string.
            b'\\' => position += 1,
            b'-' | b'0'..=b'9' if !is_in_string => {
                while bytes.get(position).is_some_and(is_in_number) {
                    position += 1;
                }
                if is_long_integer(&json[start..position]) {
                    ranges.push(start..position);
                }
            }
            _ => {}
        }
    }
    ranges
}

fn is_long_integer(number: &str) -> bool {
    // JSON does not allow leading zeros.
    let digits = number.strip_prefix('-').unwrap_or(number);
    let is_integer = digits.starts_with(|first: char| first != '0')
        && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_integer && number.parse::<i64>().is_err() && number.parse::<u64>().is_err()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_integers_beyond_64_bits_become_strings_and_return_as_numbers() {
        let integers = LongIntegers::default();
        let long =
            r#"{"a":[18446744073709551616,-9223372036854775809],"b":"\" 18446744073709551617"}"#;
        let value = integers.parse(long.as_bytes()).unwrap().unwrap();
        assert_eq!(value["a"], json!(["18446744073709551616", "-9223372036854775809"]));
        assert_eq!(integers.format(&value), long);
        assert_eq!(integers.format(&json!("18446744073709551617")), "\"18446744073709551617\"");

        let others = b"[18446744073709551615, -9223372036854775808, 0.18446744073709551616, 1e30]";
        assert_eq!(integers.parse(others).unwrap(), serde_json::from_slice::<Value>(others).ok());
        assert!(integers.parse(b"order 18446744073709551616").unwrap().is_none());
    }
}
