//! The report of a sweep, as text or JSON.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use squall_history::wrap_text;
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{
    COLUMNS, Painter, escape_for_display, format_thousands, print_stdout, quote_path,
};
use squall_terminal::stop;
use squall_workbench::{
    IDLE_FAULT_REMEDY, Observation, RunVerdict, TWICE_EVERY, describe_idle_faults,
};

use super::SAVED_MAX;
use super::tally::SweepTally;
use crate::closing_line::closing_line;
use crate::minimal_plan::MinimalPlanSummary;
use crate::shards::Shard;
use crate::test::command_line::CommandLine;
use crate::test::report::format_seeds_headline;
use crate::test::series::next_seeds_command;

/// Maximum number of lines for a failing seed. A longer reason is cut to one line.
const REASON_LINES_MAX: usize = 4;

/// A failing seed that was saved in full.
#[derive(Clone, Deserialize, Serialize)]
pub(super) struct SavedRun {
    pub(super) seed: u64,
    pub(super) folder: PathBuf,
    pub(super) minimal: Option<MinimalPlanSummary>,
}

pub(super) struct SweepReport<'r> {
    pub(super) workload: &'r str,
    pub(super) seeds: Range<u64>,
    pub(super) shard: Option<Shard>,
    pub(super) command: Option<CommandLine>,
    /// The hunt to suggest if no seed fails.
    pub(super) hunt: Option<CommandLine>,
    /// The faults that must each take effect in some seed, and the values of `--accept`.
    pub(super) requested_faults: Vec<String>,
    pub(super) accepted: Vec<String>,
    pub(super) tally: SweepTally,
    /// The runs of the worst seeds, in the order of `tally.failed_seeds`.
    pub(super) runs: Vec<SavedRun>,
}

