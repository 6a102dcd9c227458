//! Finds out which of the user's actions were necessary to violate a guarantee.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, channel};

use serde_json::{Value, json};
use squall_workbench::{ManualActions, MinimizeOptions, MinimizedFault, check_run, minimize, run};
use squall_world::Plan;

/// The change that an action made to the plan: a fault, by id, or an edit, by index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PlanChange {
    Fault(u64),
    Edit(usize),
}

/// A search that runs in the background and is canceled on drop.
#[derive(Debug)]
pub(super) struct CauseSearch {
    result_rx: Receiver<Value>,
    pub(super) stop: Arc<AtomicBool>,
}

impl CauseSearch {
    /// Starts a search for the actions that a violation depends on. The run ends `at_us` after the
    /// start of its main phase.
    pub(super) fn start(plan: &Plan, at_us: u64, actions: Vec<(String, PlanChange)>) -> Self {
        let (answer, result_rx) = channel();
        let stop = Arc::new(AtomicBool::new(false));
        let (mut plan, stops) = (plan.clone(), Arc::clone(&stop));
        let search = move || {
            let mut by_hand = ManualActions::from_plan(&plan);
            by_hand.finish_us.get_or_insert(at_us);
            by_hand.write_to(&mut plan);
            let plan = Arc::new(plan);
            let checked = check_run(&plan, run(&plan, None).ok()?);
            let needed = minimize(&plan, &checked, MinimizeOptions::FAULTS, &stops).ok()?;
            let is_needed = |plan_change: PlanChange| match plan_change {
                PlanChange::Fault(id) => {
                    needed.remaining_faults().any(|fault: &MinimizedFault| fault.id == id)
                }
                PlanChange::Edit(place) => needed.edits.get(place) == Some(&true),
            };
            let indices =
                actions.iter().enumerate().filter(|(_, (_, plan_change))| is_needed(*plan_change));
            let indices: Vec<_> = indices.map(|(place, _)| place).collect();
            let all: Vec<_> = actions.iter().map(|(words, _)| words).collect();
            Some(json!({ "all": all, "kept": indices }))
        };
        squall_terminal::threads::detach(move || {
            if let Some(result) = search() {
                answer.send(result).ok();
            }
        });
        Self { result_rx, stop }
    }

    /// Takes the result, if ready, in the page's format: `{"all":["kill n2"],"kept":[0]}`.
    pub(super) fn try_take_result(&self) -> Option<Value> {
        self.result_rx.try_recv().ok()
    }
}

impl Drop for CauseSearch {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}
