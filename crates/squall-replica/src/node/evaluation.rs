//! Commands that only the leader runs; see [`State::evaluate`].
//!
//! Such a command must see every earlier entry, but waiting for those to commit would allow only
//! one per round trip. The leader therefore applies its uncommitted entries to a fork of the state.
//! By Log Matching, the resulting entry is applied after exactly those entries, or not at all.

use squall_node::{Ctx, Duration, Refusal};
use squall_raft::{EntryId, Index, Kind};

use super::forwarding::try_again;
use super::{APPLY_BYTES, Group, Replicated};
use crate::record::Record;
use crate::service::Service;
use crate::sessions::Sessions;
use crate::state::{Applied, Evaluation, State};

/// Maximum number of unapplied entries. With more, evaluations are refused.
const BACKLOG_MAX: u64 = 200_000;
/// Once evaluations have taken this long since the last heartbeat, further ones are refused until
/// the next. Otherwise the followers would elect a new leader.
const BUSY_MAX: Duration = Duration::from_millis(100);

pub(super) struct Evaluator<S: Service> {
    /// A fork that is ahead of the state, with the leader's term and the fork's last index.
    ahead: Option<(EntryId, Sessions<S::State>)>,
    /// The time spent on evaluations since the last heartbeat.
    pub(super) busy: Duration,
}

impl<S: Service> Evaluator<S> {
    pub(super) const fn new() -> Self {
        Self { ahead: None, busy: Duration::ZERO }
    }

    /// Drops the fork once the state has caught up with it.
    pub(super) fn applied(&mut self, index: Index) {
        self.ahead.take_if(|(last, _)| last.index <= index);
    }
}

impl<S: Service> Group<S> {
    /// Evaluates a command as the leader's next entry, which will have the time `time_ms`.
    pub(super) fn evaluate(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        command: &mut <S::State as State>::Command,
        time_ms: u64,
    ) -> Result<Evaluation, Refusal> {
        let status = self.raft.status();
        let last = EntryId { term: status.term, index: status.last.index };
        if self.evaluator.busy >= BUSY_MAX {
            return Err(try_again("BUSY other scripts have used up the leader's time: try again"));
        }
        self.evaluator.applied(self.applied);
        let is_behind = self.keeping.is_reading() || last.index.0 - self.applied.0 > BACKLOG_MAX;
        if is_behind || self.applied < last.index && self.run_ahead(ctx, last).is_none() {
            return Err(try_again("the leader is still applying its log: try again"));
        }
        let ahead = self.evaluator.ahead.as_ref().filter(|(at, _)| *at == last);
        let state = ahead.map_or(&self.state, |(_, fork)| fork);
        let at = Applied { index: last.index.next(), time_ms: time_ms.max(state.time_ms) };
        let evaluation = state.state.evaluate(at, command);
        self.evaluator.busy = Duration(self.evaluator.busy.0 + evaluation.took.0);
        Ok(evaluation)
    }

    /// Applies all entries up to `last` to the fork.
    fn run_ahead(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, last: EntryId) -> Option<()> {
        let (mut index, mut fork) = match self.evaluator.ahead.take() {
            Some((at, fork)) if at.term == last.term => (at.index, fork),
            _ => (self.applied, self.state.fork()?),
        };
        while index < last.index {
            for entry in self.raft.all_entries(ctx, index.next(), APPLY_BYTES).ok()? {
                index = entry.id.index;
                if entry.kind == Kind::Command {
                    fork.apply_ahead(&self.state, index, &Record::decode(&entry.data).ok()?);
                }
            }
        }
        self.evaluator.ahead = Some((last, fork));
        Some(())
    }
}
