//! The disk of a node: cells and logs on a device.

use squall_collections::SortedMap;
use squall_node::{Bounds, Disk, DiskError, READ_BYTES_MAX, Record, draw_key, hash_text, mix};

use crate::cell::Cell;
use crate::device::{Device, SyncMark};
use crate::log::Log;
use crate::{DiskFault, MemoryDevice};

/// Maximum size of a cell's value. A larger one is refused with [`DiskError::Full`].
pub const CELL_BYTES_MAX: usize = READ_BYTES_MAX;
/// The cell that counts the process's incarnations.
const INCARNATION_CELL: &str = "incarnation";
/// The cell that records how far each log and each other cell is known to be durable.
const MARKS_CELL: &str = "marks";
/// Maximum size of a record's payload. A larger one is refused with [`DiskError::Full`].
pub const PAYLOAD_BYTES_MAX: usize = 64 << 20;
/// A log starts a new segment once the current one reaches this size. A log that has many segments
/// uses a multiple of it.
pub const SEGMENT_BYTES_MAX: u64 = 8 << 20;
/// A disk is nearly full once this much is left beyond the headroom of its logs.
const NEARLY_FULL_BYTES: u64 = crate::space::SPARE_BYTES + (1 << 20);

/// The cells and logs of a node, on a device.
///
/// - Each cell or log is loaded on first use, and then cached.
/// - At most one sync is in progress at a time.
/// - `is_settled` means that the writes of earlier incarnations are durable. After a start on a
///   dirty device, it is false until the first sync ends.
/// - Until then, if the device may return lost data, everything that is loaded and not known to be
///   durable is rewritten.
/// - Once a sync has failed, all later syncs in this incarnation fail.
#[derive(Clone, Debug)]
pub struct Store<D> {
    device: D,
    cells: FileTable<Cell>,
    logs: FileTable<Log>,
    is_settled: bool,
    syncing: Option<PendingSync>,
    /// The error that all further syncs return.
    failure: Option<DiskError>,
    is_damaged: bool,
    /// The durability marks from [`MARKS_CELL`] and from the last sync's hint. `None` until they
    /// are loaded.
    marks: Option<SortedMap<String, u64>>,
    /// See [`Store::ignore_checksums`].
    ignores_checksums: bool,
    /// See [`Store::salvage_logs`].
    salvages_logs: bool,
    /// The arguments of [`Disk::set_headroom`], and their sum.
    headroom: (SortedMap<String, u64>, u64),
    scratch: Vec<u8>,
}

/// A sync in progress, with the position up to which it covers each cell and log.
#[derive(Clone, Debug)]
struct PendingSync {
    mark: SyncMark,
    cells: Vec<(usize, u64)>,
    logs: Vec<(usize, u64)>,
}

impl<D: Device> Store<D> {
    /// Creates a store on a device, which may be empty or hold data from an earlier incarnation.
    #[must_use]
    pub fn new(device: D) -> Self {
        Self {
            is_settled: !device.is_dirty(),
            device,
            cells: FileTable::default(),
            logs: FileTable::default(),
            syncing: None,
            failure: None,
            is_damaged: false,
            marks: None,
            ignores_checksums: false,
            salvages_logs: false,
            headroom: (SortedMap::new(), 0),
            scratch: Vec::new(),
        }
    }

    /// Simulates a process restart: all cached state is dropped, and any sync in progress is
    /// abandoned.
    pub fn restart(&mut self) {
        self.device.restart();
        self.is_settled = !self.device.is_dirty();
        self.cells = FileTable::default();
        self.logs = FileTable::default();
        self.syncing = None;
        self.failure = None;
        self.marks = None;
    }

    /// Makes logs skip checksum verification after the next restart. Used by tests that show why
    /// checksums are needed.
    pub fn ignore_checksums(&mut self) {
        self.ignores_checksums = true;
    }

    /// Makes each log that is loaded from now on end before its first damaged record, instead of
    /// failing. This loses acknowledged writes, so it is only for rescuing what is left.
    pub const fn salvage_logs(&mut self, is_enabled: bool) {
        self.salvages_logs = is_enabled;
    }

    /// Returns whether an access in this incarnation has found corrupt data.
    #[must_use]
    pub const fn is_damaged(&self) -> bool {
        self.is_damaged
    }

    /// Returns the underlying device.
    #[must_use]
    pub fn device(&self) -> &D {
        &self.device
    }

