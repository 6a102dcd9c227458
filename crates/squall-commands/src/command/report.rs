//! Saves the deciding run of a command, and reports it as text, JSON or JUnit XML.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Instant;

use serde_json::{Value, json};
use squall_servers::command::Ending;
use squall_servers::{Status, TestCounts};
use squall_terminal::exit::Failure;
use squall_terminal::out::{
    Painter, escape_for_display, format_thousands, pluralize, print_report, print_stdout,
    quote_path, write_paragraph,
};
use squall_terminal::stop;
use squall_workbench::command_hunt::{Strategy, TestRun};
use squall_workbench::{Observation, RunVerdict, Store};

use super::cause::Cause;
use super::finding::{write_failure, write_schedule};
use super::observations::Observations;
use super::places::Places;
use super::runner::{Details, Runner};
use super::saved::{self, OUTPUT_FILE};
use super::suite::Suite;
use super::{CommandPlan, WORKLOAD};
use crate::changed_files::{CHANGE_LIST_FILE, Changes, Delivery};
use crate::ending::{self, Offer, ReportText, RunNaming};
use crate::envelope::{CaseResult, Envelope, exit_code};
use crate::hunt::not_varied::NotVaried;
use crate::hunt::{write_command_row, write_row};
use crate::platform::simulation_caveat;
use crate::replay::list_names;
use crate::test::{JunitReport, run_dir_name};

/// A hunt that passes with fewer runs says so.
const THOROUGH_RUNS: u64 = 100;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Test,
    Hunt,
    Replay,
    Analyze,
}

/// The sums of some runs.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) runs: u64,
    failed_runs: u64,
    pub(super) untested_runs: u64,
    /// Whether a run has exited with 0, although its output shows a failed test.
    pub(super) has_hidden_failure: bool,
    /// The number of runs of each strategy, and the strategy of the first that failed.
    strategies: BTreeMap<String, u64>,
    finding_strategy: Option<&'static str>,
    /// The tests of the first run whose output counts them.
    counts: Option<TestCounts>,
    /// The number of runs that have met each goal.
    pub(super) goals: BTreeMap<String, u64>,
    pub(super) missing_services: BTreeSet<String>,
}

pub(super) struct Report {
    pub(super) plan: CommandPlan,
    verb: Verb,
    pub(super) seed: u64,
    pub(super) is_simulated: bool,
    begun: Instant,
    /// The run that decides the verdict, unless a hunt has passed.
    pub(super) run: Option<TestRun>,
    /// It keeps the files of that run in existence.
    runner: Option<Runner>,
    pub(super) tally: Tally,
    pub(super) suite: Suite,
    pub(super) places: Option<Places>,
    /// The kinds of step at which a hunt could delay threads.
    pub(super) switch_points: Vec<&'static str>,
    pub(super) not_varied: Vec<NotVaried>,
    /// The time at which the failing run starts, if that matters.
    pub(super) clock_note: Option<String>,
    /// Whether a hunt has confirmed that the schedule is the cause.
    pub(super) is_flaky: bool,
    has_printed_finding: bool,
    pub(super) verdict: RunVerdict,
    /// Whether shrinking has tried to remove each part of the schedule.
    pub(super) is_minimal: bool,
    /// Whether a replay has the saved hash, and if not, which of its inputs differ.
    pub(super) is_identical: Option<bool>,
    pub(super) changed_inputs: Vec<String>,
    /// The files that the run has changed only in its own view, and those that became real.
    private_changes: Vec<String>,
    delivery: Delivery,
    pub(super) observations: Observations,
    /// Replaces the usual last paragraph.
    pub(super) conclusion: String,
}

/// Reads the value of [`Tally::counts_json`].
pub(super) fn parse_counts(json: &Value) -> Option<TestCounts> {
    let mut counts = TestCounts::default();
    counts.passed = json["passed"].as_u64()?;
    counts.failed = json["failed"].as_u64()?;
    counts.skipped = json["skipped"].as_u64()?;
    Some(counts)
}

impl Tally {
    pub(super) fn count(&mut self, run: &TestRun) {
        let details = Details::of(run);
        self.runs += u64::from(run.verdict != RunVerdict::Unknown);
        self.failed_runs += u64::from(run.failure.is_some());
        self.untested_runs += u64::from(run.verdict == RunVerdict::NotExercised);
        self.has_hidden_failure |= run.verdict == RunVerdict::Held && details.shows_failed_test;
        self.counts = self.counts.or(details.counts);
        self.missing_services.extend(details.result.missing_services().map(str::to_owned));
        for (name, count) in &details.assertions.goals {
            *self.goals.entry(name.clone()).or_default() += u64::from(*count > 0);
        }
    }

