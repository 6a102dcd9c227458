//! Diagnostic output on stderr.

use squall_node::{View, to_json_string};

/// Formats a node's note as a line: `{"note":"elected","term":4}`.
pub(crate) fn format_note(name: &str, fields: &View) -> String {
    let mut line = format!("{{\"note\":{}", to_json_string(name));
    if fields.names().next().is_some() {
        line.push(',');
        fields.write_json(&mut line);
    }
    line.push('}');
    line
}
