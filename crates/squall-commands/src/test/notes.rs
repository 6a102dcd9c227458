//! The notes in the report of one run, on what it did and did not test. Each is a harmless
//! [`Observation`].

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_history::wrap_text;
use squall_terminal::out::{COLUMNS, Painter, escape_for_display, format_thousands, pluralize};
use squall_workbench::{
    CheckedRun, Consequence, Observation, RunVerdict, explain_idle_fault, fault_name, metric_value,
    workloads,
};
use squall_world::faults::FaultAction;
use squall_world::real::{RESTARTS, SKIPPED_TESTS, STALL_MS, is_reserved_mark};
use squall_world::{ClockKind, End, Plan, node_id};

use super::report::MARGIN;

/// Many servers take this long to declare a peer dead by default, in µs.
const TYPICAL_TIMEOUT_US: u64 = 10_000_000;

struct Note {
    kind: Observation,
    /// The name of its row. Without one, it continues the row `faults`.
    label: &'static str,
    text: String,
}

#[derive(Default)]
pub(super) struct Notes(Vec<Note>);

impl Notes {
    pub(super) fn of_run(plan: &Plan, checked: &CheckedRun) -> Self {
        let mut notes = Self::default();
        match plan.has_servers() {
            true => notes.add_server_faults(plan, checked),
            false => notes.add_node_faults(plan, checked),
        }
        for unmet in &checked.unmet {
            notes.add(Observation::UnmetTrigger, "", unmet.clone());
        }
        notes.add_omitted_requests(plan);
        if plan.has_servers() {
            notes.add_server_events(checked);
        }

        // The goals of built-in nodes include features that a workload never uses.
        let goals = checked.goals.iter().filter(|_| plan.has_program());
        let goals = goals.filter(|(name, _)| !plan.has_servers() || !is_reserved_mark(name));
        for (name, _) in goals.filter(|(_, count)| **count == 0) {
            notes.add(Observation::NeverTrue, "never true", format!("sometimes {name}"));
        }
        notes
    }

    /// Passes each row's name and text to `row`.
    pub(super) fn write_rows(&self, paint: Painter, row: &mut dyn FnMut(&str, &str)) {
        for Note { label, text, .. } in &self.0 {
            let mark = if label.is_empty() { paint.warning("? ") } else { String::new() };
            let indent = MARGIN + if label.is_empty() { 2 } else { 0 };
            let lines = wrap_text(&escape_for_display(text), COLUMNS - indent, "");
            row(label, &format!("{mark}{}", lines.join(&format!("\n{:indent$}", ""))));
        }
    }

    /// Returns the list `observations` of `--json` output, which begins with the run's findings.
    pub(super) fn to_json(&self, checked: &CheckedRun) -> Value {
        let findings = checked.observations.iter().cloned();
        let notes = self.0.iter().map(|note| (note.kind, note.text.clone()));
        let to_json = |(kind, text): (Observation, String)| {
            let consequence = kind.consequence().name();
            json!({ "kind": kind.name(), "consequence": consequence, "text": text })
        };
        findings.chain(notes).map(to_json).collect()
    }

    fn add(&mut self, kind: Observation, label: &'static str, text: String) {
        assert_eq!(kind.consequence(), Consequence::Harmless, "a note follows the verdict");
        self.0.push(Note { kind, label, text });
    }

    fn add_node_faults(&mut self, plan: &Plan, checked: &CheckedRun) {
        // In virtual time, a plain kill of a program comes only after a whole step.
        let is_simulated_program = plan.clock == ClockKind::Virtual && plan.has_program();
        let has_only_plain_kills = checked.faults.contains_key("kill")
            && !plan.faults().any(|fault| fault.needs_file_hooks());
        if checked.verdict == RunVerdict::Held && is_simulated_program && has_only_plain_kills {
            let text = "no kill came within a handler; for that, add kill-between-writes";
            self.add(Observation::MildFaults, "", text.to_owned());
        }

        if metric_value(&checked.results, "cut-messages").as_deref() == Some("0") {
            let mut text = "the partitions had no effect: no message crossed them.".to_owned();
            if plan.knobs.nodes.bin.is_some() {
                text.push_str(" Messages sent via the nodes' own sockets or files bypass squall.");
            }
            self.add(Observation::UncrossedPartition, "", text);
        }
    }

    fn add_server_faults(&mut self, plan: &Plan, checked: &CheckedRun) {
        let is_due = |at_us: Option<u64>| at_us < Some(plan.phases.main_ms * 1_000);
        let planned = plan.events.iter().filter(|event| is_due(event.at_us));

        let mut kinds: BTreeMap<String, (u64, &str)> = BTreeMap::new();
        for event in planned.clone().filter(|_| checked.end == End::Done) {
            let why = explain_idle_fault(plan, event);
            kinds.entry(fault_name(plan, event)).or_insert((0, why)).0 += 1;
        }
        for (name, (count, why)) in &kinds {
            let struck = checked.faults.get(name).copied().unwrap_or(0);
            if let idle @ 1.. = count.saturating_sub(struck) {
                let text = format!("{idle} of {count} {name} did not count: {why}");
                self.add(Observation::MissedInjection, "", text);
            }
        }

        let silences = planned.filter(|event| {
            let action = event.to_action(&|name| node_id(&plan.nodes, name));
            matches!(action, Ok(FaultAction::Cut(_) | FaultAction::Pause(_)))
        });
        if let Some(us @ ..TYPICAL_TIMEOUT_US) = silences.map(|event| event.for_us).max()
            && checked.verdict == RunVerdict::Held
            && plan.nodes.len() > 1
        {
            let (seconds, tenths) = (us / 1_000_000, us / 100_000 % 10);
            let text = format!(
                "the longest partition or pause took {seconds}.{tenths} s, so a server with a \
                 longer timeout would not have failed over"
            );
            self.add(Observation::MildFaults, "", text);
        }
    }

    fn add_omitted_requests(&mut self, plan: &Plan) {
        let (kind, clients) = (Observation::UnsupportedRequests, &plan.knobs.clients);
        if !plan.has_servers() {
            if let Some(functions) = &clients.functions {
                let names = Vec::from_iter(functions.names()).join(", ");
                self.add(kind, "functions", format!("only {names}: the node declares no others"));
            }
            return;
        }

        let functions = workloads::find(&plan.workload).map_or(&[][..], |it| it.functions);
        let omitted = functions.iter().map(|it| it.name).filter(|it| !clients.uses_function(it));
        let omitted = Vec::from_iter(omitted).join(", ");
        if !omitted.is_empty() {
            self.add(kind, "not tested", format!("{omitted}, which the client does not support"));
        }

        let followers = plan.knobs.servers.followers.join(", ");
        if !followers.is_empty() {
            let text = format!("{followers} refused requests from the start");
            self.add(Observation::RefusingFollowers, "followers", text);
        }
    }

    fn add_server_events(&mut self, checked: &CheckedRun) {
        if let Some(count) = checked.goals.get(SKIPPED_TESTS) {
            self.add(Observation::SkippedTests, "skipped", pluralize(*count, "test"));
        }
        if let Some(count) = checked.goals.get(RESTARTS) {
            let text = format!("{} that a policy covers", pluralize(*count, "exit"));
            self.add(Observation::PolicyRestart, "restarts", text);
        }
        if let Some(ms) = checked.goals.get(STALL_MS) {
            let text =
                format!("this computer paused the test for up to {} ms", format_thousands(*ms));
            self.add(Observation::ComputerStall, "stall", text);
        }
    }
}
