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

/// TOML has no null, so such a value is left out.
fn format_value(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let present = fields.iter().filter(|(_, value)| !value.is_null());
            let pairs = present
                .map(|(key, value)| format!("{} = {}", format_key(key), format_value(value)));
            match Vec::from_iter(pairs).join(", ") {
                pairs if pairs.is_empty() => "{}".to_owned(),
                pairs => format!("{{ {pairs} }}"),
            }
        }
        Value::Array(items) => {
            let present = items.iter().filter(|item| !item.is_null());
            format!("[{}]", Vec::from_iter(present.map(format_value)).join(", "))
        }
        // JSON's escapes are valid in TOML, which also requires one for DEL.
        scalar => scalar.to_string().replace('\u{7f}', r"\u007f"),
    }
}

fn format_key(key: &str) -> String {
    let is_bare = key.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    if is_bare && !key.is_empty() { key.to_owned() } else { format_value(&key.into()) }
}
