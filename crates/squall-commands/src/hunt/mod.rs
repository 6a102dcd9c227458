//! The `squall hunt` command, which searches many short runs for a violation.

pub(crate) mod distinct;
pub(crate) mod evidence;
pub(crate) mod finding;
mod grading;
pub(crate) mod not_varied;
mod observations;
mod real_time;
pub(crate) mod report;
pub(crate) mod request;
mod shard;
mod stress;
mod tally;
mod thoroughness;
mod untried;

use std::sync::Arc;
use std::time::{Duration, Instant};

use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{
    StatusLine, escape_for_display, format_thousands, pluralize, print_stderr, print_stdout,
};
use squall_terminal::stop;
use squall_workbench::hunt::{DismissalReason, Hunt, HuntFinding, HuntRun, Limits};
use squall_workbench::{SharedLaunchers, Store};
use squall_world::Plan;

pub(crate) use self::finding::FindingMetadata;
use self::finding::FindingOrigin;
pub use self::grading::{
    Search, find_unsaved_violation, find_violation, search_for_violation, try_find_violation,
};
pub(crate) use self::observations::Observed;
use self::report::{HuntOutcome, HuntScope};
pub(crate) use self::report::{write_command_row, write_row};
use self::request::HuntRequest;
pub(crate) use self::shard::{SHARD_FILE, merge};
use self::tally::HuntTally;
use crate::cli::hunt::HuntArgs;
use crate::cli::modes::Verb;
use crate::platform;
#[cfg(not(target_family = "wasm"))]
pub use crate::servers::hunt::{ClusterHunt, ClusterHuntReport};
use crate::test::{JunitReport, run_dir_name};

/// The interval between updates of the progress line.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// A hunt with shims makes its run in real time after this long, or after a third of its budget. A
/// finding in virtual time is more useful, because it can be shrunk and replayed.
const STRESS_AFTER: Duration = Duration::from_secs(20);

/// Searches for a violation, reports the result, and returns the exit code.
pub fn run(args: &HuntArgs) -> Result<u8, Failure> {
    let test = args.test_args();
    let junit = JunitReport::from_args(&test, "hunt")?;
    test.check_mode_and_warn(Verb::Hunt)?;
    if let Some(command) = &test.command {
        return platform::run_command(command, &test, Some(args), junit);
    }
    match hunt(args, junit) {
        // The program was still being built, so there is nothing to report.
        Err(_) if stop::is_requested() => Ok(INTERRUPTED),
        result => result,
    }
}

fn hunt(args: &HuntArgs, junit: Option<JunitReport>) -> Result<u8, Failure> {
    let mut request = HuntRequest::from_args(args)?;
    // A run directory that cannot be created would lose the finding.
    Store::new(&request.test.store)
        .create_run(request.test.settings.workload.name, &run_dir_name())?
        .abandon();
    request.test.warn_about_nearby_node();
    stop::install_handler();
    if request.test.cluster.is_some() {
        let _launchers = SharedLaunchers::start();
        let outcome = platform::hunt_servers(args, &mut request)?;
        return outcome.print(request.test.is_json, junit, Some(request.started_at.elapsed()));
    }
    let outcome = search_nodes(args, &mut request)?;
    let code = outcome.print(request.test.is_json, junit, Some(request.started_at.elapsed()))?;
    if let Some(finding) = outcome.finding.filter(|_| !request.test.is_json) {
        crate::debug::print_experiments(&finding.dir);
    }
    Ok(code)
}

/// Performs a hunt on nodes, and saves its finding.
pub(crate) fn search_nodes(
    args: &HuntArgs,
    request: &mut HuntRequest,
) -> Result<HuntOutcome, Failure> {
    let mut hunt = request.build_hunt(&args.test.clock)?;
    request.warn_about_skipped_faults(&hunt);
    if request.test.is_json {
        print_stdout(&report::json_start_line(&HuntScope::from_hunt(request, &hunt)))?;
    }
    let outcome = match search_until_real_time(request, &mut hunt)? {
        Some(outcome) => outcome,
        None => real_time::search(request, &mut hunt)?,
    };
    if let Some(shard) = request.shard.filter(|_| !stop::is_requested()) {
        shard::save(request, shard, &hunt, &outcome)?;
    }
    Ok(outcome)
}

/// Searches in virtual time, with shims if necessary. Returns `None` if only real time is left.
fn search_until_real_time(
    request: &mut HuntRequest,
    hunt: &mut Hunt,
) -> Result<Option<HuntOutcome>, Failure> {
    while hunt.uses_virtual_time() {
        match search_in_virtual_time(request, hunt)? {
            Ok(outcome) => return Ok(Some(outcome)),
            Err(why) => *hunt = hunt.fall_back(why)?,
        }
    }
    Ok(None)
}

