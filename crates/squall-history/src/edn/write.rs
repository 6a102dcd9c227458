//! Formats a [`Value`] as EDN, either on one line or pretty-printed.

use squall_collections::sort;

use super::literals::is_tag_entry;
use crate::json::{push_display, push_integer};
use crate::lookalikes::non_ascii_space_len;
use crate::value::Value;

/// Target line width of the pretty printer.
const LINE_WIDTH: usize = 80;

impl Value {
    /// Formats the value as EDN on one line, like Clojure's `pr`. Sets are sorted.
    #[must_use]
    pub fn to_edn(&self) -> String {
        let mut out = String::new();
        self.write_edn(&mut out);
        out
    }

    /// Appends the output of [`Value::to_edn`] to `out`.
    pub(crate) fn write_edn(&self, out: &mut String) {
        match self {
            Self::Nil => out.push_str("nil"),
            Self::Bool(bool) => push_display(out, bool),
            Self::Int(int) => push_integer(out, *int),
            Self::Number(number) => {
                out.push_str(number.as_str());
                if number.is_integer() {
                    out.push('N');
                }
            }
            Self::Str(text) => write_string(text, out),
            Self::Keyword(name) => write_name(name, out),
            Self::Symbol(name) => out.push_str(name),
            Self::List(items) => write_items("[", items.iter(), "]", out),
            Self::Set(items) => write_items("#{", sorted_refs(items).into_iter(), "}", out),
            Self::Map(pairs) => {
                let pairs = write_map_start(pairs, out);
                for (i, (key, value)) in pairs.iter().enumerate() {
                    if i > 0 {
                        out.push_str(", ");
                    }
                    key.write_edn(out);
                    out.push(' ');
                    value.write_edn(out);
                }
                out.push('}');
            }
        }
    }

    /// Pretty-prints the value as EDN, without a trailing newline. A collection that does not fit
    /// in 80 columns gets one aligned element per line.
    #[must_use]
    pub fn to_edn_pretty(&self) -> String {
        let mut out = String::new();
        write_pretty(self, 0, 0, &mut out);
        out
    }
}

/// Writes `value` starting at column `indent`. `closing` is the number of closing brackets that
/// will follow on its last line.
fn write_pretty(value: &Value, indent: usize, closing: usize, out: &mut String) {
    let line = value.to_edn();
    if indent + line.chars().count() + closing <= LINE_WIDTH {
        out.push_str(&line);
        return;
    }
    match value {
        Value::List(items) => {
            let items: Vec<&Value> = items.iter().collect();
            write_pretty_items("[", &items, "]", (indent, closing), out);
        }
        Value::Set(items) => {
            write_pretty_items("#{", &sorted_refs(items), "}", (indent, closing), out);
        }
        Value::Map(pairs) => {
            let before = out.len();
            let pairs = write_map_start(pairs, out);
            let indent = indent + out.len() - before - 1;
            for (i, (key, value)) in pairs.iter().enumerate() {
                if i > 0 {
                    write_newline(",", indent + 1, out);
                }
                let key = key.to_edn();
                out.push_str(&key);
                let rest = if i + 1 == pairs.len() { closing + 1 } else { 1 };
                let after_key = indent + 2 + key.chars().count();
                if needs_own_line(value, after_key, rest) {
                    write_newline("", indent + 2, out);
                    write_pretty(value, indent + 2, rest, out);
                } else {
                    out.push(' ');
                    write_pretty(value, after_key, rest, out);
                }
            }
            out.push('}');
        }
        _ => out.push_str(&line),
    }
}

/// Writes a map's tags and opening bracket. Returns the remaining pairs.
fn write_map_start<'p>(pairs: &'p [(Value, Value)], out: &mut String) -> &'p [(Value, Value)] {
    let tags_count = pairs.iter().take_while(|pair| is_tag_entry(pair)).count();
    let (tags, rest) = pairs.split_at(tags_count);
    for (at, (tag, _)) in tags.iter().enumerate() {
        if at > 0 {
            out.push(' ');
        }
        out.push_str(tag.as_text().unwrap_or_default());
    }
    out.push('{');
    rest
}

/// Returns whether `value` is a collection that is too long to follow its key on the same line.
fn needs_own_line(value: &Value, column: usize, closing: usize) -> bool {
    let is_collection = matches!(value, Value::List(_) | Value::Set(_) | Value::Map(_));
    is_collection && column + value.to_edn().chars().count() + closing > LINE_WIDTH
}

fn write_pretty_items(
    open: &str,
    items: &[&Value],
    close: &str,
    (indent, closing): (usize, usize),
    out: &mut String,
) {
    out.push_str(open);
    let indent = indent + open.len();
    for (i, item) in items.iter().enumerate() {
        if i > 0 {
            write_newline("", indent, out);
        }
        let closing = if i + 1 == items.len() { closing + 1 } else { 0 };
        write_pretty(item, indent, closing, out);
    }
    out.push_str(close);
}

fn write_newline(before: &str, indent: usize, out: &mut String) {
    out.push_str(before);
    out.push('\n');
    out.extend(std::iter::repeat_n(' ', indent));
}

fn write_items<'v>(
    open: &str,
    items: impl Iterator<Item = &'v Value>,
    close: &str,
    out: &mut String,
) {
    out.push_str(open);
    for (i, item) in items.enumerate() {
        if i > 0 {
            out.push(' ');
        }
        item.write_edn(out);
    }
    out.push_str(close);
}

fn sorted_refs(items: &[Value]) -> Vec<&Value> {
    let mut items: Vec<&Value> = items.iter().collect();
    sort::ascending(&mut items);
    items
}

fn write_string(text: &str, out: &mut String) {
    out.push('"');
    let mut rest = text;
    while let Some(at) = rest.bytes().position(|b| b < b' ' || b == b'"' || b == b'\\') {
        out.push_str(&rest[..at]);
        match rest.as_bytes()[at] {
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            b'\n' => out.push_str("\\n"),
            b'\r' => out.push_str("\\r"),
            b'\t' => out.push_str("\\t"),
            other => push_display(out, format_args!("\\u{other:04x}")),
        }
        rest = &rest[at + 1..];
    }
    out.push_str(rest);
    out.push('"');
}

/// Appends a name as a keyword, or as a string if it is not a valid keyword.
pub(crate) fn write_name(name: &str, out: &mut String) {
    if is_keyword_name(name) {
        out.push(':');
        out.push_str(name);
    } else {
        write_string(name, out);
    }
}

/// Returns whether `name` can be written as a keyword and parsed back.
pub(crate) fn is_keyword_name(name: &str) -> bool {
    let has_odd_space = || {
        !name.is_ascii()
            && name
                .char_indices()
                .any(|(at, _)| non_ascii_space_len(&name.as_bytes()[at..]).is_some())
    };
    !name.is_empty()
        && !name.starts_with(':')
        && name.bytes().all(super::read::is_symbol_byte)
        && !has_odd_space()
}
