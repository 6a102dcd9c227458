//! The rules for what a disk keeps when it loses power. The FUSE file system of a holder stores its
//! files here, and a simulated machine mirrors them here.

mod attributes;
pub(crate) mod contents;
mod losses;
mod names;
pub(crate) mod tree;
pub(crate) mod types;
mod writeback;

/// The capacity of a machine's disk. Further writes fail with `ENOSPC`.
pub(crate) const CAPACITY_BYTES: u64 = 4 << 30;
