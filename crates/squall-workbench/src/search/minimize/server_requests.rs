//! Removes single requests from a plan of simulated servers.
//!
//! Each request is first pinned to its time and its client, so that the others do not move.

use squall_history::{Event, Kind, Process};
use squall_world::Plan;
use squall_world::knobs::ManualRequest;

use super::minimizer::Minimizer;
use super::passes::minimize_list;
use crate::plan::manual::SLOT_FUNCTION;

/// The number of runs that may be spent on the requests that the violation does not name.
const RUNS_MAX: u32 = 60;
/// After this many failures in a row, the remaining load is probably needed for its timing.
const FAILURES_MAX: u32 = 12;
/// Up to this many requests are also tried at the same instant.
const SIMULTANEOUS_MAX: usize = 3;

/// Keeps only the requests that the violation names or, failing that, those up to the last of them.
pub(super) fn keep_suspects(trials: &mut Minimizer<'_>) {
    let requests = requests_of(trials);
    let suspects = find_suspects(trials);
    let chosen = Vec::from_iter(suspects.iter().filter_map(|nth| requests.get(*nth).cloned()));
    let Some(&last) = suspects.last().filter(|last| **last < requests.len()) else { return };
    // The other party to a race is usually in progress at the same time.
    let clients = trials.best_plan().knobs.clients.concurrency.and_then(|it| it.try_into().ok());
    let clients: usize = clients.unwrap_or(1);
    let end = requests.len().min(last + clients);
    let candidates =
        [&chosen, &requests[suspects[0].saturating_sub(clients)..end], &requests[..end]];
    candidates.into_iter().any(|kept| kept.len() < requests.len() && try_requests(trials, kept));
}

/// Returns the time of the last request that the violation names.
pub(super) fn last_suspect_us(trials: &Minimizer<'_>) -> Option<u64> {
    let event = invocations(trials).nth(*find_suspects(trials).last()?)?;
    Some(event.time.checked_sub(trials.load_started_ns)? / 1_000)
}

pub(super) fn minimize_requests(trials: &mut Minimizer<'_>) {
    let mut runs = 0;
    let mut failures = 0;
    let is_explained = trials.violation().anomalies(trials.best_run()).any(|it| !it.ops.is_empty());
    // The story can leave out the other requests, if the violation names its own.
    let runs_max = if is_explained { RUNS_MAX / 5 } else { RUNS_MAX };
    // Removing later requests leaves the run unchanged until then, so they come first.
    let latest_first = requests_of(trials).into_iter().rev().collect();
    minimize_list(latest_first, |rest: &[ManualRequest]| {
        if runs >= runs_max || failures >= FAILURES_MAX {
            return false;
        }
        let is_enough = try_requests(trials, &Vec::from_iter(rest.iter().rev().cloned()));
        runs += 1;
        failures = if is_enough { 0 } else { failures + 1 };
        is_enough
    });
}

/// Returns the requests of the best run so far, as actions that repeat them.
fn requests_of(trials: &Minimizer<'_>) -> Vec<ManualRequest> {
    let plan = trials.best_plan();
    let clients = plan.knobs.clients.concurrency.and_then(|it| i64::try_from(it).ok());
    let to_action = |(slot, event): (u64, &Event)| {
        let Process::Client(process) = event.process else { return None };
        Some(ManualRequest {
            // A request that has waited for its client must follow the response that frees it.
            at_us: event.time.checked_sub(trials.load_started_ns)? / 1_000 + 1,
            node: event.node.as_ref()?.to_string(),
            f: SLOT_FUNCTION.to_owned(),
            args: vec![slot.to_string(), process.checked_rem(clients?)?.to_string()],
        })
    };
    let pinned = plan.knobs.clients.asks.clone();
    pinned.unwrap_or_else(|| {
        (plan.ops.from..).zip(invocations(trials)).filter_map(to_action).collect()
    })
}

fn invocations<'a>(trials: &'a Minimizer<'_>) -> impl Iterator<Item = &'a Event> {
    let events = trials.best_run().history.events.iter();
    events.filter(|it| it.kind == Kind::Invoke && it.process.is_client() && !it.is_final)
}

fn try_requests(trials: &mut Minimizer<'_>, requests: &[ManualRequest]) -> bool {
    if trials.try_change(|plan| pin(plan, requests)) {
        return true;
    }
    // Without the load around them, requests finish sooner, and may no longer overlap.
    let mut together = requests.to_vec();
    for (offset_us, request) in (0..).zip(&mut together) {
        request.at_us = requests[0].at_us + offset_us;
    }
    (2..=SIMULTANEOUS_MAX).contains(&requests.len())
        && trials.try_change(|plan| pin(plan, &together))
}

fn pin(plan: &mut Plan, requests: &[ManualRequest]) {
    plan.knobs.clients.asks = Some(requests.to_vec());
    plan.knobs.clients.loads.clear();
    // The end of the range numbers the final requests, so it stays.
    plan.ops.from = plan.ops.to;
}

/// Returns the positions of the requests in the counterexample, or else of those with an argument
/// that its message names, as in "wallet 3".
fn find_suspects(trials: &Minimizer<'_>) -> Vec<usize> {
    let checked = trials.best_run();
    let Some(anomaly) = trials.violation().anomalies(checked).next() else { return Vec::new() };
    let message = checked.explain_verdict().unwrap_or_default();
    let words = Vec::from_iter(message.split(|it: char| !it.is_alphanumeric() && it != '_'));
    let is_named = |event: &Event| {
        event.value.as_pairs().into_iter().flatten().any(|(name, value)| {
            let number = value.as_int().map(|it| it.to_string());
            words
                .windows(2)
                .any(|it| Some(it[0]) == name.as_text() && Some(it[1]) == number.as_deref())
        })
    };
    let is_suspect = |event: &Event| match &anomaly.ops[..] {
        [] => is_named(event),
        proof => proof.iter().any(|op| op.invoke == event.index),
    };
    invocations(trials)
        .enumerate()
        .filter(|(_, event)| is_suspect(event))
        .map(|(nth, _)| nth)
        .collect()
}
