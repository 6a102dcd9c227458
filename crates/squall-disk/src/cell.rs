//! Cells: small values that are replaced atomically.
//!
//! A file holds *generations* of the value, each stored as two copies in separate sectors. A put
//! never overwrites a generation that may be the newest durable one, so two slots alternate. A put
//! during a sync uses a third.

use squall_node::DiskError;

use crate::device::{Device, FileId, SECTOR_BYTES, read_full};
use crate::store::{CELL_BYTES_MAX, Syncable, TrustLevel, name_checksum};

/// `crc32c u32 · header-crc u32 · len u32 · group u32 · generation u64 · durable-up-to u64`
const HEADER_BYTES: usize = 32;

/// The in-memory state of a cell.
///
/// - `value` belongs to `newest_generation`, the highest generation with an intact copy.
/// - No generation above `highest_generation` has ever been written. It exceeds `newest_generation`
///   after a power loss has torn a put.
/// - Generations up to `durable_generation` are known to be durable. Those up to
///   `syncing_generation` may be durable, since a sync that covers them has begun.
#[derive(Clone, Debug)]
pub(crate) struct Cell {
    name: String,
    group: u32,
    slots: Vec<GenerationSlot>,
    newest_generation: u64,
    highest_generation: u64,
    durable_generation: u64,
    syncing_generation: u64,
    pub(crate) value: Option<Vec<u8>>,
}

/// The space for both copies of one generation.
#[derive(Clone, Copy, Debug)]
struct GenerationSlot {
    /// Each copy takes `1 << class` bytes. Slots of the same class share a file.
    size_class: u32,
    number: u64,
    file: FileId,
    /// The highest generation with a header in this slot, or 0. A torn generation counts too and
    /// must not be overwritten, because the new bytes might complete its old value.
    generation: u64,
}

impl Cell {
    /// The file name suffix of cells.
    pub(crate) const SUFFIX: &'static str = ".cell";

    /// Loads a cell, and rewrites its value if that may not have reached the disk.
    pub(crate) fn load<D: Device>(
        device: &mut D,
        name: &str,
        trust: TrustLevel,
    ) -> Result<Self, DiskError> {
        let mut cell = Self {
            name: name.to_owned(),
            group: name_checksum(name),
            slots: Vec::new(),
            newest_generation: 0,
            highest_generation: 0,
            durable_generation: 0,
            syncing_generation: 0,
            value: None,
        };
        let mut claims = RecoveryEvidence::default();
        for file_name in device.names()? {
            if let Some(class) = parse_size_class(&file_name, name) {
                cell.scan_file(device, &file_name, class, &mut claims)?;
            }
        }
        claims.check_no_data_loss(&cell)?;
        cell.syncing_generation = cell.highest_generation;
        if trust.is_settled {
            cell.durable_generation = cell.newest_generation;
        }
        if let Some(mark) = trust.trusted_upto {
            // This lets the slots of older generations be reused, however often the process
            // restarts.
            cell.durable_generation = mark.max(claims.durable).min(cell.newest_generation);
            if cell.newest_generation > cell.durable_generation {
                cell.rewrite_newest_generation(device, &claims.newest_copy)?;
            }
        }
        Ok(cell)
    }

    /// Rewrites the newest generation in place. The bytes are identical, so a torn write is
    /// harmless.
    fn rewrite_newest_generation<D: Device>(
        &self,
        device: &mut D,
        copy: &[u8],
    ) -> Result<(), DiskError> {
        let slot = self.slots.iter().find(|slot| slot.generation == self.newest_generation);
        let Some(&GenerationSlot { size_class, number, file, .. }) = slot else { return Ok(()) };
        let stride = 1_u64 << size_class;
        device.renew_name(file)?;
        device.write_at(file, (2 * number + 1) * stride, copy)?;
        device.write_at(file, 2 * number * stride, copy)
    }

