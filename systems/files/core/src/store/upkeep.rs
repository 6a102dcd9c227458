//! Background work: pings, repair, scrubbing and garbage collection.
//!
//! Each member rebuilds its own shards. An extent with the wrong code, or with a shard on a retired
//! member, is encoded anew by its first remaining member. A read that finds damage on any member
//! has it repaired at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;
use futures_util::future::{join, join_all, join3};
use squall_node::{Duration, Instant};

use super::{Error, Health, Store};
use crate::index::{Command, PAGE_MAX, Query, Response};
use crate::{ExtentId, Layout, Membership, ShardError, ShardName, ShardRequest, code};

/// For the rate limit, checking or removing a shard counts as this many bytes.
const VISIT_BYTES: u64 = 8 << 10;
/// The pacing sleeps only once it owes this much time.
const PAUSE_MIN: Duration = Duration::from_millis(20);

/// Limits the rate of one background task, which may work on several extents at once.
struct Pace<'s> {
    store: &'s Store,
    owed_bytes: AtomicU64,
}

impl Pace<'_> {
    fn charge(&self, bytes: u64) {
        self.owed_bytes.fetch_add(bytes, Relaxed);
    }

    async fn pay(&self) {
        let owed_us = self.owed_bytes.load(Relaxed) * 1_000_000 / self.store.config.background_rate;
        if Duration::from_micros(owed_us) >= PAUSE_MIN {
            self.owed_bytes.store(0, Relaxed);
            self.store.host.sleep(Duration::from_micros(owed_us)).await;
        }
    }
}

impl Store {
    /// Returns the results of the background work.
    #[must_use]
    pub fn health(&self) -> Health {
        self.state().health
    }

    /// Makes the next pass start at once, verify every checksum, and remove even recent garbage.
    pub fn scrub(&self) {
        self.state().is_thorough = true;
    }

    /// Does the background work, forever.
    pub async fn keep_up(self: Arc<Self>) {
        let others = (0..self.config.members).filter(|member| *member != self.config.me);
        let pings = join_all(others.map(|member| self.keep_pinging(member)).collect::<Vec<_>>());
        let pings = join(pings, self.keep_following());
        join(pings, join3(self.keep_closing(), self.keep_repairing(), self.keep_passing())).await;
    }

    /// Starts a pass when the membership changes, and pings the members that were added.
    async fn keep_following(&self) {
        let mut known = None;
        while let Some(membership) = self.host.membership() {
            let added = membership.active.iter().filter(|member| **member >= self.config.members);
            let ping = |member: &u8| self.shard(*member, ShardRequest::Ping, Bytes::new());
            join_all(added.map(ping).collect::<Vec<_>>()).await;
            let before = known.replace(membership.clone());
            self.state().is_urgent |= before.is_some_and(|before| before != membership);
            self.host.sleep(self.config.ping_interval).await;
        }
    }

    async fn keep_pinging(&self, member: u8) {
        loop {
            self.shard(member, ShardRequest::Ping, Bytes::new()).await.ok();
            self.host.sleep(self.config.ping_interval).await;
        }
    }

    /// Tells the index which writes have ended, so that the shards of failed ones become garbage.
    async fn keep_closing(self: &Arc<Self>) {
        let mut reported = None;
        loop {
            let writer = self.state().writer.clone();
            match writer {
                // A new epoch closes the writes of earlier incarnations.
                None => drop(self.open_write().await),
                Some(_) if writer == reported => {}
                Some(writer) => {
                    let result = self.change(Command::Close(self.config.me, writer.clone())).await;
                    reported = result.is_ok().then_some(writer);
                }
            }
            self.host.sleep(self.config.ping_interval).await;
        }
    }