    pub(super) fn count_with_strategy(&mut self, run: &TestRun, strategy: Strategy) {
        self.count(run);
        let has_ended = run.verdict != RunVerdict::Unknown;
        *self.strategies.entry(strategy.name().to_owned()).or_default() += u64::from(has_ended);
        if run.failure.is_some() {
            self.finding_strategy.get_or_insert(strategy.name());
        }
    }

    pub(super) fn has_fresh_start(&self) -> bool {
        self.strategies.get(Strategy::FreshStart.name()).is_some_and(|runs| *runs > 0)
    }

    pub(super) fn counts_json(&self) -> Value {
        let Some(TestCounts { passed, failed, skipped, .. }) = self.counts else {
            return Value::Null;
        };
        json!({ "passed": passed, "failed": failed, "skipped": skipped })
    }
}

impl Report {
    pub(super) fn new(verb: Verb, seed: u64, is_simulated: bool, plan: &CommandPlan) -> Self {
        Self {
            plan: plan.clone(),
            verb,
            seed,
            is_simulated,
            begun: Instant::now(),
            run: None,
            runner: None,
            tally: Tally::default(),
            suite: Suite::default(),
            places: None,
            switch_points: Vec::new(),
            not_varied: Vec::new(),
            clock_note: None,
            is_flaky: false,
            has_printed_finding: false,
            verdict: RunVerdict::Held,
            is_minimal: false,
            is_identical: None,
            changed_inputs: Vec::new(),
            private_changes: Vec::new(),
            delivery: Delivery::default(),
            observations: Observations::default(),
            conclusion: String::new(),
        }
    }

    pub(super) fn set_run(&mut self, run: TestRun, runner: Runner) {
        let details = Details::of(&run);
        self.verdict = run.verdict;
        self.tally.counts = details.counts;

        self.plan = runner.plan_of(&run);
        self.locate(&run, &runner);

        self.run = Some(run);
        self.runner = Some(runner);
    }

    /// Returns the exit code.
    pub(super) fn save_and_print(
        mut self,
        store: &Path,
        is_json: bool,
        junit: Option<JunitReport>,
    ) -> Result<u8, Failure> {
        self.decide();
        let dir = self.save(store)?;

        if let Some(mut junit) = junit {
            let envelope = self.envelope();
            envelope.add_to_junit(&mut junit, self.verdict, self.junit_cases(dir.as_deref()));
            junit.write(envelope.workload, self.verdict)?;
        }
        match is_json {
            true => print_stdout(&self.to_json(dir.as_deref(), json!({})))?,
            false => self.to_text(dir.as_deref(), RunNaming::Latest).print()?,
        }
        Ok(exit_code(self.verdict))
    }

    fn junit_cases(&self, dir: Option<&Path>) -> Vec<CaseResult> {
        let story = self.format_finding(self.run.as_ref());
        let printed = if self.has_printed_finding { story.as_str() } else { "" };
        let mut cases = vec![CaseResult {
            test: None,
            reason: self.plan.failure.clone().or_else(|| Some(self.conclusion().to_owned())),
            report: format!("{printed}{}", self.to_text(dir, RunNaming::Path).into_string()),
            plan: dir.map(Path::to_owned),
            took: Some(self.begun.elapsed()),
        }];
        if let Some((run, dir)) = self.run.as_ref().zip(dir)
            && self.verdict == RunVerdict::Broken
        {
            cases.extend(self.suite.junit_cases(run, dir, &story, self.begun));
        }
        cases
    }

    /// Saves the deciding run, if there is one. The one run of a test also delivers its files.
    fn save(&mut self, store: &Path) -> Result<Option<PathBuf>, Failure> {
        let Some(run) = &self.run else { return Ok(None) };
        let result = &Details::of(run).result;
        let mut changes = result.changed_files.clone().map(Changes::list);
        if let Some((changes, runner)) = changes.as_mut().zip(self.runner.as_ref()) {
            changes.adjust_for_command(&self.plan.command, &runner.store_stand_in);
        }

        let dir = Store::new(store).create_run(WORKLOAD, &run_dir_name())?;
        saved::write(&dir, self, run)
            .and_then(|()| self.suite.save(run, &dir.path))
            .and_then(|()| changes.as_ref().map_or(Ok(()), |changes| changes.save(&dir.path)))
            .inspect_err(|_| dir.abandon())?;
        // `latest` stays the finding, so that it can be replayed after each edit.
        if self.verb != Verb::Replay {
            dir.mark_latest()?;
        }

        if let Some(changes) = changes {
            // A command that was cut short may not have restored what it had changed. A shell
            // reports a signal that has killed its child as 128 plus its number.
            let has_ended = matches!(result.ending, Ending::Exited(Status::Code(..129 | 160..)));
            if self.verb == Verb::Test && has_ended {
                self.delivery = changes.deliver(&|_| true, Some(&dir.path));
                let errors = std::mem::take(&mut self.delivery.errors);
                self.observe(Observation::UndeliveredFiles, errors);
            }
            let delivered = self.delivery.files.iter().chain(&self.delivery.removed);
            let delivered = BTreeSet::from_iter(delivered.cloned());
            self.private_changes = changes.lasting_paths();
            self.private_changes.retain(|path| !delivered.contains(path));
        }
        Ok(Some(dir.path))
    }

