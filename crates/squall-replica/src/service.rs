//! What clients say, and what it asks of the state.

use alloc::vec::Vec;

use squall_node::{Refusal, Wire};

use crate::state::State;

/// The words of clients, over a replicated state.
pub trait Service {
    /// What clients say and hear.
    type Message: Wire + Clone;
    /// What is replicated.
    type State: State;

    /// The state at the beginning of everything.
    fn initial() -> Self::State;

    /// What a request asks for.
    ///
    /// # Errors
    /// For the client, if it is no request or cannot be served.
    fn ask(request: &Self::Message) -> Result<Ask<Self::State>, Refusal>;

    /// Whether a request may make the state smaller. Only such ones are still taken when most
    /// members have only a reserve of disk space left, or the memory limit is reached.
    fn may_free_space(_request: &Self::Message) -> bool {
        true
    }

    /// How a request is treated while disks are nearly full.
    fn urgency(_request: &Self::Message) -> Urgency {
        Urgency::Normal
    }

    /// Whether the group's clock stops while disks are nearly full. Deadlines then do not pass at a
    /// time when clients cannot act on them.
    fn pauses_when_full() -> bool {
        false
    }

    /// The answer to a command that is the same whatever the state is, if this is such a one. A
    /// client that does not wait for a majority gets it as soon as the leader has the command.
    fn answer_in_advance(_request: &Self::Message) -> Option<Self::Message> {
        None
    }

    /// The state's answer in words of clients.
    fn answer(answer: <Self::State as State>::Answer) -> Self::Message;
}

/// How a request is treated while disks are nearly full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Urgency {
    /// It starts work whose result might not be stored, so it is refused.
    Deferrable,
    /// It is tried occasionally; see [`Service::may_free_space`].
    Normal,
    /// It finishes work that was started, so it may use the reserve.
    Urgent,
}

/// What a request asks of the state.
#[derive(Debug)]
pub enum Ask<S: State> {
    /// To change.
    Change(S::Command),
    /// To tell something.
    Read(S::Query),
    /// To change as soon as it can: while it answers [`not_yet`](crate::not_yet), the command is
    /// tried again when one of the topics has been touched.
    Wait {
        /// What it waits for; see [`State::touched`].
        topics: Vec<u64>,
        /// How long, from the arrival of the request. 0: one try.
        wait_ms: u64,
        /// What is to be done.
        command: S::Command,
    },
    /// To tell something as soon as there is something to tell, in the same way.
    Follow {
        /// What it waits for; see [`State::touched`].
        topics: Vec<u64>,
        /// How long, from the arrival of the request. 0: one try.
        wait_ms: u64,
        /// What is asked. To follow, ask from where the last answer has ended.
        query: S::Query,
    },
}
