//! Dispatches incoming messages, and classifies requests as reads, writes or blocking requests.

use squall_node::{Ctx, Duration, FEATURE_LEVEL, Refusal, Sender};

use super::forwarding::{NO_ANSWER, Waiting, try_again};
use super::{Group, Options, Replicated, clients};
use crate::message::{Message, Wish};
use crate::record::{Forward, RequestId, Turn};
use crate::service::{Ask, Service};
use crate::state::{Owner, State};

impl<S: Service> Group<S> {
    pub(super) fn receive(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        from: Sender,
        message: Message<S::Message>,
        options: &Options,
    ) {
        let now = ctx.now();
        match message {
            // Client requests, received directly or through another member.
            Message::Client(request) => {
                let forward = self.record_client_request(ctx, from, request);
                self.request(ctx, Waiting::new(from, forward, now), Some(options.patience));
            }
            Message::Anyway(question) => self.answer_anyway(ctx, from, &question),
            Message::Forward(forward) => self.request(ctx, Waiting::new(from, forward, now), None),
            Message::Proxy(forward) => {
                self.request(ctx, Waiting::new(from, forward, now), Some(options.patience));
            }
            // These messages are valid only as responses.
            Message::ReadIndex { .. } | Message::Elsewhere => {}
            Message::Member(message) => {
                if S::State::KNOWS_OWNERS {
                    self.hear(from.actor, now);
                }
                self.contact.iter_mut().for_each(|it| it.hear(from.actor, now));
                self.raft.step(ctx, squall_raft::Input::Message { from: from.actor, message });
            }
            Message::Time { term, time_ms } => self.clock.hear(term, time_ms),
            // Clients have disconnected from another member.
            Message::Departure(departure) => self.propose_departure(ctx, departure),
            Message::Wish(wish) if from.actor == ctx.me() => self.grant(ctx, &wish),
            Message::Wish(_) => {}
        }
    }

    /// Records a client's request and tags it with the client's identity.
    fn record_client_request(
        &mut self,
        ctx: &Ctx<'_, Replicated<S>>,
        from: Sender,
        request: S::Message,
    ) -> Forward<S::Message> {
        let (client, is_known) = (clients::name(ctx, from.actor), S::State::KNOWS_OWNERS);
        let first = if is_known { self.clients.meet(from) } else { 0 };
        let seat = is_known.then(|| self.clients.seat(ctx.me(), Turn::Once));
        let id = RequestId { owner: Owner { client, first }, number: from.msg_id };
        Forward { id, seat, is_async: false, request }
    }

    /// Serves a request as leader, or forwards it with the timeout `patience`. If `patience` is
    /// `None`, the request comes from another member and is not forwarded again.
    pub(super) fn request(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        mut asked: Waiting<S>,
        patience: Option<Duration>,
    ) {
        let (from, since) = (asked.from, asked.since);
        if ctx.cluster().level < FEATURE_LEVEL
            && let Err(refusal) = S::adapt_to_level(&mut asked.forward.request, ctx.cluster().level)
        {
            return self.answer(ctx, from, Err(refusal));
        }
        if patience.is_some_and(|patience| ctx.now().since(since) >= patience) {
            return self.answer(ctx, from, Err(try_again(NO_ANSWER)));
        }
        if !self.resume(ctx) {
            return self.answer(
                ctx,
                from,
                Err(try_again("the restore is not complete: try again")),
            );
        }
        if self.evaluator.has_earlier(&asked) {
            return self.defer(ctx, asked, patience);
        }
        if patience.is_some() && self.must_queue(&asked) {
            return self.wait_for_leader(asked);
        }
        let turn = asked.forward.seat.map_or(Turn::Once, |seat| seat.turn);
        if turn == Turn::Once && S::as_command(&asked.forward.request).is_some() {
            return self.write(ctx, asked, None, patience);
        }
        let is_new = turn == Turn::Once && patience.is_some() && from.msg_id.is_some();
        let command = match S::ask(&asked.forward.request) {
            Ok(Ask::Wait { topics, wait_ms, .. }) if is_new => {
                return self.wait(ctx, asked, (topics, wait_ms), None);
            }
            Ok(Ask::Follow { topics, wait_ms, query }) if is_new => {
                return self.wait(ctx, asked, (topics, wait_ms), Some(query));
            }
            _ if turn == Turn::Look => {
                return self.begin_read(ctx, asked, None, patience);
            }
            Ok(Ask::Read(query) | Ask::Follow { query, .. }) => {
                return self.begin_read(ctx, asked, Some(query), patience);
            }
            Ok(Ask::Change(command) | Ask::Wait { command, .. }) => command,
            Err(refusal) => return self.answer(ctx, from, Err(refusal)),
        };
        self.write(ctx, asked, Some(command), patience);
    }

    /// Attempts a rebalancing action. If it fails, it is requested again later.
    fn grant(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, wish: &Wish) {
        let is_done = match wish {
            Wish::HandOver(heir) => self.raft.transfer(ctx, Some(*heir)).is_ok(),
            Wish::Members(members) => self.raft.change_members(ctx, members).is_ok(),
        };
        if is_done {
            ctx.reached("replica: a leader rebalances its group");
        }
    }

    pub(super) fn wait_for_leader(&mut self, asked: Waiting<S>) {
        self.count += 1;
        self.waiting.insert(self.count, asked);
    }

    /// Sends the state's response. It reflects committed data, so it need not wait for the local
    /// disk.
    pub(super) fn reply(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        to: Sender,
        answer: Result<<S::State as State>::Answer, Refusal>,
    ) {
        let answer = answer.map(|answer| Message::Client(S::answer(answer)));
        self.answer(ctx, to, answer);
    }
}
