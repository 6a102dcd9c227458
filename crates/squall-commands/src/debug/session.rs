//! A failure that is open for questions, from a terminal or a page.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, fs};

use serde_json::{Value, json};
use squall_debugger::{Debugger, Experiments, Print, Recording, RecordingError};
use squall_terminal::exit::Failure;
use squall_terminal::out::StatusLine;
use squall_workbench::{CheckedRun, check_saved_run, manifest};
use squall_world::Plan;

use super::record;
use crate::broken_rule::SavedRule;
use crate::{replay, story};

/// Records a lesson's rule again, given the `origin` of its recording.
pub type RuleRecorder = fn(&Value, &[Print]) -> Result<Recording, RecordingError>;

type Recorder = Box<dyn Fn(&[Print]) -> Result<Recording, RecordingError>>;

/// A debugger, and the means to replay its failure.
pub struct DebugSession {
    pub(super) debugger: Debugger,
    pub(super) record: Recorder,
    /// The directory of the run, if it is one of recorded nodes, which can have experiments.
    node_run: Option<PathBuf>,
    experiments: Option<Experiments>,
}

impl DebugSession {
    /// Opens the failed run in `dir`, and records it if that has not been done.
    ///
    /// # Errors
    /// If the run cannot be read, or is not a failure of a user's nodes.
    pub fn open_run(dir: &Path) -> Result<Self, Failure> {
        Self::open_recorded_run(dir).map_or_else(|| Self::from_run(dir, record_run(dir)?), Ok)
    }

    /// Opens the failed run in `dir`, if it has a recording.
    pub(super) fn open_recorded_run(dir: &Path) -> Option<Self> {
        Self::from_run(dir, Debugger::new(record::load(dir)?)).ok()
    }

    fn from_run(dir: &Path, debugger: Debugger) -> Result<Self, Failure> {
        // `latest` moves on with the next run.
        let dir = dir.canonicalize()?;
        let has_nodes = replay::read_plan(&dir.join("plan.json")).is_ok_and(|it| !it.has_servers());
        let has_code = debugger.source_paths().next().is_some();
        let node_run =
            (has_nodes && has_code && !cfg!(target_family = "wasm")).then(|| dir.clone());
        let record = move |prints: &[Print]| {
            let (_, checked) = read_run(&dir).map_err(to_recording_error)?;
            record::record(&locate_programs(&dir)?, &checked, &dir, prints)
        };
        Ok(Self { debugger, record: Box::new(record), node_run, experiments: None })
    }

    /// Opens the broken rule in `dir`, and records it if that has not been done.
    ///
    /// # Errors
    /// If the rule cannot be recorded.
    pub fn open_rule(dir: &Path, rule: &SavedRule, record: RuleRecorder) -> Result<Self, Failure> {
        let recording = record_saved_rule(dir, rule, record).map_err(|error| {
            let timeline = squall_terminal::out::quote_path(dir);
            let why = super::explain_refusal(&error);
            Failure::usage(format!("{why} To see the rule's steps, run: squall view {timeline}"))
        })?;
        Ok(Self::from_rule(recording, record))
    }

    /// Opens a file that holds only the recording of a broken rule.
    pub(super) fn open_rule_file(file: &Path, record: RuleRecorder) -> Result<Self, Failure> {
        let failed =
            |error: &dyn fmt::Display| Failure::data(format!("{}: {error}", file.display()));
        let recording = Recording::parse(&fs::read(file).map_err(|it| failed(&it))?)
            .map_err(|it| failed(&it))?;
        Ok(Self::from_rule(recording, record))
    }

    fn from_rule(recording: Recording, record: RuleRecorder) -> Self {
        let origin = recording.origin.clone();
        Self {
            debugger: Debugger::new(recording),
            record: Box::new(move |prints| record(&origin, prints)),
            node_run: None,
            experiments: None,
        }
    }

    /// Answers a page's question. Both are JSON.
    ///
    /// # Errors
    /// If the question has no answer.
    pub fn ask(&mut self, question: &str) -> Result<String, Failure> {
        let kind = serde_json::from_str::<Value>(question).unwrap_or_default()["ask"].take();
        if kind == "experiments" {
            return Ok(self.experiment()?.1.to_string());
        }

        let answer = self.debugger.ask(question, &self.record);
        let mut answer = answer.map_err(|error| Failure::usage(error.to_string()))?;
        if kind == "open" {
            answer["canExperiment"] = json!(self.can_experiment());
        }
        Ok(answer.to_string())
    }

    pub(super) const fn can_experiment(&self) -> bool {
        self.node_run.is_some()
    }