    /// Returns the underlying device. Call [`Store::restart`] after changing its contents.
    pub fn device_mut(&mut self) -> &mut D {
        &mut self.device
    }

    /// Begins a sync of everything written so far. The first sync of an incarnation also covers the
    /// writes of earlier ones.
    ///
    /// # Panics
    /// Panics if a sync is already in progress.
    pub fn begin_sync(&mut self) -> SyncMark {
        assert!(self.syncing.is_none(), "a sync is already in progress");
        if self.device.may_show_lost() && self.failure.is_none() {
            self.failure = self.load_all().err();
        }
        let (cells, logs) = (self.cells.begin_sync(), self.logs.begin_sync());
        let mark = self.device.begin_sync();
        self.syncing = Some(PendingSync { mark, cells, logs });
        mark
    }

    /// Ends the current sync, which makes all writes before its start durable.
    ///
    /// # Errors
    /// Returns [`DiskError::Failed`] if the writes may not be durable. The node must then stop.
    ///
    /// # Panics
    /// Panics if `mark` does not belong to the sync in progress.
    pub fn end_sync(&mut self, mark: SyncMark) -> Result<(), DiskError> {
        self.end_sync_without_hint(mark)?;
        self.write_durability_hint();
        Ok(())
    }

    /// Like [`Store::end_sync`], but does not write the hint for the next incarnation. The caller
    /// can respond to waiting clients first, and then call [`Store::write_durability_hint`].
    ///
    /// # Errors
    /// See [`Store::end_sync`].
    ///
    /// # Panics
    /// See [`Store::end_sync`].
    pub fn end_sync_without_hint(&mut self, mark: SyncMark) -> Result<(), DiskError> {
        let syncing = self.syncing.take().filter(|syncing| syncing.mark == mark);
        let syncing = syncing.expect("the mark belongs to the sync in progress");
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        self.device.end_sync(mark).inspect_err(|_| {
            self.failure = Some(DiskError::Failed("an earlier sync failed".to_owned()));
        })?;
        self.is_settled = true;
        self.cells.end_sync(&mut self.device, syncing.cells)?;
        self.logs.end_sync(&mut self.device, syncing.logs)
    }

    /// Writes a hint that tells the next incarnation how far each log is durable. Without it,
    /// recovery falls back on an older hint.
    pub fn write_durability_hint(&mut self) {
        // Keep the previous hint until a log has been opened in this incarnation.
        let logs = &self.logs;
        if !logs.entries.is_empty() {
            self.device.leave(&|| format_marks(logs.durable_positions(), Log::SUFFIX));
        }
    }

    /// Makes everything written so far durable.
    ///
    /// # Errors
    /// See [`Store::end_sync`].
    ///
    /// # Panics
    /// Panics if a sync is already in progress.
    pub fn sync(&mut self) -> Result<(), DiskError> {
        let mark = self.begin_sync();
        self.end_sync(mark)
    }

    /// Assigns the next incarnation number, starting at 0. The number is durable before it is
    /// returned, so it is never reused.
    ///
    /// # Errors
    /// Fails on an I/O error or corruption.
    ///
    /// # Panics
    /// Panics if a sync is already in progress.
    pub fn next_incarnation(&mut self) -> Result<u32, DiskError> {
        let last = self.get(INCARNATION_CELL)?.and_then(|value| value.try_into().ok());
        let this = last.map_or(0, |last| u32::from_le_bytes(last).saturating_add(1));
        self.put(INCARNATION_CELL, &this.to_le_bytes())?;
        self.sync()?;
        Ok(this)
    }

    /// Records how far each cell and log is known to be durable. Call this when idle.
    ///
    /// A log cannot prove that its own last records were durable, so these marks are needed to
    /// distinguish a truncated or deleted file from the result of a power loss. Later records are
    /// covered by the hint that each sync leaves, which a power loss may discard.
    ///
    /// # Errors
    /// See [`Disk::put`].
    pub fn persist_durability_marks(&mut self) -> Result<(), DiskError> {
        let marks = format_marks(self.cells.durable_positions(), Cell::SUFFIX)
            + &format_marks(self.logs.durable_positions(), Log::SUFFIX);
        self.put(MARKS_CELL, marks.as_bytes())
    }

