//! A member's shards: one file each, spread over 256 directories.
//!
//! A new shard is written in place, since the index does not name it yet and a torn one fails its
//! checksum. A shard that exists is replaced atomically.

mod corruption;
mod owner;
mod watchdog;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::{Duration, Instant};

use rustix::io::Errno;
use squall_cluster::lock;
use squall_node::mix;
use squall_shards::{Bytes, ExtentId, ShardError, ShardName, ShardRequest, unseal};

use self::corruption::CorruptShards;
pub(crate) use self::owner::{DiskOwner, check_index_exists, has_index};
use self::watchdog::Watchdog;

/// The directory with the shards, within the member's.
pub(crate) const SHARDS_DIR: &str = "shards";
/// The file beside it that exists from the loss of the shards until they are rebuilt.
const REBUILD_MARKER: &str = "REBUILDING";
/// After a failed write, the other members send no shards here for this long.
const ERROR_PAUSE: Duration = Duration::from_secs(60);
const SUBDIRS: u32 = 256;
/// The directory for replacements that are being written.
const STAGING_DIR: &str = "new";
/// Shards leave this much space free, or a quarter of a small disk, so that the index can still
/// record deletions.
const RESERVE_BYTES: u64 = 256 << 20;
/// Shards leave this many inodes free, or an eighth of those of a small disk.
const RESERVE_INODES: u64 = 64;

#[derive(Debug)]
pub(crate) struct Disk {
    /// The member's directory, with its device and inode when the member started.
    data_dir: PathBuf,
    data_dir_id: (u64, u64),
    root: PathBuf,
    /// The number of replacements, of errors and of losses of all shards so far.
    replacements: AtomicU64,
    errors: AtomicU64,
    losses: AtomicU64,
    is_rebuilding: AtomicBool,
    /// The results of the last [`Disk::check_health`].
    is_detached: AtomicBool,
    free_reserves: AtomicU64,
    free_bytes: AtomicU64,
    write_failed: Mutex<Option<Instant>>,
    corrupt: CorruptShards,
    reads: Watchdog,
    writes: Watchdog,
    log: fn(&str),
}

/// Returns a function that adds a file's path to an error.
fn at_path(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path).and_then(|directory| directory.sync_all()).map_err(at_path(path))
}

fn create_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path).map_err(at_path(path))
}

/// Returns the shards in one of the directories below `root`. Other files are ignored, even if
/// their names are those of shards that belong elsewhere.
fn list_shards(root: &Path, group: u32) -> Vec<ShardName> {
    let files = fs::read_dir(root.join(format!("{group:02x}"))).into_iter().flatten().flatten();
    let shards = files.filter_map(|file| {
        let name = ShardName::parse(file.file_name().to_str()?)?;
        (file.path() == root.join(relative_path(name))).then_some(name)
    });
    shards.collect()
}

/// Removes the replacements that an earlier process did not finish. Their names are numbers.
fn remove_staged_shards(directory: &Path) {
    for file in fs::read_dir(directory).into_iter().flatten().flatten() {
        if file.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit) {
            fs::remove_file(file.path()).ok();
        }
    }
}

fn device_and_inode(directory: &Path) -> io::Result<(u64, u64)> {
    fs::metadata(directory).map(|it| (it.dev(), it.ino())).map_err(at_path(directory))
}

/// Returns the path of a shard within [`SHARDS_DIR`].
pub(crate) fn relative_path(name: ShardName) -> PathBuf {
    let ExtentId(write, number) = name.extent;
    let group = mix(mix(mix(write.epoch) ^ write.number) ^ u64::from(number)) % u64::from(SUBDIRS);
    format!("{group:02x}/{name}").into()
}

impl Disk {
    /// Opens the shards in a member's directory. If it `expects_shards` but has none, they must be
    /// rebuilt.
    pub(crate) fn open(home: &Path, expects_shards: bool, log: fn(&str)) -> io::Result<Self> {
        let disk = Self {
            data_dir: home.to_owned(),
            data_dir_id: device_and_inode(home)?,
            root: home.join(SHARDS_DIR),
            replacements: AtomicU64::new(0),
            errors: AtomicU64::new(0),
            losses: AtomicU64::new(0),
            is_rebuilding: home.join(REBUILD_MARKER).exists().into(),
            is_detached: false.into(),
            free_reserves: u64::MAX.into(),
            free_bytes: u64::MAX.into(),
            write_failed: Mutex::default(),
            corrupt: CorruptShards::load(home),
            reads: Watchdog::default(),
            writes: Watchdog::default(),
            log,
        };
        if expects_shards && !disk.root.exists() {
            disk.begin_rebuild()?;
        }
        remove_staged_shards(&disk.root.join(STAGING_DIR));
        disk.create_directories()?;
        disk.check_health();
        Ok(disk)
    }

