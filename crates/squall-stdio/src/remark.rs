//! Diagnostic output on stderr.

use squall_node::{View, quoted};

/// Formats a node's note as a line: `{"note":"elected","term":4}`.
pub(crate) fn note(name: &str, fields: &View) -> String {
    let mut line = format!("{{\"note\":{}", quoted(name));
    if fields.names().next().is_some() {
        line.push(',');
        fields.write_json(&mut line);
    }
    line.push('}');
    line
}
