//! The commands that a leader accepts during one step, which it appends as one entry.
//!
//! The cost of an entry, from its checksum to its acknowledgments, is thus shared by all clients
//! whose requests arrive together.

use alloc::vec::Vec;
use core::mem;

use squall_node::{Ctx, Duration, Wire};
use squall_raft::{EntryId, RejectReason};

use super::forwarding::PendingRequest;
use super::writes::ProposedWrite;
use super::{Group, Replicated};
use crate::message::Message;
use crate::record::{
    BATCH_HEADER, Event, ForwardedRequest, put_command, put_feature_level_guard, put_with_length,
};
use crate::service::Service;

/// A batch is appended once it has this size, so that it fits the reserve of a nearly full disk.
pub(super) const BATCH_BYTES_MAX: usize = 64 << 10;

/// The offset of the first record, after the header and that record's length.
const FIRST_RECORD_OFFSET: usize = BATCH_HEADER.len() + size_of::<u32>();

/// The next entry. It is empty between steps, and on any member other than the leader.
pub(super) struct Batch<S: Service> {
    entry: Vec<u8>,
    requests: Vec<BatchedRequest<S>>,
    /// The hash of each request's client.
    clients: Vec<u64>,
    /// Whether the entry has the form of a batch even if it holds only one command.
    pub(super) needs_header: bool,
}

/// A request, and its timeout if it may be forwarded.
type BatchedRequest<S> = (PendingRequest<S>, Option<Duration>);

impl<S: Service> Batch<S> {
    pub(super) const fn new() -> Self {
        Self { entry: Vec::new(), requests: Vec::new(), clients: Vec::new(), needs_header: false }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    pub(super) const fn len(&self) -> usize {
        self.requests.len()
    }

    pub(super) const fn size_bytes(&self) -> usize {
        self.entry.len()
    }

    /// Returns whether the client with this hash has a command in the batch.
    pub(super) fn has_command_from(&self, client: u64) -> bool {
        self.clients.contains(&client)
    }

    /// Encodes a command, and returns the size of its record. Either [`Batch::push_request`] or
    /// [`Batch::remove_last_record`] must follow.
    pub(super) fn encode_command(
        &mut self,
        request: &ForwardedRequest<S::Message>,
        command: &impl Wire,
        time_ms: u64,
        is_guarded: bool,
    ) -> usize {
        if self.entry.is_empty() {
            self.entry.extend_from_slice(&BATCH_HEADER);
        }
        let start = self.entry.len() + size_of::<u32>();
        put_with_length(&mut self.entry, |out| {
            if is_guarded {
                put_feature_level_guard(out);
            }
            put_command(out, request, command, time_ms);
        });
        self.entry.len() - start
    }

    pub(super) fn push_request(&mut self, request: PendingRequest<S>, timeout: Option<Duration>) {
        self.clients.push(squall_node::hash_text(&request.forward.id.owner.client));
        self.requests.push((request, timeout));
    }

    /// Removes the record of `size` bytes that was just encoded.
    pub(super) fn remove_last_record(&mut self, size: usize) {
        self.entry.truncate(self.entry.len() - size - size_of::<u32>());
        if self.is_empty() {
            self.clear_entry();
        }
    }

    fn clear_entry(&mut self) {
        self.entry.clear();
        self.entry.shrink_to(2 * BATCH_BYTES_MAX);
        self.needs_header = false;
    }

    /// Returns the entry. A single command needs no header.
    fn entry(&self) -> &[u8] {
        let is_single = self.requests.len() == 1 && !self.needs_header;
        &self.entry[if is_single { FIRST_RECORD_OFFSET } else { 0 }..]
    }
}

impl<S: Service> Group<S> {
    /// Appends an event to the log, after the commands that precede it.
    pub(super) fn propose_event(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        event: &Event,
    ) -> Result<EntryId, RejectReason> {
        self.propose_batch(ctx);
        let entry = event.encode(self.time_ms(ctx.now()));
        self.raft.propose(ctx, &entry)
    }

    /// Appends the batch to the log. If that fails, its requests are forwarded, queued or refused.
    pub(super) fn propose_batch(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if self.batch.is_empty() {
            return;
        }
        assert_eq!(self.batch.clients.len(), self.batch.requests.len(), "a request has a client");
        let proposed = self.raft.propose(ctx, self.batch.entry());
        self.batch.clear_entry();
        let mut requests = mem::take(&mut self.batch.requests);
        match proposed {
            Ok(placed) => self.track_proposal(ctx, placed, &requests),
            Err(why) => {
                self.evaluator.discard_fork();
                let index = self.raft.status().last.index.next();
                self.memory.iter_mut().for_each(|memory| memory.cancel_reservation(index));
                for (request, timeout) in requests.drain(..) {
                    self.redirect_write(ctx, request, &why, timeout);
                }
            }
        }
        requests.clear();
        self.batch.requests = requests;
        self.batch.clients.clear();
    }

    /// Records a new entry. Its clients wait for the commit, unless their writes are asynchronous.
    fn track_proposal(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        entry_id: EntryId,
        requests: &[BatchedRequest<S>],
    ) {
        self.evaluator.on_proposed(entry_id, requests.len());
        if requests.len() > 1 {
            ctx.reached("replica: several commands share an entry");
        }
        self.full_since.take_if(|_| !self.disk.is_nearly_full);
        self.batch.clients.dedup();
        self.last_write_by_client
            .extend(self.batch.clients.iter().map(|&client| (client, entry_id.index)));
        let mut senders = Vec::with_capacity(requests.len());
        for (PendingRequest { from, forward, .. }, _) in requests {
            let early = forward.is_async.then(|| S::answer_in_advance(&forward.request)).flatten();
            senders.push(early.is_none().then_some(*from));
            if let Some(answer) = early {
                ctx.reply(*from, &Message::Client(answer));
            }
        }
        let before = match senders.iter().any(Option::is_some) {
            true => self.writes.insert(
                entry_id.index,
                ProposedWrite { entry_id, senders, received_at: ctx.now() },
            ),
            false => self.writes.remove(&entry_id.index),
        };
        // Requests already at this index date from an earlier term in which this member led.
        before.into_iter().for_each(|writing| self.abort_overwritten_write(ctx, writing));
    }
}
