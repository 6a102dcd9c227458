//! Saves the evidence when the servers of a cluster file run, but never become ready. The command
//! still ends with an error instead of a verdict, since the cluster file may be to blame.

use std::path::Path;
use std::sync::Arc;

use squall_terminal::exit::{Cause, Failure};
use squall_terminal::out::{Painter, print_stderr};
use squall_terminal::stop;
use squall_workbench::{SavedRunDir, Store, write_event_sequence};
use squall_world::{ClockKind, Plan};

use super::{LogOptions, RunDetail, execute_plan, run_dir_name};
use crate::story;

/// Removes the directory of a run that has ended with an error, unless its logs explain that.
pub(super) fn clean_up(
    failure: Failure,
    plan: &Plan,
    run_dir: &SavedRunDir,
    store: &Path,
) -> Failure {
    let is_running =
        matches!(failure.cause(), Cause::NotReady | Cause::Rejected | Cause::RejectedOverHttp);
    if is_running && plan.clock == ClockKind::Wall {
        let dir = run_dir.path.display();
        print_stderr(&format!("squall: the plan and the servers' logs are saved in {dir}"));
        return failure;
    }

    run_dir.abandon();
    save_startup(failure, plan.clone(), store)
}

/// Repeats a simulated start-up that never ended as a saved run, and adds its story to the error.
/// Any other error is returned unchanged.
pub(crate) fn save_startup(failure: Failure, mut plan: Plan, store: &Path) -> Failure {
    if failure.cause() != Cause::NotReady || stop::is_requested() {
        return failure;
    }
    let Ok(run_dir) = Store::new(store).create_run(&plan.workload, &run_dir_name()) else {
        return failure;
    };

    plan.knobs.checks.judges_startup = true;
    let mut plan = Arc::new(plan);
    let options = LogOptions { detail: RunDetail::WithLines, ..LogOptions::default() };
    let Ok((checked, _)) = execute_plan(&mut plan, &run_dir, options) else {
        run_dir.abandon();
        return failure;
    };

    let mut text = format!("{}\n\n", failure.text());
    if let Some(story) = story::find(&plan, &checked, &run_dir.path) {
        write_event_sequence(&story, Painter::none(), &mut text);
    }
    let saved = format!("the run is saved in {}", run_dir.path.display());
    Failure::environment(text + &saved).with_summary(format!("{}; {saved}", failure.summary()))
}
