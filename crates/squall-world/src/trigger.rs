//! Triggers, which start a fault on an event instead of at a fixed time.
//!
//! A trigger identifies its event by a count and by the names of actors, messages, notes and files.
//! It never uses event numbers, which shift whenever a run changes.

use serde::{Deserialize, Serialize};

use crate::plan::check_actor_name;

/// The condition that starts a fault: the n-th occurrence of an event after the start of the main
/// phase.
///
/// Exactly one of the first six fields selects the kind of event. The remaining fields narrow the
/// match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Trigger {
    /// A message with this name is sent, whether or not it arrives.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent: Option<String>,
    /// A message with this name is delivered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub received: Option<String>,
    /// A node emits a note with this name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// A built-in node writes to the file with this name. With [`Trigger::ANY_FILE`], any node's
    /// write to any file matches.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub write: Option<String>,
    /// This built-in node starts a sync.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync_start: Option<String>,
    /// This built-in node completes a sync.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync_end: Option<String>,
    /// Matches only messages from this sender.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Matches only messages to this recipient.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Matches only notes and writes by this node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The match that fires the trigger, counting from 1. Defaults to the first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nth: Option<u64>,
}

/// An event that a trigger can match.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TriggerEvent<'a> {
    Sent { name: &'a str, from: &'a str, to: &'a str },
    Received { name: &'a str, from: &'a str, to: &'a str },
    Note { name: &'a str, node: &'a str },
    Write { file: &'a str, node: &'a str },
    SyncStart { node: &'a str },
    SyncEnd { node: &'a str },
}

impl Trigger {
    /// The value of `write` that matches every file.
    pub const ANY_FILE: &'static str = "*";

    /// Returns `true` if the event matches this trigger, ignoring `nth`.
    pub(crate) fn matches(&self, happening: TriggerEvent<'_>) -> bool {
        let is = |wanted: &Option<String>, found: &str| wanted.as_deref() == Some(found);
        let may_be = |wanted: &Option<String>, found: &str| wanted.is_none() || is(wanted, found);
        match happening {
            TriggerEvent::Sent { name, from, to } => {
                is(&self.sent, name) && may_be(&self.from, from) && may_be(&self.to, to)
            }
            TriggerEvent::Received { name, from, to } => {
                is(&self.received, name) && may_be(&self.from, from) && may_be(&self.to, to)
            }
            TriggerEvent::Note { name, node } => is(&self.note, name) && may_be(&self.node, node),
            TriggerEvent::Write { file, node } => {
                (is(&self.write, file) || is(&self.write, Self::ANY_FILE))
                    && may_be(&self.node, node)
            }
            TriggerEvent::SyncStart { node } => is(&self.sync_start, node),
            TriggerEvent::SyncEnd { node } => is(&self.sync_end, node),
        }
    }

    /// Checks that the trigger is valid and can match.
    pub(crate) fn check(&self, nodes: &[String]) -> Result<(), String> {
        let messages = [("sent", &self.sent), ("received", &self.received)];
        let marks = [("note", &self.note), ("write", &self.write)];
        let syncs = [("sync_start", &self.sync_start), ("sync_end", &self.sync_end)];
        let all = messages.iter().chain(&marks).chain(&syncs);
        let kinds: Vec<_> = all.filter(|(_, name)| name.is_some()).map(|(what, _)| *what).collect();
        let [what] = kinds[..] else {
            let got =
                if kinds.is_empty() { "none of them".to_owned() } else { kinds.join(" and ") };
            return Err(format!(
                "\"when\" needs exactly one of sent, received, note, write, sync_start and \
                 sync_end, but has {got}"
            ));
        };
        let is_message = messages.iter().any(|(known, _)| *known == what);
        let is_sync = syncs.iter().any(|(known, _)| *known == what);
        for (key, name) in [("from", &self.from), ("to", &self.to)] {
            let Some(name) = name else { continue };
            if !is_message {
                return Err(format!("{key:?} applies only to messages, not to {what:?}"));
            }
            check_actor_name(name, nodes)?;
        }
        if self.node.is_some() && (is_message || is_sync) {
            return Err(format!("\"node\" applies only to notes and writes, not to {what:?}"));
        }
        let of_node = [&self.node, &self.sync_start, &self.sync_end];
        for name in of_node.into_iter().flatten() {
            if !nodes.contains(name) {
                return Err(format!("there is no node {name}"));
            }
        }
        match self.nth {
            Some(0) => Err("\"nth\" counts from 1".to_owned()),
            Some(_) | None => Ok(()),
        }
    }
}
