//! The messages between members, and their wire format.
//!
//! Every message starts with the sender's term (R §5.1). The bodies are listed in the order in
//! which elections, replication and snapshots use them.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use core::fmt;

use squall_node::binary::{Reader, put_bytes, put_u32, put_u64};
use squall_node::{Bytes, Form, Wire, WireError};

use crate::entry::{Entry, EntryId, EntryKind, Index, Term};

/// A message from one member to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender's term. A response to a [`Body::PreVote`] echoes the term of the request.
    pub term: Term,
    /// The message's content.
    pub body: Body,
}

/// The content of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// Asks whether the receiver would grant its vote in the next term. Changes no state (D §9.6).
    PreVote {
        /// The sender's last entry.
        last: EntryId,
    },
    /// The response to a pre-vote request.
    PreVoteReply {
        /// Whether the request was granted.
        granted: bool,
    },
    /// Requests a vote in this term (`RequestVote`, R §5.2).
    Vote {
        /// The candidate's last entry.
        last: EntryId,
        /// Whether this is a leadership transfer, which may depose a live leader (D §3.10).
        is_transfer: bool,
    },
    /// The response to a vote request, sent once the vote is durable.
    VoteReply {
        /// Whether the request was granted.
        granted: bool,
    },
    /// Replicates entries to a follower (`AppendEntries`, R §5.3).
    Append(Append),
    /// The response to an append request, sent once the accepted entries are durable.
    AppendReply {
        /// Whether the entries were accepted.
        outcome: AppendOutcome,
        /// The round of the request.
        round: u64,
    },
    /// A heartbeat, sent when the leader has no entries to send.
    Beat {
        /// The commit index, capped at the last entry that the receiver is known to have.
        commit: Index,
        /// See [`Append::round`].
        round: u64,
    },
    /// The response to a heartbeat.
    BeatReply {
        /// The round of the heartbeat.
        round: u64,
    },
    /// A snapshot part, for a member that needs compacted entries (`InstallSnapshot`, R §7).
    Snapshot(SnapshotChunk),
    /// Requests the next snapshot part.
    SnapshotReply {
        /// The last entry that the snapshot covers.
        last: EntryId,
        /// The number of the next part needed.
        want: u32,
    },
    /// Makes the target of a leadership transfer start an election immediately (D §3.10).
    TimeoutNow,
    /// Notifies the receiver that its term is stale.
    Outdated,
    /// Requests the receiver's term, because the sender has lost its disk.
    Recover {
        /// A random number that identifies this request.
        nonce: u64,
    },
    /// The response to a recovery request. The term in this message is durable.
    RecoverReply {
        /// The nonce of the request.
        nonce: u64,
    },
    /// The response to a recovery request from a member that has also lost its disk.
    RecoverToo {
        /// The nonce of the request.
        nonce: u64,
    },
}

/// A batch of entries and its position in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Append {
    /// The entry that immediately precedes `entries`.
    pub prev: EntryId,
    /// The leader's commit index.
    pub commit: Index,
    /// The leader's current confirmation round (D §6.4). A response that echoes it proves that the
    /// follower still recognized this leader after the round began.
    pub round: u64,
    /// Consecutive entries. If empty, the message only checks whether `prev` matches.
    pub entries: Vec<Entry>,
}

/// The outcome of an append request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOutcome {
    /// The follower's log matches the leader's and is durable up to this index.
    Upto(Index),
    /// The follower's log matches up to this index, but its disk has no space for more.
    Full(Index),
    /// The follower lacks the preceding entry, or has a different entry at that index.
    Conflict {
        /// The index of the preceding entry.
        prev: Index,
        /// The term of the follower's entry at that index, or 0 if it has none.
        term: Term,
        /// The follower's first index in that term, or the end of its log if it has no entry.
        first: Index,
    },
}

/// One chunk of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotChunk {
    /// The last entry that the snapshot covers.
    pub last: EntryId,
    /// The part number, starting at 0. Part 0 holds the membership.
    pub number: u32,
    /// Whether this is the last part.
    pub is_last: bool,
    /// The part's payload.
    pub data: Bytes,
}

