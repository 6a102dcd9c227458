//! `--shard I/N`: records the result of a part of a hunt, and merges such parts.
//!
//! A hunt ends at its first finding, so the merged result consists of the shards up to the first
//! that has one. It equals the result of the unsharded hunt.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stdout};
use squall_workbench::hunt::Hunt;
use squall_workbench::{Store, check_saved_run, workloads};

use super::finding::{FindingMetadata, SavedFinding};
use super::report::{self, HuntOutcome, HuntScope};
use super::request::HuntRequest;
use super::tally::HuntTally;
use crate::cli::MergeArgs;
use crate::test::{
    CommandLine, JunitReport, Shard, check_all_shards_present, copy_dir, program_checksums,
    run_dir_name,
};

pub(crate) const SHARD_FILE: &str = "hunt-shard.json";
/// The version of the file's format.
const FORMAT_VERSION: u64 = 1;

#[derive(Deserialize, Serialize)]
struct ShardFile {
    v: u64,
    shard: Shard,
    identity: HuntIdentity,
    scope: HuntScope,
    tally: HuntTally,
    /// The name of the finding's directory, which is a sibling of this file's.
    finding: Option<PathBuf>,
}

/// Everything that must be equal in the shards of one hunt.
#[derive(Deserialize, PartialEq, Eq, Serialize)]
struct HuntIdentity {
    squall: String,
    command: Option<CommandLine>,
    runs: Range<u64>,
    /// The checksums of the files under `--bin`.
    programs: Vec<u64>,
    /// The hash of one run, which exposes differences that the other fields miss.
    probe: u64,
}

/// Saves the result of a finished shard.
pub(super) fn save(
    request: &HuntRequest,
    shard: Shard,
    hunt: &Hunt,
    outcome: &HuntOutcome,
) -> Result<(), Failure> {
    let name = |finding: &SavedFinding| finding.dir.file_name().unwrap_or_default().into();
    let file = ShardFile {
        v: FORMAT_VERSION,
        shard,
        identity: HuntIdentity {
            squall: env!("CARGO_PKG_VERSION").to_owned(),
            command: CommandLine::current_for_subcommand("hunt")
                .map(CommandLine::without_local_flags),
            runs: request.all_runs.clone(),
            programs: program_checksums(&request.test.settings),
            probe: hunt.calibration_hash(),
        },
        scope: outcome.scope.clone(),
        tally: outcome.tally.clone(),
        finding: outcome.finding.as_ref().map(name),
    };
    let saved =
        Store::new(&request.test.store).create_run(&outcome.scope.workload, &run_dir_name())?;
    let (path, partial) = (saved.path.join(SHARD_FILE), saved.path.join("hunt-shard.partial"));
    fs::write(&partial, format!("{}\n", serde_json::json!(file)))
        .and_then(|()| fs::rename(&partial, &path))
        .map_err(|error| Failure::input_output(format!("cannot write {}: {error}", path.display())))
}

/// Merges the shards in these files, prints the report, and returns the hunt's exit code.
pub(crate) fn merge(args: &MergeArgs, paths: &[PathBuf]) -> Result<u8, Failure> {
    let shards = read_sorted_shards(paths)?;
    let junit = args.junit.as_deref().map(JunitReport::create).transpose()?;
    let (_, first) = &shards[0];
    let runs = &first.identity.runs;
    let requested = Some(runs.end.saturating_sub(runs.start));
    let mut outcome =
        HuntOutcome::new(HuntScope { shard: None, asked: requested, ..first.scope.clone() });
    for (path, shard) in shards {
        outcome.tally.merge(shard.tally);
        if let Some(name) = shard.finding {
            let own = fs::canonicalize(&path)?;
            let siblings = own.ancestors().nth(2).unwrap_or(&own);
            let dir = siblings.join(name.file_name().unwrap_or_default());
            outcome.finding = Some(import_finding(&dir, &outcome.scope.workload, &args.store)?);
            break;
        }
    }
    if args.json {
        print_stdout(&report::json_start_line(&outcome.scope))?;
    }
    outcome.print(args.json, junit, None)
}

