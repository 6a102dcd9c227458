//! Writes the tables of a draft as TOML.

use serde_json::Value;

use super::Table;

/// Formats a table under its header. A list of tables gets a line for each.
pub(super) fn format_table(header: &str, table: &Table) -> String {
    let mut text = format!("[{header}]\n");
    for (key, value) in table {
        let value = match value.as_array() {
            Some(steps) if header == "browser" => {
                let lines = steps.iter().map(|step| format!("  {},\n", format_value(step)));
                format!("[\n{}]", String::from_iter(lines))
            }
            _ => format_value(value),
        };
        text.push_str(&format!("{} = {value}\n", format_key(key)));
    }
    text
}

fn format_value(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let pairs = fields
                .iter()
                .map(|(key, value)| format!("{} = {}", format_key(key), format_value(value)));
            match Vec::from_iter(pairs).join(", ") {
                pairs if pairs.is_empty() => "{}".to_owned(),
                pairs => format!("{{ {pairs} }}"),
            }
        }
        Value::Array(items) => {
            format!("[{}]", Vec::from_iter(items.iter().map(format_value)).join(", "))
        }
        Value::Null => unreachable!("TOML has no null, so a body with one is drafted as text"),
        // JSON's escapes are valid in TOML, which also requires one for DEL.
        scalar => scalar.to_string().replace('\u{7f}', r"\u007f"),
    }
}

fn format_key(key: &str) -> String {
    let is_bare = key.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    if is_bare && !key.is_empty() { key.to_owned() } else { format_value(&key.into()) }
}
