//! Time: the clock of the group, the deadlines of the state, and one alarm for all that waits.

use core::fmt;

use squall_node::{Ctx, Duration, Instant};
use squall_raft::{Index, Term, Timer};

use super::{Group, Replicated};
use crate::message::Message;
use crate::record::{Event, Record};
use crate::service::Service;
use crate::state::State;

/// The timers of the node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Alarm {
    /// Those of its member of the group.
    Raft(Timer),
    /// A deadline of the state has come, or somebody has waited for long enough.
    Due,
    /// The next piece of a state is read, or of many entries applied, after others had their turn.
    Piece,
}

impl From<Timer> for Alarm {
    fn from(timer: Timer) -> Self {
        Self::Raft(timer)
    }
}

impl fmt::Debug for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Raft(timer) => timer.fmt(f),
            Self::Due => f.write_str("Due"),
            Self::Piece => f.write_str("Piece"),
        }
    }
}

/// - `shown` is what the clock of the group has shown, in ms, and when. That of a leader runs. A
///   follower only keeps what the leader's last entry says. Without deadlines nothing can come too
///   early, and all clocks run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Clock {
    shown: (u64, Instant),
    is_running: bool,
    /// The leader has stopped the clock because disks are full.
    is_paused: bool,
    /// The last tick: its entry, the deadline that it was for, and when it was proposed.
    ticked: Option<(Index, u64, Instant)>,
    /// The last tick that reads have waited for: its entry, and its time.
    read_at: Option<(Index, u64)>,
    /// When the alarm rings.
    alarm: Option<Instant>,
    /// What a leader has said last of the time, and its term; and when this one has said so.
    heard: (Term, u64),
    told: Instant,
    /// The term of the last entry that this member had as a follower.
    last_term: Term,
}

/// So often a leader tells the others the time while there is a deadline.
const TELL_EVERY: Duration = Duration::from_millis(500);

impl Clock {
    pub(super) const fn new(now: Instant, has_deadlines: bool) -> Self {
        let (heard, last_term) = ((Term(0), 0), Term(0));
        let (is_running, told) = (!has_deadlines, now);
        let (ticked, read_at, alarm) = (None, None, None);
        Self {
            shown: (0, now),
            is_running,
            is_paused: false,
            ticked,
            read_at,
            alarm,
            heard,
            told,
            last_term,
        }
    }

    /// A leader tells the time.
    pub(super) fn hear(&mut self, term: Term, time_ms: u64) {
        self.heard = self.heard.max((term, time_ms));
    }

    /// The state has changed. If its deadline has stayed where it was, a tick has not passed all
    /// that is due, and the next one may follow at once.
    pub(super) const fn has_moved(&mut self) {
        if let Some((_, due, _)) = &mut self.ticked {
            *due = u64::MAX;
        }
    }

    /// The alarm has rung.
    pub(super) const fn has_rung(&mut self) {
        self.alarm = None;
    }

    fn time_ms(&self, now: Instant) -> u64 {
        let (time_ms, then) = self.shown;
        if self.is_paused { time_ms } else { time_ms + now.since(then).as_millis() }
    }

    /// When it will show this, if it runs on. `None`: never.
    fn when(&self, time_ms: u64) -> Option<Instant> {
        let (shown, then) = self.shown;
        then.checked_add(Duration::from_millis(time_ms.saturating_sub(shown)))
    }
}

impl<S: Service> Group<S> {
    /// The group's clock.
    pub(super) fn time_ms(&self, now: Instant) -> u64 {
        self.clock.time_ms(now)
    }

    /// The state has taken entries, and knows the time of whoever led then. A leader may know of a
    /// later one.
    pub(super) fn set_clock(&mut self, now: Instant) {
        if !self.clock.is_running || self.state.time_ms > self.time_ms(now) {
            self.clock.shown = (self.state.time_ms, now);
        }
    }

