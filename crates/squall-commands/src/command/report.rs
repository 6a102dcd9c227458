//! Saves the deciding run of a command, and reports it as text, JSON or JUnit XML.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::json;
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{
    Painter, escape_for_display, format_thousands, pluralize, print_report, print_stdout,
    shell_quote, write_paragraph,
};
use squall_terminal::stop;
use squall_workbench::{RunVerdict, Store};

use super::runner::{EXCERPT_LINES, Run, Runner};
use super::{CommandPlan, WORKLOAD};
use crate::hunt::{write_command_row, write_row};
use crate::test::{JunitReport, TestCase, run_dir_name};

const OUTPUT_FILE: &str = "output.log";
/// A hunt that passes with fewer runs says so.
const THOROUGH_RUNS: u64 = 100;
/// More delays than this are only counted.
const DELAYS_MAX: usize = 4;

/// The sums of some runs.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) runs: u64,
    pub(super) failed_runs: u64,
    /// The number of runs that have met each goal.
    goals: BTreeMap<String, u64>,
    missing_services: BTreeSet<String>,
    /// The real time of the slowest run that has ended.
    longest: Duration,
}

pub(super) struct Report {
    plan: CommandPlan,
    verb: &'static str,
    seed: u64,
    is_simulated: bool,
    begun: Instant,
    /// The run that decides the verdict, unless a hunt has passed.
    run: Option<Run>,
    pub(super) tally: Tally,
    pub(super) verdict: RunVerdict,
    /// Whether shrinking has tried to remove each part of the schedule.
    pub(super) is_minimal: bool,
    /// Whether a replay has the saved hash.
    pub(super) is_identical: Option<bool>,
    pub(super) warnings: Vec<String>,
    /// Replaces the usual last paragraph.
    pub(super) conclusion: String,
}

impl Tally {
    /// Returns whether a run that was cancelled would probably never have ended.
    pub(super) fn is_stuck(&self, run: &Run) -> bool {
        run.real_time > 5 * self.longest + Duration::from_secs(1)
    }

    pub(super) fn count(&mut self, run: &Run) {
        if run.verdict() != RunVerdict::Unknown {
            self.runs += 1;
            self.longest = self.longest.max(run.real_time);
        }
        self.failed_runs += u64::from(run.failure().is_some());
        self.missing_services.extend(run.result.missing_services().map(str::to_owned));
        for (name, count) in &run.assertions.goals {
            *self.goals.entry(name.clone()).or_default() += u64::from(*count > 0);
        }
    }
}

impl Report {
    pub(super) fn new(runner: &Runner, verb: &'static str, seed: u64) -> Self {
        Self {
            plan: runner.plan.clone(),
            verb,
            seed,
            is_simulated: runner.is_simulated,
            begun: Instant::now(),
            run: None,
            tally: Tally::default(),
            verdict: RunVerdict::Held,
            is_minimal: false,
            is_identical: None,
            warnings: Vec::new(),
            conclusion: String::new(),
        }
    }

    pub(super) fn set_run(&mut self, run: Run) {
        self.verdict = run.verdict();
        self.plan.failure = run.failure();
        self.plan.hash = run.hash();
        self.plan.schedule = run.schedule.clone();
        self.plan.schedule.variations.retain(|_| self.is_simulated);
        self.run = Some(run);
    }