/// Formats a human-readable summary, such as `append, term 3, 2 entries`.
impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, term {}", self.name(), self.term.0)?;
        let answer = |is_granted: bool| if is_granted { "granted" } else { "refused" };
        match &self.body {
            Body::PreVote { last } | Body::Vote { last, .. } => {
                write!(f, ", last entry {} of term {}", last.index.0, last.term.0)
            }
            Body::PreVoteReply { granted } | Body::VoteReply { granted } => {
                write!(f, ", {}", answer(*granted))
            }
            Body::Append(Append { prev, entries, .. }) => match entries.len() {
                1 => write!(f, ", 1 entry after {}", prev.index.0),
                count => write!(f, ", {count} entries after {}", prev.index.0),
            },
            Body::AppendReply { outcome, .. } => match outcome {
                AppendOutcome::Upto(index) => write!(f, ", has entries up to {}", index.0),
                AppendOutcome::Full(index) => {
                    write!(f, ", has entries up to {}, disk full", index.0)
                }
                AppendOutcome::Conflict { prev, .. } => write!(f, ", conflict at entry {}", prev.0),
            },
            Body::Beat { commit, .. } => write!(f, ", committed up to {}", commit.0),
            Body::Snapshot(SnapshotChunk { last, number, .. }) => {
                write!(f, ", part {number} up to entry {}", last.index.0)
            }
            Body::SnapshotReply { want, .. } => write!(f, ", requests part {want}"),
            Body::BeatReply { .. }
            | Body::TimeoutNow
            | Body::Outdated
            | Body::Recover { .. }
            | Body::RecoverReply { .. }
            | Body::RecoverToo { .. } => Ok(()),
        }
    }
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match &self.body {
            Body::PreVote { .. } => "pre-vote",
            Body::PreVoteReply { .. } => "pre-vote-reply",
            Body::Vote { .. } => "vote",
            Body::VoteReply { .. } => "vote-reply",
            Body::Append(_) => "append",
            Body::AppendReply { .. } => "append-reply",
            Body::Beat { .. } => "beat",
            Body::BeatReply { .. } => "beat-reply",
            Body::Snapshot(_) => "snapshot",
            Body::SnapshotReply { .. } => "snapshot-reply",
            Body::TimeoutNow => "timeout-now",
            Body::Outdated => "outdated",
            Body::Recover { .. } => "recover",
            Body::RecoverReply { .. } => "recover-reply",
            Body::RecoverToo { .. } => "recover-too",
        })
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        put_u64(out, self.term.0);
        match &self.body {
            Body::PreVote { last } => put_entry_id(out, *last),
            Body::Vote { last, is_transfer } => {
                put_entry_id(out, *last);
                out.push(u8::from(*is_transfer));
            }
            Body::PreVoteReply { granted } | Body::VoteReply { granted } => {
                out.push(u8::from(*granted));
            }
            Body::Append(append) => append.encode(out),
            Body::AppendReply { outcome, round } => {
                put_u64(out, *round);
                outcome.encode(out);
            }
            Body::Beat { commit, round } => {
                put_u64(out, commit.0);
                put_u64(out, *round);
            }
            Body::BeatReply { round } => put_u64(out, *round),
            Body::Snapshot(SnapshotChunk { last, number, is_last, data }) => {
                put_entry_id(out, *last);
                put_u32(out, *number);
                out.push(u8::from(*is_last));
                put_bytes(out, data);
            }
            Body::SnapshotReply { last, want } => {
                put_entry_id(out, *last);
                put_u32(out, *want);
            }
            Body::TimeoutNow | Body::Outdated => {}
            Body::Recover { nonce } | Body::RecoverReply { nonce } | Body::RecoverToo { nonce } => {
                put_u64(out, *nonce);
            }
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        if form != Form::Binary {
            return Err(WireError::UnknownName);
        }
        let mut from = Reader::new(body);
        let from = &mut from;
        // Defer this error, so that an unknown name is reported as such even if the body is short.
        let term = from.u64().map(Term);
        let body = match name {
            "pre-vote" => Body::PreVote { last: read_entry_id(from)? },
            "pre-vote-reply" => Body::PreVoteReply { granted: read_bool(from)? },
            "vote" => Body::Vote { last: read_entry_id(from)?, is_transfer: read_bool(from)? },
            "vote-reply" => Body::VoteReply { granted: read_bool(from)? },
            "append" => Body::Append(Append::decode(from)?),
            "append-reply" => {
                let round = from.u64()?;
                Body::AppendReply { outcome: AppendOutcome::decode(from)?, round }
            }
            "beat" => Body::Beat { commit: Index(from.u64()?), round: from.u64()? },
            "beat-reply" => Body::BeatReply { round: from.u64()? },
            "snapshot" => Body::Snapshot(SnapshotChunk {
                last: read_entry_id(from)?,
                number: from.u32()?,
                is_last: read_bool(from)?,
                data: Bytes::from(from.bytes()?),
            }),
            "snapshot-reply" => {
                Body::SnapshotReply { last: read_entry_id(from)?, want: from.u32()? }
            }
            "timeout-now" => Body::TimeoutNow,
            "outdated" => Body::Outdated,
            "recover" => Body::Recover { nonce: from.u64()? },
            "recover-reply" => Body::RecoverReply { nonce: from.u64()? },
            "recover-too" => Body::RecoverToo { nonce: from.u64()? },
            _ => return Err(WireError::UnknownName),
        };
        from.end()?;
        Ok(Self { term: term?, body })
    }
}

