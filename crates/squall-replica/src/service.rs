//! Translates client requests into commands and queries.

use alloc::vec::Vec;

use squall_node::{Refusal, Wire, code};

use crate::state::State;

/// A client protocol on top of a replicated state.
pub trait Service {
    /// The type of requests and responses.
    type Message: Wire + Clone;
    /// The replicated state machine.
    type State: State;

    /// Returns the initial state.
    fn initial() -> Self::State;

    /// Translates a request into a command or query.
    ///
    /// # Errors
    /// Returns a refusal for the client if the message is not a request or cannot be served.
    fn ask(request: &Self::Message) -> Result<StateOperation<Self::State>, Refusal>;

    /// Returns the command without copying it, if [`Service::ask`] would return the request itself
    /// as an [`StateOperation::Change`] that needs neither preparation nor evaluation.
    fn as_command(_request: &Self::Message) -> Option<&<Self::State as State>::Command> {
        None
    }

    /// Returns the result of a read without copying its request, or `None` for any other request.
    /// It must equal that of the query from [`Service::ask`].
    fn read_in_place(
        _state: &Self::State,
        _request: &Self::Message,
    ) -> Option<Result<<Self::State as State>::Answer, Refusal>> {
        None
    }

    /// Like [`State::prefetch`], but called with requests, whose reads may be served at once.
    fn prefetch(_state: &Self::State, _requests: &mut dyn Iterator<Item = &Self::Message>) {}

    /// Returns the error for a blocked request that a change to `state` has made fail.
    fn blocked_request_error(
        _state: &Self::State,
        _request: &Self::Message,
        refusal: Refusal,
    ) -> Refusal {
        refusal
    }

    /// Appends the topics that a request is expected to touch. A command that is blocked on the
    /// leader is then logged directly after it, before a later request can undo its effect.
    fn expected_topics(_state: &Self::State, _request: &Self::Message, _topics: &mut Vec<u64>) {}

    /// Returns the topics and the timeout in ms of a logged command that blocks. With them, blocked
    /// commands are served oldest first across members, rather than only within each.
    fn awaited_topics(_command: &<Self::State as State>::Command) -> Option<(Vec<u64>, u64)> {
        None
    }

    /// Returns whether a request may shrink the state. Only such requests are accepted when a
    /// majority has only reserve disk space left, or the memory limit is reached.
    fn may_free_space(_request: &Self::Message) -> bool {
        true
    }

    /// Returns the priority of a request while disks are nearly full.
    fn urgency(_request: &Self::Message) -> Priority {
        Priority::Normal
    }

    /// Returns whether the group clock stops while disks are nearly full, so that deadlines do not
    /// expire while clients cannot act on them.
    fn pauses_when_full() -> bool {
        false
    }

    /// Returns whether a request may set a deadline that [counts downtime](State::COUNTS_DOWNTIME).
    /// A paused group clock catches up before such a request.
    fn may_schedule(_request: &Self::Message) -> bool {
        true
    }

    /// Returns the response to a command if it does not depend on the state. A client that does not
    /// wait for a majority receives it as soon as the leader has the command.
    fn answer_in_advance(_request: &Self::Message) -> Option<Self::Message> {
        None
    }

    /// Called for each request while some member is below the current
    /// [feature level](squall_node::FEATURE_LEVEL). `level` is the highest that all members
    /// support. May replace the request with an equivalent one that those members support.
    ///
    /// # Errors
    /// Returns a refusal for the client if there is no such request.
    fn adapt_to_feature_level(_request: &mut Self::Message, _level: u32) -> Result<(), Refusal> {
        Ok(())
    }

    /// Converts the state's result into a response.
    fn answer(answer: <Self::State as State>::Answer) -> Self::Message;
}

/// Returns the refusal for a request that some member does not support.
#[must_use]
pub fn needs_upgrade() -> Refusal {
    let text = "this request is available once all members run the current version".into();
    Refusal { code: code::PRECONDITION_FAILED, text }
}

/// The priority of a request while disks are nearly full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Priority {
    /// The request starts work whose result might not be stored, so it is refused.
    Deferrable,
    /// The request is attempted occasionally; see [`Service::may_free_space`].
    Normal,
    /// The request finishes work in progress, so it may use the reserve space.
    Urgent,
}

/// The operation that a request performs on the state.
#[derive(Debug)]
pub enum StateOperation<S: State> {
    /// A command, which changes the state.
    Change(S::Command),
    /// A query, which only reads the state.
    Read(S::Query),
    /// A blocking command. As long as it returns [`not_yet`](crate::not_yet), it is retried
    /// whenever one of its topics is touched.
    Wait {
        /// The topics to wait on; see [`State::touched`].
        topics: Vec<u64>,
        /// The timeout, counted from the request's arrival. 0 means a single attempt.
        wait_ms: u64,
        /// The command to apply.
        command: S::Command,
    },
    /// A blocking query, which is retried like [`StateOperation::Wait`] until it has a result.
    Follow {
        /// The topics to wait on; see [`State::touched`].
        topics: Vec<u64>,
        /// The timeout, counted from the request's arrival. 0 means a single attempt.
        wait_ms: u64,
        /// The query to run. To follow a stream, start each query where the last result ended.
        query: S::Query,
    },
}
