//! Where to look first, by what was found and by the faults that had struck before.
//!
//! A class of anomalies knows a place to look at. Where a fault explains more, advice about that
//! fault comes instead: after a kill it is about what a restart forgets, after a partition about
//! what has to be sent again.

use crate::anomaly::{
    COMMITTED_REGRESSION, COUNTER_OUT_OF_BOUNDS, Class, DUPLICATE_ELEMENTS, DUPLICATE_ID,
    DUPLICATED, FOREIGN_RELEASE, ID_GAP, INTERNAL, LOST, LOST_WRITE, MUTUAL_EXCLUSION, NO_ANSWER,
    NO_PROGRESS, NON_MONOTONIC_ID, NON_MONOTONIC_READ, NOT_ANSWERED, NOT_CONVERGED,
    NOT_LINEARIZABLE, REQUEST_MISMATCH, STALE_WRITE_ACCEPTED, TOKEN_NOT_INCREASING, TOKEN_REUSED,
    TOO_MANY_MOVED, TWO_PLACES, UNAVAILABLE, UNBALANCED, UNSEEN,
};

/// What a fault does to a system, as far as advice depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Trouble {
    /// Nodes were killed and started again.
    Restart,
    /// Nodes could not reach each other.
    Partition,
    /// Single messages were lost.
    Loss,
    /// Messages came more than once.
    Repetition,
    /// Nodes stood still, and went on as if nothing had happened.
    Pause,
}

/// Where to look first, if a fault had struck.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Advice {
    /// A restart forgets what is in memory only.
    WriteToDisk,
    /// A restarted node lacks what the others have learned meanwhile.
    AskAfterRestart,
    /// What a partition has swallowed is not sent by itself again.
    SendAgain,
    /// A lost message needs a retry.
    Retry,
    /// A message that comes twice must not count twice.
    CountOnce,
    /// Both sides of a partition go on.
    NeedMajority,
    /// A paused node does not know that its time is over.
    CheckAfterPause,
    /// No node has ever sent a message to another one.
    TellOthers,
    /// Nodes do not handle what they are sent.
    CorrectHandlers,
}

/// Classes about what every node must know in the end.
const SPREAD: &[&Class] =
    &[&NOT_CONVERGED, &LOST, &COUNTER_OUT_OF_BOUNDS, &NON_MONOTONIC_READ, &LOST_WRITE, &UNSEEN];
/// Classes about what must have one order, or one owner.
const AGREED: &[&Class] = &[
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

/// Classes that do not depend on what nodes tell each other.
const ALONE: &[&Class] = &[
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
    /// Whether an anomaly of this class can come from what nodes did not tell each other.
    #[must_use]
    pub fn needs_messages(class: &Class) -> bool {
        !ALONE.contains(&class)
    }

    /// The advice about an anomaly of this class after such a trouble; `None`: the class itself
    /// knows more.
    #[must_use]
    pub fn of(class: &Class, trouble: Trouble) -> Option<Self> {
        let is_among = |classes: &[&Class]| classes.contains(&class);
        let (is_spread, is_agreed) = (is_among(SPREAD), is_among(AGREED));
        match trouble {
            Trouble::Restart if *class == NOT_CONVERGED => Some(Self::AskAfterRestart),
            Trouble::Restart if is_spread || is_agreed => Some(Self::WriteToDisk),
            Trouble::Partition if is_spread => Some(Self::SendAgain),
            Trouble::Partition if is_agreed => Some(Self::NeedMajority),
            Trouble::Loss if is_spread => Some(Self::Retry),
            Trouble::Repetition if is_spread => Some(Self::CountOnce),
            Trouble::Pause if is_agreed => Some(Self::CheckAfterPause),
            _ => None,
        }
    }

    /// The advice for people.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::WriteToDisk => {
                "nodes were killed: look at what a restart forgets, and write it to disk before \
                 you acknowledge it"
            }
            Self::AskAfterRestart => {
                "nodes were killed: a restart forgets what is in memory, and what was still to be \
                 sent; keep values on disk, and send them to the others again at the start"
            }
            Self::SendAgain => {
                "nodes were partitioned: look at whether messages that were not acknowledged are \
                 sent again afterwards"
            }
            Self::Retry => {
                "messages were lost: look at whether each one is repeated until it is acknowledged"
            }
            Self::CountOnce => {
                "messages came twice: look at whether the second one changes anything"
            }
            Self::NeedMajority => {
                "nodes were partitioned: look at whether a node answers without asking a \
                 majority first"
            }
            Self::CheckAfterPause => {
                "nodes were paused: look at whether one that goes on makes sure that it still leads"
            }
            Self::TellOthers => {
                "no node ever sent a message to another node, so each knows only what its own \
                 clients told it: send what is new to the other nodes, too (the README from squall \
                 new shows how)"
            }
            Self::CorrectHandlers => {
                "nodes failed to handle messages that they were sent: correct that first"
            }
        }
    }
}
