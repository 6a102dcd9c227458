//! Writes snapshots so that the log can be compacted, and restores them. Both happen in pieces, so
//! that a member with a large state stays responsive.

use alloc::format;
use alloc::string::String;

use squall_node::{Bytes, Ctx, Duration, Instant, WireError};
use squall_raft::{Index, Raft, SnapshotProgress};

use super::clock::ReplicaTimer;
use super::disk_space::RECLAIM_INTERVAL;
use super::{Group, Options, Replicated};
use crate::service::Service;
use crate::sessions::Sessions;
use crate::state::{SnapshotSource, State};

/// Pause for other work between two pieces of a restore.
const CHUNK_PAUSE: Duration = Duration::from_micros(100);
/// For every multiple of this size in the last snapshot, the next one waits for another
/// `snapshot_entries` entries. This keeps the amortized cost per write from growing with the state.
const BYTES_PER_INTERVAL: u64 = 8 << 20;

/// The average number of commands per entry that the retained log has room for, and its least size.
const RETAINED_COMMANDS_PER_ENTRY: u64 = 10;
const RETAINED_BYTES_MIN: u64 = 4 << 20;

/// A snapshot starts early once less than this and its own size are free beyond the headroom.
const SCARCE_SPACE_BYTES: u64 = 32 << 20;
/// A snapshot needs this much space beyond its headroom, or its own size if that is less.
const SPACE_MARGIN_BYTES: u64 = 512 << 10;
/// A snapshot starts early only if it frees this much.
const RECLAIMED_BYTES_MIN: u64 = 512 << 10;
/// On a nearly full disk, a snapshot starts once it frees this much, or a sixteenth of its size.
const RECLAIMED_BYTES_ENOUGH: u64 = 2 << 20;
/// While space is scarce, lagging members have this long to fetch the entries of a snapshot.
const SCARCE_RETENTION: Duration = Duration::from_millis(200);
/// The approximate size of an entry on disk, apart from its data.
const ENTRY_OVERHEAD_BYTES: u64 = 64;

/// A member's snapshot progress. A piece is about the size of an append message.
pub(super) struct Snapshots<S: Service> {
    /// Total size of the entries applied since the last snapshot.
    pub(super) bytes_since_snapshot: u64,
    /// Number of commands in those entries, beyond the first of each.
    pub(super) batched: u64,
    /// Size of the last snapshot.
    last_snapshot_bytes: u64,
    /// The largest headroom since the last snapshot began.
    peak_headroom: u64,
    /// The time of the last attempt to free disk space with a snapshot.
    last_reclaim: Instant,
    /// The snapshot that is being written.
    writing: Option<SnapshotWriter<S>>,
    /// The snapshot that is being restored.
    restoring: Option<SnapshotReader<S>>,
    /// Whether a restore has failed, which stops the node.
    has_restore_failed: bool,
}

/// A partly written snapshot.
struct SnapshotWriter<S: Service> {
    view: <S::State as State>::View,
    /// The position in the view at which writing resumes.
    cursor: u64,
    bytes: u64,
    /// The values of [`Snapshots::bytes_since_snapshot`] and [`Snapshots::batched`] when the
    /// snapshot began.
    covered_bytes: (u64, u64),
}

/// A partly restored state.
struct SnapshotReader<S: Service> {
    sessions: Sessions<S::State>,
    /// The last entry that the snapshot covers.
    last: Index,
    /// The position in the state at which restoring resumes.
    cursor: u64,
    parts: PartCursor,
}

impl<S: Service> Snapshots<S> {
    pub(super) const fn new(now: Instant) -> Self {
        let (writing, restoring) = (None, None);
        Self {
            bytes_since_snapshot: 0,
            batched: 0,
            last_snapshot_bytes: 0,
            peak_headroom: 0,
            last_reclaim: now,
            writing,
            restoring,
            has_restore_failed: false,
        }
    }

    /// Returns the size so far of the snapshot that is being written, if there is one.
    pub(super) fn written_bytes(&self) -> Option<u64> {
        self.writing.as_ref().map(|writing| writing.bytes)
    }

    /// Returns whether a snapshot is being restored. No entries can be applied in the meantime.
    pub(super) const fn is_restoring(&self) -> bool {
        self.restoring.is_some() || self.has_restore_failed
    }
}

