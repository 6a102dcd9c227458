//! The key-value state machine: numbered databases, and the transactions and scripts that span
//! them.

mod database;
mod deadlines;
mod events;
mod pair;
mod usage;
mod value_type;
mod watches;

mod calls;
mod changes;
mod collections;
mod counts;
mod databases;
mod expiry;
mod float;
mod glob;
mod keys;
mod limits;
mod queries;
#[cfg(feature = "doors")]
mod script_task;
#[cfg(feature = "doors")]
mod scripts;
mod strings;
mod transactions;

mod canonical;
mod snapshot;

use std::collections::BTreeMap;

use squall_node::binary::Reader;
use squall_node::{Refusal, View, WireError, code, mix};
use squall_replica::groups::{Version, Versioned};
use squall_replica::{ApplyContext, SnapshotSource, State};

use crate::commands::CommandSpec;
use crate::message::Command;
use crate::operations::level1::SCRIPT;
use crate::operations::{Change, Expiry, Query};
pub(crate) use changes::parse_i64;
#[cfg(feature = "doors")]
pub(crate) use collections::streams::rewrite_to_resolve_ids;
pub(crate) use database::{Database, topic_in_database};
#[cfg(feature = "doors")]
pub(crate) use glob::{PATTERN_BYTES_MAX, matches};
use strings::value::StringRef;
pub(crate) use usage::is_removal_only;
use value_type::ValueType;

/// Maximum size of a value, in bytes.
pub const VALUE_BYTES_MAX: usize = 8 << 20;

/// The field of a member's view with `DATABASE,KEYS,EXPIRING` for each database that has keys.
pub(crate) const KEYSPACE_FIELD: &str = "keyspace";

/// Keys and their values. Clones are cheap, both to create and to keep.
#[derive(Clone, Debug, Default)]
pub struct Store {
    /// Database 0, and each other database that has ever been written to.
    first: Database,
    others: BTreeMap<u8, Database>,
    /// The database of the command that is being executed. It is 0 between entries.
    selected: u8,
    /// Published messages and keyspace notifications: channels, each followed by its message.
    messages: Vec<Option<Vec<u8>>>,
}

pub(crate) fn command_tables() -> impl Iterator<Item = &'static [CommandSpec]> {
    let tables = [
        strings::COMMANDS,
        strings::bitmaps::COMMANDS,
        expiry::COMMANDS,
        keys::COMMANDS,
        databases::COMMANDS,
        transactions::COMMANDS,
        events::COMMANDS,
    ];
    tables.into_iter().chain(collections::command_tables())
}

pub(crate) fn not_a_request_error() -> Refusal {
    Refusal {
        code: code::NOT_SUPPORTED,
        text: "expected a request, but received a response".to_owned(),
    }
}

/// Builds the error for a command that the current state does not allow. `text` follows Redis's
/// wording.
fn command_error(text: &str) -> Refusal {
    Refusal { code: code::PRECONDITION_FAILED, text: text.to_owned() }
}

impl Store {
    /// Returns the number of keys, including expired ones that have not been removed yet. This
    /// method and the next three concern database 0.
    #[must_use]
    pub const fn keys_count(&self) -> usize {
        self.first.pairs.len()
    }

    /// Returns the number of keys that have an expiry time.
    #[must_use]
    pub const fn expiring_keys_count(&self) -> usize {
        self.first.deadlines.len()
    }

    /// Returns a key's string value, with the version of its last leaderless write.
    #[must_use]
    pub fn versioned(&self, key: &[u8]) -> Versioned {
        let value = self.first.string_value(key).unwrap_or_default().map(StringRef::to_vec);
        Versioned { version: self.version(key), value }
    }

    /// Returns the version of a key's last leaderless write.
    #[must_use]
    pub fn version(&self, key: &[u8]) -> Version {
        self.first.version(key)
    }

    /// Returns the response to a `GET` in database 0.
    pub(crate) fn get(&self, key: &[u8]) -> Result<Command, Refusal> {
        Ok(Command::Value(self.first.string_value(key)?.map(StringRef::to_vec)))
    }

