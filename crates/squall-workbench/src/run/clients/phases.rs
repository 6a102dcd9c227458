//! The phases of a run, from `init` to the last operation.

use squall_node::{ActorId, Duration, Instant, Lineage, Moment, draw_key, to_json_string};
use squall_world::faults::{Family, Fault, Property};
use squall_world::{Finding, Output, Outputs, Phase as Told};

use super::final_retries::RetryDecision;
use super::{
    Call, CallPurpose, ClientTimer, Clients, DOMAIN_INIT, DOMAIN_SLOT, FINAL_IDLE_TIMEOUT,
    FLUSH_GRACE, Phase, SETUP_TIMEOUT, Worker, slot_gap, slot_random,
};
use crate::plan::workloads::{Request, Turn};

/// How often to check whether all redeployed services have started again.
const REDEPLOY_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Replaces the timeout of an `init` that may wait for grace periods. The servers' runtime has a
/// timeout of its own, which begins after them.
const REDEPLOY_INIT_TIMEOUT: Duration = Duration::from_millis(30 * 24 * 3_600_000);

impl Clients {
    /// Sends `init` to every node once they have all been started.
    pub(super) fn start_init_phase(&mut self, at: Moment, out: &mut Outputs) {
        self.pending_setup = self.nodes.len();
        for node in self.nodes.clone() {
            self.send_init(at, node, CallPurpose::Init, out);
        }
        // Some nodes may have exited before they were sent `init`.
        for node in self.exited_nodes.clone() {
            self.handle_node_exit(node, out);
        }
    }

    /// Sends `init` to a node, with its own id and those of all nodes.
    pub(super) fn send_init(
        &mut self,
        at: Moment,
        node: ActorId,
        purpose: CallPurpose,
        out: &mut Outputs,
    ) {
        let client = self.open_client(out);
        let members = &self.plan.nodes[..self.twins.identity_count()];
        let ids: Vec<_> = members.iter().map(|name| to_json_string(name)).collect();
        let me = to_json_string(self.node_name(self.twins.identity(node)));
        let all = ids.join(",");
        // Allocate the exact size: there may be thousands of these strings, each listing thousands
        // of nodes.
        let fields = ["\"node_id\":", &me, ",\"node_ids\":[", &all, "]"].concat();
        let request = Request { f: "init", value: String::new(), fields };
        let incarnation = self.start_counts.entry(node).or_insert(0);
        *incarnation += 1;
        let key = draw_key(self.plan.seed, DOMAIN_INIT, u64::from(node.0), *incarnation);
        let call = Call { node, msg_id: 1, request, purpose, retries: 0, first_request: None };
        let timeout = if self.has_redeploys() { REDEPLOY_INIT_TIMEOUT } else { self.timeouts.init };
        self.start_call(at, client, call, (Lineage(key), timeout), out);
    }

    fn has_redeploys(&self) -> bool {
        self.plan.faults().any(|fault| fault.has(Property::ReplacesContainer))
    }

    /// Sends the workload's setup request to every node. Called once all have responded to `init`.
    pub(super) fn start_setup_phase(&mut self, at: Moment, out: &mut Outputs) {
        self.phase = Phase::Setup;
        self.pending_setup = 0;
        for (place, node) in self.nodes.clone().into_iter().enumerate() {
            let client = self.open_client(out);
            let Some(request) = self.machine.setup(place) else { continue };
            self.pending_setup += 1;
            let key = draw_key(self.plan.seed, DOMAIN_INIT, u64::from(node.0), u64::MAX);
            let purpose = CallPurpose::Setup;
            let call = Call { node, msg_id: 1, request, purpose, retries: 0, first_request: None };
            self.start_call(at, client, call, (Lineage(key), SETUP_TIMEOUT), out);
        }
        if self.pending_setup == 0 {
            self.start_main_phase(at, out);
        }
    }

