//! Repeats the final reads on real servers while their results converge.
//!
//! A server with a backlog has not lost the data that it has yet to process. If only the final
//! reads violate the guarantee, the clients therefore repeat all of them in a new *round*, until
//! the results have stopped changing. Only the last round counts as final.

use squall_check::Verdict;
use squall_collections::{SortedSet, sort};
use squall_history::{Event, History, Kind, Value};
use squall_node::{Duration, Instant, Lineage, Moment};
use squall_workload::{CheckerInput, Machine};
use squall_world::{End, HistoryRecord, Output, Outputs, Plan, RecordKind};

use super::{ClientTimer, Clients, is_read_only};
use crate::plan::workloads;
use crate::run::history::{build_history, without_final_reads};

/// The event field that holds the number of a round, if there is more than one.
pub(super) const ROUND_FIELD: &str = "round";
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// No round starts later than this after the first. The run then has no verdict.
const TIME_MAX: Duration = Duration::from_secs(120);

#[derive(Clone, Default)]
pub(super) struct Rounds {
    /// The number of the current round, or 0 before the final phase.
    pub(super) number: u64,
    /// The start of the first round, and the state of the workload at that time.
    start: Option<(Instant, Box<dyn Machine>)>,
    /// Whether a final request had side effects, or was never served.
    pub(super) is_unrepeatable: bool,
    /// The operations of the run so far.
    records: Vec<HistoryRecord>,
}

impl Clients {
    /// Keeps a copy of the operations among new outputs.
    pub(super) fn copy_operations(&mut self, at: Moment, outputs: &[Output]) {
        for output in outputs {
            let Output::Op(op) = output else { continue };
            let is_read = || is_read_only(self.workload, &*self.machine, (&op.f, &op.value));
            self.rounds.is_unrepeatable |= op.is_final && !is_read();
            let what = RecordKind::Op(op.clone());
            self.rounds.records.push(HistoryRecord { time_ns: at.now.0, what });
        }
    }

    /// Prepares the workload for a round of final requests.
    pub(super) fn start_round(&mut self, at: Moment) {
        self.rounds.number += 1;
        match &self.rounds.start {
            Some((_, machine)) => self.machine = machine.copy(),
            None if self.plan.has_servers() => {
                self.rounds.start = Some((at.now, self.machine.copy()));
            }
            None => {}
        }
    }

    /// Ends the run once a round is complete, unless another could change the verdict.
    pub(super) fn end_round(&mut self, at: Moment, out: &mut Outputs) {
        match self.rounds.start.as_ref().filter(|_| self.workload.has_final) {
            // The round's last operation has not been copied yet.
            Some(_) => {
                self.arm_timer(Duration::ZERO, ClientTimer::RoundEnded, at.lineage.child(2), out);
            }
            None => self.finish(out),
        }
    }

    pub(super) fn decide_on_next_round(&mut self, at: Moment, out: &mut Outputs) {
        let Rounds { start, is_unrepeatable, records, .. } = &self.rounds;
        let has_time = start.as_ref().is_some_and(|(begun, _)| at.now.since(*begun) < TIME_MAX);
        let is_broken = |history: &History| {
            let input = CheckerInput { plan: &self.plan, history, faults: &[], wants_cores: false };
            (self.workload.check)(&input).verdict == Verdict::Broken
        };
        let history = build_history(&self.plan, records, &End::Done);
        if has_time
            && !is_unrepeatable
            && is_changing(&self.plan, &*self.machine, &history)
            && is_broken(&history)
            && !is_broken(&without_final_reads(&history))
        {
            self.arm_timer(ROUND_INTERVAL, ClientTimer::Recovered, Lineage::default(), out);
        } else {
            self.finish(out);
        }
    }
}

fn round(event: &Event) -> Option<i64> {
    event.other.iter().find(|(name, _)| name == ROUND_FIELD)?.1.as_int()
}

/// Turns the final reads of all rounds but the last into ordinary ones.
pub(crate) fn keep_last_round_final(history: &mut History) {
    let Some(last) = history.events.iter().filter_map(round).max() else { return };
    for event in history.events.iter_mut().filter(|it| it.is_final && round(it) != Some(last)) {
        event.is_final = false;
        if round(event).is_none() {
            event.other.push((ROUND_FIELD.into(), Value::uint(1)));
        }
    }
}

/// Returns whether a run repeated its final reads, and ended before they had converged.
pub(crate) fn was_cut_short(plan: &Plan, history: &History) -> bool {
    history.events.iter().any(|event| round(event).is_some())
        && workloads::find(&plan.workload)
            .is_some_and(|workload| is_changing(plan, &*(workload.machine)(plan), history))
}

/// Returns whether a node has recently returned a result that it had not returned before. A worker
/// may take as long as the recovery period between two batches.
fn is_changing(plan: &Plan, machine: &dyn Machine, history: &History) -> bool {
    let patience = Duration::from_millis(plan.phases.recovery_ms.clamp(3_000, 10_000));
    let is_result = |it: &&Event| it.kind == Kind::Ok && (it.is_final || round(it).is_some());
    let (mut seen, mut changed_ns, mut last_ns) = (SortedSet::new(), 0, None);
    for event in history.events.iter().filter(is_result) {
        let value = machine.converging_part(&event.value);
        // The order of a set's elements may differ in every response.
        let mut items = value.as_list().map_or(vec![value], Vec::from_iter);
        sort::ascending(&mut items);
        if seen.insert((&event.node, &event.f, items)) {
            changed_ns = event.time;
        }
        last_ns = Some(event.time);
    }
    last_ns.is_some_and(|last_ns| last_ns - changed_ns < patience.0)
}
