//! Commands that this member has proposed as leader and whose clients are waiting.

use squall_node::{Ctx, Duration, Instant, Position, Refusal, Sender, code, hash_text};
use squall_raft::{Denied, EntryId, Index};

use super::forwarding::{NO_LEADER, Waiting, try_again};
use super::{Group, OUT_OF_MEMORY, Replicated, space};
use crate::message::Message;
use crate::record::{Event, Forward, Record, RequestId};
use crate::service::Service;
use crate::sessions::unknown;
use crate::state::{Evaluation, State};

/// A proposed command and the client to respond to.
#[derive(Clone, Copy, Debug)]
pub(super) struct Writing {
    pub(super) placed: EntryId,
    pub(super) from: Sender,
    since: Instant,
}

/// A command that is ready for the log, with its time and its effect on memory.
pub(super) struct Proposal<S: Service> {
    pub(super) command: <S::State as State>::Command,
    pub(super) time_ms: u64,
    pub(super) evaluation: Evaluation,
}

impl<S: Service> Group<S> {
    /// Proposes a command as leader, or forwards its request to the leader.
    pub(super) fn write(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        asked: Waiting<S>,
        mut command: <S::State as State>::Command,
        patience: Option<Duration>,
    ) {
        if S::State::KNOWS_OWNERS && patience.is_some() {
            self.clients.changes(asked.from.actor);
        }
        let may_free_space = S::may_free_space(&asked.forward.request);
        let mut evaluation = Evaluation { may_free_space, ..Evaluation::default() };
        if self.raft.is_leader() {
            if self.evaluator.must_wait(&command) {
                return self.defer(ctx, asked, patience);
            }
            self.state.state.prepare(&mut command);
            if S::State::needs_evaluation(&command) && !self.raft.is_handing_over() {
                return self.evaluate(ctx, asked, command, patience);
            } else if self.memory.is_some() && !may_free_space {
                evaluation.growth = self.state.state.growth(&command);
            }
        }
        let time_ms = self.time_ms(ctx.now());
        self.propose(ctx, asked, Proposal { command, time_ms, evaluation }, patience);
    }

    /// Appends a command to the log if the disk and memory limits allow it.
    pub(super) fn propose(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        Waiting { from, forward, since, .. }: Waiting<S>,
        Proposal { command, time_ms, evaluation }: Proposal<S>,
        patience: Option<Duration>,
    ) {
        let (id, may_free, growth) =
            (forward.id.clone(), evaluation.may_free_space, evaluation.growth);
        let is_limited = self.raft.is_leader() && !may_free;
        let is_guarded = S::State::is_unknown_to_older_members(&command);
        let record = Record { time_ms, event: Event::Command { id, seat: forward.seat, command } };
        let record = if is_guarded { record.encode_guarded() } else { record.encode() };
        let urgency = S::urgency(&forward.request);
        if let Some(refusal) = self.lacks_space(ctx, record.len(), (may_free, urgency)) {
            return self.answer(ctx, from, Err(try_again(refusal)));
        }
        let growth = growth.saturating_add(record.len());
        let memory = self.memory.as_mut().filter(|_| is_limited);
        // A retried write may have been applied already, and must get its first answer.
        let RequestId { owner, number } = &forward.id;
        if memory.as_ref().is_some_and(|memory| !memory.has_room_for(growth))
            && self.state.outcome_of(&owner.client, number.unwrap_or(0)).is_none()
        {
            return self.answer(ctx, from, Err(try_again(OUT_OF_MEMORY)));
        }
        let placed = self.raft.propose(ctx, &record);
        if let (Some(memory), Ok(placed)) = (memory, &placed) {
            memory.reserve(placed.index, growth);
        }
        match placed {
            Ok(placed) => self.note_write(ctx, (from, &forward), placed),
            Err(why) => self.redirect_write(ctx, Waiting::new(from, forward, since), why, patience),
        }
    }

    /// Forwards, queues or refuses a request whose command could not be proposed.
    fn redirect_write(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        Waiting { from, forward, since, .. }: Waiting<S>,
        why: Denied,
        patience: Option<Duration>,
    ) {
        let refusal = match why {
            Denied::NotLeader(_) => match (self.leader(ctx.me()), patience) {
                (Some(leader), Some(patience)) if leader != ctx.me() => {
                    let left = since + patience;
                    let (number, forward) = self.ask(ctx, leader, forward, left);
                    let written = ctx.position();
                    self.handed.insert(number, Waiting { from, forward, since, written });
                    return;
                }
                (_, Some(_)) if self.is_awaiting_leader(ctx.now()) => {
                    return self.wait_for_leader(Waiting::new(from, forward, since));
                }
                (_, Some(_)) => NO_LEADER,
                (_, None) => return ctx.reply_after(Position(0), from, &Message::Elsewhere),
            },
            Denied::Transferring if self.queues_during_transfer => match patience {
                Some(_) => return self.wait_for_leader(Waiting::new(from, forward, since)),
                None => return ctx.reply_after(Position(0), from, &Message::Elsewhere),
            },
            Denied::Transferring => "the leader is transferring leadership: try again",
            Denied::Full => {
                self.has_no_space(ctx);
                space::OWN_DISK
            }
            _ => "too many requests are pending: try again later",
        };
        self.answer(ctx, from, Err(try_again(refusal)));
    }

    /// Records a proposed command. Its client waits for the commit, unless the write is
    /// asynchronous.
    pub(super) fn note_write(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        (from, forward): (Sender, &Forward<S::Message>),
        placed: EntryId,
    ) {
        self.full_since = None;
        let early = forward.is_async.then(|| S::answer_in_advance(&forward.request));
        let before = match early.flatten() {
            Some(answer) => {
                ctx.reply(from, &Message::Client(answer));
                self.writes.remove(&placed.index)
            }
            None => self.writes.insert(placed.index, Writing { placed, from, since: ctx.now() }),
        };
        self.latest.insert(hash_text(&forward.id.owner.client), placed.index);
        // A request already at this index dates from an earlier term in which this member led.
        before.into_iter().for_each(|it| self.has_lost_its_place(ctx, it.from));
    }

    /// Reports an unknown outcome for commands older than `patience`, so later reads no longer wait
    /// for them. Returns the index of the last one.
    pub(super) fn give_up_writes(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        patience: Duration,
        reason: &str,
    ) -> Option<Index> {
        let now = ctx.now();
        let is_over = |since: Instant| now.since(since) >= patience;
        let mut last = None;
        while let Some(oldest) = self.writes.first_entry().filter(|it| is_over(it.get().since)) {
            let (index, Writing { from, .. }) = oldest.remove_entry();
            self.answer(ctx, from, Err(unknown(reason)));
            last = Some(index);
        }
        if let Some(last) = last {
            self.latest.retain(|_, at| *at > last);
        }
        last
    }

    pub(super) fn has_lost_its_place(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, from: Sender) {
        ctx.reached("replica: a request's log entry is overwritten");
        let text = "a new leader has overwritten this request";
        self.answer(ctx, from, Err(Refusal { code: code::ABORT, text: text.into() }));
    }
}
