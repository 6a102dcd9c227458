//! The interface of a replicated state machine.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use squall_node::{Bytes, Duration, Refusal, View, Wire, WireError, code};
use squall_raft::Index;

/// The point at which a command takes effect. It is the same on every member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ApplyContext {
    /// The command's log index. It is unique, unless the command
    /// [may share an entry](State::can_batch).
    pub index: Index,
    /// The group clock in milliseconds. It is monotonic, and runs only while there is a leader,
    /// unless the state [counts downtime](State::COUNTS_DOWNTIME).
    pub time_ms: u64,
}

/// The identity of a client for the duration of its connection to one member. It is never reused.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Owner {
    /// The name of the connection, which may be reused after it closes.
    pub client: String,
    /// The ID of the connection's first request.
    pub first: u64,
}

/// The result of [`State::evaluate`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Evaluation {
    /// How long the leader was busy.
    pub took: Duration,
    /// The memory that the command will allocate.
    pub growth: usize,
    /// Whether the command adds no data; see [`Service::may_free_space`](crate::Service).
    pub may_free_space: bool,
}

/// The result of [`State::begin_evaluation`] for a command of type `C`.
#[non_exhaustive]
pub enum Progress<C> {
    /// The evaluation is complete, and has replaced the command.
    Done(Evaluation),
    /// The evaluation continues in the background. The function returns the new command once it is
    /// complete, and never blocks.
    Running(Box<dyn FnMut() -> Option<(C, Evaluation)> + Send + Sync>),
}

impl<C> core::fmt::Debug for Progress<C> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::Done(evaluation) => evaluation.fmt(f),
            Self::Running(_) => f.write_str("Running"),
        }
    }
}

/// Returns the error for a command or query that had no effect and should be retried once the state
/// changes. The client also receives it if the request times out.
#[must_use]
pub fn not_yet() -> Refusal {
    Refusal { code: code::NOT_YET, text: "not yet: try again".into() }
}

/// A deterministic state machine: the same commands in the same order produce the same state on
/// every member.
///
/// It must not use clocks, randomness, threads, files or unspecified iteration order. Errors must
/// be as deterministic as any other result.
pub trait State: Sized {
    /// An operation that changes the state.
    type Command: Wire;
    /// The result of a command or query.
    type Answer: Wire + Clone;
    /// A read-only operation.
    type Query: Clone;
    /// A point-in-time view of the state. It must be cheap to create and unaffected by later
    /// commands.
    type View: Clone;

    /// Whether the state tracks clients and their disconnects. If not, [`Owner::first`] is 0,
    /// [`State::left`] is never called, and the log records neither.
    const KNOWS_OWNERS: bool = false;

    /// Whether the state has deadlines. If not, [`State::deadline`] is never called.
    const HAS_DEADLINES: bool = Self::KNOWS_OWNERS;

    /// Whether the group clock skips the time during which it was stopped, so that deadlines pass
    /// while the group is down. See also [`State::on_downtime`].
    const COUNTS_DOWNTIME: bool = false;

    /// Whether a read must reflect every deadline that passed before it began. If so, it waits for
    /// any pending [`State::tick`].
    const READS_ON_TIME: bool = false;

    /// Whether blocked queries run after each command that touches their topics, rather than once
    /// for all commands that are applied together. They then see results that do not last.
    const WAKES_QUERIES_AT_ONCE: bool = false;

    /// Whether members compare the output of [`State::canonical_snapshot_from`] to detect
    /// divergence.
    const IS_COMPARABLE: bool = false;

    /// Applies a command.
    ///
    /// # Errors
    /// Returns a refusal for the client. Its code must be definite, and the state unchanged.
    fn apply(&mut self, at: ApplyContext, command: &Self::Command)
    -> Result<Self::Answer, Refusal>;

    /// Applies a command on behalf of a client. It may return [`not_yet`] if it has changed
    /// nothing.
    ///
    /// # Errors
    /// See [`State::apply`].
    fn apply_for(
        &mut self,
        at: ApplyContext,
        _who: &Owner,
        command: &Self::Command,
    ) -> Result<Self::Answer, Refusal> {
        self.apply(at, command)
    }

    /// Applies a command in its [`Wire`] encoding, to avoid copying its arguments. Returns `None`,
    /// without any effect, if the command should be decoded and passed to [`State::apply_for`].
    fn apply_encoded(
        &mut self,
        _at: ApplyContext,
        _name: &str,
        _body: &[u8],
    ) -> Option<Result<Self::Answer, Refusal>> {
        None
    }

