//! Log recovery: follows the chain of segments, replays it, and discards any torn tail.

use std::collections::{BTreeMap, VecDeque};

use squall_node::DiskError;

use super::record::{self, ALIGN, What};
use super::segment::{self, Header, State};
use super::{Entry, Log, Segment};
use crate::device::{Device, FileId};
use crate::store::{Trust, group_of};

/// All segments of a log that are on the disk, by epoch.
type Found = BTreeMap<u32, Piece>;

/// The granularity at which the zeros at the end of a segment are skipped.
const BLANK_BYTES: usize = 512;

struct Piece {
    file: FileId,
    bytes: Vec<u8>,
    header: Option<Header>,
}

impl Log {
    /// Loads a log, and rewrites the records that may not have reached the disk.
    pub(crate) fn load<D: Device>(
        device: &mut D,
        name: &str,
        trust: Trust,
        ignores_checksums: bool,
    ) -> Result<Self, DiskError> {
        let group = group_of(name);
        let mut found = Found::new();
        for file_name in device.names()? {
            let Some(epoch) = segment::epoch_of(&file_name, name) else { continue };
            let file = device.open(&file_name)?;
            let bytes = segment::read_whole(device, file)?;
            let header = Header::decode(&bytes, epoch, group)
                .map_err(|what| DiskError::Corrupt(format!("log {name}: {file_name} {what}")))?;
            found.insert(epoch, Piece { file, bytes, header });
        }
        let epoch_max = found.last_key_value().map_or(0, |(&epoch, _)| epoch);
        let empty = Self { ignores_checksums, ..Self::empty(name, group, epoch_max) };
        let mut log = empty.clone();
        // A segment is not part of the log if the segment that it continues was lost.
        for last in found.values().rev().filter_map(|piece| piece.header) {
            let mut candidate = empty.clone();
            candidate.replay(&found, &chain(&found, last));
            if candidate.entries.iter().all(|entry| entry.epoch > 0) {
                log = candidate;
                break;
            }
        }
        let claimed = log.judge(&found)?;
        if let Some(durable) = trust.only_upto {
            log.rewrite(device, &found, durable.max(claimed))?;
        }
        let is_kept = |epoch: u32| log.chain.iter().any(|segment| segment.epoch == epoch);
        log.orphans = found.keys().copied().filter(|&epoch| !is_kept(epoch)).collect();
        // The next write must go to a segment with a higher epoch than any orphan.
        log.is_sealed |= !log.orphans.is_empty();
        log.state.durable = if trust.is_settled { log.state.sequence - 1 } else { 0 };
        Ok(log)
    }

    fn empty(name: &str, group: u32, epoch_max: u32) -> Self {
        Self {
            name: name.to_owned(),
            group,
            ignores_checksums: false,
            state: State { first: 1, next: 1, sequence: 1, durable: 0 },
            entries: VecDeque::new(),
            chain: Vec::new(),
            end: 0,
            is_sealed: true,
            epoch_max,
            orphans: Vec::new(),
            outdated: Vec::new(),
        }
    }

    /// Replays a chain of segments, up to its first hole.
    fn replay(&mut self, found: &Found, chain: &[(u32, Header)]) {
        let mut pieces = chain.iter().peekable();
        let mut is_first = true;
        while let Some(&(epoch, header)) = pieces.next() {
            let piece = &found[&epoch];
            if std::mem::take(&mut is_first) {
                self.begin(header);
            } else if (header.state.first, header.state.next, header.state.sequence)
                != (self.state.first, self.state.next, self.state.sequence)
            {
                return;
            }
            self.chain.push(Segment { epoch, file: piece.file });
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
    fn begin(&mut self, header: Header) {
        self.state = header.state;
        let missing = Entry { epoch: 0, size: 0, offset: 0 };
        let count = header.state.next.saturating_sub(header.state.first);
        self.entries.extend(std::iter::repeat_n(missing, usize::try_from(count).unwrap_or(0)));
    }

    /// Replays the intact records that continue the log, and returns the offset where they end.
    fn replay_segment(&mut self, epoch: u32, bytes: &[u8]) -> usize {
        let mut at = segment::HEADER_BYTES;
        let (group, ignores_checksums) = (self.group, self.ignores_checksums);
        let parse = |at: usize| record::parse(bytes.get(at..)?, epoch, group, ignores_checksums);
        while let Some(parsed) = parse(at) {
            let header = parsed.header;
            let is_next = match header.what {
                What::Entry => header.index == self.state.next,
                What::TruncateFrom => {
                    self.state.first <= header.index && header.index < self.state.next
                }
                What::CompactTo => self.state.first <= header.index,
            };
            if parsed.payload.is_none() || !is_next || at + parsed.size > bytes.len() {
                break;
            }
            match header.what {
                What::Entry => {
                    let size = u32::try_from(parsed.size).expect("a record's length fits in a u32");
                    self.entries.push_back(Entry { epoch, size, offset: at as u64 });
                    self.state.next += 1;
                }
                What::TruncateFrom => self.truncated(header.index),
                What::CompactTo => self.compacted(header.index),
            }
            self.state.sequence += 1;
            at += parsed.size;
        }
        at
    }

    /// Distinguishes an unacknowledged torn tail from corruption: the log is corrupt if any
    /// surviving header claims that a missing record was durable. Returns the sequence number of
    /// the last record known to be durable.
    fn judge(&self, found: &Found) -> Result<u64, DiskError> {
        let claimed = found.iter().map(|(&epoch, piece)| claims(piece, epoch, self.group)).max();
        let claimed = claimed.unwrap_or(0);
        if claimed >= self.state.sequence {
            return Err(self.damaged(self.state.next));
        }
        Ok(claimed)
    }

    /// Rewrites the records after sequence number `durable` in place. The bytes are identical, so a
    /// torn write is harmless. A segment with no older records also has its directory entry
    /// rewritten.
    fn rewrite<D: Device>(
        &self,
        device: &mut D,
        found: &Found,
        durable: u64,
    ) -> Result<(), DiskError> {
        let mut end = self.end;
        for Segment { epoch, file } in self.chain.iter().rev() {
            let Piece { bytes, header, .. } = &found[epoch];
            let Some(header) = header else { continue };
            let upto = usize::try_from(end).unwrap_or(usize::MAX).min(bytes.len());
            let is_new = header.state.sequence > durable;
            let from = if is_new { 0 } else { self.end_of(&bytes[..upto], header, durable) };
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
    fn end_of(&self, bytes: &[u8], header: &Header, sequence: u64) -> usize {
        let mut at = segment::HEADER_BYTES;
        for _ in header.state.sequence..=sequence {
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
fn chain(found: &Found, last: Header) -> Vec<(u32, Header)> {
    let header = |epoch: u32| found.get(&epoch).and_then(|piece| piece.header);
    let mut chain: Vec<_> = std::iter::successors(Some(last), |it| {
        header(it.previous).filter(|previous| previous.epoch < it.epoch)
    })
    .map(|it| (it.epoch, it))
    .collect();
    chain.reverse();
    chain
}

/// Returns the highest sequence number that any header in a segment claims to be durable. Claims in
/// a discarded tail count too, since durable records are never discarded.
fn claims(piece: &Piece, epoch: u32, group: u32) -> u64 {
    let mut claimed = piece.header.map_or(0, |header| header.state.durable);
    let mut at = segment::HEADER_BYTES;
    // No record starts in the preallocated zeros.
    let blank = piece.bytes.rchunks(BLANK_BYTES).take_while(|it| **it == [0; BLANK_BYTES]).count();
    while at < piece.bytes.len() - blank * BLANK_BYTES {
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
