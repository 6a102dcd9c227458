//! Aims faults and requests at rare turns.
//!
//! A cluster repeats the same few turns while it serves clients. The others belong to elections,
//! transfers, retries and recovery, whose code runs least often.

use squall_collections::{SortedMap, SortedSet};

use super::{Request, Rounds};
use crate::search::hunt::director::Turn;
use crate::search::hunt::odds;
use crate::search::hunt::plans::pick;

/// A kind of turn is rare until it has occurred this often, plus once in every `RARE_INTERVAL`
/// turns.
const RARE_COUNT: u64 = 3;
const RARE_INTERVAL: u64 = 40;
/// A common turn is this many times less likely to be mutated.
const COMMON_DIVISOR: u64 = 6;

#[derive(Debug, Default)]
pub(super) struct Aim {
    /// The number of turns with each signature, and of all turns.
    counts: SortedMap<u64, u64>,
    turns: u64,
    /// The signatures that each node has had since the aim was taken.
    seen: SortedSet<u64>,
    mutations_left: u64,
    /// The probabilities in percent that a rare turn is mutated, and that a request follows it.
    mutations: u64,
    requests: u64,
}

impl Rounds<'_, '_> {
    /// Lets up to `mutations` of the next turns be mutated.
    pub(super) fn take_aim(&mut self, mutations: u64) {
        let aim = self.aim.get_or_insert_default();
        aim.seen.clear();
        aim.mutations_left = mutations;
        aim.mutations = pick(&mut self.random, &[20, 35, 60]);
        aim.requests = pick(&mut self.random, &[0, 0, 70]);
    }

    pub(super) fn aim_at(&mut self, turn: &Turn) {
        let Some(aim) = &mut self.aim else { return };
        let signature = self.director.signature(turn);
        let count = aim.counts.entry(signature).or_default();
        *count += 1;
        aim.turns += 1;
        let is_rare = *count <= RARE_COUNT + aim.turns / RARE_INTERVAL;
        if !aim.seen.insert(signature ^ turn.node as u64) {
            return;
        }

        let percent = if is_rare { aim.mutations } else { aim.mutations / COMMON_DIVISOR };
        let is_mutated = aim.mutations_left > 0 && self.random.below(100) < percent;
        aim.mutations_left -= u64::from(is_mutated);

        // A node may serve clients before it has finished taking over or recovering.
        if is_rare && !turn.is_client_request && self.random.below(100) < aim.requests {
            let read = Request::Read(self.latest_key());
            let request = pick(&mut self.random, &[read, read, Request::Write]);
            self.send(turn.node, request);
        }

        if is_mutated && turn.fan_out > 0 && self.chance(odds::OFTEN) {
            self.mutate_output(turn.node);
        } else if is_mutated {
            self.mutate_step(turn.node);
        }
    }
}
