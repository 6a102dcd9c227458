//! Power loss for a node on standard input and output, which runs on the layer without a network.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use squall_kernel::{DISK_JOURNAL_SUFFIX, Frame, Turn};

use super::mirror::Mirror;
use crate::{PowerLoss, Writeback};

/// Follows the journal in which the layer records the changes to a node's data directory.
pub struct NodeDisk {
    journal: File,
    mirror: Mirror,
}

impl std::fmt::Debug for NodeDisk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeDisk").finish_non_exhaustive()
    }
}

impl NodeDisk {
    /// Creates the journal for a data directory, which must be empty when the node first starts.
    ///
    /// # Errors
    /// Fails if no file can be created beside the directory.
    pub fn create(dir: &Path) -> io::Result<Self> {
        let mut path = dir.as_os_str().to_owned();
        path.push(DISK_JOURNAL_SUFFIX);
        dir.parent().map_or(Ok(()), fs::create_dir_all)?;
        let journal =
            File::options().read(true).write(true).create(true).truncate(true).open(path)?;
        Ok(Self { journal, mirror: Mirror::new(dir.to_owned()) })
    }

    /// Reads the changes of the node's last turn. It must be called before the next one.
    ///
    /// # Errors
    /// Fails if the changes do not match the files.
    pub fn catch_up(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        self.journal.read_to_end(&mut bytes)?;
        for frame in Turn::decode_all(&bytes).flat_map(|turn| turn.frames) {
            if let Frame::Disk { event } = frame {
                self.mirror.apply(&event);
            }
        }
        self.mirror.end_turn().ok_or_else(|| io::Error::other("the changes do not match the files"))
    }

    /// Discards the unsynced changes of a node that has been killed. A `writeback_seed` selects
    /// some that survive, in a combination that ext4 allows with its default options.
    ///
    /// # Errors
    /// Fails if its files cannot be replaced.
    pub fn cut_power(&mut self, writeback_seed: Option<u64>) -> io::Result<()> {
        self.catch_up()?;

        // A tear can leave zeros at the end of a file, which those options rule out.
        let writeback = writeback_seed.map_or(Writeback::Nothing, Writeback::Ordered);
        self.mirror.cut_power(PowerLoss { tear: None, writeback }).map(drop)
    }
}