/// Searches in virtual time. Returns the reason instead if a program turns out to need real time.
fn search_in_virtual_time(
    request: &mut HuntRequest,
    hunt: &Hunt,
) -> Result<Result<HuntOutcome, String>, Failure> {
    let has_shims = hunt.clock_choice().has_shims;
    if !hunt.is_deterministic() {
        let advice = match has_shims {
            true => "the program may depend on a file, or on the addresses of its objects",
            false => {
                "use the library's random numbers and clock, and do not depend on the order of a \
                 hash table"
            }
        };
        print_stderr(&format!(
            "squall: two runs of one plan differed, so findings may not replay exactly; {advice}"
        ));
    }
    let mut outcome = HuntOutcome::new(HuntScope::from_hunt(request, hunt));
    let found = recheck_saved_findings(request, hunt, &mut StatusLine::new())?;
    let mut search = SearchState { next_run: request.runs.start, found, ..SearchState::default() };
    if let Some(budget) = request.budget.filter(|_| has_shims) {
        let pause = request.started_at + STRESS_AFTER.min(budget / 3);
        search.continue_until(Some(pause), request, hunt, &mut outcome.tally)?;
        if !search.is_finished() {
            let (begun, plan) = (Instant::now(), stress::prepare_plan(hunt));
            request.started_at += begun.elapsed();
            stress::run((request, hunt), plan, &mut outcome)?;
        }
    }
    if outcome.finding.is_some() {
        return Ok(Ok(outcome));
    }
    search.continue_until(request.deadline(), request, hunt, &mut outcome.tally)?;
    if let Some(why) = search.real_clock_reason {
        return Ok(Err(why));
    }
    if search.found.is_none() {
        outcome.tally.thoroughness.unreached = hunt.unreached_code();
    }
    if let Some((finding, origin)) = search.found {
        outcome.finding = Some(finding::shrink_and_save(request, hunt, &finding, origin)?);
    } else if let Some(plan) = search.first_exception.filter(|_| request.shard.is_none()) {
        outcome.exception_run = Some(finding::run_and_save(request, plan)?.0.path);
    }
    Ok(Ok(outcome))
}

/// The state of a search in virtual time, which can be paused.
#[derive(Default)]
struct SearchState {
    /// The number of the next run.
    next_run: u64,
    found: Option<(HuntFinding, FindingOrigin)>,
    real_clock_reason: Option<String>,
    first_exception: Option<Arc<Plan>>,
}

impl SearchState {
    fn is_finished(&self) -> bool {
        self.found.is_some() || self.real_clock_reason.is_some() || stop::is_requested()
    }

    fn continue_until(
        &mut self,
        deadline: Option<Instant>,
        request: &HuntRequest,
        hunt: &Hunt,
        tally: &mut HuntTally,
    ) -> Result<(), Failure> {
        if self.is_finished() {
            return Ok(());
        }
        let mut progress = request.shows_progress.then(|| ProgressLine::new(request));
        let limits = Limits::new(self.next_run..request.runs.end, deadline, request.test.jobs);
        Ok(hunt.search(&limits, stop::flag(), |run: HuntRun| {
            self.next_run = run.number + 1;
            tally.add(&run);
            progress.iter_mut().for_each(|progress| progress.show(tally));
            if !run.exceptions.is_empty() {
                self.first_exception.get_or_insert(run.plan);
            } else if let Some((plan, _)) = run.tiny_runs.exceptions {
                self.first_exception.get_or_insert(plan);
            }
            if let Some(DismissalReason::OwnTime(why)) = run.dismissal {
                self.real_clock_reason = Some(why);
            }
            self.found =
                self.found.take().or(run.finding.map(|it| (it, FindingOrigin::Run(run.number))));
        })?)
    }
}

/// Returns the most recent finding of an earlier hunt that still fails, if any.
fn recheck_saved_findings(
    request: &HuntRequest,
    hunt: &Hunt,
    status: &mut StatusLine,
) -> Result<Option<(HuntFinding, FindingOrigin)>, Failure> {
    let saved: Vec<(String, Plan)> =
        if request.budget.is_some() { finding::list_saved_findings(request) } else { Vec::new() };
    let count = saved.len();
    for (dir, plan) in saved.into_iter().take_while(|_| !stop::is_requested()) {
        status.set(&format!("trying the saved finding {}", escape_for_display(&dir)));
        if let Some(finding) = hunt.rerun_plan(plan)? {
            return Ok(Some((finding, FindingOrigin::Saved(dir))));
        }
    }
    status.clear();
    match count {
        0 => {}
        1 => print_stderr(
            "squall: the saved finding no longer reproduces, or needs other faults or nodes; \
             searching for others",
        ),
        _ => print_stderr(&format!(
            "squall: none of {count} saved findings fails with these faults and nodes; \
             searching for others"
        )),
    }
    Ok(None)
}

/// The progress line on the terminal.
pub(crate) struct ProgressLine<'r> {
    request: &'r HuntRequest,
    status: StatusLine,
    shown_at: Instant,
}

impl<'r> ProgressLine<'r> {
    pub(crate) fn new(request: &'r HuntRequest) -> Self {
        Self { request, status: StatusLine::new(), shown_at: request.started_at }
    }

    pub(crate) fn show(&mut self, tally: &HuntTally) {
        if self.shown_at.elapsed() < PROGRESS_INTERVAL {
            return;
        }
        self.shown_at = Instant::now();
        let seconds = self.request.started_at.elapsed().as_secs();
        let budget = self.request.budget.map(|it| format!(" of {}", it.as_secs()));
        let (runs, details) = Self::describe(self.request, tally);
        self.status.set(&format!("{seconds}{} s: {runs}{details}", budget.unwrap_or_default()));
    }

    /// Returns the number of runs, and the counts that follow it.
    pub(crate) fn describe(request: &HuntRequest, tally: &HuntTally) -> (String, String) {
        let runs = match request.budget {
            Some(_) => pluralize(tally.runs, "run"),
            None => {
                let all = format_thousands(request.runs.end - request.runs.start);
                format!("{} of {all} runs", format_thousands(tally.runs))
            }
        };
        let (operations, faults) =
            (format_thousands(tally.operations), format_thousands(tally.faults.values().sum()));
        let of_servers = tally.coverage.log_lines + tally.coverage.crash_points;
        let explored = match of_servers + tally.thoroughness.behaviors() {
            0 => String::new(),
            count => format!(", {} behaviors", format_thousands(count)),
        };
        (runs, format!(", {operations} operations, {faults} faults{explored}"))
    }
}
