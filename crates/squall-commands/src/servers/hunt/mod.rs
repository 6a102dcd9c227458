//! Hunts on the servers of a cluster file.

mod library;
mod progress;
mod real_time;
mod simulated;
mod trial;

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_world::ProcessPool;

pub use self::library::{ClusterHunt, ClusterHuntReport};
pub(crate) use self::simulated::search as hunt_simulated_servers;
use crate::cli::hunt::HuntArgs;
use crate::hunt::finding::SavedFinding;
use crate::hunt::report::HuntOutcome;
use crate::hunt::request::HuntRequest;
use crate::platform::container_hint;

impl HuntOutcome {
    fn set_findings(&mut self, findings: Vec<SavedFinding>) {
        let mut findings = findings.into_iter();
        self.finding = findings.next();
        self.later_findings = findings.collect();
    }
}

/// Searches the servers of a cluster file in virtual time, and otherwise in real time.
pub(crate) fn hunt_servers(
    args: &HuntArgs,
    request: &mut HuntRequest,
) -> Result<HuntOutcome, Failure> {
    let cluster = request.test.cluster.clone().expect("the hunt has a cluster file");
    let mut reason = cluster.real_time_reason.clone().filter(|_| args.test.network.is_none());
    if cluster.is_simulated {
        let obstacle = match simulated::search(request, &request.server_hunt())? {
            Ok(outcome) => return Ok(outcome),
            Err(obstacle) => obstacle,
        };
        let names_engine = args.test.engine.as_ref().is_some_and(|name| name != "auto");
        if args.test.clock == "virtual" || names_engine || !obstacle.allows_real_time() {
            return Err(obstacle.into_failure());
        }
        // Real time needs a budget, but a server that fails is the more urgent problem.
        if request.budget.is_none() && obstacle.is_server_failure() {
            return Err(obstacle.into_failure());
        }
        reason = Some(obstacle.summary().to_owned());
        let why = obstacle.into_text();

        ProcessPool::unpin_thread();
        let mut args = args.clone();
        "wall".clone_into(&mut args.test.clock);
        // The faults that were asked for may exist only in virtual time.
        *request = HuntRequest::from_args(&args).map_err(|failure| {
            Failure::environment(format!("{why}\nin real time: {}", failure.into_text()))
        })?;
        request.check_real_time_allowed(&why)?;
    }
    request.check_real_time_allowed(reason.as_deref().unwrap_or("--clock wall, or --network"))?;
    if let Some(why) = &reason {
        let hint = if args.test.clock == "wall" { String::new() } else { container_hint() };
        print_stderr(&format!("squall: using real time: {}{hint}", escape_for_display(why)));
    }
    if args.variations.is_some() {
        print_stderr("squall: --variations has no effect in real time");
    }
    real_time::search(request, &request.server_hunt())
}
