//! The table of commands on keys. Each entry is declared beside its implementation.
//!
//! A command is either *typed*, if [`Command`](crate::message::Command) has a variant for it, or a
//! *call*, which is logged as its name and arguments. Commands about the connection, such as
//! `PING`, are not in the table.

mod keys;
mod request;

use std::sync::LazyLock;

use squall_node::Refusal;

pub(crate) use self::keys::KeyPositions;
pub use self::keys::command_keys;
pub(crate) use self::request::{
    Context, ParseResult, Request, SYNTAX_ERROR, arity_error, earliest_unix_ms, parse_integer,
    parse_with_seed, parse_with_seed_and_protocol, parse_with_time, unix_ms,
};
use crate::operations::Reply;
use crate::store::{self, Database, Store};

/// The arguments of a call, excluding its name.
pub(crate) type Args<'a> = &'a [Vec<u8>];

type ParseFn = fn(&Request<'_>) -> ParseResult;
type QueryFn = fn(&Database, &str, Args<'_>) -> Result<Reply, Refusal>;
type UpdateFn<T> = fn(&mut T, &str, Args<'_>) -> Result<Reply, Refusal>;
type BlockingFn = fn(&str, Args<'_>) -> Result<Option<BlockCondition>, Refusal>;

/// The condition that a blocking command waits for.
#[derive(Clone, Debug)]
pub(crate) struct BlockCondition {
    pub(crate) topics: Vec<u64>,
    pub(crate) timeout_ms: u64,
}

/// How the state machine executes a call.
#[derive(Clone, Copy)]
pub(crate) enum Handler {
    /// The command is never logged as a call.
    None,
    Query(QueryFn),
    Update(UpdateFn<Database>),
    /// The command is not confined to the selected database.
    Global(UpdateFn<Store>),
}

#[derive(Clone, Copy)]
pub(crate) struct CommandSpec {
    /// The name in lowercase. Clients cannot send those that start with `sq.`.
    pub(crate) name: &'static str,
    /// The number of words including the name, or the negated minimum, as in Redis.
    pub(crate) arity: i64,
    pub(crate) parse: ParseFn,
    pub(crate) handler: Handler,
    pub(crate) keys: KeyPositions,
    /// Whether clients see it as a write. Reads that need the time are logged too.
    pub(crate) is_write: bool,
    /// Whether a call adds no data, and is therefore accepted when memory or disks are full.
    pub(crate) frees_space: bool,
    /// Whether a call stores a result that can be as large as its source keys.
    pub(crate) copies: bool,
    /// Whether a call moves an element from its first key to its second, and replies with it.
    pub(crate) moves_element: bool,
    /// Whether a call stores nothing but its arguments, and replies with a number or a status.
    pub(crate) is_plain_write: bool,
    pub(crate) blocks: Option<BlockingFn>,
    /// The [feature level](squall_node::FEATURE_LEVEL) that members need for a call.
    pub(crate) level: u32,
    /// How cluster clients route the command and combine its replies.
    pub(crate) tips: &'static [&'static str],
}

impl CommandSpec {
    /// Declares a typed read of one key.
    pub(crate) const fn typed_read(name: &'static str, arity: i64, parse: ParseFn) -> Self {
        Self {
            name,
            arity,
            parse,
            handler: Handler::None,
            keys: KeyPositions::ONE,
            is_write: false,
            frees_space: false,
            copies: false,
            moves_element: false,
            is_plain_write: false,
            blocks: None,
            level: 0,
            tips: &[],
        }
    }

    /// Declares a typed write to one key.
    pub(crate) const fn typed_write(name: &'static str, arity: i64, parse: ParseFn) -> Self {
        Self { is_write: true, ..Self::typed_read(name, arity, parse) }
    }

    /// Declares a call that reads one key.
    pub(crate) const fn query(name: &'static str, arity: i64, query: QueryFn) -> Self {
        Self {
            handler: Handler::Query(query),
            ..Self::typed_read(name, arity, |request| Ok(request.to_call([])))
        }
    }

    /// Declares a call that modifies one key.
    pub(crate) const fn update(name: &'static str, arity: i64, update: UpdateFn<Database>) -> Self {
        Self {
            handler: Handler::Update(update),
            ..Self::typed_write(name, arity, |request| Ok(request.to_call([])))
        }
    }

    /// Declares a call without keys that is applied to the whole store.
    pub(crate) const fn global_update(
        name: &'static str,
        arity: i64,
        update: UpdateFn<Store>,
    ) -> Self {
        let command = Self::typed_write(name, arity, |request| Ok(request.to_call([])));
        Self { handler: Handler::Global(update), keys: KeyPositions::NONE, ..command }
    }

    pub(crate) const fn with_parser(self, parse: ParseFn) -> Self {
        Self { parse, ..self }
    }

    pub(crate) const fn with_keys(self, keys: KeyPositions) -> Self {
        Self { keys, ..self }
    }

    /// Adds the keys that follow their count, which is the word at `position`.
    pub(crate) const fn with_counted_keys(self, position: usize) -> Self {
        self.with_keys(self.keys.with_counted_keys(position))
    }

    pub(crate) const fn readonly(self) -> Self {
        Self { is_write: false, frees_space: true, ..self }
    }

    pub(crate) const fn mark_frees_space(self) -> Self {
        Self { frees_space: true, ..self }
    }

    pub(crate) const fn mark_copies_data(self) -> Self {
        Self { copies: true, ..self }
    }

    pub(crate) const fn mark_moves_element(self) -> Self {
        Self { moves_element: true, frees_space: true, keys: KeyPositions::TWO, ..self }
    }

    pub(crate) const fn mark_plain_write(self) -> Self {
        Self { is_plain_write: true, ..self }
    }

    pub(crate) const fn with_blocking(self, blocks: BlockingFn) -> Self {
        Self { blocks: Some(blocks), ..self }
    }

    pub(crate) const fn with_feature_level(self, level: u32) -> Self {
        Self { level, ..self }
    }

    pub(crate) const fn with_tips(self, tips: &'static [&'static str]) -> Self {
        Self { tips, ..self }
    }

    pub(crate) fn is_internal(&self) -> bool {
        self.name.starts_with("sq.")
    }

    /// Returns whether the command can have this many arguments.
    pub(crate) fn accepts_arg_count(&self, count: usize) -> bool {
        let words = i64::try_from(count + 1).unwrap_or(i64::MAX);
        words == self.arity || self.arity < 0 && words >= -self.arity
    }

    /// Translates a client's arguments to a request for the node.
    pub(crate) fn parse_args(&'static self, args: &[&[u8]], context: Context) -> ParseResult {
        if self.accepts_arg_count(args.len()) {
            (self.parse)(&Request { command: self, args, context })
        } else {
            Err(arity_error(self.name))
        }
    }
}

pub(crate) fn all_commands() -> impl Iterator<Item = &'static CommandSpec> {
    let tables = store::command_tables();
    #[cfg(feature = "doors")]
    let tables = tables.chain([crate::redis::SCRIPT_COMMANDS]);
    tables.flatten()
}

/// Looks up a command by its name in lowercase.
pub(crate) fn find_command(name: &[u8]) -> Option<&'static CommandSpec> {
    static BUCKETS: LazyLock<Vec<Vec<&CommandSpec>>> = LazyLock::new(|| {
        let mut buckets = vec![Vec::<&CommandSpec>::new(); 1 << u8::BITS];
        for command in all_commands() {
            let bucket = &mut buckets[bucket_of(command.name.as_bytes())];
            assert!(bucket.iter().all(|it| it.name != command.name), "each command has one entry");
            bucket.push(command);
        }
        buckets
    });
    BUCKETS[bucket_of(name)].iter().copied().find(|command| command.name.as_bytes() == name)
}

fn bucket_of(name: &[u8]) -> usize {
    name.iter().fold(0_u8, |hash, byte| hash.wrapping_mul(31).wrapping_add(*byte)).into()
}

/// Splits a call into its command and its arguments.
pub(crate) fn split_call(words: &[Vec<u8>]) -> Option<(&'static CommandSpec, Args<'_>)> {
    let (name, args) = words.split_first()?;
    Some((find_command(name).or_else(|| find_command(&name.to_ascii_lowercase()))?, args))
}
