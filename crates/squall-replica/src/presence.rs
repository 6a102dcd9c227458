//! Tracks the clients that have changed the state, so that it can be notified when they disconnect.

use alloc::string::String;
use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::binary::{put_bytes, put_u32, put_u64};
use squall_node::{ActorId, WireError};

use crate::record::Origin;
use crate::state::{Owner, SnapshotSource};

/// The connected clients that have changed the state, by member.
///
/// Each member has a sequence of numbered eras. When a member is presumed dead, its era ends: all
/// of the era's clients are treated as disconnected, and its requests are rejected. If the member
/// was merely unreachable, it starts the next era.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientPresence(SortedMap<ActorId, MemberClients>);

#[derive(Clone, Debug, Default)]
struct MemberClients {
    /// The first era that has not ended.
    era: u64,
    /// The first request ID and the era of each client.
    connected: SortedMap<String, (u64, u64)>,
}

impl ClientPresence {
    /// Returns whether no member is tracked.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the first era of `member` that has not ended.
    pub(crate) fn current_era(&self, member: ActorId) -> u64 {
        self.0.get(&member).map_or(0, |clients| clients.era)
    }

    /// Returns whether the era of `origin` has ended.
    pub(crate) fn has_era_ended(&self, origin: Origin) -> bool {
        self.0.get(&origin.member).is_some_and(|clients| origin.era < clients.era)
    }

    /// Returns the members that have clients, each with its first era that has not ended.
    pub(crate) fn members(&self) -> impl Iterator<Item = (ActorId, u64)> {
        let some = self.0.iter().filter(|(_, clients)| !clients.connected.is_empty());
        some.map(|(&member, clients)| (member, clients.era))
    }

    /// Records a client that has changed the state. An earlier client with the same name has
    /// already left, and the state was notified if necessary.
    pub(crate) fn add_client(&mut self, owner: &Owner, origin: Origin) {
        let there = &mut self.0.entry(origin.member).or_default().connected;
        match there.get_mut(&owner.client) {
            Some(known) => *known = (owner.first, origin.era),
            None => drop(there.insert(owner.client.clone(), (owner.first, origin.era))),
        }
    }

    /// Removes a client that has disconnected.
    pub(crate) fn remove_client(&mut self, member: ActorId, owner: &Owner) {
        let Some(clients) = self.0.get_mut(&member) else { return };
        if clients.connected.get(&owner.client).is_some_and(|&(first, _)| first == owner.first) {
            clients.connected.remove(&owner.client);
        }
    }

    /// Ends a member's eras up to and including `era`, and returns their clients.
    pub(crate) fn end_eras_up_to(&mut self, member: ActorId, era: u64) -> Vec<Owner> {
        let clients = self.0.entry(member).or_default();
        clients.era = clients.era.max(era.saturating_add(1));
        let mut gone = Vec::new();
        clients.connected.retain(|client, &mut (first, since)| {
            if since <= era {
                gone.push(Owner { client: client.clone(), first });
            }
            since > era
        });
        gone
    }

    /// Forgets all members, and returns their clients.
    pub(crate) fn clear(&mut self) -> Vec<Owner> {
        let all = core::mem::take(&mut self.0).into_values().flat_map(|clients| clients.connected);
        all.map(|(client, (first, _))| Owner { client, first }).collect()
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        put_u64(out, self.0.len() as u64);
        for (member, clients) in &self.0 {
            put_u32(out, member.0);
            put_u64(out, clients.era);
            put_u64(out, clients.connected.len() as u64);
            for (client, (first, era)) in &clients.connected {
                put_bytes(out, client.as_bytes());
                put_u64(out, *first);
                put_u64(out, *era);
            }
        }
    }

    pub(crate) fn decode(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        let mut members = SortedMap::new();
        for _ in 0..from.u64()? {
            let member = from.take(4)?;
            let member = ActorId(member.first_chunk().map_or(0, |&it| u32::from_le_bytes(it)));
            let (era, count) = (from.u64()?, from.u64()?);
            let mut connected = SortedMap::new();
            for _ in 0..count {
                connected.insert(from.read_string()?, (from.u64()?, from.u64()?));
            }
            members.insert(member, MemberClients { era, connected });
        }
        Ok(Self(members))
    }
}
