//! Reads the `commands` table, in which a cluster file defines its own faults.

use std::collections::BTreeMap;

use squall_config::{Entry, Error};

use super::Script;

/// A fault that consists of shell commands, such as a membership change.
#[derive(Debug)]
pub(crate) struct FaultCommand {
    pub(crate) begin: Script,
    pub(crate) end: Option<Script>,
    /// Whether the node is killed before `begin`, and started again after `end`.
    pub(crate) restarts: bool,
    /// Whether the node leaves the cluster for good.
    pub(crate) removes: bool,
}

pub(super) fn parse_fault_commands(
    settings: &Entry,
) -> Result<BTreeMap<String, FaultCommand>, Error> {
    let all = settings.get("commands").map(Entry::table).transpose()?.unwrap_or_default();
    let command = |entry: &Entry| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        if entry.key.is_empty() || !entry.key.chars().all(is_allowed) {
            return Err(entry.error("a command's name has only letters, digits, - and _"));
        } else if !entry.is_table() {
            let text = "a command is a table, such as [commands.replace] with begin and end";
            return Err(entry.error(text));
        }
        entry.check_known_keys(&["begin", "end", "restart", "remove"])?;
        let begin = Script::from_entry(entry.require("begin", "\"./remove-member {name}\"")?)?;
        let end = entry.get("end").map(Script::from_entry).transpose()?;
        let restarts = entry.get("restart").map_or(Ok(false), Entry::flag)?;
        let removes = entry.get("remove").map_or(Ok(false), Entry::flag)?;
        Ok((entry.key.clone(), FaultCommand { begin, end, restarts, removes }))
    };
    all.iter().map(command).collect()
}