    /// The clock runs while this member leads. It begins where that of the last leader was, as far
    /// as this member knows, and never later: without a leader, no client can renew what it holds.
    pub(super) fn run_clock(&mut self, now: Instant) {
        let leads = self.raft.is_leader();
        if !S::State::HAS_DEADLINES {
            return;
        }
        let pauses = S::pauses_when_full() && self.is_short_of_space();
        if pauses != self.clock.is_paused {
            (self.clock.shown, self.clock.is_paused) = ((self.time_ms(now), now), pauses);
        }
        if !leads {
            self.clock.last_term = self.raft.status().last.term;
        }
        if leads == self.clock.is_running {
            return;
        }
        // The clock of an earlier leader may have been ahead of the last one's. Whoever has led has
        // written an entry, and if it has led for long, this member has that.
        let (term, heard_ms) = self.clock.heard;
        let known_ms = if leads && term == self.clock.last_term { heard_ms } else { 0 };
        self.clock.shown = (self.state.time_ms.max(known_ms), now);
        (self.clock.is_running, self.clock.ticked, self.clock.read_at) = (leads, None, None);
    }

    /// Lets the state know that its deadline has passed. Only a leader does, by an entry: so it
    /// passes at the same moment everywhere.
    pub(super) fn maybe_tick(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, pause: Duration) {
        if !self.clock.is_running || !S::State::HAS_DEADLINES {
            return;
        }
        let Some(due) = self.state.state.deadline() else { return };
        if self.clock.is_paused {
            self.probe_space(ctx);
        }
        let (now, time_ms) = (ctx.now(), self.time_ms(ctx.now()));
        if now.since(self.clock.told) >= TELL_EVERY {
            self.clock.told = now;
            let term = self.raft.status().term;
            let me = ctx.me();
            for peer in self.raft.members().everybody().into_iter().filter(|&peer| peer != me) {
                ctx.send_early(peer, &Message::Time { term, time_ms });
            }
        }
        if time_ms < due {
            return;
        }
        if let Some((index, same, at)) = self.clock.ticked
            && (self.applied < index || same == due && now.since(at) < pause)
        {
            // It is under way; or the state has left its deadline where it was.
            return;
        }
        // What cannot be written now is tried again with the next beat.
        if let Some(index) = self.tick(ctx, time_ms) {
            self.clock.ticked = Some((index, due, now));
        }
    }

    /// The entry that a read must see which begins now: if a deadline has passed, that of a tick.
    /// No read waits for one that cannot be written, as on a full disk.
    pub(super) fn tick_for_read(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) -> Index {
        let time_ms = self.time_ms(ctx.now());
        let has_passed = |due: u64| due <= time_ms;
        if !S::State::READS_ON_TIME
            || !self.clock.is_running
            || !self.state.state.deadline().is_some_and(has_passed)
        {
            return Index::ZERO;
        }
        if let Some((index, same)) = self.clock.read_at
            && same == time_ms
        {
            return index;
        }
        let index = self.tick(ctx, time_ms);
        self.clock.read_at = index.map(|index| (index, time_ms));
        index.unwrap_or(Index::ZERO)
    }

    pub(super) fn tick(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, time_ms: u64) -> Option<Index> {
        let tick: Record<<S::State as State>::Command> = Record { time_ms, event: Event::Tick };
        self.raft.propose(ctx, &tick.encode()).ok().map(|placed| placed.index)
    }

    /// Sets the alarm for whatever is due next.
    pub(super) fn set_alarm(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let now = ctx.now();
        let ticks = self.clock.is_running && S::State::HAS_DEADLINES;
        let deadline = if ticks { self.state.state.deadline() } else { None };
        // One that has passed is looked at with each beat.
        let deadline = deadline.and_then(|due| self.clock.when(due)).filter(|&at| at > now);
        let Some(next) = deadline.into_iter().chain(self.waits.next_due()).min() else { return };
        if self.clock.alarm.is_none_or(|set| next < set) {
            self.clock.alarm = Some(next);
            ctx.arm(next.since(now), Alarm::Due);
        }
    }
}
