//! A member's log, with in-memory metadata and a cache of recent entries.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;

use squall_node::binary::Reader;
use squall_node::{ActorId as NodeId, Bounds, Bytes, DiskError, Files, Record};

use crate::entry::{Entry, EntryId, EntryKind, Index, Term};
use crate::members::Members;
use crate::snapshot::SnapshotMeta;

/// The name of the log on disk.
pub(crate) const FILE_NAME: &str = "raft";
/// Size limit for the cache of recent entries, which are about to be replicated or applied. Older
/// entries are read from disk.
const CACHE_BYTES_MAX: usize = 4 << 20;
/// Granularity at which the size of the log is tracked.
const SIZE_STEP_BYTES: u64 = 1 << 20;

/// A member's log entries.
///
/// - Indexes are consecutive from `base.index + 1` to `last.index`; terms never decrease.
/// - `base` is the last compacted entry, and is covered by a snapshot.
/// - `term_starts` holds the first entry of each term after `base`.
/// - `cache` ends with the last entry.
/// - `sizes` holds the first index and the size of each run of about [`SIZE_STEP_BYTES`].
/// - `memberships` holds the membership at `base`, followed by each later change.
#[derive(Clone, Debug)]
pub(crate) struct Log {
    base: EntryId,
    last: EntryId,
    term_starts: VecDeque<EntryId>,
    cache: VecDeque<Entry>,
    cache_bytes: usize,
    sizes: VecDeque<(Index, u64)>,
    memberships: Vec<(Index, Members)>,
    /// Whether the disk was too full for [`Log::reset`] and still holds the old entries. The
    /// in-memory log is then empty, and a restart detects that they do not match the snapshot.
    needs_reset: bool,
    /// The last command that was read from disk when the log was opened.
    pub(crate) last_loaded_command: Option<Entry>,
}

impl Log {
    /// Loads the log from disk, given the current durable snapshot.
    pub(crate) fn open(mut disk: Files<'_>, snapshot: &SnapshotMeta) -> Result<Self, DiskError> {
        let Bounds { first, next } = disk.bounds(FILE_NAME)?;
        let mut log = Self::empty_after(snapshot);
        if Index(first) > snapshot.last.index.next() {
            let (from, upto) = (snapshot.last.index.0, first);
            let what =
                format!("the log starts at index {upto}, but the snapshot ends at index {from}");
            return Err(DiskError::Corrupt(what));
        }
        // Unless the base's term is already known, take it from the first remaining record.
        let mut found = match Index(first) {
            Index(1) => Some(Self::empty_after(&SnapshotMeta::default())),
            first if first == snapshot.last.index.next() => Some(log.clone()),
            _ => None,
        };
        let mut error = None;
        let mut from = first;
        while from < next {
            from = disk.read(FILE_NAME, from, next, |record| {
                let entry = decode_entry(record);
                match (&mut found, entry) {
                    (Some(found), Ok(entry)) => {
                        error = found.track_appended(entry, false).err().or(error.take());
                    }
                    (None, Ok(entry)) => {
                        found = Some(Self { base: entry.id, last: entry.id, ..log.clone() });
                    }
                    (_, Err(wrong)) => error = Some(wrong),
                }
            })?;
        }
        if let Some(wrong) = error {
            return Err(DiskError::Corrupt(format!("invalid log entry: {wrong}")));
        }
        // A log that does not contain the snapshot's last entry was superseded by a snapshot from
        // the leader (R §7).
        let fits = |found: &Self| found.term_at(snapshot.last.index) == Some(snapshot.last.term);
        match found.filter(fits) {
            Some(mut found) => {
                // The snapshot's membership supersedes the changes that it covers.
                found.memberships.retain(|(at, _)| *at > snapshot.last.index);
                found.memberships.insert(0, (snapshot.last.index, snapshot.members.clone()));
                log = found;
            }
            None => log.reset(&mut disk)?,
        }
        Ok(log)
    }

