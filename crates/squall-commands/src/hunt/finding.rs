//! Saves a finding as an ordinary run, and finds the ones that earlier hunts have saved.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_history::Kind;
use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, pluralize, print_stderr};
use squall_terminal::secrets::mask;
use squall_terminal::stop;
use squall_view::EventSequence;
use squall_workbench::hunt::{Caveat, Depth, Hunt, HuntFinding, fault_counts, find_caveats};
use squall_workbench::{CheckedRun, RunVerdict, SavedRunDir, Store, check_saved_run};
use squall_workbench::{manifest, plan_without_secrets, restore_secrets};
use squall_world::Plan;

use super::request::HuntRequest;
use crate::test::{LogOptions, RunDetail, execute_plan, run_dir_name};

/// The file that marks a saved run as a finding.
const FINDING_FILE: &str = "finding.json";
/// The plan as it was found, before shrinking.
const ORIGINAL_PLAN_FILE: &str = "original.json";
/// Maximum number of saved findings that a hunt tries first.
const SAVED_FINDINGS_MAX: usize = 20;
/// Maximum number of attempts to make a nondeterministic program fail while it is recorded.
const ATTEMPTS_MAX: usize = 5;

/// Where a finding came from.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum FindingOrigin {
    /// The run with this number.
    Run(u64),
    /// An earlier finding in this directory.
    Saved(String),
    /// The run in real time of a hunt with shims.
    #[serde(rename = "real_time")]
    RealTime,
}

impl FindingOrigin {
    /// Returns whether the finding is new, or an earlier hunt has not finished shrinking it.
    pub(crate) fn is_unshrunk(&self) -> bool {
        match self {
            Self::Run(_) => true,
            Self::Saved(dir) => {
                FindingMetadata::read(dir.as_ref()).is_some_and(|it| it.is_cut_short)
            }
            Self::RealTime => false,
        }
    }
}

/// The size of a failing run.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct RunSize {
    /// The number of client operations before the final requests.
    pub(crate) operations: u64,
    /// The number of faults of each kind.
    pub(crate) faults: BTreeMap<String, u64>,
}

impl RunSize {
    pub(crate) fn from_run(plan: &Plan, checked: &CheckedRun) -> Self {
        let requests =
            checked.history.events.iter().filter(|it| it.process.is_client() && !it.is_final);
        let operations = requests.filter(|it| it.kind == Kind::Invoke).count() as u64;
        Self { operations, faults: fault_counts(plan) }
    }

    /// Returns the size before shrinking, without a count that has grown. Clients complete more
    /// operations once a fault is gone, and one random fault may become several edits.
    pub(crate) fn describe_shrinking(&self, original: &Self) -> Option<String> {
        let counts: [(u64, u64, &str); 2] = [
            (original.faults.values().sum(), self.faults.values().sum(), "fault"),
            (original.operations, self.operations, "operation"),
        ];
        let has_shrunk = counts.iter().any(|(before, after, _)| after < before);

        let kept = counts.into_iter().filter(|(before, after, _)| after <= before);
        let parts = Vec::from_iter(kept.map(|(before, _, noun)| pluralize(before, noun)));
        has_shrunk.then(|| format!("shrunk from {}", parts.join(" and ")))
    }
}

/// How often a finding on real servers occurred when its plan was run again.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) struct ReproductionStats {
    pub(crate) tried: u64,
    pub(crate) failed: u64,
}

/// The fields of [`FindingMetadata`] that shrinking determines.
#[derive(Default)]
pub(crate) struct Shrinking {
    pub(crate) original: Option<RunSize>,
    pub(crate) is_cut_short: bool,
    pub(crate) repeats: Option<ReproductionStats>,
}

/// The contents of [`FINDING_FILE`].
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct FindingMetadata {
    /// See [`HuntRequest::describe_system_under_test`].
    subject: String,
    pub(crate) origin: FindingOrigin,
    /// The size before shrinking, if the finding was shrunk.
    pub(crate) original: Option<RunSize>,
    pub(crate) size: RunSize,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) repeats: Option<ReproductionStats>,
    /// Whether shrinking ended at its time limit, or was interrupted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_cut_short: bool,
    /// The seed of the hunt, from which that of the plan is derived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) seed: Option<u64>,
    pub(crate) sequence: EventSequence,
}

