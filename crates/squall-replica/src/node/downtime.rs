//! Advances the group clock by the time during which it was stopped, for a state that
//! [counts downtime](State::COUNTS_DOWNTIME).
//!
//! The leader logs the [readings of other clocks](crate::clock_offsets) when it takes over, and
//! whenever the group clock has drifted from them, as after a full disk or the machine's sleep.
//!
//! Invariant: a command's time is at most [`DRIFT_MS_MAX`] behind the readings that precede it in
//! the log. Later readings therefore never count time from before that command against it.

use alloc::vec::Vec;

use squall_node::{ActorId, AgreedTime, Ctx, MachineClocks, mix};
use squall_raft::{DiskSpaceStatus, EntryId, Index};

use super::{Group, Replicated};
use crate::clock_offsets::{ClockReading, DRIFT_MS_MAX, WALL_CLOCK};
use crate::record::Event;
use crate::service::Service;
use crate::state::State;

/// The feature level at which members can read the entry.
const READINGS_LEVEL: u32 = 5;

/// The readings that this member has logged as leader.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LoggedReadings {
    /// The last entry that may advance the group clock. Until it is applied, the time is unknown.
    entry: Option<EntryId>,
    /// This machine's uptime in the latest readings.
    uptime_ms: i64,
    /// This machine's clocks when they were last found to match the logged readings.
    verified_for: Option<MachineClocks>,
}

impl LoggedReadings {
    /// Makes the next step compare the clocks again.
    pub(super) const fn mark_unverified(&mut self) {
        self.verified_for = None;
    }
}

impl<S: Service> Group<S> {
    /// Logs new readings if this member has just become the leader, or the logged ones are
    /// outdated. A paused clock stays paused.
    pub(super) fn count_downtime(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if self.clock.is_paused() {
            self.readings.mark_unverified();
        } else if let Some(own) = self.own_clocks_if_counting(ctx) {
            self.log_readings_if_outdated(ctx, own);
        }
    }

    /// Establishes the invariant for a command that is about to be proposed.
    pub(super) fn count_downtime_before(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        request: &S::Message,
    ) {
        let Some(own) = self.own_clocks_if_counting(ctx) else { return };

        // The group clock may stand still until the readings are applied.
        if self.unapplied_readings().is_some() {
            let waited_ms = own.at(ctx.now()).uptime_ms.abs_diff(self.readings.uptime_ms);
            if waited_ms > DRIFT_MS_MAX {
                self.propose_readings(ctx, own);
            }
            return;
        }

        // Readings use up reserved space, so only an admitted command with a deadline gets them.
        if self.clock.is_paused() {
            self.readings.mark_unverified();
            let is_full =
                self.disk.is_nearly_full || self.raft.free_space() != DiskSpaceStatus::Enough;
            if !S::may_schedule(request) || is_full && !S::may_free_space(request) {
                return;
            }
        }
        self.log_readings_if_outdated(ctx, own);
    }

    /// Returns the entry that a read must wait for, so that it sees no key that has expired during
    /// an outage. Reads do not wait while no entry can be committed.
    pub(super) fn readings_for_read(&self) -> Option<Index> {
        self.unapplied_readings().filter(|_| self.raft.free_space() != DiskSpaceStatus::None)
    }

    /// Returns the last entry with which this leader may have advanced the group clock, or zero.
    pub(super) fn last_readings(&self) -> Index {
        self.own_readings().filter(|index| *index <= self.applied).unwrap_or(Index::ZERO)
    }

    /// Returns the time on the group clock, plus the downtime that has yet to be applied to it.
    pub(super) fn time_with_downtime_ms(&self, ctx: &Ctx<'_, Replicated<S>>) -> u64 {
        let time_ms = self.time_ms(ctx.now());
        if self.readings.verified_for.is_some() || self.own_clocks_if_counting(ctx).is_none() {
            return time_ms;
        }
        time_ms + self.state.clock_offsets.clone().count_downtime(&self.read_clocks(ctx), time_ms)
    }

    /// Returns this machine's clocks if this member can log readings now. Simulations have none.
    fn own_clocks_if_counting(&self, ctx: &Ctx<'_, Replicated<S>>) -> Option<MachineClocks> {
        let is_counting = S::State::COUNTS_DOWNTIME
            && self.raft.is_leader()
            && ctx.cluster().level >= READINGS_LEVEL
            // The entry that follows a restore must be the first, and any new entry would
            // invalidate an evaluation.
            && self.is_resume_proposed()
            && !self.evaluator.is_running();
        ctx.cluster().clocks_of(ctx.me()).filter(|_| is_counting)
    }

    fn own_readings(&self) -> Option<Index> {
        let entry = self.readings.entry?;
        (entry.term == self.raft.status().term).then_some(entry.index)
    }

    fn unapplied_readings(&self) -> Option<Index> {
        self.own_readings().filter(|index| *index > self.applied)
    }

    fn log_readings_if_outdated(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, own: MachineClocks) {
        if let Some(index) = self.own_readings() {
            if index > self.applied || self.readings.verified_for == Some(own) {
                return;
            }
            let readings = self.read_clocks(ctx);
            if !self.state.clock_offsets.are_outdated_by(&readings, self.time_ms(ctx.now())) {
                self.readings.verified_for = Some(own);
                return;
            }
        }

        // If this fails, the next step tries again.
        self.readings.mark_unverified();
        if let Some(entry) = self.propose_readings(ctx, own) {
            self.readings.entry = Some(entry);
        }
    }

    fn propose_readings(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        own: MachineClocks,
    ) -> Option<EntryId> {
        if self.raft.free_space() == DiskSpaceStatus::None {
            return None;
        }
        let event = Event::Clocks(self.read_clocks(ctx));
        let entry = self.propose_event(ctx, &event).ok()?;
        self.readings.uptime_ms = own.at(ctx.now()).uptime_ms;
        Some(entry)
    }

    /// Returns the readings of all known clocks: the uptimes of this machine and of the other
    /// voters, and the wall clock that a majority of them agrees on.
    fn read_clocks(&self, ctx: &Ctx<'_, Replicated<S>>) -> Vec<ClockReading> {
        let clocks_of = |member: ActorId| Some(ctx.cluster().clocks_of(member)?.at(ctx.now()));
        let voters = &self.raft.members().voters;

        // Copies of one virtual machine have the same boot ID, but different uptimes.
        let uptime = |member: ActorId| {
            let clocks = clocks_of(member)?;
            let clock = mix(clocks.boot_id ^ mix(member.0.into())).max(WALL_CLOCK + 1);
            Some(ClockReading::exact(clock, clocks.uptime_ms))
        };
        let others = voters.iter().copied().filter(|voter| *voter != ctx.me());
        let mut readings: Vec<_> =
            [ctx.me()].into_iter().chain(others).filter_map(uptime).collect();

        let wall_clocks = voters.iter().map(|voter| Some(clocks_of(*voter)?.unix_ms));
        if let Some(AgreedTime { earliest_ms, latest_ms }) = AgreedTime::from_readings(wall_clocks)
        {
            readings.push(ClockReading { clock: WALL_CLOCK, earliest_ms, latest_ms });
        }
        readings
    }
}
