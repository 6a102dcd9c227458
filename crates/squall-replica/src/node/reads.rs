//! Linearizable reads. The leader provides a read index, and any member that has applied that entry
//! can respond.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use squall_node::{Ctx, Duration, Instant, Position, Refusal, Sender, code, hash_text};
use squall_raft::Index;

use super::forwarding::{NO_LEADER, Waiting, try_again};
use super::{Group, Replicated};
use crate::message::Message;
use crate::record::Forward;
use crate::service::{Ask, Service};
use crate::state::State;

/// Maximum size of the answers produced for one client in one step. Its further reads are refused,
/// so that a short pipeline of large reads cannot exhaust the member's memory.
const ANSWERS_BYTES_MAX: usize = 128 << 20;
const TOO_MUCH: &str = "too many large replies are pending: try again";
const OVERTAKEN: &str = "a later write on this connection was applied first: try again";

/// A read in progress.
pub(super) struct Reading<S: Service> {
    /// The client, or the member that forwarded the read.
    pub(super) from: Sender,
    pub(super) is_handed: bool,
    /// The hash of the client's name, and the client's ID for the request.
    pub(super) client: u64,
    pub(super) number: u64,
    pub(super) forward: Forward<S::Message>,
    /// The query, or `None` if only a read index is requested.
    pub(super) query: Option<<S::State as State>::Query>,
    /// The same client's last command, which the read must also see.
    pub(super) after: Index,
    pub(super) since: Instant,
}

impl<S: Service> Group<S> {
    /// Accepts a read, which must see the same client's last command.
    pub(super) fn begin_read(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        asked: Waiting<S>,
        query: Option<<S::State as State>::Query>,
        patience: Option<Duration>,
    ) {
        let Waiting { from, forward, since, .. } = asked;
        let client = hash_text(&forward.id.owner.client);
        if self.batch.has_command_of(client) {
            self.propose_batch(ctx);
        }
        let after = self.latest.get(&client).copied().unwrap_or(Index::ZERO);
        let (is_handed, number) = (patience.is_none(), forward.id.number.unwrap_or(0));
        // A group of one member needs no confirmation, and so no record of the read.
        if let (Some(index), Some(query), false) = (self.raft.read_alone(), &query, is_handed)
            && index.max(after).max(self.tick_for_read(ctx)) <= self.applied
            && self.state.last_of_hash(client) <= number
        {
            let answer = self.state.state.query_now(query);
            return self.reply(ctx, from, answer);
        }
        let reading = Reading { from, is_handed, client, number, forward, query, after, since };
        self.read(ctx, reading, patience);
    }

    /// Serves a read from the local state without contacting other members. The result may be
    /// stale, but contains only committed data.
    pub(super) fn answer_anyway(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        from: Sender,
        question: &S::Message,
    ) {
        let (voters, has_replayed) = (&self.raft.members().voters, self.applied >= self.replay_end);
        let may_be_stale = |contact: &super::Contact| {
            has_replayed && contact.is_cut_off(ctx.me(), voters, ctx.now())
        };
        let refusal = match S::ask(question) {
            Ok(_) if self.raft.is_recovering() => {
                try_again("this member has lost its files and is still recovering")
            }
            Ok(_) if self.restored.is_some() => try_again(NO_LEADER),
            Ok(Ask::Read(_)) if !self.contact.as_ref().is_none_or(may_be_stale) => {
                try_again(NO_LEADER)
            }
            Ok(Ask::Read(query)) => {
                let answer = S::State::query(&self.state.state.view(), &query);
                return self.reply(ctx, from, answer);
            }
            Ok(_) => Refusal {
                code: code::PRECONDITION_FAILED,
                text: "only reads can accept a stale result".into(),
            },
            Err(refusal) => refusal,
        };
        self.answer(ctx, from, Err(refusal));
    }

