//! A short summary of the cluster's status for the terminal.

use std::fmt::Write;

use serde_json::Value;

use super::cluster::{Cluster, Member};
use squall_terminal::out::format_thousands;

impl Cluster {
    /// Returns one line per member, one for the cut links and one for the load. `things` names the
    /// load's operations, such as "writes".
    pub(super) fn summary(&self, things: &str) -> String {
        let width = self.names.iter().map(String::len).max().unwrap_or(0);
        let lines = self
            .members
            .iter()
            .map(|member| format!("{:width$}  {}\n", member.launch.name, describe_state(member)));
        let mut text: String = lines.collect();
        let cut = self.cut_link_names();
        if !cut.is_empty() {
            writeln!(text, "cut: {}", cut.join(", ")).expect("writing to a string cannot fail");
        }
        let names = ["acknowledged", "refused", "unknown", "lost"];
        let counts = names.map(|name| self.verdict["counts"][name].as_u64().unwrap_or(0));
        if counts.iter().any(|count| *count > 0) {
            let counts = names.iter().zip(counts);
            let counts = counts.map(|(name, count)| format!("{} {name}", format_thousands(count)));
            let counts = counts.collect::<Vec<_>>().join(", ");
            writeln!(text, "background {things}: {counts}")
                .expect("writing to a string cannot fail");
        }
        text
    }
}

fn describe_state(member: &Member) -> String {
    let Some(is_paused) = member.is_paused() else { return "not running".to_owned() };
    if is_paused {
        return "paused".to_owned();
    }
    let Some(node) = member.node_view() else { return "starting".to_owned() };
    let text = |name: &str| node.get(name).and_then(Value::as_str).unwrap_or_default();
    let number = |name: &str| format_thousands(node.get(name).and_then(Value::as_u64).unwrap_or(0));
    if let Some(led) = node.get("leads").and_then(Value::as_str) {
        return format!("leads {led} groups");
    }
    if !node.is_empty() && !node.contains_key("role") {
        let field = |(name, value): (&String, &Value)| match value.as_str() {
            Some(text) => format!("{name} {text}"),
            None => format!("{name} {value}"),
        };
        return node.iter().map(field).collect::<Vec<_>>().join(", ");
    }
    let (last, commit) = (number("last"), number("commit"));
    let role = match text("role") {
        "" => "starting",
        role => role,
    };
    format!("{role:9}  term {}  log {last}, committed {commit}", number("term"))
}
