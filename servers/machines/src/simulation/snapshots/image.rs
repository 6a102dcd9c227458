//! The saved machines of a snapshot.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use squall_kernel::{Config, Mount, Relocation};
use tempfile::TempDir;

use super::super::live::{LiveMachine, data_dir};
use super::super::mirror::Mirror;
use super::super::view_mirror::{ViewMirror, upper_dir};
use super::super::volumes::{layer_dir, tmpfs_dir};
use super::BYTES_MAX;
use super::files::Archive;

pub(crate) struct Image {
    /// Holds a file for each machine.
    dir: TempDir,
    /// The former parent of the machines' private files, and its contents.
    root: PathBuf,
    files: Archive,
    machines: Vec<SavedMachine>,
    pub(super) bytes: u64,
    pub(super) save_time: Duration,
}

struct SavedMachine {
    config: Config,
    mirror: Option<Mirror>,
    view_mirror: ViewMirror,
    has_new_inodes: bool,
}

fn moved(old: &[u8], new: &[u8]) -> Mount {
    let mut mount = Mount::default();
    mount.source = old.to_vec();
    mount.target = new.to_vec();
    mount
}

impl Image {
    pub(crate) fn save(
        parent: &Path,
        root: &Path,
        configs: &[Config],
        live: &mut [LiveMachine],
    ) -> io::Result<Self> {
        let begun = Instant::now();
        let dir = TempDir::with_prefix_in("snapshot-", parent)?;
        let mut machines = Vec::new();
        let mut bytes = 0;
        for (machine, config) in live.iter_mut().zip(configs) {
            let path = dir.path().join(config.index.to_string());
            let name = if machines.len() + 1 == configs.len() { "a command" } else { &config.name };
            machine.process.save(&path).map_err(|why| io::Error::other(format!("{name} {why}")))?;
            bytes += fs::metadata(path)?.len();
            if bytes > BYTES_MAX {
                return Err(io::Error::other("the servers use too much memory"));
            }
            machines.push(SavedMachine {
                config: config.clone(),
                mirror: machine.mirror.clone(),
                view_mirror: machine.view_mirror.clone(),
                has_new_inodes: machine.has_new_inodes,
            });
        }
        let files = Archive::read(root, (BYTES_MAX - bytes) / 2)?;
        // The mirrors hold about as much again.
        bytes += 2 * files.bytes;
        Ok(Self { dir, root: root.to_owned(), files, machines, bytes, save_time: begun.elapsed() })
    }

    /// Returns whether the saved machines differ from these only in the real paths of their mounts.
    pub(super) fn has_machines(&self, configs: &[Config]) -> bool {
        let portable = |config: &Config| {
            let mut config = config.clone();
            config.mounts.iter_mut().for_each(|mount| mount.source.clear());
            config
        };
        self.machines.iter().map(|it| portable(&it.config)).eq(configs.iter().map(portable))
    }

    pub(crate) fn restore(&self, root: &Path, configs: &[Config]) -> io::Result<Vec<LiveMachine>> {
        let mut relocation = Relocation::default();
        let [old, new] = [&self.root, root].map(|path| path.as_os_str().as_bytes());
        relocation.directories.push(moved(old, new));
        let guest = configs.len() - 1;
        let mounts = self.machines[guest].config.mounts.iter().zip(&configs[guest].mounts);
        let mounts = mounts.filter(|(old, new)| old != new);
        relocation.directories.extend(mounts.map(|(old, new)| moved(&old.source, &new.source)));
        relocation.files = self.files.write(root)?;
        let restore = |(index, saved): (usize, &SavedMachine)| {
            let path = self.dir.path().join(index.to_string());
            let dir = data_dir(root, index);
            Ok(LiveMachine {
                is_recorded: false,
                process: squall_layer::Machine::restore(&path, relocation.clone())?,
                mirror: saved.mirror.as_ref().map(|it| it.relocated(dir.clone())),
                dir,
                upper_dir: upper_dir(root),
                view_mirror: saved.view_mirror.clone(),
                layer_dir: layer_dir(root, &saved.config),
                tmpfs_dir: tmpfs_dir(root, &saved.config),
                has_new_inodes: saved.has_new_inodes,
            })
        };
        self.machines.iter().enumerate().map(restore).collect()
    }
}
