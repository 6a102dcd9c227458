//! Background work: pings, repair and scrubbing.
//!
//! Each member rebuilds its own shards. An extent with the wrong code, or with a shard on a retired
//! member, is encoded anew by its first remaining member. A read that finds damage on any member
//! has it repaired at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;
use futures_util::future::{join, join_all, join3};
use squall_collections::SortedMap;
use squall_node::{Duration, Instant};

use super::reports::{Inventory, LISTED_MAX};
use super::{Error, Health, Store};
use crate::index::{Command, PAGE_MAX, Query, Response};
use crate::{ExtentId, Layout, Membership, ShardError, ShardName, ShardRequest, erasure};

/// For the rate limit, checking or removing a shard counts as this many bytes.
pub(super) const SHARD_COST_BYTES: u64 = 8 << 10;
/// The pacing sleeps only once it owes this much time.
const SLEEP_MIN: Duration = Duration::from_millis(20);

/// Limits the rate of one background task, which may work on several extents at once.
pub(super) struct RateLimiter<'s> {
    store: &'s Store,
    pending_bytes: AtomicU64,
}

impl RateLimiter<'_> {
    pub(super) fn charge(&self, bytes: u64) {
        self.pending_bytes.fetch_add(bytes, Relaxed);
    }

    pub(super) async fn throttle(&self) {
        let owed_us =
            self.pending_bytes.load(Relaxed) * 1_000_000 / self.store.config.background_rate;
        if Duration::from_micros(owed_us) >= SLEEP_MIN {
            self.pending_bytes.store(0, Relaxed);
            self.store.host.sleep(Duration::from_micros(owed_us)).await;
        }
    }
}

/// The reason why a pass left an extent without its full redundancy.
enum RepairError {
    /// This member's shard is missing or corrupt.
    Shard(Error),
    /// The extent could not be encoded anew.
    Encoding(Error),
}

impl Store {
    /// Returns the results of the background work.
    #[must_use]
    pub fn health(&self) -> Health {
        self.lock_state().health
    }

    /// Makes the next pass start at once, verify every checksum, and remove even recent garbage.
    pub fn scrub(&self) {
        self.lock_state().is_scrub_requested = true;
    }

    /// Does the background work, forever.
    pub async fn run_maintenance(self: Arc<Self>) {
        let others = (0..self.config.members).filter(|member| *member != self.config.me);
        let pings = join_all(others.map(|member| self.ping_loop(member)).collect::<Vec<_>>());
        let pings = join(pings, self.watch_membership());
        join(pings, join3(self.close_writes_loop(), self.repair_loop(), self.scan_loop())).await;
    }

    /// Starts a pass when the membership changes, and pings this member and the added ones.
    async fn watch_membership(&self) {
        let mut known = None;
        while let Some(membership) = self.host.membership() {
            let all = membership.active.iter().chain(&membership.retired);
            let added = all.filter(|it| **it >= self.config.members || **it == self.config.me);
            let ping = |member: &u8| self.call_shard(*member, ShardRequest::Ping, Bytes::new());
            join_all(added.map(ping).collect::<Vec<_>>()).await;
            let before = known.replace(membership.clone());
            self.lock_state().is_pass_due |= before.is_some_and(|before| before != membership);
            self.host.sleep(self.config.ping_interval).await;
        }
    }

    async fn ping_loop(&self, member: u8) {
        loop {
            self.call_shard(member, ShardRequest::Ping, Bytes::new()).await.ok();
            self.host.sleep(self.config.ping_interval).await;
        }
    }

    /// Tells the index which writes have ended, so that the shards of failed ones become garbage.
    async fn close_writes_loop(self: &Arc<Self>) {
        let mut reported = None;
        loop {
            let writer = self.lock_state().writer.clone();
            match writer {
                // A new epoch closes the writes of earlier incarnations.
                None => drop(self.open_write().await),
                Some(_) if writer == reported => {}
                Some(writer) => {
                    let result = self.execute(Command::Close(self.config.me, writer.clone())).await;
                    reported = result.is_ok().then_some(writer);
                }
            }
            self.host.sleep(self.config.ping_interval).await;
        }
    }

    /// Repairs the extents in which reads have found damage.
    async fn repair_loop(&self) {
        let pace = RateLimiter { store: self, pending_bytes: AtomicU64::new(0) };
        loop {
            self.host.sleep(self.config.ping_interval).await;
            let damaged = std::mem::take(&mut self.lock_state().damaged);
            if damaged.is_empty() {
                continue;
            }
            for (extent, layout) in
                self.fetch_layouts(damaged.into_iter().collect()).await.unwrap_or_default()
            {
                for shard in layout.shards(extent) {
                    self.check_shard(&layout, shard, true, &pace).await.ok();
                }
                pace.throttle().await;
            }
        }
    }