    /// Called with the names and bodies of the commands that are about to be applied, if there are
    /// many, to load their data into the CPU cache; see
    /// [`Table::prefetch`](crate::Table::prefetch).
    fn prefetch(&self, _commands: &mut dyn Iterator<Item = (&str, &[u8])>) {}

    /// Returns whether a command may be logged in one entry with others that arrive at the same
    /// time, which is much cheaper. They then have the same [`ApplyContext::index`].
    fn can_batch(_command: &Self::Command) -> bool {
        false
    }

    /// Returns whether [`State::apply_for`] would return [`not_yet`] for this command. If this is
    /// implemented, a blocking command is logged only when it may succeed.
    fn is_too_early(&self, _who: &Owner, _command: &Self::Command) -> bool {
        false
    }

    /// Returns the approximate size of the state in memory, to which the memory limit applies.
    fn bytes(&self) -> usize {
        0
    }

    /// Returns the part of [`State::bytes`] that belongs to deleted data and has yet to be freed.
    fn garbage_bytes(&self) -> usize {
        0
    }

    /// Frees at least `bytes` of [garbage](State::garbage_bytes), or all of it. Each member calls
    /// this at its own pace, so it must not affect any result or digest.
    fn free_garbage(&mut self, _bytes: usize) {}

    /// Returns an upper estimate of the size of a snapshot. That much disk space is set aside.
    fn snapshot_bytes(&self) -> usize {
        self.bytes()
    }

    /// Returns an upper estimate of the memory that a command may allocate beyond its own size.
    fn growth(&self, _command: &Self::Command) -> usize {
        0
    }

    /// Lets the leader adjust a command before proposing it. Entries that are not yet applied may
    /// still precede the command.
    fn prepare(&self, _command: &mut Self::Command) {}

    /// Returns whether the leader must [evaluate](State::evaluate) a command before proposing it.
    fn needs_evaluation(_command: &Self::Command) -> bool {
        false
    }

    /// Returns whether a command that [needs evaluation](State::needs_evaluation) in general can be
    /// proposed as it is, whichever commands of at most `pending_bytes_max` are applied before it.
    fn may_skip_evaluation(&self, _command: &Self::Command, _pending_bytes_max: usize) -> bool {
        false
    }

    /// Runs a command that need not be deterministic, such as a script, and replaces it with one
    /// that only repeats its effects. `self` and `at` are exactly those to which the new command
    /// will be applied, if it is committed. This requires [`State::fork`].
    fn evaluate(&self, _at: ApplyContext, _command: &mut Self::Command) -> Evaluation {
        Evaluation::default()
    }

    /// Like [`State::evaluate`], but may continue in the background so that the leader stays
    /// responsive. Other commands wait until it is complete.
    fn begin_evaluation(
        &self,
        at: ApplyContext,
        command: &mut Self::Command,
    ) -> Progress<Self::Command> {
        Progress::Done(self.evaluate(at, command))
    }

    /// Returns whether the leader should try [`State::evaluate_in_place`] for this request.
    #[doc(hidden)]
    fn should_evaluate_in_place(_command: &Self::Command) -> bool {
        false
    }

    /// Evaluates a short command on a fork, and leaves the fork as if the returned command had been
    /// applied. That command must be able to [share an entry](State::can_batch). After `None`, the
    /// fork is discarded, and [`State::begin_evaluation`] is called instead.
    #[doc(hidden)]
    fn evaluate_in_place(
        &mut self,
        _at: ApplyContext,
        _command: &Self::Command,
    ) -> Option<(Self::Command, Evaluation)> {
        None
    }

    /// Returns a cheap copy of the state, to which the leader applies uncommitted entries.
    fn fork(&self) -> Option<Self> {
        None
    }

    /// Returns whether members at [feature level](squall_node::FEATURE_LEVEL) 0 would misread a
    /// command. It is then logged in a form at which they stop.
    fn is_unknown_to_older_members(_command: &Self::Command) -> bool {
        false
    }

    /// Returns the [feature level](squall_node::FEATURE_LEVEL) that members need to apply a
    /// command, if it is 3 or higher. Until all have that level, the command is refused. It is
    /// logged in a form at which members below level 3 stop.
    fn feature_level(_command: &Self::Command) -> u32 {
        0
    }

    /// Returns the approximate size of a result. Implement this if results can be large.
    fn answer_bytes(_answer: &Self::Answer) -> usize {
        0
    }

    /// Returns when [`State::tick`] is next due, in milliseconds on the group clock, if the state
    /// [has deadlines](State::HAS_DEADLINES). The tick may be late, for example while there is no
    /// leader, but is never early.
    fn deadline(&self) -> Option<u64> {
        None
    }

