//! The replicated state: all keys and their values.

use squall_node::{Refusal, WireError};
use squall_replica::{Applied, Ask, Service, Source, State, needs_upgrade};

use crate::commands::Blocking;
use crate::message::Word;
use crate::store::{no_request, only_removes, topic_in};
use crate::words::databases::encode_query;
use crate::words::{Change, Question};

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
    type Message = Word;
    type State = Store;

    fn initial() -> Store {
        Store::default()
    }

    fn may_free_space(request: &Word) -> bool {
        only_removes(request)
    }

    fn ask(request: &Word) -> Result<Ask<Store>, Refusal> {
        let (database, inner) = request.split_database();
        if let Some(Blocking { topics, timeout_ms: wait_ms }) = inner.blocking()? {
            let topics = topics.into_iter().map(|topic| topic_in(database, topic)).collect();
            return Ok(match inner {
                Word::Ask(query) => {
                    Ask::Follow { topics, wait_ms, query: encode_query(database, query.clone()) }
                }
                _ => Ask::Wait { topics, wait_ms, command: request.clone() },
            });
        }
        match inner {
            Word::Get(key) => Ok(Ask::Read(encode_query(database, Question::Get(key.clone())))),
            Word::Ask(query) => Ok(Ask::Read(encode_query(database, query.clone()))),
            Word::Set { .. }
            | Word::Del(_)
            | Word::Cas { .. }
            | Word::Swap { .. }
            | Word::DelIfEq { .. }
            | Word::Change(_)
            | Word::Exec(_) => Ok(Ask::Change(request.clone())),
            Word::Refuse(_)
            | Word::Value(_)
            | Word::Done(_)
            | Word::Changed(_)
            | Word::Number(_)
            | Word::Values(_)
            | Word::Type(_)
            | Word::Reply(_)
            | Word::Results(_)
            | Word::Watched(_)
            | Word::Page { .. } => Err(no_request()),
        }
    }

    fn as_command(request: &Word) -> Option<&Word> {
        match request {
            Word::Change(Change::Call(_)) => None,
            Word::Set { .. } | Word::Del(_) | Word::Change(_) => Some(request),
            _ => None,
        }
    }

    fn prefetch(state: &Store, requests: &mut dyn Iterator<Item = &Word>) {
        state.prefetch_keys(requests.filter_map(|request| match request {
            Word::Get(key) => Some(&key[..]),
            _ => None,
        }));
    }

    fn unblocked(state: &Store, request: &Word, refusal: Refusal) -> Refusal {
        let (database, request) = request.split_database();
        match request.call("xreadgroup") {
            Some(args) => state.unblock_consumer(database, args, refusal),
            None => refusal,
        }
    }

    fn answer_in_advance(request: &Word) -> Option<Word> {
        let is_certain = matches!(
            request,
            Word::Set { only_if: None, .. }
                | Word::Change(
                    Change::Set { only_if: None, gives_old: false, .. }
                        | Change::MSet { only_new: false, .. }
                )
        );
        is_certain.then_some(Word::Done(true))
    }

    fn adapt_to_older_members(request: &mut Word) -> Result<(), Refusal> {
        Self::adapt_to_level(request, 0)
    }

    fn adapt_to_level(request: &mut Word, level: u32) -> Result<(), Refusal> {
        #[cfg(feature = "doors")]
        if level == 0 {
            crate::redis::replace_lock_scripts(request);
        }
        if level < 3 {
            request.widen_flush();
        }
        if request.feature_level() > level { Err(needs_upgrade()) } else { Ok(()) }
    }

    fn answer(answer: Word) -> Word {
        answer
    }
}

impl State for Kv {
    type Command = Word;
    type Answer = Word;
    type Query = Vec<u8>;
    type View = Self;

    fn apply(&mut self, at: Applied, command: &Word) -> Result<Word, Refusal> {
        // This state machine has no blocked clients or subscribers, so discard their notifications.
        self.0.touched(&mut Vec::new());
        self.0.announcement();
        self.0.apply(at, command)
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn query(view: &Self, key: &Vec<u8>) -> Result<Word, Refusal> {
        Store::query(&view.0, &Question::Get(key.clone()))
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        Store::snapshot(&view.0, sink);
    }

    fn restore(from: &mut Source<'_>) -> Result<Self, WireError> {
        Store::restore(from).map(Self)
    }

    fn snapshot_from(view: &mut Self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        Store::snapshot_from(&mut view.0, cursor, sink)
    }

    fn restore_from(
        state: &mut Self,
        cursor: u64,
        from: &mut Source<'_>,
    ) -> Result<Option<u64>, WireError> {
        Store::restore_from(&mut state.0, cursor, from)
    }

    fn digest(&self) -> u64 {
        self.0.digest()
    }
}
