//! Snapshots: the state is kept, so that entries may go, and read again. Both are done in pieces
//! between other work: a member with a large state must not be silent for long.

use alloc::format;
use alloc::string::String;

use squall_node::{Bytes, Ctx, Duration, Instant, WireError};
use squall_raft::{Draft, Index, Raft};

use super::clock::Alarm;
use super::space::RELIEF_EVERY;
use super::{Group, Options, Replicated};
use crate::service::Service;
use crate::sessions::Sessions;
use crate::state::{Source, State};

/// So much time is left to other work between two pieces of a state that is read.
const BETWEEN_PIECES: Duration = Duration::from_micros(100);
/// For each so many bytes of the last snapshot, the next one waits for `snapshot_entries` more. So
/// the share of snapshots in the cost of a write does not grow with the state.
const BYTES_PER_INTERVAL: u64 = 8 << 20;

/// What a member knows of its snapshots. A piece has about as many bytes as a message with entries.
pub(super) struct Keeping<S: Service> {
    /// Bytes of entries since the last snapshot.
    pub(super) fresh_bytes: u64,
    /// Bytes of the last snapshot.
    kept_bytes: u64,
    /// When it was last tried to make space on a full disk.
    relieved: Instant,
    /// The snapshot that is being written.
    writing: Option<Writing<S>>,
    /// The state that is being read from one.
    reading: Option<Reading<S>>,
    /// It could not be read, and the node stops.
    is_lost: bool,
}

/// A snapshot of which some was written.
struct Writing<S: Service> {
    view: <S::State as State>::View,
    /// Where the view goes on.
    cursor: u64,
    bytes: u64,
    /// [`Keeping::fresh_bytes`] when it began.
    covers: u64,
}

/// A state of which some was read.
struct Reading<S: Service> {
    sessions: Sessions<S::State>,
    /// The last entry whose effect is in it.
    last: Index,
    /// Where the state goes on.
    cursor: u64,
    parts: Parts,
}

impl<S: Service> Keeping<S> {
    pub(super) const fn new(now: Instant) -> Self {
        let (writing, reading) = (None, None);
        Self { fresh_bytes: 0, kept_bytes: 0, relieved: now, writing, reading, is_lost: false }
    }

    /// Whether the state is behind the snapshot, and being read from it: nothing can be applied.
    pub(super) const fn is_reading(&self) -> bool {
        self.reading.is_some() || self.is_lost
    }
}

impl<S: Service> Group<S> {
    /// Keeps the state, so that entries may go: when there are many, or no space for more.
    pub(super) fn maybe_keep(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, options: &Options) {
        let piece_bytes = options.raft.append_bytes;
        if self.keeping.is_reading() {
            return;
        }
        if self.keeping.writing.is_some() {
            return self.write_more(ctx, piece_bytes);
        }
        let since = self.applied.0.saturating_sub(self.raft.snapshot().last.index.0);
        let is_due = if self.raft.is_full() {
            since > 0 && ctx.now().since(self.keeping.relieved) >= RELIEF_EVERY
        } else {
            // Not all at once: members share machines, and a disk that writes much is slow.
            let members = ctx.members();
            let place = members.iter().position(|&node| node == ctx.me()).unwrap_or(0) as u64;
            let later = |most: u64| most + most / 2 * place / members.len().max(1) as u64;
            let most_bytes = options.snapshot_bytes.max(self.keeping.kept_bytes);
            let intervals = 1 + self.keeping.kept_bytes / BYTES_PER_INTERVAL;
            since / intervals >= later(options.snapshot_entries)
                || self.keeping.fresh_bytes >= later(most_bytes)
        };
        if !is_due {
            return;
        }
        self.keeping.relieved = ctx.now();
        if !self.raft.begin_snapshot(ctx, self.applied) {
            return;
        }
        let mut bytes = 0;
        self.state.snapshot(&mut |piece: &[u8]| {
            bytes += piece.len() as u64;
            self.raft.extend_snapshot(ctx, piece);
        });
        let (view, covers) = (self.state.state.view(), self.keeping.fresh_bytes);
        self.keeping.writing = Some(Writing { view, cursor: 0, bytes, covers });
        self.write_more(ctx, piece_bytes);
    }

