//! The contents of the small files that were read in the last second.
//!
//! Extents never change, and every read still asks the index for a file's extent, so a cached read
//! is never stale. Entries expire quickly, because reading a shard also detects its corruption.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use squall_cluster::lock;
use squall_shards::{Bytes, ExtentId};

/// Larger files are not cached.
pub(super) const FILE_BYTES_MAX: u64 = 16 << 10;
/// A file replaces any other in its slot, so the cache holds at most 16 MiB.
const SLOTS: usize = 1_024;
const LIFETIME: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
struct Entry {
    extent: ExtentId,
    contents: Bytes,
    read_at: Instant,
}

#[derive(Debug)]
pub(super) struct HotFiles(Mutex<Vec<Option<Entry>>>);

/// One member's consecutive writes get consecutive slots.
fn slot(ExtentId(write, _): ExtentId) -> usize {
    let hash = squall_node::mix(write.epoch).wrapping_add(write.number);
    usize::try_from(hash % SLOTS as u64).unwrap_or(0)
}

impl HotFiles {
    pub(super) fn new() -> Self {
        Self(Mutex::new(vec![None; SLOTS]))
    }

    pub(super) fn get(&self, extent: ExtentId) -> Option<Bytes> {
        let entry = lock(&self.0)[slot(extent)].clone()?;
        (entry.extent == extent && entry.read_at.elapsed() < LIFETIME).then_some(entry.contents)
    }

    pub(super) fn insert(&self, extent: ExtentId, contents: Bytes) {
        lock(&self.0)[slot(extent)] = Some(Entry { extent, contents, read_at: Instant::now() });
    }
}
