//! What people do by hand while a run goes on: they ask a node something, change the load, and say
//! when the clients are to ask for the last time.
//!
//! It is in the knobs of the plan, with times from the begin of the main phase. Until its moment it
//! changes nothing in the run, so a plan can be edited while its run goes on.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_node::{Duration, Lineage, Moment, Token, draw_key};
use squall_world::{Output, Outputs, Plan};

use super::{Clients, Due, Phase, Worker};
use crate::workloads::{Turn, by_hand};

const DOMAIN_HAND: u64 = 0x6861_6e64_0000_0001;
/// Slots and tokens from here on belong to nobody else.
const HAND: u64 = 1 << 48;

/// The knobs that have it.
pub(crate) const ASKS: &str = "asks";
pub(crate) const LOADS: &str = "loads";
const FINISH: &str = "finish_us";

/// A request that somebody makes by hand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Asked {
    /// When, µs after the begin of the main phase.
    pub at_us: u64,
    /// The node that is asked.
    pub node: String,
    /// What for: see [`functions_by_hand`](crate::functions_by_hand).
    pub f: String,
    /// Keys and values. Those that are no JSON are texts.
    #[serde(default)]
    pub args: Vec<String>,
}

/// A change of the load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Load {
    /// When, µs after the begin of the main phase.
    pub at_us: u64,
    /// From then on gaps between operations are uniform from 0 to this, ns. 0: there are none.
    pub gap_max_ns: u64,
}

/// All that is done by hand in a run, beside faults and edits of messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ByHand {
    /// Requests, by time. `None`: nobody can ask, and a workload has all values for itself.
    pub asks: Option<Vec<Asked>>,
    /// Changes of the load, by time.
    pub loads: Vec<Load>,
    /// When the main phase ends, µs after its begin, if that is before its time is over.
    pub finish_us: Option<u64>,
}

impl ByHand {
    /// What the knobs of a plan say.
    ///
    /// # Errors
    /// Which of them is wrong.
    pub fn of(plan: &Plan) -> Result<Self, String> {
        fn read<T: for<'d> Deserialize<'d>>(plan: &Plan, knob: &str) -> Result<Option<T>, String> {
            let value = plan.knobs.get(knob).cloned();
            let read = value.map(serde_json::from_value).transpose();
            read.map_err(|error| format!("the plan's knob {knob}: {error}"))
        }
        Ok(Self {
            asks: read(plan, ASKS)?,
            loads: read(plan, LOADS)?.unwrap_or_default(),
            finish_us: read(plan, FINISH)?,
        })
    }

    /// Writes it into the knobs of a plan.
    pub fn put(&self, plan: &mut Plan) {
        let Self { asks, loads, finish_us } = self;
        let all = [
            (ASKS, asks.as_ref().map(|asks| serde_json::json!(asks))),
            (LOADS, (!loads.is_empty()).then(|| serde_json::json!(loads))),
            (FINISH, finish_us.map(Value::from)),
        ];
        for (knob, value) in all {
            plan.knobs.remove(knob);
            plan.knobs.extend(value.map(|value| (knob.to_owned(), value)));
        }
    }

    /// Looks whether it can be done.
    pub(crate) fn check(&self, plan: &Plan) -> Result<(), String> {
        for Asked { node, f, args, .. } in self.asks.iter().flatten() {
            if !plan.nodes.contains(node) {
                return Err(format!("the plan's knob {ASKS}: there is no node {node}"));
            }
            by_hand::request(&plan.workload, f, args)
                .map_err(|why| format!("the plan's knob {ASKS}: {why}"))?;
        }
        Ok(())
    }
}

impl Clients {
    /// The main phase has begun: everything that is done by hand gets its time.
    pub(super) fn expect_hands(&mut self, at: Moment, out: &mut Outputs) {
        self.main_at = at.now;
        let by_hand = std::mem::take(&mut self.by_hand);
        self.expect_more(at, &by_hand, out);
        self.by_hand = by_hand;
    }