    fn create_directories(&self) -> io::Result<()> {
        create_directory(&self.root.join(STAGING_DIR))?;
        (0..SUBDIRS).try_for_each(|group| create_directory(&self.directory(group.into())))?;
        sync_directory(&self.root)?;
        sync_directory(&self.data_dir)
    }

    /// Records that this member lacks shards which the index names.
    pub(crate) fn begin_rebuild(&self) -> io::Result<()> {
        self.losses.fetch_add(1, Relaxed);
        self.is_rebuilding.store(true, Relaxed);
        let marker = self.data_dir.join(REBUILD_MARKER);
        File::create(&marker).map_err(at_path(&marker))?;
        sync_directory(&self.data_dir)
    }

    /// Returns the number of the loss that has not been made good yet.
    pub(crate) fn pending_rebuild(&self) -> Option<u64> {
        self.is_rebuilding.load(Relaxed).then(|| self.losses.load(Relaxed))
    }

    pub(crate) fn end_rebuild(&self, rebuild: u64) {
        if self.pending_rebuild() == Some(rebuild) {
            self.is_rebuilding.store(false, Relaxed);
            // If the file remains, the next start only checks the shards once more.
            fs::remove_file(self.data_dir.join(REBUILD_MARKER)).ok();
            (self.log)("all shards that can be rebuilt are stored");
        }
    }

    /// Checks that the member's directory is still mounted, and measures the free space. If only
    /// the shards are gone, they are rebuilt.
    pub(crate) fn check_health(&self) {
        let is_detached =
            self.reads.watch(|| device_and_inode(&self.data_dir)).ok() != Some(self.data_dir_id);
        if !self.is_detached.swap(is_detached, Relaxed) && is_detached {
            let home = self.data_dir.display();
            (self.log)(&format!("{home} was unmounted or replaced; no shards are stored here"));
        }
        if is_detached {
            return;
        }
        if !self.root.join(STAGING_DIR).exists() {
            let repair = || self.begin_rebuild().and_then(|()| self.create_directories());
            self.writes.watch(repair).map_err(|error| self.classify_error(&error)).ok();
        }
        self.measure_free_space();
    }

    /// Returns whether the disk hangs or is gone. This never blocks.
    pub(crate) fn has_failed(&self) -> bool {
        self.is_detached.load(Relaxed) || self.reads.has_stalled() || self.writes.has_stalled()
    }

    pub(crate) fn accepts_shards(&self) -> bool {
        self.free_reserves.load(Relaxed) > 0
            && lock(&self.write_failed).is_none_or(|at| at.elapsed() > ERROR_PAUSE)
    }

    fn directory(&self, group: u64) -> PathBuf {
        self.root.join(format!("{group:02x}"))
    }

    pub(crate) fn path(&self, name: ShardName) -> PathBuf {
        self.root.join(relative_path(name))
    }

    pub(crate) fn serve(&self, request: ShardRequest, bytes: &[u8]) -> Result<Bytes, ShardError> {
        let done = |()| Bytes::new();
        let is_write = matches!(request, ShardRequest::Put(_) | ShardRequest::Remove(_));
        let watchdog = if is_write { &self.writes } else { &self.reads };
        let result = watchdog.watch(|| match request {
            ShardRequest::Put(_) if self.measure_free_space() == 0 => {
                Err(ErrorKind::StorageFull.into())
            }
            ShardRequest::Put(name) => self.put(name, bytes).map(done),
            ShardRequest::Get(name) => self.get(name),
            ShardRequest::Has(name) if self.corrupt.contains(name) => {
                Err(ErrorKind::NotFound.into())
            }
            ShardRequest::Has(name) => {
                let path = self.path(name);
                fs::metadata(&path).map(drop).map(done).map_err(at_path(&path))
            }
            ShardRequest::Remove(name) => {
                let path = self.path(name);
                fs::remove_file(&path).map_err(at_path(&path))?;
                self.corrupt.remove(name);
                Ok(Bytes::new())
            }
            ShardRequest::Ping => Ok(Bytes::new()),
        });
        match (result.map_err(|error| self.classify_error(&error)), request) {
            // The shards of an unmounted disk are out of reach, but not lost.
            (Err(ShardError::Missing), _)
                if device_and_inode(&self.data_dir).ok() != Some(self.data_dir_id) =>
            {
                Err(ShardError::Unreachable)
            }
            (Err(ShardError::Missing), ShardRequest::Put(name)) => {
                let retry = || {
                    self.begin_rebuild()?;
                    self.create_directories()?;
                    self.put(name, bytes).map(done)
                };
                self.writes.watch(retry).map_err(|error| self.classify_error(&error))
            }
            (Err(ShardError::Failed), ShardRequest::Put(_)) => {
                *lock(&self.write_failed) = Some(Instant::now());
                Err(ShardError::Failed)
            }
            (result, _) => result,
        }
    }

