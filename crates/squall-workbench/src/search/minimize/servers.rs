//! The minimization passes for plans of servers.
//!
//! A simulated run is unchanged up to the first part that was removed, and may differ in any way
//! from there. So the passes work from the end, and some try a change with several seeds.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use serde_json::Value;
use squall_world::Plan;
use squall_world::variations::{Reseed, Variation};

use super::ViolationKind;
use super::minimizer::Minimizer;
use super::passes::{minimize_events, minimize_fault_targets, minimize_list};
use super::server_requests::{keep_suspects, last_suspect_us, minimize_requests};
use crate::plan::manual::ManualActions;
use crate::search::servers::{Executor, ServerRun};

/// A fault or the load after it is not shortened below this length.
const LENGTH_US_MIN: u64 = 200_000;
/// The number of seeds with which a finding must vanish before it is said to need unordered
/// metadata. One seed selects only one of the states after a power loss.
const WRITEBACK_SEEDS: u64 = 8;
const SHIFTS_MAX: usize = 3;

/// Returns the smallest failing run, and whether a limit was reached. In real time, only faults are
/// removed, and `trim_load` then shortens the rest.
pub(crate) fn shrink_on_servers(
    executor: &dyn Executor,
    found: ServerRun,
    trim_load: &dyn Fn(&mut Plan),
    time_limit: Option<Duration>,
    stop: &AtomicBool,
) -> (ServerRun, bool) {
    let Some(violation) = ViolationKind::from_failed_run(&found.plan, &found.checked) else {
        return (found, false);
    };
    let mut trials = Minimizer::on_servers(executor, found, violation, time_limit, stop);
    if executor.is_repeatable() {
        match !trials.best_plan().knobs.workload.chosen_requests.is_empty() {
            true => isolate_episodes(&mut trials),
            false => remove_earlier_episodes(&mut trials),
        }
        minimize_holds(&mut trials);
        minimize_events(&mut trials);
        keep_suspects(&mut trials);
        shorten_load(&mut trials);
        minimize_variations(&mut trials);
        minimize_fault_targets(&mut trials);
        minimize_requests(&mut trials);
        minimize_events(&mut trials);
        shorten_faults(&mut trials);
        trials.try_change(|plan| plan.knobs.workload.old_keys = false);
    } else {
        let original = trials.best_plan().clone();
        minimize_list(original.events.clone(), |rest| {
            trials.try_change(|plan| {
                *plan = Plan { events: rest.to_vec(), ..original.clone() };
                trim_load(plan);
            })
        });
    }
    trials.into_server_run()
}

fn edit_reseeds(plan: &mut Plan, edit: &dyn Fn(&mut Reseed)) {
    let mut reseeds = plan.knobs.servers.reseeds.clone();
    reseeds.iter_mut().for_each(edit);
    plan.knobs.servers.reseeds = reseeds;
}

/// Removes a period from a plan, together with everything that begins in it.
fn remove_period(plan: &mut Plan, from_us: u64, to_us: u64) {
    let moved = |at_us: u64| at_us - (at_us.clamp(from_us, to_us) - from_us);
    let is_kept = |at_us: u64| !(from_us..to_us).contains(&at_us);
    plan.events.retain(|event| event.at_us.is_none_or(is_kept));
    for event in &mut plan.events {
        let at_us = event.at_us.unwrap_or(0);
        event.for_us = moved(at_us + event.for_us) - moved(at_us);
        event.at_us = Some(moved(at_us));
    }

    let mut holds = plan.brief_holds();
    holds.retain(|hold| is_kept(hold.at_us));
    for hold in &mut holds {
        hold.at_us = moved(hold.at_us);
        hold.until_us = moved(hold.until_us);
    }
    plan.knobs.servers.holds = holds;

    let mut reseeds = plan.knobs.servers.reseeds.clone();
    reseeds.retain(|reseed| is_kept(reseed.at_us));
    reseeds.iter_mut().for_each(|reseed| reseed.at_us = moved(reseed.at_us));
    plan.knobs.servers.reseeds = reseeds;
    let mut actions = ManualActions::from_plan(plan);
    actions.loads.retain(|change| is_kept(change.at_us));
    actions.loads.iter_mut().for_each(|change| change.at_us = moved(change.at_us));
    if let Some(requests) = &mut actions.asks {
        requests.retain(|request| is_kept(request.at_us));
        requests.iter_mut().for_each(|request| request.at_us = moved(request.at_us));
    }
    actions.write_to(plan);
    plan.phases.main_ms = moved(plan.phases.main_ms * 1_000) / 1_000;
}

/// Keeps the necessary episodes of a run whose episodes each use their own entity.
fn isolate_episodes(trials: &mut Minimizer<'_>) {
    let original = trials.best_plan().clone();
    let starts = Vec::from_iter(original.knobs.servers.reseeds.iter().map(|reseed| reseed.at_us));
    let suspect_us = last_suspect_us(trials);
    let mut keep = |kept: &[u64]| {
        !kept.is_empty()
            && trials.try_change(|plan| {
                plan.clone_from(&original);
                let mut end_us = original.phases.main_ms * 1_000;
                for &start_us in starts.iter().rev() {
                    if !kept.contains(&start_us) {
                        remove_period(plan, start_us, end_us);
                    }
                    end_us = start_us;
                }
                forget_unsent_requests(plan);
            })
    };

    let suspect = starts.iter().rfind(|at_us| Some(**at_us) <= suspect_us);
    if !suspect.is_some_and(|at_us| keep(&[*at_us])) {
        // The most promising trials come first, so the later ones are removed first.
        minimize_list(starts.iter().rev().copied().collect(), keep);
    }
}