    /// Returns an empty log that starts after `snapshot`.
    pub(crate) fn empty_after(snapshot: &SnapshotMeta) -> Self {
        Self {
            base: snapshot.last,
            last: snapshot.last,
            term_starts: VecDeque::new(),
            cache: VecDeque::new(),
            cache_bytes: 0,
            sizes: VecDeque::new(),
            memberships: [(snapshot.last.index, snapshot.members.clone())].into(),
            needs_reset: false,
            last_loaded_command: None,
        }
    }

    /// Discards the entire on-disk log and restarts it after the base. If the disk is full, this is
    /// deferred until the next append.
    pub(crate) fn reset(&mut self, disk: &mut Files<'_>) -> Result<(), DiskError> {
        let outcome = self.clear_file(disk);
        self.needs_reset = outcome == Err(DiskError::Full);
        if self.needs_reset { Ok(()) } else { outcome }
    }

    fn clear_file(&self, disk: &mut Files<'_>) -> Result<(), DiskError> {
        let Bounds { first, next } = disk.bounds(FILE_NAME)?;
        if first < next {
            disk.truncate_from(FILE_NAME, first)?;
        }
        disk.compact(FILE_NAME, self.base.index.0).map(drop)
    }

    /// Removes the base's record from the disk, where it keeps a whole segment alive, if the
    /// `snapshot` that ends there supplies its term.
    pub(crate) fn drop_base_record(
        &self,
        mut disk: Files<'_>,
        snapshot: Index,
    ) -> Result<(), DiskError> {
        // Until a reset, that record shows that the later ones conflict with the snapshot.
        if self.base.index == snapshot
            && !self.needs_reset
            && disk.bounds(FILE_NAME)?.first <= snapshot.0
        {
            disk.compact(FILE_NAME, snapshot.0)?;
        }
        Ok(())
    }

    /// Returns the last entry, which is the base if the log is empty.
    pub(crate) const fn last(&self) -> EntryId {
        self.last
    }

    /// Returns the last compacted entry.
    pub(crate) const fn last_compacted(&self) -> EntryId {
        self.base
    }

