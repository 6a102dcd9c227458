//! An in-memory disk that can simulate power loss.

mod harm;
mod loss;

use std::collections::BTreeMap;

use squall_node::DiskError;

use self::harm::Faults;
pub use self::harm::Harm;
use self::loss::Kept;
use crate::device::{Device, FileId, SECTOR_BYTES, SyncMark};

/// An in-memory disk: a durable image, and the ordered list of changes made since.
///
/// - `pending` holds the changes that no finished sync has covered, in order. `issued` counts all
///   changes ever made, so `issued - pending.len()` of them are applied.
/// - `used` is the sum of the visible lengths of the files that have a name.
/// - Changes covered by a failed sync are visible but no longer pending. They are lost at the next
///   restart or, if `caches_lost` is set, at the next power loss.
#[derive(Clone, Debug, Default)]
pub struct MemoryDevice {
    files: Vec<Image>,
    names: BTreeMap<String, FileId>,
    durable_names: BTreeMap<String, FileId>,
    pending: Vec<Change>,
    /// The concatenated bytes of the pending writes.
    bytes: Vec<u8>,
    issued: u64,
    used: u64,
    capacity: Option<u64>,
    /// The active faults.
    faults: Faults,
    /// See [`MemoryDevice::cache_lost`].
    caches_lost: bool,
    /// Whether the process has restarted and no sync has succeeded since.
    is_inherited: bool,
}

#[derive(Clone, Debug, Default)]
struct Image {
    name: String,
    visible: Vec<u8>,
    durable: Vec<u8>,
}

#[derive(Clone, Copy, Debug)]
struct Change {
    file: FileId,
    kind: Kind,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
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
    pub fn cache_lost(&mut self) {
        self.caches_lost = true;
    }

    /// Drops the changes that a failed sync covered, which the cache had treated as written.
    fn forget_unsynced(&mut self) {
        if self.caches_lost || !std::mem::take(&mut self.faults.has_failed) {
            return;
        }
        self.names.clone_from(&self.durable_names);
        for file in &mut self.files {
            file.visible.clone_from(&file.durable);
        }
        for Change { file, kind } in &self.pending {
            let image = &mut self.files[file.index()];
            match *kind {
                Kind::Create => drop(self.names.insert(image.name.clone(), *file)),
                Kind::Remove => drop(self.names.remove(&image.name)),
                Kind::Write { offset, start, length } => {
                    put(&mut image.visible, offset, &self.bytes[start..start + length]);
                }
            }
        }
        self.count_used();
    }

    /// Simulates a power loss. A random subset of each file's unsynced changes survives, and the
    /// last surviving write may be torn at a multiple of 512 bytes. The result depends only on
    /// `key` and the disk's contents.
    pub fn power_loss(&mut self, key: u64) {
        let pending = std::mem::take(&mut self.pending);
        let arena = std::mem::take(&mut self.bytes);
        let mut kept = Kept::new(key, self);
        for change in &pending {
            kept.judge(change);
        }
        for (at, change) in pending.iter().enumerate() {
            if let Some(change) = kept.outcome(at, change) {
                self.apply(change, &arena);
            }
        }
        self.names.clone_from(&self.durable_names);
        let named: Vec<bool> = self.named();
        for (file, is_named) in self.files.iter_mut().zip(named) {
            if !is_named {
                file.durable = Vec::new();
            }
            file.visible.clone_from(&file.durable);
        }
        self.faults.has_failed = false;
        self.count_used();
    }

    fn count_used(&mut self) {
        self.used = self.names.values().map(|&file| self.length(file)).sum();
    }

