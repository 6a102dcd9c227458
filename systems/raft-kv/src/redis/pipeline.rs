//! The unanswered requests of one connection.

use squall_collections::SortedMap;

use crate::message::Command;

/// Replies to the commands of a transaction that need no node, such as `PING`, by position.
pub(super) type LocalReplies = Vec<(usize, Vec<u8>)>;

/// The action to take when a request is answered.
#[derive(Clone, Debug)]
pub(super) enum Followup {
    /// A read after `READONLY`, which is retried on the local replica if no leader can be reached.
    Fallback(Command),
    /// A transaction, whose results are merged with these replies.
    Merge(LocalReplies),
    /// The response is a blocking read whose IDs have been resolved, and which is sent next.
    Resolve,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Pipeline {
    pending_count: usize,
    /// Whether new requests are held back until all outstanding ones are answered.
    is_draining: bool,
    /// For the request that was just decoded: whether it is a write, and its follow-up.
    next: (bool, Option<Followup>),
    last_write: u64,
    /// Whether the request that was just decoded, and the last one that was sent, are `PUBLISH`.
    pub(super) publishes: [bool; 2],
    followups: SortedMap<u64, Followup>,
}

impl Pipeline {
    /// Describes the request that was just decoded.
    pub(super) fn prepare_request(&mut self, is_write: bool, followup: Option<Followup>) {
        self.next = (is_write, followup);
    }

    pub(super) fn record_request(&mut self, number: u64) {
        self.pending_count += 1;
        self.publishes = [false, self.publishes[0]];
        let (is_write, followup) = std::mem::take(&mut self.next);
        if is_write {
            self.last_write = number;
        }
        self.followups.extend(followup.map(|followup| (number, followup)));
    }

    pub(super) fn record_response(&mut self, number: u64) -> Option<Followup> {
        self.pending_count = self.pending_count.saturating_sub(1);
        self.is_draining &= self.pending_count > 0;
        let followup = self.followups.remove(&number)?;
        // A retried read could see a write that was sent after it.
        let is_overtaken = matches!(followup, Followup::Fallback(_)) && self.last_write > number;
        (!is_overtaken).then_some(followup)
    }

    pub(super) fn has_followups(&self) -> bool {
        !self.followups.is_empty()
    }

    /// Stops accepting requests until all are answered. Returns whether none is outstanding.
    pub(super) const fn start_draining(&mut self) -> bool {
        self.is_draining = true;
        self.pending_count == 0
    }

    pub(super) const fn is_draining(&self) -> bool {
        self.is_draining && self.pending_count > 0
    }
}
