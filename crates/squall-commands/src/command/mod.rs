//! `--command`: runs an existing test command under many schedules; see `docs/flaky-tests.md`.
//!
//! Such a run has no nodes, clients or history, so it has a small plan and a report of its own.

mod compile;
mod plan;
mod replay;
mod report;
mod runner;
mod schedules;
mod search;

use std::path::Path;

use squall_servers::Simulation;
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_terminal::stop;
use squall_terminal::suggestions::unknown_name_message;

pub(crate) use self::plan::CommandPlan;
pub(crate) use self::replay::replay;
use self::runner::{Runner, RunnerError};
use self::search::Search;
use crate::cli::TestArgs;
use crate::cli::hunt::HuntArgs;
use crate::test::JunitReport;

/// The directory of the saved runs within the store.
const WORKLOAD: &str = "command";

/// Makes one run, or with `hunt` as many as it takes to fail. Returns the exit code.
pub(crate) fn run(command: &str, args: &TestArgs, hunt: Option<&HuntArgs>) -> Result<u8, Failure> {
    let search = Search::from_args(args, hunt)?;
    let plan = CommandPlan::from_args(command, args)?;
    let junit = args.junit.as_deref().map(JunitReport::create).transpose()?;
    let store = Path::new(&args.store);
    stop::install_handler();
    let attempt = |is_simulated| search.run(&Runner::new(plan.clone(), store, is_simulated)?);
    let mut result = match args.clock.as_str() {
        "wall" => attempt(false),
        "auto" | "virtual" => {
            Simulation::check().map_err(RunnerError::NeedsRealTime).and_then(|()| attempt(true))
        }
        other => {
            let known = ["auto", "virtual", "wall"];
            return Err(Failure::usage(unknown_name_message("clock", other, &known)));
        }
    };
    if let Err(RunnerError::NeedsRealTime(why)) = &result
        && args.clock == "auto"
    {
        print_stderr(&format!("squall: using real time: {}", escape_for_display(why)));
        result = attempt(false);
    }
    match result {
        Ok(report) => report.save_and_print(store, args.json, junit),
        Err(_) if stop::is_requested() => Ok(INTERRUPTED),
        Err(error) => Err(error.into()),
    }
}
