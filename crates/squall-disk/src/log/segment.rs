//! A segment: a file with a header and the records of one epoch.

use squall_node::DiskError;

use crate::device::{Device, FileId, read_full};

/// Size of the segment header.
pub(super) const HEADER_BYTES: usize = 72;
const MAGIC: [u8; 8] = *b"squallog";
const VERSION: u32 = 1;

/// The header: `magic · version u32 · epoch u32 · group u32 · previous u32 · previous-end u64 ·
/// first u64 · next u64 · sequence u64 · durable-up-to u64 · crc32c u32`, padded to 72 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    /// The segment's number. Later segments have higher numbers.
    pub(super) epoch: u32,
    /// The checksum of the log's name, which identifies segments of other logs.
    pub(super) group: u32,
    /// The epoch of the previous segment (0 for none), and its valid length.
    pub(super) previous_epoch: u32,
    pub(super) previous_end: u64,
    /// The state of the log at the beginning of this segment.
    pub(super) state: LogCounters,
}

/// The counters of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LogCounters {
    /// Index of the first entry.
    pub(super) first_index: u64,
    /// Index of the next entry.
    pub(super) next_index: u64,
    /// Sequence number of the next record of any type. A number is reused only if its record was
    /// lost before it became durable.
    pub(super) next_sequence: u64,
    /// Sequence number of the last record that is known to be durable.
    pub(super) durable_sequence: u64,
}

impl Header {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let start = out.len();
        out.extend_from_slice(&MAGIC);
        for word in [VERSION, self.epoch, self.group, self.previous_epoch] {
            out.extend_from_slice(&word.to_le_bytes());
        }
        let LogCounters { first_index, next_index, next_sequence, durable_sequence } = self.state;
        for long in [self.previous_end, first_index, next_index, next_sequence, durable_sequence] {
            out.extend_from_slice(&long.to_le_bytes());
        }
        let crc = crc32c::crc32c(&out[start..]);
        out.extend_from_slice(&crc.to_le_bytes());
        out.resize(start + HEADER_BYTES, 0);
    }

    /// Decodes a segment header, or returns `None` if it was never written. A header cannot be
    /// torn, so an invalid one means corruption or a foreign file.
    pub(super) fn decode(bytes: &[u8], epoch: u32, group: u32) -> Result<Option<Self>, String> {
        let Some(bytes) = bytes.first_chunk::<HEADER_BYTES>() else { return Ok(None) };
        if bytes.iter().all(|&byte| byte == 0) {
            return Ok(None);
        }
        let u32_at = |at: usize| bytes[at..].first_chunk().map_or(0, |&b| u32::from_le_bytes(b));
        let long = |at: usize| bytes[at..].first_chunk().map_or(0, |&b| u64::from_le_bytes(b));
        if bytes[..8] != MAGIC {
            return Err("is not a squall log, or its header is damaged".to_owned());
        }
        if u32_at(64) != crc32c::crc32c(&bytes[..64]) {
            return Err("has a damaged header".to_owned());
        }
        if u32_at(8) != VERSION {
            let version = u32_at(8);
            return Err(format!(
                "has format version {version}, but this program supports only version {VERSION}"
            ));
        }
        if (u32_at(12), u32_at(16)) != (epoch, group) {
            return Err("belongs to another log, or was renamed".to_owned());
        }
        let state = LogCounters {
            first_index: long(32),
            next_index: long(40),
            next_sequence: long(48),
            durable_sequence: long(56),
        };
        Ok(Some(Self { epoch, group, previous_epoch: u32_at(20), previous_end: long(24), state }))
    }
}

/// Returns the file name of a segment.
pub(super) fn file_name(log: &str, epoch: u32) -> String {
    format!("{log}.{epoch:08x}{}", super::Log::SUFFIX)
}

/// Returns the epoch of a file, if it is a segment of `log`. An epoch that resembles a date would
/// take over 400 million segments.
pub(crate) fn parse_epoch(file_name: &str, log: &str) -> Option<u32> {
    let epoch = file_name.strip_prefix(log)?.strip_prefix('.')?.strip_suffix(super::Log::SUFFIX)?;
    let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    let is_canonical = epoch.len() == 8 && epoch.bytes().all(is_digit);

    // A date, as in `app.20270108.log`, also has eight digits.
    let is_date = (epoch.starts_with("19") || epoch.starts_with("20"))
        && epoch.bytes().all(|byte| byte.is_ascii_digit());
    u32::from_str_radix(epoch, 16).ok().filter(|&epoch| epoch > 0 && is_canonical && !is_date)
}

/// Reads an entire file.
pub(super) fn read_file<D: Device>(device: &mut D, file: FileId) -> Result<Vec<u8>, DiskError> {
    let length = device.len(file)?;
    let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
    let read = read_full(device, file, 0, &mut bytes)?;
    bytes.truncate(read);
    Ok(bytes)
}
