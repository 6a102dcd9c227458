//! A hunt without a report, for `squall learn check`, which prints its own.

use std::time::Duration;

use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::hunt::{Depth, Limits};
use squall_workbench::{
    CheckedRun, Consequence, Observation, RunVerdict, SharedLaunchers, check_run,
};

use super::finding::SavedFinding;
use super::report::HuntOutcome;
use super::request::HuntRequest;
use super::search_until_real_time;
use crate::cli::hunt::HuntArgs;
use crate::obstacle::Obstacle;
use crate::platform;
use crate::test::{DecidingRun, run_in_virtual_time};

/// The verdict does not depend on shrinking, so a learner need not wait long for that of servers.
const SHRINK_TIME: Duration = Duration::from_secs(6);
/// A lesson's hunt is short, and its fixed runs test these things. Its caller handles Ctrl-C.
const ACCEPTED: [Observation; 5] = [
    Observation::IdleFault,
    Observation::NeverServed,
    Observation::NoReadData,
    Observation::UndecidedRun,
    Observation::Interrupted,
];
const UNREPEATED: &str = "a run failed, but passed when it was repeated. Remove what the seed does \
     not control, such as files outside the data directory";

/// Performs the hunt that `words` describe, which must include `--runs`. Returns its finding, or
/// `None` if there is none or the program needs real time.
///
/// # Errors
/// If the words are invalid, or the program cannot be run.
pub fn find_violation(words: &[String]) -> Result<Option<DecidingRun>, Failure> {
    Ok(try_find_violation(words)?.unwrap_or_default())
}

/// Like [`find_violation`], but the inner error is the reason why the search proves nothing: the
/// program or the servers need real time, a failure did not recur, or no run gave a verdict.
///
/// # Errors
/// If the words are invalid, or the program cannot be run.
pub fn try_find_violation(
    words: &[String],
) -> Result<Result<Option<DecidingRun>, String>, Failure> {
    Ok(match search_for_violation(words)? {
        Search::Complete(finding) => Ok(finding.map(|run| *run)),
        Search::NotSimulated(why) => Err(format!("it needs virtual time: {why}")),
        Search::Inconclusive(why) => Err(why),
    })
}

/// The result of a search for grading.
#[derive(Debug)]
#[doc(hidden)]
pub enum Search {
    /// It has found this failure, or has made all its runs without one.
    Complete(Option<Box<DecidingRun>>),
    /// The programs cannot be simulated, for this reason.
    NotSimulated(String),
    /// Its runs prove nothing, for this reason.
    Inconclusive(String),
}

/// Like [`try_find_violation`], but tells the reasons apart.
///
/// # Errors
/// If the arguments are invalid, or the programs cannot be run.
#[doc(hidden)]
pub fn search_for_violation(words: &[String]) -> Result<Search, Failure> {
    match search_once(words)? {
        complete @ Search::Complete(_) => Ok(complete),
        _ if !stop::is_requested() && SharedLaunchers::stop_reusing() => search_once(words),
        incomplete => Ok(incomplete),
    }
}

fn search_once(words: &[String]) -> Result<Search, Failure> {
    let args = HuntArgs::from_words(words)?;
    let mut request = HuntRequest::from_args(&args)?;
    request.depth = Depth::ShortRuns;
    request.test.judge_startup();
    (request.shrink_time, request.shows_progress) = (Some(SHRINK_TIME), false);
    stop::install_handler();
    let outcome = match request.test.cluster.clone() {
        Some(cluster) if cluster.is_simulated => {
            let mut hunt = request.server_hunt();
            hunt.is_brief = true;
            platform::hunt_simulated_servers(&request, &hunt)?.map_err(Obstacle::into_text)
        }
        Some(cluster) => Err(cluster.real_time_reason.unwrap_or_default()),
        None => {
            let mut hunt = request.build_hunt(&args.test.clock)?;
            search_until_real_time(&mut request, &mut hunt)?
                .ok_or_else(|| hunt.clock_choice().real_time_reason.clone().unwrap_or_default())
        }
    };
    let to_run = |it: SavedFinding| DecidingRun::from_finding(it.plan, it.checked, it.dir);
    Ok(match outcome {
        Err(why) => Search::NotSimulated(why),
        Ok(outcome) => match explain_inconclusive(&outcome) {
            Some(why) => Search::Inconclusive(why),
            None => Search::Complete(outcome.finding.map(to_run).map(Box::new)),
        },
    })
}

/// Like [`find_violation`] for nodes, but neither shrinks nor saves the finding.
///
/// # Errors
/// If the words are invalid, or the program cannot be run in virtual time.
pub fn find_unsaved_violation(words: &[String]) -> Result<Option<CheckedRun>, Failure> {
    let args = HuntArgs::from_words(words)?;
    let mut request = HuntRequest::from_args(&args)?;
    request.depth = Depth::ShortRuns;
    stop::install_handler();
    let hunt = request.build_hunt(&args.test.clock)?;
    if !hunt.uses_virtual_time() {
        return Err(Failure::environment("the search needs virtual time"));
    }

    let mut finding = None;
    let limits = Limits::new(request.runs.clone(), None, request.test.jobs);
    hunt.search(&limits, stop::flag(), |run| finding = run.finding)?;
    let Some(finding) = finding else { return Ok(None) };
    Ok(Some(check_run(finding.plan(), run_in_virtual_time(finding.plan(), None)?)))
}

/// Returns why a hunt has neither confirmed a failure nor passed.
fn explain_inconclusive(outcome: &HuntOutcome) -> Option<String> {
    if let Some(finding) = &outcome.finding {
        return (finding.checked.verdict == RunVerdict::Held).then(|| UNREPEATED.to_owned());
    } else if outcome.has_unrepeated_failure {
        return Some(UNREPEATED.to_owned());
    }

    let observed = outcome.observations().into_iter().find(|it| {
        it.kind.consequence() != Consequence::Harmless && !ACCEPTED.contains(&it.kind)
    })?;
    Some(match observed.kind {
        Observation::NotReproduced => UNREPEATED.to_owned(),
        Observation::NoVerdict => {
            let undecided = outcome.undecided.first();
            let why = undecided.map_or("too few requests succeeded", |(_, why)| why);
            format!("no run gave a verdict: {why}")
        }
        _ => observed.describe(),
    })
}
