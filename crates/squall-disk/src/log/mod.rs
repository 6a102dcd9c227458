//! Logs: numbered records, appended to a chain of segments.
//!
//! Data that may be durable is never overwritten: truncation and compaction are records too. After
//! a restart, writing continues after the last intact record. If anything but zeros follows that
//! record, a new segment is started, and its header records the valid length of the previous one. A
//! discarded tail can therefore never be mistaken for records.

mod record;
mod recover;
mod segment;

use std::collections::VecDeque;

use squall_node::{Bounds, DiskError, READ_BYTES_MAX, Record};

use self::record::RecordType;
use self::segment::LogCounters;
pub(crate) use self::segment::parse_epoch;
use crate::device::{Device, FileId, read_full};
use crate::store::{PAYLOAD_BYTES_MAX, SEGMENT_BYTES_MAX, Syncable};

/// [`Log::end_segment`] ignores a smaller segment.
const ENDED_SEGMENT_BYTES_MIN: u64 = 256 << 10;
/// The size limit of a segment grows with every this many, since each takes a file descriptor.
const SEGMENTS_PER_SIZE: u64 = 16;

/// The in-memory state of a log.
///
/// - `segments` is in ascending order of epochs; each segment continues the one before it.
/// - `entries` holds the locations of `state.first .. state.next`.
/// - Records are written at `end` of the last segment, or, if it is sealed, to a new one.
#[derive(Clone, Debug)]
pub(crate) struct Log {
    name: String,
    group: u32,
    /// Whether checksums are ignored when reading.
    ignores_checksums: bool,
    state: LogCounters,
    entries: VecDeque<EntryLocation>,
    segments: Vec<Segment>,
    end: u64,
    is_sealed: bool,
    /// See [`Log::end_segment`].
    wants_new_segment: bool,
    /// The highest epoch seen, including segments outside the chain.
    epoch_max: u32,
    /// Segments outside the chain. The next write to the log removes them.
    orphans: Vec<u32>,
    /// Segments that can be removed once the record with the given sequence number is durable.
    obsolete_segments: Vec<(u64, FileId)>,
}

#[derive(Clone, Copy, Debug)]
struct Segment {
    epoch: u32,
    file: FileId,
}

/// The location of an entry. Epoch 0 means that its segment is missing.
#[derive(Clone, Copy, Debug)]
struct EntryLocation {
    epoch: u32,
    size: u32,
    offset: u64,
}

impl Log {
    /// The file name suffix of segments.
    pub(crate) const SUFFIX: &'static str = ".log";

    /// Checks that the log contains the record `sequence`, which is known to have been durable.
    pub(crate) fn require_sequence(self, sequence: u64) -> Result<Self, DiskError> {
        if self.state.next_sequence <= sequence {
            return Err(self.corruption_error(self.state.next_index));
        }
        Ok(self)
    }

    pub(crate) fn bounds(&self) -> Bounds {
        Bounds { first: self.state.first_index, next: self.state.next_index }
    }

    /// Appends an entry and returns its index.
    pub(crate) fn append<D: Device>(
        &mut self,
        device: &mut D,
        (term, kind): (u64, u8),
        payload: &[u8],
        scratch: &mut Vec<u8>,
    ) -> Result<u64, DiskError> {
        if payload.len() > PAYLOAD_BYTES_MAX {
            return Err(DiskError::Full);
        }
        let index = self.state.next_index;
        let entry =
            self.append_record(device, (RecordType::Entry, index), (term, kind), payload, scratch)?;
        self.entries.push_back(entry);
        self.state.next_index += 1;
        Ok(index)
    }

    /// Removes the entry at `index` and all later ones.
    pub(crate) fn truncate_from<D: Device>(
        &mut self,
        device: &mut D,
        index: u64,
        scratch: &mut Vec<u8>,
    ) -> Result<(), DiskError> {
        if index < self.state.first_index {
            return Err(DiskError::OutOfRange);
        }
        if index < self.state.next_index {
            self.append_record(device, (RecordType::TruncateFrom, index), (0, 0), &[], scratch)?;
            self.apply_truncation(index);
        }
        Ok(())
    }

