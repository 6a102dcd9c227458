//! Performs manual actions. An action has no effect until it is due, so a plan can be extended
//! while it is running.

use squall_node::{Duration, Lineage, Moment, Random, Token, draw_key};
use squall_workload::{Turn, slot_random};
use squall_world::{Output, Outputs};

use super::{ClientTimer, Clients, Phase, Worker};
use crate::plan::manual::{ManualActions, SlotRequest, parse_request, parse_slot};
use squall_world::knobs::{ClientAction, ManualRequest};

const DOMAIN_MANUAL: u64 = 0x6861_6e64_0000_0001;
/// Slots and tokens from this value up are reserved for manual actions.
const MANUAL_BASE: u64 = 1 << 48;

/// In a hunt, manual clients are numbered above this if the workers also send requests.
const FIRST_HUNT_PROCESS: i64 = 10_000;

impl Clients {
    /// Schedules all manual actions. Called when the main phase starts.
    pub(super) fn schedule_manual_actions(&mut self, at: Moment, out: &mut Outputs) {
        self.main_phase_start = at.now;
        let by_hand = std::mem::take(&mut self.manual_actions);
        self.arm_unscheduled_actions(at, &by_hand, out);
        self.manual_actions = by_hand;
    }

    /// Schedules the manual actions that were added to a running plan.
    pub(super) fn schedule_added_actions(
        &mut self,
        at: Moment,
        by_hand: ManualActions,
        out: &mut Outputs,
    ) {
        if self.phase == Phase::Main {
            self.arm_unscheduled_actions(at, &by_hand, out);
        }
        self.manual_actions = by_hand;
    }

    /// Schedules one more request, or the end of the main phase.
    pub(super) fn add_manual_action(
        &mut self,
        at: Moment,
        action: &ClientAction,
        out: &mut Outputs,
    ) {
        match action {
            ClientAction::Finish { at_us } => {
                self.manual_actions.finish_us = Some(*at_us);
                self.arm_manual_timer(at, (*at_us, 2, 0), ClientTimer::MainPhaseEnd, out);
            }
            ClientAction::Request(request) => {
                let requests = self.manual_actions.asks.get_or_insert_default();
                let nth = requests.len();
                requests.push(request.clone());
                let timer = ClientTimer::ManualRequest(nth);
                self.arm_manual_timer(at, (request.at_us, 0, nth), timer, out);
            }
        }
    }

    /// Arms timers for the actions that are not scheduled yet.
    fn arm_unscheduled_actions(&mut self, at: Moment, by_hand: &ManualActions, out: &mut Outputs) {
        let known = &self.manual_actions;
        let (requests, loads) = (known.asks.as_ref().map_or(0, Vec::len), known.loads.len());
        let is_known = known.finish_us.is_some();
        for (nth, request) in by_hand.asks.iter().flatten().enumerate().skip(requests) {
            self.arm_manual_timer(
                at,
                (request.at_us, 0, nth),
                ClientTimer::ManualRequest(nth),
                out,
            );
        }
        for (nth, load) in by_hand.loads.iter().enumerate().skip(loads) {
            self.arm_manual_timer(at, (load.at_us, 1, nth), ClientTimer::LoadChange(nth), out);
        }
        if let Some(finish_us) = by_hand.finish_us.filter(|_| !is_known) {
            self.arm_manual_timer(at, (finish_us, 2, 0), ClientTimer::MainPhaseEnd, out);
        }
    }

    fn arm_manual_timer(
        &mut self,
        at: Moment,
        (at_us, kind, nth): (u64, u64, usize),
        due: ClientTimer,
        out: &mut Outputs,
    ) {
        let token = MANUAL_BASE | kind << 40 | nth as u64;
        let moment = self.main_phase_start.0.saturating_add(at_us.saturating_mul(1_000));
        let after = Duration(moment.saturating_sub(at.now.0));
        let lineage = Lineage(draw_key(self.plan.seed, DOMAIN_MANUAL, token, 0));
        self.timers.insert(token, due);
        out.list.push(Output::Wake {
            actor: self.first_client,
            token: Token(token),
            after,
            lineage,
        });
    }