    /// Loads all cells and logs, which rewrites any data that may have been lost. Corruption is
    /// left to be reported on first use.
    fn load_all(&mut self) -> Result<(), DiskError> {
        let is_damaged = self.is_damaged;
        for file in self.device.names()? {
            let Some((name, _)) = file.split_once('.').filter(|(name, _)| is_valid_name(name))
            else {
                continue;
            };
            let loaded = match &file {
                it if it.ends_with(Cell::SUFFIX) => self.open_cell(name).map(drop),
                it if it.ends_with(Log::SUFFIX) => self.open_log(name).map(drop),
                _ => Ok(()),
            };
            loaded
                .or_else(|error| if is_corruption_error(&error) { Ok(()) } else { Err(error) })?;
        }
        self.is_damaged = is_damaged;
        Ok(())
    }

    /// Returns how far a file is known to have been durable. `name` excludes the epoch or size
    /// class.
    fn durability_mark(&mut self, name: &str) -> Result<u64, DiskError> {
        if self.marks.is_none() {
            let cell = Cell::load(&mut self.device, MARKS_CELL, TrustLevel::default())?.value;
            let text = String::from_utf8(cell.unwrap_or_default()).unwrap_or_default();
            let text = text + &self.device.left().unwrap_or_default();
            let lines = text.lines().filter_map(|line| line.split_once(' '));
            let mut marks = SortedMap::new();
            for (name, upto) in
                lines.filter_map(|(name, upto)| Some((name, upto.parse::<u64>().ok()?)))
            {
                let mark = marks.entry(name.to_owned()).or_default();
                *mark = upto.max(*mark);
            }
            self.marks = Some(marks);
        }
        Ok(self.marks.iter().flatten().find(|(it, _)| *it == name).map_or(0, |(_, upto)| *upto))
    }

    /// Returns how far to trust the contents of a file that was durable up to `mark`.
    fn trust_level(&self, mark: u64) -> TrustLevel {
        let durable = (!self.is_settled && self.device.may_show_lost()).then_some(mark);
        let (is_settled, accepts_loss) = (self.is_settled, self.salvages_logs);
        TrustLevel { is_settled, trusted_upto: durable, accepts_loss }
    }

    /// Opens a cell for modification, loading it if necessary.
    fn open_cell(&mut self, name: &str) -> Result<OpenEntry<'_, Cell, D>, DiskError> {
        let mark = match self.cells.indices.contains_key(name) || name == MARKS_CELL {
            true => 0,
            false => self.durability_mark(&format!("{name}{}", Cell::SUFFIX))?,
        };
        let trust = self.trust_level(mark);
        let Self { device, is_settled, .. } = self;
        let load = || Cell::load(device, name, trust)?.require_generation(mark);
        let at = self.cells.get_or_load_index(name, *is_settled, load);
        let at = at.inspect_err(|error| self.is_damaged |= is_corruption_error(error))?;
        Ok(OpenEntry { entry: &mut self.cells.entries[at], device, scratch: &mut self.scratch })
    }

    /// Opens a log for modification, loading it if necessary.
    fn open_log(&mut self, name: &str) -> Result<OpenEntry<'_, Log, D>, DiskError> {
        if let Some(&at) = self.logs.indices.get(name) {
            let Self { logs, device, scratch, .. } = self;
            return Ok(OpenEntry { entry: &mut logs.entries[at], device, scratch });
        }

        let mark = match self.salvages_logs {
            true => 0,
            false => self.durability_mark(&format!("{name}{}", Log::SUFFIX))?,
        };
        let trust = self.trust_level(mark);
        let Self { device, is_settled, ignores_checksums, .. } = self;
        let load = || Log::load(device, name, trust, *ignores_checksums)?.require_sequence(mark);
        let at = self.logs.get_or_load_index(name, *is_settled, load);
        let at = at.inspect_err(|error| self.is_damaged |= is_corruption_error(error))?;
        Ok(OpenEntry { entry: &mut self.logs.entries[at], device, scratch: &mut self.scratch })
    }
}

impl Store<MemoryDevice> {
    /// Simulates a power loss and a restart; see [`MemoryDevice::power_loss`].
    pub fn power_loss(&mut self, key: u64) {
        self.device.power_loss(key);
        self.restart();
    }

