//! Keeps the pipelined requests of one client in order while the leader changes.
//!
//! Requests that follow the same route arrive in order. Sessions reject a write that a later write
//! has overtaken. This module covers the two remaining cases: a request that would overtake a
//! queued one, and reads that were sent behind a write that has to be sent again.

use alloc::vec::Vec;

use squall_node::{ActorId, hash_text};

use super::forwarding::PendingRequest;
use super::{Group, Replicated};
use crate::record::RequestId;
use crate::service::Service;

impl<S: Service> Replicated<S> {
    /// Returns whether `client` has an unanswered request here, other than a blocking one.
    pub(crate) fn has_pending_request(&self, client: ActorId) -> bool {
        self.group.as_ref().is_some_and(|group| {
            let queued =
                group.awaiting_leader.values().chain(group.forwarded.values()).map(|it| it.from);
            let reads = group.reads.values().map(|it| it.from);
            let writes = group.writes.values().flat_map(|it| it.senders.iter().flatten().copied());
            let mut all = queued.chain(reads).chain(writes).chain(group.evaluator.senders());
            all.any(|from| from.actor == client)
        })
    }
}

impl<S: Service> Group<S> {
    /// Returns whether an earlier request from the same client is waiting for a leader.
    pub(super) fn must_queue(&self, pending: &PendingRequest<S>) -> bool {
        let id = &pending.forward.id;
        let is_earlier =
            |other: &RequestId| other.number < id.number && other.owner.client == id.owner.client;
        self.awaiting_leader.values().rev().any(|queued| is_earlier(&queued.forward.id))
    }

    /// Requeues the reads that were sent after `write`, so that they still follow it.
    pub(super) fn requeue_reads_after(&mut self, write: &RequestId) {
        let (client, number) = (hash_text(&write.owner.client), write.number.unwrap_or(0));
        let later = self.reads_by_client.range((client, number, 0)..=(client, u64::MAX, u64::MAX));
        let later: Vec<u64> = later.map(|&(.., read)| read).collect();
        for read in later {
            if self.reads.get(&read).is_some_and(|reading| !reading.is_forwarded) {
                self.queue_read(read);
            }
        }
    }
}