    /// Starts the main phase, in which operations and faults occur.
    pub(super) fn start_main_phase(&mut self, at: Moment, out: &mut Outputs) {
        self.phase = Phase::Main;
        out.list.push(Output::Phase(Told::Main));
        self.schedule_manual_actions(at, out);
        let root = Lineage(draw_key(self.plan.seed, DOMAIN_SLOT, u64::MAX, 0));
        let length = Duration::from_millis(self.plan.phases.main_ms);
        self.arm_timer(length, ClientTimer::MainPhaseEnd, root, out);
        self.arm_slot(at, self.plan.ops.from, out);
    }

    pub(super) fn arm_slot(&mut self, at: Moment, slot: u64, out: &mut Outputs) {
        if slot >= self.plan.ops.to {
            return;
        }
        if self.gap_max_ns == 0 && !self.manual_actions.loads.is_empty() {
            self.next_slot = Some((0, slot));
        } else {
            let gap = slot_gap(self.plan.seed, slot, self.gap_max_ns);
            let gap = Duration(gap.0.saturating_sub(std::mem::take(&mut self.slot_delay).0));
            self.slot_due = Instant(at.now.0.saturating_add(gap.0));
            let lineage = Lineage(draw_key(self.plan.seed, DOMAIN_SLOT, slot, 0));
            self.arm_timer(gap, ClientTimer::Slot(slot), lineage, out);
            self.next_slot = Some((self.last_token, slot));
        }
    }

    /// Handles an expired timer.
    pub(super) fn handle_timer(&mut self, at: Moment, due: ClientTimer, out: &mut Outputs) {
        match due {
            // Start the next operation on the worker whose turn it is, or on the next idle one. If
            // all are busy the slot waits, and there is no catch-up burst afterwards.
            ClientTimer::Slot(slot) if self.phase == Phase::Main => {
                self.next_slot = None;
                self.slot_delay = at.now.since(self.slot_due);
                self.run_slot(at, slot, out);
            }
            ClientTimer::Slot(_) => out.stale = true,
            ClientTimer::ManualRequest(nth) => self.send_manual_request(at, nth, out),
            ClientTimer::LoadChange(nth) => self.apply_load_change(at, nth, out),
            ClientTimer::MainPhaseEnd if self.phase != Phase::Main => out.stale = true,
            ClientTimer::MainPhaseEnd if self.plan.knobs.clients.safety_only => self.finish(out),
            ClientTimer::MainPhaseEnd => {
                self.phase = Phase::Draining;
                self.waiting_slot = None;
                self.maybe_heal(out);
            }
            ClientTimer::RedeployPoll => {
                let is_starting =
                    self.nodes.iter().any(|it| self.pending_setup_call(*it).is_some());
                self.arm_recovery(is_starting, out);
            }
            ClientTimer::Recovered => self.start_final_phase(at, out),
            ClientTimer::NextFinalRequest(worker) => self.send_next_final_request(at, worker, out),
            ClientTimer::RoundEnded => self.decide_on_next_round(at, out),
            ClientTimer::Backoff(client, msg_id) => self.end_backoff(at, client, msg_id, out),
            ClientTimer::Timeout(client, msg_id) => self.handle_timeout(at, client, msg_id, out),
            ClientTimer::FlushGrace(client) => self.report_init_timeout(client, out),
        }
    }

    fn run_slot(&mut self, at: Moment, slot: u64, out: &mut Outputs) {
        if !self.plan.ops.has_slot(slot) {
            self.arm_slot(at, slot + 1, out);
            return;
        }
        let count = self.regular_workers;
        let is_random = self.plan.knobs.clients.random_clients;
        let turn = if is_random { draw_key(self.plan.seed, DOMAIN_SLOT, slot, 3) } else { slot };
        let first = usize::try_from(turn % count.max(1) as u64).unwrap_or(0);
        let free = (0..count).map(|i| (first + i) % count).find(|&w| self.has_pipeline_capacity(w));
        let Some(worker) = free else {
            self.waiting_slot = Some(slot);
            out.stale = out.list.is_empty();
            return;
        };
        let turn = self.worker_turn(worker, slot);
        let mut random = slot_random(self.plan.seed, slot);
        if let Some(request) = self.machine.next(turn, &mut random) {
            if self.workers[worker].is_busy {
                self.send_pipelined(at, turn, request, out);
            } else {
                self.invoke(at, turn, request, out);
            }
        }
        self.arm_slot(at, slot + 1, out);
    }

