//! Simulated disk faults other than power loss.

use squall_collections::SortedMap;
use squall_node::{DiskError, draw_key, random_word};

use super::MemoryDevice;
use crate::device::{FileId, SECTOR_BYTES};

/// A disk fault that lasts until [`MemoryDevice::heal`].
///
/// The last four variants corrupt durable data. The corruption only overlays the original bytes, so
/// healing or rewriting the sector removes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskFault {
    /// Every read fails.
    FailingReads,
    /// Every write fails without any effect.
    FailingWrites,
    /// Every sync fails. The data that it covered stays readable until the process exits, and is
    /// then lost.
    FailingSyncs,
    /// Files can grow by at most this many bytes in total.
    Full(u64),
    /// Reads return fewer bytes than requested.
    ShortReads,
    /// Syncs report success but have no effect.
    LyingSyncs,
    /// A sector cannot be read.
    Unreadable,
    /// One bit in a sector is flipped.
    Rotten,
    /// A write went to the wrong sector of its file, and the intended sector was left unwritten.
    Misdirected,
    /// The first sector of a file reads as if it had never been written.
    Headless,
}

impl DiskFault {
    /// Returns whether this fault corrupts durable data.
    #[must_use]
    pub(crate) const fn is_corruption(self) -> bool {
        matches!(self, Self::Unreadable | Self::Rotten | Self::Misdirected | Self::Headless)
    }
}

const DOMAIN_DISK_FAULT: u64 = 0x6861_726d_0000_0001;
/// Maximum length of a short read.
const SHORT_READ_BYTES_MAX: usize = 100;

/// The active faults of a device.
#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    reads_fail: bool,
    writes_fail: bool,
    syncs_fail: bool,
    ignores_syncs: bool,
    reads_are_short: bool,
    /// The limit on the total size of all files.
    pub(super) capacity: Option<u64>,
    /// Whether a sync has failed in this incarnation. A later successful sync does not restore the
    /// lost data.
    pub(super) has_failed: bool,
    /// The corruption that overlays each damaged sector.
    damage: SortedMap<(FileId, u64), SectorDamage>,
}

#[derive(Clone, Debug)]
enum SectorDamage {
    Unreadable,
    Corrupted(Box<[u8]>),
}

/// The effect of a sync that reported success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SyncEffect {
    /// The changes are durable.
    Durable,
    /// The sync had no effect.
    Ignored,
}

fn injected_error(what: &str) -> DiskError {
    DiskError::Failed(format!("input/output error while {what}"))
}

impl Faults {
    /// Returns the part of a buffer that a read may fill.
    #[inline]
    pub(super) fn apply_read_faults<'b>(
        &self,
        into: &'b mut [u8],
    ) -> Result<&'b mut [u8], DiskError> {
        if self.reads_fail {
            return Err(injected_error("reading"));
        }
        let length = into.len();
        let limit = if self.reads_are_short { length.min(SHORT_READ_BYTES_MAX) } else { length };
        Ok(&mut into[..limit])
    }

    /// Applies any corruption to bytes that were read.
    #[inline]
    pub(super) fn apply_corruption(
        &self,
        file: FileId,
        offset: u64,
        bytes: &mut [u8],
    ) -> Result<(), DiskError> {
        if self.damage.is_empty() || bytes.is_empty() {
            return Ok(());
        }
        let end = offset + bytes.len() as u64;
        let sectors = offset / SECTOR_BYTES..=(end - 1) / SECTOR_BYTES;
        for (&(_, sector), damage) in
            self.damage.range((file, *sectors.start())..=(file, *sectors.end()))
        {
            let SectorDamage::Corrupted(corrupt) = damage else {
                bytes.fill(0);
                return Err(injected_error("reading a sector"));
            };
            let start = sector * SECTOR_BYTES;
            for (at, byte) in (start..).zip(corrupt.iter()) {
                if (offset..end).contains(&at) {
                    bytes[usize::try_from(at - offset).expect("the offset is within the buffer")] =
                        *byte;
                }
            }
        }
        Ok(())
    }

    /// Fails a write if writes are failing, and otherwise clears the corruption in the sectors it
    /// covers.
    #[inline]
    pub(super) fn on_write(
        &mut self,
        file: FileId,
        offset: u64,
        length: usize,
    ) -> Result<(), DiskError> {
        if self.writes_fail {
            return Err(injected_error("writing"));
        }
        if !self.damage.is_empty() && length > 0 {
            let last = (offset + length as u64 - 1) / SECTOR_BYTES;
            self.damage.retain(|&(of, sector), _| {
                of != file || sector < offset / SECTOR_BYTES || sector > last
            });
        }
        Ok(())
    }

    #[inline]
    pub(super) fn on_sync(&mut self) -> Result<SyncEffect, DiskError> {
        if self.syncs_fail {
            self.has_failed = true;
            return Err(injected_error("syncing"));
        }
        Ok(if self.ignores_syncs { SyncEffect::Ignored } else { SyncEffect::Durable })
    }
}

