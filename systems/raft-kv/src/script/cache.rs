//! The scripts that this member's clients have sent, by hash. As in Redis, the cache is volatile:
//! after `NOSCRIPT`, client libraries send the script again.

use std::sync::{Mutex, MutexGuard, PoisonError};

use data_encoding::HEXLOWER;
use sha1::{Digest, Sha1};
use squall_collections::SortedMap;

/// Maximum size of the cache. At this limit, it is cleared.
const CACHE_BYTES_MAX: usize = 64 << 20;
/// The memory of an entry, apart from its script.
const ENTRY_BYTES: usize = 128;

struct Cache {
    scripts: SortedMap<String, Vec<u8>>,
    bytes: usize,
}

fn lock_cache() -> MutexGuard<'static, Cache> {
    static CACHE: Mutex<Cache> = Mutex::new(Cache { scripts: SortedMap::new(), bytes: 0 });
    CACHE.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn sha1_hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha1::digest(bytes))
}

/// Caches a script, and returns the hash by which clients invoke it.
#[must_use]
pub fn load(script: &[u8]) -> String {
    let (hash, mut cache) = (sha1_hex(script), lock_cache());
    if !cache.scripts.contains_key(&hash) {
        if cache.bytes >= CACHE_BYTES_MAX {
            *cache = Cache { scripts: SortedMap::new(), bytes: 0 };
        }
        cache.bytes += script.len() + ENTRY_BYTES;
        cache.scripts.insert(hash.clone(), script.to_vec());
    }
    hash
}

/// Returns the cached script with this hash.
#[must_use]
pub fn lookup(hash: &[u8]) -> Option<Vec<u8>> {
    let hash = str::from_utf8(hash).ok()?;
    let cache = lock_cache();
    cache.scripts.get(hash).or_else(|| cache.scripts.get(&hash.to_ascii_lowercase())).cloned()
}

pub(crate) fn flush() {
    *lock_cache() = Cache { scripts: SortedMap::new(), bytes: 0 };
}
