//! `lose-response`: a server executes a request and responds, but its client never learns of it.

use std::cell::RefCell;

use squall_collections::SortedSet;
use squall_node::{Random, Refusal, code};

use super::FaultEffects;

/// The code of an unknown outcome that is not a timeout.
const UNKNOWN_OUTCOME: u64 = 1_000;

pub(crate) struct LostResponses {
    /// The node and the id of each active fault.
    active: RefCell<SortedSet<(usize, u64)>>,
    random: RefCell<Random>,
    pub(super) effects: FaultEffects,
}

impl LostResponses {
    pub(crate) fn new(seed: u64) -> Self {
        let (active, effects) = Default::default();
        Self { active, random: RefCell::new(Random::new(seed)), effects }
    }

    pub(super) fn set_active(&self, (node, id): (usize, u64), is_active: bool) {
        self.effects.record(id, false);
        match is_active {
            true => self.active.borrow_mut().insert((node, id)),
            false => self.active.borrow_mut().remove(&(node, id)),
        };
    }

    /// Returns what a client receives of a node's response. Half of them are lost, so that some
    /// retries succeed while the fault lasts.
    pub(crate) fn filter<T>(&self, node: usize, result: Result<T, Refusal>) -> Result<T, Refusal> {
        let was_executed = match &result {
            Ok(_) => true,
            Err(error) => error.is_state_error() || error.code == code::NOT_YET,
        };
        match self.active.borrow().iter().find(|(target, _)| *target == node) {
            Some((_, id)) if was_executed && self.random.borrow_mut().below(2) == 0 => {
                self.effects.record(*id, true);
                let text = "the fault lose-response discarded the response".to_owned();
                Err(Refusal { code: UNKNOWN_OUTCOME, text })
            }
            _ => result,
        }
    }
}