    /// Returns the term of the entry at `index`, or `None` if it is missing or compacted.
    pub(crate) fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        if index < self.base.index || index > self.last.index {
            return None;
        }
        if index == self.last.index {
            return Some(self.last.term);
        }
        let run = self.term_starts.partition_point(|first| first.index <= index);
        Some(self.term_starts[run - 1].term)
    }

    /// Returns the first index of the term that contains `index`.
    pub(crate) fn term_start_index(&self, index: Index) -> Index {
        let run = self.term_starts.partition_point(|first| first.index <= index);
        run.checked_sub(1).map_or(self.base.index, |run| self.term_starts[run].index)
    }

    /// Returns the last entry before `index` whose term is at most `term`, or else the base.
    pub(crate) fn last_with_term_at_most(&self, term: Term, index: Index) -> EntryId {
        let runs =
            self.term_starts.partition_point(|first| first.index < index && first.term <= term);
        let Some(run) = runs.checked_sub(1) else { return self.base };
        let next = self.term_starts.get(runs).map_or(self.last.index.next(), |after| after.index);
        EntryId { term: self.term_starts[run].term, index: next.min(index).prev() }
    }

    /// Returns the latest membership in the log, whether or not it is committed (R §6).
    pub(crate) fn members(&self) -> &Members {
        &self.memberships.last().expect("the membership at the base is always present").1
    }

    /// Returns the membership at `index`, which must not precede the base.
    pub(crate) fn members_at(&self, index: Index) -> &Members {
        let upto = self.memberships.partition_point(|(at, _)| *at <= index);
        &self.memberships[upto.max(1) - 1].1
    }

    /// Returns whether `node` is a voter at `index` or in any later membership.
    pub(crate) fn is_voter_since(&self, index: Index, node: NodeId) -> bool {
        let upto = self.memberships.partition_point(|(at, _)| *at <= index);
        self.memberships[upto.max(1) - 1..].iter().any(|(_, members)| members.is_voter(node))
    }

    /// Returns the last index to compact so that about `entries` entries and at most `most_bytes`
    /// bytes remain.
    pub(crate) fn compaction_index(&self, entries: u64, most_bytes: u64) -> Index {
        let mut bytes = 0;
        let fits = |(_, size): &&(Index, u64)| {
            bytes += size;
            bytes <= most_bytes
        };
        let first = self.sizes.iter().rev().take_while(fits).last().map(|(first, _)| first.prev());
        let by_count = Index(self.last.index.0.saturating_sub(entries));
        by_count.max(first.unwrap_or(self.last.index))
    }

    /// Returns the index of the last membership change.
    pub(crate) fn last_membership_index(&self) -> Index {
        self.memberships.last().expect("the membership at the base is always present").0
    }

    /// Appends an entry to the end of the log.
    pub(crate) fn append(&mut self, mut disk: Files<'_>, entry: Entry) -> Result<(), DiskError> {
        assert_eq!(entry.id.index, self.last.index.next(), "log indexes must be consecutive");
        if self.needs_reset {
            self.clear_file(&mut disk)?;
            self.needs_reset = false;
        }
        let Entry { id, kind, data } = &entry;
        let index = disk.append(FILE_NAME, id.term.0, kind.to_u8(), data)?;
        assert!(
            index == id.index.0,
            "the disk and the log must agree on the index: {index} {id:?}"
        );
        let taken = self.track_appended(entry, true);
        taken.map_err(|wrong| DiskError::Corrupt(format!("invalid new log entry: {wrong}")))
    }

    /// Updates the in-memory state for an entry added to the end of the log.
    fn track_appended(
        &mut self,
        entry: Entry,
        is_fresh: bool,
    ) -> Result<(), squall_node::WireError> {
        if entry.kind == EntryKind::Members {
            let members = Members::decode(&mut Reader::new(&entry.data))?;
            self.memberships.push((entry.id.index, members));
        }
        if entry.id.term > self.last.term || self.term_starts.is_empty() {
            self.term_starts.push_back(entry.id);
        }
        self.last = entry.id;
        let size = entry_size(&entry) as u64;
        match self.sizes.back_mut() {
            Some((_, bytes)) if *bytes < SIZE_STEP_BYTES => *bytes += size,
            _ => self.sizes.push_back((entry.id.index, size)),
        }
        if is_fresh {
            let is_next = |last: &Entry| last.id.index.next() == entry.id.index;
            assert!(self.cache.back().is_none_or(is_next), "the cache has no gaps");
            self.cache_bytes += entry_size(&entry);
            self.cache.push_back(entry);
            while self.cache_bytes > CACHE_BYTES_MAX && self.cache.len() > 1 {
                self.evict_oldest();
            }
        } else if entry.kind == EntryKind::Command {
            self.last_loaded_command = Some(entry);
        }
        Ok(())
    }

    /// Evicts the cached entries up to `upto`.
    pub(crate) fn evict_up_to(&mut self, upto: Index) {
        while self.cache.front().is_some_and(|entry| entry.id.index <= upto) {
            self.evict_oldest();
        }
    }

    fn evict_oldest(&mut self) {
        self.cache_bytes -= self.cache.pop_front().map_or(0, |old| entry_size(&old));
        assert_eq!(self.cache.is_empty(), self.cache_bytes == 0, "bytes are counted once");
    }

    /// Removes the entries from `index` on. `index` must be after the base.
    pub(crate) fn truncate_from(
        &mut self,
        mut disk: Files<'_>,
        index: Index,
    ) -> Result<(), DiskError> {
        assert!(index <= self.last.index, "only existing entries are truncated");
        disk.truncate_from(FILE_NAME, index.0)?;
        let term = self.term_at(index.prev()).unwrap_or(self.base.term);
        self.last = EntryId { term, index: index.prev() };
        while self.term_starts.back().is_some_and(|first| first.index >= index) {
            self.term_starts.pop_back();
        }
        while self.cache.back().is_some_and(|entry| entry.id.index >= index) {
            let gone = self.cache.pop_back().expect("the cache was just checked to be non-empty");
            self.cache_bytes -= entry_size(&gone);
        }
        self.memberships.retain(|(at, _)| *at < index);
        self.sizes.retain(|(first, _)| *first < index);
        Ok(())
    }

    /// Discards the entries up to `index`, which a durable snapshot must cover.
    pub(crate) fn compact(&mut self, mut disk: Files<'_>, index: Index) -> Result<(), DiskError> {
        let Some(term) = self.term_at(index).filter(|_| index > self.base.index) else {
            return Ok(());
        };
        // Keep the new base on disk, because its record stores its term.
        disk.compact(FILE_NAME, index.prev().0)?;
        assert!(index <= self.last.index, "only existing entries are compacted");
        self.base = EntryId { term, index };
        while self.term_starts.get(1).is_some_and(|next| next.index <= index.next()) {
            self.term_starts.pop_front();
        }
        match self.term_starts.front_mut() {
            Some(_) if self.last.index == index => self.term_starts.clear(),
            Some(first) => first.index = first.index.max(index.next()),
            None => {}
        }
        self.evict_up_to(index);
        while self.sizes.get(1).is_some_and(|(first, _)| *first <= index.next()) {
            self.sizes.pop_front();
        }
        let in_force = self.members_at(index).clone();
        self.memberships.retain(|(at, _)| *at > index);
        self.memberships.insert(0, (index, in_force));
        Ok(())
    }

    /// Reads the entries in `from..=upto`, limited to about `bytes` bytes. Returns at least one
    /// entry unless the range is empty.
    pub(crate) fn read(
        &self,
        mut disk: Files<'_>,
        from: Index,
        upto: Index,
        bytes: usize,
    ) -> Result<Vec<Entry>, DiskError> {
        assert!(from > self.base.index, "compacted entries cannot be read from the log");
        let mut budget = bytes;
        let mut fits = |entry: &Entry| {
            let size = entry_size(entry);
            let fits = entry.id.index == from || size <= budget;
            budget = if fits { budget.saturating_sub(size) } else { 0 };
            fits
        };
        let upto = upto.min(self.last.index);
        if from > upto {
            return Ok(Vec::new());
        }
        if let Some(first) = self.cache.front().filter(|first| first.id.index <= from) {
            let place = |index: Index| usize::try_from(index.0 - first.id.index.0);
            let (from, upto) = (
                place(from).expect("a cache offset fits in usize"),
                place(upto).expect("a cache offset fits in usize"),
            );
            let fitting = self.cache.range(from..=upto).take_while(|entry| fits(entry)).count();
            return Ok(self.cache.range(from..from + fitting).cloned().collect());
        }
        let (mut entries, mut wrong) = (Vec::new(), None);
        disk.read(FILE_NAME, from.0, upto.next().0, |record| match decode_entry(record) {
            Ok(entry) => entries.push(entry),
            Err(error) => wrong = Some(error),
        })?;
        match wrong {
            Some(error) => Err(DiskError::Corrupt(format!("invalid log entry: {error}"))),
            None => {
                let fitting = entries.iter().take_while(|entry| fits(entry)).count();
                entries.truncate(fitting);
                Ok(entries)
            }
        }
    }
}

fn decode_entry(record: Record<'_>) -> Result<Entry, squall_node::WireError> {
    let id = EntryId { term: Term(record.term), index: Index(record.index) };
    Ok(Entry { id, kind: EntryKind::from_u8(record.kind)?, data: Bytes::from(record.payload) })
}

/// Returns the approximate size of an entry in memory or in a message.
fn entry_size(entry: &Entry) -> usize {
    entry.data.len() + 32
}
