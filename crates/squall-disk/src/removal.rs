//! Deferred file removal. Freeing a file's space takes milliseconds, and a large snapshot has many
//! files, so each sync removes only a few, on the sync thread.

use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::{Arc, Weak};

/// Maximum number of files removed per sync, since the next sync waits for them.
const REMOVALS_PER_SYNC: usize = 2;

/// A file that is deleted on drop. If the process is killed first, the next incarnation deletes it.
#[derive(Debug)]
pub(crate) struct PendingRemoval {
    name: String,
    path: PathBuf,
    /// Keeps the file open, because its space is freed when the last handle closes.
    _file: Arc<File>,
}

impl Drop for PendingRemoval {
    fn drop(&mut self) {
        // A failure only wastes space.
        fs::remove_file(&self.path).ok();
    }
}

/// The files scheduled for removal in this incarnation.
#[derive(Debug, Default)]
pub(crate) struct RemovalQueue {
    waiting: Vec<Arc<PendingRemoval>>,
    /// All scheduled files that may still exist.
    scheduled: Vec<Weak<PendingRemoval>>,
}

impl RemovalQueue {
    pub(crate) fn add(&mut self, name: &str, path: PathBuf, file: Arc<File>) {
        let removed = Arc::new(PendingRemoval { name: name.to_owned(), path, _file: file });
        self.scheduled.retain(|it| it.strong_count() > 0);
        self.scheduled.push(Arc::downgrade(&removed));
        self.waiting.push(removed);
    }

    /// Takes the files to remove with the next sync.
    pub(crate) fn take_next_batch(&mut self) -> Vec<Arc<PendingRemoval>> {
        self.waiting.drain(..self.waiting.len().min(REMOVALS_PER_SYNC)).collect()
    }

    /// Immediately removes the files that no sync has taken yet.
    pub(crate) fn remove_now(&mut self) {
        self.waiting.clear();
    }

    /// Returns whether a file with this name is still awaiting removal.
    pub(crate) fn contains(&self, name: &str) -> bool {
        self.scheduled.iter().any(|it| it.upgrade().is_some_and(|it| it.name == name))
    }

    /// Returns the names of the files awaiting removal, which listings must hide.
    pub(crate) fn names(&self) -> Vec<String> {
        self.scheduled.iter().filter_map(|it| Some(it.upgrade()?.name.clone())).collect()
    }
}
