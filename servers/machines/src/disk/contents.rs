//! The contents of a file, which can be rolled back to its last sync.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_node::Random;

const ZEROS: [u8; 4_096] = [0; 4_096];
pub(crate) const PAGE_BYTES: u64 = ZEROS.len() as u64;

/// The unit that a disk overwrites atomically.
const SECTOR_BYTES: u64 = 512;

/// Snapshots share the pages that have not changed.
type Page = Arc<[u8]>;

/// A sparse file. Bytes beyond its length are always zero.
#[derive(Clone, Debug, Default)]
pub(crate) struct FileContents {
    pages: BTreeMap<u64, Page>,
    length: u64,
    /// The durable version of each page that has changed since the last sync; `None` for a hole.
    undo: BTreeMap<u64, Option<Page>>,
    /// The durable version of each page whose sync has failed, and that has not changed since.
    unsaved: BTreeMap<u64, Option<Page>>,
    synced_length: u64,
    /// The smallest length since the last sync, if the file has been shortened.
    shrunk_to: Option<u64>,
}

/// Splits a range of bytes into pieces: a page number and a range within that page.
fn split_into_pages(from: u64, to: u64) -> impl Iterator<Item = (u64, std::ops::Range<usize>)> {
    let pages = if from < to { from / PAGE_BYTES..to.div_ceil(PAGE_BYTES) } else { 0..0 };
    pages.map(move |page| {
        let within = |at: u64| at.saturating_sub(page * PAGE_BYTES).min(PAGE_BYTES) as usize;
        (page, within(from)..within(to))
    })
}

impl FileContents {
    pub(crate) const fn length(&self) -> u64 {
        self.length
    }

    /// Returns the number of bytes that are stored, which excludes holes.
    pub(crate) fn stored_bytes(&self) -> u64 {
        self.pages.len() as u64 * PAGE_BYTES
    }