    async fn scan_loop(self: &Arc<Self>) {
        let (mut garbage, mut scrubbed, mut due) = (SortedMap::new(), None, Instant(0));
        loop {
            self.host.sleep(self.config.ping_interval).await;
            let (now, rebuild) = (self.host.now(), self.host.pending_rebuild());
            // An operator is waiting for these passes, so they follow each other without a scrub.
            let is_awaited = rebuild.is_some() || self.host.is_removal_pending();
            let corruption = self.host.latest_corruption();
            let is_thorough = {
                let mut state = self.lock_state();
                state.is_pass_due |= corruption > state.assessed_corruption;
                let is_due = std::mem::take(&mut state.is_pass_due) || is_awaited || now >= due;
                if !is_due && !state.is_scrub_requested {
                    continue;
                }
                std::mem::take(&mut state.is_scrub_requested)
            };
            // The first pass only looks for missing shards, which is much faster than a scrub.
            let is_scrub_due =
                scrubbed.is_none_or(|at| now.since(at) >= self.config.scrub_interval);
            let is_deep = is_thorough || due > Instant(0) && is_scrub_due && !is_awaited;
            let pace = RateLimiter { store: self, pending_bytes: AtomicU64::new(0) };
            let collected = self.collect_garbage(&mut garbage, is_thorough, &pace).await;
            match collected.and(self.repair_all(is_deep, &pace).await) {
                Ok((degraded, inventory)) => {
                    self.publish_scan_results(degraded, inventory, rebuild);
                    self.lock_state().assessed_corruption = corruption;
                    scrubbed = if is_deep { Some(now) } else { scrubbed };
                    due = self.host.now() + self.config.pass_interval;
                }
                Err(_) => {
                    let mut state = self.lock_state();
                    (state.is_pass_due, state.is_scrub_requested) =
                        (true, state.is_scrub_requested || is_thorough);
                }
            }
        }
    }

    /// Publishes the results of a pass that began during this `rebuild`.
    fn publish_scan_results(&self, degraded: u64, inventory: Inventory, rebuild: Option<u64>) {
        let (lost, missing, before) = (inventory.lost, inventory.missing, self.health());
        if lost > before.lost {
            self.host.log(&format!(
                "{lost} extents have too few intact shards to be read; /_squall/status names \
                 their files"
            ));
        }
        let mut state = self.lock_state();
        state.health = Health { passes: before.passes + 1, degraded, lost, ..state.health };
        state.inventory = Some(inventory);
        drop(state);
        if let Some(rebuild) = rebuild.filter(|_| missing == 0) {
            self.host.end_rebuild(rebuild);
        }
    }

    /// Visits all extents with a shard here. Also returns how many remain degraded.
    async fn repair_all(
        self: &Arc<Self>,
        is_deep: bool,
        pace: &RateLimiter<'_>,
    ) -> Result<(u64, Inventory), Error> {
        let (mut first, mut degraded, mut inventory) =
            (ExtentId::default(), 0, Inventory::default());
        // Only reading a shard shows that it is corrupt, so those known to be lost are read again.
        let lost = self.lock_state().inventory.clone().unwrap_or_default().lost_extents;
        loop {
            let Response::Layouts(page) = self.query(Query::Extents(first)).await? else {
                return Err(Error::unexpected());
            };
            for batch in page.chunks(self.config.repairs_max) {
                let mut visits = Vec::new();
                for (extent, layout) in batch {
                    visits.push(self.repair_extent(
                        (*extent, layout),
                        is_deep || lost.contains(extent),
                        pace,
                    ));
                }
                for ((extent, _), result) in batch.iter().zip(join_all(visits).await) {
                    degraded += u64::from(result.is_err());
                    match result {
                        Err(
                            RepairError::Shard(Error::Damaged)
                            | RepairError::Encoding(Error::Damaged),
                        ) => {
                            inventory.lost += 1;
                            let is_listed = inventory.lost_extents.len() < LISTED_MAX;
                            inventory.lost_extents.extend(is_listed.then_some(*extent));
                        }
                        Err(RepairError::Shard(_)) => inventory.missing += 1,
                        Err(RepairError::Encoding(_)) | Ok(()) => {}
                    }
                }
                pace.throttle().await;
            }
            match page.last().filter(|_| page.len() == PAGE_MAX) {
                Some((ExtentId(write, number), _)) => first = ExtentId(*write, number + 1),
                None => return Ok((degraded, inventory)),
            }
        }
    }

