//! A member, which hosts some of the groups and knows where the others are.

use std::net::SocketAddr;

use squall_node::{Launcher, Refusal, code, hash_text, mix};
use squall_raft_kv::message::Command;
use squall_raft_kv::operations::{Change, Expiry, Query};
use squall_raft_kv::slot;
use squall_raft_kv::state::{Kv, Store};
use squall_replica::groups::{
    AnnouncementParts, Groups, KeyAccess, ShardedService, Version, Versioned,
};
use squall_replica::{Service, StateOperation};

use crate::keys::{AccessedKeys, accessed_keys};
use crate::scan;

/// The sharded key-value node.
pub type Node = Groups<ShardRouter>;

/// Returns the production node for the simulator. `make` creates each incarnation.
#[must_use]
pub fn launcher(make: Box<dyn Fn() -> Node + Send + Sync>) -> Launcher {
    Launcher::cloneable(make)
}

/// The service that routes client messages to groups by key.
#[derive(Clone, Copy, Debug)]
pub struct ShardRouter;

/// The error for a request whose keys are in different slots.
const CROSS_SLOT: &str = "CROSSSLOT Keys in request don't hash to the same slot";
const TRANSACTION_SLOT_ERROR: &str =
    "a transaction in a cluster must use a single slot, and cannot include commands on all keys";

impl Service for ShardRouter {
    type Message = Command;
    type State = Store;

    fn initial() -> Store {
        Kv::initial()
    }

    fn ask(request: &Command) -> Result<StateOperation<Store>, Refusal> {
        Kv::ask(request)
    }

    fn may_free_space(request: &Command) -> bool {
        Kv::may_free_space(request)
    }

    fn awaited_topics(command: &Command) -> Option<(Vec<u64>, u64)> {
        Kv::awaited_topics(command)
    }

    fn expected_topics(state: &Store, request: &Command, topics: &mut Vec<u64>) {
        Kv::expected_topics(state, request, topics);
    }

    fn answer_in_advance(request: &Command) -> Option<Command> {
        Kv::answer_in_advance(request)
    }

    fn adapt_to_feature_level(request: &mut Command, level: u32) -> Result<(), Refusal> {
        Kv::adapt_to_feature_level(request, level)
    }

    fn as_command(request: &Command) -> Option<&Command> {
        Kv::as_command(request)
    }

    fn read_in_place(state: &Store, request: &Command) -> Option<Result<Command, Refusal>> {
        Kv::read_in_place(state, request)
    }

    fn prefetch(state: &Store, requests: &mut dyn Iterator<Item = &Command>) {
        Kv::prefetch(state, requests);
    }

    fn answer(answer: Command) -> Command {
        answer
    }
}

impl ShardedService for ShardRouter {
    fn slot(request: &Command) -> Result<Option<u16>, Refusal> {
        let refused =
            |text: &str| Refusal { code: code::PRECONDITION_FAILED, text: text.to_owned() };
        // Fast path for the most common requests, which avoids building a key list.
        if let Command::Get(key) | Command::Set { key, .. } = request {
            return Ok(Some(slot(key)));
        }
        let keys = match accessed_keys(request) {
            AccessedKeys::Keys(keys) => keys,
            // The transaction would run in every group, including those that do not own its keys.
            AccessedKeys::All if matches!(request, Command::Exec(_)) => {
                return Err(refused(TRANSACTION_SLOT_ERROR));
            }
            AccessedKeys::All => return Ok(None),
        };
        let mut slots = keys.into_iter().map(slot);
        let first = slots.next().unwrap_or(0);
        if slots.any(|other| other != first) {
            return Err(refused(CROSS_SLOT));
        }
        Ok(Some(first))
    }

    fn together(request: &Command, answers: Vec<Command>) -> Command {
        match request {
            Command::Ask(Query::DbSize) => {
                Command::Number(answers.iter().map(integer_result).sum())
            }
            Command::Ask(Query::Keys(_)) => {
                let keys = answers.into_iter().flat_map(|answer| match answer {
                    Command::Values(keys) => keys,
                    _ => Vec::new(),
                });
                Command::Values(keys.collect())
            }
            Command::Ask(Query::Scan { cursor, .. }) => scan::merge_pages(*cursor, &answers),
            _ => Self::done(),
        }
    }

