//! An in-memory disk that can simulate power loss.

mod fault;
mod power_loss;

use squall_collections::SortedMap;
use squall_node::DiskError;

pub use self::fault::DiskFault;
use self::fault::Faults;
use self::power_loss::SurvivingChanges;
use crate::device::{Device, FileId, SECTOR_BYTES, SyncMark};

/// An in-memory disk: a durable image, and the ordered list of changes made since.
///
/// - `pending` holds the changes that no finished sync has covered, in order. `issued_count` counts
///   all changes ever made, so `issued_count - pending.len()` of them are applied.
/// - `used` is the sum of the visible lengths of the files that have a name.
/// - Changes covered by a failed sync are visible but no longer pending. They are lost at the next
///   restart or, if `has_page_cache` is set, at the next power loss.
#[derive(Clone, Debug, Default)]
pub struct MemoryDevice {
    files: Vec<FileImage>,
    names: SortedMap<String, FileId>,
    durable_names: SortedMap<String, FileId>,
    pending: Vec<Change>,
    /// The concatenated bytes of the pending writes.
    pending_data: Vec<u8>,
    issued_count: u64,
    used: u64,
    capacity: Option<u64>,
    /// The active faults.
    faults: Faults,
    /// See [`MemoryDevice::enable_page_cache`].
    has_page_cache: bool,
    /// Whether the process has restarted and no sync has succeeded since.
    is_inherited: bool,
}

#[derive(Clone, Debug, Default)]
struct FileImage {
    name: String,
    visible: Vec<u8>,
    durable: Vec<u8>,
}

#[derive(Clone, Copy, Debug)]
struct Change {
    file: FileId,
    kind: ChangeKind,
}

#[derive(Clone, Copy, Debug)]
enum ChangeKind {
    Create,
    Remove,
    /// A write of `length` bytes from `start` in the arena. It never crosses a sector boundary.
    Write {
        offset: u64,
        start: usize,
        length: usize,
    },
}

impl MemoryDevice {
    /// Creates an empty disk of unlimited size.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty disk with a capacity of `bytes`.
    #[must_use]
    pub fn with_capacity(bytes: u64) -> Self {
        Self { capacity: Some(bytes), ..Self::default() }
    }

    /// Keeps data lost by a failed sync readable across restarts until the next power loss, as the
    /// Linux page cache does.
    pub fn enable_page_cache(&mut self) {
        self.has_page_cache = true;
    }

    /// Drops the changes that a failed sync covered, which the cache had treated as written.
    fn discard_unsynced(&mut self) {
        if self.has_page_cache || !std::mem::take(&mut self.faults.has_failed) {
            return;
        }
        self.names.clone_from(&self.durable_names);
        for file in &mut self.files {
            file.visible.clone_from(&file.durable);
        }
        for Change { file, kind } in &self.pending {
            let image = &mut self.files[file.index()];
            match *kind {
                ChangeKind::Create => drop(self.names.insert(image.name.clone(), *file)),
                ChangeKind::Remove => drop(self.names.remove(&image.name)),
                ChangeKind::Write { offset, start, length } => {
                    write_to_image(
                        &mut image.visible,
                        offset,
                        &self.pending_data[start..start + length],
                    );
                }
            }
        }
        self.recompute_used_bytes();
    }

    /// Simulates a power loss. A random subset of each file's unsynced changes survives, and the
    /// last surviving write may be torn at a multiple of 512 bytes. The result depends only on
    /// `key` and the disk's contents.
    pub fn power_loss(&mut self, key: u64) {
        let pending = std::mem::take(&mut self.pending);
        let arena = std::mem::take(&mut self.pending_data);
        let mut survivors = SurvivingChanges::new(key, self);
        for change in &pending {
            survivors.sample_survival(change);
        }
        for (at, change) in pending.iter().enumerate() {
            if let Some(change) = survivors.surviving_part(at, change) {
                self.apply(change, &arena);
            }
        }
        self.names.clone_from(&self.durable_names);
        let named: Vec<bool> = self.durable_name_mask();
        for (file, is_named) in self.files.iter_mut().zip(named) {
            if !is_named {
                file.durable = Vec::new();
            }
            file.visible.clone_from(&file.durable);
        }
        self.faults.has_failed = false;
        self.recompute_used_bytes();
    }

    fn recompute_used_bytes(&mut self) {
        self.used = self.names.values().map(|&file| self.file_len(file)).sum();
    }

    fn file_len(&self, file: FileId) -> u64 {
        self.files[file.index()].visible.len() as u64
    }

    /// Returns the total size of all files.
    #[must_use]
    pub fn used_bytes(&self) -> u64 {
        self.used
    }

    /// Returns the number of unsynced bytes.
    #[must_use]
    pub fn pending_bytes(&self) -> usize {
        self.pending_data.len()
    }

    /// Silently overwrites durable bytes, to simulate bit rot. Does nothing if the file does not
    /// exist.
    pub fn damage(&mut self, name: &str, offset: usize, bytes: &[u8]) {
        let Some(&file) = self.names.get(name) else { return };
        let image = &mut self.files[file.index()];
        for part in [&mut image.visible, &mut image.durable] {
            let end = (offset + bytes.len()).min(part.len());
            if let Some(hit) = part.get_mut(offset..end) {
                hit.copy_from_slice(&bytes[..hit.len()]);
            }
        }
    }

    fn durable_name_mask(&self) -> Vec<bool> {
        let mut named = vec![false; self.files.len()];
        for file in self.durable_names.values() {
            named[file.index()] = true;
        }
        named
    }

