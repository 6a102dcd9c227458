//! The group clock, the state's deadlines, and the single timer that they share with blocking
//! requests.

use core::fmt;

use squall_node::{Ctx, Duration, Instant};
use squall_raft::{DiskSpaceStatus, Index, Term, Timer};

use super::{Group, Replicated};
use crate::message::Message;
use crate::record::Event;
use crate::service::Service;
use crate::state::State;

/// The timers of the node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplicaTimer {
    /// A Raft timer.
    Raft(Timer),
    /// A deadline of the state has passed, or a blocking request is due.
    Due,
    /// Resumes restoring a snapshot, applying a backlog or evaluating commands, after yielding to
    /// other inputs.
    Piece,
}

impl From<Timer> for ReplicaTimer {
    fn from(timer: Timer) -> Self {
        Self::Raft(timer)
    }
}

impl fmt::Debug for ReplicaTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Raft(timer) => timer.fmt(f),
            Self::Due => f.write_str("Due"),
            Self::Piece => f.write_str("Piece"),
        }
    }
}

/// The group clock.
///
/// `last_reading` is its last reading in milliseconds, and when that was taken. Only the leader's
/// clock runs; a follower keeps the time of the last applied entry. If the state has no deadlines,
/// nothing can expire early, so all clocks run.
#[derive(Clone, Copy, Debug)]
pub(super) struct GroupClock {
    last_reading: (u64, Instant),
    is_running: bool,
    /// The leader has stopped the clock because disks are full.
    is_paused: bool,
    /// The last tick: its index, its deadline, and when it was proposed.
    last_tick: Option<(Index, u64, Instant)>,
    /// The index and time of the last tick that was proposed for a read.
    last_read_tick: Option<(Index, u64)>,
    /// When the timer fires.
    timer_deadline: Option<Instant>,
    /// The term and time that a leader last announced.
    leader_time: (Term, u64),
    /// When this member last announced the time.
    last_announced_at: Instant,
    /// The term of the last entry that this member had as a follower.
    last_term: Term,
}

/// Interval at which the leader announces the time while a deadline is pending.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(500);
/// Interval at which an idle leader logs the time while the state is measuring it. A restart loses
/// at most this and one heartbeat interval.
const LOG_INTERVAL: Duration = Duration::from_millis(400);

impl GroupClock {
    pub(super) const fn new(now: Instant, has_deadlines: bool) -> Self {
        let (leader_time, last_term) = ((Term(0), 0), Term(0));
        let (is_running, last_announced_at) = (!has_deadlines, now);
        let (last_tick, last_read_tick, timer_deadline) = (None, None, None);
        Self {
            last_reading: (0, now),
            is_running,
            is_paused: false,
            last_tick,
            last_read_tick,
            timer_deadline,
            leader_time,
            last_announced_at,
            last_term,
        }
    }

    /// Records the time that a leader has announced.
    pub(super) fn record_leader_time(&mut self, term: Term, time_ms: u64) {
        self.leader_time = self.leader_time.max((term, time_ms));
    }

    /// Records that the state has changed. If the deadline is still the same, the last tick left
    /// work to do, and the next one may follow immediately.
    pub(super) const fn mark_state_changed(&mut self) {
        if let Some((_, due, _)) = &mut self.last_tick {
            *due = u64::MAX;
        }
    }

    pub(super) const fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Records that the timer has fired.
    pub(super) const fn mark_timer_fired(&mut self) {
        self.timer_deadline = None;
    }

    fn time_ms(&self, now: Instant) -> u64 {
        let (time_ms, then) = self.last_reading;
        if self.is_paused { time_ms } else { time_ms + now.since(then).as_millis() }
    }

    /// Returns when the clock will reach `time_ms` if it keeps running, or `None` on overflow.
    fn instant_at(&self, time_ms: u64) -> Option<Instant> {
        let (reading_ms, then) = self.last_reading;
        then.checked_add(Duration::from_millis(time_ms.saturating_sub(reading_ms)))
    }
}

impl<S: Service> Group<S> {
    /// Returns the time on the group clock.
    pub(super) fn time_ms(&self, now: Instant) -> u64 {
        self.clock.time_ms(now)
    }

    /// Sets the clock to the time of the last applied entry. A running clock never moves back.
    pub(super) fn sync_clock_to_state(&mut self, now: Instant) {
        if !self.clock.is_running || self.state.time_ms > self.time_ms(now) {
            self.clock.last_reading = (self.state.time_ms, now);
        }
    }

    /// Runs the clock while this member leads. It resumes from the previous leader's last known
    /// time, because clients cannot renew their leases while there is no leader. Only a logged
    /// [reading](super::downtime) makes it skip ahead.
    pub(super) fn run_clock_if_leader(&mut self, now: Instant) {
        let leads = self.raft.is_leader();
        if !S::State::HAS_DEADLINES {
            return;
        }
        let pauses = S::pauses_when_full() && self.is_low_on_space();
        if pauses != self.clock.is_paused {
            (self.clock.last_reading, self.clock.is_paused) = ((self.time_ms(now), now), pauses);
        }
        if !leads {
            self.clock.last_term = self.raft.status().last.term;
        }
        if leads == self.clock.is_running {
            return;
        }
        // Trust only the last leader's announcement, since an earlier leader's clock may have been
        // ahead. Every leader writes an entry, which this member has unless the term was very
        // short.
        let (term, heard_ms) = self.clock.leader_time;
        let known_ms = if leads && term == self.clock.last_term { heard_ms } else { 0 };
        self.clock.last_reading = (self.state.time_ms.max(known_ms), now);
        (self.clock.is_running, self.clock.last_tick, self.clock.last_read_tick) =
            (leads, None, None);
    }

