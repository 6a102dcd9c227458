//! Decides whether a member can leave, and when its directory is no longer needed.

use bytes::Bytes;
use futures_util::future::join_all;
use squall_collections::{SortedMap, SortedSet};

use super::{Error, Store};
use crate::index::{Command, Index};
use crate::{ExtentId, Layout, Membership, ShardRequest};

/// Number of the remaining extents that each check tries to locate. Readable ones move away, so
/// those that block the removal end up first.
const PROBED_MAX: usize = 16;

impl Store {
    /// Returns how many bytes the other members lack to hold all files without this one. A member
    /// that does not report its free space is assumed to have enough.
    ///
    /// # Errors
    /// Fails if the index is unavailable.
    pub async fn removal_shortfall(&self, member: u8) -> Result<u64, Error> {
        let index = self.current_index().await?;
        let index = index.ok_or_else(|| Error::Unavailable("the index is not loaded".into()))?;
        let others = self.membership().active.into_iter().filter(|other| *other != member);
        // A member that was merely slow may still count as down.
        let ping = |other| self.call_shard(other, ShardRequest::Ping, Bytes::new());
        join_all(others.clone().map(ping).collect::<Vec<_>>()).await;
        let free_bytes = |other: u8| match other == self.config.me {
            true => self.host.free_bytes(),
            false => self.lock_state().reports.get(&other)?.free_bytes,
        };
        let mut capacities: SortedMap<u8, u64> =
            others.map(|other| (other, free_bytes(other).unwrap_or(u64::MAX / 2))).collect();
        let (mut needed, mut one_shard_each, mut moves_data) = (0, 0, false);
        for (_, layout) in index.extents() {
            let shard_bytes = |data: u8| u64::from(layout.size).div_ceil(data.max(1).into());
            for home in &layout.homes {
                capacities.entry(*home).and_modify(|bytes| *bytes += shard_bytes(layout.data));
            }
            let scheme = self.config.scheme(capacities.len(), layout.size as usize);
            needed += shard_bytes(scheme.data) * scheme.shard_count() as u64;
            one_shard_each += shard_bytes(scheme.data);
            moves_data |= layout.homes.contains(&member);
        }
        // A member holds at most one shard of an extent, however large its disk is.
        let usable: u64 = capacities.values().map(|bytes| one_shard_each.min(*bytes)).sum();
        Ok(if moves_data { needed.saturating_sub(usable) } else { 0 })
    }

    /// Describes the work that remains before a leaving member can be removed, or returns `None`.
    /// Any further lines of the text are advice.
    ///
    /// # Errors
    /// Fails if the index is unavailable.
    pub async fn removal_progress(&self, member: u8, name: &str) -> Result<Option<String>, Error> {
        let Membership { active, retired } = self.membership();
        if !retired.contains(&member) {
            return Ok(Some(format!("moving data away from {name}")));
        }
        if let Some(progress) = self.migration_progress(member, name).await? {
            return Ok(Some(progress));
        }
        // An upload that began before the member started to leave may have shards on it.
        self.refresh_reports().await;
        let reports = self.lock_state().reports.clone();
        if reports.values().any(|report| report.avoided < retired.len()) {
            return Ok(Some(format!("waiting for the uploads that may be using {name}")));
        }
        // The uploads of a member that cannot report on them must fail instead.
        for other in active.iter().chain(&retired).filter(|it| !reports.contains_key(it)) {
            self.execute(Command::BeginEpoch(*other)).await?;
        }
        self.migration_progress(member, name).await
    }

    async fn migration_progress(&self, member: u8, name: &str) -> Result<Option<String>, Error> {
        let Some(index) = self.current_index().await? else {
            let is_needed = self.depends_on(member).await?;
            return Ok(is_needed.then(|| format!("moving data away from {name}")));
        };
        let remaining = || index.extents().filter(|(_, layout)| layout.homes.contains(&member));
        let count = remaining().count();
        let probed: Vec<_> = remaining().take(PROBED_MAX).collect();
        let mut advice = self.describe_unreadable_files(&index, &probed).await;
        if self.lock_state().full.iter().any(|other| *other != member)
            || !self.host.accepts_shards()
        {
            advice += "\nSome disks are full: delete files, or add a member";
        }
        let extents = if count == 1 { "extent" } else { "extents" };
        Ok((count > 0)
            .then(|| format!("moving data away from {name}: {count} {extents} left{advice}")))
    }

    /// Names the files among these extents that cannot be read, if there are any.
    async fn describe_unreadable_files(
        &self,
        index: &Index,
        extents: &[&(ExtentId, Layout)],
    ) -> String {
        let lost = self
            .lock_state()
            .reports
            .values()
            .filter_map(|it| it.inventory.clone())
            .collect::<Vec<_>>();
        let mut unreadable = SortedSet::new();
        for (extent, layout) in extents {
            let has =
                |(member, shard)| self.call_shard(member, ShardRequest::Has(shard), Bytes::new());
            let reachable = layout.shards(*extent).filter(|(member, _)| !self.is_down(*member));
            let found = join_all(reachable.map(has).collect::<Vec<_>>()).await;
            if found.iter().flatten().count() < layout.data.into()
                || lost.iter().any(|inventory| inventory.lost_extents.contains(extent))
            {
                unreadable.insert(*extent);
            }
        }
        let paths: String = index
            .paths_containing(&unreadable)
            .iter()
            .map(|path| format!("\n  {path:?}"))
            .collect();
        match paths.is_empty() {
            true => paths,
            false => format!(
                "\nToo few shards of these files can be read. Start the members that are down, or \
                 delete the files and abort the unfinished uploads:{paths}"
            ),
        }
    }
}