    /// Restores this member's part of an extent's redundancy.
    async fn repair_extent(
        self: &Arc<Self>,
        (extent, layout): (ExtentId, &Layout),
        is_deep: bool,
        pace: &RateLimiter<'_>,
    ) -> Result<(), RepairError> {
        let (me, Membership { active, retired }) = (self.config.me, self.membership());
        let mut remaining =
            layout.homes.iter().filter(|home| !retired.contains(home)).chain(&active);
        let is_first = remaining.next() == Some(&me);
        let is_leaving = layout.homes.iter().any(|home| retired.contains(home));
        let mut result = match layout.shards(extent).find(|(member, _)| *member == me) {
            Some(shard) => {
                self.check_shard(layout, shard, is_deep, pace).await.map_err(RepairError::Shard)
            }
            None => Ok(()),
        };
        let is_degraded = layout.scheme() != self.scheme(layout.size as usize);
        if result.is_ok() && (is_degraded || is_leaving) && is_first {
            let encoded = self.reencode((extent, layout), is_leaving, pace).await;
            result = encoded.map_err(RepairError::Encoding);
        }
        // The extent may have been deleted or encoded anew since its layout was read.
        if let Err(RepairError::Shard(Error::Damaged) | RepairError::Encoding(Error::Damaged)) =
            result
            && self.fetch_layouts(vec![extent]).await.map_err(RepairError::Shard)?
                != [(extent, layout.clone())]
        {
            return Ok(());
        }
        result
    }

    /// Rebuilds the shards of an extent that are missing on members that are up.
    pub(super) async fn rebuild_missing_shards(
        &self,
        extent: ExtentId,
        layout: &Layout,
    ) -> Result<(), Error> {
        let pace = RateLimiter { store: self, pending_bytes: AtomicU64::new(0) };
        for shard in layout.shards(extent).filter(|(member, _)| !self.is_down(*member)) {
            let lost =
                |_| Error::Unavailable("a member lost its disk during the upload".to_owned());
            self.check_shard(layout, shard, false, &pace).await.map_err(lost)?;
        }
        Ok(())
    }

    /// Checks one shard, and rebuilds it if it is missing or corrupt.
    async fn check_shard(
        &self,
        layout: &Layout,
        (member, name): (u8, ShardName),
        is_deep: bool,
        pace: &RateLimiter<'_>,
    ) -> Result<(), Error> {
        let found = match is_deep {
            true => self.get_shard(member, name).await,
            false => self.call_shard(member, ShardRequest::Has(name), Bytes::new()).await,
        };
        pace.charge(SHARD_COST_BYTES + found.as_ref().map_or(0, |shard| shard.len() as u64));
        let unavailable = |_| Error::Unavailable("a member cannot store a shard".to_owned());
        match found {
            Ok(_) => return Ok(()),
            Err(error @ ShardError::Unreachable) => return Err(unavailable(error)),
            Err(_) => {}
        }
        let payloads = erasure::encode_shards(
            &self.read_whole_extent(name.extent, layout, pace).await?,
            layout.scheme(),
        );
        let shard = erasure::seal(name, &payloads[usize::from(name.position)]);
        self.call_shard(member, ShardRequest::Put(name), shard).await.map_err(unavailable)?;
        self.lock_state().health.repaired += 1;
        Ok(())
    }

    /// Encodes an extent anew. If a member `is_leaving` it, copies will do while others are down.
    async fn reencode(
        self: &Arc<Self>,
        (extent, old): (ExtentId, &Layout),
        is_leaving: bool,
        pace: &RateLimiter<'_>,
    ) -> Result<(), Error> {
        let (wanted, too_few) =
            (self.scheme(old.size as usize), Error::Unavailable("members are down or full".into()));
        let up = self.membership().active.into_iter().filter(|member| self.is_writable(*member));
        if up.count() < wanted.shard_count() && !is_leaving {
            return Err(too_few);
        }
        let (bytes, write) =
            (self.read_whole_extent(extent, old, pace).await?, self.open_write().await?);
        let new = self.write_extent(extent, write.1, bytes).await?;
        if new.scheme() != wanted && !is_leaving {
            return Err(too_few);
        }
        self.execute(Command::Replace(extent, old.version, new)).await?;
        self.lock_state().health.reencoded += 1;
        Ok(())
    }

    async fn read_whole_extent(
        &self,
        extent: ExtentId,
        layout: &Layout,
        pace: &RateLimiter<'_>,
    ) -> Result<Bytes, Error> {
        pace.charge(layout.size.into());
        Ok(self.read_with_layout(extent, layout, 0..layout.size as usize).await?.concat().into())
    }
}