/// Checks that the files are exactly the shards of one hunt, and returns them in order.
fn read_sorted_shards(paths: &[PathBuf]) -> Result<Vec<(PathBuf, ShardFile)>, Failure> {
    let mut shards: BTreeMap<u64, (PathBuf, ShardFile)> = BTreeMap::new();
    for path in paths {
        let file = read_shard(path)?;
        let both = |other: &Path| format!("{} and {}", other.display(), path.display());
        if let Some((other, first)) = shards.values().next()
            && let Some(why) = describe_mismatch(first, &file)
        {
            return Err(Failure::data(format!("{} are from different hunts: {why}", both(other))));
        }
        let shard = file.shard;
        if let Some((other, _)) = shards.insert(shard.index, (path.clone(), file)) {
            let both = both(&other);
            return Err(Failure::data(format!(
                "{both} are both shard {shard}; remove one of them"
            )));
        }
    }
    let count = shards.values().next().map_or(1, |(_, file)| file.shard.count);
    check_all_shards_present(&shards, count)?;
    Ok(shards.into_values().collect())
}

fn read_shard(path: &Path) -> Result<ShardFile, Failure> {
    let label = path.display();
    let damaged =
        |why: String| Failure::data(format!("{label}: {why}; copy or run this shard again"));
    let bytes = fs::read(path)
        .map_err(|error| Failure::no_input(format!("cannot read {label}: {error}")))?;
    let json: serde_json::Value =
        serde_json::from_slice(&bytes).map_err(|error| damaged(error.to_string()))?;
    if json["v"].as_u64() > Some(FORMAT_VERSION) {
        return Err(Failure::data(format!("{label} needs a newer version of squall")));
    }
    let file: ShardFile = serde_json::from_value(json).map_err(|it| damaged(it.to_string()))?;
    if file.shard.index >= file.shard.count || workloads::find(&file.scope.workload).is_none() {
        return Err(damaged("the shard or its workload does not exist".to_owned()));
    }
    Ok(file)
}

/// Describes the first difference between the hunts of two shards.
fn describe_mismatch(a: &ShardFile, b: &ShardFile) -> Option<String> {
    let line =
        |it: &HuntIdentity| it.command.as_ref().map(CommandLine::to_line).unwrap_or_default();
    let (one, other) = (&a.identity, &b.identity);
    let why = if a.shard.count != b.shard.count {
        format!("they are shards {} and {}", a.shard, b.shard)
    } else if one.command != other.command {
        format!("their commands are `{}` and `{}`", line(one), line(other))
    } else if one.programs != other.programs {
        "their programs (--bin) have different contents".to_owned()
    } else if one != other {
        "squall or the nodes differ between them".to_owned()
    } else {
        return None;
    };
    Some(escape_for_display(&why).into_owned())
}

/// Copies a shard's finding into the store, as if it had been found here.
fn import_finding(dir: &Path, workload: &str, store: &Path) -> Result<SavedFinding, Failure> {
    let unreadable = |why: String| {
        Failure::no_input(format!("cannot read the finding in {}: {why}", dir.display()))
    };
    let metadata = FindingMetadata::read(dir)
        .ok_or_else(|| unreadable("finding.json is missing or damaged".to_owned()))?;
    let plan = Arc::new(crate::replay::read_plan(&dir.join("plan.json"))?);
    let checked = check_saved_run(&plan, dir).map_err(|error| unreadable(error.to_string()))?;
    let saved = Store::new(store).create_run(workload, &run_dir_name())?;
    copy_dir(dir, &saved.path).inspect_err(|_| saved.abandon())?;
    saved.mark_latest()?;
    Ok(SavedFinding { dir: saved.path, plan, checked, metadata })
}