    /// Returns the node that a worker sends its requests to.
    pub(super) fn target_node(&self, worker: usize) -> ActorId {
        let own = || {
            self.targets[(worker + self.workers[worker].retries.node_switches) % self.targets.len()]
        };
        self.workers[worker].manual_target.map_or_else(own, |node| self.nodes[node])
    }

    pub(super) fn worker_turn(&self, worker: usize, slot: u64) -> Turn {
        // Some kills of a server wait for a write, after the World counts it as down.
        let awaits_write = || {
            let is_delayed = |it: &Fault| it.needs_file_hooks() || it.family == Family::DiskFailure;
            let has_crash_points = || self.plan.faults().any(is_delayed) || self.has_redeploys();
            self.plan
                .knobs
                .servers
                .cluster
                .as_ref()
                .is_some_and(|cluster| cluster.power || has_crash_points())
        };
        let is_down = self.down_nodes.contains(&self.target_node(worker)) && !awaits_write();
        Turn { slot, worker, process: self.workers[worker].process, is_down }
    }

    /// Advances the current phase after a worker has become idle.
    pub(super) fn handle_idle_worker(&mut self, at: Moment, out: &mut Outputs) {
        self.send_deferred_request(at, out);
        match self.phase {
            Phase::Main => {
                if let Some(slot) = self.waiting_slot.take() {
                    self.run_slot(at, slot, out);
                }
            }
            Phase::Draining => self.maybe_heal(out),
            Phase::Final if self.workers.iter().all(|worker| worker.has_finished) => {
                self.end_round(at, out);
            }
            Phase::Final | Phase::Init | Phase::Setup | Phase::Heal | Phase::Done => {}
        }
    }

    /// Once no operation is pending, ends all faults and gives the cluster time to recover.
    fn maybe_heal(&mut self, out: &mut Outputs) {
        if self.workers.iter().any(|worker| worker.is_busy) {
            return;
        }
        self.phase = Phase::Heal;
        out.list.push(Output::Phase(Told::Heal));
        if !self.workload.has_final && !self.plan.knobs.clients.progress && !self.plan.has_servers()
        {
            self.finish(out);
            return;
        }
        self.arm_recovery(self.has_redeploys(), out);
    }

    /// A graceful stop can outlast its fault, and the recovery time must begin after it.
    fn arm_recovery(&mut self, awaits_redeploys: bool, out: &mut Outputs) {
        let root = Lineage(draw_key(self.plan.seed, DOMAIN_SLOT, u64::MAX, 1));
        if awaits_redeploys {
            self.arm_timer(REDEPLOY_POLL_INTERVAL, ClientTimer::RedeployPoll, root, out);
            return;
        }
        let length = Duration::from_millis(self.plan.phases.recovery_ms);
        self.arm_timer(length, ClientTimer::Recovered, root, out);
    }