    fn push_pending(&mut self, file: FileId, kind: ChangeKind) {
        self.pending.push(Change { file, kind });
        self.issued_count += 1;
    }

    /// Makes a change durable.
    fn apply(&mut self, change: Change, arena: &[u8]) {
        let Change { file, kind } = change;
        let image = &mut self.files[file.index()];
        match kind {
            ChangeKind::Create => {
                self.durable_names.insert(image.name.clone(), file);
            }
            ChangeKind::Remove => {
                if self.durable_names.get(&image.name) == Some(&file) {
                    self.durable_names.remove(&image.name);
                }
                if self.names.get(&image.name) != Some(&file) {
                    image.durable = Vec::new();
                }
            }
            ChangeKind::Write { offset, start, length } => {
                write_to_image(&mut image.durable, offset, &arena[start..start + length]);
            }
        }
    }
}

impl Device for MemoryDevice {
    fn restart(&mut self) {
        self.discard_unsynced();
        self.is_inherited = true;
    }

    fn may_show_lost(&self) -> bool {
        self.has_page_cache && self.is_inherited
    }

    fn renew_name(&mut self, file: FileId) -> Result<(), DiskError> {
        self.push_pending(file, ChangeKind::Create);
        Ok(())
    }

    fn names(&mut self) -> Result<Vec<String>, DiskError> {
        Ok(self.names.keys().cloned().collect())
    }

    fn open(&mut self, name: &str) -> Result<FileId, DiskError> {
        if let Some(&file) = self.names.get(name) {
            return Ok(file);
        }
        let file = FileId::new(self.files.len());
        self.files.push(FileImage { name: name.to_owned(), ..FileImage::default() });
        self.names.insert(name.to_owned(), file);
        self.push_pending(file, ChangeKind::Create);
        Ok(file)
    }

    fn remove(&mut self, file: FileId) -> Result<(), DiskError> {
        let image = &mut self.files[file.index()];
        if self.names.get(&image.name) == Some(&file) {
            self.names.remove(&image.name);
            self.used -= image.visible.len() as u64;
            image.visible = Vec::new();
            self.push_pending(file, ChangeKind::Remove);
        }
        Ok(())
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        Ok(self.file_len(file))
    }

    fn read_at(&mut self, file: FileId, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let into = self.faults.apply_read_faults(into)?;
        let visible = &self.files[file.index()].visible;
        let from = visible.len().min(usize::try_from(offset).unwrap_or(usize::MAX));
        let length = into.len().min(visible.len() - from);
        into[..length].copy_from_slice(&visible[from..from + length]);
        self.faults.apply_corruption(file, offset, &mut into[..length])?;
        Ok(length)
    }

    fn write_at(&mut self, file: FileId, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.faults.on_write(file, offset, bytes.len())?;
        let image = &mut self.files[file.index()];
        let end = offset + bytes.len() as u64;
        let grows = end.saturating_sub(image.visible.len() as u64);
        let capacities = [self.capacity, self.faults.capacity];
        if grows > 0 && capacities.iter().flatten().any(|&most| self.used + grows > most) {
            return Err(DiskError::Full);
        }
        self.used += grows;
        write_to_image(&mut image.visible, offset, bytes);
        let mut start = self.pending_data.len();
        self.pending_data.extend_from_slice(bytes);
        let mut at = offset;
        while at < end {
            let stop = end.min((at / SECTOR_BYTES + 1) * SECTOR_BYTES);
            let length = usize::try_from(stop - at).expect("the length is at most one sector");
            self.push_pending(file, ChangeKind::Write { offset: at, start, length });
            (at, start) = (stop, start + length);
        }
        Ok(())
    }

    fn begin_sync(&mut self) -> SyncMark {
        SyncMark(self.issued_count)
    }

    fn end_sync(&mut self, mark: SyncMark) -> Result<(), DiskError> {
        let applied = self.issued_count - self.pending.len() as u64;
        let covered = usize::try_from(mark.0.saturating_sub(applied)).unwrap_or(usize::MAX);
        let covered = covered.min(self.pending.len());
        let outcome = self.faults.on_sync();
        self.is_inherited &= outcome.is_err();
        if outcome == Ok(fault::SyncEffect::Ignored) {
            return Ok(());
        }
        let arena = std::mem::take(&mut self.pending_data);
        let mut pending = std::mem::take(&mut self.pending);
        for change in pending.drain(..covered) {
            // After a failed sync, the changes are no longer pending but are not durable either.
            if outcome.is_ok() {
                self.apply(change, &arena);
            }
        }
        self.pending_data = arena;
        let write_start = |change: &Change| match change.kind {
            ChangeKind::Write { start, .. } => Some(start),
            ChangeKind::Create | ChangeKind::Remove => None,
        };
        let gone = pending.iter().find_map(write_start).unwrap_or(self.pending_data.len());
        self.pending_data.drain(..gone);
        for change in &mut pending {
            if let ChangeKind::Write { start, .. } = &mut change.kind {
                *start -= gone;
            }
        }
        self.pending = pending;
        outcome.map(drop)
    }

    fn is_dirty(&self) -> bool {
        !self.pending.is_empty() || self.may_show_lost()
    }
}

/// Writes `bytes` into an image, extending it with zeros if necessary.
fn write_to_image(image: &mut Vec<u8>, offset: u64, bytes: &[u8]) {
    let offset = usize::try_from(offset).expect("the file fits in memory");
    if offset == image.len() {
        image.extend_from_slice(bytes);
        return;
    }
    let end = offset + bytes.len();
    if image.len() < end {
        image.resize(end, 0);
    }
    image[offset..end].copy_from_slice(bytes);
}
