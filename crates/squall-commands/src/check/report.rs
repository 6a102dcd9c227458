//! Formats the result of `squall check` as text or JSON.

use serde_json::json;
use squall_check::{ReasonCode, Remedy, text};
use squall_history::{Problem, ProblemCode, Value};
use squall_terminal::files;

use squall_terminal::out::{Painter, escape_for_display, format_thousands, shell_quote};

use super::STDIN;
use super::file::CheckedHistory;
use super::notes::format_initial_flag;
use crate::platform::peak_memory_bytes;

impl CheckedHistory {
    /// Returns the guarantee that was checked, with its consistency models if it has any.
    pub(super) fn guarantee(&self) -> String {
        match self.models.as_slice() {
            [] => self.checker.promise.to_owned(),
            models => format!("{}: {}", self.checker.promise, models.join(", ")),
        }
    }

    pub(super) fn write_text(&self, file: &str, paint: Painter, out: &mut String) {
        let label = squall_workbench::RunVerdict::from(self.outcome.verdict).label(paint);
        let (operations, [ok, fail, info]) = self.counts;
        let n = |n: usize| format_thousands(n as u64);
        let name = if file == STDIN { "standard input" } else { file };
        out.push_str(&format!(
            "{label}  {}  {}\n",
            paint.bold(&escape_for_display(name)),
            self.guarantee()
        ));
        let took = self.total_duration.as_secs_f64();
        let facts = format!(
            "{}, checked as {}{}: {} from {} ({} ok, {} failed, {} unknown), {took:.3} s",
            self.format.title,
            self.checker.name,
            if self.is_keyed { ", each key separately" } else { "" },
            pluralize(operations, "operation"),
            pluralize(self.processes_count, "client"),
            n(ok),
            n(fail),
            n(info),
        );
        out.push_str(&format!("  {}\n", paint.faint(&facts)));
        if self.skipped_count > 0 {
            let (lines, were) = match self.skipped_count {
                1 => ("line that is not an event", "was"),
                _ => ("lines that are not events", "were"),
            };
            out.push_str(&format!("  {} {lines} {were} skipped\n", n(self.skipped_count)));
        }
        if let Some(reason) = &self.outcome.reason {
            out.push_str(&format!("      {}\n", escape_for_display(&reason.text)));
            let how = match reason.remedy() {
                Some(Remedy::InitialNilReads) => {
                    "run longer; or, if null means that nothing has been written yet, add \
                     --nil-read initial"
                }
                _ => &reason.how_to_decide,
            };
            out.push_str(&format!("      to get a verdict: {how}\n"));
        }
        for problem in self.outcome.problems.iter().take(3) {
            out.push_str(&format!("      {}\n", escape_for_display(&problem.to_string())));
        }
        let show = |tone, text: &str| crate::violation_report::style_fragment(paint, tone, text);
        let anomalies = &self.outcome.anomalies;
        for line in
            text::format_anomalies_with_nodes(anomalies, "the --json output", &show, &self.nodes)
        {
            out.push_str(&format!("      {line}\n"));
        }
        for line in text::format_models(&self.outcome) {
            out.push_str(&format!("      {line}\n"));
        }
        for note in &self.notes {
            out.push_str(&format!("      {}\n", escape_for_display(note)));
        }
        self.write_next_commands(file, out);
        out.push('\n');
    }

