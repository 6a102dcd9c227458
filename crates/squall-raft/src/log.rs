//! A member's log, with in-memory metadata and a cache of recent entries.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;

use squall_node::binary::Reader;
use squall_node::{ActorId as NodeId, Bounds, Bytes, DiskError, Files, Record};

use crate::entry::{Entry, EntryId, Index, Kind, Term};
use crate::members::Members;
use crate::snapshot::Meta;

/// The name of the log on disk.
pub(crate) const FILE: &str = "raft";
/// Size limit for the cache of recent entries, which are about to be replicated or applied. Older
/// entries are read from disk.
const RECENT_BYTES_MAX: usize = 4 << 20;
/// Granularity at which the size of the log is tracked.
const STRETCH_BYTES: u64 = 1 << 20;

/// A member's log entries.
///
/// - Indexes are consecutive from `base.index + 1` to `last.index`; terms never decrease.
/// - `base` is the last compacted entry, and is covered by a snapshot.
/// - `terms` holds the first entry of each term after `base`.
/// - `recent` ends with the last entry.
/// - `sizes` holds the first index and the size of each run of about [`STRETCH_BYTES`].
/// - `members` holds the membership at `base`, followed by each later change.
#[derive(Clone, Debug)]
pub(crate) struct Log {
    base: EntryId,
    last: EntryId,
    terms: VecDeque<EntryId>,
    recent: VecDeque<Entry>,
    recent_bytes: usize,
    sizes: VecDeque<(Index, u64)>,
    members: Vec<(Index, Members)>,
    /// Whether the disk was too full for [`Log::replace`] and still holds the old entries. The
    /// in-memory log is then empty, and a restart detects that they do not match the snapshot.
    is_unreplaced: bool,
    /// The last command that was read from disk when the log was opened.
    pub(crate) last_loaded_command: Option<Entry>,
}