    /// Starts the final phase, in which every worker sends a final request.
    fn start_final_phase(&mut self, at: Moment, out: &mut Outputs) {
        if std::mem::replace(&mut self.phase, Phase::Final) != Phase::Final {
            out.list.push(Output::Phase(Told::Final));
        }
        self.start_round(at);
        for worker in 0..self.regular_workers {
            let slot = self.plan.ops.to + worker as u64;
            let turn = self.worker_turn(worker, slot);
            let mut request = self.machine.last(turn);
            if request.is_none()
                && self.plan.has_servers()
                && self.plan.knobs.workload.operations.is_empty()
            {
                // Every real server must show that it has recovered.
                request = self.machine.next(turn, &mut slot_random(self.plan.seed, slot));
            }
            self.workers[worker].has_finished = request.is_none();
            let Some(request) = request else { continue };
            self.workers[worker].is_final = true;
            self.workers[worker].progressed_at = at.now;
            self.invoke(at, turn, request, out);
        }
        let has_more = |worker: &Worker| worker.is_busy || worker.next_final_request.is_some();
        if !self.workers.iter().any(has_more) {
            self.finish(out);
        }
    }

    /// Schedules a worker's next request, if any, after it completes an operation in the final
    /// phase.
    pub(super) fn schedule_next_final_request(
        &mut self,
        at: Moment,
        worker: usize,
        out: &mut Outputs,
    ) {
        let slot = self.plan.ops.to + worker as u64;
        let turn = self.worker_turn(worker, slot);
        if self.machine.has_progressed(turn) {
            self.workers[worker].progressed_at = at.now;
        }
        let further = match self.decide_retry(at, worker) {
            RetryDecision::RetryAfter(pause, request) => Some((pause, request)),
            RetryDecision::GiveUp => {
                self.rounds.is_unrepeatable = true;
                None
            }
            RetryDecision::NoRetry => {
                let idle = at.now.0 - self.workers[worker].progressed_at.0;
                self.machine.further(turn).filter(|_| idle < FINAL_IDLE_TIMEOUT.0)
            }
        };
        self.workers[worker].has_finished = further.is_none();
        if let Some((after, request)) = further {
            self.workers[worker].next_final_request = Some(request);
            let key = draw_key(self.plan.seed, DOMAIN_SLOT, slot, 2);
            self.arm_timer(after, ClientTimer::NextFinalRequest(worker), Lineage(key), out);
        }
    }

    fn send_next_final_request(&mut self, at: Moment, worker: usize, out: &mut Outputs) {
        let row = &mut self.workers[worker];
        let Some(request) = row.next_final_request.take().filter(|_| self.phase == Phase::Final)
        else {
            out.stale = true;
            return;
        };
        let turn = self.worker_turn(worker, self.plan.ops.to + worker as u64);
        self.invoke(at, turn, request, out);
    }

    pub(super) fn finish(&mut self, out: &mut Outputs) {
        self.phase = Phase::Done;
        out.list.push(Output::Done);
    }

    /// Handles an `init` timeout by closing the node's input, which reveals whether the response
    /// was stuck in a buffer.
    pub(super) fn handle_init_timeout(
        &mut self,
        client: ActorId,
        node: ActorId,
        out: &mut Outputs,
    ) {
        self.timed_out_inits.insert(client);
        out.list.push(Output::CloseInput { node });
        self.arm_timer(FLUSH_GRACE, ClientTimer::FlushGrace(client), Lineage::default(), out);
    }

    /// Marks a killed node as down and stops waiting for its setup response. Faults start in the
    /// main phase, so this never cancels a node's first `init`.
    pub(super) fn handle_node_killed(&mut self, node: ActorId, out: &mut Outputs) {
        self.down_nodes.insert(node);
        if let Some((client, _)) = self.pending_setup_call(node) {
            self.close_client(client, out);
        }
    }

    /// Returns the pending `init` or setup request to `node`, if any.
    fn pending_setup_call(&self, node: ActorId) -> Option<(ActorId, Call)> {
        let is_waited_for =
            |call: &Call| call.node == node && !matches!(call.purpose, CallPurpose::Operation(_));
        let found = self.calls.iter().find(|(_, call)| is_waited_for(call));
        found.map(|(client, call)| (*client, call.clone()))
    }

