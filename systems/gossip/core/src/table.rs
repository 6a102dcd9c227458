//! A member's view of the group.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Bound;

use squall_collections::SortedMap;
use squall_node::{Instant, Random, hash_text, mix};

use crate::Claim;

/// The latest claim about each member, this one included.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemberTable {
    /// The claims, and when each was accepted.
    rows: SortedMap<Arc<str>, (Claim, Instant)>,
    /// The names of the other live members, in the order of probing.
    ring: Vec<Arc<str>>,
    /// The position in `ring` of the next member to probe.
    next: usize,
    /// A hash of the live members' claims that does not depend on their order.
    digest: u64,
}

fn hash_claim(claim: &Claim) -> u64 {
    // A suspicion changes the hash, so that it still reaches its subject if all gossip was lost.
    let version = mix(claim.incarnation) ^ u64::from(claim.state == crate::State::Suspect);
    let hash = mix(hash_text(&claim.member.name) ^ version);
    if claim.state.is_live() { hash } else { 0 }
}

fn random_below(random: &mut Random, bound: usize) -> usize {
    usize::try_from(random.below(bound as u64)).expect("it is below a usize")
}

impl MemberTable {
    pub(crate) fn get(&self, name: &str) -> Option<&Claim> {
        self.rows.get(name).map(|(claim, _)| claim)
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns the number of live members, this one included.
    pub(crate) fn live_count(&self) -> usize {
        self.ring.len() + 1
    }

    pub(crate) const fn digest(&self) -> u64 {
        self.digest
    }

    /// Returns the claims about the members whose names follow `name`, in order.
    pub(crate) fn claims_after(&self, name: &str) -> impl Iterator<Item = &Claim> + use<'_> {
        self.rows.range::<str, _>((Bound::Excluded(name), Bound::Unbounded)).map(|(_, row)| &row.0)
    }

    /// Stores this member's claim about itself.
    pub(crate) fn set_own_claim(&mut self, claim: Claim) {
        self.replace_row(claim, Instant(0));
    }

    /// Stores a claim about another member. A new live one gets a random position (SWIM §4.3).
    pub(crate) fn set_peer_claim(&mut self, claim: Claim, now: Instant, random: &mut Random) {
        let (name, is_live) = (Arc::clone(&claim.member.name), claim.state.is_live());
        let was_live = self.replace_row(claim, now).is_some_and(|old| old.state.is_live());
        if is_live && !was_live {
            let at = random_below(random, self.ring.len() + 1);
            self.ring.insert(at, name);
            self.next += usize::from(at < self.next);
        } else if was_live
            && !is_live
            && let Some(at) = self.ring.iter().position(|other| *other == name)
        {
            self.ring.remove(at);
            self.next -= usize::from(at < self.next);
        }
    }

    fn replace_row(&mut self, claim: Claim, now: Instant) -> Option<Claim> {
        self.digest ^= hash_claim(&claim);
        let (old, _) = self.rows.insert(Arc::clone(&claim.member.name), (claim, now))?;
        self.digest ^= hash_claim(&old);
        Some(old)
    }

    /// Returns the next member to probe. Each round visits all of them, in a new order.
    pub(crate) fn next_probe_target(&mut self, random: &mut Random) -> Option<&Claim> {
        if self.next >= self.ring.len() {
            random.shuffle(&mut self.ring);
            self.next = 0;
        }
        let name = self.ring.get(self.next)?;
        self.next += 1;
        self.get(name)
    }

    /// Returns up to `count` different live members at random, other than this one and `except`.
    pub(crate) fn sample_live_members(
        &self,
        count: usize,
        except: &str,
        random: &mut Random,
    ) -> Vec<Claim> {
        // The ring is in random order, so consecutive members are a random sample.
        let (before, after) = self.ring.split_at(random_below(random, self.ring.len().max(1)));
        let names = after.iter().chain(before).filter(|name| ***name != *except);
        names.take(count).filter_map(|name| self.get(name).cloned()).collect()
    }

    /// Removes the other members that stopped being live before `time`.
    pub(crate) fn remove_expired(&mut self, own: &str, time: Instant) {
        self.rows
            .retain(|name, (claim, at)| claim.state.is_live() || *at >= time || **name == *own);
    }
}
