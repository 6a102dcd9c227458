//! Commands and queries added after those of [`Command`](crate::message::Command), named as in
//! Redis. A member stops at a command that it does not recognize, so an existing command must never
//! change its meaning.

mod change;
mod classes;
pub(crate) mod databases;
pub(crate) mod level1;
mod query;
pub(crate) mod reply;
mod transaction;

pub use change::{Change, ExpireCondition, Expiry};
pub use classes::EventClasses;
pub use query::{Query, TypeFilter};
pub use reply::{Kind, Reply, Score};
pub use transaction::{Results, Transaction};
pub(crate) use transaction::{put_results, read_results};

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u64};

/// Returns the error for a message from a newer version.
fn unknown_message_error() -> WireError {
    WireError::Malformed("unknown command, probably from a newer version".to_owned())
}

fn put_byte_strings<'k>(out: &mut Vec<u8>, all: impl ExactSizeIterator<Item = &'k Vec<u8>>) {
    put_u64(out, all.len() as u64);
    all.for_each(|bytes| put_bytes(out, bytes));
}

fn read_bytes(from: &mut Reader<'_>) -> Result<Vec<u8>, WireError> {
    from.bytes().map(<[u8]>::to_vec)
}

fn read_byte_strings(from: &mut Reader<'_>) -> Result<Vec<Vec<u8>>, WireError> {
    let count = from.u64()?;
    (0..count).map(|_| read_bytes(from)).collect()
}

fn put_signed(out: &mut Vec<u8>, number: i64) {
    out.extend_from_slice(&number.to_le_bytes());
}

fn read_signed(from: &mut Reader<'_>) -> Result<i64, WireError> {
    from.u64().map(u64::cast_signed)
}
