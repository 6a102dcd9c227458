//! Stops a hunt whose servers fail every request, or reject every write, even without faults.

use std::path::PathBuf;
use std::sync::Arc;

use squall_servers::LogExcerpt;
use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::server_hunt::ServerRun;
use squall_world::Plan;

use crate::hunt::evidence::FailedTrial;
use crate::hunt::finding::run_and_save;
use crate::hunt::request::HuntRequest;
use crate::test::server_report::project_dir;

/// The length of the load that confirms a trial run, and the least number of its requests.
const CONFIRMATION_MS: u64 = 3_000;
const CONFIRMATION_REQUESTS: u64 = 20;

/// Repeats a trial run that had no success or refused a write, with a longer load. Returns the
/// saved run if no request succeeds in it, or every write is rejected.
pub(super) fn confirm(
    request: &HuntRequest,
    mut plan: Plan,
) -> Result<Option<FailedTrial>, Failure> {
    let mean_gap_ms = plan.ops.gap_max_ns / 2_000_000;
    plan.phases.main_ms = CONFIRMATION_MS.max(CONFIRMATION_REQUESTS * mean_gap_ms);
    plan.phases.recovery_ms = 0;

    let plan = Arc::new(plan);
    let (saved, checked) = run_and_save(request, Arc::clone(&plan))?;
    let run = ServerRun::new(plan, checked);
    if !(run.has_no_success() || run.has_only_rejected_writes()) || stop::is_requested() {
        saved.abandon();
        return Ok(None);
    }
    Ok(Some(describe(&run, saved.path)))
}

/// Collects the responses of a saved run, and the logs that may explain them.
pub(super) fn describe(run: &ServerRun, dir: PathBuf) -> FailedTrial {
    let project = project_dir(&run.plan);
    let mut logs = Vec::new();
    let mut has_quoted_target = false;
    for node in &run.plan.nodes {
        let log = dir.join("node-logs").join(format!("{node}.log"));
        let LogExcerpt { exception, mut lines, .. } = LogExcerpt::read(&log, &project);

        // Replicas log the same lines, and a database logs mostly routine.
        let is_quoted = run.plan.is_target(node) && !has_quoted_target;
        lines.retain(|_| is_quoted);
        lines.extend(exception.filter(|text| logs.iter().all(|(_, known)| known != text)));
        has_quoted_target |= run.plan.is_target(node) && !lines.is_empty();
        logs.extend(lines.into_iter().map(|line| (node.clone(), line)));
    }
    FailedTrial::new(dir, &run.checked, logs)
}