    /// Returns the exit code.
    pub(super) fn save_and_print(
        mut self,
        store: &Path,
        is_json: bool,
        junit: Option<JunitReport>,
    ) -> Result<u8, Failure> {
        if stop::is_requested() && self.verdict == RunVerdict::Held {
            self.verdict = RunVerdict::Unknown;
        }
        let dir = self.run.as_ref().map(|run| self.save(run, store)).transpose()?;
        let path = dir.as_ref().map(|dir| shell_quote(&dir.to_string_lossy()).into_owned());
        if let Some(mut junit) = junit {
            junit.add(TestCase {
                seed: self.seed,
                verdict: self.verdict,
                reason: Some(self.plan.failure.clone().unwrap_or(self.conclusion().to_owned())),
                repro_instructions: path
                    .as_ref()
                    .map(|it| format!("squall replay {it}"))
                    .unwrap_or_default(),
                seconds: Some(self.begun.elapsed().as_secs_f64()),
            });
            junit.write(WORKLOAD, self.verdict)?;
        }
        let exit = if stop::is_requested() { INTERRUPTED } else { self.verdict.exit_code() };
        match is_json {
            true => print_stdout(&self.to_json(dir.as_deref(), exit))?,
            false => print_report(self.to_text(path.as_deref()).trim_end())?,
        }
        Ok(exit)
    }

    fn save(&self, run: &Run, store: &Path) -> Result<PathBuf, Failure> {
        let saved = Store::new(store).create_run(WORKLOAD, &run_dir_name())?;
        fs::write(saved.path.join(OUTPUT_FILE), &run.result.output)
            .and_then(|()| {
                fs::write(saved.path.join("plan.json"), format!("{:#}\n", json!(self.plan)))
            })
            .inspect_err(|_| saved.abandon())?;
        // `latest` stays the finding, so that it can be replayed after each edit.
        if self.verb != "replay" {
            saved.mark_latest()?;
        }
        Ok(saved.path)
    }

    fn conclusion(&self) -> &str {
        match self.verdict {
            _ if stop::is_requested() => "It was interrupted.",
            _ if !self.conclusion.is_empty() => &self.conclusion,
            RunVerdict::Held if self.run.is_none() && self.tally.runs < THOROUGH_RUNS => {
                "So few runs miss most rare failures. Select fewer tests, or raise --budget."
            }
            RunVerdict::Held if self.run.is_none() => {
                "This is not a proof: a longer hunt may still find a failure."
            }
            RunVerdict::NotExercised => "The command ran no tests. Check its filter.",
            RunVerdict::Unknown => {
                "No run ended within the budget. Select fewer tests, or raise --budget."
            }
            _ => "",
        }
    }

    fn to_json(&self, dir: Option<&Path>, exit: u8) -> String {
        let Tally { runs, failed_runs, goals, missing_services, .. } = &self.tally;
        let seed = format!("0x{:x}", self.seed);
        let mut lines = vec![json!({
            "v": 1, "type": "start", "squall": env!("CARGO_PKG_VERSION"), "verb": self.verb,
            "workload": WORKLOAD, "seed": seed, "command": self.plan.command,
        })];
        if let Some(run) = self.run.as_ref().filter(|run| run.failure().is_some()) {
            lines.push(json!({
                "v": 1, "type": "counterexample", "seed": seed, "verdict": self.verdict.as_str(),
                "why": self.plan.failure, "run": dir, "hash": self.plan.hash,
                "tests": run.output().failed_tests(),
                "assertions": Vec::from_iter(run.assertions.failures.iter().map(|it| &it.name)),
                "variations": self.plan.schedule.variations, "delays": run.result.delays.len(),
            }));
        }
        lines.push(json!({
            "v": 1, "type": "verdict", "verb": self.verb, "verdict": self.verdict.as_str(),
            "exit": exit, "workload": WORKLOAD, "seed": seed, "hash": self.plan.hash,
            "clock": if self.is_simulated { "virtual" } else { "wall" }, "same": self.is_identical,
            "schedules": { "tried": runs, "broken": failed_runs }, "goals": goals,
            "warnings": self.warnings,
            "missing": missing_services, "note": self.conclusion(), "runs": Vec::from_iter(dir),
        }));
        Vec::from_iter(lines.iter().map(ToString::to_string)).join("\n")
    }

