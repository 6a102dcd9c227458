//! Adds source lines to a saved run. Reading them slows a run down by more than half, so that is
//! done in a replay, once the run has failed or is examined.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use squall_servers::ACTIVITY_FILE;
use squall_terminal::exit::Failure;
use squall_terminal::threads;
use squall_workbench::manifest;
use squall_world::{Plan, Report};
use tempfile::TempDir;

use super::{RunOptions, Scratch, run_with};
use crate::story::SOURCES_FILE;
use crate::test::RunDetail;

/// Replays the run in `dir`, and replaces its activity if the replay has the same `hash`.
pub(crate) fn add_source_lines(plan: &Plan, dir: &Path, hash: &str) -> Result<Report, Failure> {
    let scratch = Scratch::shared()?;
    let logs = TempDir::new_in(scratch.path())?;
    let replay = || {
        let logs = Some(logs.path());
        let options = RunOptions { logs, detail: RunDetail::WithLines, ..RunOptions::default() };
        run_with(&mut Arc::new(plan.clone()), options).map(|ended| ended.report)
    };
    // A simulation pins its thread to one CPU, which later threads must not inherit.
    let report = threads::join(replay, || ()).0?;
    if format!("{:016x}", report.hash) != hash {
        return Ok(report);
    }

    // The sources come last, because they mark the activity as complete.
    for name in [ACTIVITY_FILE, SOURCES_FILE] {
        let text = fs::read_to_string(logs.path().join(name))?;

        // A run in a read-only directory can still be replayed.
        if manifest::write(dir, &format!("node-logs/{name}"), text.as_bytes()).is_err() {
            break;
        }
    }
    Ok(report)
}
