//! Removes the shards that the index will never name again.

use bytes::Bytes;
use squall_collections::SortedMap;
use squall_node::{Duration, Instant};

use super::maintenance::{RateLimiter, SHARD_COST_BYTES};
use super::{Error, Store};
use crate::index::{PAGE_MAX, Query, Response};
use crate::{ShardName, ShardRequest};

impl Store {
    /// Removes the shards that have been garbage for long enough. `seen` has the time at which each
    /// of the others was first found.
    pub(super) async fn collect_garbage(
        &self,
        seen: &mut SortedMap<ShardName, Instant>,
        is_thorough: bool,
        pace: &RateLimiter<'_>,
    ) -> Result<(), Error> {
        let (me, mut group, mut kept) = (self.config.me, 0, SortedMap::new());
        let grace =
            if is_thorough || self.host.is_nearly_full() { Duration(0) } else { self.config.grace };
        while let Some(names) = self.host.list(group).await {
            for page in names.chunks(PAGE_MAX) {
                let Response::Shards(garbage) =
                    self.query(Query::Garbage(me, page.to_vec())).await?
                else {
                    return Err(Error::unexpected());
                };
                pace.charge(SHARD_COST_BYTES * page.len() as u64);
                pace.throttle().await;
                let since = |name: &ShardName| seen.get(name).copied();
                let is_due = |name: &ShardName| {
                    since(name).map_or(Duration(0), |since| self.host.now().since(since)) >= grace
                };
                let may_remove = garbage.iter().any(is_due) && !self.is_garbage_pinned().await;
                for name in garbage {
                    if !may_remove || !is_due(&name) {
                        let since = since(&name).unwrap_or_else(|| self.host.now());
                        kept.insert(name, since);
                    } else if self
                        .call_shard(me, ShardRequest::Remove(name), Bytes::new())
                        .await
                        .is_ok()
                    {
                        self.lock_state().health.collected += 1;
                    }
                }
            }
            group += 1;
        }
        *seen = kept;
        Ok(())
    }
}
