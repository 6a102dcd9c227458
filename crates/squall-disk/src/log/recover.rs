//! Log recovery: follows the chain of segments, replays it, and discards any torn tail.

use std::collections::VecDeque;

use squall_collections::SortedMap;
use squall_node::DiskError;

use super::record::{self, ALIGN, RecordType};
use super::segment::{self, Header, LogCounters};
use super::{EntryLocation, Log, Segment};
use crate::device::{Device, FileId};
use crate::store::{TrustLevel, name_checksum};

/// All segments of a log that are on the disk, by epoch.
type SegmentsByEpoch = SortedMap<u32, LoadedSegment>;

/// The granularity at which the zeros at the end of a segment are skipped.
const ZERO_SKIP_BYTES: usize = 512;

struct LoadedSegment {
    file: FileId,
    bytes: Vec<u8>,
    header: Option<Header>,
}

impl Log {
    /// Loads a log, and rewrites the records that may not have reached the disk.
    pub(crate) fn load<D: Device>(
        device: &mut D,
        name: &str,
        trust: TrustLevel,
        ignores_checksums: bool,
    ) -> Result<Self, DiskError> {
        let group = name_checksum(name);
        let mut found = SegmentsByEpoch::new();
        for file_name in device.names()? {
            let Some(epoch) = segment::parse_epoch(&file_name, name) else { continue };
            let file = device.open(&file_name)?;
            let bytes = segment::read_file(device, file)?;
            let header = Header::decode(&bytes, epoch, group)
                .or_else(|what| if trust.accepts_loss { Ok(None) } else { Err(what) })
                .map_err(|what| DiskError::Corrupt(format!("log {name}: {file_name} {what}")))?;
            found.insert(epoch, LoadedSegment { file, bytes, header });
        }
        let epoch_max = found.last_key_value().map_or(0, |(&epoch, _)| epoch);
        let empty = Self { ignores_checksums, ..Self::empty(name, group, epoch_max) };
        let mut log = empty.clone();
        // A segment is not part of the log if the segment that it continues was lost.
        for last in found.values().rev().filter_map(|piece| piece.header) {
            let mut candidate = empty.clone();
            candidate.replay(&found, &segment_chain(&found, last));
            if candidate.entries.iter().all(|entry| entry.epoch > 0) {
                log = candidate;
                break;
            }
        }
        let claimed = if trust.accepts_loss { 0 } else { log.check_no_data_loss(&found)? };
        if let Some(durable) = trust.trusted_upto {
            log.rewrite_unsynced_records(device, &found, durable.max(claimed))?;
        }
        let is_live = |epoch: u32| log.segments.iter().any(|segment| segment.epoch == epoch);
        log.orphans = found.keys().copied().filter(|&epoch| !is_live(epoch)).collect();
        // The next write must go to a segment with a higher epoch than any orphan.
        log.is_sealed |= !log.orphans.is_empty();
        log.state.durable_sequence = if trust.is_settled { log.state.next_sequence - 1 } else { 0 };
        Ok(log)
    }

    fn empty(name: &str, group: u32, epoch_max: u32) -> Self {
        Self {
            name: name.to_owned(),
            group,
            ignores_checksums: false,
            state: LogCounters {
                first_index: 1,
                next_index: 1,
                next_sequence: 1,
                durable_sequence: 0,
            },
            entries: VecDeque::new(),
            segments: Vec::new(),
            end: 0,
            is_sealed: true,
            wants_new_segment: false,
            epoch_max,
            orphans: Vec::new(),
            obsolete_segments: Vec::new(),
        }
    }

    /// Replays a chain of segments, up to its first hole.
    fn replay(&mut self, found: &SegmentsByEpoch, chain: &[(u32, Header)]) {
        let mut pieces = chain.iter().peekable();
        let mut is_first = true;
        while let Some(&(epoch, header)) = pieces.next() {
            let piece = &found[&epoch];
            if std::mem::take(&mut is_first) {
                self.init_from_header(header);
            } else if (
                header.state.first_index,
                header.state.next_index,
                header.state.next_sequence,
            ) != (self.state.first_index, self.state.next_index, self.state.next_sequence)
            {
                return;
            }
            self.segments.push(Segment { epoch, file: piece.file });
            let is_last = pieces.peek().is_none();
            let limit = pieces.peek().map_or(piece.bytes.len() as u64, |(_, it)| it.previous_end);
            let limit = usize::try_from(limit).unwrap_or(usize::MAX).min(piece.bytes.len());
            let end = self.replay_segment(epoch, &piece.bytes[..limit]);
            self.end = end as u64;
            self.is_sealed = !is_last || piece.bytes[end..].iter().any(|&b| b != 0);
            if pieces.peek().is_some_and(|(_, it)| it.previous_end != self.end) {
                return;
            }
        }
    }

    /// Initializes the state from the oldest segment's header. Earlier segments were compacted.
    fn init_from_header(&mut self, header: Header) {
        self.state = header.state;
        let missing = EntryLocation { epoch: 0, size: 0, offset: 0 };
        let count = header.state.next_index.saturating_sub(header.state.first_index);
        self.entries.extend(std::iter::repeat_n(missing, usize::try_from(count).unwrap_or(0)));
    }