    /// The plan has become longer.
    pub(super) fn amended(&mut self, at: Moment, by_hand: ByHand, out: &mut Outputs) {
        if self.phase == Phase::Main {
            self.expect_more(at, &by_hand, out);
        }
        self.by_hand = by_hand;
    }

    /// Arms what is not armed yet.
    fn expect_more(&mut self, at: Moment, by_hand: &ByHand, out: &mut Outputs) {
        let known = &self.by_hand;
        let (asks, loads) = (known.asks.as_ref().map_or(0, Vec::len), known.loads.len());
        let is_known = known.finish_us.is_some();
        for (nth, ask) in by_hand.asks.iter().flatten().enumerate().skip(asks) {
            self.wake(at, (ask.at_us, 0, nth), Due::Asked(nth), out);
        }
        for (nth, load) in by_hand.loads.iter().enumerate().skip(loads) {
            self.wake(at, (load.at_us, 1, nth), Due::Load(nth), out);
        }
        if let Some(finish_us) = by_hand.finish_us.filter(|_| !is_known) {
            self.wake(at, (finish_us, 2, 0), Due::MainOver, out);
        }
    }

    fn wake(
        &mut self,
        at: Moment,
        (at_us, kind, nth): (u64, u64, usize),
        due: Due,
        out: &mut Outputs,
    ) {
        let token = HAND | kind << 40 | nth as u64;
        let moment = self.main_at.0.saturating_add(at_us.saturating_mul(1_000));
        let after = Duration(moment.saturating_sub(at.now.0));
        let lineage = Lineage(draw_key(self.plan.seed, DOMAIN_HAND, token, 0));
        self.due.insert(token, due);
        out.list.push(Output::Wake { actor: self.first, token: Token(token), after, lineage });
    }

    /// Somebody asks a node by hand: one of its own clients does so, which are free or new.
    pub(super) fn asked(&mut self, at: Moment, nth: usize, out: &mut Outputs) {
        let ask = self.by_hand.asks.as_ref().and_then(|asks| asks.get(nth)).cloned();
        let Some(Asked { node, f, args, .. }) = ask.filter(|_| self.phase == Phase::Main) else {
            out.stale = true;
            return;
        };
        let place = self.plan.nodes.iter().position(|name| *name == node);
        let request = by_hand::request(self.workload.name, &f, &args);
        let (Some(place), Ok(request)) = (place, request) else {
            out.stale = true;
            return;
        };
        let is_free = |worker: &Worker| worker.hand == Some(place) && !worker.is_busy;
        let worker = self.workers.iter().position(is_free).unwrap_or_else(|| {
            let process = self.next_hand();
            let (hand, has_finished) = (Some(place), true);
            self.workers.push(Worker { hand, has_finished, ..Worker::new(process) });
            self.workers.len() - 1
        });
        let turn = Turn { slot: HAND | nth as u64, ..self.turn_of(worker, 0) };
        self.invoke(at, turn, request, out);
    }

    /// The number of the next client of people.
    pub(super) fn next_hand(&mut self) -> i64 {
        self.hands += 1;
        -self.hands
    }

    /// Somebody changes the load.
    pub(super) fn load_changes(&mut self, at: Moment, nth: usize, out: &mut Outputs) {
        let Some(load) = self.by_hand.loads.get(nth) else { return };
        self.gap_max_ns = load.gap_max_ns;
        if let Some((token, slot)) = self.next_slot.take() {
            self.due.remove(&token);
            self.arm_slot(at, slot, out);
        }
    }
}

/// What can be asked of this workload by hand: names of functions, each with those of its
/// arguments.
#[must_use]
pub fn functions_by_hand(workload: &str) -> &'static [(&'static str, &'static [&'static str])] {
    by_hand::functions(workload)
}

/// Looks whether somebody can ask for this by hand.
///
/// # Errors
/// What is wrong, and how it is asked for.
pub fn check_by_hand(workload: &str, f: &str, args: &[String]) -> Result<(), String> {
    by_hand::request(workload, f, args).map(drop)
}