fn forget_unsent_requests(plan: &mut Plan) {
    let sent = plan.knobs.clients.asks.as_deref().unwrap_or_default();
    plan.knobs.workload.chosen_requests.retain(|chosen| {
        sent.iter().any(|request| request.args.first() == Some(&chosen.slot.to_string()))
    });
}

/// Removing the last hold is left to [`minimize_variations`].
fn minimize_holds(trials: &mut Minimizer<'_>) {
    minimize_list(trials.best_plan().brief_holds(), |rest| {
        !rest.is_empty() && trials.try_change(|plan| plan.knobs.servers.holds = rest.to_vec())
    });
}

fn remove_earlier_episodes(trials: &mut Minimizer<'_>) {
    let reseeds = trials.best_plan().knobs.servers.reseeds.clone();
    let mut starts = reseeds.iter().rev().map(|reseed| reseed.at_us).filter(|at_us| *at_us > 0);
    // Another node may be the leader without those episodes, so the faults try each node.
    let shifts = if trials.best_plan().nodes.iter().all(|it| trials.best_plan().is_target(it)) {
        0..trials.best_plan().nodes.len().min(SHIFTS_MAX)
    } else {
        0..1
    };
    starts.find(|at_us| {
        shifts.clone().any(|shift| {
            trials.try_change(|plan| {
                remove_period(plan, 0, *at_us);
                for parameters in
                    plan.events.iter_mut().flat_map(|event| event.parameters.values_mut())
                {
                    shift_names(parameters, &plan.nodes, shift);
                }
            })
        })
    });
}

/// Replaces each node's name with that of a later node.
fn shift_names(value: &mut Value, nodes: &[String], shift: usize) {
    let shifted = |name: &String| {
        let index = nodes.iter().position(|node| node == name);
        index.map_or(name, |index| &nodes[(index + shift) % nodes.len()]).clone()
    };
    match value {
        Value::String(name) => *name = shifted(name),
        Value::Array(items) => items.iter_mut().for_each(|item| shift_names(item, nodes, shift)),
        Value::Object(pairs) => {
            pairs.values_mut().for_each(|item| shift_names(item, nodes, shift));
            *pairs = pairs.iter().map(|(key, item)| (shifted(key), item.clone())).collect();
        }
        _ => {}
    }
}

/// Ends the load earlier, which leaves the run unchanged until then.
fn shorten_load(trials: &mut Minimizer<'_>) {
    loop {
        let plan = trials.best_plan();
        let pinned = plan.knobs.clients.asks.clone().unwrap_or_default();
        let faults = plan.events.iter().filter_map(|event| event.at_us);
        let last_action_us = faults.chain(pinned.last().map(|it| it.at_us)).max().unwrap_or(0);
        let end_us = plan.phases.main_ms * 1_000;
        let spare_us = end_us.saturating_sub(last_action_us);
        let least_us = if plan.events.is_empty() { LENGTH_US_MIN / 8 } else { LENGTH_US_MIN };
        let mut lengths = [spare_us / 8, spare_us / 2].into_iter().filter(|us| *us >= least_us);
        let mut ends_after = |length_us: u64| {
            let new_end_us = (last_action_us + length_us).next_multiple_of(1_000);
            trials.try_change(|plan| remove_period(plan, new_end_us, end_us))
        };
        if !lengths.any(&mut ends_after) {
            return;
        }
    }
}

/// Halves the faults that end before the load does.
fn shorten_faults(trials: &mut Minimizer<'_>) {
    for index in (0..trials.best_plan().events.len()).rev() {
        while trials.best_plan().events[index].for_us >= 4 * LENGTH_US_MIN
            && trials.try_change(|plan| plan.events[index].for_us /= 2)
        {}
    }
}

fn minimize_variations(trials: &mut Minimizer<'_>) {
    let restrict = |trials: &mut Minimizer<'_>, is_kept: &dyn Fn(&Variation) -> bool| {
        trials.try_change(|plan| edit_reseeds(plan, &|reseed| reseed.variations.retain(is_kept)))
    };
    if trials.best_plan().variations().is_empty() || restrict(trials, &|_| false) {
        return;
    }
    // Removing an unused variation changes nothing, so those can usually go together.
    for changes_timing in [false, true] {
        let mut group = trials.best_plan().variations();
        group.retain(|variation| variation.changes_timing() == changes_timing);
        minimize_list(group, |rest| {
            restrict(trials, &|it| it.changes_timing() != changes_timing || rest.contains(it))
        });
    }
    if trials.best_plan().variations().contains(&Variation::UnorderedMetadata) {
        (0..WRITEBACK_SEEDS).find(|offset| trials.try_change(|plan| order_metadata(plan, *offset)));
    }
}

fn order_metadata(plan: &mut Plan, seed_offset: u64) {
    edit_reseeds(plan, &|reseed| {
        let unordered = reseed.variations.iter().position(|it| *it == Variation::UnorderedMetadata);
        if let Some(index) = unordered {
            reseed.variations[index] = Variation::PartialWriteback;
            reseed.seed += seed_offset;
        }
    });
}
