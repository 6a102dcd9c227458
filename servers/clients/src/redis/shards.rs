//! Spreads a set or a counter over all shards of a cluster.
//!
//! A read visits the parts one after the other. That is enough for a grow-only set or a sum, since
//! it sees every addition that preceded it, and some of those that overlapped it.

use redis_protocol::redis_keyslot;
use serde_json::Value;

const SLOTS: u16 = 16_384;
/// The number of parts. Every master gets one, if there are at most half as many of equal size.
pub(super) const SHARD_COUNT: u16 = 16;

/// Returns a key in each of `count` equal ranges of slots. `count` divides [`SHARD_COUNT`].
pub(super) fn shard_keys(prefix: &str, count: u16) -> Vec<String> {
    let candidates = || (0_u32..).map(|number| format!("{prefix}:part:{number}"));
    let key_in =
        |part| candidates().find(|it| redis_keyslot(it.as_bytes()) / (SLOTS / SHARD_COUNT) == part);
    (0..SHARD_COUNT).step_by(usize::from(SHARD_COUNT / count)).filter_map(key_in).collect()
}

/// Returns the union of sets or the sum of counters. A part of another type is returned as it is.
pub(super) fn merge_shards(parts: Vec<Value>) -> Value {
    let merged = parts.into_iter().reduce(|all, part| match (all, part) {
        (Value::Array(mut all), Value::Array(part)) => {
            all.extend(part);
            all.into()
        }
        (all, part) => match (all.as_i64(), part.as_i64()) {
            (Some(all), Some(part)) => all.saturating_add(part).into(),
            (Some(_), None) => part,
            (None, _) => all,
        },
    });
    merged.unwrap_or_default()
}