    fn done() -> Command {
        Command::Done(true)
    }

    fn keys(request: &Command) -> Vec<&[u8]> {
        match accessed_keys(request) {
            AccessedKeys::Keys(keys) => keys,
            AccessedKeys::All => Vec::new(),
        }
    }

    fn keys_count(state: &Store) -> usize {
        state.keys_count()
    }

    fn expiring_keys_count(state: &Store) -> usize {
        state.expiring_keys_count()
    }

    fn access(request: &Command) -> Option<KeyAccess<'_>> {
        match request {
            Command::Get(key) => Some(KeyAccess::Read(key)),
            Command::Ask(Query::Exists(keys)) if keys.len() == 1 => Some(KeyAccess::Read(&keys[0])),
            Command::Del(keys) if keys.len() == 1 => Some(KeyAccess::Write(&keys[0], None)),
            Command::Set { key, value, only_if: None }
            | Command::Change(Change::Set {
                key,
                value,
                only_if: None,
                expiry: Expiry::Never,
                gives_old: false,
            }) => Some(KeyAccess::Write(key, Some(value))),
            _ => None,
        }
    }

    fn accessed(request: &Command, found: Option<Vec<u8>>) -> Command {
        match request {
            Command::Get(_) => Command::Value(found),
            Command::Ask(_) | Command::Del(_) => Command::Changed(found.is_some().into()),
            _ => Command::Done(true),
        }
    }

    fn version(state: &Store, key: &[u8]) -> Version {
        state.version(key)
    }

    fn versioned(state: &Store, key: &[u8]) -> Versioned {
        state.versioned(key)
    }

    fn merge(key: &[u8], new: Versioned) -> Command {
        Command::Change(Change::Merge { key: key.to_vec(), new })
    }

    fn scanned_groups(request: &Command) -> Option<u64> {
        scan::cursor_groups(request)
    }

    fn restart_scan(request: Command, groups: u64) -> Command {
        scan::restart_scan(request, groups)
    }

    fn for_one_group(request: &Command) -> Command {
        scan::to_single_group_scan(request.clone())
    }

    fn split_announcement(announcement: Command) -> AnnouncementParts<Command> {
        let Command::Values(messages) = announcement else { return (None, None) };
        let is_notification = |channel: &[u8]| {
            channel.starts_with(b"__keyspace@0__:") || channel.starts_with(b"__keyevent@0__:")
        };

        let mut published = Vec::new();
        let mut changes = Vec::new();
        let mut messages = messages.into_iter();
        while let (Some(channel), Some(message)) = (messages.next(), messages.next()) {
            if channel.as_deref().is_some_and(is_notification) {
                changes.extend([channel, message]);
            } else {
                published.extend([channel, message]);
            }
        }

        let part = |messages: Vec<_>| (!messages.is_empty()).then_some(Command::Values(messages));
        (part(published), part(changes))
    }

    fn missed_changes() -> Command {
        Command::Refuse("ERR this member may have missed keyspace notifications".to_owned())
    }

    fn is_called(name: &str, address: Option<&str>, given: &str) -> bool {
        let has_address = |address: &str| {
            address == given
                || given
                    .parse()
                    .is_ok_and(|given| default_cluster_address(given).to_string() == address)
        };
        name == given || redis_node_id(name) == given || address.is_some_and(has_address)
    }
}

/// Returns the cluster port of a member that has its Redis port at `address`, unless it is in use
/// or the operator chooses another. It is above the range of Linux's ephemeral ports.
pub(crate) const fn default_cluster_address(address: SocketAddr) -> SocketAddr {
    const FIRST_PORT: u16 = 61_000;
    const PORT_COUNT: u16 = 4_500;
    SocketAddr::new(address.ip(), FIRST_PORT + address.port() % PORT_COUNT)
}

fn integer_result(answer: &Command) -> i64 {
    match answer {
        Command::Number(number) => *number,
        Command::Changed(count) => i64::try_from(*count).unwrap_or(i64::MAX),
        _ => 0,
    }
}

/// Returns a member's Redis node id: 40 hex digits that never change.
pub(crate) fn redis_node_id(name: &str) -> String {
    let first = hash_text(name);
    format!("{first:016x}{:016x}{:08x}", mix(first), mix(first ^ 1) >> 32)
}
