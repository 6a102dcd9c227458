//! The shards that are known to be corrupt. Each has an empty file in a directory, so that a
//! restart does not forget it. The shard itself stays until it has been replaced.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use squall_cluster::lock;
use squall_shards::ShardName;

use super::{at_path, create_directory, sync_directory};

const DIRECTORY: &str = "corrupt-shards";

#[derive(Debug)]
pub(super) struct CorruptShards {
    directory: PathBuf,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Each shard, with its position in the order of discovery, counting from 1.
    shards: BTreeMap<ShardName, u64>,
    discovered: u64,
}

impl CorruptShards {
    pub(super) fn load(data_dir: &Path) -> Self {
        let directory = data_dir.join(DIRECTORY);
        let files = fs::read_dir(&directory).into_iter().flatten().flatten();
        let names = files.filter_map(|file| ShardName::parse(file.file_name().to_str()?));
        let shards: BTreeMap<_, _> = names.zip(1..).collect();
        let state = State { discovered: shards.len() as u64, shards };
        Self { directory, state: Mutex::new(state) }
    }

    pub(super) fn contains(&self, name: ShardName) -> bool {
        lock(&self.state).shards.contains_key(&name)
    }

    /// Returns the position of the most recently discovered shard, or 0 if there is none.
    pub(super) fn latest(&self) -> u64 {
        lock(&self.state).shards.values().copied().max().unwrap_or(0)
    }

    /// Records a shard. After an error, it is remembered only until the next restart.
    pub(super) fn insert(&self, name: ShardName) -> io::Result<()> {
        let mut state = lock(&self.state);
        if state.shards.contains_key(&name) {
            return Ok(());
        }
        state.discovered += 1;
        let position = state.discovered;
        state.shards.insert(name, position);
        drop(state);
        if !self.directory.exists() {
            create_directory(&self.directory)?;
            self.directory.parent().map_or(Ok(()), sync_directory)?;
        }
        let path = self.directory.join(name.to_string());
        File::create(&path).map_err(at_path(&path))?;
        sync_directory(&self.directory)
    }

    pub(super) fn remove(&self, name: ShardName) {
        if lock(&self.state).shards.remove(&name).is_some() {
            // If the file remains, the next start only rebuilds the shard once more.
            fs::remove_file(self.directory.join(name.to_string())).ok();
        }
    }
}