    /// Updates the clock and log index before an entry is applied.
    fn begin_entry(&mut self, at: ApplyContext) {
        self.databases_mut().for_each(|database| database.begin_entry(at));
    }

    /// Loads keys of database 0 into the CPU cache.
    pub(crate) fn prefetch_keys<'k>(&self, keys: impl Iterator<Item = &'k [u8]>) {
        let hashes: Vec<u64> = keys.map(squall_node::hash_bytes).collect();
        self.first.pairs.prefetch(&hashes, pair::KeyValuePair::prefetch);
    }

    /// Returns the size of the live data, which is the same on every replica.
    fn data_bytes(&self) -> usize {
        self.databases().map(Database::data_bytes).sum()
    }

    /// Moves the notifications of a database to `messages`, which keeps those of all in order.
    fn collect_events(&mut self, number: u8) {
        let events = self.database_mut(number).events.take();
        self.messages.extend(events);
    }
}

impl PartialEq for Store {
    fn eq(&self, other: &Self) -> bool {
        self.first == other.first && self.others == other.others
    }
}

impl Eq for Store {}

impl State for Store {
    type Command = Command;
    type Answer = Command;
    type Query = Query;
    type View = Self;

    const HAS_DEADLINES: bool = true;
    const COUNTS_DOWNTIME: bool = true;
    const READS_ON_TIME: bool = true;
    const WAKES_QUERIES_AT_ONCE: bool = true;
    const IS_COMPARABLE: bool = true;

    fn apply(&mut self, at: ApplyContext, command: &Command) -> Result<Command, Refusal> {
        self.begin_entry(at);
        let answer = self.execute(command);
        self.selected = 0;
        answer
    }

    fn apply_encoded(
        &mut self,
        at: ApplyContext,
        name: &str,
        body: &[u8],
    ) -> Option<Result<Command, Refusal>> {
        if name != "set" || self.first.events.classes.has_channel_type() || self.garbage_bytes() > 0
        {
            return None;
        }
        let mut from = Reader::new(body);
        let (key, value) = (from.bytes().ok()?, from.bytes().ok()?);
        let is_unconditional = from.rest() == [0];
        is_unconditional.then(|| {
            self.begin_entry(at);
            self.first.set(key, value, Expiry::Never);
            Ok(Command::Done(true))
        })
    }

    fn prefetch(&self, commands: &mut dyn Iterator<Item = (&str, &[u8])>) {
        let writes = commands.filter(|(name, _)| *name == "set");
        self.prefetch_keys(writes.filter_map(|(_, body)| Reader::new(body).bytes().ok()));
    }

    /// A watch starts at an index, so no write may have the same one.
    fn can_batch(command: &Command) -> bool {
        !command.has_command_matching(&|nested| matches!(nested, Command::Change(Change::Watch)))
    }

    fn deadline(&self) -> Option<u64> {
        self.databases().filter_map(|database| database.deadlines.earliest()).min()
    }

    /// The idle times of consumers and pending entries grow without a deadline.
    fn is_measuring_time(&self) -> bool {
        self.deadline().is_some() || self.databases().any(|it| it.collections.stream_count > 0)
    }

    fn touched(&mut self, topics: &mut Vec<u64>) {
        self.databases_mut().for_each(|database| database.take_topics(topics));
    }

    fn bytes(&self) -> usize {
        self.data_bytes() + self.garbage_bytes()
    }

    fn garbage_bytes(&self) -> usize {
        self.databases().map(|database| database.collections.garbage_bytes).sum()
    }

    fn free_garbage(&mut self, mut bytes: usize) {
        for database in self.databases_mut() {
            bytes = bytes.saturating_sub(database.collections.free_garbage(bytes));
        }
    }

    fn growth(&self, command: &Command) -> usize {
        self.max_growth(command)
    }

    fn prepare(&self, command: &mut Command) {
        if let Command::Exec(transaction) = command {
            self.prepare_watches(transaction);
        }
    }

    fn needs_evaluation(command: &Command) -> bool {
        command.has_command_matching(&|nested| nested.as_call(SCRIPT).is_some())
            || cfg!(feature = "doors")
                && (limits::may_apply_in_part(command) || counts::has_count(command))
    }

