//! The stored responses by URL, with eviction and purging.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use hyper::http::request::Parts;
use squall_cluster::lock;

use super::entry::Entry;

/// Maximum number of responses for one key that differ by `Vary`. A further one replaces the
/// oldest.
const VARIANTS_MAX: usize = 8;
/// The number of purge counters, among which the keys are spread.
const STRIPES: usize = 1_024;

/// The host, and the path with its query.
pub(super) type Key = (Vec<u8>, String);

#[derive(Clone, Debug, Default)]
struct Variants {
    entries: Arc<[Arc<Entry>]>,
    /// Their size when they were inserted. A weight must not change, but a body may still grow.
    bytes: usize,
}

#[derive(Clone, Debug)]
struct SizeWeighter;

impl quick_cache::Weighter<Key, Variants> for SizeWeighter {
    fn weight(&self, (host, target): &Key, variants: &Variants) -> u64 {
        (host.len() + target.len() + variants.bytes) as u64
    }
}

#[derive(Debug)]
pub(super) struct Store {
    keys: quick_cache::sync::Cache<Key, Variants, SizeWeighter>,
    /// The number of purges that may have affected each stripe of the keys. Every change to `keys`
    /// holds this lock.
    purges: Mutex<Vec<u64>>,
    hasher: RandomState,
}

impl Store {
    pub(super) fn new(bytes: u64) -> Self {
        // A shard must have room for the largest body.
        let mut options = quick_cache::OptionsBuilder::new();
        let options = options.shards(1).estimated_items_capacity(10_000).weight_capacity(bytes);
        let options = options.build().expect("both capacities are set");
        let (hasher, lifecycle) = Default::default();
        Self {
            keys: quick_cache::sync::Cache::with_options(options, SizeWeighter, hasher, lifecycle),
            purges: Mutex::new(vec![0; STRIPES]),
            hasher: RandomState::new(),
        }
    }

    pub(super) fn find(&self, key: &Key, request: &Parts) -> Option<Arc<Entry>> {
        self.keys.get(key)?.entries.iter().find(|entry| entry.matches(request)).cloned()
    }

    /// Returns a number that changes whenever the key is purged.
    pub(super) fn version(&self, key: &Key) -> u64 {
        lock(&self.purges)[self.stripe_index(key)]
    }

    /// Replaces the variants that a request selects, unless the key has been purged since
    /// `version`.
    pub(super) fn replace(
        &self,
        key: &Key,
        version: u64,
        request: &Parts,
        new: Option<Arc<Entry>>,
    ) {
        let purges = lock(&self.purges);
        if purges[self.stripe_index(key)] == version {
            self.update_variants(key, new, |old| !old.matches(request));
        }
    }

    /// Accounts for an entry's body once it has stopped arriving, or removes it if it is not whole.
    pub(super) fn finish_entry(&self, key: &Key, entry: &Arc<Entry>, is_complete: bool) {
        let _purges = lock(&self.purges);
        self.update_variants(key, None, |old| is_complete || !Arc::ptr_eq(old, entry));
    }

    fn update_variants(
        &self,
        key: &Key,
        new: Option<Arc<Entry>>,
        retain: impl Fn(&Arc<Entry>) -> bool,
    ) {
        let old = self.keys.peek(key).unwrap_or_default();
        let retained = old.entries.iter().filter(|old| retain(old)).cloned();
        let entries: Arc<[_]> = new.into_iter().chain(retained).take(VARIANTS_MAX).collect();
        if entries.is_empty() {
            self.keys.remove(key);
        } else {
            let bytes = entries.iter().map(|entry| entry.size_bytes()).sum();
            self.keys.insert(key.clone(), Variants { entries, bytes });
        }
    }

    pub(super) fn remove(&self, key: &Key) {
        let mut purges = lock(&self.purges);
        purges[self.stripe_index(key)] += 1;
        self.keys.remove(key);
    }

    /// Removes the keys whose path and query match, on all hosts, and returns their number.
    pub(super) fn purge(&self, matches: &dyn Fn(&str) -> bool) -> u64 {
        let (mut purges, count) = (lock(&self.purges), AtomicU64::new(0));
        purges.iter_mut().for_each(|stripe| *stripe += 1);
        self.keys.retain(|(_, target), _| {
            count.fetch_add(matches(target).into(), Relaxed);
            !matches(target)
        });
        count.into_inner()
    }

    /// Returns the number of keys, and the memory that they need.
    pub(super) fn key_count_and_bytes(&self) -> (usize, u64) {
        (self.keys.len(), self.keys.weight())
    }

    fn stripe_index(&self, key: &Key) -> usize {
        usize::try_from(self.hasher.hash_one(key) % STRIPES as u64).unwrap_or(0)
    }
}
