//! The event loop, which advances time and ends a run at its bounds.

use squall_collections::sort;
use squall_history::trace::{Kind, Line, Role};
use squall_node::{ActorId, Lineage, draw_key};

use crate::clock::WakeReason;
use crate::host::HostInput;
use crate::plan::ClockKind;
use crate::queue::Slot;

use super::{Chain, DOMAIN_START, End, Report, World};

impl World {
    /// Boots the World and runs it to completion.
    pub fn run(mut self) -> Report {
        self.boot();
        self.run_to_completion()
    }

    /// Runs an already booted World to completion.
    pub fn run_to_completion(mut self) -> Report {
        while self.end.is_none() {
            self.handle_next_event();
        }
        self.into_report()
    }

    /// Starts all nodes, then the clients.
    pub fn boot(&mut self) {
        for id in 0..self.actors.len() {
            if self.actors[id].host.is_some() && self.actors[id].role != Role::Client {
                self.start_incarnation(
                    ActorId(u32::try_from(id).expect("fewer than 2^32 actors")),
                    None,
                );
            }
        }
        if let Some(host) = self.clients {
            let lineage = Lineage(draw_key(self.plan.seed, DOMAIN_START, u64::MAX, 0));
            let e = self.journal.next_line_number();
            let mut line = Line::new(e, self.now, Kind::Phase, "nemesis");
            line.name = Some("setup".into());
            self.journal.write_line(&line);
            self.step_host(host, HostInput::Begin, e, lineage);
        }
    }

    /// Handles the next due event, or the output of a process.
    pub fn handle_next_event(&mut self) {
        let next = if self.clock.is_virtual() && self.unflushed.is_empty() {
            self.jump_to_next_event()
        } else {
            self.wait_for_event()
        };
        if let Some((due, slot)) = next
            && let Some(free) = self.handle_event(slot, due)
        {
            self.process_inbox(free);
        }
    }

    /// Pops the next event and advances virtual time to it.
    #[inline(always)]
    pub(super) fn jump_to_next_event(&mut self) -> Option<(u64, Slot)> {
        if self.clock.poll_stop() {
            self.end = Some(End::Interrupted);
            return None;
        } else if self.real_network.is_some() && !self.advance_servers() {
            return None;
        }
        let next = self.queue.pop();
        match next {
            Some((due, _)) => self.advance_time(due),
            None => self.end = Some(End::Quiet),
        }
        next
    }

    /// Waits for the next event or for output from a process. Flushes pending input to the hosts
    /// before it blocks.
    #[inline(never)]
    pub(super) fn wait_for_event(&mut self) -> Option<(u64, Slot)> {
        let due = self.queue.next_time();
        if !self.unflushed.is_empty() && due.is_none_or(|due| due > self.now) {
            self.flush_hosts();
        }
        match self.clock.wait(self.now, due) {
            WakeReason::Due(now) => {
                self.advance_time(now);
                return self.queue.pop();
            }
            WakeReason::Host(now, host) => {
                self.now = self.now.max(now);
                self.collect_output(host);
            }
            WakeReason::Caller(now) => self.now = self.now.max(now),
            WakeReason::Stop => self.end = Some(End::Interrupted),
            WakeReason::Idle => self.end = Some(End::Quiet),
        }
        None
    }

    /// Advances the time to `now`, if that is later than the current time.
    #[inline(always)]
    pub(super) fn advance_time(&mut self, now: u64) {
        if now > self.now {
            (self.now, self.instant_events) = (now, 0);
        }
    }

    /// Runs until the next event is at or after `until_ns`, or the run ends.
    pub fn run_until(&mut self, until_ns: u64) {
        while self.end.is_none() && self.queue.next_time().is_some_and(|next| next < until_ns) {
            self.handle_next_event();
        }
    }

    /// Returns the virtual time in ns since the start.
    #[must_use]
    pub const fn now_ns(&self) -> u64 {
        self.now
    }

    /// Returns the hash of all events so far.
    #[must_use]
    pub const fn hash(&self) -> u64 {
        self.hash.value()
    }

    /// Returns the number of events handled so far.
    #[must_use]
    pub const fn events(&self) -> u64 {
        self.events
    }

    /// Returns how the run ended, or `None` if it is still running.
    #[must_use]
    pub const fn end(&self) -> Option<&End> {
        self.end.as_ref()
    }

    #[inline(always)]
    pub(super) fn check_limits(&mut self) {
        let is_beyond = self.events > self.bounds.events_max
            || self.queue.len() > self.bounds.queue_max
            || self.network.body_bytes > self.bounds.body_bytes_max
            || self.instant_events > self.bounds.instant_events_max;
        if is_beyond {
            self.end_at_exceeded_limit();
        }
    }

    /// Ends the run at the first limit that was exceeded.
    #[cold]
    pub(super) fn end_at_exceeded_limit(&mut self) {
        if self.end.is_some() {
            return;
        }
        let is_large = self.network.body_bytes > self.bounds.body_bytes_max;
        if self.events > self.bounds.events_max {
            self.end = Some(End::EventStorm);
        } else if self.queue.len() > self.bounds.queue_max || is_large {
            self.end = Some(End::QueueFull);
        } else if self.plan.clock == ClockKind::Virtual {
            self.end = Some(End::InstantStorm { busiest: self.busiest_actors() });
        }
    }

    /// Records or compares the hash at the end of an event.
    #[inline(always)]
    pub(super) fn update_hash_chain(&mut self) {
        let hash = self.hash.value();
        match &mut self.chain {
            Chain::Off => {}
            Chain::Keep(hashes) => hashes.push(hash),
            Chain::Compare { hashes, compared } => {
                if hashes.get(*compared) != Some(&hash) {
                    self.end = Some(End::Diverged { event: *compared as u64 });
                }
                *compared += 1;
            }
        }
    }

    pub(super) fn busiest_actors(&self) -> Vec<(String, u64)> {
        let mut counts: Vec<_> = self
            .actors
            .iter()
            .filter(|actor| actor.instant_events.0 == self.now)
            .map(|actor| (actor.name.to_string(), actor.instant_events.1))
            .collect();
        sort::by_key(&mut counts, |(name, count)| (u64::MAX - count, name.clone()));
        counts.truncate(2);
        counts
    }

    pub(super) fn into_report(mut self) -> Report {
        self.check_final_invariants();
        self.drop_in_flight_messages();
        self.compare_replicas();
        self.shut_down_hosts();
        self.report_refused_requests();
        let exits =
            self.exits.iter().map(|(id, how)| (self.actor_name(*id).to_owned(), how.clone()));
        Report {
            unmet: self.describe_unmatched_triggers_and_edits(),
            exits: exits.collect(),
            end: self.end.unwrap_or(End::Quiet),
            hash: self.hash.value(),
            events: self.events,
            end_ns: self.now,
            lines: self.journal.next_line_number(),
            history: self.history,
            late_ns: std::mem::take(&mut self.network.late_ns),
            net: self.network.counts,
            findings: self.findings,
            marks: self.marks,
            chain: self.chain,
            trace_error: self.journal.close(),
        }
    }
}
