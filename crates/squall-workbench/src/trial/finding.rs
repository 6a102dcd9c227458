//! A failing run of a [`Trial`]: its saved directory and its report.

use std::fmt;
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_check::text::{TextStyle, format_story_with_advice};
use squall_check::{Outcome, Verdict};
use squall_history::Kind;
use squall_terminal::out::{Painter, escape_for_display, pluralize, quote_path};
use squall_view::EventSequence;
use squall_world::Plan;

use super::Trial;
use crate::plan::RunError;
use crate::run::trace_header;
use crate::saved::sequence::{explain_run_with, write_event_sequence};
use crate::saved::store::{SavedRunDir, Store, StoreError};
use crate::search::hunt::fault_counts;
use crate::verdict::check::{CheckedRun, check_run};

/// A failing run, shrunk and saved. It is displayed as its report.
#[derive(Debug)]
#[non_exhaustive]
pub struct TrialFinding {
    /// The plan that reproduces the failure.
    pub plan: Arc<Plan>,
    /// The run, with its verdict and history.
    pub run: CheckedRun,
    /// The run's directory, or the reason why it could not be saved.
    pub dir: Result<PathBuf, RunError>,
    /// Where the run came from, such as `with seed 3`.
    origin: String,
    story: Option<EventSequence>,
}

impl Trial {
    /// Saves a failing run. It is still reported if that fails.
    pub(super) fn describe_failure(
        &self,
        origin: String,
        plan: Arc<Plan>,
        run: CheckedRun,
    ) -> TrialFinding {
        let dir = self.run_and_save(&plan).and_then(|(dir, again)| match again.hash == run.hash {
            true => Ok(dir),
            false => Err(RunError::Node("the node is not deterministic".to_owned())),
        });
        let trace = dir.as_ref().ok().and_then(|dir| File::open(dir.join("trace.jsonl")).ok());
        let story = trace.map(|trace| {
            let never = AtomicBool::new(false);
            explain_run_with(&mut BufReader::new(trace), (&plan, &run), Some(&self.node), &never)
        });
        TrialFinding { plan, run, dir, origin, story }
    }

    pub(super) fn run_and_save(&self, plan: &Arc<Plan>) -> Result<(PathBuf, CheckedRun), RunError> {
        let store = Store::new(self.store.clone().unwrap_or_else(default_store));
        let stamp = squall_terminal::now().as_millis().to_string();
        let saved = store.create_run(&plan.workload, &stamp).map_err(store_error)?;
        let checked = self.record(plan, &saved).inspect_err(|_| saved.abandon())?;
        Ok((saved.path, checked))
    }

    fn record(&self, plan: &Arc<Plan>, saved: &SavedRunDir) -> Result<CheckedRun, RunError> {
        let mut world = self.build(plan)?;
        saved.write_plan(plan).map_err(store_error)?;
        world.record(saved.create_trace().map_err(store_error)?, &trace_header(plan));
        let report = world.run();
        if let Some(error) = &report.trace_error {
            return Err(RunError::Environment(format!("cannot write the trace: {error}")));
        }
        let checked = check_run(plan, report);
        saved.finish(&checked).map_err(store_error)?;
        Ok(checked)
    }
}

fn store_error(error: StoreError) -> RunError {
    let (StoreError::Create(path, error) | StoreError::Write(path, error)) = error;
    RunError::Environment(format!("cannot write {}: {error}", path.display()))
}

/// Returns a directory below Cargo's target directory, which holds the running test.
fn default_store() -> PathBuf {
    let test = std::env::current_exe().unwrap_or_default();
    let is_target =
        |dir: &&Path| [".rustc_info.json", "CACHEDIR.TAG"].iter().any(|it| dir.join(it).exists());
    test.ancestors().find(is_target).unwrap_or(Path::new("target")).join("squall")
}

impl TrialFinding {
    /// Returns the number of client operations, apart from the final requests.
    #[must_use]
    pub fn operation_count(&self) -> u64 {
        let events = self.run.history.events.iter().filter(|it| it.process.is_client());
        events.filter(|it| it.kind == Kind::Invoke && !it.is_final).count() as u64
    }

    /// Returns the number of faults, including late messages.
    #[must_use]
    pub fn fault_count(&self) -> u64 {
        fault_counts(&self.plan).values().sum()
    }

    /// Returns the violation, as the clients saw it.
    fn story(&self) -> Vec<String> {
        let run = &self.run;
        let why = run.explain_verdict().map_or_else(String::new, |why| format!(": {why}"));
        let mut lines = vec![format!("{} {}{why}", run.verdict.as_str(), self.origin)];
        lines.extend(run.findings.iter().map(|(it, _)| format!("{it}; help: {}", it.help)));
        lines.extend(run.exits.iter().map(|(node, how)| format!("{node} {how}")));
        let is_broken = |outcome: &&Outcome| outcome.verdict == Verdict::Broken;
        for outcome in run.promises.iter().map(|(_, outcome)| outcome).filter(is_broken) {
            let (advice, others_in) = (run.advice(outcome), "results.json");
            let show = |_: TextStyle, text: &str| text.to_owned();
            lines.push(String::new());
            lines.extend(format_story_with_advice(outcome, run.scene(), &advice, others_in, &show));
        }
        lines
    }
}

impl fmt::Display for TrialFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.story().iter().try_for_each(|line| writeln!(f, "{}", escape_for_display(line)))?;
        let dir = match &self.dir {
            Ok(dir) => dir,
            Err(why) => return write!(f, "\nThe run was not saved: {why}"),
        };
        let mut events = String::new();
        self.story.iter().for_each(|it| write_event_sequence(it, Painter::none(), &mut events));
        let faults = pluralize(self.fault_count(), "fault");
        let operations = pluralize(self.operation_count(), "operation");
        writeln!(f, "\n{events}  needs      {faults} and {operations}")?;
        writeln!(f, "  view       squall view {}", quote_path(dir))?;
        write!(f, "  keep       copy its plan.json, and pass that to Trial::assert_replay_held")
    }
}
