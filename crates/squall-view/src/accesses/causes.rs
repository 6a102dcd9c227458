//! Connects the handlers that a replay has observed to the requests that they serve.

use squall_collections::{SortedMap, SortedSet};

use super::Attempt;
use super::activity::{Activity, HandlerId, Kind, Sender};

/// The observed reason for a call or a file operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause<'a> {
    /// The attempt with this index.
    Attempt(usize),
    /// Another node's call on the line with this index.
    Call(usize),
    /// A request to this node whose sender is unknown, such as a local proxy.
    Request(&'a str, HandlerId),
    /// The thread or task with this number on its node, which was not seen serving a request.
    Worker(u64),
}

struct Senders<'a> {
    lines: &'a [Activity],
    attempts: &'a [Attempt],
    /// The attempts of each client at each node, and the calls on each connection, in order.
    by_client: SortedMap<(&'a str, &'a str), Vec<usize>>,
    by_connection: SortedMap<u64, Vec<usize>>,
}

/// Returns the cause of each line, where one was observed.
pub(super) fn find<'a>(lines: &'a [Activity], attempts: &'a [Attempt]) -> Vec<Option<Cause<'a>>> {
    // The runs of a hunt's search have no observations.
    if lines.iter().all(|line| line.handler.is_none() && line.worker.is_none()) {
        return vec![None; lines.len()];
    }

    let senders = Senders::new(lines, attempts);
    let mut causes = Vec::from_iter((0..lines.len()).map(|index| senders.cause_of(index)));
    match_unknown_senders(&mut causes, lines, attempts);
    causes
}

impl<'a> Senders<'a> {
    fn new(lines: &'a [Activity], attempts: &'a [Attempt]) -> Self {
        let mut by_client: SortedMap<_, Vec<usize>> = SortedMap::new();
        for (index, attempt) in attempts.iter().enumerate() {
            by_client.entry((&*attempt.client, &*attempt.node)).or_default().push(index);
        }

        let mut by_connection: SortedMap<_, Vec<usize>> = SortedMap::new();
        for (index, line) in lines.iter().enumerate().filter(|(_, line)| line.kind == Kind::Call) {
            by_connection.entry(line.connection).or_default().push(index);
        }
        Self { lines, attempts, by_client, by_connection }
    }

    /// Returns `None` for a handler whose connection has had several requests in progress, as with
    /// HTTP/2 or a pipeline, because the handler stands for all of them.
    fn cause_of(&self, index: usize) -> Option<Cause<'a>> {
        let line = &self.lines[index];
        let Some(handler) = line.handler else { return line.worker.map(Cause::Worker) };
        let candidates = match &line.sender {
            Some(Sender::Client { client, ms }) => self.attempts_at(client, *ms, line),
            Some(Sender::Node { connection }) => self.calls_at(*connection, handler, index),
            None => Vec::new(),
        };
        match candidates[..] {
            [] => Some(Cause::Request(&line.node, handler)),
            [only] => Some(only),
            _ => None,
        }
    }

    /// Returns the attempt that a client had begun when it sent a request, and those of its
    /// neighbors that overlap it.
    fn attempts_at(&self, client: &'a str, sent_ms: i64, line: &'a Activity) -> Vec<Cause<'a>> {
        let Some(own) = self.by_client.get(&(client, &*line.node)) else { return Vec::new() };
        let count = own.partition_point(|index| self.attempts[*index].start_ms <= sent_ms);
        let Some(position) = count.checked_sub(1) else { return Vec::new() };

        // squall's own probes use a client's name, but are not in the trace.
        let attempt = &self.attempts[own[position]];
        if !attempt.may_continue && attempt.end_ms.is_some_and(|ms| ms < sent_ms) {
            return Vec::new();
        }

        let overlaps = |pair: &[usize]| {
            let [first, second] = [pair[0], pair[1]].map(|index| &self.attempts[index]);
            first.start_ms == second.start_ms || first.end_ms > Some(second.start_ms)
        };
        let neighbors = &own[position.saturating_sub(1)..own.len().min(position + 2)];
        let found =
            if neighbors.windows(2).any(overlaps) { neighbors } else { &own[position..count] };
        found.iter().copied().map(Cause::Attempt).collect()
    }

    /// Returns the first call on a connection that was unanswered when a handler began, and the
    /// next one if that was sent before the answer.
    fn calls_at(&self, connection: u64, handler: HandlerId, index: usize) -> Vec<Cause<'a>> {
        let own = self.by_connection.get(&connection).map_or(&[][..], Vec::as_slice);
        let earlier = own.iter().copied().take_while(|call| *call < index);
        let mut open = earlier.filter(|call| {
            let call = &self.lines[*call];
            call.to == self.lines[index].node
                && call.executed_ms().is_none_or(|ms| ms >= handler.ms)
        });

        let Some(first) = open.next() else { return Vec::new() };
        let answered_ms = self.lines[first].executed_ms();
        let second =
            open.next().filter(|call| answered_ms.is_none_or(|ms| self.lines[*call].ms <= ms));
        [first].into_iter().chain(second).map(Cause::Call).collect()
    }
}

/// Matches a request from an adapter with the only attempt that was in progress throughout it.
fn match_unknown_senders<'a>(
    causes: &mut [Option<Cause<'a>>],
    lines: &'a [Activity],
    attempts: &[Attempt],
) {
    // On a node that others call, a handler need not serve one of squall's clients.
    let callees: SortedSet<&str> = lines.iter().map(|line| line.to.as_str()).collect();
    let mut is_claimed = vec![false; attempts.len()];
    let mut handlers: SortedMap<(HandlerId, &str), Vec<usize>> = SortedMap::new();
    for (index, cause) in causes.iter().enumerate() {
        match *cause {
            Some(Cause::Attempt(attempt)) => is_claimed[attempt] = true,
            Some(Cause::Request(node, id))
                if lines[index].sender.is_none() && !callees.contains(node) =>
            {
                handlers.entry((id, node)).or_default().push(index);
            }
            _ => {}
        }
    }

    for (&(id, node), own) in &handlers {
        let last_ms = own.last().map_or(id.ms, |index| lines[*index].ms);
        let mut matches = attempts.iter().enumerate().filter(|(index, attempt)| {
            let is_open = attempt.may_continue || attempt.end_ms.is_none_or(|ms| last_ms < ms);
            attempt.node == node && attempt.start_ms <= id.ms && is_open && !is_claimed[*index]
        });
        if let Some((attempt, _)) = matches.next().filter(|_| matches.next().is_none()) {
            is_claimed[attempt] = true;
            for index in own {
                causes[*index] = Some(Cause::Attempt(attempt));
            }
        }
    }
}
