//! Manual actions during a run: sending a request to a node, changing the load, and ending the main
//! phase.
//!
//! The actions are stored in the plan's knobs, with times relative to the start of the main phase.
//! An action has no effect until it is due, so a plan can be extended while it is running.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_node::{Duration, Lineage, Moment, Random, Token, draw_key};
use squall_workload::slot_random;
use squall_world::{OpsPlan, Output, Outputs, Plan};

use super::{ASKS, ClientTimer, Clients, Phase, Worker};
use crate::progress::is_hunt;
use crate::workloads::{Request, Turn, descriptor};

const DOMAIN_MANUAL: u64 = 0x6861_6e64_0000_0001;
/// Slots and tokens from this value up are reserved for manual actions.
const MANUAL_BASE: u64 = 1 << 48;

/// In a hunt, manual clients are numbered above this if the workers also send requests.
const FIRST_HUNT_PROCESS: i64 = 10_000;

pub(crate) const LOADS_KNOB: &str = "loads";
pub(crate) const FINISH_KNOB: &str = "finish_us";
/// The function of a manual request that stands for the workload's own request in a slot, whose
/// number is the only argument. An idle client of the node sends it.
pub(crate) const SLOT_FUNCTION: &str = "@slot";

/// A manual request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ManualRequest {
    /// The time in µs since the start of the main phase.
    pub at_us: u64,
    /// The node that receives the request.
    pub node: String,
    /// The function to call; see [`manual_functions`](crate::manual_functions).
    pub f: String,
    /// The arguments. Any that are not valid JSON are treated as strings.
    #[serde(default)]
    pub args: Vec<String>,
}

/// A change in the request rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoadChange {
    /// The time in µs since the start of the main phase.
    pub at_us: u64,
    /// The new upper bound for the uniformly distributed gap between operations, in ns. 0 stops the
    /// load.
    pub gap_max_ns: u64,
}

/// All manual actions in a run, other than faults and message edits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ManualActions {
    /// Manual requests in chronological order. `None` disables them, so the workload need not
    /// reserve any values for them.
    pub asks: Option<Vec<ManualRequest>>,
    /// Load changes in chronological order.
    pub loads: Vec<LoadChange>,
    /// If the main phase ends early, its length in µs.
    pub finish_us: Option<u64>,
}

impl ManualActions {
    /// Reads the manual actions from the knobs of a plan.
    ///
    /// # Errors
    /// Fails if one of the knobs is malformed.
    pub fn from_plan(plan: &Plan) -> Result<Self, String> {
        fn read_knob<T: for<'d> Deserialize<'d>>(
            plan: &Plan,
            knob: &str,
        ) -> Result<Option<T>, String> {
            let value = plan.knobs.get(knob).cloned();
            let read = value.map(serde_json::from_value).transpose();
            read.map_err(|error| format!("invalid knob {knob} in the plan: {error}"))
        }
        Ok(Self {
            asks: read_knob(plan, ASKS)?,
            loads: read_knob(plan, LOADS_KNOB)?.unwrap_or_default(),
            finish_us: read_knob(plan, FINISH_KNOB)?,
        })
    }

    /// Writes the manual actions to the knobs of a plan.
    pub fn write_to(&self, plan: &mut Plan) {
        let Self { asks: requests, loads, finish_us } = self;
        let all = [
            (ASKS, requests.as_ref().map(|requests| serde_json::json!(requests))),
            (LOADS_KNOB, (!loads.is_empty()).then(|| serde_json::json!(loads))),
            (FINISH_KNOB, finish_us.map(Value::from)),
        ];
        for (knob, value) in all {
            plan.knobs.remove(knob);
            plan.knobs.extend(value.map(|value| (knob.to_owned(), value)));
        }
    }

