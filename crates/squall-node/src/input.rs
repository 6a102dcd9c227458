//! The inputs that a node can receive.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::{ActorId, Bytes, DiskError, Duration, Node, Position, Refusal, Sender};

/// One input to a node.
pub enum Input<N: Node> {
    /// The first input of every incarnation, including after a restart. This is where the node
    /// loads its state from disk.
    Start,
    /// A message that is not a reply to a call.
    Message {
        /// The sender, to which a reply should go.
        from: Sender,
        /// The decoded message.
        body: N::Message,
    },
    /// A timer fired. Timers that were replaced or disarmed do not fire.
    Timer(N::Timer),
    /// All writes up to this position are durable. Delivered only if the node requested it with
    /// `send_early` or `notify_when_durable`.
    Synced(Position),
    /// The result of a `call`. Delivered exactly once per call, unless the node restarts first.
    Reply {
        /// The value that the node passed when it made the call.
        pending: N::Pending,
        /// The reply and its sender, or the reason that the call failed.
        outcome: Outcome<N::Message>,
    },
    /// The result of a `call_quorum`. Delivered exactly once per call, unless the node restarts
    /// first.
    Quorum {
        /// The value that the node passed when it made the call.
        pending: N::Pending,
        /// Whether the quorum was reached, and the replies received so far.
        outcome: QuorumOutcome<N::Message>,
    },
    /// A blob read finished, or the disk reported a non-fatal error.
    Disk(DiskEvent),
    /// The runtime suspects that a peer is gone. This is a hint, never a proof.
    PeerGone {
        /// The peer.
        peer: ActorId,
        /// The reason.
        hint: PeerHint,
    },
    /// A request to shut down. The node runs this last step, its disk is synced, and it exits.
    Stop,
}

/// The result of a call.
pub type Outcome<M> = Result<(ActorId, M), CallError>;

/// The reason that a call failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallError {
    /// No reply arrived in time. The request may have taken effect.
    Timeout,
    /// The peer replied with an error. [`Refusal::is_definite`] indicates whether the request
    /// definitely had no effect.
    Refused(Refusal),
    /// The peer's reply could not be decoded.
    Malformed(String),
}

/// The result of a quorum call, with the replies received until it ended, in order of arrival.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumOutcome<M> {
    /// How the call ended.
    pub result: QuorumResult,
    /// The replies that count toward the quorum, excluding the caller's own vote.
    pub answers: Vec<(ActorId, M)>,
    /// The error replies from peers.
    pub refusals: Vec<(ActorId, Refusal)>,
}

/// The ways in which a quorum call can end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuorumResult {
    /// Enough members replied.
    Reached,
    /// So many members refused that a quorum is no longer possible.
    Impossible,
    /// The call timed out.
    TimedOut,
}

/// The quorum that a call requires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuorumRequirement {
    /// This number of the peers that were called. The caller counts if it is one of them.
    Count(usize),
    /// More than half of these members.
    Majority(Vec<ActorId>),
    /// A majority of the old and a majority of the new members (Raft §6, joint consensus).
    Joint(Vec<ActorId>, Vec<ActorId>),
}

/// The timeout and retry policy of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// The timeout of one attempt, measured from the step that starts it.
    pub timeout: Duration,
    /// The number of retries after the first attempt, or [`Policy::FOREVER`] for no limit.
    pub retries: u32,
    /// The backoff before the first retry. It doubles with each further retry.
    pub backoff_min: Duration,
    /// The maximum backoff. The actual delay is drawn from between 50% and 100% of the current
    /// backoff.
    pub backoff_max: Duration,
    /// The delay after which a second copy of the request is sent, without abandoning the first.
    pub hedge_after: Option<Duration>,
}

impl Policy {
    /// A retry count that means "retry until a reply arrives".
    pub const FOREVER: u32 = u32::MAX;

    /// Returns a policy with a single attempt.
    #[must_use]
    pub const fn once(timeout: Duration) -> Self {
        Self {
            timeout,
            retries: 0,
            backoff_min: Duration::ZERO,
            backoff_max: Duration::ZERO,
            hedge_after: None,
        }
    }

    /// Returns a policy that retries indefinitely without backoff, allowing `timeout` per attempt.
    #[must_use]
    pub const fn forever(timeout: Duration) -> Self {
        Self { retries: Self::FOREVER, ..Self::once(timeout) }
    }
}

/// An asynchronous event from the disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskEvent {
    /// A chunk of a requested blob.
    Chunk {
        /// The file name.
        file: String,
        /// The offset of the chunk.
        offset: u64,
        /// The contents of the chunk; empty at the end of the blob.
        bytes: Bytes,
    },
    /// A non-fatal error.
    Error {
        /// The file name.
        file: String,
        /// The error.
        error: DiskError,
    },
}

/// The reason for suspecting that a peer is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerHint {
    /// The peer's connection was closed or reset.
    Disconnected,
    /// The peer refuses connections. For a client, this means that it has closed its sending side,
    /// so its requests are still answered but must not block.
    Refused,
    /// The peer announced that it is leaving.
    Left,
}

impl<N: Node> Clone for Input<N>
where
    N::Message: Clone,
{
    fn clone(&self) -> Self {
        match self {
            Self::Start => Self::Start,
            Self::Message { from, body } => Self::Message { from: *from, body: body.clone() },
            Self::Timer(timer) => Self::Timer(*timer),
            Self::Synced(position) => Self::Synced(*position),
            Self::Reply { pending, outcome } => {
                Self::Reply { pending: pending.clone(), outcome: outcome.clone() }
            }
            Self::Quorum { pending, outcome } => {
                Self::Quorum { pending: pending.clone(), outcome: outcome.clone() }
            }
            Self::Disk(event) => Self::Disk(event.clone()),
            Self::PeerGone { peer, hint } => Self::PeerGone { peer: *peer, hint: *hint },
            Self::Stop => Self::Stop,
        }
    }
}

impl<N: Node> fmt::Debug for Input<N>
where
    N::Message: fmt::Debug,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start => f.write_str("Start"),
            Self::Message { from, body } => write!(f, "Message from {:?} {body:?}", from.actor),
            Self::Timer(timer) => write!(f, "Timer {timer:?}"),
            Self::Synced(position) => write!(f, "Synced {}", position.0),
            Self::Reply { pending, outcome } => write!(f, "Reply {pending:?} {outcome:?}"),
            Self::Quorum { pending, outcome } => write!(f, "Quorum {pending:?} {outcome:?}"),
            Self::Disk(event) => write!(f, "Disk {event:?}"),
            Self::PeerGone { peer, hint } => write!(f, "PeerGone {peer:?} {hint:?}"),
            Self::Stop => f.write_str("Stop"),
        }
    }
}
