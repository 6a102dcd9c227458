//! Commands that this member has proposed as leader and whose clients are waiting.

use alloc::vec::Vec;

use squall_node::{Ctx, Duration, Instant, Position, Refusal, Sender, code};
use squall_raft::{Denied, EntryId, Index};

use super::batch::BATCH_BYTES_MAX;
use super::forwarding::{NO_LEADER, Waiting, try_again};
use super::{Group, OUT_OF_MEMORY, Replicated, space};
use crate::message::Message;
use crate::record::{BATCH_LEVEL, Forward, RequestId};
use crate::service::{Service, needs_upgrade};
use crate::sessions::unknown;
use crate::state::{Evaluation, State};

type Command<S> = <<S as Service>::State as State>::Command;

/// A proposed entry, and the client to respond to for each of its commands, if one is waiting.
#[derive(Clone, Debug)]
pub(super) struct Writing {
    pub(super) placed: EntryId,
    pub(super) senders: Vec<Option<Sender>>,
    pub(super) since: Instant,
}

/// A command that is ready for the log, with its time and its effect on memory.
pub(super) struct Proposal<S: Service> {
    /// `None` if the request [is itself the command](Service::as_command).
    pub(super) command: Option<Command<S>>,
    pub(super) time_ms: u64,
    pub(super) evaluation: Evaluation,
}

fn command_of<'r, S: Service>(
    request: &'r S::Message,
    translated: Option<&'r Command<S>>,
) -> &'r Command<S> {
    translated.or_else(|| S::as_command(request)).expect("other requests have been translated")
}

impl<S: Service> Group<S> {
    /// Proposes a command as leader, or forwards its request to the leader. `translated` is as
    /// [`Proposal::command`].
    pub(super) fn write(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        asked: Waiting<S>,
        mut translated: Option<Command<S>>,
        patience: Option<Duration>,
    ) {
        if S::State::KNOWS_OWNERS && patience.is_some() {
            self.clients.changes(asked.from.actor);
        }
        if !self.raft.is_leader() {
            return self.redirect_write(ctx, asked, &Denied::NotLeader(None), patience);
        }
        let request = &asked.forward.request;
        if self.evaluator.must_wait(command_of::<S>(request, translated.as_ref())) {
            return self.defer(ctx, asked, patience);
        }
        translated.iter_mut().for_each(|command| self.state.state.prepare(command));
        if !self.raft.is_handing_over()
            && let Some(command) = translated.take_if(|command| S::State::needs_evaluation(command))
        {
            return self.evaluate(ctx, asked, command, patience);
        }
        let mut evaluation =
            Evaluation { may_free_space: S::may_free_space(request), ..Evaluation::default() };
        if self.memory.is_some() && !evaluation.may_free_space {
            evaluation.growth =
                self.state.state.growth(command_of::<S>(request, translated.as_ref()));
        }
        let time_ms = self.time_ms(ctx.now());
        self.propose(ctx, asked, Proposal { command: translated, time_ms, evaluation }, patience);
    }

    /// Adds a command to the batch if the disk and memory limits allow it. One that cannot share an
    /// entry is appended to the log at once.
    pub(super) fn propose(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        asked: Waiting<S>,
        proposal: Proposal<S>,
        patience: Option<Duration>,
    ) {
        let command = command_of::<S>(&asked.forward.request, proposal.command.as_ref());
        let (level, needed) = (ctx.cluster().level, S::State::feature_level(command));
        if needed > level {
            return self.answer(ctx, asked.from, Err(needs_upgrade()));
        }
        let is_shared = level >= BATCH_LEVEL
            && S::State::can_share_entry(command)
            && !self.is_short_of_space()
            && !self.raft.is_handing_over();
        if !is_shared {
            self.propose_batch(ctx);
        }
        let is_guarded = S::State::is_unknown_to_older_members(command);
        let size = self.batch.encode(&asked.forward, command, proposal.time_ms, is_guarded);
        if let Err(text) = self.admit(ctx, &asked.forward, size, proposal.evaluation) {
            return self.answer(ctx, asked.from, Err(try_again(text)));
        }
        self.batch.needs_header |= needed >= BATCH_LEVEL;
        self.batch.accept(asked, patience);
        if !is_shared || self.batch.bytes() >= BATCH_BYTES_MAX {
            self.propose_batch(ctx);
        }
    }

    /// Reserves memory for the record of `size` bytes that was just encoded, or removes it from the
    /// batch and returns the reason.
    fn admit(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        forward: &Forward<S::Message>,
        size: usize,
        evaluation: Evaluation,
    ) -> Result<(), &'static str> {
        let (may_free, growth) =
            (evaluation.may_free_space, evaluation.growth.saturating_add(size));
        // If space is short, the batch has no accepted command, so a tick can be appended here.
        let mut refusal = self.lacks_space(ctx, size, (may_free, S::urgency(&forward.request)));
        if let Some(memory) = self.memory.as_mut().filter(|_| !may_free && refusal.is_none()) {
            // A retried write may have been applied already, and must get its first answer.
            let RequestId { owner, number } = &forward.id;
            if memory.has_room_for(growth)
                || self.state.outcome_of(&owner.client, number.unwrap_or(0)).is_some()
            {
                memory.reserve(self.raft.status().last.index.next(), growth);
            } else {
                refusal = Some(OUT_OF_MEMORY);
            }
        }
        refusal.map_or(Ok(()), |text| {
            self.batch.reject(size);
            Err(text)
        })
    }

    /// Forwards, queues or refuses a request whose command could not be proposed.
    pub(super) fn redirect_write(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        Waiting { from, forward, since, .. }: Waiting<S>,
        why: &Denied,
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
            let (index, Writing { senders, .. }) = oldest.remove_entry();
            for from in senders.into_iter().flatten() {
                self.answer(ctx, from, Err(unknown(reason)));
            }
            last = Some(index);
        }
        if let Some(last) = last {
            self.latest.retain(|_, at| *at > last);
        }
        last
    }

    /// Aborts the requests of an entry that another has replaced.
    pub(super) fn has_lost_its_place(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        writing: Writing,
    ) {
        ctx.reached("replica: a request's log entry is overwritten");
        let text = "a new leader has overwritten this request";
        for from in writing.senders.into_iter().flatten() {
            self.answer(ctx, from, Err(Refusal { code: code::ABORT, text: text.into() }));
        }
    }
}