    /// Proposes a tick if the state's deadline has passed. Going through the log makes the deadline
    /// expire at the same index on every member.
    pub(super) fn maybe_tick(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, pause: Duration) {
        if !self.clock.is_running || !S::State::HAS_DEADLINES {
            return;
        }
        let Some(due) = self.state.state.deadline() else { return };
        if self.clock.is_paused {
            self.probe_disk_space(ctx);
        }
        let (now, time_ms) = (ctx.now(), self.time_ms(ctx.now()));
        if now.since(self.clock.last_announced_at) >= ANNOUNCE_INTERVAL {
            self.clock.last_announced_at = now;
            let term = self.raft.status().term;
            let me = ctx.me();
            for peer in self.raft.members().all_nodes().into_iter().filter(|&peer| peer != me) {
                ctx.send_early(peer, &Message::Time { term, time_ms });
            }
        }
        if time_ms < due {
            return;
        }
        if let Some((index, same, at)) = self.clock.last_tick
            && (self.applied < index || same == due && now.since(at) < pause)
        {
            // A tick is in flight, or a recent one left the deadline unchanged.
            return;
        }
        // If the proposal fails, it is retried at the next heartbeat.
        if let Some(index) = self.propose_tick(ctx) {
            self.clock.last_tick = Some((index, due, now));
        }
    }

    /// Logs the time if the log has been idle, since announcements do not survive a restart. It
    /// never uses up reserved space.
    pub(super) fn maybe_log_time(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let unlogged_ms = self.time_ms(ctx.now()).saturating_sub(self.state.time_ms);
        if self.clock.is_running
            && S::State::HAS_DEADLINES
            && unlogged_ms >= LOG_INTERVAL.as_millis()
            && self.applied == self.raft.status().last.index
            && !self.is_low_on_space()
            && self.state.state.is_measuring_time()
        {
            self.propose_tick(ctx);
        }
    }

    /// Returns whether a deadline has passed that a read must reflect.
    pub(super) fn is_tick_due(&self, now: Instant) -> bool {
        S::State::READS_ON_TIME
            && self.clock.is_running
            && self.state.state.deadline().is_some_and(|due| due <= self.time_ms(now))
    }

    /// Returns the time at which this leader must evaluate reads, if a deadline has passed that
    /// full disks keep out of the log.
    pub(super) fn unlogged_time_ms(&self, ctx: &Ctx<'_, Replicated<S>>) -> Option<u64> {
        if !S::State::READS_ON_TIME || !self.is_low_on_space() {
            return None;
        }
        let due_ms = self.state.state.deadline()?;
        Some(self.time_with_downtime_ms(ctx)).filter(|time_ms| due_ms <= *time_ms)
    }

    /// Proposes a tick if a deadline has passed, and returns the index that a new read must wait
    /// for. Returns zero if no tick is needed or it cannot be written, as on a full disk.
    pub(super) fn tick_for_read(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) -> Index {
        if let Some(restore) = self.restored {
            return restore.read_index();
        }
        let readings = self.readings_for_read().unwrap_or(Index::ZERO);
        if !self.is_tick_due(ctx.now()) || self.raft.free_space() == DiskSpaceStatus::None {
            return readings;
        }
        let time_ms = self.time_ms(ctx.now());
        if let Some((index, same)) = self.clock.last_read_tick
            && same == time_ms
        {
            return index.max(readings);
        }
        let index = self.propose_tick(ctx);
        self.clock.last_read_tick = index.map(|index| (index, time_ms));
        index.unwrap_or(readings)
    }

    pub(super) fn propose_tick(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) -> Option<Index> {
        // Time stands still during an evaluation, which any new entry would invalidate.
        if self.evaluator.is_running() {
            return None;
        }
        self.propose_event(ctx, &Event::Tick).ok().map(|placed| placed.index)
    }

    /// Arms the timer for the next deadline or blocking request.
    pub(super) fn arm_timer(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let now = ctx.now();
        let ticks = self.clock.is_running && S::State::HAS_DEADLINES;
        let deadline = if ticks { self.state.state.deadline() } else { None };
        // A deadline that has already passed is checked at every heartbeat instead.
        let deadline = deadline.and_then(|due| self.clock.instant_at(due)).filter(|&at| at > now);
        let Some(next) = deadline.into_iter().chain(self.blocking.next_due()).min() else { return };
        if self.clock.timer_deadline.is_none_or(|set| next < set) {
            self.clock.timer_deadline = Some(next);
            ctx.arm(next.since(now), ReplicaTimer::Due);
        }
    }
}