    /// Sends a manual request, from an idle manual worker for that node or from a new one.
    pub(super) fn send_manual_request(&mut self, at: Moment, nth: usize, out: &mut Outputs) {
        let manual =
            self.manual_actions.asks.as_ref().and_then(|requests| requests.get(nth)).cloned();
        let Some(ManualRequest { node, f, args, .. }) =
            manual.filter(|_| self.phase == Phase::Main)
        else {
            out.stale = true;
            return;
        };
        let place = self.plan.nodes.iter().position(|name| *name == node);
        if let (Some(place), Some(slot)) = (place, parse_slot(&f, &args)) {
            if self.plan.knobs.clients.one_at_a_time {
                self.deferred_requests.push_back((place, slot));
                return self.send_deferred_request(at, out);
            }
            return self.send_slot_request(at, place, slot, out);
        }
        let request = parse_request(self.workload.name, &f, &args);
        let (Some(place), Ok(request)) = (place, request) else {
            out.stale = true;
            return;
        };
        let is_free = |worker: &Worker| worker.manual_target == Some(place) && !worker.is_busy;
        let worker = self.workers.iter().position(is_free).unwrap_or_else(|| {
            let process = self.next_manual_process();
            let (manual_target, has_finished) = (Some(place), true);
            self.workers.push(Worker { manual_target, has_finished, ..Worker::new(process) });
            self.workers.len() - 1
        });
        let turn = Turn { slot: MANUAL_BASE | nth as u64, ..self.worker_turn(worker, 0) };
        self.invoke(at, turn, request, out);
    }

    /// Sends the next deferred request, if no request is in progress.
    pub(super) fn send_deferred_request(&mut self, at: Moment, out: &mut Outputs) {
        while !self.deferred_requests.is_empty()
            && !self.workers.iter().any(|worker| worker.is_busy)
            && let Some((place, request)) = self.deferred_requests.pop_front()
        {
            self.send_slot_request(at, place, request, out);
        }
    }

    /// Sends the workload's request for a slot to a node, unless all the node's clients are busy.
    fn send_slot_request(
        &mut self,
        at: Moment,
        place: usize,
        request: SlotRequest,
        out: &mut Outputs,
    ) {
        let SlotRequest { slot, worker, is_read_back } = request;
        let is_free =
            |it: &usize| self.target_node(*it) == self.nodes[place] && !self.workers[*it].is_busy;
        let free: Vec<usize> = (0..self.regular_workers).filter(is_free).collect();
        let mut random = Random::new(draw_key(self.plan.seed, DOMAIN_MANUAL, slot, 1));
        let worker = worker.filter(|it| free.contains(it));
        let Some(worker) = worker.or_else(|| random.pick(&free).copied()) else { return };
        let turn = self.worker_turn(worker, slot);
        let request = match is_read_back {
            true => self.machine.last(turn),
            false => self.machine.next(turn, &mut slot_random(self.plan.seed, slot)),
        };
        if let Some(request) = request {
            self.invoke(at, turn, request, out);
        }
    }

    /// Returns the process number for the next manual client.
    pub(super) fn next_manual_process(&mut self) -> i64 {
        self.manual_clients_count += 1;
        // Reports call a client with a negative number "you", which is wrong in a hunt.
        let has_final = !self.plan.knobs.clients.safety_only
            && (self.workload.has_final || self.plan.knobs.clients.progress);
        match self.plan.knobs.hunt {
            true if has_final => FIRST_HUNT_PROCESS + self.manual_clients_count,
            true => self.manual_clients_count,
            false => -self.manual_clients_count,
        }
    }

    /// Applies a manual load change.
    pub(super) fn apply_load_change(&mut self, at: Moment, nth: usize, out: &mut Outputs) {
        let Some(load) = self.manual_actions.loads.get(nth) else { return };
        self.gap_max_ns = load.gap_max_ns;
        if let Some((token, slot)) = self.next_slot.take() {
            self.timers.remove(&token);
            self.arm_slot(at, slot, out);
        }
    }
}
