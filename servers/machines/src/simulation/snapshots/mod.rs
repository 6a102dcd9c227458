//! Lets a run skip the work that it shares with an earlier one.
//!
//! A snapshot holds the saved machines, and every request and reply that led to them. squall's own
//! side is cheap and cannot be copied, so each run repeats it from the start. While its requests
//! match those of some snapshot, it gets the recorded replies, and no process runs. At the first
//! request that differs, the last snapshot that it has passed is restored.
//!
//! Snapshots are therefore only a cache. A plan never refers to one, and has the same run whether
//! or not it finds one.

mod files;
pub(super) mod image;
mod session;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use self::image::Image;
pub(super) use self::session::Session;
use super::live::{Reply, Request};

/// The limits on all snapshots together. Beyond them, the least recently used ones are removed.
const SNAPSHOTS_MAX: usize = 16;
const BYTES_MAX: u64 = 2 << 30;

/// The snapshots of one cluster. Clones share them, and the last clone removes their files.
#[derive(Clone)]
pub struct Snapshots(Arc<Mutex<Cache>>);

struct Cache {
    dir: PathBuf,
    /// The least recently used one comes first.
    snapshots: Vec<Arc<Snapshot>>,
    branches: u64,
    obstacle: Option<String>,
}

struct Snapshot {
    steps: Vec<Arc<Step>>,
    image: Image,
}

struct Step {
    machine: usize,
    request: Request,
    reply: Reply,
}

impl std::fmt::Debug for Snapshots {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Snapshots").finish_non_exhaustive()
    }
}

impl Snapshots {
    /// Creates an empty cache, whose files are kept below `dir`.
    #[must_use]
    pub fn new(dir: PathBuf) -> Self {
        Self(Arc::new(Mutex::new(Cache {
            dir,
            snapshots: Vec::new(),
            branches: 0,
            obstacle: None,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, Cache> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of runs that have started from a snapshot.
    #[must_use]
    pub fn branches(&self) -> u64 {
        self.lock().branches
    }

    /// Returns the reason why snapshots are no longer used, if there is one.
    #[must_use]
    pub fn obstacle(&self) -> Option<String> {
        self.lock().obstacle.clone()
    }

    /// Makes all later runs boot their servers.
    pub fn disable(&self, reason: String) {
        let mut cache = self.lock();
        cache.obstacle.get_or_insert(reason);
        cache.snapshots.clear();
    }

    /// Undoes [`Snapshots::disable`]. Returns whether they were disabled.
    #[must_use]
    pub fn enable(&self) -> bool {
        self.lock().obstacle.take().is_some()
    }

    fn mark_used(&self, snapshot: &Arc<Snapshot>) {
        let snapshots = &mut self.lock().snapshots;
        if let Some(index) = snapshots.iter().position(|it| Arc::ptr_eq(it, snapshot)) {
            snapshots[index..].rotate_left(1);
        }
    }

    fn insert(&self, snapshot: Arc<Snapshot>) {
        let snapshots = &mut self.lock().snapshots;
        snapshots.push(snapshot);
        while snapshots.len() > SNAPSHOTS_MAX
            || snapshots.iter().map(|it| it.image.bytes).sum::<u64>() > BYTES_MAX
        {
            snapshots.remove(0);
        }
    }
}