    /// Handles a node that exited on its own. A pending `init` or setup request fails immediately
    /// instead of timing out.
    pub(super) fn handle_node_exit(&mut self, node: ActorId, out: &mut Outputs) {
        self.exited_nodes.insert(node);
        let Some((client, call)) = self.pending_setup_call(node) else { return };
        if self.timed_out_inits.contains(&client) {
            // The node reached the end of its input without flushing a response.
            self.report_init_timeout(client, out);
            return;
        }
        self.calls.remove(&client);
        let f = call.request.f;
        let what = format!("no answer to {f}: the process had already ended");
        let help = "first find out why the process exited";
        self.report_setup_failure(node, ("SQ03", what, help), &call, out);
    }

    fn report_init_timeout(&mut self, client: ActorId, out: &mut Outputs) {
        if !self.timed_out_inits.remove(&client) {
            out.stale = true;
            return;
        }
        let Some(call) = self.calls.remove(&client) else { return };
        let node = call.node;
        let what = format!("no init_ok within {} s", format_seconds(self.timeouts.init));
        let help = "reply to {\"type\":\"init\"} with {\"type\":\"init_ok\",\"in_reply_to\":1}, \
             and flush after every line";
        self.report_setup_failure(node, ("SQ03", what, help), &call, out);
    }

    /// Reports that `init` timed out because the node is still starting and has not read it yet.
    pub(super) fn report_unread_init(&mut self, node: ActorId, out: &mut Outputs) {
        let is_its = |client: &&ActorId| self.calls.get(client).is_some_and(|it| it.node == node);
        let Some(client) = self.timed_out_inits.iter().find(is_its).copied() else { return };
        self.timed_out_inits.remove(&client);
        let Some(call) = self.calls.remove(&client) else { return };
        let seconds = format_seconds(self.timeouts.init);
        let what = format!("the node started too slowly: after {seconds} s it had not read init");
        let help = "give it more time with --init-timeout SECONDS, or run fewer nodes";
        self.report_setup_failure(node, ("SQ03", what, help), &call, out);
    }

    /// Ends the run if a node misaddressed a message before the first operation. The finding has
    /// already been reported.
    pub(super) fn handle_misaddressed_message(&mut self, out: &mut Outputs) {
        if matches!(self.phase, Phase::Init | Phase::Setup) {
            self.finish(out);
        }
    }

    /// Reports that a node responded to `init` only after its input was closed.
    pub(super) fn report_buffered_init_reply(
        &mut self,
        node: ActorId,
        call: &Call,
        out: &mut Outputs,
    ) {
        let what = "the answer to init came only when the node's input was closed".to_owned();
        let help = "there are two common causes. Either the node reads all its input before it \
             replies: handle each line as it arrives (Python: for line in sys.stdin, not \
             readlines()). Or it does not flush its output: flush after every line (Python \
             print(..., flush=True), Go w.Flush(), Java System.out.flush(), Rust \
             stdout().flush(), C++ std::flush)";
        self.report_setup_failure(node, ("SQ02", what, help), call, out);
    }

    /// Reports that a node failed to initialize. Before the first operation, this ends the run.
    pub(super) fn report_setup_failure(
        &mut self,
        node: ActorId,
        (code, what, help): (&'static str, String, &str),
        call: &Call,
        out: &mut Outputs,
    ) {
        let sent = call.request.body(call.msg_id);
        let finding = Finding {
            code,
            node: self.node_name(node).to_owned(),
            line_no: None,
            column: None,
            raw: squall_workload::truncate_for_display(&sent),
            what,
            help: help.to_owned(),
        };
        self.report_finding(node, finding, out);
        if matches!(self.phase, Phase::Init | Phase::Setup) {
            self.finish(out);
        }
    }
}

/// Formats a timeout as on the command line: in seconds, with a fraction if needed.
fn format_seconds(time: Duration) -> String {
    let ms = time.as_millis();
    let text = format!("{}.{:03}", ms / 1_000, ms % 1_000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
