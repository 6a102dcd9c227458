//! The unanswered requests of one connection.

use squall_collections::SortedMap;

use crate::message::Command;
use crate::operations::level1::SCRIPT;

/// Once a connection's unanswered scripts reach this size, its next request waits. Even `EVALSHA`
/// is forwarded with its source, and a backlog on the link to the leader would delay every client
/// of this member.
const SCRIPT_BYTES_MAX: usize = 1 << 20;

/// Replies to the commands of a transaction that need no node, such as `PING`, by position.
pub(super) type LocalReplies = Vec<(usize, Vec<u8>)>;

/// The action to take when a request is answered.
#[derive(Clone, Debug)]
pub(super) enum Followup {
    /// A read after `SQ.STALE ON`, which is retried on the local replica if there is no leader.
    Fallback(Command),
    /// A transaction, whose results are merged with these replies.
    Merge(LocalReplies),
    /// The response is a blocking read whose IDs have been resolved, and which is sent next.
    Resolve,
}

/// The request that was just decoded, and has no number yet.
#[derive(Clone, Debug, Default)]
struct DecodedRequest {
    is_write: bool,
    followup: Option<Followup>,
    script_size: Option<usize>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Pipeline {
    pending_count: usize,
    /// Whether new requests are held back until all outstanding ones are answered.
    is_draining: bool,
    next: DecodedRequest,
    last_write: u64,
    /// Whether the request that was just decoded, and the last one that was sent, are `PUBLISH`.
    pub(super) publishes: [bool; 2],
    followups: SortedMap<u64, Followup>,
    /// The size of each unanswered script by request number, and their sum.
    script_sizes: SortedMap<u64, usize>,
    script_bytes: usize,
    /// The fewest replicas that the consistency level of any write has guaranteed.
    replicas_max: Option<u64>,
    /// The last request with an unknown outcome, while it may still take effect.
    last_unknown: Option<u64>,
}

impl Pipeline {
    /// Describes the request that was just decoded.
    pub(super) fn prepare_request(&mut self, is_write: bool, followup: Option<Followup>) {
        self.next = DecodedRequest { is_write, followup, script_size: None };
    }

    /// Counts the request that was just prepared toward [`SCRIPT_BYTES_MAX`], if it is a script.
    pub(super) fn measure_script(&mut self, command: &Command) {
        self.next.script_size = command.as_call(SCRIPT).map(|it| it.iter().map(Vec::len).sum());
    }

    pub(super) fn record_request(&mut self, number: u64) {
        self.pending_count += 1;
        self.publishes = [false, self.publishes[0]];
        let DecodedRequest { is_write, followup, script_size } = std::mem::take(&mut self.next);
        if let Some(size) = script_size {
            self.script_sizes.insert(number, size);
            self.script_bytes += size;
        }
        if is_write {
            self.last_write = number;
        }
        self.followups.extend(followup.map(|followup| (number, followup)));
    }

    pub(super) fn record_response(&mut self, number: u64) -> Option<Followup> {
        self.pending_count = self.pending_count.saturating_sub(1);
        self.is_draining &= self.pending_count > 0;
        self.script_bytes -= self.script_sizes.remove(&number).unwrap_or(0);
        let followup = self.followups.remove(&number)?;
        // A retried read could see a write that was sent after it.
        let is_overtaken = matches!(followup, Followup::Fallback(_)) && self.last_write > number;
        (!is_overtaken).then_some(followup)
    }

    pub(super) fn record_unknown_outcome(&mut self, number: u64) {
        self.last_unknown = self.last_unknown.max(Some(number));
    }

    /// Records a success on a member with a single log. Once a write has been committed there, each
    /// earlier one has been committed too, or will be rejected by the client's session.
    pub(super) fn settle_writes_before(&mut self, number: u64) {
        if number == self.last_write {
            self.last_unknown.take_if(|unknown| *unknown < number);
        }
    }

    /// Lowers the result of [`Self::known_replicas`], if the request just prepared is a write.
    pub(super) fn limit_known_replicas(&mut self, count: u64) {
        if self.next.is_write {
            self.replicas_max = Some(count.min(self.replicas_max.unwrap_or(count)));
        }
    }

    /// Returns how many replicas besides the first are known to have all answered writes.
    pub(super) fn known_replicas(&self, quorum_followers: u64) -> u64 {
        if self.last_unknown.is_some() {
            return 0;
        }
        quorum_followers.min(self.replicas_max.unwrap_or(u64::MAX))
    }

    pub(super) fn has_followups(&self) -> bool {
        !self.followups.is_empty()
    }

    /// Stops accepting requests until all are answered. Returns whether none is outstanding.
    pub(super) const fn start_draining(&mut self) -> bool {
        self.is_draining = true;
        self.pending_count == 0
    }

    /// Returns whether the next request must wait for responses.
    pub(super) const fn is_paused(&self) -> bool {
        self.is_draining && self.pending_count > 0 || self.script_bytes >= SCRIPT_BYTES_MAX
    }
}