    /// Replays the intact records that continue the log, and returns the offset where they end.
    fn replay_segment(&mut self, epoch: u32, bytes: &[u8]) -> usize {
        let mut at = segment::HEADER_BYTES;
        let (group, ignores_checksums) = (self.group, self.ignores_checksums);
        let parse = |at: usize| record::parse(bytes.get(at..)?, epoch, group, ignores_checksums);
        while let Some(parsed) = parse(at) {
            let header = parsed.header;
            let is_next = match header.record_type {
                RecordType::Entry => header.index == self.state.next_index,
                RecordType::TruncateFrom => {
                    self.state.first_index <= header.index && header.index < self.state.next_index
                }
                RecordType::CompactTo => self.state.first_index <= header.index,
            };
            if parsed.payload.is_none() || !is_next || at + parsed.size > bytes.len() {
                break;
            }
            match header.record_type {
                RecordType::Entry => {
                    let size = u32::try_from(parsed.size).expect("a record's length fits in a u32");
                    self.entries.push_back(EntryLocation { epoch, size, offset: at as u64 });
                    self.state.next_index += 1;
                }
                RecordType::TruncateFrom => self.apply_truncation(header.index),
                RecordType::CompactTo => self.apply_compaction(header.index),
            }
            self.state.next_sequence += 1;
            at += parsed.size;
        }
        at
    }

    /// Distinguishes an unacknowledged torn tail from corruption: the log is corrupt if any
    /// surviving header claims that a missing record was durable. Returns the sequence number of
    /// the last record known to be durable.
    fn check_no_data_loss(&self, found: &SegmentsByEpoch) -> Result<u64, DiskError> {
        let claimed = found
            .iter()
            .map(|(&epoch, piece)| max_durable_sequence(piece, epoch, self.group))
            .max();
        let claimed = claimed.unwrap_or(0);
        if claimed >= self.state.next_sequence {
            return Err(self.corruption_error(self.state.next_index));
        }
        Ok(claimed)
    }

    /// Rewrites the records after sequence number `durable` in place. The bytes are identical, so a
    /// torn write is harmless. A segment with no older records also has its directory entry
    /// rewritten.
    fn rewrite_unsynced_records<D: Device>(
        &self,
        device: &mut D,
        found: &SegmentsByEpoch,
        durable: u64,
    ) -> Result<(), DiskError> {
        let mut end = self.end;
        for Segment { epoch, file } in self.segments.iter().rev() {
            let LoadedSegment { bytes, header, .. } = &found[epoch];
            let Some(header) = header else { continue };
            let upto = usize::try_from(end).unwrap_or(usize::MAX).min(bytes.len());
            let is_new = header.state.next_sequence > durable;
            let from =
                if is_new { 0 } else { self.record_end_offset(&bytes[..upto], header, durable) };
            if is_new {
                device.renew_name(*file)?;
            }
            if from < upto {
                device.write_at(*file, from as u64, &bytes[from..upto])?;
            }
            if !is_new {
                break;
            }
            end = header.previous_end;
        }
        Ok(())
    }

    /// Returns the offset at which the record `sequence` ends in the given segment.
    fn record_end_offset(&self, bytes: &[u8], header: &Header, sequence: u64) -> usize {
        let mut at = segment::HEADER_BYTES;
        for _ in header.state.next_sequence..=sequence {
            // These records were just verified, so their checksums can be skipped.
            let record = bytes.get(at..);
            let record = record.and_then(|it| record::parse(it, header.epoch, self.group, true));
            let Some(record) = record else { break };
            at += record.size;
        }
        at
    }
}

/// Returns a segment and its predecessors, oldest first.
fn segment_chain(found: &SegmentsByEpoch, last: Header) -> Vec<(u32, Header)> {
    let header = |epoch: u32| found.get(&epoch).and_then(|piece| piece.header);
    let mut chain: Vec<_> = std::iter::successors(Some(last), |it| {
        header(it.previous_epoch).filter(|previous| previous.epoch < it.epoch)
    })
    .map(|it| (it.epoch, it))
    .collect();
    chain.reverse();
    chain
}

/// Returns the highest sequence number that any header in a segment claims to be durable. Claims in
/// a discarded tail count too, since durable records are never discarded.
fn max_durable_sequence(piece: &LoadedSegment, epoch: u32, group: u32) -> u64 {
    let mut claimed = piece.header.map_or(0, |header| header.state.durable_sequence);
    let mut at = segment::HEADER_BYTES;
    // No record starts in the preallocated zeros.
    let blank =
        piece.bytes.rchunks(ZERO_SKIP_BYTES).take_while(|it| **it == [0; ZERO_SKIP_BYTES]).count();
    while at < piece.bytes.len() - blank * ZERO_SKIP_BYTES {
        match record::parse(&piece.bytes[at..], epoch, group, false) {
            Some(parsed) => {
                claimed = claimed.max(parsed.header.durable);
                at += parsed.size;
            }
            None => at += ALIGN,
        }
    }
    claimed
}