    /// Returns whether the state is measuring a span of time, such as until a deadline. The leader
    /// then logs the time even if there are no commands, so that a restart does not lose it.
    fn is_measuring_time(&self) -> bool {
        self.deadline().is_some()
    }

    /// Handles an expired deadline, and advances or clears it.
    fn tick(&mut self, _at: ApplyContext) {}

    /// Called when the group clock has skipped `downtime_ms`, before any deadline is handled. The
    /// state can postpone the deadlines that clients had no chance to meet.
    fn on_downtime(&mut self, _at: ApplyContext, _downtime_ms: u64) {}

    /// Called at least once after a restore from a backup, before any command or query, with the
    /// members' wall clock in microseconds since the Unix epoch. The group clock may have stood
    /// still since the backup, and the original group may have used any later log index.
    fn on_backup_restored(&mut self, _at: ApplyContext, _unix_us: u64) {}

    /// Called after [`State::on_backup_restored`], with the same time, if all members have
    /// [feature level](squall_node::FEATURE_LEVEL) 5. A state that numbers its items must skip the
    /// numbers that the original group may have issued since the backup.
    fn skip_issued_ids(&mut self, _unix_us: u64) {}

    /// Called when a client that sent commands has disconnected, or its member has been silent for
    /// too long. It may be called twice for one client, and not at all for single-request clients
    /// such as those of HTTP.
    fn left(&mut self, _at: ApplyContext, _who: &Owner) {}

    /// Appends the topics that have changed since the last call. Each occurrence of a topic wakes
    /// one blocked command and all blocked queries.
    fn touched(&mut self, _topics: &mut Vec<u64>) {}

    /// Returns the notification for subscribers about the commands since the last call. It is not
    /// part of the state, so only current subscribers receive it.
    fn announcement(&mut self) -> Option<Self::Answer> {
        None
    }

    /// Adds the values to display for this state on the named member.
    fn show(&self, _member: &str, _out: &mut View) {}

    /// Adds the statistics that only a real member reports, and that traces therefore omit.
    fn show_statistics(&self, _out: &mut View) {}

    /// Returns a view of the current state.
    fn view(&self) -> Self::View;

    /// Makes a view reflect the deadlines up to `time_ms`, if [reads must](State::READS_ON_TIME).
    /// This takes the place of a tick that cannot be logged.
    fn advance_view(_view: &mut Self::View, _time_ms: u64) {}

    /// Runs a query against a view.
    ///
    /// # Errors
    /// Returns a refusal for the client.
    fn query(view: &Self::View, query: &Self::Query) -> Result<Self::Answer, Refusal>;

    /// Runs a query against the current state. Override this if a view is costly to create.
    ///
    /// # Errors
    /// Returns a refusal for the client.
    fn query_now(&self, query: &Self::Query) -> Result<Self::Answer, Refusal> {
        Self::query(&self.view(), query)
    }

    /// Writes everything that [`State::restore`] needs to `sink`, in pieces of any size.
    fn snapshot(view: &Self::View, sink: &mut dyn FnMut(&[u8]));

    /// Restores a state from a snapshot.
    ///
    /// # Errors
    /// Fails if the bytes are not a valid snapshot.
    fn restore(from: &mut SnapshotSource<'_>) -> Result<Self, WireError>;

    /// Writes the next part of the output of [`State::snapshot`], starting at `cursor` (0 for the
    /// beginning). Returns the next cursor, or `None` at the end.
    ///
    /// Implement this if a snapshot takes more than a few milliseconds, and write about one entry
    /// per call, so that the member can do other work in between. The view is not used for anything
    /// else, so written entries can be freed, as [`Table`](crate::Table) allows.
    fn snapshot_from(
        view: &mut Self::View,
        cursor: u64,
        sink: &mut dyn FnMut(&[u8]),
    ) -> Option<u64> {
        assert!(cursor == 0, "the default implementation writes the snapshot in one call");
        Self::snapshot(view, sink);
        None
    }

    /// Like [`State::snapshot_from`], but for a state that [is comparable](State::IS_COMPARABLE).
    /// Members that have applied the same entries must write the same pieces, whichever version
    /// applied them and whichever snapshot they started from.
    fn canonical_snapshot_from(
        view: &mut Self::View,
        cursor: u64,
        sink: &mut dyn FnMut(&[u8]),
    ) -> Option<u64> {
        Self::snapshot_from(view, cursor, sink)
    }

    /// Reads the next part of a snapshot into `state`, which is the initial state if `cursor` is 0.
    /// Returns the next cursor, like [`State::snapshot_from`], although the two may split the
    /// snapshot differently.
    ///
    /// # Errors
    /// Fails if the bytes are not a valid snapshot.
    fn restore_from(
        state: &mut Self,
        cursor: u64,
        from: &mut SnapshotSource<'_>,
    ) -> Result<Option<u64>, WireError> {
        assert!(cursor == 0, "the default implementation reads the snapshot in one call");
        *state = Self::restore(from)?;
        Ok(None)
    }

    /// Returns a hash of the state. Different states should almost always have different hashes.
    fn digest(&self) -> u64;
}

/// A sequential reader for a snapshot. It holds at most one piece in memory.
pub struct SnapshotSource<'p> {
    next: &'p mut dyn FnMut() -> Option<Bytes>,
    chunk: Bytes,
    /// The number of bytes of `chunk` that have been read.
    offset: usize,
}

