//! Derives the transactions on a machine's databases from SQLite's file locks.
//!
//! A transaction has committed if the counter in the locked file's header has advanced while it
//! held the write lock. See "Database File Format" and "WAL-mode File Format" in SQLite's manual.

use squall_collections::SortedMap;

use super::super::CallSource;
use super::timeline::{Mark, Timeline};

const F_RDLCK: u32 = 0;
const F_WRLCK: u32 = 1;
const F_UNLCK: u32 = 2;
/// The locks of a database file. A write lock on the shared bytes is the exclusive lock.
const PENDING_BYTE: u64 = 0x4000_0000;
const RESERVED_BYTE: u64 = PENDING_BYTE + 1;
const SHARED_BYTES: u64 = PENDING_BYTE + 2;
/// The locks of the index of a write-ahead log (WAL).
const WAL_WRITE_BYTE: u64 = 120;
const WAL_READ_BYTES: u64 = 123;
const INDEX_SUFFIX: &str = "-shm";

/// The offsets in the header of a database file.
const WRITE_VERSION: usize = 18;
const CHANGE_COUNTER: usize = 24;
const WAL_VERSION: u8 = 2;
/// The offsets in the header of the index.
const INDEX_COUNTER: usize = 8;
const INDEX_LAST_FRAME: usize = 16;
const INDEX_SALT: usize = 32;

/// Further databases and transactions are not followed, and their file operations are kept.
const DATABASES_MAX: usize = 1_024;
const TRANSACTIONS_MAX: usize = 200_000;

/// A change of a lock, as in `SqliteEvent::Locked`.
pub(super) struct LockChange<'a> {
    pub(super) process: u32,
    pub(super) path: &'a str,
    pub(super) data_path: Option<&'a str>,
    pub(super) is_shared: bool,
    pub(super) kind: u32,
    pub(super) start: u64,
    pub(super) header: &'a [u8],
}

/// The meaning of a [`LockChange`] for the statement that has made it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// The statement has yet to read or write.
    Acquire,
    /// Other connections cannot have changed what it has read so far, but now they may.
    Release,
    /// Its changes have become visible.
    Commit,
}

/// The latest commit that a database contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Version {
    /// With a rollback journal, it is the file's change counter.
    Counter(u32),
    /// With a WAL, it is the last frame. The salt changes when the log starts again.
    Frame { salt: [u8; 8], frame: u32 },
}

/// The time during which a process held a database's write lock.
pub(super) struct Transaction {
    pub(super) began: Mark,
    /// It is `None` if the lock was never released.
    pub(super) ended: Option<Mark>,
    /// The result of its commit, if it has committed.
    pub(super) version: Option<Version>,
    /// The lines that have committed it, unless a recorded statement shows them.
    pub(super) source: Option<CallSource>,
}

struct Writer {
    process: u32,
    counter: u32,
    /// Whether it only recovers the database file, or copies a WAL into it.
    is_maintenance: bool,
    transaction: usize,
}

#[derive(Default)]
pub(super) struct Database {
    /// Its name in the activity, if it is in the node's data directory.
    pub(super) data_path: Option<String>,
    /// Whether the other nodes have the same file at its path.
    pub(super) is_shared: bool,
    pub(super) transactions: Vec<Transaction>,
    /// The versions that it had whenever it was consistent and a process looked at it.
    pub(super) versions: Vec<(Mark, Version)>,
    pub(super) has_wal: bool,
    /// The holders of the write locks of the file and of the index.
    writers: [Option<Writer>; 2],
    /// The process that has just locked a reader's slot in the index, to update it.
    slot_writer: Option<u32>,
}

/// The databases of a machine, by their paths.
#[derive(Default)]
pub(super) struct Databases(pub(super) SortedMap<String, Database>);

impl Databases {
    /// Returns `None` if the lock is not SQLite's. `source` is called for a commit.
    pub(super) fn apply(
        &mut self,
        change: &LockChange<'_>,
        timeline: &mut Timeline,
        source: &mut dyn FnMut() -> Option<CallSource>,
    ) -> Option<Step> {
        // Every use of a database begins with its pending lock.
        if change.start == PENDING_BYTE && self.0.len() < DATABASES_MAX {
            let database = self.0.entry(change.path.to_owned()).or_default();
            database.data_path = change.data_path.map(str::to_owned);
            database.is_shared = change.is_shared;
        }
        let is_index = (WAL_WRITE_BYTE..PENDING_BYTE).contains(&change.start);
        let path = if is_index { change.path.strip_suffix(INDEX_SUFFIX)? } else { change.path };
        let database = self.0.get_mut(path)?;
        if database.transactions.len() + database.versions.len() > TRANSACTIONS_MAX {
            return None;
        }

        database.has_wal |= is_index;
        let step = match is_index {
            true => database.apply_to_index(change, timeline)?,
            false => database.apply_to_file(change, timeline)?,
        };
        if step == Step::Commit {
            let latest = database.transactions.iter_mut().rfind(|ended| ended.version.is_some());
            latest.expect("a commit has a transaction").source = source();
        }
        Some(step)
    }
}

