//! The former names of public methods, which released programs still use.

use alloc::vec::Vec;

use squall_node::ActorId;
use squall_raft::{Index, Members};

use crate::groups::{Groups, InjectedBug, Layout, Level, Levels, Placement, ShardedService};
use crate::{Options, Replicated, Service, Table};

#[doc(hidden)]
impl Layout {
    #[deprecated = "use `standard`"]
    pub const fn usual() -> Self {
        Self::standard()
    }

    #[deprecated = "use `initial_members`"]
    pub fn places(self, group: u16, members: &[ActorId]) -> Vec<ActorId> {
        self.initial_members(group, members)
    }
}

#[doc(hidden)]
impl Levels {
    #[deprecated = "use `level_for`"]
    pub fn of(&self, key: &[u8]) -> Level {
        self.level_for(key)
    }
}

#[doc(hidden)]
impl<S: ShardedService> Groups<S> {
    #[deprecated = "use `with_founders`"]
    pub const fn founded_by(self, first: usize) -> Self {
        self.with_founders(first)
    }

    #[deprecated = "use `with_injected_bug`"]
    pub fn making(self, injected_bug: Option<InjectedBug>) -> Self {
        self.with_injected_bug(injected_bug)
    }
}

#[doc(hidden)]
impl Placement {
    #[deprecated = "use `is_member`"]
    pub fn is_present(&self, member: ActorId) -> bool {
        self.is_member(member)
    }

    #[deprecated = "use `set_membership`"]
    pub fn seat(&mut self, member: ActorId, joins: bool) -> bool {
        self.set_membership(member, joins)
    }

    #[deprecated = "use `groups_hosted_by`"]
    pub fn kept_by(&self, member: ActorId) -> Vec<u16> {
        self.groups_hosted_by(member)
    }

    #[deprecated = "use `record_group_members`"]
    pub fn hear(&mut self, group: u16, at: Index, members: &Members) -> bool {
        self.record_group_members(group, at, members)
    }
}

#[doc(hidden)]
impl<S: Service> Replicated<S> {
    #[deprecated = "use `with_initial_state`"]
    pub const fn beginning_with(self, initial: fn() -> S::State) -> Self {
        self.with_initial_state(initial)
    }

    #[deprecated = "use `with_founders`"]
    pub fn founded_by(self, founders: Members) -> Self {
        self.with_founders(founders)
    }
}

#[doc(hidden)]
impl Options {
    #[deprecated = "use `standard`"]
    pub const fn usual() -> Self {
        Self::standard()
    }
}

#[doc(hidden)]
impl<K, V> Table<K, V> {
    #[deprecated = "use `entry_at`"]
    pub fn at(&self, cursor: u64) -> Option<(&(K, V), u64)> {
        self.entry_at(cursor)
    }
}