    /// Starts a read, either as leader or by asking the leader for a read index.
    pub(super) fn read(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        mut reading: Reading<S>,
        patience: Option<Duration>,
    ) {
        let number = match (self.leader(ctx.me()), patience) {
            (Some(leader), _) if leader == ctx.me() => {
                reading.after = reading.after.max(self.tick_for_read(ctx));
                self.count += 1;
                self.asked = Some(leader);
                // This cannot fail on the leader.
                self.raft.read(ctx, self.count).ok();
                self.count
            }
            (Some(leader), Some(patience)) => {
                let until = reading.since + patience;
                self.ask(ctx, leader, reading.forward.clone(), until).0
            }
            (None, Some(_)) if self.is_awaiting_leader(ctx.now()) => {
                self.count += 1;
                let Reading { from, forward, since, .. } = reading;
                self.waiting.insert(self.count, Waiting::new(from, forward, since));
                return;
            }
            (_, Some(_)) => {
                return self.answer(ctx, reading.from, Err(try_again(NO_LEADER)));
            }
            (_, None) => {
                return ctx.reply_after(Position(0), reading.from, &Message::Elsewhere);
            }
        };
        self.reads_of.insert((reading.client, reading.number, number));
        self.reads.insert(number, reading);
    }

    /// Queues a read until there is a new leader.
    pub(super) fn read_later(&mut self, number: u64) {
        if let Some(Reading { from, forward, since, .. }) = self.take_reading(number) {
            self.waiting.insert(number, Waiting::new(from, forward, since));
        }
    }

    pub(super) fn take_reading(&mut self, number: u64) -> Option<Reading<S>> {
        let reading = self.reads.remove(&number)?;
        self.reads_of.remove(&(reading.client, reading.number, number));
        Some(reading)
    }

    /// Serves a client's earlier reads just before its command `id` is applied, so that they do not
    /// see it. They need no further confirmation: the command was sent after them, and only a
    /// leader that had every previously acknowledged entry can have committed it.
    pub(super) fn answer_before(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, client: u64, id: u64) {
        let earlier = self.reads_of.range((client, 0, 0)..(client, id, 0));
        let earlier: Vec<u64> = earlier.map(|&(.., number)| number).collect();
        self.answer_now(ctx, earlier);
    }

    /// Serves reads from the current state. They share one view, which may be costly to create.
    fn answer_now(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, numbers: Vec<u64>) {
        if numbers.is_empty() {
            return;
        }
        let (mut view, mut sizes) = (None, BTreeMap::<u64, usize>::new());
        for number in numbers {
            let Some(reading) = self.take_reading(number) else { continue };
            let Reading { from, is_handed, client, query, forward: Forward { id, .. }, .. } =
                reading;
            if let Some(query) = query {
                let size = sizes.entry(client).or_default();
                let answer = if *size > ANSWERS_BYTES_MAX {
                    Err(try_again(TOO_MUCH))
                } else if id.number.is_some_and(|read| self.state.last_of(&id.owner.client) > read)
                {
                    Err(try_again(OVERTAKEN))
                } else {
                    S::State::query(view.get_or_insert_with(|| self.state.state.view()), &query)
                };
                *size += answer.as_ref().map_or(0, S::State::answer_bytes);
                self.reply(ctx, from, answer);
            } else if is_handed {
                let (index, is_there) = (self.applied, self.raft.has(from.actor, self.applied));
                ctx.reply_after(Position(0), from, &Message::ReadIndex { index, is_there });
            } else {
                self.waits.is_current(from);
            }
        }
    }

    /// Serves the reads whose read index has been applied.
    ///
    /// A forwarded read is sent back with its index if the follower has the entry, since the result
    /// may be large. It is also sent back if a later command from the same client has been applied
    /// here, since the follower can still read the state before that command.
    pub(super) fn answer_reads(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if self.ready_reads.is_empty() {
            return;
        }
        let later = self.ready_reads.split_off(&(self.applied.next(), 0));
        let mut own = Vec::new();
        for (index, number) in core::mem::replace(&mut self.ready_reads, later) {
            let Some(reading) = self.reads.get(&number).filter(|it| it.is_handed) else {
                own.push(number);
                continue;
            };
            let (member, is_there) = (reading.from, self.raft.has(reading.from.actor, index));
            if is_there || self.state.last_of(&reading.forward.id.owner.client) > reading.number {
                self.take_reading(number);
                ctx.reply_after(Position(0), member, &Message::ReadIndex { index, is_there });
            } else {
                own.push(number);
            }
        }
        self.answer_now(ctx, own);
    }
}

impl<S: Service> Clone for Reading<S> {
    fn clone(&self) -> Self {
        let Self { from, is_handed, client, number, after, since, .. } = *self;
        let (forward, query) = (self.forward.clone(), self.query.clone());
        Self { from, is_handed, client, number, forward, query, after, since }
    }
}
