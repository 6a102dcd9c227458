//! Granting, checking and renewing leases.

use squall_node::{Refusal, hash_text};
use squall_replica::{ApplyContext, Owner, not_yet};

use super::job::{Connection, JobState, Lease};
use super::{Queue, Rule, tube_topic};
use crate::Reason;
use crate::command::{LeaseHolder, QueueResponse, Reserve};

/// How long before a lease expires its connection is warned.
pub(crate) const SOON_MS: u64 = 1_000;
/// Maximum number of ready jobs per tube that are searched for a matching kind, unless the
/// request is made [`Reserve::with_full_search`].
pub const SEARCHED_MAX: usize = 1_000;

impl Queue {
    pub(super) fn reserve(
        &mut self,
        at: ApplyContext,
        who: &Owner,
        wanted: &Reserve,
    ) -> Result<QueueResponse, Refusal> {
        let Some(id) = self.pick_job(wanted) else {
            let is_soon = wanted.worker.is_none() && self.is_deadline_soon(who);
            return if is_soon { Ok(QueueResponse::DeadlineSoon) } else { Err(not_yet()) };
        };
        self.lease_job(at, who, id, wanted);
        // Wake the next waiter, in case an earlier wakeup was spurious or its client has
        // disconnected.
        if let Some(job) = self.jobs.get(&id)
            && self.first_ready_job(job.tube, &[]).is_some()
            && let Some(pipe) = self.tubes.get(&job.tube)
        {
            self.topics.push(tube_topic(&pipe.stats.name));
        }
        self.job(id).map_err(Refusal::from)
    }

    /// Returns whether [`Command::Reserve`](crate::Command::Reserve) would have to wait.
    pub(super) fn would_block(&self, who: &Owner, wanted: &Reserve) -> bool {
        self.pick_job(wanted).is_none() && !(wanted.worker.is_none() && self.is_deadline_soon(who))
    }

    /// Returns the best job that matches the request.
    fn pick_job(&self, wanted: &Reserve) -> Option<u64> {
        let tubes = wanted.tubes.iter().filter_map(|name| self.tube_ids.get(&name[..]));
        let is_open = |tube: &&u32| self.tubes.get(*tube).is_some_and(|it| it.paused_until_ms == 0);
        let firsts = tubes.clone().filter(is_open).filter_map(|tube| {
            let id = match self.first_ready_job(*tube, &wanted.kinds) {
                None if wanted.is_full_search() => self.look_up_by_kind(*tube, &wanted.kinds),
                found => found,
            }?;
            Some((self.jobs.get(&id)?.priority, self.tiebreak_rank(id), id))
        });
        let best = firsts.min().map(|(.., id)| id);
        if self.is_rule_enabled(Rule::TakeAway) {
            return best;
        }
        best.or_else(|| self.leases.first().map(|(id, _)| *id))
    }

    /// Returns the next ready job in a tube that has one of `kinds`, or any kind if `kinds` is
    /// empty.
    pub(super) fn first_ready_job(&self, tube: u32, kinds: &[String]) -> Option<u64> {
        let ready = self.ready.iter_from(&(tube, 0, 0)).map(|(it, ())| it);
        let mut ready =
            ready.take_while(|(of, ..)| *of == tube).map(|(.., rank)| self.tiebreak_rank(*rank));
        if kinds.is_empty() {
            return ready.next();
        }
        let kind = |id: u64| self.jobs.get(&id)?.extras.as_ref().map(|more| &more.kind);
        let is_wanted = |id: &u64| kind(*id).is_some_and(|kind| kinds.contains(kind));
        ready.take(SEARCHED_MAX).find(is_wanted)
    }

    /// Returns the next ready job in a tube that has one of `kinds`, wherever it is in the tube.
    fn look_up_by_kind(&self, tube: u32, kinds: &[String]) -> Option<u64> {
        let first_of_kind = |kind: &String| {
            let hash = hash_text(kind);
            let keys = self.ready_by_kind.iter_from(&(tube, hash, 0, 0)).map(|(key, ())| *key);
            keys.take_while(|&(of, found, ..)| (of, found) == (tube, hash))
                .map(|(.., priority, rank)| (priority, rank, self.tiebreak_rank(rank)))
                // Two kinds may have the same hash.
                .find(|(.., id)| self.jobs.get(id).is_some_and(|job| job.kind() == kind))
        };
        kinds.iter().filter_map(first_of_kind).min().map(|(.., id)| id)
    }

    fn is_deadline_soon(&self, who: &Owner) -> bool {
        let leases = self.jobs_held_by(who);
        leases.iter().any(|id| self.leases.get(id).is_some_and(|it| it.due_ms == it.until_ms))
    }

    pub(super) fn jobs_held_by(&self, who: &Owner) -> Vec<u64> {
        let connection = Connection::from(who);
        let held = self.held.iter_from(&(connection.clone(), 0)).map(|(key, ())| key);
        held.take_while(|(of, _)| *of == connection).map(|(_, id)| *id).collect()
    }

