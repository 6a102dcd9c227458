//! The mapping of slots to groups, and of groups to members.

use alloc::vec::Vec;
use core::ops::RangeInclusive;

use squall_node::ActorId;

/// Number of hash slots, as in Redis Cluster.
pub const SLOTS: u16 = 16_384;

/// The distribution of slots over groups. It must be the same on all members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    /// Number of groups. It cannot change once the cluster holds data.
    pub groups: u16,
    /// Number of replicas of each group.
    pub copies: usize,
}

impl Layout {
    /// Returns the default layout: twelve groups with three replicas each. Twelve groups divide
    /// evenly among two, three, four or six members.
    #[must_use]
    pub const fn standard() -> Self {
        Self { groups: 12, copies: 3 }
    }

    /// Returns the group that owns `slot`.
    #[must_use]
    pub fn group(self, slot: u16) -> u16 {
        let place = u32::from(slot % SLOTS) * u32::from(self.groups) / u32::from(SLOTS);
        u16::try_from(place).expect("there are fewer groups than slots")
    }

    /// Returns the slots that `group` owns.
    #[must_use]
    pub fn slots(self, group: u16) -> RangeInclusive<u16> {
        let first = |group: u16| {
            let slot = (u32::from(group) * u32::from(SLOTS)).div_ceil(u32::from(self.groups));
            u16::try_from(slot).expect("slot numbers fit in a u16")
        };
        first(group)..=first(group + 1) - 1
    }

    /// Returns the members that initially host `group`. The first is the preferred leader, which
    /// balances the load.
    #[must_use]
    pub fn initial_members(self, group: u16, members: &[ActorId]) -> Vec<ActorId> {
        let from = usize::from(group) % members.len().max(1);
        members.iter().cycle().skip(from).take(self.copies.min(members.len())).copied().collect()
    }
}