/// A finding and its saved run.
pub(crate) struct SavedFinding {
    pub(crate) dir: PathBuf,
    pub(crate) plan: Arc<Plan>,
    pub(crate) checked: CheckedRun,
    pub(crate) metadata: FindingMetadata,
}

/// A finding that is saved before it is shrunk, so that it outlasts the hunt however that ends.
pub(crate) struct Draft {
    saved: SavedRunDir,
    plan: Arc<Plan>,
    checked: CheckedRun,
}

impl SavedFinding {
    /// Returns the ways in which the finding goes beyond Maelstrom.
    pub(crate) fn caveats(&self) -> Vec<Caveat> {
        find_caveats(&self.plan, |plan| check_saved_run(plan, &self.dir).ok().map(|it| it.verdict))
    }
}

impl FindingMetadata {
    fn new(
        request: &HuntRequest,
        (plan, checked): (&Plan, &CheckedRun),
        origin: FindingOrigin,
        Shrinking { original, is_cut_short, repeats }: Shrinking,
    ) -> Self {
        Self {
            subject: request.describe_system_under_test(),
            origin,
            original,
            size: RunSize::from_run(plan, checked),
            repeats,
            is_cut_short,
            seed: Some(request.seed),
            sequence: EventSequence::default(),
        }
    }

    fn write(&self, dir: &Path) -> Result<(), Failure> {
        manifest::write(dir, FINDING_FILE, format!("{:#}\n", serde_json::json!(self)).as_bytes())
            .map_err(|error| write_error(&dir.join(FINDING_FILE), &error))
    }

    /// Replaces the story of the run in `dir`, if that is a finding.
    pub(crate) fn set_story(dir: &Path, story: &EventSequence) {
        if let Some(known) = Self::read(dir) {
            Self { sequence: story.clone(), ..known }.write(dir).ok();
        }
    }

    /// Reads the description of the run in `dir`, if that is a finding.
    pub(crate) fn read(dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(dir.join(FINDING_FILE)).ok()?).ok()
    }
}

/// Runs a plan and saves it.
pub(crate) fn run_and_save(
    request: &HuntRequest,
    mut plan: Arc<Plan>,
) -> Result<(SavedRunDir, CheckedRun), Failure> {
    run_and_update_plan(request, &mut plan, request.test.log_options)
}

/// Like [`run_and_save`], but records in the plan what a run on real servers has determined.
pub(crate) fn run_and_update_plan(
    request: &HuntRequest,
    plan: &mut Arc<Plan>,
    options: LogOptions,
) -> Result<(SavedRunDir, CheckedRun), Failure> {
    let saved = Store::new(&request.test.store).create_run(&plan.workload, &run_dir_name())?;
    // A hunt saves only the runs that have not passed.
    let options = LogOptions { detail: RunDetail::WithLines, compares_errors: true, ..options };
    let performed = execute_plan(plan, &saved, options);
    let (checked, _) = performed.inspect_err(|_| saved.abandon())?;
    Ok((saved, checked))
}

