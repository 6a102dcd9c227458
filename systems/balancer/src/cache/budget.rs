//! Accounts for all memory of the cache, including responses that are still arriving and those that
//! have been evicted but are still being sent.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use hyper::body::Bytes;

/// The approximate memory that a chunk of a body needs beyond its bytes.
pub(super) const CHUNK_OVERHEAD: usize = 128;

#[derive(Clone, Debug)]
pub(super) struct MemoryBudget {
    used: Arc<AtomicU64>,
    limit: u64,
}

/// Memory that counts toward the budget until this is dropped.
#[derive(Debug)]
pub(super) struct MemoryCharge {
    used: Arc<AtomicU64>,
    bytes: u64,
}

struct Chunk {
    bytes: Box<[u8]>,
    _charge: MemoryCharge,
}

impl MemoryBudget {
    pub(super) fn new(limit: u64) -> Self {
        Self { used: Arc::default(), limit }
    }

    pub(super) fn has_room(&self) -> bool {
        self.used.load(Relaxed) < self.limit
    }

    pub(super) fn charge(&self, bytes: usize) -> MemoryCharge {
        self.used.fetch_add(bytes as u64, Relaxed);
        MemoryCharge { used: Arc::clone(&self.used), bytes: bytes as u64 }
    }

    /// Copies bytes from a connection, since the original keeps its whole buffer alive. The copy
    /// counts until its last clone is dropped.
    pub(super) fn copy_charged(&self, bytes: &[u8]) -> Bytes {
        let charge = self.charge(bytes.len() + CHUNK_OVERHEAD);
        Bytes::from_owner(Chunk { bytes: bytes.into(), _charge: charge })
    }
}

impl Drop for MemoryCharge {
    fn drop(&mut self) {
        self.used.fetch_sub(self.bytes, Relaxed);
    }
}

impl AsRef<[u8]> for Chunk {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
