//! Anti-entropy: joining, fetching another member's view page by page, and healing partitions.

use alloc::sync::Arc;
use alloc::vec::Vec;

use squall_node::Instant;

use crate::packet::CLAIM_BYTES_MAX;
use crate::{Body, Claim, Identity, State, Swim};

/// The number of times that one page is requested before the transfer is given up.
const ATTEMPTS_MAX: u32 = 3;

#[derive(Clone, Debug)]
pub(crate) struct StateSync {
    /// The addresses given to `join`.
    seeds: Vec<Arc<str>>,
    /// Whether a transfer has been completed.
    has_joined: bool,
    next_sync: Instant,
    transfer: Option<StateTransfer>,
}

#[derive(Clone, Debug)]
struct StateTransfer {
    address: Arc<str>,
    /// The name after which the next page starts.
    after: Arc<str>,
    attempts: u32,
    retry_at: Instant,
}

impl StateSync {
    pub(crate) const fn new(first: Instant) -> Self {
        Self { seeds: Vec::new(), has_joined: false, next_sync: first, transfer: None }
    }

    pub(crate) fn next_tick(&self) -> Instant {
        self.transfer.as_ref().map_or(self.next_sync, |transfer| transfer.retry_at)
    }
}

impl Swim {
    /// Joins the group of the member at `address`. All such addresses are tried until one responds,
    /// and occasionally afterwards.
    pub fn join(&mut self, address: &str) {
        if address != &*self.own_claim.member.address
            && self.syncer.seeds.iter().all(|it| **it != *address)
        {
            self.syncer.seeds.push(address.into());
            (self.syncer.next_sync, self.syncer.has_joined) = (Instant(0), false);
        }
    }

    pub(crate) fn tick_sync(&mut self, now: Instant) {
        if self.syncer.next_tick() > now {
            return;
        }
        if let Some(transfer) = self.syncer.transfer.take() {
            if transfer.attempts < ATTEMPTS_MAX {
                self.request_page(transfer, now);
            }
            return;
        }
        let is_joining = !self.syncer.has_joined && !self.syncer.seeds.is_empty();
        self.syncer.next_sync =
            now + if is_joining { self.config.probe_interval } else { self.config.sync_interval };
        if self.own_claim.state == State::Left {
            return;
        }
        self.table.remove_expired(
            &self.own_claim.member.name,
            Instant(now.0.saturating_sub(self.config.forget_after.0)),
        );
        self.ping_dead_member();
        let seed = self.random.pick(&self.syncer.seeds).cloned();
        // The whole group asks each seed about once per interval.
        let asks_seed = is_joining || self.random.below(self.table.live_count() as u64) == 0;
        let peer = self
            .table
            .sample_live_members(1, "", &mut self.random)
            .pop()
            .map(|it| it.member.address);
        if let Some(address) = seed.filter(|_| asks_seed).or(peer) {
            self.request_page(
                StateTransfer { address, after: "".into(), attempts: 0, retry_at: now },
                now,
            );
        }
    }

    /// Pings a dead member, which may only be cut off. The whole group pings each about once per
    /// interval.
    fn ping_dead_member(&mut self) {
        let dead: Vec<_> =
            self.table.claims_after("").filter(|it| it.state == State::Dead).collect();
        if self.random.below(self.table.live_count() as u64) < dead.len() as u64
            && let Some(member) = self.random.pick(&dead).map(|claim| claim.member.clone())
        {
            self.send(&member, Body::Ping(0, Arc::clone(&member.name)));
        }
    }

    fn request_page(&mut self, transfer: StateTransfer, now: Instant) {
        let request = Body::Pull(Arc::clone(&transfer.after), self.table.digest());
        self.send_claims(&transfer.address, request, Vec::new());
        let (attempts, retry_at) = (transfer.attempts + 1, now + self.config.probe_timeout);
        self.syncer.transfer = Some(StateTransfer { attempts, retry_at, ..transfer });
    }

    pub(crate) fn send_page(&mut self, to: &Identity, after: Arc<str>, digest: u64) {
        let mut rest = self
            .table
            .claims_after(&after)
            .take_while(|_| digest != self.table.digest())
            .peekable();
        let (mut claims, mut bytes) = (Vec::new(), 0);
        while let Some(claim) = rest.next_if(|claim| bytes + claim.encoded_len() <= CLAIM_BYTES_MAX)
        {
            bytes += claim.encoded_len();
            claims.push(claim.clone());
        }
        let last = claims.last().map(|claim: &Claim| Arc::clone(&claim.member.name));
        let next = last.filter(|_| rest.peek().is_some());
        drop(rest);
        self.send_claims(&to.address, Body::Page(after, next), claims);
    }

    pub(crate) fn handle_page(
        &mut self,
        from: &Identity,
        after: &str,
        next: Option<Arc<str>>,
        now: Instant,
    ) {
        // A seed may respond from another address than the one given, so only the position counts.
        if self.syncer.transfer.take_if(|transfer| *transfer.after == *after).is_none() {
            return;
        }
        match next {
            Some(after) => {
                let address = Arc::clone(&from.address);
                self.request_page(
                    StateTransfer { address, after, attempts: 0, retry_at: now },
                    now,
                );
            }
            None => self.syncer.has_joined = true,
        }
    }
}
