//! Reads the `commands` table, in which a cluster file defines its own faults.

use squall_collections::SortedMap;
use squall_config::{Entry, Error};

use super::{ClientChoice, Script};

/// A fault that consists of commands, such as a membership change.
#[derive(Debug)]
pub(crate) struct FaultCommand {
    pub(crate) begin: Script,
    pub(crate) end: Option<Script>,
    /// Whether the client sends the commands to the servers. Otherwise, a shell runs them.
    pub(crate) is_sent: bool,
    /// Whether the node is killed before `begin`, and started again after `end`.
    pub(crate) restarts: bool,
    /// Whether the node leaves the cluster for good.
    pub(crate) removes: bool,
}

pub(super) fn parse_fault_commands(
    settings: &Entry,
    client: &ClientChoice,
) -> Result<SortedMap<String, FaultCommand>, Error> {
    let all = settings.get("commands").map(Entry::table).transpose()?.unwrap_or_default();
    let command = |entry: &Entry| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        if entry.key.is_empty() || !entry.key.chars().all(is_allowed) {
            return Err(entry.error("a command's name has only letters, digits, - and _"));
        } else if !entry.is_table() {
            let text = "a command is a table, such as [commands.replace] with begin and end";
            return Err(entry.error(text));
        }
        entry.check_known_keys(&["begin", "end", "send", "send_at_end", "restart", "remove"])?;
        let is_sent = entry.get("send").or(entry.get("send_at_end")).is_some();
        let (begin, end) = if is_sent { sent_halves(entry, client) } else { shell_halves(entry) }?;
        let restarts = entry.get("restart").map_or(Ok(false), Entry::flag)?;
        let removes = entry.get("remove").map_or(Ok(false), Entry::flag)?;
        Ok((entry.key.clone(), FaultCommand { begin, end, is_sent, restarts, removes }))
    };
    all.iter().map(command).collect()
}

fn shell_halves(entry: &Entry) -> Result<(Script, Option<Script>), Error> {
    let begin = Script::from_entry(entry.require("begin", "\"./remove-member {name}\"")?)?;
    Ok((begin, entry.get("end").map(Script::from_entry).transpose()?))
}

fn sent_halves(entry: &Entry, client: &ClientChoice) -> Result<(Script, Option<Script>), Error> {
    if let Some(shell) = entry.get("begin").or(entry.get("end")) {
        return Err(shell.error("a command has either begin and end, or send and send_at_end"));
    }
    let send = entry.require("send", "\"REMOVEMEMBER a {name}\"")?;
    if !matches!(client, ClientChoice::BuiltIn(protocol) if protocol.can_send_commands()) {
        return Err(send.error("send needs the database client; use begin to run a shell command"));
    }

    let parse = |half: &Entry| {
        let script = Script::from_entry(half)?;
        if script.text.trim().is_empty() {
            return Err(half.error("the command is empty"));
        }
        Ok(script)
    };
    Ok((parse(send)?, entry.get("send_at_end").map(parse).transpose()?))
}