impl Database {
    fn apply_to_file(&mut self, change: &LockChange<'_>, timeline: &mut Timeline) -> Option<Step> {
        let counter = u32::from_be_bytes(field(change.header, CHANGE_COUNTER)?);
        let is_wal = *change.header.get(WRITE_VERSION)? == WAL_VERSION;
        let version = Version::Counter(counter);
        let is_writer = self.writers[0].as_ref().is_some_and(|own| own.process == change.process);

        // At these moments, SQLite has rolled back any transaction that a crash has interrupted.
        if !is_wal && matches!((change.kind, change.start), (F_WRLCK, RESERVED_BYTE) | (F_UNLCK, 0))
        {
            self.versions.push((timeline.mark(), version));
        }

        Some(match (change.kind, change.start) {
            (F_WRLCK, SHARED_BYTES) if is_writer => Step::Acquire,
            (F_WRLCK, RESERVED_BYTE | SHARED_BYTES) => {
                let is_maintenance = is_wal || change.start == SHARED_BYTES;
                self.writers[0] = Some(self.begin(change, counter, is_maintenance, timeline));
                Step::Acquire
            }
            (F_RDLCK, SHARED_BYTES) | (F_UNLCK, 0) if is_writer => {
                let writer = self.writers[0].take()?;
                self.end(&writer, counter, version, timeline)
            }
            // With a WAL, a connection keeps a shared lock, and the index has the locks that count.
            (F_UNLCK, _) if !is_wal => Step::Release,
            _ => Step::Acquire,
        })
    }

    fn apply_to_index(&mut self, change: &LockChange<'_>, timeline: &mut Timeline) -> Option<Step> {
        let counter = u32::from_ne_bytes(field(change.header, INDEX_COUNTER)?);
        let version = Version::Frame {
            salt: field(change.header, INDEX_SALT)?,
            frame: u32::from_ne_bytes(field(change.header, INDEX_LAST_FRAME)?),
        };

        Some(match (change.kind, change.start) {
            (F_WRLCK, WAL_WRITE_BYTE) => {
                self.writers[1] = Some(self.begin(change, counter, false, timeline));
                Step::Acquire
            }
            (F_UNLCK, WAL_WRITE_BYTE) => {
                // After a crash, the first holder of this lock rebuilds the index from the log.
                self.versions.push((timeline.mark(), version));
                let writer = self.writers[1].take()?;
                match self.end(&writer, counter, version, timeline) {
                    Step::Commit => Step::Commit,
                    _ => Step::Acquire,
                }
            }
            (F_WRLCK, WAL_READ_BYTES..) => {
                self.slot_writer = Some(change.process);
                Step::Acquire
            }
            (F_UNLCK, WAL_READ_BYTES..) => {
                match self.slot_writer.take_if(|process| *process == change.process) {
                    Some(_) => Step::Acquire,
                    None => Step::Release,
                }
            }
            _ => Step::Acquire,
        })
    }

    fn begin(
        &mut self,
        change: &LockChange<'_>,
        counter: u32,
        is_maintenance: bool,
        timeline: &mut Timeline,
    ) -> Writer {
        let transaction = self.transactions.len();
        let began = timeline.mark();
        self.transactions.push(Transaction { began, ended: None, version: None, source: None });
        Writer { process: change.process, counter, is_maintenance, transaction }
    }

    fn end(
        &mut self,
        writer: &Writer,
        counter: u32,
        version: Version,
        timeline: &mut Timeline,
    ) -> Step {
        let transaction = &mut self.transactions[writer.transaction];
        transaction.ended = Some(timeline.mark());
        if writer.is_maintenance || counter != writer.counter.wrapping_add(1) {
            return Step::Release;
        }
        transaction.version = Some(version);
        Step::Commit
    }
}

fn field<const N: usize>(header: &[u8], offset: usize) -> Option<[u8; N]> {
    header.get(offset..)?.first_chunk().copied()
}