impl Log {
    /// Loads the log from disk, given the current durable snapshot.
    pub(crate) fn open(mut disk: Files<'_>, snapshot: &Meta) -> Result<Self, DiskError> {
        let Bounds { first, next } = disk.bounds(FILE)?;
        let mut log = Self::behind(snapshot);
        if Index(first) > snapshot.last.index.next() {
            let (from, upto) = (snapshot.last.index.0, first);
            let what =
                format!("the log starts at index {upto}, but the snapshot ends at index {from}");
            return Err(DiskError::Corrupt(what));
        }
        // Unless the base's term is already known, take it from the first remaining record.
        let mut found = match Index(first) {
            Index(1) => Some(Self::behind(&Meta::default())),
            first if first == snapshot.last.index.next() => Some(log.clone()),
            _ => None,
        };
        let mut error = None;
        let mut from = first;
        while from < next {
            from = disk.read(FILE, from, next, |record| {
                let entry = entry_of(record);
                match (&mut found, entry) {
                    (Some(found), Ok(entry)) => {
                        error = found.take_in(entry, false).err().or(error.take());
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
                found.members.retain(|(at, _)| *at > snapshot.last.index);
                found.members.insert(0, (snapshot.last.index, snapshot.members.clone()));
                log = found;
            }
            None => log.replace(&mut disk)?,
        }
        Ok(log)
    }

    /// Returns an empty log that starts after `snapshot`.
    pub(crate) fn behind(snapshot: &Meta) -> Self {
        Self {
            base: snapshot.last,
            last: snapshot.last,
            terms: VecDeque::new(),
            recent: VecDeque::new(),
            recent_bytes: 0,
            sizes: VecDeque::new(),
            members: [(snapshot.last.index, snapshot.members.clone())].into(),
            is_unreplaced: false,
            last_loaded_command: None,
        }
    }

    /// Discards the entire on-disk log and restarts it after the base. If the disk is full, this is
    /// deferred until the next append.
    pub(crate) fn replace(&mut self, disk: &mut Files<'_>) -> Result<(), DiskError> {
        let outcome = self.clear(disk);
        self.is_unreplaced = outcome == Err(DiskError::Full);
        if self.is_unreplaced { Ok(()) } else { outcome }
    }

    fn clear(&self, disk: &mut Files<'_>) -> Result<(), DiskError> {
        let Bounds { first, next } = disk.bounds(FILE)?;
        if first < next {
            disk.truncate_from(FILE, first)?;
        }
        disk.compact(FILE, self.base.index.0).map(drop)
    }

    /// Returns the last entry, which is the base if the log is empty.
    pub(crate) const fn last(&self) -> EntryId {
        self.last
    }

    /// Returns the last compacted entry.
    pub(crate) const fn base(&self) -> EntryId {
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
        let run = self.terms.partition_point(|first| first.index <= index);
        Some(self.terms[run - 1].term)
    }

    /// Returns the first index of the term that contains `index`.
    pub(crate) fn first_of_term_at(&self, index: Index) -> Index {
        let run = self.terms.partition_point(|first| first.index <= index);
        run.checked_sub(1).map_or(self.base.index, |run| self.terms[run].index)
    }

    /// Returns the last entry before `index` whose term is at most `term`, or else the base.
    pub(crate) fn last_upto_term(&self, term: Term, index: Index) -> EntryId {
        let runs = self.terms.partition_point(|first| first.index < index && first.term <= term);
        let Some(run) = runs.checked_sub(1) else { return self.base };
        let next = self.terms.get(runs).map_or(self.last.index.next(), |after| after.index);
        EntryId { term: self.terms[run].term, index: next.min(index).before() }
    }

    /// Returns the latest membership in the log, whether or not it is committed (R §6).
    pub(crate) fn members(&self) -> &Members {
        &self.members.last().expect("the membership at the base is always present").1
    }

    /// Returns the membership at `index`, which must not precede the base.
    pub(crate) fn members_at(&self, index: Index) -> &Members {
        let upto = self.members.partition_point(|(at, _)| *at <= index);
        &self.members[upto.max(1) - 1].1
    }

    /// Returns whether `node` is a voter at `index` or in any later membership.
    pub(crate) fn has_vote_since(&self, index: Index, node: NodeId) -> bool {
        let upto = self.members.partition_point(|(at, _)| *at <= index);
        self.members[upto.max(1) - 1..].iter().any(|(_, members)| members.is_voter(node))
    }

    /// Returns the last index to compact so that about `entries` entries and at most `most_bytes`
    /// bytes remain.
    pub(crate) fn upto_but(&self, entries: u64, most_bytes: u64) -> Index {
        let mut bytes = 0;
        let fits = |(_, size): &&(Index, u64)| {
            bytes += size;
            bytes <= most_bytes
        };
        let first =
            self.sizes.iter().rev().take_while(fits).last().map(|(first, _)| first.before());
        let by_count = Index(self.last.index.0.saturating_sub(entries));
        by_count.max(first.unwrap_or(self.last.index))
    }

    /// Returns the index of the last membership change.
    pub(crate) fn members_since(&self) -> Index {
        self.members.last().expect("the membership at the base is always present").0
    }

    /// Appends an entry to the end of the log.
    pub(crate) fn append(&mut self, mut disk: Files<'_>, entry: Entry) -> Result<(), DiskError> {
        debug_assert_eq!(entry.id.index, self.last.index.next(), "log indexes must be consecutive");
        if self.is_unreplaced {
            self.clear(&mut disk)?;
            self.is_unreplaced = false;
        }
        let Entry { id, kind, data } = &entry;
        let index = disk.append(FILE, id.term.0, kind.number(), data)?;
        assert!(
            index == id.index.0,
            "the disk and the log must agree on the index: {index} {id:?}"
        );
        let taken = self.take_in(entry, true);
        taken.map_err(|wrong| DiskError::Corrupt(format!("invalid new log entry: {wrong}")))
    }

    /// Updates the in-memory state for an entry added to the end of the log.
    fn take_in(&mut self, entry: Entry, is_fresh: bool) -> Result<(), squall_node::WireError> {
        if entry.kind == Kind::Members {
            let members = Members::decode(&mut Reader::new(&entry.data))?;
            self.members.push((entry.id.index, members));
        }
        if entry.id.term > self.last.term || self.terms.is_empty() {
            self.terms.push_back(entry.id);
        }
        self.last = entry.id;
        let size = size_of(&entry) as u64;
        match self.sizes.back_mut() {
            Some((_, bytes)) if *bytes < STRETCH_BYTES => *bytes += size,
            _ => self.sizes.push_back((entry.id.index, size)),
        }
        if is_fresh {
            self.recent_bytes += size_of(&entry);
            self.recent.push_back(entry);
            while self.recent_bytes > RECENT_BYTES_MAX && self.recent.len() > 1 {
                self.release_oldest();
            }
        } else if entry.kind == Kind::Command {
            self.last_loaded_command = Some(entry);
        }
        Ok(())
    }

    /// Evicts the cached entries up to `upto`.
    pub(crate) fn release(&mut self, upto: Index) {
        while self.recent.front().is_some_and(|entry| entry.id.index <= upto) {
            self.release_oldest();
        }
    }

    fn release_oldest(&mut self) {
        self.recent_bytes -= self.recent.pop_front().map_or(0, |old| size_of(&old));
    }

    /// Removes the entries from `index` on. `index` must be after the base.
    pub(crate) fn truncate_from(
        &mut self,
        mut disk: Files<'_>,
        index: Index,
    ) -> Result<(), DiskError> {
        disk.truncate_from(FILE, index.0)?;
        let term = self.term_at(index.before()).unwrap_or(self.base.term);
        self.last = EntryId { term, index: index.before() };
        while self.terms.back().is_some_and(|first| first.index >= index) {
            self.terms.pop_back();
        }
        while self.recent.back().is_some_and(|entry| entry.id.index >= index) {
            let gone = self.recent.pop_back().expect("the cache was just checked to be non-empty");
            self.recent_bytes -= size_of(&gone);
        }
        self.members.retain(|(at, _)| *at < index);
        self.sizes.retain(|(first, _)| *first < index);
        Ok(())
    }

    /// Discards the entries up to `index`, which a durable snapshot must cover.
    pub(crate) fn compact(&mut self, mut disk: Files<'_>, index: Index) -> Result<(), DiskError> {
        let Some(term) = self.term_at(index).filter(|_| index > self.base.index) else {
            return Ok(());
        };
        // Keep the new base on disk, because its record stores its term.
        disk.compact(FILE, index.before().0)?;
        self.base = EntryId { term, index };
        while self.terms.get(1).is_some_and(|next| next.index <= index.next()) {
            self.terms.pop_front();
        }
        match self.terms.front_mut() {
            Some(_) if self.last.index == index => self.terms.clear(),
            Some(first) => first.index = first.index.max(index.next()),
            None => {}
        }
        self.release(index);
        while self.sizes.get(1).is_some_and(|(first, _)| *first <= index.next()) {
            self.sizes.pop_front();
        }
        let in_force = self.members_at(index).clone();
        self.members.retain(|(at, _)| *at > index);
        self.members.insert(0, (index, in_force));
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
        debug_assert!(from > self.base.index, "compacted entries cannot be read from the log");
        let mut budget = bytes;
        let mut fits = |entry: &Entry| {
            let size = size_of(entry);
            let fits = entry.id.index == from || size <= budget;
            budget = if fits { budget.saturating_sub(size) } else { 0 };
            fits
        };
        let upto = upto.min(self.last.index);
        if from > upto {
            return Ok(Vec::new());
        }
        if let Some(first) = self.recent.front().filter(|first| first.id.index <= from) {
            let place = |index: Index| usize::try_from(index.0 - first.id.index.0);
            let (from, upto) = (
                place(from).expect("a cache offset fits in usize"),
                place(upto).expect("a cache offset fits in usize"),
            );
            let fitting = self.recent.range(from..=upto).take_while(|entry| fits(entry)).count();
            return Ok(self.recent.range(from..from + fitting).cloned().collect());
        }
        let (mut entries, mut wrong) = (Vec::new(), None);
        disk.read(FILE, from.0, upto.next().0, |record| match entry_of(record) {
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

fn entry_of(record: Record<'_>) -> Result<Entry, squall_node::WireError> {
    let id = EntryId { term: Term(record.term), index: Index(record.index) };
    Ok(Entry { id, kind: Kind::of(record.kind)?, data: Bytes::from(record.payload) })
}

/// Returns the approximate size of an entry in memory or in a message.
fn size_of(entry: &Entry) -> usize {
    entry.data.len() + 32
}