    /// Discards the entries up to `index`. If `index` is past the last entry, the log continues at
    /// `index + 1`.
    pub(crate) fn compact<D: Device>(
        &mut self,
        device: &mut D,
        index: u64,
        scratch: &mut Vec<u8>,
    ) -> Result<(), DiskError> {
        if index < self.state.first_index {
            return Ok(());
        }
        self.append_record(device, (RecordType::CompactTo, index), (0, 0), &[], scratch)?;
        self.apply_compaction(index);
        let last = self.segments.last().map_or(0, |segment| segment.epoch);
        let oldest = self.entries.front().map_or(last, |entry| entry.epoch);
        let obsolete = self.segments.partition_point(|segment| segment.epoch < oldest);
        let sequence = self.state.next_sequence - 1;
        self.obsolete_segments
            .extend(self.segments.drain(..obsolete).map(|segment| (sequence, segment.file)));
        Ok(())
    }

    /// Passes entries to `sink`; see [`squall_node::Disk::read`].
    pub(crate) fn read<D: Device>(
        &self,
        device: &mut D,
        (from, upto): (u64, u64),
        sink: &mut dyn FnMut(Record<'_>),
        buffer: &mut Vec<u8>,
    ) -> Result<u64, DiskError> {
        if from < self.state.first_index || from >= self.state.next_index {
            return Err(DiskError::OutOfRange);
        }
        let upto = upto.min(self.state.next_index);
        let (mut at, mut budget) = (from, READ_BYTES_MAX);
        while at < upto && (at == from || entry_size(self.entry_location(at)) <= budget) {
            let (end, span) = self.contiguous_run(at, upto, budget);
            let start = self.entry_location(at);
            buffer.resize(span, 0);
            let read = read_full(device, self.segment_file(start.epoch), start.offset, buffer)?;
            for index in at..end {
                let skip = usize::try_from(self.entry_location(index).offset - start.offset);
                let bytes = buffer[..read].get(skip.unwrap_or(usize::MAX)..).unwrap_or_default();
                self.emit_record(bytes, start.epoch, index, sink)?;
            }
            (at, budget) = (end, budget.saturating_sub(span));
        }
        Ok(at)
    }

    /// Finds the run of entries from `at` that share a segment and fit in `budget`. Returns the
    /// index after the run, and its size in bytes.
    fn contiguous_run(&self, at: u64, upto: u64, budget: usize) -> (u64, usize) {
        let start = self.entry_location(at);
        let (mut end, mut span) = (at + 1, entry_size(start));
        while end < upto {
            let entry = self.entry_location(end);
            if entry.epoch != start.epoch {
                break;
            }
            let wider = entry.offset - start.offset + u64::from(entry.size);
            match usize::try_from(wider) {
                Ok(wider) if wider <= budget => span = wider,
                _ => break,
            }
            end += 1;
        }
        (end, span)
    }

    fn emit_record(
        &self,
        bytes: &[u8],
        epoch: u32,
        index: u64,
        sink: &mut dyn FnMut(Record<'_>),
    ) -> Result<(), DiskError> {
        let parsed = record::parse(bytes, epoch, self.group, self.ignores_checksums);
        let parsed = parsed
            .filter(|it| (it.header.record_type, it.header.index) == (RecordType::Entry, index));
        let Some((header, payload)) = parsed.and_then(|it| Some((it.header, it.payload?))) else {
            return Err(self.corruption_error(index));
        };
        sink(Record { index, term: header.term, kind: header.kind, payload });
        Ok(())
    }

    /// Puts later records in a new segment, so that compaction can delete all earlier ones.
    pub(crate) const fn end_segment(&mut self) {
        self.wants_new_segment = self.end >= ENDED_SEGMENT_BYTES_MIN;
    }

    /// Appends a record, starting a new segment if necessary. If there is no inode or descriptor
    /// for one, the last segment keeps growing.
    fn append_record<D: Device>(
        &mut self,
        device: &mut D,
        (record_type, index): (RecordType, u64),
        (term, kind): (u64, u8),
        payload: &[u8],
        scratch: &mut Vec<u8>,
    ) -> Result<EntryLocation, DiskError> {
        let (epoch, group, durable) = (self.epoch_max, self.group, self.state.durable_sequence);
        let header = record::Header { epoch, group, kind, record_type, index, term, durable };
        let limit = SEGMENT_BYTES_MAX * (1 + self.segments.len() as u64 / SEGMENTS_PER_SIZE);
        if self.is_sealed || self.wants_new_segment || self.end >= limit {
            let first = record::Header { epoch: epoch + 1, ..header };
            match self.write_record(device, &first, payload, scratch) {
                Err(DiskError::Full) if !self.is_sealed => {}
                written => return written,
            }
        }
        self.write_record(device, &header, payload, scratch)
    }

    /// Writes a record to the segment that its header names, which is the last one or a new one.
    fn write_record<D: Device>(
        &mut self,
        device: &mut D,
        header: &record::Header,
        payload: &[u8],
        scratch: &mut Vec<u8>,
    ) -> Result<EntryLocation, DiskError> {
        scratch.clear();
        let (epoch, is_new) = (header.epoch, header.epoch > self.epoch_max);
        let last = self.segments.last().copied();
        assert!(is_new || last.is_some_and(|segment| segment.epoch == self.epoch_max));
        if is_new {
            let previous_epoch = last.map_or(0, |segment| segment.epoch);
            let (group, state) = (self.group, self.state);
            segment::Header { epoch, group, previous_epoch, previous_end: self.end, state }
                .encode(scratch);
        }
        let start = scratch.len();
        record::encode(scratch, header, payload);
        let size = u32::try_from(scratch.len() - start).expect("bounded by PAYLOAD_BYTES_MAX");
        let file = match last {
            Some(segment) if !is_new => segment.file,
            _ => device.open(&segment::file_name(&self.name, epoch))?,
        };
        let at = if is_new { 0 } else { self.end };
        device.write_at(file, at, scratch)?;
        if is_new {
            self.segments.push(Segment { epoch, file });
            self.epoch_max = epoch;
            (self.is_sealed, self.wants_new_segment) = (false, false);
            self.drop_orphan_segments(device)?;
        }
        self.end = at + scratch.len() as u64;
        self.state.next_sequence += 1;
        Ok(EntryLocation { epoch, size, offset: at + start as u64 })
    }

    fn drop_orphan_segments<D: Device>(&mut self, device: &mut D) -> Result<(), DiskError> {
        for epoch in std::mem::take(&mut self.orphans) {
            let file = device.open(&segment::file_name(&self.name, epoch))?;
            device.remove(file)?;
        }
        Ok(())
    }

    fn apply_truncation(&mut self, index: u64) {
        let new_len = usize::try_from(index - self.state.first_index).unwrap_or(usize::MAX);
        self.entries.truncate(new_len);
        self.state.next_index = index;
    }

    fn apply_compaction(&mut self, index: u64) {
        let gone = usize::try_from(index + 1 - self.state.first_index).unwrap_or(usize::MAX);
        self.entries.drain(..gone.min(self.entries.len()));
        self.state.first_index = index + 1;
        self.state.next_index = self.state.next_index.max(index + 1);
    }

    fn entry_location(&self, index: u64) -> EntryLocation {
        let at =
            usize::try_from(index - self.state.first_index).expect("the index is within the log");
        self.entries[at]
    }

    fn segment_file(&self, epoch: u32) -> FileId {
        let at = self.segments.partition_point(|segment| segment.epoch < epoch);
        self.segments[at].file
    }

    fn corruption_error(&self, index: u64) -> DiskError {
        DiskError::Corrupt(format!("log {}: record {index}", self.name))
    }
}

impl Syncable for Log {
    fn begin_sync(&mut self) -> u64 {
        self.state.next_sequence - 1
    }

    fn durable_position(&self) -> u64 {
        self.state.durable_sequence
    }

    fn end_sync<D: Device>(&mut self, device: &mut D, sequence: u64) -> Result<(), DiskError> {
        self.state.durable_sequence = self.state.durable_sequence.max(sequence);
        while let Some(&(needed, file)) = self.obsolete_segments.first() {
            if needed > self.state.durable_sequence {
                break;
            }
            device.remove(file)?;
            self.obsolete_segments.remove(0);
        }
        Ok(())
    }
}

const fn entry_size(entry: EntryLocation) -> usize {
    entry.size as usize
}
