//! Lists saved runs, and resolves a run given as a path, `latest` or a negative index.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use squall_terminal::exit::Failure;

use crate::broken_rule::{RULE_FILE, SavedRule, TIMELINE_FILE};
use crate::platform::CommandPlan;

/// A directory with a plan and one of these files is that of a run.
const RUN_FILES: [&str; 3] = ["trace.jsonl", "results.json", "output.log"];

/// The directory of a saved run, sweep or benchmark.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RunEntry {
    /// Modification time. Names are unsuitable for sorting because they use the local time zone.
    pub(crate) modified: Option<SystemTime>,
    pub(crate) name: String,
    pub(crate) workload: String,
    pub(crate) path: PathBuf,
}

/// A saved run or a plan file, by its kind.
pub(crate) enum SavedRun {
    /// It tests nodes or servers, or is not a run at all.
    Cluster(Location),
    /// It tests a `--command`.
    Command(Location, Box<CommandPlan>),
    /// It is a lesson's broken rule.
    Rule(Location, SavedRule),
}

/// The files of a saved run.
pub(crate) struct Location {
    /// The directory or the file that the user has named.
    pub(crate) path: PathBuf,
    /// It need not exist.
    pub(crate) plan_file: PathBuf,
    /// `None` for a plan without a run.
    pub(crate) dir: Option<PathBuf>,
}

/// Finds a saved run or a plan file, and tells its kind. Every command opens one in this way.
pub(crate) fn load(store: &str, run: &str) -> Result<SavedRun, Failure> {
    let path = find(Path::new(store), run)?;
    let (plan_file, dir) = if path.is_file() {
        // A committed plan may be called `plan.json` too.
        let is_of_run = path.file_name().is_some_and(|name| name == "plan.json")
            && RUN_FILES.iter().any(|name| path.with_file_name(name).is_file());
        let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
        (path.clone(), is_of_run.then(|| parent.unwrap_or(Path::new(".")).to_owned()))
    } else {
        (path.join("plan.json"), Some(path.clone()))
    };

    let location = Location { path, plan_file, dir };
    if let Some(rule) = SavedRule::read(&location.path)? {
        return Ok(SavedRun::Rule(location, rule));
    }
    Ok(match CommandPlan::read(&location.plan_file)? {
        Some(plan) => SavedRun::Command(location, Box::new(plan)),
        None => SavedRun::Cluster(location),
    })
}

impl Location {
    /// Fails unless the plan exists. `run` is the user's name for it.
    pub(crate) fn require_plan(self, run: &str) -> Result<(PathBuf, Option<PathBuf>), Failure> {
        if self.plan_file.is_file() {
            return Ok((self.plan_file, self.dir));
        }
        Err(Failure::no_input(format!(
            "run {run} not found: expected the directory of a run, a plan file, latest, or -1"
        )))
    }
}

/// Resolves `run` to the directory of a saved run, or to a file.
pub fn find(store: &Path, run: &str) -> Result<PathBuf, Failure> {
    match run.parse::<i64>() {
        Ok(back) if back < 0 => nth_newest_run(store, back.unsigned_abs()),
        _ if run == "latest" && !store.exists() => Err(Failure::no_input(format!(
            "no saved run in {}, which does not exist; to make one, run: squall demo",
            store.display()
        ))),
        _ if run == "latest" => Ok(latest_run(store)),
        _ => Ok(resolve_link_files(Path::new(run))),
    }
}

/// Returns `latest`, or the newest run with a plan if that is a lesson's broken rule.
pub fn find_latest_with_plan(store: &Path) -> Result<PathBuf, Failure> {
    let latest = find(store, "latest")?;
    if !latest.join(RULE_FILE).is_file() {
        return Ok(latest);
    }
    let newest = list_runs(store).into_iter().rfind(|run| run.path.join("plan.json").is_file());
    Ok(newest.map_or(latest, |run| run.path))
}

/// Falls back to the newest run if the link is gone, as it may be after `squall clean`.
fn latest_run(store: &Path) -> PathBuf {
    let link = store.join("latest");
    match link.symlink_metadata() {
        Ok(_) => resolve_link_files(&link),
        Err(_) => nth_newest_run(store, 1).unwrap_or(link),
    }
}

/// Follows the text files that replace `latest` and `current` on a disk without symbolic links.
/// Returns any other path unchanged.
pub(crate) fn resolve_link_files(path: &Path) -> PathBuf {
    let follow = |link: &Path| {
        let run = read_link_file(link)?;
        Some(run.components().chain(path.strip_prefix(link).ok()?.components()).collect())
    };
    path.components().as_path().ancestors().find_map(follow).unwrap_or_else(|| path.to_owned())
}

/// Returns the directory that `link` names, if it is a text file in place of a symbolic link.
pub(crate) fn read_link_file(link: &Path) -> Option<PathBuf> {
    let has_link_name = link.ends_with("latest") || link.ends_with("current");
    if !has_link_name || !link.is_file() {
        return None;
    }

    let target = fs::read_to_string(link).ok()?;
    Some(link.with_file_name(target.lines().next()?)).filter(|run| run.is_dir())
}

/// Returns all saved runs, sweeps and benchmarks, oldest first.
pub(crate) fn list_runs(store: &Path) -> Vec<RunEntry> {
    let mut runs = Vec::new();
    for of_workload in fs::read_dir(store).into_iter().flatten().flatten() {
        if is_real_dir(&of_workload) {
            let entries = fs::read_dir(of_workload.path()).into_iter().flatten().flatten();
            runs.extend(
                entries
                    .filter(is_real_dir)
                    .filter_map(|run| RunEntry::from_dir_entries(&of_workload, &run)),
            );
        }
    }
    runs.sort();
    runs
}

/// Excludes symlinks and copies of them, since their runs are already listed. Also excludes the
/// cache that Python writes beside the program of a demo.
fn is_real_dir(entry: &fs::DirEntry) -> bool {
    let is_link = entry.path().file_stem().is_some_and(|it| it == "latest" || it == "current");
    let is_cache = entry.file_name() == "__pycache__";
    !is_link && !is_cache && entry.file_type().is_ok_and(|kind| kind.is_dir())
}

impl RunEntry {
    fn from_dir_entries(workload: &fs::DirEntry, run: &fs::DirEntry) -> Option<Self> {
        let path = run.path();
        // Use the trace's modification time, since plans may be edited by hand.
        let modified = ["trace.jsonl", "sweep.jsonl", "bench.md", "output.log", "hunt-shard.json"]
            .into_iter()
            .chain([TIMELINE_FILE])
            .find_map(|name| path.join(name).metadata().and_then(|data| data.modified()).ok());
        let name = run.file_name().into_string().ok()?;
        Some(Self { modified, name, workload: workload.file_name().into_string().ok()?, path })
    }
}

fn nth_newest_run(store: &Path, n: u64) -> Result<PathBuf, Failure> {
    let mut runs = list_runs(store);
    runs.retain(|run| ["plan.json", RULE_FILE].iter().any(|name| run.path.join(name).is_file()));
    let at = usize::try_from(n).ok().and_then(|n| runs.len().checked_sub(n));
    let found = at.and_then(|at| runs.get(at));
    found.map(|run| run.path.clone()).ok_or_else(|| {
        let (count, store) = (runs.len(), store.display());
        Failure::no_input(format!("run -{n} not found: the number of runs in {store} is {count}"))
    })
}
