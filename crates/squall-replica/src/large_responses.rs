//! The large responses that sessions keep for retries.
//!
//! A session needs only the request's number to prevent a second effect. Each member can therefore
//! release responses on its own, without the replicas diverging: a retry then learns that the
//! outcome is unknown. Large responses are left out of snapshots for the same reason.

use alloc::collections::BTreeMap;
use alloc::string::String;

use squall_node::{Instant, Refusal, hash_text};

use crate::sessions::indefinite_error;
use crate::state::State;

/// A smaller response stays as long as its session.
const LARGE_BYTES_MIN: usize = 1 << 10;

/// Returns the size of a response, if it is large.
pub(crate) fn large_size<S: State>(response: &Result<S::Answer, Refusal>) -> Option<usize> {
    response.as_ref().ok().map(S::answer_bytes).filter(|bytes| *bytes >= LARGE_BYTES_MIN)
}

/// Returns the response that replaces a large one.
pub(crate) fn released_response<A>() -> Result<A, Refusal> {
    Err(indefinite_error("the response to this request is no longer stored"))
}

/// An index of the large responses, oldest first.
///
/// - It may list a response that its session has since dropped, until that one's turn comes.
/// - `bytes` is the sum over `by_age`, and `by_client` refers to each client's latest item.
#[derive(Clone, Debug, Default)]
pub(crate) struct LargeResponses {
    by_age: BTreeMap<u64, LargeResponse>,
    by_client: BTreeMap<u64, u64>,
    added_count: u64,
    pub(crate) bytes: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct LargeResponse {
    pub(crate) client: String,
    pub(crate) request_id: u64,
    pub(crate) is_blocking: bool,
    bytes: usize,
    /// When it was stored. This is set at the end of that step.
    since: Option<Instant>,
}

impl LargeResponses {
    /// Lists a response. One to a request that does not block replaces the previous such one.
    pub(crate) fn add(&mut self, client: &str, request_id: u64, is_blocking: bool, bytes: usize) {
        self.added_count += 1;
        if !is_blocking
            && let Some(previous) = self.by_client.insert(hash_text(client), self.added_count)
            && self.by_age.get(&previous).is_some_and(|it| it.client == client)
        {
            self.bytes -= self.by_age.remove(&previous).map_or(0, |it| it.bytes);
        }
        let client = client.into();
        let response = LargeResponse { client, request_id, is_blocking, bytes, since: None };
        self.by_age.insert(self.added_count, response);
        self.bytes += bytes;
    }

    /// Removes the oldest response if `should_release` accepts the time when it was stored.
    pub(crate) fn pop_oldest_if(
        &mut self,
        now: Instant,
        should_release: impl FnOnce(Instant) -> bool,
    ) -> Option<LargeResponse> {
        let newest = self.by_age.values_mut().rev().take_while(|it| it.since.is_none());
        newest.for_each(|it| it.since = Some(now));
        let oldest = self.by_age.first_entry();
        let oldest = oldest.filter(|it| should_release(it.get().since.unwrap_or(now)))?;
        let (number, response) = oldest.remove_entry();
        let client = hash_text(&response.client);
        if self.by_client.get(&client) == Some(&number) {
            self.by_client.remove(&client);
        }
        self.bytes -= response.bytes;
        Some(response)
    }
}