    fn length(&self, file: FileId) -> u64 {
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
        self.bytes.len()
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

    fn named(&self) -> Vec<bool> {
        let mut named = vec![false; self.files.len()];
        for file in self.durable_names.values() {
            named[file.index()] = true;
        }
        named
    }

    fn issue(&mut self, file: FileId, kind: Kind) {
        self.pending.push(Change { file, kind });
        self.issued += 1;
    }

    /// Makes a change durable.
    fn apply(&mut self, change: Change, arena: &[u8]) {
        let Change { file, kind } = change;
        let image = &mut self.files[file.index()];
        match kind {
            Kind::Create => {
                self.durable_names.insert(image.name.clone(), file);
            }
            Kind::Remove => {
                if self.durable_names.get(&image.name) == Some(&file) {
                    self.durable_names.remove(&image.name);
                }
                if self.names.get(&image.name) != Some(&file) {
                    image.durable = Vec::new();
                }
            }
            Kind::Write { offset, start, length } => {
                put(&mut image.durable, offset, &arena[start..start + length]);
            }
        }
    }
}

impl Device for MemoryDevice {
    fn restart(&mut self) {
        self.forget_unsynced();
        self.is_inherited = true;
    }

    fn may_show_lost(&self) -> bool {
        self.caches_lost && self.is_inherited
    }

    fn renew_name(&mut self, file: FileId) -> Result<(), DiskError> {
        self.issue(file, Kind::Create);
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
        self.files.push(Image { name: name.to_owned(), ..Image::default() });
        self.names.insert(name.to_owned(), file);
        self.issue(file, Kind::Create);
        Ok(file)
    }

    fn remove(&mut self, file: FileId) -> Result<(), DiskError> {
        let image = &mut self.files[file.index()];
        if self.names.get(&image.name) == Some(&file) {
            self.names.remove(&image.name);
            self.used -= image.visible.len() as u64;
            image.visible = Vec::new();
            self.issue(file, Kind::Remove);
        }
        Ok(())
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        Ok(self.length(file))
    }

    fn read_at(&mut self, file: FileId, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let into = self.faults.shorten(into)?;
        let visible = &self.files[file.index()].visible;
        let from = visible.len().min(usize::try_from(offset).unwrap_or(usize::MAX));
        let length = into.len().min(visible.len() - from);
        into[..length].copy_from_slice(&visible[from..from + length]);
        self.faults.apply_corruption(file, offset, &mut into[..length])?;
        Ok(length)
    }

    fn write_at(&mut self, file: FileId, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.faults.write(file, offset, bytes.len())?;
        let image = &mut self.files[file.index()];
        let end = offset + bytes.len() as u64;
        let grows = end.saturating_sub(image.visible.len() as u64);
        let capacities = [self.capacity, self.faults.capacity];
        if grows > 0 && capacities.iter().flatten().any(|&most| self.used + grows > most) {
            return Err(DiskError::Full);
        }
        self.used += grows;
        put(&mut image.visible, offset, bytes);
        let mut start = self.bytes.len();
        self.bytes.extend_from_slice(bytes);
        let mut at = offset;
        while at < end {
            let stop = end.min((at / SECTOR_BYTES + 1) * SECTOR_BYTES);
            let length = usize::try_from(stop - at).expect("the length is at most one sector");
            self.issue(file, Kind::Write { offset: at, start, length });
            (at, start) = (stop, start + length);
        }
        Ok(())
    }

    fn begin_sync(&mut self) -> SyncMark {
        SyncMark(self.issued)
    }

    fn end_sync(&mut self, mark: SyncMark) -> Result<(), DiskError> {
        let applied = self.issued - self.pending.len() as u64;
        let covered = usize::try_from(mark.0.saturating_sub(applied)).unwrap_or(usize::MAX);
        let covered = covered.min(self.pending.len());
        let outcome = self.faults.sync();
        self.is_inherited &= outcome.is_err();
        if outcome == Ok(harm::Synced::Not) {
            return Ok(());
        }
        let arena = std::mem::take(&mut self.bytes);
        let mut pending = std::mem::take(&mut self.pending);
        for change in pending.drain(..covered) {
            // After a failed sync, the changes are no longer pending but are not durable either.
            if outcome.is_ok() {
                self.apply(change, &arena);
            }
        }
        self.bytes = arena;
        let write_start = |change: &Change| match change.kind {
            Kind::Write { start, .. } => Some(start),
            Kind::Create | Kind::Remove => None,
        };
        let gone = pending.iter().find_map(write_start).unwrap_or(self.bytes.len());
        self.bytes.drain(..gone);
        for change in &mut pending {
            if let Kind::Write { start, .. } = &mut change.kind {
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
fn put(image: &mut Vec<u8>, offset: u64, bytes: &[u8]) {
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
