//! File storage without I/O. `squall run files` and the simulator both run it, each with its own
//! [`Host`].
//!
//! **Internal to squall.**
//!
//! A file is cut into *extents*, and each extent is stored as *shards* on different members. The
//! [`index`] is replicated by Raft, and records every file and the [`Layout`] of every extent.
//!
//! # Invariants
//!
//! - All shards of a layout are synced before the index names it, and any one of them may be lost.
//! - A shard's name determines its bytes, so writing it again is harmless. Its checksum covers
//!   both.
//! - Every shard belongs to a *write*. The index accepts a write only while it is open, and a shard
//!   is garbage only once its write is closed. Garbage collection therefore needs no clock to be
//!   safe.

pub mod archive;
pub mod index;
pub mod member;

mod erasure;
mod host;
mod layout;
mod store;

pub use bytes::Bytes;

pub use self::erasure::{seal, unseal};
pub use self::host::{Host, Membership, ShardError, ShardRequest};
pub use self::layout::{Blob, ExtentId, Layout, Scheme, ShardName, WriteId};
pub use self::store::{Config, Download, Error, Health, Redundancy, Store, Upload, WrittenBlob};

/// Encodes a value of the index, or a shard's name.
#[must_use]
pub fn encode(value: &impl serde::Serialize) -> Vec<u8> {
    rmp_serde::to_vec(value).expect("memory can be written to")
}

/// Decodes the result of [`encode`] at the start of `bytes`, and advances past it.
///
/// # Errors
/// Fails if the bytes are something else.
pub fn decode<T: serde::de::DeserializeOwned>(
    bytes: &mut &[u8],
) -> Result<T, squall_node::WireError> {
    rmp_serde::from_read(bytes)
        .map_err(|error| squall_node::WireError::Malformed(error.to_string()))
}
