//! Groups the failing runs of a hunt on servers by their findings.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_terminal::out::{escape_for_display, pluralize, shell_quote};
use squall_workbench::server_hunt::{ServerHunt, ServerRun};

use super::finding::SavedFinding;
use super::report::{write_command_row, write_row};

/// Further distinct findings are only counted, because each costs time to shrink.
const FINDINGS_MAX: usize = 10;

/// The number of runs with each finding.
#[derive(Default)]
pub(crate) struct FindingCounts {
    /// The signature of each finding that is kept.
    distinct: Vec<(String, u64)>,
    unlisted: u64,
    /// Each entry of the file's `accept`.
    pub(crate) accepted: BTreeMap<String, u64>,
    is_listed: bool,
}

#[cfg_attr(target_family = "wasm", allow(dead_code, reason = "a browser runs no servers"))]
impl FindingCounts {
    pub(crate) fn new(hunt: &ServerHunt) -> Self {
        let accepted = hunt.accepted.iter().map(|text| (text.clone(), 0)).collect();
        Self { accepted, is_listed: hunt.keeps_going, ..Self::default() }
    }

    /// Counts a failing run. Returns whether it is the first with its finding, and must be kept.
    pub(crate) fn add(&mut self, hunt: &ServerHunt, run: &ServerRun) -> bool {
        if let Some(text) = hunt.find_acceptance(run) {
            *self.accepted.entry(text.to_owned()).or_default() += 1;
            return false;
        }

        let signature = if self.is_listed { hunt.signature(run) } else { String::new() };
        if let Some((_, count)) = self.distinct.iter_mut().find(|(known, _)| *known == signature) {
            *count += 1;
        } else if self.distinct.len() < FINDINGS_MAX {
            self.distinct.push((signature, 1));
            return true;
        } else {
            self.unlisted += 1;
        }
        false
    }

    /// Forgets the finding at a position, which could not be repeated.
    pub(crate) fn remove(&mut self, index: usize) {
        self.distinct.remove(index);
    }

    pub(super) fn to_json(
        &self,
        findings: &[&SavedFinding],
        accepted: &BTreeMap<&str, u64>,
    ) -> Value {
        let listed = findings.iter().zip(&self.distinct).map(|(finding, (_, count))| {
            json!({ "why": finding.checked.explain_verdict(), "run": finding.dir, "count": count })
        });
        let distinct = Value::from_iter(listed);
        json!({ "distinct": distinct, "unlisted": self.unlisted, "accepted": accepted })
    }

    pub(super) fn write_rows(&self, findings: &[&SavedFinding], out: &mut String) {
        let listed = findings.iter().zip(&self.distinct).filter(|_| self.is_listed);
        for (number, (finding, (_, count))) in (1..).zip(listed) {
            let why = finding.checked.explain_verdict().unwrap_or_default();
            let text = format!("{}: {}", pluralize(*count, "run"), escape_for_display(&why));
            write_row(&format!("finding {number}"), &text, out);
            let dir = finding.dir.to_string_lossy();
            write_command_row("", &format!("squall replay {}", shell_quote(&dir)), out);
        }
        if self.unlisted > 0 {
            write_row("", &format!("{} had other findings", pluralize(self.unlisted, "run")), out);
        }
        if self.is_listed && !findings.is_empty() {
            let text = "list a part of a finding's text under accept in the cluster file";
            write_row("to accept", text, out);
        }
    }
}
