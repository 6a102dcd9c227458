//! The replicated state: all keys and their values.

use squall_node::{Refusal, WireError};
use squall_replica::{ApplyContext, Service, SnapshotSource, State, StateOperation, needs_upgrade};

use crate::commands::BlockCondition;
use crate::message::Command;
use crate::operations::databases::wrap_database_query;
use crate::operations::{Change, Query};
use crate::store::{is_removal_only, not_a_request_error, topic_in_database};

pub use crate::store::{Store, VALUE_BYTES_MAX};

/// The service that runs client messages against a [`Store`]. It is also a state machine in its own
/// right, for services with other messages and no clock; in that role, keys never expire by
/// themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kv(Store);

impl Kv {
    /// Returns the underlying store.
    #[must_use]
    pub const fn store(&self) -> &Store {
        &self.0
    }
}

impl Service for Kv {
    type Message = Command;
    type State = Store;

    fn initial() -> Store {
        Store::default()
    }

    fn may_free_space(request: &Command) -> bool {
        is_removal_only(request)
    }

    fn ask(request: &Command) -> Result<StateOperation<Store>, Refusal> {
        let (database, inner) = request.split_database();
        if let Some(BlockCondition { topics, timeout_ms: wait_ms }) = inner.blocking_condition()? {
            let topics =
                topics.into_iter().map(|topic| topic_in_database(database, topic)).collect();
            return Ok(match inner {
                Command::Ask(query) => StateOperation::Follow {
                    topics,
                    wait_ms,
                    query: wrap_database_query(database, query.clone()),
                },
                _ => StateOperation::Wait { topics, wait_ms, command: request.clone() },
            });
        }
        match inner {
            Command::Get(key) => {
                Ok(StateOperation::Read(wrap_database_query(database, Query::Get(key.clone()))))
            }
            Command::Ask(query) => {
                Ok(StateOperation::Read(wrap_database_query(database, query.clone())))
            }
            Command::Set { .. }
            | Command::Del(_)
            | Command::Cas { .. }
            | Command::Swap { .. }
            | Command::DelIfEq { .. }
            | Command::Change(_)
            | Command::Exec(_) => Ok(StateOperation::Change(request.clone())),
            Command::Refuse(_)
            | Command::Value(_)
            | Command::Done(_)
            | Command::Changed(_)
            | Command::Number(_)
            | Command::Values(_)
            | Command::Type(_)
            | Command::Reply(_)
            | Command::Results(_)
            | Command::Watched(_)
            | Command::Page { .. } => Err(not_a_request_error()),
        }
    }

    fn as_command(request: &Command) -> Option<&Command> {
        match request {
            Command::Change(Change::Call(_)) => None,
            Command::Set { .. } | Command::Del(_) | Command::Change(_) => Some(request),
            _ => None,
        }
    }

    fn read_in_place(state: &Store, request: &Command) -> Option<Result<Command, Refusal>> {
        let Command::Get(key) = request else { return None };
        Some(state.get(key))
    }

    fn prefetch(state: &Store, requests: &mut dyn Iterator<Item = &Command>) {
        state.prefetch_keys(requests.filter_map(|request| match request {
            Command::Get(key) => Some(&key[..]),
            _ => None,
        }));
    }

    fn blocked_request_error(state: &Store, request: &Command, refusal: Refusal) -> Refusal {
        let (database, request) = request.split_database();
        match request.as_call("xreadgroup") {
            Some(args) => state.unblock_consumer(database, args, refusal),
            None => refusal,
        }
    }

    fn expected_topics(state: &Store, request: &Command, topics: &mut Vec<u64>) {
        state.expected_topics(request, topics);
    }

    fn awaited_topics(command: &Command) -> Option<(Vec<u64>, u64)> {
        let Ok(StateOperation::Wait { topics, wait_ms, .. }) = Self::ask(command) else {
            return None;
        };
        Some((topics, wait_ms))
    }

    fn answer_in_advance(request: &Command) -> Option<Command> {
        let is_certain = matches!(
            request,
            Command::Set { only_if: None, .. }
                | Command::Change(
                    Change::Set { only_if: None, gives_old: false, .. }
                        | Change::MSet { only_new: false, .. }
                )
        );
        is_certain.then_some(Command::Done(true))
    }

    fn adapt_to_feature_level(request: &mut Command, level: u32) -> Result<(), Refusal> {
        if request.feature_level() > level { Err(needs_upgrade()) } else { Ok(()) }
    }

    fn answer(answer: Command) -> Command {
        answer
    }
}

impl State for Kv {
    type Command = Command;
    type Answer = Command;
    type Query = Vec<u8>;
    type View = Self;

    fn apply(&mut self, at: ApplyContext, command: &Command) -> Result<Command, Refusal> {
        // This state machine has no blocked clients or subscribers, so discard their notifications.
        self.0.touched(&mut Vec::new());
        self.0.announcement();
        self.0.apply(at, command)
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn query(view: &Self, key: &Vec<u8>) -> Result<Command, Refusal> {
        Store::query(&view.0, &Query::Get(key.clone()))
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        Store::snapshot(&view.0, sink);
    }

    fn restore(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        Store::restore(from).map(Self)
    }

    fn snapshot_from(view: &mut Self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        Store::snapshot_from(&mut view.0, cursor, sink)
    }

    fn restore_from(
        state: &mut Self,
        cursor: u64,
        from: &mut SnapshotSource<'_>,
    ) -> Result<Option<u64>, WireError> {
        Store::restore_from(&mut state.0, cursor, from)
    }

    fn digest(&self) -> u64 {
        self.0.digest()
    }
}