    /// Checks that the cell has reached `generation`, which is known to have been durable.
    pub(crate) fn require_generation(self, generation: u64) -> Result<Self, DiskError> {
        if self.newest_generation < generation {
            let what = format!("cell {}: a durable value is missing", self.name);
            return Err(DiskError::Corrupt(what));
        }
        Ok(self)
    }

    fn scan_file<D: Device>(
        &mut self,
        device: &mut D,
        file_name: &str,
        size_class: u32,
        claims: &mut RecoveryEvidence,
    ) -> Result<(), DiskError> {
        let file = device.open(file_name)?;
        let length = device.len(file)?;
        let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
        let read = read_full(device, file, 0, &mut bytes)?;
        bytes.truncate(read);
        let stride = 1_usize << size_class;
        for (number, slot) in (0..).zip(bytes.chunks(2 * stride)) {
            let mut generation = 0;
            claims.damaged_copy_count = 0;
            for copy in slot.chunks(stride) {
                let (found, value) = claims.read_copy(copy, self.group, size_class);
                generation = generation.max(found);
                if let Some(value) = value.filter(|_| found > self.newest_generation) {
                    self.newest_generation = found;
                    self.value = Some(value.to_vec());
                    claims.newest_copy = copy[..HEADER_BYTES + value.len()].to_vec();
                }
            }
            claims.has_damaged_slot |= claims.damaged_copy_count > 1;
            self.highest_generation = self.highest_generation.max(generation);
            self.slots.push(GenerationSlot { size_class, number, file, generation });
        }
        Ok(())
    }

    /// Replaces the value.
    pub(crate) fn put<D: Device>(
        &mut self,
        device: &mut D,
        value: &[u8],
        scratch: &mut Vec<u8>,
    ) -> Result<(), DiskError> {
        if value.len() > CELL_BYTES_MAX {
            return Err(DiskError::Full);
        }
        let stride = (value.len() + HEADER_BYTES).next_power_of_two();
        let stride = stride.max(usize::try_from(SECTOR_BYTES).unwrap_or(4096));
        let generation = self.highest_generation + 1;
        let at = self.find_free_slot(device, stride.trailing_zeros())?;
        let GenerationSlot { number, file, .. } = self.slots[at];
        scratch.clear();
        encode(scratch, self.group, (generation, self.durable_generation), value);
        let offset = number * 2 * stride as u64;
        // Write the second copy first, so that neither is written if both do not fit.
        device.write_at(file, offset + stride as u64, scratch)?;
        // The slot counts as empty until both copies are written.
        self.slots[at].generation = 0;
        device.write_at(file, offset, scratch)?;
        self.slots[at].generation = generation;
        (self.newest_generation, self.highest_generation) = (generation, generation);
        let old = self.value.get_or_insert_default();
        old.clear();
        old.extend_from_slice(value);
        Ok(())
    }

    /// Returns a slot that cannot hold the newest durable generation, allocating one if necessary.
    fn find_free_slot<D: Device>(
        &mut self,
        device: &mut D,
        size_class: u32,
    ) -> Result<usize, DiskError> {
        let is_free = |slot: &GenerationSlot| {
            let is_never_synced = slot.generation > self.syncing_generation;
            let is_outdated = slot.generation < self.durable_generation;
            slot.size_class == size_class && (is_never_synced || is_outdated)
        };
        if let Some(at) = self.slots.iter().position(is_free) {
            return Ok(at);
        }
        let file = device.open(&format!("{}.{size_class}{}", self.name, Self::SUFFIX))?;
        let number = self.slots.iter().filter(|slot| slot.size_class == size_class).count() as u64;
        self.slots.push(GenerationSlot { size_class, number, file, generation: 0 });
        Ok(self.slots.len() - 1)
    }
}

impl Syncable for Cell {
    fn begin_sync(&mut self) -> u64 {
        self.syncing_generation = self.syncing_generation.max(self.newest_generation);
        self.newest_generation
    }

    fn durable_position(&self) -> u64 {
        self.durable_generation
    }

    fn end_sync<D: Device>(&mut self, _device: &mut D, generation: u64) -> Result<(), DiskError> {
        self.durable_generation = self.durable_generation.max(generation);
        Ok(())
    }
}

