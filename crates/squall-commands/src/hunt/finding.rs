//! Saves a finding as an ordinary run, and finds the ones that earlier hunts have saved.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_history::Kind;
use squall_terminal::exit::Failure;
use squall_terminal::out::pluralize;
use squall_terminal::secrets::mask;
use squall_terminal::stop;
use squall_view::EventSequence;
use squall_workbench::hunt::{Caveat, Hunt, HuntFinding, fault_counts, find_caveats};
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

impl SavedFinding {
    /// Returns the ways in which the finding goes beyond Maelstrom.
    pub(crate) fn caveats(&self) -> Vec<Caveat> {
        find_caveats(&self.plan, |plan| check_saved_run(plan, &self.dir).ok().map(|it| it.verdict))
    }
}

impl FindingMetadata {
    /// Replaces the story of the run in `dir`, if that is a finding.
    pub(crate) fn set_story(dir: &Path, story: &EventSequence) {
        if let Some(known) = Self::read(dir) {
            let metadata = Self { sequence: story.clone(), ..known };
            write_file(dir, FINDING_FILE, &format!("{:#}\n", serde_json::json!(metadata))).ok();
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

/// Shrinks a finding, and saves its run.
pub(crate) fn shrink_and_save(
    request: &HuntRequest,
    hunt: &Hunt,
    finding: &HuntFinding,
    origin: FindingOrigin,
) -> Result<SavedFinding, Failure> {
    let is_shrunk = request.test.shrinks && matches!(origin, FindingOrigin::Run(_));
    let time_limit = request.shrink_time.filter(|_| request.has_chosen_budget);
    let shrunk = is_shrunk.then(|| hunt.shrink(finding, time_limit, stop::flag())).transpose()?;
    let smallest = shrunk.as_ref().map(|it| Arc::new(it.plan.clone()));
    let plans = smallest.iter().cycle().take(ATTEMPTS_MAX).chain([finding.plan(); ATTEMPTS_MAX]);
    // An interruption must not lose the finding, or cut its run short.
    let (saved, plan, checked) = stop::with_stop_deferred(|| run_until_failure(request, plans))?;
    let is_cut_short = shrunk.as_ref().is_some_and(|it| it.is_cut_short);
    let shrunk = shrunk.filter(|it| it.plan == *plan);
    let original = shrunk.map(|it| RunSize {
        operations: it.original_operations,
        faults: fault_counts(finding.plan()),
    });
    if original.is_some() {
        let json = plan_without_secrets(finding.plan());
        manifest::write_plan(&saved.path, ORIGINAL_PLAN_FILE, &json)
            .map_err(|error| write_error(&saved.path.join(ORIGINAL_PLAN_FILE), &error))?;
    }
    let shrinking = Shrinking { original, is_cut_short, repeats: None };
    record_finding_with(request, (saved.path, plan, checked), origin, shrinking)
}

/// Runs plans until one fails, and keeps only the last run. For a deterministic node, the first
/// plan always fails.
fn run_until_failure<'p>(
    request: &HuntRequest,
    plans: impl Iterator<Item = &'p Arc<Plan>>,
) -> Result<(SavedRunDir, Arc<Plan>, CheckedRun), Failure> {
    let mut last: Option<(SavedRunDir, Arc<Plan>, CheckedRun)> = None;
    for plan in plans {
        let (saved, checked) = run_and_save(request, Arc::clone(plan))?;
        let has_failed = matches!(checked.verdict, RunVerdict::Broken | RunVerdict::NodeError);
        last.replace((saved, Arc::clone(plan), checked)).iter().for_each(|it| it.0.abandon());
        if has_failed || stop::is_requested() {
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
    Shrinking { original, is_cut_short, repeats }: Shrinking,
) -> Result<SavedFinding, Failure> {
    // A recording takes another replay, so it waits until the verdict has been shown.
    let is_deferred = crate::debug::record::is_debuggable(&plan, checked.verdict.as_str());
    let story = if is_deferred { None } else { crate::story::create(&plan, &checked, &dir) };
    let metadata = FindingMetadata {
        subject: request.describe_system_under_test(),
        origin,
        original,
        size: RunSize::from_run(&plan, &checked),
        repeats,
        is_cut_short,
        seed: Some(request.seed),
        sequence: story.unwrap_or_default(),
    };
    write_file(&dir, FINDING_FILE, &format!("{:#}\n", serde_json::json!(metadata)))?;
    Ok(SavedFinding { dir, plan, checked, metadata })
}

fn write_file(dir: &Path, name: &str, text: &str) -> Result<(), Failure> {
    manifest::write(dir, name, text.as_bytes())
        .map_err(|error| write_error(&dir.join(name), &error))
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