impl<'p> SnapshotSource<'p> {
    /// Creates a source that reads pieces from `next` until it returns `None`.
    pub fn new(next: &'p mut dyn FnMut() -> Option<Bytes>) -> Self {
        Self::with_remainder(Bytes::new(), next)
    }

    /// Creates a source that starts with `chunk`, the remainder of an earlier source.
    pub(crate) fn with_remainder(chunk: Bytes, next: &'p mut dyn FnMut() -> Option<Bytes>) -> Self {
        Self { next, chunk, offset: 0 }
    }

    /// Returns the unread remainder of the current piece.
    pub(crate) fn into_remainder(self) -> Bytes {
        self.chunk.slice(self.offset, self.chunk.len())
    }

    /// Returns whether all bytes have been read.
    pub(crate) fn is_at_end(&mut self) -> bool {
        while self.offset == self.chunk.len() {
            match (self.next)() {
                Some(piece) => (self.chunk, self.offset) = (piece, 0),
                None => return true,
            }
        }
        false
    }

    /// Reads `count` bytes.
    ///
    /// # Errors
    /// Fails if the snapshot is truncated.
    pub fn take(&mut self, count: usize) -> Result<Vec<u8>, WireError> {
        let mut taken = Vec::new();
        self.read_into(count, &mut taken).map(|()| taken)
    }

    fn read_into(&mut self, count: usize, taken: &mut Vec<u8>) -> Result<(), WireError> {
        taken.clear();
        while taken.len() < count {
            if self.is_at_end() {
                return Err(WireError::Malformed("the snapshot is truncated".into()));
            }
            let rest = &self.chunk[self.offset..];
            let length = rest.len().min(count - taken.len());
            taken.extend_from_slice(&rest[..length]);
            self.offset += length;
        }
        Ok(())
    }

    fn read_array<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        if let Some(bytes) = self.chunk[self.offset..].first_chunk() {
            self.offset += N;
            return Ok(*bytes);
        }
        Ok(self.take(N)?.first_chunk().map_or([0; N], |bytes| *bytes))
    }

    /// Reads an integer written by [`squall_node::binary::put_u64`].
    ///
    /// # Errors
    /// Fails if the snapshot is truncated.
    pub fn u64(&mut self) -> Result<u64, WireError> {
        self.read_array().map(u64::from_le_bytes)
    }

    /// Reads a length-prefixed string.
    ///
    /// # Errors
    /// Fails if the snapshot is truncated or the string is not UTF-8.
    pub(crate) fn read_string(&mut self) -> Result<String, WireError> {
        String::from_utf8(self.bytes()?).map_err(|_| WireError::Malformed("invalid UTF-8".into()))
    }

    /// Reads a length-prefixed byte string written by [`squall_node::binary::put_bytes`].
    ///
    /// # Errors
    /// Fails if the snapshot is truncated.
    pub fn bytes(&mut self) -> Result<Vec<u8>, WireError> {
        let mut bytes = Vec::new();
        self.read_bytes_into(&mut bytes).map(|()| bytes)
    }

    /// Like [`SnapshotSource::bytes`], but replaces the contents of `buffer`.
    ///
    /// # Errors
    /// Fails if the snapshot is truncated.
    pub fn read_bytes_into(&mut self, buffer: &mut Vec<u8>) -> Result<(), WireError> {
        let length = u32::from_le_bytes(self.read_array()?);
        self.read_into(usize::try_from(length).unwrap_or(usize::MAX), buffer)
    }
}

impl core::fmt::Debug for SnapshotSource<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "Source with {} bytes buffered", self.chunk.len() - self.offset)
    }
}