impl Append {
    fn encode(&self, out: &mut Vec<u8>) {
        put_entry_id(out, self.prev);
        put_u64(out, self.commit.0);
        put_u64(out, self.round);
        for entry in &self.entries {
            put_u64(out, entry.id.term.0);
            out.push(entry.kind.to_u8());
            put_bytes(out, &entry.data);
        }
    }

    fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let (prev, commit, round) = (read_entry_id(from)?, Index(from.u64()?), from.u64()?);
        // Copy the payload once and let all entries share it.
        let shared = Bytes::from(from.rest());
        let mut entries: Vec<Entry> = Vec::new();
        let mut before = prev;
        while !from.rest().is_empty() {
            let term = Term(from.u64()?);
            if term < before.term || before.index.0 == u64::MAX {
                return Err(WireError::Malformed(
                    "entry terms decrease, or the index overflows".into(),
                ));
            }
            before = EntryId { term, index: before.index.next() };
            let (kind, length) = (EntryKind::from_u8(from.u8()?)?, from.bytes()?.len());
            let end = shared.len() - from.rest().len();
            entries.push(Entry { id: before, kind, data: shared.slice(end - length, end) });
        }
        Ok(Self { prev, commit, round, entries })
    }
}

impl AppendOutcome {
    fn encode(self, out: &mut Vec<u8>) {
        match self {
            Self::Upto(index) => put_u64(out, index.0),
            Self::Full(index) => {
                put_u64(out, index.0);
                out.push(1);
            }
            Self::Conflict { prev, term, first } => {
                [prev.0, term.0, first.0].iter().for_each(|&n| put_u64(out, n));
            }
        }
    }

    fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let index = Index(from.u64()?);
        if from.rest().is_empty() {
            return Ok(Self::Upto(index));
        }
        if from.rest() == [1] {
            from.u8()?;
            return Ok(Self::Full(index));
        }
        Ok(Self::Conflict { prev: index, term: Term(from.u64()?), first: Index(from.u64()?) })
    }
}

pub(crate) fn put_entry_id(out: &mut Vec<u8>, id: EntryId) {
    put_u64(out, id.term.0);
    put_u64(out, id.index.0);
}

pub(crate) fn read_entry_id(from: &mut Reader<'_>) -> Result<EntryId, WireError> {
    Ok(EntryId { term: Term(from.u64()?), index: Index(from.u64()?) })
}

fn read_bool(from: &mut Reader<'_>) -> Result<bool, WireError> {
    match from.u8()? {
        0 => Ok(false),
        1 => Ok(true),
        n => Err(WireError::Malformed(alloc::format!("invalid boolean: {n}"))),
    }
}
