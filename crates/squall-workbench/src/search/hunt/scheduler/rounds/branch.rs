//! Continues an earlier run differently.
//!
//! A branch repeats its parent up to a step of interest, and [mutates](super::mutations) that step.
//! Then a majority makes progress, the isolated nodes reconnect, and reads look for damage. Cheap
//! rounds are repeated, and any round may be interrupted by a further mutation. Some branches
//! [expose](super::exposure) the step's node instead.

use squall_node::Random;

use super::{Request, Rounds};
use crate::search::hunt::director::RunController;
use crate::search::hunt::guide::BranchPoint;
use crate::search::hunt::odds;
use crate::search::hunt::plans::pick;
use crate::search::hunt::scope::RunScope;

/// A branch begins no further round after this many inputs.
const LENGTHS: &[u64] = &[40, 120];
/// The share of branches that begin before their step, while its input is in flight.
const INPUT_PERCENT: u64 = 40;
/// The share of branches that look for damage to the node of their step at once, before any write
/// can repair it.
const EXPOSURE_PERCENT: u64 = 20;
const ROUNDS_MAX: u32 = 6;
/// The number of keys that are read back.
const READ_KEYS_MAX: usize = 8;

pub(in crate::search::hunt) fn run(
    director: &mut RunController<'_>,
    scope: &RunScope<'_>,
    point: &BranchPoint,
    mut random: Random,
) {
    let step = point.occurrence;
    let input = step.input.filter(|_| random.below(100) < INPUT_PERCENT);
    director.replay(&point.parent.actions, input.map_or(step.at_ns, |(_, sent_ns)| sent_ns));
    director.track_behaviors_from_here();
    let mut branch = Rounds::new(director, scope, random);
    match input.filter(|(index, _)| *index < branch.director.messages.len()) {
        Some((index, _)) => branch.mutate_input(index),
        None => branch.mutate_step(step.node),
    }
    if branch.chance(EXPOSURE_PERCENT) {
        return branch.expose(step.node);
    }
    let last_input = branch.director.inputs_count + pick(&mut branch.random, LENGTHS);
    for round in 1..=ROUNDS_MAX {
        branch.make_progress();
        branch.rejoin();
        if branch.director.inputs_count > last_input || round == ROUNDS_MAX {
            break;
        }
        branch.mutate_new_request();
    }
    branch.read_back();
}

impl Rounds<'_, '_> {
    /// Brings back the nodes and messages that were left behind, and reads the latest write.
    fn rejoin(&mut self) {
        self.change_majority();
        if !self.awaits_retry && self.chance(odds::USUALLY) {
            self.release_held_messages();
        }
        self.sleep_sometimes();
        self.serve(Request::Read(self.latest_key()));
        if !self.held.is_empty() {
            self.release_held_messages();
            self.serve(Request::Read(self.latest_key()));
        }
    }

    /// Sends a request, and mutates one of the steps that it causes.
    fn mutate_new_request(&mut self) {
        let choices = [Request::Write, Request::Write, Request::Read(self.latest_key())];
        let request = pick(&mut self.random, &choices);
        let mut node = pick(&mut self.random, &self.group);
        self.send(node, request);
        let until = self.director.idle_wait_limit();
        for _ in 0..=self.random.below(self.group.len() as u64 + 2) {
            node = self.next_turn(until).map_or(node, |turn| turn.node);
        }
        match self.chance(odds::EVEN) {
            true => self.mutate_output(node),
            false => self.mutate_step(node),
        }
    }

    /// Reads some of the keys, and then the latest one through every node.
    fn read_back(&mut self) {
        self.mutations_left = 0;
        self.lossiness = 0;
        if self.scope.hunt.settings.workload.has_final {
            return;
        }
        let mut keys = self.load.written_keys();
        keys.pop();
        self.random.shuffle(&mut keys);
        if self.load.is_served
            && keys.iter().take(READ_KEYS_MAX).all(|key| self.serve(Request::Read(*key)))
        {
            let focus = self.focus;
            for node in self.group.clone().into_iter().filter(|node| *node != focus) {
                self.send(node, Request::Read(self.latest_key()));
                self.run_until_idle();
            }
        }
    }
}