impl MemoryDevice {
    /// Injects a fault that lasts until [`MemoryDevice::heal`]. `key` selects the location of any
    /// corruption. Returns `false` if there was no data to corrupt.
    pub fn inject_fault(&mut self, fault: DiskFault, key: u64) -> bool {
        let faults = &mut self.faults;
        match fault {
            DiskFault::FailingReads => faults.reads_fail = true,
            DiskFault::FailingWrites => faults.writes_fail = true,
            DiskFault::FailingSyncs => faults.syncs_fail = true,
            DiskFault::ShortReads => faults.reads_are_short = true,
            DiskFault::LyingSyncs => faults.ignores_syncs = true,
            DiskFault::Full(left) => faults.capacity = Some(self.used + left),
            DiskFault::Unreadable
            | DiskFault::Rotten
            | DiskFault::Misdirected
            | DiskFault::Headless => {
                return self.damage_sector(fault, key);
            }
        }
        true
    }

    /// Ends all faults. Data lost by a failed sync stays lost.
    pub fn heal(&mut self) {
        self.faults = Faults { has_failed: self.faults.has_failed, ..Faults::default() };
    }

    /// Corrupts a sector that holds durable data. The choice of sector depends on `key` and the
    /// disk's contents.
    fn damage_sector(&mut self, fault: DiskFault, key: u64) -> bool {
        let mut sectors = Vec::new();
        for &file in self.durable_names.values() {
            let length = self.files[file.index()].durable.len() as u64;
            let limit = if fault == DiskFault::Headless { length.min(1) } else { length };
            let count = limit.div_ceil(SECTOR_BYTES);
            sectors.extend((0..count).map(|sector| (file, sector)));
        }
        let draw = |lane: u64| random_word(draw_key(key, DOMAIN_DISK_FAULT, 0, 0), 0, lane);
        let Some(at) = draw(0).checked_rem(sectors.len() as u64) else { return false };
        let (file, sector) = sectors[usize::try_from(at).expect("the index fits in a usize")];
        let mut contents = self.durable_sector(file, sector);
        let damage = match fault {
            DiskFault::Unreadable => SectorDamage::Unreadable,
            DiskFault::Headless => SectorDamage::Corrupted(vec![0; contents.len()].into()),
            DiskFault::Misdirected => {
                // Move the sector's data to the next sector, if the file has more than one.
                let length = self.files[file.index()].durable.len() as u64;
                let other = (sector + 1) % length.div_ceil(SECTOR_BYTES);
                if other != sector {
                    let room = self.durable_sector(file, other).len();
                    let strayed = contents[..contents.len().min(room)].into();
                    self.faults.damage.insert((file, other), SectorDamage::Corrupted(strayed));
                }
                SectorDamage::Corrupted(vec![0; contents.len()].into())
            }
            _ => {
                let bit = draw(1) % (contents.len() as u64 * 8);
                contents[usize::try_from(bit / 8).expect("the index fits in a usize")] ^=
                    1 << (bit % 8);
                SectorDamage::Corrupted(contents.into())
            }
        };
        self.faults.damage.insert((file, sector), damage);
        true
    }

    /// Returns the durable contents of a sector.
    fn durable_sector(&self, file: FileId, sector: u64) -> Vec<u8> {
        let start = usize::try_from(sector * SECTOR_BYTES).expect("the file fits in memory");
        let durable = &self.files[file.index()].durable;
        let size = usize::try_from(SECTOR_BYTES).expect("4096");
        durable[start..durable.len().min(start + size)].to_vec()
    }

    /// Returns a copy of the disk with only its durable data, as after a worst-case power loss.
    #[must_use]
    pub(crate) fn clone_durable(&self) -> Self {
        let mut copy = self.clone();
        copy.pending.clear();
        copy.pending_data.clear();
        copy.names.clone_from(&copy.durable_names);
        for file in &mut copy.files {
            file.visible.clone_from(&file.durable);
        }
        copy
    }
}
