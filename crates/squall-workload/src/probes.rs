//! The requests with which real servers are probed before and after a run.

use std::ops::Range;

use serde_json::Value;

use crate::Request;

/// The keys of the writes after a run.
const FINAL_KEYS: Range<u64> = 1_000_000_000..1_000_000_016;
/// The keys of the writes before a run. With 64 shards, a given one has none of them in 2 % of all
/// hash functions.
const WITNESS_KEYS: Range<u64> = 1_000_000_100..1_000_000_356;

/// Requests that are not part of the history.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ProbeRequests {
    /// Requests that would find the data of an earlier run, and otherwise change nothing.
    pub reads: Vec<Request>,
    /// Returns whether the fields of a response to one of them contain data.
    pub has_data: fn(&Value) -> bool,
    /// Writes of new data, spread over enough keys to reach every shard.
    pub writes: Vec<Request>,
    /// The key of each of `writes`, and a request that finds it. Empty if there are no such
    /// requests.
    pub read_backs: Vec<(u64, Request)>,
    /// Returns whether a write took effect, given its key, and the responses to its read-back
    /// before and after it.
    pub shows_write: fn(u64, &Value, &Value) -> bool,
    /// Writes of separate keys that must survive the faults, each with its key and its read-back.
    pub witnesses: Vec<(u64, Request, Request)>,
}

impl ProbeRequests {
    /// Creates probes from functions of a key. No run uses the keys that `write` receives.
    #[must_use]
    pub fn new(
        reads: impl IntoIterator<Item = Request>,
        has_data: fn(&Value) -> bool,
        write: impl FnMut(u64) -> Request,
    ) -> Self {
        Self {
            reads: reads.into_iter().collect(),
            has_data,
            writes: FINAL_KEYS.map(write).collect(),
            read_backs: Vec::new(),
            shows_write: |_, before, after| before != after,
            witnesses: Vec::new(),
        }
    }

    /// Has the writes read back with `read`, whose responses `shows_write` judges.
    #[must_use]
    pub fn with_read_backs(
        self,
        read: impl Fn(u64) -> Request,
        shows_write: fn(u64, &Value, &Value) -> bool,
    ) -> Self {
        Self { read_backs: FINAL_KEYS.map(|key| (key, read(key))).collect(), shows_write, ..self }
    }

    /// Adds keys that are written before the first fault, so that every shard has data to lose.
    #[must_use]
    pub fn with_witnesses(
        self,
        write: impl Fn(u64) -> Request,
        read: impl Fn(u64) -> Request,
    ) -> Self {
        Self { witnesses: WITNESS_KEYS.map(|key| (key, write(key), read(key))).collect(), ..self }
    }
}
