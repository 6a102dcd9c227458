//! The snapshot format: every tube, key, lease and job. Indexes that can be derived from these are
//! omitted.
//!
//! A snapshot is written and read in batches of rows. A cursor's upper bits hold the section. Its
//! lower bits hold the next row when writing, and the number of remaining rows when reading.

use std::sync::Arc;

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_replica::SnapshotSource;

use super::job::{IdempotencyRecord, JobState, Lease, StoredJob, StoredTube};
use super::{Queue, RULES, Rule};
use crate::codec::{Codec, decode_exact, record};
use crate::command::Tube;

/// The snapshot format version. Later releases must also be able to read this version.
const VERSION: u64 = 1;
/// The version for a restored queue, in which the offset of its tokens precedes the header.
const VERSION_WITH_OFFSET: u64 = 2;
/// Number of rows written or read per batch.
const BATCH_ROWS: usize = 64;

/// Number of cursor bits below the section number.
const SECTION_SHIFT: u32 = 60;
const TUBES: u64 = 1;
const KEYS: u64 = 2;
const LEASES: u64 = 3;
const JOBS: u64 = 4;

/// The snapshot header, which holds the queue's scalar fields.
struct SnapshotHeader {
    last_sequence: u64,
    last_id: u64,
    last_tube: u32,
    now_ms: u64,
    evicted_stats: Tube,
    disabled_rule: u32,
}

record!(SnapshotHeader { last_sequence, last_id, last_tube, now_ms, evicted_stats, disabled_rule });

const fn encode_cursor(section: u64, row: u64) -> u64 {
    section << SECTION_SHIFT | row
}

impl Queue {
    /// Writes a batch of rows and returns the next cursor. All ids start at 1, so row 0 marks the
    /// start of a section.
    pub(super) fn write_snapshot_batch(
        &mut self,
        at: u64,
        sink: &mut dyn FnMut(&[u8]),
    ) -> Option<u64> {
        let mut out = Vec::new();
        if at == 0 {
            if !self.is_rule_enabled(Rule::KeepReserved) {
                let reserved: Vec<u64> = self.leases.iter().map(|(id, _)| *id).collect();
                reserved.into_iter().for_each(|id| self.remove(id));
            }
            match self.token_offset {
                0 => put_u64(&mut out, VERSION),
                offset => {
                    put_u64(&mut out, VERSION_WITH_OFFSET);
                    put_u64(&mut out, offset);
                }
            }
            encode_row(&mut out, &self.snapshot_header());
        }
        let (section, row) = (TUBES.max(at >> SECTION_SHIFT), at & (encode_cursor(1, 0) - 1));
        if row == 0 {
            let count = match section {
                TUBES => self.tubes.len(),
                KEYS => self.keys.len(),
                LEASES => self.leases.len(),
                _ => self.jobs.len(),
            };
            put_u64(&mut out, count as u64);
        }
        let next = match section {
            TUBES => {
                let from = u32::try_from(row).unwrap_or(u32::MAX);
                encode_rows(&mut out, self.tubes.iter_from(&from), |tube, _| u64::from(*tube))
            }
            KEYS => {
                let names = self.key_ages.iter_from(&row).map(|(_, name)| name);
                let keys = names.filter_map(|name| Some((name, self.keys.get(&**name)?)));
                encode_rows(&mut out, keys, |_, keyed| keyed.sequence)
            }
            LEASES => encode_rows(&mut out, self.leases.iter_from(&row), |id, _| *id),
            _ => encode_rows(&mut out, self.jobs.iter_from(&row), |id, _| *id),
        };
        sink(&out);
        match next {
            Some(row) => Some(encode_cursor(section, row)),
            None => (section < JOBS).then(|| encode_cursor(section + 1, 0)),
        }
    }

    fn snapshot_header(&self) -> SnapshotHeader {
        SnapshotHeader {
            last_sequence: self.last_sequence,
            last_id: self.last_id,
            last_tube: self.last_tube,
            now_ms: self.now_ms,
            evicted_stats: self.evicted_stats.clone(),
            disabled_rule: self.disabled_rule.map_or(0, |rule| rule as u32),
        }
    }

