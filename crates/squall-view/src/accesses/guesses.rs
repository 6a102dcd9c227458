//! Guesses the handler of a call that was not observed, as in the runs of a hunt's search.
//!
//! Computation takes almost no virtual time, so a call usually belongs to the handler that has just
//! received a message. Transactions, IDs and keys decide the other cases.

use std::cmp::Reverse;

use squall_collections::{SortedSet, sort};

use super::activity::{Activity, Purpose, has_digit, words};

/// A handler that does not sleep makes its next call within this time, even on a new connection.
const REACTION_MS: i64 = 3;
/// A handler whose end is unknown is closed after this long without a call.
const IDLE_MS_MAX: i64 = 3_000;
/// The limit on the calls of a handler. Further ones count as background work, unless observed.
const CALLS_MAX: usize = 128;
/// Further arguments of a request are not compared.
const ARGUMENTS_MAX: usize = 8;

/// A node's work on one request or call, or one round of its background work.
#[derive(Default)]
pub(super) struct Handler<'a> {
    pub(super) task: usize,
    pub(super) parent: Option<usize>,
    pub(super) request: Option<u64>,
    pub(super) arguments: &'a str,
    pub(super) start_ms: i64,
    pub(super) end_ms: Option<i64>,
    pub(super) may_continue: bool,
    /// The arrival of the last message that it has waited for.
    pub(super) ready_ms: i64,
    pub(super) is_background: bool,
    /// The thread or task that does its background work, if that was observed.
    pub(super) worker: Option<u64>,
    /// Whether the call that it serves has only a guessed task.
    pub(super) is_doubtful: bool,
    pub(super) calls: Vec<usize>,
}

/// The evidence that a call belongs to a handler, with the strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Evidence {
    pub(super) shares_transaction: bool,
    pub(super) has_its_id: bool,
    is_pipelined: bool,
    is_ready: bool,
    /// Whether the call returns before the handler responds.
    returns_in_time: bool,
    has_just_woken: bool,
    /// Whether both are background work, or neither is.
    has_same_role: bool,
    /// The number of its arguments that occur in the call.
    shared_arguments: usize,
    is_immediate: bool,
    writes_what_it_read: bool,
    is_new_statement: bool,
}

#[derive(Default)]
pub(super) struct Guesser<'a> {
    pub(super) lines: &'a [Activity],
    /// The connections that have had a call, and so need no time to open.
    pub(super) connections: SortedSet<u64>,
    /// The nodes and statements of the background work so far.
    pub(super) background: SortedSet<(&'a str, &'a str)>,
}

impl Handler<'_> {
    pub(super) fn is_open(&self, now_ms: i64) -> bool {
        let idle_ms = now_ms.saturating_sub(self.ready_ms);
        let is_active = match self.end_ms {
            Some(end_ms) if now_ms <= end_ms => true,
            Some(end_ms) => self.may_continue && self.ready_ms > end_ms && idle_ms <= IDLE_MS_MAX,
            None => idle_ms <= IDLE_MS_MAX,
        };
        is_active && self.calls.len() < CALLS_MAX
    }
}

impl<'a> Guesser<'a> {
    /// Returns the positions of the handlers that may have made a call, with the likeliest first.
    /// `statement` is the call itself, or for a `BEGIN`, the one that follows.
    pub(super) fn rank(
        &self,
        handlers: &[Handler<'a>],
        call: &'a Activity,
        statement: &'a Activity,
    ) -> Vec<(usize, Evidence)> {
        let started = || handlers.iter().enumerate().filter(|(_, own)| own.start_ms <= call.ms);
        let is_background = started().all(|(_, handler)| handler.is_background)
            || self.background.contains(&(call.node.as_str(), statement.statement()));

        // Of equally likely requests, the one that has waited longest continues first. Old
        // background work has more likely ended.
        let mut ranking = Vec::new();
        for (position, handler) in started() {
            let evidence = self.weigh(handler, call, statement, is_background);
            let Evidence { shares_transaction, is_pipelined, has_just_woken, .. } = evidence;
            if shares_transaction || is_pipelined || has_just_woken || evidence.has_same_role {
                let age = if handler.is_background { -handler.ready_ms } else { handler.ready_ms };
                ranking.push((evidence, Reverse(age), Reverse(position)));
            }
        }
        sort::ascending(&mut ranking);
        ranking.iter().rev().map(|(evidence, _, position)| (position.0, *evidence)).collect()
    }

    pub(super) fn weigh(
        &self,
        handler: &Handler<'_>,
        call: &Activity,
        statement: &Activity,
        is_background: bool,
    ) -> Evidence {
        let earlier = || handler.calls.iter().map(|index| &self.lines[*index]);
        let is_ready = handler.ready_ms <= call.ms;
        let request = handler.request.or_else(|| earlier().next_back()?.request);
        let arguments = words(handler.arguments).filter(|word| has_digit(word)).take(ARGUMENTS_MAX);
        let deadline_ms = if handler.may_continue { None } else { handler.end_ms };
        let is_new_statement = earlier().all(|own| own.statement() != statement.statement());

        // Some clients share one connection among all handlers, which then repeat a statement.
        let is_pipelined = earlier().next_back().is_some_and(|last| {
            (last.connection, last.ms) == (call.connection, call.ms) && is_new_statement
        });
        Evidence {
            shares_transaction: earlier().any(|own| own.transaction == call.transaction),
            has_its_id: is_ready && request.is_some() && request == call.request,
            is_pipelined,
            is_ready,
            returns_in_time: deadline_ms.is_none() || call.returned_ms() <= deadline_ms,
            has_just_woken: is_ready && call.ms - handler.ready_ms <= REACTION_MS,
            has_same_role: handler.is_background == is_background,
            shared_arguments: arguments
                .filter(|own| words(&statement.text).any(|word| word == *own))
                .count(),
            is_immediate: handler.ready_ms == call.ms
                && self.connections.contains(&call.connection),
            writes_what_it_read: earlier().any(|own| own.read_changed_by(statement).is_some()),
            is_new_statement,
        }
    }

    /// Returns whether a worker has returned to the start of its loop.
    pub(super) fn begins_round(
        &self,
        worker: &Handler<'_>,
        statement: &Activity,
        evidence: Evidence,
    ) -> bool {
        if evidence.shares_transaction || evidence.is_pipelined {
            return false;
        }
        let calls = worker.calls.iter().map(|index| &self.lines[*index]);
        let mut calls = calls.filter(|call| !call.site.is_empty());

        // A claim and the write that completes its job may have the same site.
        let repeats_first = calls.clone().next().is_some_and(|first| {
            first.statement() == statement.statement() && first.shape() == statement.shape()
        });
        let has_slept_idle = !evidence.has_just_woken && calls.all(Activity::is_empty);
        repeats_first || has_slept_idle || statement.purpose == Purpose::Dequeue
    }
}

impl Evidence {
    /// Returns whether the handler still waits for a result, so that a worker's call is another's.
    pub(super) const fn is_blocked(self) -> bool {
        !(self.is_ready || self.shares_transaction || self.is_pipelined)
    }
}