/// Saves a finding, and then replaces it with a smaller one.
pub(crate) fn shrink_and_save(
    request: &HuntRequest,
    hunt: &Hunt,
    finding: &HuntFinding,
    origin: FindingOrigin,
) -> Result<SavedFinding, Failure> {
    let mut status = StatusLine::new();
    status.set("found a violation; shrinking it");
    let is_unshrunk = origin.is_unshrunk();
    let originals = [finding.plan(); ATTEMPTS_MAX];
    if !(request.test.shrinks && is_unshrunk) {
        let (saved, plan, checked) = run_until_failure(request, &originals)?;
        let is_cut_short = is_unshrunk && matches!(origin, FindingOrigin::Saved(_));
        let shrinking = Shrinking { is_cut_short, ..Shrinking::default() };
        return record_finding_with(request, (saved.path, plan, checked), origin, shrinking);
    }

    // A lesson's check would repeat its short hunt anyway.
    let draft =
        (request.depth != Depth::ShortRuns).then(|| Draft::save(request, &originals, &origin));
    let draft = draft.transpose()?.flatten();

    let time_limit = request.shrink_time.filter(|_| request.has_chosen_budget);
    let shrink = || {
        let shrunk = hunt.shrink(finding, time_limit, stop::flag())?;
        let smallest = Arc::new(shrunk.plan.clone());
        let fallback = if draft.is_some() { &[][..] } else { &originals };
        Ok((run_until_failure(request, &[&[&smallest; ATTEMPTS_MAX], fallback].concat())?, shrunk))
    };
    let ((saved, plan, checked), shrunk) = match (shrink(), draft) {
        (Ok(((saved, _, checked), _)), Some(draft)) if !has_failed(&checked) => {
            saved.abandon();
            return draft.keep(request, origin);
        }
        (Err(failure), Some(draft)) => return draft.keep_after(&failure, request, origin),
        (result, draft) => {
            draft.iter().for_each(Draft::discard);
            result?
        }
    };

    let original = (shrunk.plan == *plan).then(|| RunSize {
        operations: shrunk.original_operations,
        faults: fault_counts(finding.plan()),
    });
    if original.is_some() {
        let json = plan_without_secrets(finding.plan());
        manifest::write_plan(&saved.path, ORIGINAL_PLAN_FILE, &json)
            .map_err(|error| write_error(&saved.path.join(ORIGINAL_PLAN_FILE), &error))?;
    }
    let shrinking = Shrinking { original, is_cut_short: shrunk.is_cut_short, repeats: None };
    record_finding_with(request, (saved.path, plan, checked), origin, shrinking)
}

impl Draft {
    /// Saves the first of `plans` that fails, if any does.
    pub(crate) fn save(
        request: &HuntRequest,
        plans: &[&Arc<Plan>],
        origin: &FindingOrigin,
    ) -> Result<Option<Self>, Failure> {
        let (saved, plan, checked) = run_until_failure(request, plans)?;
        if !has_failed(&checked) {
            saved.abandon();
            return Ok(None);
        }

        let shrinking = Shrinking { is_cut_short: true, ..Shrinking::default() };
        FindingMetadata::new(request, (&plan, &checked), origin.clone(), shrinking)
            .write(&saved.path)?;
        Ok(Some(Self { saved, plan, checked }))
    }

    /// Removes the run, once a smaller one has been saved.
    pub(crate) fn discard(&self) {
        self.saved.abandon();
    }

    /// Makes the run the hunt's finding.
    pub(crate) fn keep(
        self,
        request: &HuntRequest,
        origin: FindingOrigin,
    ) -> Result<SavedFinding, Failure> {
        self.saved.mark_latest()?;
        let shrinking = Shrinking { is_cut_short: true, ..Shrinking::default() };
        record_finding_with(request, (self.saved.path, self.plan, self.checked), origin, shrinking)
    }

    /// Like [`Self::keep`], and says why the finding was not shrunk.
    pub(crate) fn keep_after(
        self,
        failure: &Failure,
        request: &HuntRequest,
        origin: FindingOrigin,
    ) -> Result<SavedFinding, Failure> {
        if !stop::is_requested() {
            print_stderr(&format!("squall: the finding was not shrunk: {}", failure.summary()));
        }
        self.keep(request, origin)
    }
}

pub(crate) const fn has_failed(checked: &CheckedRun) -> bool {
    matches!(checked.verdict, RunVerdict::Broken | RunVerdict::NodeError)
}

