//! Gives requests in flight their original responses when the leader changes.
//!
//! A session keeps only its last response, which is not enough for a pipeline. But a client's own
//! member applies the same log as the leader, so it can answer each command as it applies it. Once
//! it has applied an entry of the new term, its remaining commands have not taken effect, and it
//! sends only those again.
//!
//! Built-in nodes do none of this, so that their saved runs replay unchanged.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use squall_collections::{SortedMap, SortedSet, sort};
use squall_node::{Ctx, Duration, Instant, Refusal, Sender, hash_text};

use super::forwarding::PendingRequest;
use super::{Group, Options, Replicated};
use crate::record::{CommandRecord, ForwardedRequest, RequestMode};
use crate::service::{Service, StateOperation};
use crate::sessions::Outcome;
use crate::state::State;

/// The size of a group's [`RecentResponses`]. Beyond it, the oldest are dropped, and a retry of
/// their commands has an unknown outcome.
const RECENT_BYTES_MAX: usize = 4 << 20;
/// The approximate memory of a stored response, apart from its contents.
const RESPONSE_OVERHEAD_BYTES: usize = 200;

/// The latest responses, for members that relay requests because they have no replica of the group.
pub(super) struct RecentResponses<S: State> {
    /// By the hash of the client's name, and the request's ID.
    responses: SortedMap<(u64, u64), Result<S::Answer, Refusal>>,
    /// The keys and sizes of the responses, oldest first.
    order: VecDeque<((u64, u64), usize)>,
    bytes: usize,
}

impl<S: State> RecentResponses<S> {
    /// Stores a new response, or restores one that the client's session has replaced.
    pub(super) fn update(&mut self, command: &CommandRecord<'_>, outcome: &mut Outcome<S::Answer>) {
        let Some(id) = single_attempt_id(command) else { return };
        let key = (hash_text(command.client), id);
        match outcome {
            Outcome::Applied(response) => self.insert(key, response),
            Outcome::Superseded => {
                if let Some(response) = self.responses.get(&key) {
                    *outcome = Outcome::Duplicate(response.clone());
                }
            }
            Outcome::Duplicate(_) => {}
        }
    }

    fn insert(&mut self, key: (u64, u64), response: &Result<S::Answer, Refusal>) {
        let size = response.as_ref().map_or(0, S::answer_bytes) + RESPONSE_OVERHEAD_BYTES;
        if size > RECENT_BYTES_MAX {
            return;
        }
        self.responses.insert(key, response.clone());
        self.order.push_back((key, size));
        self.bytes += size;

        while self.bytes > RECENT_BYTES_MAX {
            let (oldest, size) = self.order.pop_front().expect("`bytes` is the sum of the sizes");
            self.responses.remove(&oldest);
            self.bytes -= size;
        }
    }
}

/// Returns a command's request ID, unless it is an attempt of a blocking request.
fn single_attempt_id(command: &CommandRecord<'_>) -> Option<u64> {
    command.number.filter(|_| command.seat.is_none_or(|origin| origin.mode == RequestMode::Once))
}

impl<S: Service> Replicated<S> {
    /// Starts to keep the responses to recent commands.
    pub(crate) fn keep_recent_responses(&mut self) {
        if let Some(group) = &mut self.group {
            group.recent_responses.get_or_insert_with(|| RecentResponses {
                responses: SortedMap::new(),
                order: VecDeque::new(),
                bytes: 0,
            });
        }
    }
}

impl<S: Service> Group<S> {
    /// Returns the outcome of a request if another copy of it has been applied. A member without a
    /// replica sends a slow request several times.
    pub(super) fn outcome_of_earlier_copy(
        &self,
        request: &ForwardedRequest<S::Message>,
    ) -> Option<Outcome<<S::State as State>::Answer>> {
        let recent = self.recent_responses.as_ref()?;
        if request.origin.is_some_and(|origin| origin.mode != RequestMode::Once) {
            return None;
        }

        let client = &request.id.owner.client;
        let number = request.id.number?;
        let outcome = self.state.earlier_outcome(client, number)?;
        let response = recent.responses.get(&(hash_text(client), number));
        Some(response.cloned().map_or(outcome, Outcome::Duplicate))
    }

    /// Removes this member's own request for a command that it has applied, and returns its sender.
    pub(super) fn take_own_request(&mut self, command: &CommandRecord<'_>) -> Option<Sender> {
        let id = single_attempt_id(command)?;
        let tables = [&mut self.forwarded, &mut self.awaiting_leader];
        tables.into_iter().filter(|table| !table.is_empty()).find_map(|table| {
            let number = table.find(command.client, id..=id).next()?;
            table.remove(number).map(|request| request.from)
        })
    }

    /// Takes the client's earlier reads out of the queue, so that they are
    /// [served before the command](Self::serve_reads_before).
    pub(super) fn resume_reads_before(&mut self, command: &CommandRecord<'_>) {
        let Some(last) = command.number.and_then(|id| id.checked_sub(1)) else { return };
        let earlier: Vec<u64> = self.awaiting_leader.find(command.client, 0..=last).collect();

        for number in earlier {
            if let Some(queued) = self.awaiting_leader.get(number)
                && let Ok(StateOperation::Read(query)) = S::ask(&queued.forward.request)
                && let Some(request) = self.awaiting_leader.remove(number)
            {
                self.track_own_read(number, request, query);
            }
        }
    }

    /// Retries the queued requests in order of arrival, except those of clients that wait for the
    /// outcome of a command.
    pub(super) fn retry_queued_requests(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        options: &Options,
    ) {
        if self.awaiting_leader.is_empty() {
            return;
        }

        let is_caught_up =
            self.leader(ctx.me()).is_some() && self.applied_term == self.raft.status().term;
        let held = match options.is_once && !is_caught_up {
            true => self.clients_with_unknown_outcomes(ctx.now(), options.patience),
            false => SortedSet::new(),
        };

        let is_due =
            |it: &PendingRequest<S>| !held.contains(&hash_text(&it.forward.id.owner.client));
        let mut due = self.awaiting_leader.remove_matching(&is_due);
        if options.is_once {
            // A request that was sent twice has a higher number than its successors.
            sort::by_key(&mut due, |(_, it)| (it.received_at, it.forward.id.number));
        }
        for (_, request) in due {
            self.handle_request(ctx, request, Some(options.patience));
        }
    }

    /// Returns the hashes of the clients with a command that an earlier leader may have accepted.
    /// Such a command waits for half of its timeout, which leaves the rest for a retry.
    fn clients_with_unknown_outcomes(&self, now: Instant, timeout: Duration) -> SortedSet<u64> {
        let is_waiting = |request: &&PendingRequest<S>| {
            self.resent.contains(&request.from)
                && now.since(request.received_at).saturating_mul(2) < timeout
        };
        let waiting = self.awaiting_leader.values().filter(is_waiting);
        waiting.map(|request| hash_text(&request.forward.id.owner.client)).collect()
    }
}