    pub(crate) fn read(&self, offset: u64, count: u64) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (page, range) in split_into_pages(offset, offset.saturating_add(count).min(self.length))
        {
            match self.pages.get(&page) {
                Some(page) => bytes.extend_from_slice(&page[range]),
                None => bytes.extend_from_slice(&ZEROS[range]),
            }
        }
        bytes
    }

    pub(crate) fn write(&mut self, offset: u64, mut bytes: &[u8]) {
        let end = offset + bytes.len() as u64;
        for (page, range) in split_into_pages(offset, end) {
            let (piece, rest) = bytes.split_at(range.len());
            let durable =
                self.unsaved.remove(&page).unwrap_or_else(|| self.pages.get(&page).cloned());
            self.undo.entry(page).or_insert(durable);
            let current = self.pages.entry(page).or_insert_with(|| ZEROS.into());
            Arc::make_mut(current)[range].copy_from_slice(piece);
            bytes = rest;
        }
        self.length = self.length.max(end);
    }

    /// Returns the offset and the bytes of each page that is not a hole.
    pub(crate) fn pages(&self) -> impl Iterator<Item = (u64, &[u8])> {
        self.pages.iter().map(|(page, bytes)| (page * PAGE_BYTES, &**bytes))
    }

    /// Returns the number of bytes that differ within the length of both files, apart from holes.
    pub(crate) fn count_differences(&self, other: &Self) -> usize {
        let changed =
            self.pages.iter().filter(|(page, bytes)| other.pages.get(page) != Some(bytes));
        let count = |(page, _): (&u64, _)| {
            let [own, others] = [self, other].map(|file| file.read(page * PAGE_BYTES, PAGE_BYTES));
            own.into_iter().zip(others).filter(|(a, b)| a != b).count()
        };
        changed.map(count).sum()
    }

    /// Sets the whole contents, and changes only the pages that differ.
    pub(crate) fn replace(&mut self, bytes: &[u8]) {
        self.resize(bytes.len() as u64);
        self.write_changed_pages(0, bytes);
    }

    /// Writes those pages of `bytes` that differ. `offset` is the start of a page.
    pub(crate) fn write_changed_pages(&mut self, offset: u64, bytes: &[u8]) {
        for (page, new) in (offset / PAGE_BYTES..).zip(bytes.chunks(ZEROS.len())) {
            if !self.pages.get(&page).map_or(&ZEROS[..], |old| old).starts_with(new) {
                self.write(page * PAGE_BYTES, new);
            }
        }
    }

    /// Makes only these bytes durable, as `O_DSYNC` does.
    pub(crate) fn sync_range(&mut self, from: u64, to: u64) {
        if self.shrunk_to.is_some() {
            // The new length must be saved for the bytes to be found again.
            return self.sync();
        }
        for (page, range) in split_into_pages(from, to) {
            if let (Some(durable), Some(current)) =
                (self.undo.get_mut(&page), self.pages.get(&page))
            {
                let durable = durable.get_or_insert_with(|| ZEROS.into());
                Arc::make_mut(durable)[range.clone()].copy_from_slice(&current[range]);
                if durable == current {
                    self.undo.remove(&page);
                }
            }
        }
        self.synced_length = self.synced_length.max(to);
    }

    pub(crate) fn resize(&mut self, length: u64) {
        if length < self.shrunk_to.unwrap_or(self.synced_length) {
            self.shrunk_to = Some(length);
        }
        for (page, bytes) in self.pages.split_off(&length.div_ceil(PAGE_BYTES)) {
            self.undo.entry(page).or_insert(self.unsaved.remove(&page).unwrap_or(Some(bytes)));
        }
        if length < self.length && self.pages.contains_key(&(length / PAGE_BYTES)) {
            self.write(length, &ZEROS[usize::try_from(length % PAGE_BYTES).unwrap_or(0)..]);
        }
        self.length = length;
    }

    /// Clears a range without changing the length.
    pub(crate) fn punch_hole(&mut self, from: u64, to: u64) {
        let to = to.min(self.length);
        let stored = self.pages.range(from / PAGE_BYTES..to.max(from).div_ceil(PAGE_BYTES));
        for page in stored.map(|(page, _)| *page).collect::<Vec<_>>() {
            let (start, end) = (from.max(page * PAGE_BYTES), to.min((page + 1) * PAGE_BYTES));
            let count = usize::try_from(end.saturating_sub(start)).unwrap_or(0);
            self.write(start.min(to), &ZEROS[..count]);
            if count == ZEROS.len() {
                self.pages.remove(&page);
            }
        }
    }

    /// Returns whether anything has changed since the last sync.
    pub(crate) fn is_dirty(&self) -> bool {
        !self.undo.is_empty() || self.length != self.synced_length
    }

    pub(crate) fn sync(&mut self) {
        self.undo.clear();
        (self.synced_length, self.shrunk_to) = (self.length, None);
    }

    /// Marks the changed pages as clean without saving them, as Linux does after an I/O error.
    pub(crate) fn fail_sync(&mut self) {
        if self.shrunk_to.is_none() {
            self.unsaved.append(&mut self.undo);
        }
    }

    /// Saves 0, 1 or 2 halves of the changed pages, and discards the others. Only if `may_resize`
    /// can that include a truncation, and a prefix of the appended pages.
    pub(crate) fn keep_some_pages(
        &mut self,
        halves_kept: u64,
        may_resize: bool,
        random: &mut Random,
    ) {
        let base = self.shrunk_to.unwrap_or(self.synced_length);
        let end = match halves_kept {
            // The length does not grow over pages whose write has failed.
            _ if !may_resize || !self.unsaved.is_empty() => base,
            0 => base,
            1 => base.max(random.range(base..self.length + 1) / PAGE_BYTES * PAGE_BYTES),
            _ => self.length,
        };
        let mut survivors = Vec::new();
        for start in self.undo.keys().map(|page| page * PAGE_BYTES).filter(|start| *start < end) {
            if end > base && start + PAGE_BYTES > base || random.below(2) < halves_kept {
                survivors.push((start, self.read(start, PAGE_BYTES.min(end - start))));
            }
        }
        self.roll_back();
        if may_resize {
            self.resize(base);
            self.resize(end);
        }
        survivors.iter().for_each(|(offset, bytes)| self.write(*offset, bytes));
        self.sync();
    }

    /// Keeps a part of the changes since the last sync: a truncation, some overwritten sectors, and
    /// a prefix of the appended bytes. Half of the time the new length is saved too, as on XFS or
    /// on ext4 with `data=writeback`, and the sectors that are missing then read as zeros.
    pub(crate) fn apply_torn_write(&mut self, random: &mut Random) {
        let base = self.shrunk_to.unwrap_or(self.synced_length);
        let mut end = base + random.below((self.length - base).max(1));
        let length = (random.below(2) == 0).then_some(self.length);
        if length.is_some() {
            end = base.max(end - end % SECTOR_BYTES);
        }
        let per_page = PAGE_BYTES / SECTOR_BYTES;
        let sectors = self.undo.keys().flat_map(|page| page * per_page..(page + 1) * per_page);
        let mut survivors = Vec::new();
        for start in sectors.map(|sector| sector * SECTOR_BYTES).filter(|start| *start < end) {
            if start + SECTOR_BYTES > base || random.below(2) == 0 {
                survivors.push((start, self.read(start, SECTOR_BYTES.min(end - start))));
            }
        }
        self.roll_back();
        self.resize(base);
        survivors.iter().for_each(|(offset, bytes)| self.write(*offset, bytes));
        self.resize(length.unwrap_or(self.length));
        self.sync();
    }

    /// Discards all changes since the last sync.
    pub(crate) fn roll_back(&mut self) {
        self.undo.append(&mut self.unsaved);
        for (page, bytes) in std::mem::take(&mut self.undo) {
            match bytes {
                Some(bytes) => self.pages.insert(page, bytes),
                None => self.pages.remove(&page),
            };
        }
        (self.length, self.shrunk_to) = (self.synced_length, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_synchronous_write_saves_only_its_own_bytes() {
        let mut file = FileContents::default();
        file.write(0, b"record");
        file.write(8, b"head");
        file.sync_range(8, 12);
        file.write(12, b"tail");
        file.roll_back();
        assert_eq!(file.read(0, u64::MAX), b"\0\0\0\0\0\0\0\0head");
    }

    #[test]
    fn a_tear_keeps_whole_overwritten_sectors_and_a_prefix_of_an_append_or_zeros() {
        let (mut mixtures, mut prefixes, mut zeros) = (0, 0, 0);
        for seed in 0..50 {
            let mut file = FileContents::default();
            file.write(0, &[1; 2_048]);
            file.sync();
            file.write(0, &[2; 2_148]);
            file.apply_torn_write(&mut Random::new(seed));
            let bytes = file.read(0, u64::MAX);
            let (old, appended) = bytes.split_at(2_048);
            assert!(old.chunks(512).all(|it| it == [1; 512] || it == [2; 512]));
            let is_prefix = appended.len() < 100 && appended.iter().all(|byte| *byte == 2);
            assert!(is_prefix || appended == [0; 100]);
            mixtures += usize::from(old.contains(&1) && old.contains(&2));
            prefixes += usize::from(appended.contains(&2));
            zeros += usize::from(appended.contains(&0));
        }
        assert!(mixtures > 25 && prefixes > 10 && zeros > 10);
    }

    #[test]
    fn a_file_that_is_truncated_and_rewritten_can_be_torn() {
        for seed in 0..20 {
            let mut file = FileContents::default();
            file.write(0, &[1; 600]);
            file.sync();
            file.resize(0);
            file.write(0, &[2; 700]);
            file.apply_torn_write(&mut Random::new(seed));
            let bytes = file.read(0, u64::MAX);
            assert!(bytes != [2; 700] && !bytes.contains(&1));
        }
    }

    #[test]
    fn a_file_behaves_like_a_vector_that_is_copied_at_each_sync() {
        for seed in 0..100 {
            let mut random = Random::new(seed);
            let (mut file, mut model, mut synced) =
                (FileContents::default(), Vec::new(), Vec::new());
            for step in 1..=60_u8 {
                let at = random.below(5) * PAGE_BYTES + random.below(2) * random.below(PAGE_BYTES);
                let (start, count) = (usize::try_from(at).unwrap(), usize::from(step) * 150);
                match random.below(7) {
                    0 => {
                        file.sync();
                        synced.clone_from(&model);
                    }
                    1 => {
                        file.roll_back();
                        model.clone_from(&synced);
                    }
                    2 => {
                        file.resize(at);
                        model.resize(start, 0);
                    }
                    3 => {
                        file.punch_hole(at, at + count as u64);
                        model.iter_mut().skip(start).take(count).for_each(|byte| *byte = 0);
                    }
                    _ => {
                        file.write(at, &vec![step; count]);
                        model.resize(model.len().max(start + count), 0);
                        model[start..start + count].fill(step);
                    }
                }
                assert!(file.read(0, u64::MAX) == model, "seed {seed}, step {step}");
                assert!(file.read(at, u64::MAX) == model.get(start..).unwrap_or_default());
            }
        }
    }
}