/// Like [`run_and_save`], but the first Ctrl-C neither prevents the run nor cuts it short, which
/// would change its verdict.
pub(crate) fn run_and_save_whole(
    request: &HuntRequest,
    plan: &Arc<Plan>,
) -> Result<(SavedRunDir, CheckedRun), Failure> {
    loop {
        let was_stopped = stop::is_requested();
        let attempt = || (run_and_save(request, Arc::clone(plan)), stop::is_requested());
        let (result, is_interrupted) = stop::with_stop_deferred(attempt);
        if !is_interrupted {
            return result;
        }
        result.iter().for_each(|(saved, _)| saved.abandon());
        if was_stopped {
            return Err(Failure::environment("the run was interrupted before it was saved"));
        }
    }
}

/// Runs plans until one fails, and keeps only the last run. For a deterministic node, the first
/// plan always fails.
fn run_until_failure(
    request: &HuntRequest,
    plans: &[&Arc<Plan>],
) -> Result<(SavedRunDir, Arc<Plan>, CheckedRun), Failure> {
    let mut last: Option<(SavedRunDir, Arc<Plan>, CheckedRun)> = None;
    for plan in plans {
        let (saved, checked) = run_and_save_whole(request, plan)?;
        let is_done = has_failed(&checked);
        last.replace((saved, Arc::clone(plan), checked)).iter().for_each(|it| it.0.abandon());
        if is_done {
            break;
        }
    }
    Ok(last.expect("there is at least one plan"))
}

/// Marks a failing run as a finding that was not shrunk.
pub(crate) fn record_finding(
    request: &HuntRequest,
    run: (PathBuf, Arc<Plan>, CheckedRun),
    origin: FindingOrigin,
) -> Result<SavedFinding, Failure> {
    record_finding_with(request, run, origin, Shrinking::default())
}

pub(crate) fn record_finding_with(
    request: &HuntRequest,
    (dir, plan, checked): (PathBuf, Arc<Plan>, CheckedRun),
    origin: FindingOrigin,
    shrinking: Shrinking,
) -> Result<SavedFinding, Failure> {
    let mut metadata = FindingMetadata::new(request, (&plan, &checked), origin, shrinking);
    metadata.write(&dir)?;

    // A recording takes another replay, so it waits until the verdict has been shown.
    if !crate::debug::record::is_debuggable(&plan, checked.verdict.as_str()) {
        metadata.sequence = crate::story::create(&plan, &checked, &dir).unwrap_or_default();
    }
    Ok(SavedFinding { dir, plan, checked, metadata })
}

fn write_error(path: &Path, error: &std::io::Error) -> Failure {
    Failure::input_output(format!("cannot write {}: {error}", path.display()))
}

/// Returns the directories and plans of the latest findings about the same subject, newest first.
pub(crate) fn list_saved_findings(request: &HuntRequest) -> Vec<(String, Plan)> {
    let parent = request.test.store.join(request.test.settings.workload.name);
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    let entries = entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_dir()));
    let mut dirs: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    dirs.sort();
    let (subject, mut found) = (request.describe_system_under_test(), Vec::<(String, Plan)>::new());
    for dir in dirs.iter().rev() {
        if found.len() < SAVED_FINDINGS_MAX
            && FindingMetadata::read(dir).is_some_and(|it| mask(&it.subject) == mask(&subject))
            && let Ok(mut plan) = crate::replay::read_plan(&dir.join("plan.json"))
            && restore_secrets(&mut plan).is_ok()
            && plan.clock == squall_world::ClockKind::Virtual
            && found.iter().all(|(_, known)| *known != plan)
        {
            found.push((dir.display().to_string(), plan));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::RunSize;

    #[test]
    fn a_count_that_has_grown_is_not_called_shrunk() {
        let size = |faults, operations| RunSize {
            operations,
            faults: [("kill".to_owned(), faults)].into(),
        };
        let describe =
            |faults, operations| size(faults, operations).describe_shrinking(&size(4, 325));

        assert_eq!(describe(1, 3).unwrap(), "shrunk from 4 faults and 325 operations");
        assert_eq!(describe(1, 337).unwrap(), "shrunk from 4 faults");
        assert_eq!(describe(4, 337), None);
    }
}