    /// Checks that every manual request is valid for the plan's nodes and workload.
    pub(crate) fn validate(&self, plan: &Plan) -> Result<(), String> {
        for ManualRequest { node, f, args, .. } in self.asks.iter().flatten() {
            if !plan.nodes.contains(node) {
                return Err(format!("invalid knob {ASKS} in the plan: unknown node {node}"));
            }
            if parse_slot(f, args).is_some() {
                continue;
            }
            parse_request(&plan.workload, f, args)
                .map_err(|why| format!("invalid knob {ASKS} in the plan: {why}"))?;
        }
        Ok(())
    }
}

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
        knob: &str,
        value: &Value,
        out: &mut Outputs,
    ) {
        if let (FINISH_KNOB, Some(finish_us)) = (knob, value.as_u64()) {
            self.manual_actions.finish_us = Some(finish_us);
            self.arm_manual_timer(at, (finish_us, 2, 0), ClientTimer::MainPhaseEnd, out);
        } else if let (ASKS, Ok(request)) = (knob, ManualRequest::deserialize(value)) {
            let (at_us, requests) =
                (request.at_us, self.manual_actions.asks.get_or_insert_default());
            requests.push(request);
            let nth = requests.len() - 1;
            self.arm_manual_timer(at, (at_us, 0, nth), ClientTimer::ManualRequest(nth), out);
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

    /// Sends the workload's request for a slot to a node, unless all the node's clients are busy.
    fn send_slot_request(&mut self, at: Moment, place: usize, slot: u64, out: &mut Outputs) {
        let is_free =
            |it: &usize| self.target_node(*it) == self.nodes[place] && !self.workers[*it].is_busy;
        let free: Vec<usize> = (0..self.regular_workers).filter(is_free).collect();
        let mut random = Random::new(draw_key(self.plan.seed, DOMAIN_MANUAL, slot, 1));
        let Some(&worker) = random.pick(&free) else { return };
        let turn = self.worker_turn(worker, slot);
        if let Some(request) = self.machine.next(turn, &mut slot_random(self.plan.seed, slot)) {
            self.invoke(at, turn, request, out);
        }
    }

    /// Returns the process number for the next manual client.
    pub(super) fn next_manual_process(&mut self) -> i64 {
        self.manual_clients_count += 1;
        // Reports call a client with a negative number "you", which is wrong in a hunt.
        match is_hunt(&self.plan) {
            true if self.workload.has_final => FIRST_HUNT_PROCESS + self.manual_clients_count,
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

/// Returns the functions of `workload` that can be called manually, each with its argument names.
#[must_use]
pub fn manual_functions(workload: &str) -> &'static [(&'static str, &'static [&'static str])] {
    descriptor(workload).map_or(&[], |it| it.manual.functions)
}

/// Checks that a manual request is valid for `workload`.
///
/// # Errors
/// Fails with a message that describes the problem and the correct usage.
pub fn check_manual_request(workload: &str, f: &str, args: &[String]) -> Result<(), String> {
    parse_request(workload, f, args).map(drop)
}

fn parse_slot(f: &str, args: &[String]) -> Option<u64> {
    let [slot] = args else { return None };
    slot.parse().ok().filter(|slot| f == SLOT_FUNCTION && *slot < OpsPlan::SLOTS_MAX)
}

fn parse_request(workload: &str, f: &str, args: &[String]) -> Result<Request, String> {
    let known = descriptor(workload).ok_or_else(|| format!("unknown workload {workload:?}"))?;
    known.manual.parse(workload, f, args)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workloads::WORKLOADS;

    fn parse_command(workload: &str, words: &str) -> Result<(String, String), String> {
        let mut words = words.split(' ').map(str::to_owned);
        let f = words.next().unwrap_or_default();
        parse_request(workload, &f, &words.collect::<Vec<_>>()).map(|it| (it.body(1), it.value))
    }

    #[test]
    fn words_become_requests() {
        for (workload, words, body, value) in [
            (
                "lin-kv",
                "write x 7",
                r#""type":"write","msg_id":1,"key":"x","value":7"#,
                r#"["x",7]"#,
            ),
            (
                "lin-kv",
                "write x two words",
                r#""type":"write","msg_id":1,"key":"x","value":"two words""#,
                r#"["x","two words"]"#,
            ),
            (
                "lin-kv",
                "write x 1.50",
                r#""type":"write","msg_id":1,"key":"x","value":"1.50""#,
                r#"["x","1.50"]"#,
            ),
            ("lin-kv", "read 0", r#""type":"read","msg_id":1,"key":0"#, "[0,null]"),
            ("broadcast", "broadcast 7", r#""type":"broadcast","msg_id":1,"message":7"#, "7"),
            ("broadcast", "read", r#""type":"read","msg_id":1"#, "null"),
            (
                "kafka",
                "send 3 hi",
                r#""type":"send","msg_id":1,"key":"3","msg":"hi""#,
                r#"[["send","3","hi"]]"#,
            ),
            (
                "txn-list-append",
                "read x",
                r#""type":"txn","msg_id":1,"txn":[["r","x",null]]"#,
                r#"[["r","x",null]]"#,
            ),
        ] {
            let expected = (format!("{{{body}}}"), value.to_owned());
            assert_eq!(parse_command(workload, words), Ok(expected), "{workload}: {words}");
        }
    }

    #[test]
    fn every_workload_can_be_asked() {
        for workload in WORKLOADS {
            let functions = manual_functions(workload.name);
            for (f, names) in functions {
                let args = vec!["1".to_owned(); names.len()];
                assert!(parse_request(workload.name, f, &args).is_ok(), "{} {f}", workload.name);
            }
        }
    }

    #[test]
    fn who_says_it_wrong_is_told_how() {
        for (workload, words, part) in [
            ("lin-kv", "write x", "write KEY VALUE"),
            ("lin-kv", "add 1", "read, write, cas"),
            ("lin-kv", "read a,b", "not a valid key"),
            ("broadcast", "broadcast x", "not a valid number"),
            ("broadcast", "broadcast 1000", "below 1000"),
        ] {
            let why = parse_command(workload, words).expect_err(words);
            assert!(why.contains(part), "{words}: {why}");
        }
    }
}
