//! Lays out one trial.
//!
//! ```text
//! prelude   victim ── call ·········· held ··········· rest of the victim   final reads
//!                           wait   rivals, or a fault
//! ```

use squall_world::Plan;
use squall_world::operations::ArgumentSpec;

use super::super::episode::MS;
use super::catalog::Target;
use super::experiments::{Experiment, Group, Likeness, Tactic};
use super::holds::FAULT_LEAD_US;
use super::requests::Request;
use super::script::{MARGIN_MS, SURVEY_GAP_MS, Script};
use crate::plan::server_faults::STALL;

/// The sizes of a first crowd and of later ones.
const FIRST_CROWD: usize = 10;
const LATER_CROWD: usize = 25;
/// A trial ends with at most this many reads.
const FINAL_READS_MAX: usize = 2;
/// A client has repeated a request within this time after its stall.
const RETRY_US: u64 = 500 * MS;

impl Script<'_> {
    /// Returns a plan with a trial of each experiment, as far as they fit.
    pub(super) fn with_trials(mut self, experiments: Vec<&mut Experiment>) -> Plan {
        self.warm_up();
        for experiment in experiments {
            self.add_trial(experiment);
            experiment.tries += 1;
            if self.is_full() {
                break;
            }
        }
        self.finish()
    }

    fn add_trial(&mut self, experiment: &Experiment) {
        let target = &self.catalog.targets[experiment.target];
        let window = &target.window;
        let path = self.draw_path(experiment, target);
        let (victim, prelude) = path.split_last().expect("a request has reached the target");
        let rivals = self.draw_rivals(experiment, target, &path);

        // A worker must be idle, or the hold would catch the job of an earlier request.
        self.begin_episode(self.episodes());
        for request in prelude {
            self.send_and_wait(
                request,
                if window.is_background { u64::MAX } else { SURVEY_GAP_MS },
            );
        }

        let start_us = self.now_us;
        let node = self.send(victim, "");
        let operation = &self.catalog.operations[victim.operation];
        let lead_ms = if window.is_background { operation.latency_ms } else { 0 };
        let held_us = start_us + (lead_ms + window.delay_ms + MARGIN_MS) * MS;
        self.now_us = held_us + experiment.wait_ms() * MS;
        let rivals_us = self.send_rivals(&rivals, target, &node, start_us);

        let mut hold = target.hold(experiment, start_us, self.now_us + FAULT_LEAD_US);
        let group = experiment.tactic.group();
        let is_first_hop =
            self.plan.is_target(&window.node) && operation.spec.is_sent_to(&window.node);
        if is_first_hop && !window.is_background {
            hold.nodes = vec![node];
        }
        self.hunt.add_hold(&mut self.plan, target, hold.clone());
        self.now_us = hold.until_us + self.hunt.interrupt(&mut self.plan, group, target, &hold);

        if group == Group::Stalls {
            // Another thread may renew the lease, unless the whole node stops.
            let is_replicated = hold.nodes.len() == 1 && target.callers.len() > 1;
            if experiment.tries % 2 == 1 && is_replicated && self.hunt.has_fault("pause") {
                let for_us = hold.until_us - held_us;
                self.hunt.add_fault(&mut self.plan, "pause", &hold.nodes, held_us, for_us);
            }
            self.now_us += RETRY_US;
        }

        // The rivals may have waited for the victim's locks.
        self.now_us += rivals_us + (window.rest_ms + operation.background_ms + MARGIN_MS) * MS;
        self.send_final_reads(target, &path);
    }

    /// Returns the requests up to the victim. Later tries reach the target in other states.
    fn draw_path(&mut self, experiment: &Experiment, target: &Target) -> Vec<Request> {
        let choices = if experiment.tries == 0 { &target.paths[..1] } else { &target.paths };
        let mut path = self.random.pick(choices).cloned().unwrap_or_default();
        if let Tactic::Race(rival, _) = experiment.tactic {
            for operation in self.catalog.missing_prerequisites(rival, &path) {
                let request = self.draw(operation, &path, &Likeness::SameKeys);
                path.insert(path.len() - 1, request);
            }
        }
        path
    }

    fn draw(&mut self, operation: usize, path: &[Request], likeness: &Likeness) -> Request {
        self.catalog.draw_request(operation, path, likeness, &mut self.random)
    }

    fn draw_rivals(
        &mut self,
        experiment: &Experiment,
        target: &Target,
        path: &[Request],
    ) -> Vec<Request> {
        let catalog = self.catalog;
        let own = path[path.len() - 1].operation;
        let (operation, likeness, count) = match &experiment.tactic {
            Tactic::Race(operation, likeness) => (*operation, likeness, 1),
            Tactic::Crowd(likeness) if experiment.tries == 0 => (own, likeness, FIRST_CROWD),
            Tactic::Crowd(likeness) => (own, likeness, LATER_CROWD),
            Tactic::Outlast(_) => return self.draw_successors(target, path),
            Tactic::Crash | Tactic::LoseResponse | Tactic::LoseRequest => return Vec::new(),
        };

        let args = &catalog.operations[operation].spec.args;
        let mut rivals = Vec::new();
        for _ in 0..count {
            // Only a new request of the earlier operation yields another value.
            if let Likeness::Except(name) = likeness
                && let Some(ArgumentSpec::Earlier { operation, .. }) = args.get(name)
                && let Some(earlier) = catalog.find_operation(operation)
            {
                rivals.push(self.draw(earlier, path, &Likeness::SameKeys));
            }
            rivals.push(self.draw(operation, path, likeness));
        }

        // An open transaction locks its entity, but a request for another one can overtake it.
        let is_open = !target.window.call.writes.is_empty() && !target.window.commits;
        let key = args.iter().find(|(name, spec)| catalog.is_key(name, spec));
        if let (Some((name, _)), true) = (key, is_open && operation == own) {
            rivals.push(self.draw(own, path, &Likeness::Except(name.clone())));
        }
        rivals
    }

    /// Returns the requests that take over after an expiry: another writer, and the victim's own
    /// operation with the same and with other amounts.
    fn draw_successors(&mut self, target: &Target, path: &[Request]) -> Vec<Request> {
        let catalog = self.catalog;
        let own = path[path.len() - 1].operation;
        let writers = Vec::from_iter((0..catalog.operations.len()).filter(|index| {
            let writes = &catalog.operations[*index].footprint.writes;
            *index != own
                && !writes.is_disjoint(&target.window.task.reads)
                && catalog.missing_prerequisites(*index, path).is_empty()
        }));

        let mut rivals = vec![self.draw(own, path, &Likeness::Identical)];
        rivals.push(self.draw(own, path, &Likeness::SameKeys));

        // The other writer may undo what those two have done, so it is often left out.
        let is_reader = catalog.operations[own].spec.read_only;
        if let Some(&writer) = self.random.pick(&writers)
            && (is_reader || self.random.below(3) == 0)
        {
            rivals.push(self.draw(writer, path, &Likeness::SameKeys));
        }
        rivals
    }

    /// Sends the rivals one after another, and returns the time that this takes.
    fn send_rivals(
        &mut self,
        rivals: &[Request],
        target: &Target,
        node: &str,
        start_us: u64,
    ) -> u64 {
        let operations = &self.catalog.operations;
        let window = &target.window;
        let first_us = self.now_us;

        // Without a stall, they must fit into a brief hold.
        let room_us = match self.hunt.can_inject(STALL, &target.callers) {
            true => u64::MAX,
            false => (start_us + target.brief_us_max()).saturating_sub(first_us),
        };
        for rival in rivals {
            self.send(rival, node);
            let gap_ms = operations[rival.operation].latency_ms + MARGIN_MS / 2;
            self.now_us += gap_ms.min(room_us / MS / rivals.len() as u64).max(1) * MS;
        }
        let length_us = self.now_us - first_us;

        // A worker may be the other party, to a job or to a write that is only half done.
        let involves_workers =
            window.is_background || window.call.reads.is_empty() || window.commits;
        if let (Some(last), Some(own), true) = (rivals.last(), target.operation, involves_workers) {
            let background_ms = operations[last.operation].background_ms;
            self.now_us += background_ms.max(operations[own].background_ms) * MS;
        }
        length_us + MARGIN_MS * MS
    }

    /// Reads the entity, for a check that judges the history.
    fn send_final_reads(&mut self, target: &Target, path: &[Request]) {
        let catalog = self.catalog;
        let readers = catalog.operations.iter().enumerate().filter(|(_, it)| {
            it.spec.read_only && !it.footprint.reads.is_disjoint(&target.window.task.writes)
        });
        for (operation, _) in readers.take(FINAL_READS_MAX) {
            let request = self.draw(operation, path, &Likeness::Identical);
            self.send_and_wait(&request, 0);
        }
    }
}