    fn envelope(&self) -> Envelope<'static> {
        let verb = match self.verb {
            Verb::Test => "test",
            Verb::Hunt => "hunt",
            Verb::Replay => "replay",
            Verb::Analyze => "analyze",
        };
        Envelope { verb, workload: WORKLOAD, seed: self.seed }
    }

    fn conclusion(&self) -> &str {
        match self.verdict {
            _ if stop::is_requested() => "It was interrupted.",
            _ if !self.conclusion.is_empty() => &self.conclusion,
            RunVerdict::Held if self.run.is_none() && self.tally.runs < THOROUGH_RUNS => {
                "So few runs miss most rare failures. Hunt for longer, or select fewer tests."
            }
            RunVerdict::Held if self.run.is_none() => {
                "This is not a proof: a longer hunt may still find a failure."
            }
            RunVerdict::NotExercised if self.tally.counts.is_some_and(|it| it.skipped > 0) => {
                "The command skipped all its tests. If they need a server, such as a database, \
                 start it within the command."
            }
            RunVerdict::NotExercised => "The command ran no tests. Check its paths and its filter.",
            RunVerdict::Unknown => {
                "No run ended within the budget. Select fewer tests, or raise --budget."
            }
            _ => "",
        }
    }

    /// `more` has further fields for the last line.
    pub(super) fn to_json(&self, dir: Option<&Path>, mut more: Value) -> String {
        let (envelope, tally) = (self.envelope(), &self.tally);
        let mut lines = vec![envelope.start_line(json!({ "command": self.plan.command }))];
        if let Some(run) = self.run.as_ref().filter(|run| run.failure.is_some()) {
            let details = Details::of(run);
            let assertions = Vec::from_iter(details.assertions.failures.iter().map(|it| &it.name));
            let fields = json!({
                "why": self.plan.failure, "run": dir, "hash": self.plan.hash,
                "tests": details.output().failed_tests(), "assertions": assertions,
                "variations": self.plan.schedule.variations, "delays": run.delays.len(),
                "strategy": tally.finding_strategy, "places": self.places,
                "cause": self.cause(run).map(Cause::name),
            });
            lines.push(envelope.counterexample_line(self.verdict, fields));
        }

        let observations = &self.observations;
        let mut fields = json!({
            "hash": self.plan.hash, "clock": if self.is_simulated { "virtual" } else { "wall" },
            "same": self.is_identical, "changed": self.changed_inputs,
            "schedules": { "tried": tally.runs, "broken": tally.failed_runs },
            "strategies": tally.strategies, "test_counts": tally.counts_json(),
            "goals": tally.goals, "missing": tally.missing_services,
            "observations": observations.to_json(), "warnings": observations.warnings(),
            "accepted": observations.accepted_counts(),
            "delivered": self.delivery.files, "note": self.conclusion(),
            "runs": Vec::from_iter(dir), "failures": self.suite.to_json(dir),
            "switches": self.switch_points, "not_varied": self.not_varied,
        });
        if let (Some(fields), Some(more)) = (fields.as_object_mut(), more.as_object_mut()) {
            fields.append(more);
        }
        lines.push(envelope.verdict_line(self.verdict, fields));
        lines.join("\n")
    }

    /// Prints the first part of the report, which the runs that count failures do not change.
    pub(super) fn print_finding(&mut self, run: &TestRun, runner: &Runner) {
        self.verdict = run.verdict;
        self.locate(run, runner);
        self.has_printed_finding = print_report(self.format_finding(Some(run)).trim_end()).is_ok();
    }

    fn cause(&self, run: &TestRun) -> Option<Cause> {
        if self.is_minimal { Cause::of(run, self.places.as_ref()?) } else { None }
    }

    fn locate(&mut self, run: &TestRun, runner: &Runner) {
        if self.places.is_none() {
            self.places = Places::find(runner, run, self.is_flaky, self.is_minimal);
        }
    }

    fn format_finding(&self, run: Option<&TestRun>) -> String {
        let paint = Painter::stdout();
        let mark = match self.verdict {
            RunVerdict::Held if self.run.is_none() => paint.success("✓ no failure found"),
            verdict => verdict.label(paint),
        };
        let command = paint.bold(&escape_for_display(&self.plan.command));
        let clock = match self.is_simulated {
            true if self.verb == Verb::Replay => "virtual time".to_owned(),
            true => format!("virtual time  {}", paint.bold(&format!("seed 0x{:x}", self.seed))),
            false => "real time".to_owned(),
        };
        let mut out = format!("{mark}  {command}  {clock}\n\n");

        let has_only_skips = self.verdict == RunVerdict::NotExercised
            && self.tally.counts.is_some_and(TestCounts::has_only_skips);
        if let Some(run) = run.filter(|it| it.verdict != RunVerdict::Held && !has_only_skips) {
            write_failure(run, &mut out);
        }
        if let Some(run) = run.filter(|_| self.is_simulated) {
            write_schedule(
                run,
                self.is_minimal,
                &self.places.clone().unwrap_or_default(),
                &mut out,
            );
        }
        if let Some(text) = &self.clock_note {
            write_row("clock", text, &mut out);
        }
        out
    }

    pub(super) fn to_text(&self, dir: Option<&Path>, naming: RunNaming) -> ReportText {
        let mut out = if self.has_printed_finding {
            String::new()
        } else {
            self.format_finding(self.run.as_ref())
        };
        self.write_rows(&mut out);
        if let Some(dir) = dir {
            self.suite.write_rows(self.tally.runs, dir, &mut out);
            self.write_files(&mut out);
        }
        out.push('\n');
        let ending = self.format_ending(dir, naming);
        ReportText { body: if ending.is_empty() { out.trim_end().to_owned() } else { out }, ending }
    }

    /// Returns the run's location, the conclusion, and the next step after a failure.
    fn format_ending(&self, dir: Option<&Path>, naming: RunNaming) -> String {
        let mut out = String::new();
        let mut replay = dir.map(|dir| Offer::new("replay", "", naming.name(dir)));
        if let Some(dir) = dir {
            ending::write_location(dir, &[OUTPUT_FILE, CHANGE_LIST_FILE], &mut out);
            let offer = replay.take_if(|_| self.verdict != RunVerdict::Broken);
            ending::write_offers(offer.as_slice(), &mut out);
            out.push('\n');
        }
        if !self.conclusion().is_empty() {
            write_paragraph(0, self.conclusion(), &mut out);
            out.push('\n');
        }
        if let Some(replay) = replay {
            ending::write_next(
                "fix the cause, then replay this run",
                &[replay.command()],
                &mut out,
            );
        }
        out.trim_end().to_owned()
    }

    fn write_rows(&self, out: &mut String) {
        let Tally { runs, failed_runs, counts, .. } = &self.tally;
        if self.run.is_none() && self.is_simulated {
            let text = match self.switch_points.join(", ") {
                list if list.is_empty() => "threads were not delayed".to_owned(),
                list => format!("at {list}; not between other memory accesses"),
            };
            write_row("switches", &text, out);
        }
        if let Some(text) = counts.and_then(describe_counts) {
            write_row("tests", &text, out);
        }
        if self.verb == Verb::Hunt {
            let seconds = self.begun.elapsed().as_secs_f64();
            let failed = format_thousands(*failed_runs);
            let text =
                format!("{} in {seconds:.1} s, of which {failed} failed", pluralize(*runs, "run"));
            write_row("tried", &text, out);
        }
        NotVaried::write_row(&self.not_varied, out);
        if let Some(caveat) = simulation_caveat().filter(|_| self.is_simulated) {
            write_row("platform", &caveat, out);
        }
        if !self.changed_inputs.is_empty() {
            write_row("differs", &list_names(&self.changed_inputs), out);
        }
        self.observations.write_rows(out);
    }

    fn write_files(&self, out: &mut String) {
        if !self.delivery.files.is_empty() {
            write_row("wrote", &list_names(&self.delivery.files), out);
        }
        if !self.delivery.removed.is_empty() {
            write_row("removed", &list_names(&self.delivery.removed), out);
        }
        if let Some(backup) = &self.delivery.backup {
            write_command_row("originals", &quote_path(backup), out);
        }
        if !self.private_changes.is_empty() {
            let names = list_names(&self.private_changes);
            write_row(
                "untouched",
                &format!("{names}: changed only in the run's private view"),
                out,
            );
        }
    }
}

/// Returns `None` if there were no tests.
fn describe_counts(counts: TestCounts) -> Option<String> {
    let parts = [(counts.failed, "failed"), (counts.passed, "passed"), (counts.skipped, "skipped")];
    let parts = parts.iter().filter(|(count, _)| *count > 0);
    let parts = parts.map(|(count, word)| format!("{} {word}", format_thousands(*count)));
    Some(Vec::from_iter(parts).join(", ")).filter(|text| !text.is_empty())
}
