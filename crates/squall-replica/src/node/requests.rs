//! Dispatches incoming messages, and classifies requests as reads, writes or blocking requests.

use squall_node::{Ctx, Duration, FEATURE_LEVEL, Refusal, Sender};
use squall_raft::Body;

use super::forwarding::{NO_RESPONSE, PendingRequest, retryable_refusal};
use super::{Group, Options, Replicated, clients};
use crate::message::{Message, RebalanceAction};
use crate::record::{ForwardedRequest, RequestId, RequestMode};
use crate::service::{Service, StateOperation};
use crate::state::{Owner, State};

impl<S: Service> Group<S> {
    pub(super) fn handle_message(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        from: Sender,
        message: Message<S::Message>,
        options: &Options,
    ) {
        let (now, topics) = (ctx.now(), self.expected_topics(&message));
        if message.is_request() {
            self.count_downtime(ctx);
        }
        match message {
            // Client requests, received directly or through another member.
            Message::Client(request)
                if options.is_once && self.try_read_at_once(ctx, from, &request) => {}
            Message::Client(request) => {
                let forward = self.record_client_request(ctx, from, request);
                self.handle_request(
                    ctx,
                    PendingRequest::new(from, forward, now),
                    Some(options.patience),
                );
            }
            Message::Anyway(question) => self.serve_stale_read(ctx, from, &question),
            Message::Forward(forward) => {
                self.handle_request(ctx, PendingRequest::new(from, forward, now), None);
            }
            Message::Proxy(forward) => {
                self.handle_request(
                    ctx,
                    PendingRequest::new(from, forward, now),
                    Some(options.patience),
                );
            }
            // These messages are valid only as responses.
            Message::ReadIndex { .. } | Message::Elsewhere => {}
            // The leader tries another successor, or keeps its role.
            Message::Member(squall_raft::Message { body: Body::TimeoutNow, .. })
                if options.is_once && self.has_data_to_load() => {}
            Message::Member(message) => {
                if S::State::KNOWS_OWNERS {
                    self.record_member_contact(from.actor, now);
                }
                self.contact.iter_mut().for_each(|it| it.record_contact(from.actor, now));
                self.raft.step(ctx, squall_raft::Input::Message { from: from.actor, message });
            }
            Message::Time { term, time_ms } => self.clock.record_leader_time(term, time_ms),
            // Clients have disconnected from another member.
            Message::Departure(departure) => self.propose_departure(ctx, departure),
            Message::Wish(action) if from.actor == ctx.me() => self.try_rebalance(ctx, &action),
            Message::Wish(_) => {}
        }
        self.attempt_blocked_commands(ctx, topics, options);
    }

    /// Records a client's request and tags it with the client's identity.
    fn record_client_request(
        &mut self,
        ctx: &Ctx<'_, Replicated<S>>,
        from: Sender,
        request: S::Message,
    ) -> ForwardedRequest<S::Message> {
        let (client, is_known) =
            (clients::global_client_name(ctx, from.actor), S::State::KNOWS_OWNERS);
        let first = if is_known { self.clients.record_request(from) } else { 0 };
        let origin = is_known.then(|| self.clients.origin(ctx.me(), RequestMode::Once));
        let id = RequestId { owner: Owner { client, first }, number: from.msg_id };
        ForwardedRequest { id, origin, is_async: false, request }
    }

    /// Serves a request as leader, or forwards it with the given `timeout`. If `timeout` is
    /// `None`, the request comes from another member and is not forwarded again.
    pub(super) fn handle_request(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        mut pending: PendingRequest<S>,
        timeout: Option<Duration>,
    ) {
        let (from, since) = (pending.from, pending.received_at);
        if ctx.cluster().level < FEATURE_LEVEL
            && let Err(refusal) =
                S::adapt_to_feature_level(&mut pending.forward.request, ctx.cluster().level)
        {
            return self.respond(ctx, from, Err(refusal));
        }
        if timeout.is_some_and(|timeout| ctx.now().since(since) >= timeout) {
            return self.respond(ctx, from, Err(retryable_refusal(NO_RESPONSE)));
        }
        if !self.propose_resume(ctx) {
            return self.respond(
                ctx,
                from,
                Err(retryable_refusal("the restore is not complete: try again")),
            );
        }
        if self.evaluator.has_earlier_request(&pending) {
            return self.queue_for_evaluation(ctx, pending, timeout);
        }
        if timeout.is_some() && self.must_queue(&pending) {
            return self.queue_until_leader_known(pending);
        }
        let turn = pending.forward.origin.map_or(RequestMode::Once, |origin| origin.mode);
        if turn == RequestMode::Once && S::as_command(&pending.forward.request).is_some() {
            return self.handle_write(ctx, pending, None, timeout);
        }
        let is_new = turn == RequestMode::Once && timeout.is_some() && from.msg_id.is_some();
        let command = match S::ask(&pending.forward.request) {
            Ok(StateOperation::Wait { topics, wait_ms, .. }) if is_new => {
                return self.register_blocking_request(ctx, pending, (topics, wait_ms), None);
            }
            Ok(StateOperation::Follow { topics, wait_ms, query }) if is_new => {
                return self.register_blocking_request(
                    ctx,
                    pending,
                    (topics, wait_ms),
                    Some(query),
                );
            }
            _ if turn == RequestMode::ReadIndex => {
                return self.begin_read(ctx, pending, None, timeout);
            }
            Ok(StateOperation::Read(query) | StateOperation::Follow { query, .. }) => {
                return self.begin_read(ctx, pending, Some(query), timeout);
            }
            Ok(StateOperation::Change(command) | StateOperation::Wait { command, .. }) => command,
            Err(refusal) => return self.respond(ctx, from, Err(refusal)),
        };
        self.handle_write(ctx, pending, Some(command), timeout);
    }

    /// Attempts a rebalancing action. If it fails, it is requested again later.
    fn try_rebalance(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, request: &RebalanceAction) {
        let is_done = match request {
            RebalanceAction::HandOver(heir) => {
                self.handover.is_ready(*heir, ctx.now())
                    && self.raft.transfer_leadership(ctx, Some(*heir)).is_ok()
            }
            RebalanceAction::Members(members) => self.raft.change_members(ctx, members).is_ok(),
        };
        if is_done {
            ctx.reached("replica: a leader rebalances its group");
        }
    }

    pub(super) fn queue_until_leader_known(&mut self, pending: PendingRequest<S>) {
        self.last_request_id += 1;
        self.awaiting_leader.insert(self.last_request_id, pending);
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
        self.respond(ctx, to, answer);
    }
}