    /// Injects a fault that lasts until [`Store::heal`]. Returns `false` if there was no data to
    /// corrupt. Only data covered by a durability mark is corrupted, since other damage is
    /// indistinguishable from a torn tail.
    pub fn inject_fault(&mut self, fault: DiskFault, key: u64) -> bool {
        if !fault.is_corruption() {
            return self.device.inject_fault(fault, key);
        }
        let whole = Self::new(self.device.clone_durable());
        let contents = whole.clone().content_hash();
        let keys = (0..DAMAGE_ATTEMPTS_MAX).map(|nth| draw_key(key, DOMAIN_DAMAGE, 0, nth));
        let is_noticed = |key: &u64| {
            let mut damaged = whole.clone();
            damaged.device.inject_fault(fault, *key) && {
                let found = damaged.content_hash();
                found.is_err() || found == contents
            }
        };
        keys.into_iter().find(is_noticed).is_some_and(|key| self.device.inject_fault(fault, key))
    }

    /// Ends all disk faults.
    pub fn heal(&mut self) {
        self.device.heal();
    }

    /// Returns a hash of all cells and logs.
    fn content_hash(&mut self) -> Result<u64, DiskError> {
        let mut sum = 0;
        let mut add = |text: &str, bytes: &[u8]| {
            sum = mix(sum ^ u64::from(crc32c::crc32c(bytes)) ^ hash_text(text));
        };
        for file in self.device.names()? {
            let Some((name, _)) = file.split_once('.') else { continue };
            if file.ends_with(Cell::SUFFIX) {
                add(name, &self.get(name)?.unwrap_or_default());
            } else if file.ends_with(Log::SUFFIX) {
                let Bounds { first, next } = self.bounds(name)?;
                let mut from = first;
                while from < next {
                    from = self.read(name, from, next, &mut |it| add(name, it.payload))?;
                }
                add(name, &next.to_le_bytes());
            }
        }
        Ok(sum)
    }
}

/// Maximum number of attempts to find a location where corruption is detectable.
const DAMAGE_ATTEMPTS_MAX: u64 = 16;
const DOMAIN_DAMAGE: u64 = 0x6461_6d61_6765_0001;

impl<D: Device> Disk for Store<D> {
    fn put(&mut self, cell: &str, value: &[u8]) -> Result<(), DiskError> {
        let OpenEntry { entry, device, scratch } = self.open_cell(cell)?;
        entry.is_dirty = true;
        entry.file.put(device, value, scratch)
    }

    fn get(&mut self, cell: &str) -> Result<Option<Vec<u8>>, DiskError> {
        Ok(self.open_cell(cell)?.entry.file.value.clone())
    }

    fn append(&mut self, log: &str, term: u64, kind: u8, payload: &[u8]) -> Result<u64, DiskError> {
        let OpenEntry { entry, device, scratch } = self.open_log(log)?;
        entry.is_dirty = true;
        entry.file.append(device, (term, kind), payload, scratch)
    }

    fn truncate_from(&mut self, log: &str, index: u64) -> Result<(), DiskError> {
        let OpenEntry { entry, device, scratch } = self.open_log(log)?;
        entry.is_dirty = true;
        entry.file.truncate_from(device, index, scratch)
    }

    fn compact(&mut self, log: &str, index: u64) -> Result<(), DiskError> {
        let OpenEntry { entry, device, scratch } = self.open_log(log)?;
        entry.is_dirty = true;
        entry.file.compact(device, index, scratch)
    }

    fn bounds(&mut self, log: &str) -> Result<Bounds, DiskError> {
        Ok(self.open_log(log)?.entry.file.bounds())
    }

    fn read(
        &mut self,
        log: &str,
        from: u64,
        upto: u64,
        sink: &mut dyn FnMut(Record<'_>),
    ) -> Result<u64, DiskError> {
        let OpenEntry { entry, device, scratch } = self.open_log(log)?;
        let read = entry.file.read(device, (from, upto), sink, scratch);
        read.inspect_err(|error| self.is_damaged |= is_corruption_error(error))
    }

    fn is_dirty(&self) -> bool {
        self.device.is_dirty()
    }

    fn is_nearly_full(&mut self) -> bool {
        self.device.is_nearly_full()
            || self.headroom.1 > 0 && self.free_bytes().is_some_and(|it| it < NEARLY_FULL_BYTES)
    }

    fn set_headroom(&mut self, log: &str, bytes: u64) {
        let (by_log, total) = &mut self.headroom;
        by_log.insert(log.to_owned(), bytes);
        *total = by_log.values().sum();
    }

    fn free_bytes(&mut self) -> Option<u64> {
        self.device.free_bytes(self.headroom.1)
    }

    fn prepare_compaction(&mut self, log: &str) {
        if let Some(&at) = self.logs.indices.get(log) {
            self.logs.entries[at].file.end_segment();
        }
    }
}

/// Formats durability marks, one file per line.
fn format_marks<'n>(durable: impl Iterator<Item = (&'n str, u64)>, suffix: &str) -> String {
    const LINE_BYTES: usize = 32;

    // Every sync formats the marks, so the text is allocated once.
    let mut text = String::with_capacity(durable.size_hint().0 * LINE_BYTES);
    let mut digits = itoa::Buffer::new();
    for (name, upto) in durable {
        text.extend([name, suffix, " ", digits.format(upto), "\n"]);
    }
    text
}