impl<S: Service> Group<S> {
    /// Starts or continues a snapshot if the log has grown long or the disk is full.
    pub(super) fn maybe_snapshot(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, options: &Options) {
        let piece_bytes = options.raft.append_bytes;
        // A snapshot would hide an unfinished restore from the next incarnation.
        if self.snapshots.is_restoring() || self.restored.is_some() {
            return;
        }
        if self.snapshots.writing.is_some() {
            return self.write_snapshot_chunk(ctx, piece_bytes);
        }
        let since = self.applied.0.saturating_sub(self.raft.snapshot().last.index.0);
        self.snapshots.peak_headroom = self.snapshots.peak_headroom.max(self.disk.headroom);
        let free = ctx.disk().free_bytes();
        if free.is_some_and(|free| free < SCARCE_SPACE_BYTES + self.disk.headroom)
            && (self.disk.is_nearly_full
                || ctx.members().len() == 1
                || ctx.now().since(self.snapshots.last_reclaim) >= SCARCE_RETENTION)
        {
            self.raft.discard_retained_log(ctx);
        }
        let is_due = match free {
            // A snapshot that does not fit would use up the reserve, and free nothing.
            Some(free) if free <= SPACE_MARGIN_BYTES.min(self.disk.headroom) => false,
            Some(free) if self.is_worth_reclaiming(ctx.now(), since, free) => true,
            _ if self.raft.is_full() && !self.disk.is_nearly_full => {
                since > 0 && ctx.now().since(self.snapshots.last_reclaim) >= RECLAIM_INTERVAL
            }
            _ => self.is_log_long(ctx, since, options),
        };
        if !is_due {
            return;
        }
        self.snapshots.last_reclaim = ctx.now();
        if !self.raft.begin_snapshot(ctx, self.applied) {
            return;
        }
        self.snapshots.peak_headroom = 0;
        let mut bytes = 0;
        self.state.snapshot(&mut |piece: &[u8]| {
            bytes += piece.len() as u64;
            self.raft.extend_snapshot(ctx, piece);
        });
        let (view, covered_bytes) = (
            self.state.state.view(),
            (self.snapshots.bytes_since_snapshot, self.snapshots.batched),
        );
        self.limit_retained_log(since, options);
        self.snapshots.writing = Some(SnapshotWriter { view, cursor: 0, bytes, covered_bytes });
        self.write_snapshot_chunk(ctx, piece_bytes);
    }

    /// Returns whether the `entries` since the last snapshot call for the next one.
    fn is_log_long(&self, ctx: &Ctx<'_, Replicated<S>>, entries: u64, options: &Options) -> bool {
        // Stagger the members' snapshots, since they may share a disk.
        let members = ctx.members();
        let place = members.iter().position(|&node| node == ctx.me()).unwrap_or(0) as u64;
        let later = |limit: u64| limit + limit / 2 * place / members.len().max(1) as u64;
        let most_bytes = options.snapshot_bytes.max(self.snapshots.last_snapshot_bytes);
        let intervals = 1 + self.snapshots.last_snapshot_bytes / BYTES_PER_INTERVAL;
        (entries + self.snapshots.batched) / intervals >= later(options.snapshot_entries)
            || self.snapshots.bytes_since_snapshot >= later(most_bytes)
    }

    /// Returns whether only `free` bytes are too few to wait for a long log, and a snapshot would
    /// free enough to justify its cost.
    fn is_worth_reclaiming(&self, now: Instant, entries: u64, free: u64) -> bool {
        let (size, snapshots) = (self.disk.headroom, &self.snapshots);
        let logged = snapshots.bytes_since_snapshot + entries * ENTRY_OVERHEAD_BYTES;
        let obsolete = logged + (snapshots.peak_headroom - size);
        match self.disk.is_nearly_full {
            _ if entries == 0 => false,
            true => {
                obsolete >= RECLAIMED_BYTES_ENOUGH.min(size / 16)
                    && now.since(snapshots.last_reclaim) >= RECLAIM_INTERVAL
            }
            // Up to sixteen groups may share the disk.
            false => {
                let enough = (size.min(free) / 2).max(free / 16).max(RECLAIMED_BYTES_MIN);
                free < SCARCE_SPACE_BYTES + size && obsolete >= enough
            }
        }
    }

    /// Limits the log that Raft retains for lagging members. Raft counts entries, which would be
    /// far too many bytes if they are batches. `entries` were applied since the last snapshot.
    fn limit_retained_log(&mut self, entries: u64, options: &Options) {
        let Snapshots { bytes_since_snapshot, batched, .. } = self.snapshots;
        let commands = options.raft.catch_up.saturating_mul(RETAINED_COMMANDS_PER_ENTRY);
        let bytes = match self.raft.members().all_nodes().len() {
            _ if batched == 0 => u64::MAX,
            1 => 0,
            _ => commands
                .saturating_mul(bytes_since_snapshot / (entries + batched))
                .max(RETAINED_BYTES_MIN),
        };
        self.raft.set_catch_up_bytes(bytes.min(options.raft.catch_up_bytes));
    }