    /// Appends suggested follow-up commands for a history that did not pass.
    pub(super) fn write_next_commands(&self, file: &str, out: &mut String) {
        if file == STDIN {
            return;
        }
        let found = &self.outcome.anomalies;
        let again = |flags: &str| format!("squall check {}{flags}", shell_quote(file));
        let same = again(&self.flags);
        let mut next = Vec::new();
        if let Some(value) = &self.initial {
            next.push((
                format!("{same}{}", format_initial_flag(value)),
                "if registers start with this value",
            ));
        }
        if found.iter().any(|anomaly| anomaly.core.is_some()) {
            let is_core = files::is_same("core.jsonl".as_ref(), file.as_ref());
            let out = if is_core { "smaller.jsonl" } else { "core.jsonl" };
            next.push((format!("{same} --core {out}"), "writes a minimal counterexample"));
        }
        if !found.is_empty() {
            next.push((format!("{same} --json"), "prints all anomalies"));
        }
        let goes_on =
            |problem: &Problem| matches!(problem.code, ProblemCode::E04 | ProblemCode::E07);
        let has_flag = self.flags.contains(" --reuse-processes");
        if self.outcome.problems.iter().any(goes_on) && !self.checker.has_owners && !has_flag {
            let command = format!("{same} --reuse-processes");
            next.push((command, "treats a client that continues without a response as new"));
        }
        match self.outcome.reason.as_ref().map(|reason| reason.code) {
            Some(ReasonCode::BudgetSteps) => {
                let steps = self.steps_max.saturating_mul(10);
                next.push((format!("{same} --steps {steps}"), "allows ten times as many steps"));
            }
            Some(ReasonCode::BudgetMemory) => {
                let mb = self.memory_max.saturating_mul(4);
                next.push((format!("{same} --memory {mb}"), "allows four times as much memory"));
            }
            Some(ReasonCode::Empty) if self.checker.is_register() => {
                let initial = self.flags_if_initial.as_ref().map(|flags| again(flags));
                let what = "if a nil read means that nothing has been written";
                next.extend(initial.map(|command| (command, what)));
            }
            _ => {}
        }
        let width = next.iter().map(|(command, _)| command.len()).max().unwrap_or(0) + 2;
        if !next.is_empty() {
            out.push('\n');
        }
        for (command, what) in next {
            out.push_str(&format!("  {command:<width$}{what}\n"));
        }
    }

    /// Returns the result as one JSON line, in the schema shared by all checkers.
    pub(super) fn to_json_line(&self, file: &str) -> String {
        let value = self.outcome.to_value(self.checker.name).to_json();
        let mut line: serde_json::Value = serde_json::from_str(&value).unwrap_or_default();
        let (operations, [ok, fail, info]) = self.counts;
        line["file"] = file.into();
        line["format"] = self.format.name.into();
        line["promise"] = self.guarantee().into();
        for (name, key) in [("ruled_out", "not"), ("not_ruled_out", "not-ruled-out")] {
            if let Some(Value::Set(models) | Value::List(models)) = self.outcome.result.get(key) {
                line[name] = models.iter().filter_map(Value::as_text).collect();
            }
        }
        if !self.models.is_empty() {
            line["model"] = self.models.join(",").into();
        }
        line["history"] = json!({ "ops": operations, "ok": ok, "fail": fail, "info": info,
                                  "processes": self.processes_count });
        line["problems"] = self.outcome.problems.iter().map(ToString::to_string).collect();
        let ms = u64::try_from(self.total_duration.as_millis()).unwrap_or(u64::MAX);
        let check_ms = self.check_duration.as_micros() as f64 / 1_000.0;
        line["stats"] =
            json!({ "ms": ms, "check_ms": check_ms, "peak_bytes": peak_memory_bytes() });
        if !self.notes.is_empty() {
            line["note"] = self.notes.join("; ").into();
        }
        self.add_coverage(&mut line);
        line.to_string()
    }

    /// Adds the fraction of reads and writes that the dependency graph covers, or null if there are
    /// none.
    pub(super) fn add_coverage(&self, line: &mut serde_json::Value) {
        let Some(coverage) = self.outcome.result.get("coverage") else { return };
        let count = |name: &str| coverage.get(name).and_then(Value::as_int).unwrap_or(0);
        let share = |part: &str, all: &str| {
            let all = count(all);
            (all > 0).then(|| count(part) as f64 / all as f64)
        };
        line["coverage"] = json!({
            "writes_placed": share("write-placed-count", "write-count"),
            "reads_with_writer": share("read-with-writer-count", "read-count"),
        });
        for (kind, count) in
            coverage.get("edge-count").and_then(Value::as_pairs).into_iter().flatten()
        {
            if let (Some(kind), Some(count)) = (kind.as_text(), count.as_int()) {
                line["stats"]["edges"][kind] = count.into();
            }
        }
    }
}

/// Formats a count with its noun, pluralized as needed.
fn pluralize(count: usize, one: &str) -> String {
    format!("{} {one}{}", format_thousands(count as u64), if count == 1 { "" } else { "s" })
}
