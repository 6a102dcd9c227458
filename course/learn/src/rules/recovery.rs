//! A crash in the middle of a write that a node makes at start-up.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use squall_world::DataSnapshot;

/// The length of a torn temporary file: less than a record in any format.
const FRAGMENT_BYTES: u64 = 3;

/// Observes a data directory during one start of a node.
pub(super) struct Recovery {
    data: PathBuf,
    /// The directory into which the file hooks copy the data before each file operation.
    checkpoints: PathBuf,
    before: DataSnapshot,
}

impl Recovery {
    pub(super) fn observe(data: PathBuf) -> io::Result<Self> {
        let before = DataSnapshot::take(&data)?;
        let checkpoints = data.with_extension("checkpoints");
        fs::create_dir(&checkpoints)?;
        Ok(Self { data, checkpoints, before })
    }

    /// Tears a write of the node, which must be down. Returns whether one could be torn.
    pub(super) fn tear(self) -> io::Result<bool> {
        let torn = self.tear_temporary_file();
        fs::remove_dir_all(&self.checkpoints)?;
        Ok(torn? || self.before.tear_write(1)?)
    }

    /// Goes back to the first write to a file that was later renamed or removed.
    fn tear_temporary_file(&self) -> io::Result<bool> {
        let checkpoint = |number: usize| self.checkpoints.join(number.to_string());
        for number in (1..).take_while(|number| checkpoint(*number).is_dir()) {
            for entry in fs::read_dir(checkpoint(number))? {
                let entry = entry?;
                let earlier = fs::metadata(checkpoint(number - 1).join(entry.file_name()));
                if earlier.is_ok_and(|it| it.is_file() && it.len() == 0)
                    && entry.metadata()?.len() > FRAGMENT_BYTES
                    && !self.data.join(entry.file_name()).exists()
                {
                    File::options().write(true).open(entry.path())?.set_len(FRAGMENT_BYTES)?;
                    fs::remove_dir_all(&self.data)?;
                    return fs::rename(checkpoint(number), &self.data).map(|()| true);
                }
            }
        }
        Ok(false)
    }
}