impl SweepReport<'_> {
    /// Prints the report, writes the JUnit file, and returns the exit code.
    pub(super) fn print(mut self, is_json: bool) -> Result<u8, Failure> {
        let is_cut = stop::is_requested() && self.tally.summary.total() < self.seed_count();
        let idle = self.idle_faults();
        // An interrupted sweep cannot pass, because the skipped seeds might have failed.
        let verdict = match self.tally.summary.verdict() {
            RunVerdict::Held if is_cut => RunVerdict::Unknown,
            RunVerdict::Held if idle.is_some() => Observation::IdleFault.best_verdict(),
            verdict if self.tally.diverged_seeds.is_empty() => verdict,
            verdict => verdict.max(Observation::Nondeterminism.best_verdict()),
        };
        if let Some(junit) = &mut self.tally.junit {
            idle.iter().for_each(|text| junit.add_idle_faults(text));
            junit.write(self.workload, verdict)?;
        }
        let exit = if stop::is_requested() { INTERRUPTED } else { verdict.exit_code() };
        let path = self.tally.lines.path.display().to_string();
        let text = if is_json {
            self.to_json(verdict, exit, &path)
        } else {
            self.to_text(verdict, is_cut, &path)
        };
        print_stdout(&text).map(|()| exit)
    }

    /// Describes the requested faults that never took effect, unless that is irrelevant. Another
    /// shard may have the seeds that this one lacks.
    fn idle_faults(&self) -> Option<String> {
        let summary = &self.tally.summary;
        let is_relevant = self.shard.is_none() && summary.verdict() == RunVerdict::Held;
        describe_idle_faults(&self.requested_faults, &summary.faults, &self.accepted)
            .filter(|_| is_relevant && !stop::is_requested())
    }

    const fn seed_count(&self) -> u64 {
        self.seeds.end - self.seeds.start
    }

    fn to_json(&self, overall: RunVerdict, exit: u8, path: &str) -> String {
        let (mut lines, dirs) =
            (String::new(), Vec::from_iter(self.runs.iter().map(|run| &run.folder)));
        let minimal =
            self.runs.first().and_then(|it| Some(it.minimal.as_ref()?.to_json(&it.folder)));
        for (at, (seed, overall, why)) in self.tally.failed_seeds.iter().take(SAVED_MAX).enumerate()
        {
            let line = serde_json::json!({
                "v": 1, "type": "counterexample", "seed": format!("0x{seed:x}"),
                "verdict": overall.as_str(), "why": why, "run": dirs.get(at),
                "needed": minimal.as_ref().filter(|_| at == 0),
            });
            lines.push_str(&format!("{line}\n"));
        }
        let mut words: BTreeMap<&str, u64> =
            self.tally.summary.verdicts.iter().map(|(overall, n)| (overall.as_str(), *n)).collect();
        words.insert("tried", self.tally.summary.total());
        words.insert("asked", self.seed_count());
        let asserts: Vec<_> = self
            .tally
            .assertion_counts
            .iter()
            .map(|(text, [held, broken, absent])| {
                serde_json::json!({
                    "assert": text, "held": held, "broken": broken, "not exercised": absent,
                })
            })
            .collect();
        let (twins, different) = self.tally.summary.twins;
        let verdict = serde_json::json!({
            "v": 1, "type": "verdict", "verb": "test", "verdict": overall.as_str(), "exit": exit,
            "workload": self.workload, "schedules": words,
            "faults": self.tally.summary.faults, "goals": self.tally.summary.goals,
            "asserts": asserts, "runs": dirs, "warnings": self.tally.warnings.to_json(),
            "double_runs": { "tried": twins, "differed": different },
            "figures": self.tally.metric_summaries(), "paths": { "sweep": path },
        });
        lines.push_str(&verdict.to_string());
        lines
    }

    fn to_text(&self, verdict: RunVerdict, is_cut: bool, path: &str) -> String {
        let workload = match self.shard {
            Some(shard) => format!("{}  shard {shard}", self.workload),
            None => self.workload.to_owned(),
        };
        let mut text = format_seeds_headline(
            verdict,
            &workload,
            &self.tally.summary.verdicts,
            self.seed_count(),
        );
        if is_cut {
            text.push_str("  interrupted; the other seeds were not run\n");
        }
        for (seed, verdict, why) in self.tally.failed_seeds.iter().take(SAVED_MAX) {
            let why = escape_for_display(why.as_deref().unwrap_or(""));
            let line = format!("  seed 0x{seed:x}  {}  {why}", verdict.as_str());
            // The end of an assertion's message is the part that names it.
            let lines = wrap_text(line.trim_start(), COLUMNS - 2, "  ");
            let is_short = lines.len() <= REASON_LINES_MAX;
            let lines =
                if is_short { format!("  {}", lines.join("\n  ")) } else { truncate_line(&line) };
            text.push_str(&format!("{lines}\n"));
        }
        let more = self.tally.failed_seeds.len().saturating_sub(SAVED_MAX) as u64;
        if more > 0 {
            text.push_str(&format!("  … and {} more in sweep.jsonl\n", format_thousands(more)));
        }
        self.write_statistics(&mut text);
        text.push_str(&format!("\n  saved in         {path}\n"));
        self.write_next_commands(is_cut, &mut text);
        text.push('\n');
        text.push_str(closing_line(verdict));
        text
    }

    /// Appends the metrics, faults, goals, repeated runs and assertions.
    fn write_statistics(&self, text: &mut String) {
        let paint = Painter::stdout();
        for (name, figures) in self.tally.metric_summaries() {
            let [min, median, max] = figures.map(format_rounded);
            text.push_str(&format!("  {name:<16} {min} min, {median} median, {max} max\n"));
        }
        let faults: Vec<_> =
            self.tally.summary.faults.iter().map(|(k, n)| format!("{k} {n}")).collect();
        let faults = if faults.is_empty() { "none".to_owned() } else { faults.join(", ") };
        text.push_str(&format!("  faults           {faults}\n"));
        if let Some(idle) = self.idle_faults() {
            let lines = wrap_text(&format!("{idle}; {IDLE_FAULT_REMEDY}"), COLUMNS - 19, "");
            let lines = lines.join(&format!("\n{:19}", ""));
            text.push_str(&format!("  {}         {lines}\n", paint.warning("untested")));
        }
        for (name, seeds) in &self.tally.summary.goals {
            let met = match seeds {
                0 => paint.warning("? never reached"),
                1 => "reached in 1 seed".to_owned(),
                seeds => format!("reached in {} seeds", format_thousands(*seeds)),
            };
            text.push_str(&format!("  goal             {}: {met}\n", escape_for_display(name)));
        }
        for line in self.tally.warnings.to_lines("seed") {
            for (at, part) in wrap_text(&line, COLUMNS - 19, "").iter().enumerate() {
                let label = if at == 0 { paint.warning("warning") } else { " ".repeat(7) };
                text.push_str(&format!("  {label}          {part}\n"));
            }
        }
        if let Some(seed) = self.tally.warnings.first_run() {
            text.push_str(&format!("{:19}for the stack trace, run --seed 0x{seed:x} alone\n", ""));
        }
        let (twins, different) = self.tally.summary.twins;
        text.push_str(&format!(
            "  run twice        every {TWICE_EVERY}th seed: {different} of {twins} differed\n"
        ));
        for (assertion, [held, broken, absent]) in &self.tally.assertion_counts {
            let mark =
                if broken + absent == 0 { paint.success("✓") } else { paint.failure("✗") };
            let absent = if *absent == 0 { String::new() } else { format!(", no data {absent}") };
            let counts = format!("true {held}, false {broken}{absent}");
            text.push_str(&format!("  {mark} assert {assertion}  {counts}\n"));
        }
        for (seed, divergence) in &self.tally.diverged_seeds {
            text.push_str(&format!("\n  SQ08 seed 0x{seed:x}: {divergence}"));
        }
    }

    /// Appends suggested follow-up commands.
    fn write_next_commands(&self, is_cut: bool, text: &mut String) {
        if let Some(SavedRun { seed, folder: dir, minimal }) = self.runs.first() {
            let others = match self.runs.len() - 1 {
                0 => String::new(),
                others => format!("  also saved       {others} runs: squall serve lists them\n"),
            };
            let quoted = quote_path(dir);
            text.push_str(&format!("  replay           squall replay {quoted}\n"));
            text.extend(minimal.iter().map(|it| it.format_rows(dir, 16, usize::MAX)));
            let alone = self
                .command
                .clone()
                .map(|it| it.with_flag("--seed", &format!("0x{seed:x}")).to_line());
            let alone = alone.unwrap_or_default();
            text.push_str(&format!("  seed 0x{seed:x} alone   {alone}\n{others}"));
        } else if self.shard.is_some() {
            text.push_str("  to combine       squall merge DIR... (each shard's --store)\n");
        } else if let Some(typed) = self.command.as_ref().filter(|_| !is_cut)
            && let Some(more) = next_seeds_command(typed, &self.seeds)
        {
            text.push_str(&format!("  more seeds       {}\n", more.to_line()));
            text.extend(
                self.hunt.iter().map(|it| format!("  deeper search    {}\n", it.to_line())),
            );
        }
    }
}

/// Formats a number with at most two decimal places.
fn format_rounded(figure: f64) -> String {
    format!("{figure:.2}").trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Truncates a line to the terminal width.
fn truncate_line(line: &str) -> String {
    match line.char_indices().nth(COLUMNS) {
        Some(_) => line.chars().take(COLUMNS - 1).chain(['…']).collect(),
        None => line.to_owned(),
    }
}
