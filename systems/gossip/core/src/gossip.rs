//! The claims that a member still has to spread (SWIM §4.1).

use alloc::sync::Arc;
use alloc::vec::Vec;

use squall_collections::{SortedMap, SortedSet};

use crate::Claim;
use crate::packet::CLAIM_BYTES_MAX;

/// At most one claim about each member, with the number of times that it has been sent.
#[derive(Clone, Debug, Default)]
pub(crate) struct GossipQueue {
    claims: SortedMap<Arc<str>, (Claim, u32)>,
    /// The same counts and names, so that the claims that were sent least come first.
    order: SortedSet<(u32, Arc<str>)>,
}

impl GossipQueue {
    pub(crate) fn is_empty(&self) -> bool {
        self.claims.is_empty()
    }

    pub(crate) fn push(&mut self, claim: Claim) {
        let name = Arc::clone(&claim.member.name);
        if let Some((_, sent)) = self.claims.insert(Arc::clone(&name), (claim, 0)) {
            self.order.remove(&(sent, Arc::clone(&name)));
        }
        self.order.insert((0, name));
    }

    /// Fills up a packet's claims. Each is dropped once it has been sent `limit` times.
    pub(crate) fn fill_packet(&mut self, claims: &mut Vec<Claim>, limit: u32) {
        let mut bytes: usize = claims.iter().map(Claim::encoded_len).sum();
        let mut again = Vec::new();
        while let Some((_, name)) = self.order.first()
            && let Some((claim, sent)) = self.claims.get_mut(name)
            && bytes + claim.encoded_len() <= CLAIM_BYTES_MAX
        {
            bytes += claim.encoded_len();
            claims.push(claim.clone());
            *sent += 1;
            if *sent < limit {
                again.push((*sent, Arc::clone(name)));
            } else {
                self.claims.remove(name);
            }
            self.order.pop_first();
        }
        self.order.extend(again);
    }
}
