//! Debugging advice, chosen by the anomaly's class and the faults that preceded it.
//!
//! Each anomaly class has a default suggestion. If a fault is a more likely explanation, advice
//! about that fault replaces it: state lost on restart after a kill, for example, or missing
//! retries after a partition.

use crate::base::anomaly::{
    COMMITTED_REGRESSION, COUNTER_OUT_OF_BOUNDS, Class, DUPLICATE_ELEMENTS, DUPLICATE_ID,
    DUPLICATED, FOREIGN_RELEASE, ID_GAP, INTERNAL, LOST, LOST_WRITE, MUTUAL_EXCLUSION, NO_ANSWER,
    NO_PROGRESS, NON_MONOTONIC_ID, NON_MONOTONIC_READ, NOT_ANSWERED, NOT_CONVERGED,
    NOT_LINEARIZABLE, REQUEST_MISMATCH, STALE_WRITE_ACCEPTED, TOKEN_NOT_INCREASING, TOKEN_REUSED,
    TOO_MANY_MOVED, TWO_PLACES, UNAVAILABLE, UNBALANCED, UNSEEN,
};

/// The effect of a fault on a system, in the categories that advice distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FaultEffect {
    /// Nodes were killed and restarted.
    Restart,
    /// Nodes could not reach each other.
    Partition,
    /// Individual messages were lost.
    Loss,
    /// Messages were delivered more than once.
    Repetition,
    /// Nodes were paused, and resumed without noticing the pause.
    Pause,
}

/// Debugging advice that takes the run's faults into account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Advice {
    /// State that is only in memory is lost on restart.
    WriteToDisk,
    /// A restarted node has missed the updates made while it was down.
    AskAfterRestart,
    /// Messages dropped by a partition must be resent.
    SendAgain,
    /// A lost message needs a retry.
    Retry,
    /// A duplicated message must not be applied twice.
    CountOnce,
    /// Both sides of a partition keep serving requests.
    NeedMajority,
    /// A paused node does not notice that it is no longer the leader.
    CheckAfterPause,
    /// No node ever sent a message to another node.
    TellOthers,
    /// Nodes fail to handle the messages that they receive.
    CorrectHandlers,
}

/// Classes about data that must eventually reach every node.
const CONVERGENCE_CLASSES: &[&Class] =
    &[&NOT_CONVERGED, &LOST, &COUNTER_OUT_OF_BOUNDS, &NON_MONOTONIC_READ, &LOST_WRITE, &UNSEEN];
/// Classes about agreement on a single order or owner.
const AGREEMENT_CLASSES: &[&Class] = &[
    &NOT_LINEARIZABLE,
    &DUPLICATE_ID,
    &NON_MONOTONIC_ID,
    &COMMITTED_REGRESSION,
    &MUTUAL_EXCLUSION,
    &FOREIGN_RELEASE,
    &TOKEN_NOT_INCREASING,
    &TOKEN_REUSED,
    &STALE_WRITE_ACCEPTED,
];

/// Classes that do not depend on communication between nodes.
const LOCAL_CLASSES: &[&Class] = &[
    &NO_ANSWER,
    &NO_PROGRESS,
    &REQUEST_MISMATCH,
    &NOT_ANSWERED,
    &UNAVAILABLE,
    &DUPLICATE_ID,
    &NON_MONOTONIC_ID,
    &ID_GAP,
    &DUPLICATED,
    &DUPLICATE_ELEMENTS,
    &INTERNAL,
    &TWO_PLACES,
    &TOO_MANY_MOVED,
    &UNBALANCED,
];

impl Advice {
    /// Returns whether a lack of communication between nodes can cause an anomaly of this class.
    #[must_use]
    pub fn needs_messages(class: &Class) -> bool {
        !LOCAL_CLASSES.contains(&class)
    }

    /// Returns the advice for an anomaly of this class after `trouble`, or `None` if the class's
    /// own suggestion is more useful.
    #[must_use]
    pub fn for_anomaly(class: &Class, trouble: FaultEffect) -> Option<Self> {
        let is_among = |classes: &[&Class]| classes.contains(&class);
        let (is_spread, is_agreed) = (is_among(CONVERGENCE_CLASSES), is_among(AGREEMENT_CLASSES));
        match trouble {
            FaultEffect::Restart if *class == NOT_CONVERGED => Some(Self::AskAfterRestart),
            FaultEffect::Restart if is_spread || is_agreed => Some(Self::WriteToDisk),
            FaultEffect::Partition if is_spread => Some(Self::SendAgain),
            FaultEffect::Partition if is_agreed => Some(Self::NeedMajority),
            FaultEffect::Loss if is_spread => Some(Self::Retry),
            FaultEffect::Repetition if is_spread => Some(Self::CountOnce),
            FaultEffect::Pause if is_agreed => Some(Self::CheckAfterPause),
            _ => None,
        }
    }

    /// Returns the advice as human-readable text.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::WriteToDisk => {
                "nodes were killed: check which state is lost on restart, and write it to disk \
                 before acknowledging a request"
            }
            Self::AskAfterRestart => {
                "nodes were killed: a restart loses in-memory state and unsent messages; keep \
                 values on disk, and resend them to the other nodes at startup"
            }
            Self::SendAgain => {
                "nodes were partitioned: check whether unacknowledged messages are resent after \
                 the partition heals"
            }
            Self::Retry => {
                "messages were lost: check whether each message is retried until it is \
                 acknowledged"
            }
            Self::CountOnce => {
                "messages were duplicated: check whether handling a message twice changes the \
                 state"
            }
            Self::NeedMajority => {
                "nodes were partitioned: check whether a node responds without first contacting a \
                 majority"
            }
            Self::CheckAfterPause => {
                "nodes were paused: check whether a resumed node confirms that it is still the \
                 leader"
            }
            Self::TellOthers => {
                "no node ever sent a message to another node, so each has only the data from its \
                 own clients: forward updates to the other nodes (the README from squall new \
                 shows how)"
            }
            Self::CorrectHandlers => {
                "nodes failed to handle messages that they received: fix that first"
            }
        }
    }
}