    fn classify_error(&self, error: &io::Error) -> ShardError {
        match error.kind() {
            ErrorKind::NotFound => ShardError::Missing,
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => ShardError::Full,
            _ => {
                // A failing disk must not flood the log.
                if (self.errors.fetch_add(1, Relaxed) + 1).is_power_of_two() {
                    (self.log)(&error.to_string());
                }
                ShardError::Failed
            }
        }
    }

    /// Reads a shard, and records whether it is corrupt, whichever member asks for it.
    fn get(&self, name: ShardName) -> io::Result<Bytes> {
        let path = self.path(name);
        let shard = fs::read(&path).map(Bytes::from);
        match &shard {
            Ok(shard) if unseal(name, shard).is_some() => self.corrupt.remove(name),
            Err(error) if Errno::from_io_error(error) != Some(Errno::IO) => {}
            _ => {
                self.corrupt.insert(name).map_err(|error| self.classify_error(&error)).ok();
            }
        }
        shard.map_err(at_path(&path))
    }

    /// See [`Host::latest_corruption`](squall_shards::Host::latest_corruption).
    pub(crate) fn latest_corruption(&self) -> u64 {
        self.corrupt.latest()
    }

    fn put(&self, name: ShardName, bytes: &[u8]) -> io::Result<()> {
        let path = self.path(name);
        match write_new_file(&path, bytes) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                let number = self.replacements.fetch_add(1, Relaxed);
                let staged = self.root.join(STAGING_DIR).join(number.to_string());
                write_new_file(&staged, bytes)?;
                fs::rename(staged, &path).map_err(at_path(&path))?;
            }
            result => result?,
        }
        path.parent().map_or(Ok(()), sync_directory)?;
        self.corrupt.remove(name);
        Ok(())
    }

    /// Returns the shards of one directory, or `None` after the last one. Other files are ignored.
    pub(crate) fn list(&self, group: u32) -> Option<Vec<ShardName>> {
        (group < SUBDIRS).then(|| list_shards(&self.root, group))
    }

    pub(crate) fn is_nearly_full(&self) -> bool {
        self.free_reserves.load(Relaxed) < 2
    }

    /// Returns the space beyond the reserve when it was last measured, if it is known.
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        Some(self.free_bytes.load(Relaxed)).filter(|bytes| *bytes != u64::MAX)
    }

    /// Returns the free space as a multiple of the reserve.
    fn measure_free_space(&self) -> u64 {
        let reserves = rustix::fs::statvfs(&self.root).map_or(u64::MAX, |disk| {
            let reserve = RESERVE_BYTES.min(disk.f_blocks * disk.f_frsize / 4);
            let available = disk.f_bavail * disk.f_frsize;
            // The index needs inodes too. A file system without a fixed number reports none.
            let lacks_inodes = disk.f_favail < RESERVE_INODES.min(disk.f_files / 8);
            let available = if lacks_inodes { 0 } else { available };
            if reserve > 0 {
                self.free_bytes.store(available.saturating_sub(reserve), Relaxed);
            }
            available.checked_div(reserve).unwrap_or(u64::MAX)
        });
        self.free_reserves.store(reserves, Relaxed);
        reserves
    }
}

fn write_new_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::create_new(path).map_err(at_path(path))?;
    file.write_all(bytes).and_then(|()| file.sync_data()).map_err(at_path(path)).inspect_err(|_| {
        fs::remove_file(path).ok();
    })
}
