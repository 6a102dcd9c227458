//! The redundancy of the whole cluster, from the index and all members' reports.

use std::pin::pin;

use futures_util::future::{Either, join, select};
use squall_collections::{SortedMap, SortedSet};

use super::reports::MemberReport;
use super::{Error, Store};
use crate::index::Index;
use crate::{ExtentId, Membership, Scheme};

/// The state of all files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Redundancy {
    /// How many more disks may fail, whichever they are, without the loss of a file. It is 0 while
    /// any file is lost, and `None` if the index or the state of some disk is unknown.
    pub disks_may_fail: Option<usize>,
    /// The extents that are not known to have their full redundancy.
    pub degraded: u64,
    /// The extents that have too few intact shards to be read.
    pub lost: u64,
    /// The paths of the files that contain the first lost extents.
    pub lost_files: Vec<String>,
}

/// The state of one member's shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ShardStatus {
    Intact,
    /// The member lacks this many. Since they could be any, none of its shards count.
    Missing(u64),
    /// The member is down or rebuilding.
    Absent,
    /// The member has not checked them since it started.
    Unchecked,
    /// The member runs a version that sends no reports.
    Unreported,
}

impl ShardStatus {
    fn from_report(report: Option<&MemberReport>, is_down: bool) -> Self {
        match report {
            _ if is_down => Self::Absent,
            None => Self::Unreported,
            Some(MemberReport { is_rebuilding: true, .. }) => Self::Absent,
            Some(MemberReport { inventory: None, .. }) => Self::Unchecked,
            Some(MemberReport { inventory: Some(inventory), .. }) => match inventory.missing {
                0 => Self::Intact,
                count => Self::Missing(count),
            },
        }
    }
}

impl Store {
    /// Returns a copy of the index that has every acknowledged change, if the host provides one.
    pub(crate) async fn current_index(&self) -> Result<Option<Index>, Error> {
        self.fetch_layouts(Vec::new()).await?;
        Ok(self.host.snapshot().await)
    }

    /// Asks all members for their state, and assesses every extent. It waits for at most two ping
    /// intervals.
    pub async fn redundancy(&self) -> Redundancy {
        let timeout = self.host.sleep(self.config.ping_interval.saturating_mul(2));
        let current = pin!(self.current_index());
        let index = match join(select(current, timeout), self.refresh_reports()).await.0 {
            Either::Left((Ok(Some(index)), _)) => Some(index),
            _ => None,
        };
        let is_current = index.is_some();
        let Some(index) = (if is_current { index } else { self.host.snapshot().await }) else {
            return Redundancy { degraded: self.health().degraded.max(1), ..Redundancy::default() };
        };
        let (reports, down) = {
            let state = self.lock_state();
            (state.reports.clone(), state.down.clone())
        };
        let Membership { active, retired } = self.membership();
        let state = |member: &u8| {
            (*member, ShardStatus::from_report(reports.get(member), down.contains(member)))
        };
        let members: SortedMap<_, _> = active.iter().chain(&retired).map(state).collect();
        let (margin, degraded) = self.assess_redundancy(&index, &members, &active);

        let inventories = || reports.values().filter_map(|report| report.inventory.as_ref());
        let listed = inventories().flat_map(|it| it.lost_extents.iter().copied());
        let listed: SortedSet<ExtentId> = listed.filter(|it| index.has_extent(*it)).collect();
        let unlisted = inventories().map(|it| it.lost - it.lost_extents.len() as u64).max();
        let lost = listed.len() as u64 + unlisted.unwrap_or(0);
        let is_unknown =
            |it: &ShardStatus| matches!(it, ShardStatus::Unchecked | ShardStatus::Unreported);
        let is_known = is_current && !members.values().any(is_unknown);
        Redundancy {
            disks_may_fail: if lost > 0 { Some(0) } else { is_known.then_some(margin) },
            degraded: degraded + lost,
            lost,
            lost_files: index.paths_containing(&listed),
        }
    }

    /// Returns the number of disks that may fail, and the number of degraded extents.
    fn assess_redundancy(
        &self,
        index: &Index,
        members: &SortedMap<u8, ShardStatus>,
        active: &[u8],
    ) -> (usize, u64) {
        let state = |member: &u8| members.get(member).copied().unwrap_or(ShardStatus::Absent);
        // Every committed entry of the index is on a majority, which includes the absent members.
        let absent = active.iter().filter(|member| state(member) == ShardStatus::Absent).count();
        let parity = Scheme::for_members(u8::try_from(active.len()).unwrap_or(u8::MAX)).parity;
        let mut margin = (active.len() / 2).saturating_sub(absent).min(parity.into());
        let missing =
            members.values().map(|it| if let ShardStatus::Missing(n) = it { *n } else { 0 });
        let mut degraded: u64 = missing.sum();
        for (_, layout) in index.extents() {
            let homes = || layout.homes.iter().map(state);
            let intact = homes().filter(|it| *it == ShardStatus::Intact).count();
            margin = margin.min(intact.saturating_sub(layout.data.into()));
            let wanted = self.config.scheme(active.len(), layout.size as usize);
            let is_doubtful =
                homes().any(|it| matches!(it, ShardStatus::Absent | ShardStatus::Unchecked));
            degraded += u64::from(is_doubtful || layout.scheme().parity < wanted.parity);
        }
        (margin, degraded)
    }
}
