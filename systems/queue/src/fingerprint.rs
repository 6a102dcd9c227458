//! Ties an idempotency key to the options of its task.
//!
//! The state compares only the type and the body of a repeated job, and the formats of the log and
//! of snapshots are fixed. So a hash of the options is appended to the JSON body as white space,
//! which members of every version store and compare, and which JSON parsers ignore.

use squall_node::hash_text;

/// One space or tab per bit of the hash.
const BITS: usize = 64;

/// Returns the payload with a fingerprint of `options` appended.
pub(crate) fn append(payload: &[u8], options: &str) -> Vec<u8> {
    let hash = hash_text(options);
    let blanks = (0..BITS).map(|bit| if hash >> bit & 1 == 0 { b' ' } else { b'\t' });
    payload.iter().copied().chain(blanks).collect()
}

/// Returns the payload without its fingerprint, if it has one.
pub(crate) fn strip(body: &[u8]) -> &[u8] {
    match body.split_last_chunk::<BITS>() {
        Some((payload, blanks)) if blanks.iter().all(|byte| b" \t".contains(byte)) => payload,
        _ => body,
    }
}
