//! `--shard I/N`: records the result of a part of a hunt, and merges such parts.
//!
//! A hunt ends at its first finding, so the merged result consists of the shards up to the first
//! that has one. It equals the result of the unsharded hunt.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stdout;
use squall_workbench::hunt::Hunt;
use squall_workbench::manifest;
use squall_workbench::{Store, check_saved_run, workloads};

use super::finding::{FindingMetadata, SavedFinding};
use super::report::{self, HuntOutcome, HuntScope};
use super::request::HuntRequest;
use super::tally::HuntTally;
use crate::cli::MergeArgs;
use crate::shards::{self, FORMAT_VERSION, Identity, Shard, program_checksums};
use crate::test::{CommandLine, JunitReport, copy_dir, run_dir_name};

pub(crate) const SHARD_FILE: &str = "hunt-shard.json";

#[derive(Deserialize, Serialize)]
struct ShardFile {
    v: u64,
    shard: Shard,
    identity: Identity,
    scope: HuntScope,
    tally: HuntTally,
    /// The name of the finding's directory, which is a sibling of this file's.
    finding: Option<PathBuf>,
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
        identity: Identity {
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
    let path = saved.path.join(SHARD_FILE);
    manifest::write(&saved.path, SHARD_FILE, format!("{}\n", serde_json::json!(file)).as_bytes())
        .map_err(|error| Failure::input_output(format!("cannot write {}: {error}", path.display())))
}

/// Merges the shards in these files, prints the report, and returns the hunt's exit code.
pub(crate) fn merge(args: &MergeArgs, paths: &[PathBuf]) -> Result<u8, Failure> {
    let shards = shards::read_complete_set(paths, "hunts", read_shard)?;
    let junit = args.junit.as_deref().map(|path| JunitReport::create(path, paths)).transpose()?;
    let (_, first) = &shards[0];
    let runs = &first.identity.runs;
    let requested = Some(runs.end.saturating_sub(runs.start));
    let mut outcome =
        HuntOutcome::new(HuntScope { shard: None, asked: requested, ..first.scope.clone() });
    for (path, shard) in shards {
        outcome.tally.merge(shard.tally);
        if let Some(name) = shard.finding {
            let own = fs::canonicalize(path)?;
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

fn read_shard(path: &Path) -> Result<((Shard, Identity), ShardFile), Failure> {
    let bytes = fs::read(path)
        .map_err(|error| Failure::no_input(format!("cannot read {}: {error}", path.display())))?;
    let file: ShardFile = shards::parse_header(path, &bytes)?;
    if workloads::find(&file.scope.workload).is_none() {
        return Err(shards::damaged(path, "its workload does not exist"));
    }
    Ok(((file.shard, file.identity.clone()), file))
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