    /// Writes the next piece, if the disk has taken the one before. So commands do not wait for
    /// more than a piece, and no more waits in memory.
    fn write_more(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, piece_bytes: usize) {
        let Self { raft, keeping, .. } = self;
        let Some(writing) = &mut keeping.writing else { return };
        let is_first = writing.cursor == 0;
        match raft.draft(ctx) {
            Draft::None => {
                ctx.reached("replica: a snapshot is given up");
                keeping.writing = None;
                return;
            }
            Draft::Waits if !is_first => return,
            Draft::Waits | Draft::Ready => {}
        }
        let mut written = 0;
        // What fills no part yet is not written, and nobody would tell that it is durable.
        while written < piece_bytes || raft.draft(ctx) == Draft::Ready {
            let mut sink = |bytes: &[u8]| {
                written += bytes.len();
                raft.extend_snapshot(ctx, bytes);
            };
            let next = S::State::snapshot_from(&mut writing.view, writing.cursor, &mut sink);
            let Some(next) = next else {
                if raft.end_snapshot(ctx) {
                    keeping.kept_bytes = writing.bytes + written as u64;
                    keeping.fresh_bytes -= writing.covers;
                }
                keeping.writing = None;
                return;
            };
            writing.cursor = next;
        }
        writing.bytes += written as u64;
        if is_first {
            ctx.reached("replica: a snapshot takes several pieces");
        }
        ctx.tell_when_durable();
    }

    /// The state is to be that of the snapshot. The one before answers what it may until then.
    pub(super) fn restore(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, piece_bytes: usize) {
        let (mut parts, without) = (Parts::default(), self.state.without);
        let read = |from: &mut Source<'_>| Sessions::restore(from, S::initial(), without);
        match parts.read(&self.raft, ctx, read) {
            Ok(sessions) => {
                let last = self.raft.snapshot().last.index;
                self.keeping.writing = None;
                self.keeping.reading = Some(Reading { sessions, last, cursor: 0, parts });
                self.read_more(ctx, piece_bytes);
                if self.keeping.reading.is_some() {
                    ctx.reached("replica: a state is read in several pieces");
                }
            }
            Err(error) => self.lose(ctx, error),
        }
    }

    /// Reads the next piece of the state.
    pub(super) fn read_more(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, piece_bytes: usize) {
        let Some(mut reading) = self.keeping.reading.take() else { return };
        let Reading { sessions, cursor, parts, .. } = &mut reading;
        let upto = parts.bytes + piece_bytes as u64;
        while parts.bytes < upto {
            let read =
                |from: &mut Source<'_>| S::State::restore_from(&mut sessions.state, *cursor, from);
            match parts.read(&self.raft, ctx, read) {
                Ok(Some(next)) => *cursor = next,
                Ok(None) => {
                    self.keeping.kept_bytes = reading.parts.bytes;
                    (self.state, self.applied) = (reading.sessions, reading.last);
                    self.waits.wake_all();
                    return self.set_clock(ctx.now());
                }
                Err(error) => return self.lose(ctx, error),
            }
        }
        self.keeping.reading = Some(reading);
        ctx.arm(BETWEEN_PIECES, Alarm::Piece);
    }

    fn lose(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, why: String) {
        self.keeping.is_lost = true;
        ctx.halt(why);
    }
}

/// The parts of a snapshot, and how far they were read.
#[derive(Clone, Debug, Default)]
struct Parts {
    /// The next one.
    next: u32,
    /// What is left of the last one.
    rest: Bytes,
    /// Bytes of all that were read.
    bytes: u64,
}

impl Parts {
    /// Reads on. An error says why the member cannot go on.
    fn read<S: Service, T>(
        &mut self,
        raft: &Raft,
        ctx: &mut Ctx<'_, Replicated<S>>,
        read: impl FnOnce(&mut Source<'_>) -> Result<T, WireError>,
    ) -> Result<T, String> {
        let rest = core::mem::take(&mut self.rest);
        let mut failure = None;
        let mut next = || match raft.snapshot_piece(ctx, self.next) {
            Ok(piece) => {
                self.next += 1;
                self.bytes += piece.as_ref().map_or(0, |piece| piece.len() as u64);
                piece
            }
            Err(error) => {
                failure = Some(error);
                None
            }
        };
        let mut source = Source::behind(rest, &mut next);
        let outcome = read(&mut source);
        self.rest = source.into_rest();
        match (outcome, failure) {
            (_, Some(error)) => Err(format!("the snapshot: {error}")),
            (outcome, None) => outcome.map_err(|error| format!("the snapshot: {error}")),
        }
    }
}

impl<S: Service> Clone for Keeping<S>
where
    S::State: Clone,
{
    fn clone(&self) -> Self {
        let Self { fresh_bytes, kept_bytes, relieved, is_lost, .. } = *self;
        let (writing, reading) = (self.writing.clone(), self.reading.clone());
        Self { fresh_bytes, kept_bytes, relieved, writing, reading, is_lost }
    }
}

impl<S: Service> Clone for Writing<S> {
    fn clone(&self) -> Self {
        let Self { cursor, bytes, covers, .. } = *self;
        Self { view: self.view.clone(), cursor, bytes, covers }
    }
}

impl<S: Service> Clone for Reading<S>
where
    S::State: Clone,
{
    fn clone(&self) -> Self {
        let Self { last, cursor, .. } = *self;
        Self { sessions: self.sessions.clone(), last, cursor, parts: self.parts.clone() }
    }
}