    /// Repairs the extents in which reads have found damage.
    async fn keep_repairing(&self) {
        let pace = Pace { store: self, owed_bytes: AtomicU64::new(0) };
        loop {
            self.host.sleep(self.config.ping_interval).await;
            let damaged = std::mem::take(&mut self.state().damaged);
            if damaged.is_empty() {
                continue;
            }
            for (extent, layout) in
                self.layouts(damaged.into_iter().collect()).await.unwrap_or_default()
            {
                for shard in layout.shards(extent) {
                    self.check(&layout, shard, true, &pace).await.ok();
                }
                pace.pay().await;
            }
        }
    }

    async fn keep_passing(self: &Arc<Self>) {
        let (mut garbage, mut scrubbed, mut due) = (BTreeMap::new(), None, Instant(0));
        loop {
            self.host.sleep(self.config.ping_interval).await;
            let now = self.host.now();
            let is_thorough = {
                let mut state = self.state();
                if !(std::mem::take(&mut state.is_urgent) || state.is_thorough || now >= due) {
                    continue;
                }
                std::mem::take(&mut state.is_thorough)
            };
            // The first pass only looks for missing shards, which is much faster than a scrub.
            let is_deep = is_thorough
                || due > Instant(0)
                    && scrubbed.is_none_or(|at| now.since(at) >= self.config.scrub_interval);
            let pace = Pace { store: self, owed_bytes: AtomicU64::new(0) };
            let collected = self.collect(&mut garbage, is_thorough, &pace).await;
            match collected.and(self.repair_all(is_deep, &pace).await) {
                Ok((degraded, lost)) => {
                    let health = &mut self.state().health;
                    if lost > health.lost {
                        self.host
                            .log(&format!("{lost} extents have too few intact shards to be read"));
                    }
                    *health = Health { passes: health.passes + 1, degraded, lost, ..*health };
                    scrubbed = if is_deep { Some(now) } else { scrubbed };
                    due = self.host.now() + self.config.pass_interval;
                }
                Err(_) => {
                    let mut state = self.state();
                    (state.is_urgent, state.is_thorough) = (true, state.is_thorough || is_thorough);
                }
            }
        }
    }

    /// Visits all extents with a shard here. Returns how many remain degraded, and how many are
    /// lost.
    async fn repair_all(
        self: &Arc<Self>,
        is_deep: bool,
        pace: &Pace<'_>,
    ) -> Result<(u64, u64), Error> {
        let (mut first, mut degraded, mut lost) = (ExtentId::default(), 0, 0);
        loop {
            let Response::Layouts(page) = self.query(Query::Extents(first)).await? else {
                return Err(Error::unexpected());
            };
            for batch in page.chunks(self.config.repairs_max) {
                let mut visits = Vec::new();
                for (extent, layout) in batch {
                    visits.push(self.visit((*extent, layout), is_deep, pace));
                }
                for error in join_all(visits).await.into_iter().filter_map(Result::err) {
                    degraded += 1;
                    lost += u64::from(error == Error::Damaged);
                }
                pace.pay().await;
            }
            match page.last().filter(|_| page.len() == PAGE_MAX) {
                Some((ExtentId(write, number), _)) => first = ExtentId(*write, number + 1),
                None => return Ok((degraded, lost)),
            }
        }
    }

    /// Restores this member's part of an extent's redundancy.
    async fn visit(
        self: &Arc<Self>,
        (extent, layout): (ExtentId, &Layout),
        is_deep: bool,
        pace: &Pace<'_>,
    ) -> Result<(), Error> {
        let (me, Membership { active, retired }) = (self.config.me, self.membership());
        let mut remaining =
            layout.homes.iter().filter(|home| !retired.contains(home)).chain(&active);
        let is_first = remaining.next() == Some(&me);
        let is_leaving = layout.homes.iter().any(|home| retired.contains(home));
        let mut result = match layout.shards(extent).find(|(member, _)| *member == me) {
            Some(shard) => self.check(layout, shard, is_deep, pace).await,
            None => Ok(()),
        };
        let is_degraded = layout.scheme() != self.scheme(layout.size as usize);
        if result.is_ok() && (is_degraded || is_leaving) && is_first {
            result = self.reencode((extent, layout), is_leaving, pace).await;
        }
        // The extent may have been deleted or encoded anew since its layout was read.
        if result == Err(Error::Damaged)
            && self.layouts(vec![extent]).await? != [(extent, layout.clone())]
        {
            return Ok(());
        }
        result
    }

