//! The requests with which real servers are probed before and after a run.

use serde_json::Value;

use crate::Request;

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
}

impl ProbeRequests {
    /// Creates probes from functions of a key. No run uses the keys that `write` receives.
    #[must_use]
    pub fn new(
        reads: impl IntoIterator<Item = Request>,
        has_data: fn(&Value) -> bool,
        write: impl FnMut(u64) -> Request,
    ) -> Self {
        const UNUSED_KEYS: std::ops::Range<u64> = 1_000_000_000..1_000_000_016;
        Self {
            reads: reads.into_iter().collect(),
            has_data,
            writes: UNUSED_KEYS.map(write).collect(),
        }
    }
}