const fn is_corruption_error(error: &DiskError) -> bool {
    matches!(error, DiskError::Corrupt(_))
}

/// Returns whether `name` is a valid name for a cell or log.
pub(crate) fn is_valid_name(name: &str) -> bool {
    let is_valid = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
    !name.is_empty() && name.bytes().all(is_valid)
}

/// How far the data read from a device can be trusted.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TrustLevel {
    /// Whether everything on the device has been synced.
    pub(crate) is_settled: bool,
    /// Data after this position may be readable without being on disk, and must be rewritten.
    /// `None` if all readable data is on disk or waiting for a sync.
    pub(crate) trusted_upto: Option<u64>,
    /// See [`Store::salvage_logs`].
    pub(crate) accepts_loss: bool,
}

/// A cell or log that tracks which of its writes are durable.
pub(crate) trait Syncable {
    /// Records the start of a sync, and returns the last position that it covers.
    fn begin_sync(&mut self) -> u64;

    /// Returns the last durable position.
    fn durable_position(&self) -> u64;

    /// Records that the sync covering `upto` has ended.
    fn end_sync<D: Device>(&mut self, device: &mut D, upto: u64) -> Result<(), DiskError>;
}

/// The cells or logs loaded in this incarnation.
#[derive(Clone, Debug)]
struct FileTable<T> {
    indices: SortedMap<String, usize>,
    entries: Vec<TableEntry<T>>,
}

/// A cell or log, and whether the next sync must update it.
#[derive(Clone, Debug)]
struct TableEntry<T> {
    file: T,
    is_dirty: bool,
}

/// A cell or log, with the device and buffer needed to modify it.
struct OpenEntry<'s, T, D> {
    entry: &'s mut TableEntry<T>,
    device: &'s mut D,
    scratch: &'s mut Vec<u8>,
}

impl<T: Syncable> FileTable<T> {
    /// Returns the name and last durable position of each part.
    fn durable_positions(&self) -> impl Iterator<Item = (&str, u64)> {
        self.indices
            .iter()
            .map(|(name, &at)| (name.as_str(), self.entries[at].file.durable_position()))
    }

    fn get_or_load_index(
        &mut self,
        name: &str,
        is_settled: bool,
        load: impl FnOnce() -> Result<T, DiskError>,
    ) -> Result<usize, DiskError> {
        if let Some(&at) = self.indices.get(name) {
            return Ok(at);
        }
        assert!(is_valid_name(name), "a name must consist of [a-z0-9-]: {name:?}");
        // Until the store is settled, the next sync must update this part even if it is not
        // written.
        self.entries.push(TableEntry { file: load()?, is_dirty: !is_settled });
        self.indices.insert(name.to_owned(), self.entries.len() - 1);
        Ok(self.entries.len() - 1)
    }

    fn begin_sync(&mut self) -> Vec<(usize, u64)> {
        let parts = self.entries.iter_mut().enumerate();
        let dirty = parts.filter(|(_, part)| part.is_dirty);
        dirty
            .map(|(at, part)| {
                part.is_dirty = false;
                (at, part.file.begin_sync())
            })
            .collect()
    }

    fn end_sync<D: Device>(
        &mut self,
        device: &mut D,
        covered: Vec<(usize, u64)>,
    ) -> Result<(), DiskError> {
        covered.into_iter().try_for_each(|(at, upto)| self.entries[at].file.end_sync(device, upto))
    }
}

impl<T> Default for FileTable<T> {
    fn default() -> Self {
        Self { indices: SortedMap::new(), entries: Vec::new() }
    }
}

/// Returns the checksum of a cell's or log's name, which is stored in all of its headers.
pub(crate) fn name_checksum(name: &str) -> u32 {
    crc32c::crc32c(name.as_bytes())
}