    pub(super) fn reserve_job(
        &mut self,
        at: ApplyContext,
        who: &Owner,
        id: u64,
    ) -> Result<QueueResponse, Reason> {
        match self.jobs.get(&id).map(|job| job.state) {
            None | Some(JobState::Reserved | JobState::Completed(_)) => Err(Reason::NotFound),
            Some(JobState::Ready | JobState::Delayed(_) | JobState::Buried(_)) => {
                self.lease_job(at, who, id, &Reserve::default());
                self.job(id)
            }
        }
    }

    /// Leases a job to the requester.
    fn lease_job(&mut self, at: ApplyContext, who: &Owner, id: u64, wanted: &Reserve) {
        self.remove_from_index(id);
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let lease_ms = if wanted.lease_ms == 0 { job.lease_ms } else { wanted.lease_ms };
        job.state = JobState::Reserved;
        let more = job.extras_mut();
        more.counts.reserves += 1;
        let token = self.token_offset + at.index.0;
        more.token = token;
        more.worker = wanted.worker.clone().unwrap_or_default();
        more.is_dead = false;
        let owner = wanted.worker.is_none().then(|| Connection::from(who));
        let until_ms = self.now_ms.saturating_add(lease_ms);
        let mut lease = Lease { token, lease_ms, until_ms, due_ms: until_ms, owner };
        lease.due_ms = self.first_deadline(&lease);
        self.leases.insert(id, lease);
        self.register_job_state(id);
    }

    /// Returns the first deadline of a new lease. A connection is warned before its lease expires.
    fn first_deadline(&self, lease: &Lease) -> u64 {
        let is_warned = lease.owner.is_some() && lease.lease_ms > SOON_MS;
        if is_warned { lease.until_ms - SOON_MS } else { lease.until_ms }
    }

    /// Checks that the requester holds the lease on a job.
    pub(super) fn check_lease(&self, who: &Owner, id: u64, by: LeaseHolder) -> Result<(), Reason> {
        let lease = self.leases.get(&id);
        let is_anyone = lease.is_some() && !self.is_rule_enabled(Rule::Tokens);
        match by {
            _ if self.jobs.get(&id).is_none() => Err(Reason::NotFound),
            LeaseHolder::Token(_) if is_anyone => Ok(()),
            LeaseHolder::Token(token) if lease.is_none_or(|it| it.token != token) => {
                Err(Reason::Stale)
            }
            LeaseHolder::Connection if !lease.is_some_and(|it| it.is_held_by(who)) => {
                Err(Reason::NotFound)
            }
            LeaseHolder::Anyone if lease.is_none() => Err(Reason::NotFound),
            LeaseHolder::Token(_) | LeaseHolder::Connection | LeaseHolder::Anyone => Ok(()),
        }
    }

    /// Extends every lease by the length of an outage, during which no worker could renew it.
    pub(super) fn postpone_leases(&mut self, downtime_ms: u64) {
        let ids: Vec<u64> = self.leases.iter().map(|(id, _)| *id).collect();
        for id in ids {
            let lease = self.leases.get_mut(&id).expect("the lease was just listed");
            let is_scheduled = self.deadlines.remove(&(lease.due_ms, id)).is_some();
            lease.due_ms = lease.due_ms.saturating_add(downtime_ms);
            lease.until_ms = lease.until_ms.saturating_add(downtime_ms);
            if is_scheduled {
                self.deadlines.insert((lease.due_ms, id), ());
            }
        }
    }

    /// Renews a lease.
    pub(super) fn renew_lease(
        &mut self,
        who: &Owner,
        id: u64,
        by: LeaseHolder,
    ) -> Result<QueueResponse, Reason> {
        self.check_lease(who, id, by)?;
        let Some(mut lease) = self.leases.get(&id).cloned() else { return Err(Reason::Stale) };
        if self.is_rule_enabled(Rule::Heartbeats) {
            self.deadlines.remove(&(lease.due_ms, id));
            lease.until_ms = self.now_ms.saturating_add(lease.lease_ms);
            lease.due_ms = self.first_deadline(&lease);
            if self.is_rule_enabled(Rule::RunOut) {
                self.deadlines.insert((lease.due_ms, id), ());
            }
            self.leases.insert(id, lease.clone());
        }
        Ok(QueueResponse::Touched { lease_ms: lease.lease_ms })
    }
}

impl From<&Owner> for Connection {
    fn from(owner: &Owner) -> Self {
        Self { client: owner.client.as_str().into(), first: owner.first }
    }
}

impl Lease {
    /// Returns whether the connection `who` holds this lease.
    fn is_held_by(&self, who: &Owner) -> bool {
        let is_of = |it: &Connection| it.first == who.first && *it.client == *who.client;
        self.owner.as_ref().is_some_and(is_of)
    }
}