    /// Like [`Self::experiment`], but shows a status line meanwhile.
    pub(super) fn experiment_with_status(&mut self) -> Result<(String, Value), Failure> {
        let mut status = StatusLine::new();
        status.set("replaying the run with one line changed at a time; Ctrl-C skips this");
        let result = self.experiment();
        status.clear();
        result
    }

    /// Returns the results of the experiments as text and as JSON. It performs them only once.
    fn experiment(&mut self) -> Result<(String, Value), Failure> {
        let experiments = match (self.experiments.take(), &self.node_run) {
            (Some(known), _) => known,
            #[cfg(not(target_family = "wasm"))]
            (None, Some(dir)) => {
                let plan = replay::prepare_plan(None, &dir.join("plan.json"), true)?;
                super::experiments::run(&plan, &read_run(dir)?.1, &self.debugger)?
            }
            _ => {
                let why = "experiments need a recorded run of nodes, not of servers or of a rule";
                return Err(Failure::usage(why));
            }
        };
        Ok(self.debugger.report_experiments(self.experiments.insert(experiments)))
    }
}

/// Returns the recording of the broken rule in `dir`, and saves it there if it is new.
///
/// # Errors
/// If the rule cannot be recorded.
pub fn record_saved_rule(
    dir: &Path,
    rule: &SavedRule,
    record: RuleRecorder,
) -> Result<Recording, RecordingError> {
    let unrepeatable = || RecordingError::Failed("the rule cannot be repeated exactly".to_owned());
    let origin = rule.origin.as_ref().ok_or_else(unrepeatable)?;
    if let Some(mut recording) = record::load(dir) {
        recording.origin = origin.clone();
        return Ok(recording);
    }

    // In a read-only directory, the rule is recorded again when that is needed.
    let recording = record(origin, &[])?;
    manifest::write(dir, record::RECORDING_FILE, recording.to_json().as_ref()).ok();
    Ok(recording)
}

/// Returns whether [`DebugSession::open_run`] accepts the run in `dir`.
#[must_use]
pub fn can_debug(dir: &Path) -> bool {
    let verdict = read_results(dir)["verdict"].as_str().unwrap_or_default().to_owned();
    replay::read_plan(&dir.join("plan.json"))
        .is_ok_and(|plan| record::is_debuggable(&plan, &verdict))
}

fn read_results(dir: &Path) -> Value {
    serde_json::from_slice(&fs::read(dir.join("results.json")).unwrap_or_default())
        .unwrap_or_default()
}

fn read_run(dir: &Path) -> Result<(Arc<Plan>, CheckedRun), Failure> {
    let plan = Arc::new(replay::read_plan(&dir.join("plan.json"))?);
    let mut checked = check_saved_run(&plan, dir)
        .map_err(|error| Failure::data(format!("{}: {error}", dir.display())))?;
    if let Some(hash) =
        read_results(dir)["hash"].as_str().and_then(|it| u64::from_str_radix(it, 16).ok())
    {
        checked.hash = hash;
    }
    Ok((plan, checked))
}

fn locate_programs(dir: &Path) -> Result<Plan, RecordingError> {
    replay::prepare_plan(None, &dir.join("plan.json"), true).map_err(to_recording_error)
}

fn record_run(dir: &Path) -> Result<Debugger, Failure> {
    let (plan, checked) = read_run(dir)?;
    if !record::is_debuggable(&plan, checked.verdict.as_str()) {
        let subject = if record::is_on_shims(&plan) {
            "servers"
        } else if plan.has_servers() {
            "servers on the shims (--engine shims)"
        } else {
            "your own nodes"
        };
        return Err(Failure::usage(format!(
            "the debugger opens only failed runs of {subject}; try: squall view {}",
            squall_terminal::out::quote_path(dir)
        )));
    }

    let recorded = locate_programs(dir)
        .and_then(|plan| Ok((record::load_or_record(&plan, &checked, dir)?, plan)));
    match recorded {
        Ok((recording, plan)) => {
            // An older story has other steps, and `replay --step` takes its numbers from that file.
            story::create(&plan, &checked, dir);
            Ok(Debugger::new(recording))
        }
        Err(error) => {
            let mut timeline = record::read_timeline(&checked, dir);
            timeline.notice = Some(super::explain_refusal(&error));
            let story = story::load(dir).or_else(|| story::create(&plan, &checked, dir));
            Ok(Debugger::with_story(timeline, &story.unwrap_or_default()))
        }
    }
}

fn to_recording_error(failure: Failure) -> RecordingError {
    RecordingError::Failed(failure.into_text())
}

impl fmt::Debug for DebugSession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DebugSession").finish_non_exhaustive()
    }
}