    /// Reads a batch of rows and returns the next cursor.
    pub(super) fn read_snapshot_batch(
        &mut self,
        at: u64,
        from: &mut SnapshotSource<'_>,
    ) -> Result<Option<u64>, WireError> {
        if at == 0 {
            *self = Self::read_header(from)?;
            return Ok(Some(encode_cursor(TUBES, from.u64()?)));
        }
        let (mut section, mut left) = (at >> SECTION_SHIFT, at & (encode_cursor(1, 0) - 1));
        for _ in 0..BATCH_ROWS {
            while left == 0 {
                if section == JOBS {
                    return Ok(None);
                }
                section += 1;
                left = from.u64()?;
            }
            self.read_row(section, &from.bytes()?)?;
            left -= 1;
        }
        Ok(Some(encode_cursor(section, left)))
    }

    fn read_header(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        let token_offset = match from.u64()? {
            VERSION => 0,
            VERSION_WITH_OFFSET => from.u64()?,
            version => {
                let text = format!("snapshot format version {version} requires a newer release");
                return Err(WireError::Malformed(text));
            }
        };
        let head: SnapshotHeader = decode_exact(&from.bytes()?)?;
        let without = RULES.iter().find(|known| known.rule as u32 == head.disabled_rule);
        Ok(Self {
            token_offset,
            last_sequence: head.last_sequence,
            last_id: head.last_id,
            last_tube: head.last_tube,
            now_ms: head.now_ms,
            evicted_stats: head.evicted_stats,
            disabled_rule: without.map(|known| known.rule),
            ..Self::default()
        })
    }

    /// Restores one row, and rebuilds the indexes derived from it and from earlier rows.
    fn read_row(&mut self, section: u64, bytes: &[u8]) -> Result<(), WireError> {
        let mut from = Reader::new(bytes);
        match section {
            TUBES => {
                let (tube, pipe) =
                    (u32::decode_from(&mut from)?, StoredTube::decode_from(&mut from)?);
                self.tube_ids.insert(Arc::from(&pipe.stats.name[..]), tube);
                if pipe.idle_sequence != 0 {
                    self.idle_tubes.insert(pipe.idle_sequence, tube);
                }
                if pipe.paused_until_ms != 0 {
                    self.pauses.insert((pipe.paused_until_ms, tube), ());
                }
                self.tubes.insert(tube, pipe);
            }
            KEYS => {
                let (key, keyed) = (
                    Arc::<str>::decode_from(&mut from)?,
                    IdempotencyRecord::decode_from(&mut from)?,
                );
                self.key_ages.insert(keyed.sequence, Arc::clone(&key));
                self.keys.insert(key, keyed);
            }
            LEASES => {
                let (id, lease) = (u64::decode_from(&mut from)?, Lease::decode_from(&mut from)?);
                self.leases.insert(id, lease);
            }
            _ => {
                let (id, job) = (u64::decode_from(&mut from)?, StoredJob::decode_from(&mut from)?);
                self.bytes += job.size_bytes();
                if matches!(job.state, JobState::Completed(_)) {
                    self.completed_bytes += job.size_bytes();
                }
                self.jobs.insert(id, job);
                self.add_to_index(id);
            }
        }
        from.end()
    }
}

fn encode_row(out: &mut Vec<u8>, value: &impl Codec) {
    let mut bytes = Vec::new();
    value.encode_to(&mut bytes);
    put_bytes(out, &bytes);
}

/// Writes up to [`BATCH_ROWS`] rows, and returns the number of the next row, if any.
fn encode_rows<'m, K: Codec + 'm, V: Codec + 'm>(
    out: &mut Vec<u8>,
    rows: impl Iterator<Item = (&'m K, &'m V)>,
    number: impl Fn(&K, &V) -> u64,
) -> Option<u64> {
    let mut bytes = Vec::new();
    for (count, (key, value)) in rows.enumerate() {
        if count == BATCH_ROWS {
            return Some(number(key, value));
        }
        bytes.clear();
        key.encode_to(&mut bytes);
        value.encode_to(&mut bytes);
        put_bytes(out, &bytes);
    }
    None
}