    /// Checks one shard, and rebuilds it if it is missing or corrupt.
    async fn check(
        &self,
        layout: &Layout,
        (member, name): (u8, ShardName),
        is_deep: bool,
        pace: &Pace<'_>,
    ) -> Result<(), Error> {
        let found = match is_deep {
            true => self.get(member, name).await,
            false => self.shard(member, ShardRequest::Has(name), Bytes::new()).await,
        };
        pace.charge(VISIT_BYTES + found.as_ref().map_or(0, |shard| shard.len() as u64));
        let unavailable = |_| Error::Unavailable("a member cannot store a shard".to_owned());
        match found {
            Ok(_) => return Ok(()),
            Err(error @ ShardError::Unreachable) => return Err(unavailable(error)),
            Err(_) => {}
        }
        let payloads =
            code::split(&self.read_whole(name.extent, layout, pace).await?, layout.scheme());
        let shard = code::seal(name, &payloads[usize::from(name.position)]);
        self.shard(member, ShardRequest::Put(name), shard).await.map_err(unavailable)?;
        self.state().health.repaired += 1;
        Ok(())
    }

    /// Encodes an extent anew. If a member `is_leaving` it, copies will do while others are down.
    async fn reencode(
        self: &Arc<Self>,
        (extent, old): (ExtentId, &Layout),
        is_leaving: bool,
        pace: &Pace<'_>,
    ) -> Result<(), Error> {
        let (wanted, too_few) =
            (self.scheme(old.size as usize), Error::Unavailable("members are down".into()));
        let up = self.membership().active.into_iter().filter(|member| !self.is_down(*member));
        if up.count() < wanted.shards() && !is_leaving {
            return Err(too_few);
        }
        let (bytes, write) = (self.read_whole(extent, old, pace).await?, self.open_write().await?);
        let new = self.write_extent(extent, write.1, bytes).await?;
        if new.scheme() != wanted && !is_leaving {
            return Err(too_few);
        }
        self.change(Command::Replace(extent, old.version, new)).await?;
        self.state().health.reencoded += 1;
        Ok(())
    }

    async fn read_whole(
        &self,
        extent: ExtentId,
        layout: &Layout,
        pace: &Pace<'_>,
    ) -> Result<Bytes, Error> {
        pace.charge(layout.size.into());
        Ok(self.read_layout(extent, layout, 0..layout.size as usize).await?.concat().into())
    }

    /// Removes the shards that have been garbage for long enough. `seen` has the time at which each
    /// of the others was first found.
    async fn collect(
        &self,
        seen: &mut BTreeMap<ShardName, Instant>,
        is_thorough: bool,
        pace: &Pace<'_>,
    ) -> Result<(), Error> {
        let (me, mut group, mut kept) = (self.config.me, 0, BTreeMap::new());
        let grace =
            if is_thorough || self.host.is_nearly_full() { Duration(0) } else { self.config.grace };
        while let Some(names) = self.host.list(group).await {
            for page in names.chunks(PAGE_MAX) {
                let Response::Shards(garbage) =
                    self.query(Query::Garbage(me, page.to_vec())).await?
                else {
                    return Err(Error::unexpected());
                };
                pace.charge(VISIT_BYTES * page.len() as u64);
                pace.pay().await;
                for name in garbage {
                    let since = seen.get(&name).copied().unwrap_or_else(|| self.host.now());
                    if self.host.now().since(since) < grace {
                        kept.insert(name, since);
                    } else if self.shard(me, ShardRequest::Remove(name), Bytes::new()).await.is_ok()
                    {
                        self.state().health.collected += 1;
                    }
                }
            }
            group += 1;
        }
        *seen = kept;
        Ok(())
    }
}
