//! Assertions inside nodes: `always`, `sometimes` and `agree`.
//!
//! Built-in nodes report them as effects. Programs address them to the `timer` service, but they
//! are handled here and never posted, so adding an assertion does not change a run's hash.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;
use squall_node::{ActorId, Check};
use xxhash_rust::xxh3::xxh3_128;

use super::World;
use super::outputs::traced_cause;
use crate::host::{Finding, PrintedMessage};

/// Maximum number of keys that programs can `agree` on. Further keys are not
/// compared.
const KEYS_MAX: usize = 1 << 20;
/// Maximum number of `sometimes` names. Further names are ignored.
const SOMETIMES_NAMES_MAX: usize = 1_000;
/// Maximum number of characters of a name, key or value in a finding.
const DISPLAY_CHARS_MAX: usize = 120;
const ONE_NODE_HELP: &str = "check the trace for what the node did just before this";
const TWO_NODES_HELP: &str = "check the trace for what both nodes did just before this";

/// The first value that a program reported for each name and key, by their hash.
pub(super) type ReportedValues = BTreeMap<u128, ReportedValue>;

#[derive(Clone, Debug)]
pub(super) struct ReportedValue {
    node: ActorId,
    hash: u128,
    display_value: Box<str>,
}

/// An assertion from a program; see `docs/timer.md`.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum Assertion {
    Always { name: String, holds: bool },
    Sometimes { name: String, holds: bool },
    Agree { name: String, key: Value, value: Value },
}

impl World {
    /// Checks a program's message if it is an assertion, and returns whether it was one.
    pub(super) fn check_printed_assertion(&mut self, printed: &PrintedMessage) -> bool {
        if printed.dest != "timer" || !["always", "sometimes", "agree"].contains(&&*printed.name) {
            return false;
        }
        let (node, cause) = (printed.by, super::UNSOLICITED);
        match serde_json::from_slice(&printed.body) {
            Ok(Assertion::Always { holds: true, .. }) => {}
            Ok(Assertion::Always { name, .. }) => {
                self.record_assertion(node, (Check::Violated, &truncate_value(&name)), cause);
            }
            Ok(Assertion::Sometimes { name, holds }) => {
                let (name, check) =
                    (truncate_value(&name), if holds { Check::Met } else { Check::Named });
                if self.marks.len() < SOMETIMES_NAMES_MAX || self.marks.contains_key(&name) {
                    self.record_assertion(node, (check, &name), cause);
                }
            }
            Ok(Assertion::Agree { name, key, value }) => {
                self.check_program_agreement(node, &name, &key, &value);
            }
            Err(error) => {
                let what = format!("the assertion {} is malformed: {error}", printed.name);
                self.report_undeliverable(printed, what, "see the assertions in docs/timer.md");
            }
        }
        true
    }

    fn check_program_agreement(&mut self, node: ActorId, name: &str, key: &Value, value: &Value) {
        if self.twins.is_byzantine(node) {
            return;
        }
        // The keys of objects are sorted, so equal values have equal text.
        let (key, value) = (key.to_string(), value.to_string());
        let id = xxh3_128(format!("{name}\n{key}").as_bytes());
        let hash = xxh3_128(value.as_bytes());
        let Some(first) = self.claims.get(&id) else {
            if self.claims.len() < KEYS_MAX {
                self.claims.insert(
                    id,
                    ReportedValue { node, hash, display_value: truncate_value(&value).into() },
                );
            }
            return;
        };
        if first.hash != hash {
            let (name, key, value) =
                (truncate_value(name), truncate_value(&key), truncate_value(&value));
            let (one, other, known) =
                (self.actor_name(first.node), self.actor_name(node), &first.display_value);
            let what =
                format!("{name} differs for {key}: {one} reported {known}, and {other} {value}");
            self.report_failed_assertion(node, (&name, what, TWO_NODES_HELP), super::UNSOLICITED);
        }
    }

    pub(super) fn record_assertion(
        &mut self,
        actor: ActorId,
        (check, name): (Check, &str),
        cause: u64,
    ) {
        if check == Check::Violated {
            let what = format!("the node's own assertion failed: always {name}");
            self.report_failed_assertion(actor, (name, what, ONE_NODE_HELP), cause);
        } else {
            let times = u64::from(check != Check::Named);
            *self.marks.entry(name.to_owned()).or_insert(0) += times;
        }
    }

    /// Checks a built-in node's claim against the first value reported for the same name and key.
    pub(super) fn check_built_in_agreement(
        &mut self,
        id: ActorId,
        (name, key): (&'static str, u64),
        value: u64,
        cause: u64,
    ) {
        if self.twins.is_byzantine(id) {
            return;
        }
        let (known, first) = *self.first_claims.entry((key, name)).or_insert((value, id));
        if known == value {
            return;
        }
        let first = self.actor_name(first);
        let what = format!("{name} differs for {key}: {first} reported a different value");
        self.report_failed_assertion(id, (name, what, TWO_NODES_HELP), cause);
    }

    /// Records a finding for a violated assertion of a node.
    fn report_failed_assertion(
        &mut self,
        id: ActorId,
        (name, what, help): (&str, String, &str),
        cause: u64,
    ) {
        let finding = Finding {
            code: "always",
            node: self.actor_name(id).to_owned(),
            line_no: None,
            column: None,
            raw: name.to_owned(),
            what,
            help: help.to_owned(),
        };
        self.record_finding(id, finding, traced_cause(cause));
    }
}

fn truncate_value(text: &str) -> String {
    match text.char_indices().nth(DISPLAY_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