    fn may_skip_evaluation(&self, command: &Command, pending_bytes_max: usize) -> bool {
        self.has_safe_count(command, pending_bytes_max)
    }

    #[cfg(feature = "doors")]
    fn evaluate(&self, at: ApplyContext, command: &mut Command) -> squall_replica::Evaluation {
        self.clone().evaluate_scripts(at, command)
    }

    #[cfg(feature = "doors")]
    fn begin_evaluation(
        &self,
        at: ApplyContext,
        command: &mut Command,
    ) -> squall_replica::Progress<Command> {
        self.begin_script_evaluation(at, command)
    }

    #[cfg(feature = "doors")]
    fn should_evaluate_in_place(command: &Command) -> bool {
        command.short_script_source().is_some_and(crate::script::inline::should_try)
    }

    #[cfg(feature = "doors")]
    fn evaluate_in_place(
        &mut self,
        at: ApplyContext,
        command: &Command,
    ) -> Option<(Command, squall_replica::Evaluation)> {
        self.evaluate_inline(at, command)
    }

    fn fork(&self) -> Option<Self> {
        Some(self.clone())
    }

    fn is_unknown_to_older_members(command: &Command) -> bool {
        command.feature_level() > 0
    }

    fn feature_level(command: &Command) -> u32 {
        Some(command.feature_level()).filter(|level| *level > 1).unwrap_or(0)
    }

    fn answer_bytes(answer: &Command) -> usize {
        changes::response_size(answer)
    }

    fn announcement(&mut self) -> Option<Command> {
        (!self.messages.is_empty()).then(|| Command::Values(std::mem::take(&mut self.messages)))
    }

    fn tick(&mut self, at: ApplyContext) {
        self.begin_entry(at);
        for database in [&mut self.first].into_iter().chain(self.others.values_mut()) {
            for key in database.deadlines.expired_keys() {
                database.remove(&key);
            }
            self.messages.extend(database.events.take());
        }
    }

    fn on_backup_restored(&mut self, at: ApplyContext, unix_us: u64) {
        self.begin_entry(at);
        self.databases_mut()
            .for_each(|database| database.deadlines.sync_to_unix_time(unix_us / 1_000));
    }

    fn show_statistics(&self, out: &mut View) {
        let used = self.databases().filter(|it| !it.pairs.is_empty());
        let counts =
            used.map(|it| format!("{},{},{}", it.number, it.pairs.len(), it.deadlines.len()));
        out.set(KEYSPACE_FIELD, counts.collect::<Vec<_>>().join(" "));
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn advance_view(view: &mut Self, time_ms: u64) {
        view.databases_mut().for_each(|database| database.deadlines.advance_clock(time_ms));
    }

    fn query(view: &Self, question: &Query) -> Result<Command, Refusal> {
        view.execute_query(question)
    }

    fn query_now(&self, question: &Query) -> Result<Command, Refusal> {
        self.execute_query(question)
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        let (mut view, mut cursor) = (view.clone(), Some(0));
        while let Some(at) = cursor {
            cursor = Self::snapshot_from(&mut view, at, sink);
        }
    }

    fn restore(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        let (mut state, mut cursor) = (Self::default(), Some(0));
        while let Some(at) = cursor {
            cursor = Self::restore_from(&mut state, at, from)?;
        }
        Ok(state)
    }

    fn snapshot_from(view: &mut Self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        snapshot::write_store(view, cursor, sink)
    }

    fn canonical_snapshot_from(
        view: &mut Self,
        cursor: u64,
        sink: &mut dyn FnMut(&[u8]),
    ) -> Option<u64> {
        canonical::write_store(view, cursor, sink)
    }

    fn restore_from(
        state: &mut Self,
        cursor: u64,
        from: &mut SnapshotSource<'_>,
    ) -> Result<Option<u64>, WireError> {
        snapshot::read_store(state, cursor, from)
    }

    fn digest(&self) -> u64 {
        let add = |sum: u64, database: &Database| {
            mix(sum ^ u64::from(database.number)) ^ database.digest()
        };
        self.others.values().fold(self.first.digest(), add)
    }
}