    /// Writes the next piece once the previous one is durable. Commands thus wait for at most one
    /// piece, and only one is buffered in memory.
    fn write_snapshot_chunk(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, piece_bytes: usize) {
        let Self { raft, snapshots, .. } = self;
        let Some(writing) = &mut snapshots.writing else { return };
        let is_first = writing.cursor == 0;
        match raft.snapshot_progress(ctx) {
            SnapshotProgress::None => {
                ctx.reached("replica: a snapshot in progress is abandoned");
                snapshots.writing = None;
                return;
            }
            SnapshotProgress::Waits if !is_first => return,
            SnapshotProgress::Waits | SnapshotProgress::Ready => {}
        }
        let mut written = 0;
        // Keep going until a part is full: an incomplete part is not written, so no sync would
        // resume the snapshot.
        while written < piece_bytes || raft.snapshot_progress(ctx) == SnapshotProgress::Ready {
            let mut sink = |bytes: &[u8]| {
                written += bytes.len();
                raft.extend_snapshot(ctx, bytes);
            };
            let next = S::State::snapshot_from(&mut writing.view, writing.cursor, &mut sink);
            let Some(next) = next else {
                if raft.end_snapshot(ctx) {
                    snapshots.last_snapshot_bytes = writing.bytes + written as u64;
                    snapshots.bytes_since_snapshot -= writing.covered_bytes.0;
                    snapshots.batched -= writing.covered_bytes.1;
                }
                snapshots.writing = None;
                return;
            };
            writing.cursor = next;
        }
        writing.bytes += written as u64;
        if is_first {
            ctx.reached("replica: a snapshot takes several chunks");
        }
        ctx.notify_when_durable();
    }

    /// Starts restoring the state from the snapshot. The old state remains in use until that
    /// finishes.
    pub(super) fn begin_restore(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, piece_bytes: usize) {
        let (mut parts, without) = (PartCursor::default(), self.state.disabled_rule);
        let read = |from: &mut SnapshotSource<'_>| Sessions::restore(from, S::initial(), without);
        match parts.read_with(&self.raft, ctx, read) {
            Ok(sessions) => {
                let last = self.raft.snapshot().last.index;
                self.snapshots.writing = None;
                self.snapshots.restoring =
                    Some(SnapshotReader { sessions, last, cursor: 0, parts });
                self.restore_snapshot_chunk(ctx, piece_bytes);
                if self.snapshots.restoring.is_some() {
                    ctx.reached("replica: a state is read in several chunks");
                }
            }
            Err(error) => self.fail_restore(ctx, error),
        }
    }

    /// Restores the next piece of the state.
    pub(super) fn restore_snapshot_chunk(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        piece_bytes: usize,
    ) {
        let Some(mut reading) = self.snapshots.restoring.take() else { return };
        let SnapshotReader { sessions, cursor, parts, .. } = &mut reading;
        let upto = parts.bytes + piece_bytes as u64;
        while parts.bytes < upto {
            let read = |from: &mut SnapshotSource<'_>| {
                S::State::restore_from(&mut sessions.state, *cursor, from)
            };
            match parts.read_with(&self.raft, ctx, read) {
                Ok(Some(next)) => *cursor = next,
                Ok(None) => {
                    self.snapshots.last_snapshot_bytes = reading.parts.bytes;
                    (self.state, self.applied) = (reading.sessions, reading.last);
                    self.blocking.wake_all();
                    return self.sync_clock_to_state(ctx.now());
                }
                Err(error) => return self.fail_restore(ctx, error),
            }
        }
        self.snapshots.restoring = Some(reading);
        ctx.arm(CHUNK_PAUSE, ReplicaTimer::Piece);
    }

    fn fail_restore(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, why: String) {
        self.snapshots.has_restore_failed = true;
        ctx.halt(why);
    }
}

/// A cursor over the parts of a snapshot.
#[derive(Clone, Debug, Default)]
struct PartCursor {
    /// The number of the next part.
    next: u32,
    /// The unread remainder of the current part.
    rest: Bytes,
    /// Total size of the parts fetched so far.
    bytes: u64,
}

impl PartCursor {
    /// Calls `read` on the remaining bytes. An error is fatal to the member.
    fn read_with<S: Service, T>(
        &mut self,
        raft: &Raft,
        ctx: &mut Ctx<'_, Replicated<S>>,
        read: impl FnOnce(&mut SnapshotSource<'_>) -> Result<T, WireError>,
    ) -> Result<T, String> {
        let rest = core::mem::take(&mut self.rest);
        let mut failure = None;
        let mut next = || match raft.read_snapshot_chunk(ctx, self.next) {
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
        let mut source = SnapshotSource::with_remainder(rest, &mut next);
        let outcome = read(&mut source);
        self.rest = source.into_remainder();
        match (outcome, failure) {
            (_, Some(error)) => Err(format!("cannot read the snapshot: {error}")),
            (outcome, None) => {
                outcome.map_err(|error| format!("cannot read the snapshot: {error}"))
            }
        }
    }
}

impl<S: Service> Clone for Snapshots<S>
where
    S::State: Clone,
{
    fn clone(&self) -> Self {
        Self { writing: self.writing.clone(), restoring: self.restoring.clone(), ..*self }
    }
}

impl<S: Service> Clone for SnapshotWriter<S> {
    fn clone(&self) -> Self {
        let Self { cursor, bytes, covered_bytes, .. } = *self;
        Self { view: self.view.clone(), cursor, bytes, covered_bytes }
    }
}

impl<S: Service> Clone for SnapshotReader<S>
where
    S::State: Clone,
{
    fn clone(&self) -> Self {
        let Self { last, cursor, .. } = *self;
        Self { sessions: self.sessions.clone(), last, cursor, parts: self.parts.clone() }
    }
}