/// Evidence collected from all copies of a cell, including invalid ones.
#[derive(Default)]
struct RecoveryEvidence {
    /// The highest generation that any header records as durable.
    durable: u64,
    /// Number of single-sector copies in the current slot that are neither intact nor empty.
    damaged_copy_count: usize,
    /// Whether both copies in some slot are damaged. A power loss can tear only one.
    has_damaged_slot: bool,
    /// An intact copy of the newest generation.
    newest_copy: Vec<u8>,
}

impl RecoveryEvidence {
    /// Returns a copy's generation (0 if unreadable), and its value if that is intact.
    fn read_copy<'c>(&mut self, copy: &'c [u8], group: u32, class: u32) -> (u64, Option<&'c [u8]>) {
        let mut generation = 0;
        if let Some(header) = decode_header(copy, group) {
            generation = header.generation;
            self.durable = self.durable.max(header.durable);
            let value = copy[HEADER_BYTES..].get(..header.length);
            if let Some(value) = value.filter(|value| checksum(copy, value) == header.crc) {
                return (generation, Some(value));
            }
        }
        let is_one_sector = 1_u64 << class == SECTOR_BYTES;
        self.damaged_copy_count += usize::from(is_one_sector && copy.iter().any(|&b| b != 0));
        (generation, None)
    }

    /// Fails if the newest durable value is lost, so that the cell never appears older or empty.
    fn check_no_data_loss(&self, cell: &Cell) -> Result<(), DiskError> {
        let is_lost = cell.newest_generation < self.durable;
        let is_wrecked = cell.value.is_none() && self.has_damaged_slot;
        if is_lost || is_wrecked {
            let what = format!("cell {}: no valid copy of its durable value", cell.name);
            return Err(DiskError::Corrupt(what));
        }
        Ok(())
    }
}

struct Header {
    crc: u32,
    length: usize,
    generation: u64,
    durable: u64,
}

fn encode(out: &mut Vec<u8>, group: u32, (generation, durable): (u64, u64), value: &[u8]) {
    let length = u32::try_from(value.len()).expect("bounded by CELL_BYTES_MAX");
    out.resize(HEADER_BYTES, 0);
    out[8..12].copy_from_slice(&length.to_le_bytes());
    out[12..16].copy_from_slice(&group.to_le_bytes());
    out[16..24].copy_from_slice(&generation.to_le_bytes());
    out[24..32].copy_from_slice(&durable.to_le_bytes());
    let header_crc = crc32c::crc32c(&out[8..HEADER_BYTES]);
    out[4..8].copy_from_slice(&header_crc.to_le_bytes());
    let crc = checksum(out, value);
    out[0..4].copy_from_slice(&crc.to_le_bytes());
    out.extend_from_slice(value);
}

fn checksum(header: &[u8], value: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&header[4..HEADER_BYTES]), value)
}

fn decode_header(copy: &[u8], group: u32) -> Option<Header> {
    let header = copy.first_chunk::<HEADER_BYTES>()?;
    let u32_at = |at: usize| header[at..].first_chunk().map_or(0, |&b| u32::from_le_bytes(b));
    let long = |at: usize| header[at..].first_chunk().map_or(0, |&b| u64::from_le_bytes(b));
    let is_ours = u32_at(4) == crc32c::crc32c(&header[8..]) && u32_at(12) == group;
    is_ours.then(|| Header {
        crc: u32_at(0),
        length: usize::try_from(u32_at(8)).unwrap_or(usize::MAX),
        generation: long(16),
        durable: long(24),
    })
}

/// Returns the size class of a file, if it belongs to `cell`.
pub(crate) fn parse_size_class(file_name: &str, cell: &str) -> Option<u32> {
    let class = file_name.strip_prefix(cell)?.strip_prefix('.')?.strip_suffix(Cell::SUFFIX)?;
    class.parse().ok().filter(|number| (12..=32).contains(number) && class.len() == 2)
}
