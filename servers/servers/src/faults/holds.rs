//! Applies a plan's holds, by decoding the traffic as it is sent.

use std::collections::VecDeque;

use squall_machines::{Activity, Interception, Interceptor, Simulation};
use squall_terminal::secrets::mask;
use squall_traffic::{Call, Decoder, accesses};
use squall_world::Plan;
use squall_world::holds::Hold;

use crate::activity::decode_activity;

/// The limit on the calls that await a response. Beyond it, the oldest cannot be held any more.
const UNANSWERED_MAX: usize = 256;
/// A repeated hold rests for this fraction of its length, so that the queue for a lock can drain.
const REST_DIVISOR: u64 = 4;

struct PendingHold {
    hold: Hold,
    /// The number of matching calls that have passed.
    passed: u64,
}

struct CallInterceptor {
    pending: Vec<PendingHold>,
    nodes: Vec<String>,
    load_started_ms: u64,
    decoder: Decoder,
    /// The length of the activity that has been decoded.
    decoded: usize,
    /// Its length at the previous segment. A saved run records a segment as several transfers.
    inspected: usize,
    unanswered: VecDeque<usize>,
}

/// Applies the holds of a plan whose load begins now.
pub(crate) fn apply_holds(simulation: &Simulation, plan: &Plan) {
    simulation.intercept(Box::new(CallInterceptor {
        pending: plan.holds().into_iter().map(|hold| PendingHold { hold, passed: 0 }).collect(),
        nodes: plan.nodes.clone(),
        load_started_ms: simulation.load_started_ms(),
        decoder: Decoder::default(),
        decoded: 0,
        inspected: simulation.activity_len(),
        unanswered: VecDeque::new(),
    }));
}

impl Interceptor for CallInterceptor {
    fn inspect(&mut self, activity: &[Activity]) -> Option<Interception> {
        let start = std::mem::replace(&mut self.inspected, activity.len());
        let now_us = activity.last()?.at_ms.saturating_sub(self.load_started_ms) * 1_000;
        self.pending.retain(|it| now_us < it.hold.until_us);
        if !self.pending.iter().any(|it| it.hold.at_us <= now_us) {
            return None;
        }

        self.decode(activity, start).into_iter().find_map(|index| self.match_call(index, now_us))
    }
}

impl CallInterceptor {
    /// Returns the calls whose request or response the transfers from `start` have completed.
    fn decode(&mut self, activity: &[Activity], start: usize) -> Vec<usize> {
        let known = self.decoder.calls().len();
        for (mark, item) in activity.iter().enumerate().skip(self.decoded) {
            decode_activity(&mut self.decoder, mark, item);
        }
        self.decoded = activity.len();

        let calls = self.decoder.calls();
        self.unanswered.extend(known..calls.len());
        let is_completed = |index: &usize| {
            let Call { request, response, .. } = &calls[*index];
            response.as_ref().unwrap_or(request).sent >= start
        };
        let completed = self.unanswered.iter().copied().filter(is_completed).collect();

        self.unanswered.retain(|index| calls[*index].response.is_none());
        self.unanswered.drain(..self.unanswered.len().saturating_sub(UNANSWERED_MAX));
        completed
    }

    fn match_call(&mut self, index: usize, now_us: u64) -> Option<Interception> {
        let call = &self.decoder.calls()[index];
        let site = accesses::site(self.decoder.calls(), index)?;
        let caller = self.nodes.get(call.from);
        let position = self.pending.iter().position(|PendingHold { hold, .. }| {
            hold.at_us <= now_us
                // A hunt learns its sites from a file in which secrets are masked.
                && (hold.call == site || hold.call == mask(&site))
                && hold.request == call.response.is_none()
                && (hold.nodes.is_empty() || caller.is_some_and(|it| hold.nodes.contains(it)))
        })?;

        let PendingHold { hold, passed } = &mut self.pending[position];
        if *passed < hold.after {
            *passed += 1;
            return None;
        }
        *passed = 0;

        let until_us = hold.until_us.min(now_us.saturating_add(hold.for_us));
        let mut interception = Interception::default();
        interception.until_ms = self.load_started_ms + until_us / 1_000;
        if hold.is_fault {
            interception.stall = Some((call.from, format!("a caller has waited for {site}")));
        }

        if hold.repeats {
            hold.at_us = until_us.saturating_add(hold.for_us / REST_DIVISOR);
        } else {
            self.pending.remove(position);
        }
        Some(interception)
    }
}
