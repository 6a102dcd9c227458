//! Crash-safe storage for nodes.
//!
//! **Internal to squall.** Nodes reach it through `squall_node::Disk`.
//!
//! ```text
//! squall_node::Disk   cells and logs, as a node sees them
//!       Store         their formats: checksums, generations, segments, recovery
//!      Device         named files, with a two-phase sync
//! MemoryDevice   FileDevice   ReadOnlyDevice
//! ```
//!
//! The same [`Store`] runs in memory and on real files, so every simulated power loss exercises the
//! checksums and torn-tail recovery. A [`MemoryDevice`] tracks synced and unsynced data separately,
//! and [`MemoryDevice::power_loss`] keeps a random part of the unsynced data.
//!
//! # Guarantees
//!
//! - Data covered by a finished sync survives any number of kills and power losses unchanged.
//! - Unsynced data may be partly lost: a cell has either its old or its new value, and a log ends
//!   before its first hole. A read never returns bytes that were not written.
//! - Damage to data that was known to be durable is reported as
//!   [`DiskError::Corrupt`](squall_node::DiskError), and never appears as an empty disk or a
//!   shorter log.
//! - A file whose name a store would not choose is never opened, renamed or removed.
//!
//! # What this does not do
//!
//! - Damage to a log's newest synced records looks like a torn tail, and is truncated, if no later
//!   record shows that they were durable. [`Store::persist_durability_marks`] makes this rare.
//! - It does not repair damage. A node recovers lost records from its peers.
//! - It does not store blobs.
//!
//! # Device failures
//!
//! A device stops after a failed write or sync. Its contents can be read again only after a
//! restart. The file-backed device keeps unsynced data in process memory, so `kill -9` loses what a
//! power loss could, and tests with real processes are as strict as simulated ones.

mod store;

mod cell;
mod log;

mod descriptors;
mod device;
mod direct;
mod file;
mod journal;
mod lock;
mod memory;
mod names;
mod read_only;
mod removal;
mod space;
mod sync;

pub use descriptors::{has_critical_descriptor, has_reserved_descriptor};
pub use device::{Device, FileId, SECTOR_BYTES, SyncMark};
pub use file::FileDevice;
pub use lock::{DirectoryLock, LockError};
pub use memory::{DiskFault, MemoryDevice};
pub use names::list_store_files;
pub use read_only::ReadOnlyDevice;
pub use store::{CELL_BYTES_MAX, PAYLOAD_BYTES_MAX, SEGMENT_BYTES_MAX, Store};
pub use sync::SyncJob;