    fn to_text(&self, dir: Option<&str>) -> String {
        let paint = Painter::stdout();
        let mark = match self.verdict {
            RunVerdict::Held if self.run.is_none() => paint.success("✓ no failure found"),
            verdict => verdict.label(paint),
        };
        let command = paint.bold(&escape_for_display(&self.plan.command));
        let clock = match self.is_simulated {
            true if self.verb == "replay" => "virtual time".to_owned(),
            true => format!("virtual time  {}", paint.bold(&format!("seed 0x{:x}", self.seed))),
            false => "real time".to_owned(),
        };
        let mut out = format!("{mark}  {command}  {clock}\n\n");
        if let Some(run) = self.run.as_ref().filter(|_| self.verdict != RunVerdict::Held) {
            write_failure(run, &mut out);
        }
        self.write_rows(&mut out);
        if let Some(dir) = dir {
            write_command_row("output", &format!("{dir}/{OUTPUT_FILE}"), &mut out);
            write_command_row("again", &format!("squall replay {dir}"), &mut out);
        }
        out.push('\n');
        write_paragraph(0, self.conclusion(), &mut out);
        out
    }

    fn write_rows(&self, out: &mut String) {
        let Tally { runs, failed_runs, goals, missing_services, .. } = &self.tally;
        if let Some(run) = self.run.as_ref().filter(|_| self.is_simulated) {
            self.write_schedule(run, out);
        }
        if self.verb == "hunt" {
            let seconds = self.begun.elapsed().as_secs_f64();
            let failed = format_thousands(*failed_runs);
            let text =
                format!("{} in {seconds:.1} s, of which {failed} failed", pluralize(*runs, "run"));
            write_row("tried", &text, out);
        }
        for (name, _) in goals.iter().filter(|(_, runs)| **runs == 0) {
            write_row("never true", &format!("sometimes {}", escape_for_display(name)), out);
        }
        let undecided = self.run.iter().filter(|_| self.verdict == RunVerdict::Unknown);
        let features = undecided.flat_map(|run| &run.result.missing_features);
        for feature in BTreeSet::from_iter(features.chain(missing_services)) {
            write_row("warning", &format!("the command was refused {feature}"), out);
        }
        for warning in &self.warnings {
            write_row("warning", &escape_for_display(warning), out);
        }
        if !self.is_simulated {
            write_row("warning", "a run in real time cannot be replayed exactly", out);
        }
    }

    fn write_schedule(&self, run: &Run, out: &mut String) {
        let variations = run.schedule.variations.iter();
        let mut rows = match self.is_minimal {
            _ if variations.len() == 0 => vec!["none but the order of threads".to_owned()],
            true => variations.map(|it| format!("{}: {}", it.name(), it.effect())).collect(),
            false => vec![Vec::from_iter(variations.map(|it| it.name())).join(", ")],
        };
        let delays = &run.result.delays;
        if delays.len() > DELAYS_MAX {
            let longest = delays.iter().map(|it| it.ms).max().unwrap_or(0);
            rows.push(format!("{} of up to {longest} ms", pluralize(delays.len() as u64, "delay")));
        } else {
            rows.extend(delays.iter().map(|it| {
                let what = escape_for_display(&it.what);
                format!("{} ms at {}.{:03} s: {what}", it.ms, it.at_ms / 1_000, it.at_ms % 1_000)
            }));
        }
        let mut name = if self.is_minimal { "needs" } else { "variations" };
        for row in rows {
            write_row(std::mem::take(&mut name), &row, out);
        }
    }
}

fn write_failure(run: &Run, out: &mut String) {
    let paint = Painter::stdout();
    let mut titles =
        Vec::from_iter(run.assertions.failures.iter().map(|it| it.description.clone()));
    titles.extend(run.failure().filter(|_| titles.is_empty()));
    for title in titles {
        let title = paint.bold(&escape_for_display(&title));
        out.push_str(&format!("  {} {title}\n", paint.failure("!")));
    }
    for line in run.output().excerpt(EXCERPT_LINES) {
        out.push_str(&format!("      {}\n", escape_for_display(&line)));
    }
    out.push('\n');
}
