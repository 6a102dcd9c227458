//! One record: `len u32 · crc32c u32 · epoch u32 · group u32 · kind u8 · flags u8 · index u64 ·
//! term u64 · durable-up-to u64 · header-crc u32 · payload · pad to 8`, little endian.
//!
//! The header has its own checksum, so that a record with a damaged payload can still be
//! identified.

/// Size of the record header.
pub(super) const HEADER_BYTES: usize = 46;
/// Alignment of records in a segment.
pub(super) const ALIGN: usize = 8;

/// The type of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordType {
    /// An entry appended by the node.
    Entry,
    /// Removes the entry at `index` and all later ones.
    TruncateFrom,
    /// Discards all entries up to `index`.
    CompactTo,
}

/// The header of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) epoch: u32,
    pub(super) group: u32,
    pub(super) kind: u8,
    pub(super) record_type: RecordType,
    pub(super) index: u64,
    pub(super) term: u64,
    /// The sequence number of the last record that was known to be durable when this one was
    /// written.
    pub(super) durable: u64,
}

/// A record in a buffer.
#[derive(Clone, Copy, Debug)]
pub(super) struct ParsedRecord<'b> {
    pub(super) header: Header,
    /// The payload, or `None` if it is damaged.
    pub(super) payload: Option<&'b [u8]>,
    /// Total size of the record.
    pub(super) size: usize,
}

/// Returns the size of a record with a payload of this length.
pub(super) const fn record_size(payload: usize) -> usize {
    (HEADER_BYTES + payload).next_multiple_of(ALIGN)
}

/// Appends a record.
pub(super) fn encode(out: &mut Vec<u8>, header: &Header, payload: &[u8]) {
    let length = u32::try_from(payload.len()).expect("bounded by PAYLOAD_BYTES_MAX");
    let mut bytes = [0_u8; HEADER_BYTES];
    bytes[0..4].copy_from_slice(&length.to_le_bytes());
    bytes[8..12].copy_from_slice(&header.epoch.to_le_bytes());
    bytes[12..16].copy_from_slice(&header.group.to_le_bytes());
    bytes[16] = header.kind;
    bytes[17] = match header.record_type {
        RecordType::Entry => 0,
        RecordType::TruncateFrom => 1,
        RecordType::CompactTo => 2,
    };
    bytes[18..26].copy_from_slice(&header.index.to_le_bytes());
    bytes[26..34].copy_from_slice(&header.term.to_le_bytes());
    bytes[34..42].copy_from_slice(&header.durable.to_le_bytes());
    let header_crc = header_checksum(&bytes);
    bytes[42..46].copy_from_slice(&header_crc.to_le_bytes());
    let crc = crc32c::crc32c_append(crc32c::crc32c(&bytes[8..]), payload);
    bytes[4..8].copy_from_slice(&crc.to_le_bytes());
    out.extend_from_slice(&bytes);
    out.extend_from_slice(payload);
    out.resize(out.len() + record_size(payload.len()) - HEADER_BYTES - payload.len(), 0);
}

/// Parses the record at the start of `bytes`, if its header is intact and matches `epoch` and
/// `group`. Checksums are ignored if `ignores_checksums` is set.
pub(super) fn parse(
    bytes: &[u8],
    epoch: u32,
    group: u32,
    ignores_checksums: bool,
) -> Option<ParsedRecord<'_>> {
    let head = bytes.first_chunk::<HEADER_BYTES>()?;
    let u32_at = |at: usize| head[at..].first_chunk().map_or(0, |&b| u32::from_le_bytes(b));
    let long = |at: usize| head[at..].first_chunk().map_or(0, |&b| u64::from_le_bytes(b));
    let is_intact = || ignores_checksums || u32_at(42) == header_checksum(head);
    if (u32_at(8), u32_at(12)) != (epoch, group) || !is_intact() {
        return None;
    }
    let record_type = match head[17] {
        0 => RecordType::Entry,
        1 => RecordType::TruncateFrom,
        2 => RecordType::CompactTo,
        _ => return None,
    };
    let (kind, index, term, durable) = (head[16], long(18), long(26), long(34));
    let header = Header { epoch, group, kind, record_type, index, term, durable };
    let length = usize::try_from(u32_at(0)).ok()?;
    let crc = |payload: &[u8]| crc32c::crc32c_append(crc32c::crc32c(&head[8..]), payload);
    let payload = bytes[HEADER_BYTES..].get(..length);
    let payload = payload.filter(|payload| ignores_checksums || crc(payload) == u32_at(4));
    Some(ParsedRecord { header, payload, size: record_size(length) })
}

/// Returns the checksum of the header, excluding its two checksum fields.
fn header_checksum(header: &[u8; HEADER_BYTES]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&header[0..4]), &header[8..42])
}
