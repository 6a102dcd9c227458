//! Blocking requests: commands that wait until they can succeed, and queries that wait for a
//! result.
//!
//! A request is evaluated when it arrives, when one of its topics is touched, and when it times
//! out. Evaluation uses only the local state, and a command is sent to the leader only if it may
//! succeed. After a leader change it is sent again; the response is cached under the request's ID,
//! so the command takes effect only once.

mod fairness;
mod promptness;

use alloc::vec::Vec;

use squall_collections::{SortedMap, SortedSet, sort};
use squall_node::{ActorId, Ctx, Duration, Instant, PeerHint, Position, Refusal, Sender, code};

use self::fairness::Rivals;
use super::forwarding::{PendingRequest, retryable_refusal};
use super::{Group, Options, Replicated};
use crate::message::Message;
use crate::record::{ForwardedRequest, RequestMode};
use crate::service::{Service, StateOperation};
use crate::sessions::{Outcome, indefinite_error};
use crate::state::{State, not_yet};

/// Maximum number of blocking requests per member. Further ones are refused.
pub const WAITS_MAX: usize = 100_000;
/// Maximum number of topics per request. A request with more is refused.
pub(crate) const TOPICS_MAX: usize = 1_000;
/// Maximum time that a request blocks, regardless of the timeout it specifies.
pub const WAIT_MAX: Duration = Duration::from_secs(3_600);
/// Delay before retrying a request after a transient error other than `not_yet`.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A response to a client.
type ClientResponse<S> = Result<Message<<S as Service>::Message>, Refusal>;

/// All blocking requests, in order of arrival.
///
/// - A parked request is in `due` and in the sets of its topics. Any other request is in `woken` or
///   is waiting for a response.
pub(super) struct BlockingRequests<S: Service> {
    requests: SortedMap<u64, BlockingRequest<S>>,
    by_sender: SortedMap<Sender, u64>,
    topics: SortedMap<u64, Topic>,
    due: SortedSet<(Instant, u64)>,
    /// The requests to evaluate in this step.
    woken: SortedSet<u64>,
    /// The queries among them that a touch has woken, and the number of all queries.
    woken_queries: Vec<u64>,
    query_count: usize,
    /// Running counts of touches and of requests.
    touch_count: u64,
    request_count: u64,
    rivals: Rivals,
}

/// The requests that wait on a topic.
#[derive(Clone, Debug, Default)]
struct Topic {
    /// Number of requests that refer to the topic, whether parked or not.
    ref_count: usize,
    /// The sequence number of the topic's last touch.
    last_touch: u64,
    commands: SortedSet<u64>,
    queries: SortedSet<u64>,
}

struct BlockingRequest<S: Service> {
    from: Sender,
    forward: ForwardedRequest<S::Message>,
    topics: Vec<u64>,
    /// The query, or `None` for a command.
    query: Option<<S::State as State>::Query>,
    deadline: Instant,
    /// When to evaluate the request again if no topic is touched.
    due: Option<Instant>,
    /// The touch count at the time of the last attempt.
    touch_count_at_attempt: u64,
    /// Whether the local state has reached the request's read index.
    has_reached_read_index: bool,
    /// Whether the request has been too early at any point since it arrived.
    was_early: bool,
    /// Whether this was the only command woken by a touch.
    was_woken_alone: bool,
    /// Whether it has left a change to a rival since its last attempt.
    has_yielded: bool,
    /// Whether a copy of the command may still be in flight.
    may_be_in_flight: bool,
    is_last_attempt: bool,
    is_disconnected: bool,
    outcome: Option<ClientResponse<S>>,
}

/// The next action for a request.
enum NextAction<S: Service> {
    Respond(ClientResponse<S>),
    /// Wait until a topic is touched.
    Park,
    /// Retry after a short delay.
    RetryLater,
    /// Ask the leader for a read index.
    RequestReadIndex,
    /// Send the command to the leader.
    Attempt,
}

impl<S: Service> BlockingRequests<S> {
    pub(super) const fn new() -> Self {
        Self {
            requests: SortedMap::new(),
            by_sender: SortedMap::new(),
            topics: SortedMap::new(),
            due: SortedSet::new(),
            woken: SortedSet::new(),
            woken_queries: Vec::new(),
            query_count: 0,
            touch_count: 0,
            request_count: 0,
            rivals: Rivals::new(),
        }
    }

    /// Returns when the next request is due.
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.due.first().map(|&(due, _)| due).into_iter().chain(self.rivals.next_due()).min()
    }

    /// Returns whether any request may have taken effect without a response.
    pub(super) fn has_unknown_outcomes(&self) -> bool {
        self.requests.values().any(|request| request.may_be_in_flight)
    }

    /// Returns whether `from` identifies a blocking request on this member.
    pub(super) fn contains(&self, from: Sender) -> bool {
        !self.requests.is_empty() && self.by_sender.contains_key(&from)
    }

    /// Stores the outcome of an attempt if it belongs to a blocking request, and otherwise returns
    /// it.
    fn store_outcome(
        &mut self,
        from: Sender,
        outcome: ClientResponse<S>,
    ) -> Option<ClientResponse<S>> {
        let Some(number) = self.by_sender.get(&from) else { return Some(outcome) };
        let Some(wait) = self.requests.get_mut(number) else { return Some(outcome) };
        wait.outcome = Some(outcome);
        self.woken.insert(*number);
        None
    }

    /// Records that the local state has reached the request's read index.
    pub(super) fn mark_read_index_reached(&mut self, from: Sender) {
        if let Some(number) = self.by_sender.get(&from)
            && let Some(wait) = self.requests.get_mut(number)
        {
            wait.has_reached_read_index = true;
            self.woken.insert(*number);
        }
    }

    /// Cancels the requests of a client that has disconnected.
    pub(super) fn cancel_for_client(&mut self, actor: ActorId, now: Instant) {
        self.update_and_wake(actor, |wait| (wait.is_disconnected, wait.deadline) = (true, now));
    }

    /// Makes the client's requests time out now, after one attempt.
    pub(super) fn expire_for_client(&mut self, actor: ActorId, now: Instant) {
        self.update_and_wake(actor, |wait| wait.deadline = wait.deadline.min(now));
    }

    fn update_and_wake(&mut self, actor: ActorId, change: impl Fn(&mut BlockingRequest<S>)) {
        let all = Sender { actor, msg_id: None }..=Sender { actor, msg_id: Some(u64::MAX) };
        let numbers: Vec<u64> = self.by_sender.range(all).map(|(_, &number)| number).collect();
        for number in numbers {
            let Some(wait) = self.requests.get_mut(&number) else { continue };
            change(wait);
            if wait.due.is_some() {
                self.wake(number);
            }
        }
    }

    /// Wakes all queries and the first command that wait on `topic`.
    fn wake_topic(&mut self, topic: u64, now: Instant) {
        self.touch_count += 1;
        let Some(touched) = self.topics.get_mut(&topic) else { return };
        touched.last_touch = self.touch_count;
        let queries = core::mem::take(&mut touched.queries);
        self.woken_queries.extend(&queries);
        queries.into_iter().for_each(|number| self.wake(number));
        self.give_turn(topic, now);
    }

    fn wake_next_command(&mut self, topic: u64) {
        let first = self.topics.get(&topic).and_then(|it| it.commands.first().copied());
        if let Some(number) = first {
            self.wake(number);
            if let Some(wait) = self.requests.get_mut(&number) {
                wait.was_woken_alone = true;
            }
        }
    }

    /// Wakes all requests, for when it is unknown which topics have changed.
    pub(super) fn wake_all(&mut self) {
        self.touch_count += 1;
        for topic in self.topics.values_mut() {
            topic.last_touch = self.touch_count;
        }
        let waiting: Vec<u64> = self.due.iter().map(|&(_, number)| number).collect();
        waiting.into_iter().for_each(|number| self.wake(number));
    }

    fn wake(&mut self, number: u64) {
        let Some(wait) = self.requests.get_mut(&number) else { return };
        if let Some(due) = wait.due.take() {
            self.due.remove(&(due, number));
        }
        for topic in &wait.topics {
            if let Some(topic) = self.topics.get_mut(topic) {
                topic.commands.remove(&number);
                topic.queries.remove(&number);
            }
        }
        self.woken.insert(number);
    }

    fn wake_due(&mut self, now: Instant) {
        while let Some(&(due, number)) = self.due.first()
            && due <= now
        {
            self.wake(number);
        }
    }

    /// Parks a request until `due`, or until one of its topics is touched.
    fn park(&mut self, number: u64, due: Instant, is_resting: bool) {
        let Some(wait) = self.requests.get_mut(&number) else { return };
        wait.due = Some(due);
        self.due.insert((due, number));
        if is_resting {
            return;
        }
        wait.was_woken_alone = false;
        for topic in &wait.topics {
            let topic = self.topics.entry(*topic).or_default();
            let set = if wait.query.is_some() { &mut topic.queries } else { &mut topic.commands };
            set.insert(number);
        }
    }

    /// Removes a finished request. If it was woken by a touch, the next command is woken instead,
    /// unless the request was certainly served from the touched topic.
    fn finish(&mut self, number: u64, is_served: bool) {
        let Some(wait) = self.requests.remove(&number) else { return };
        self.by_sender.remove(&wait.from);
        self.query_count -= usize::from(wait.query.is_some());
        let has_used_touch = is_served && wait.topics.len() == 1;
        for topic in wait.topics {
            if wait.was_woken_alone && !has_used_touch {
                self.wake_next_command(topic);
            }
            if let Some(named) = self.topics.get_mut(&topic) {
                named.ref_count -= 1;
                if named.ref_count == 0 {
                    self.topics.remove(&topic);
                }
            }
        }
    }

    /// Returns whether one of the request's topics was touched since its last attempt.
    fn has_topic_changed(&self, wait: &BlockingRequest<S>) -> bool {
        let touched = |topic| {
            self.topics.get(topic).is_some_and(|it| it.last_touch > wait.touch_count_at_attempt)
        };
        wait.topics.iter().any(touched)
    }
}

impl<S: Service> Replicated<S> {
    pub(crate) fn blocked_count(&self) -> u64 {
        self.group.as_ref().map_or(0, |group| group.blocking.requests.len() as u64)
    }

    /// Removes blocking requests for the caller to answer, each with whether it may have taken
    /// effect. Unless `all` is set, requests with an attempt in progress stay.
    pub(crate) fn take_blocked_requests(&mut self, all: bool) -> Vec<(Sender, S::Message, bool)> {
        let Some(Group { blocking, .. }) = &mut self.group else { return Vec::new() };
        let taken = blocking.requests.iter().filter_map(|(&number, wait)| {
            let is_unsure = wait.may_be_in_flight || wait.due.is_none();
            (all || !is_unsure)
                .then(|| (number, (wait.from, wait.forward.request.clone(), is_unsure)))
        });
        let (numbers, taken): (Vec<_>, Vec<_>) = taken.unzip();
        for number in numbers {
            blocking.wake(number);
            blocking.finish(number, true);
        }
        taken
    }
}

impl<S: Service> Group<S> {
    /// Registers a blocking request.
    pub(super) fn register_blocking_request(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        pending: PendingRequest<S>,
        (mut topics, wait_ms): (Vec<u64>, u64),
        query: Option<<S::State as State>::Query>,
    ) {
        let PendingRequest { from, forward, received_at, client_close, .. } = pending;
        if self.blocking.contains(from) {
            // This is a duplicate, and shares the original's response.
            return;
        }
        sort::ascending(&mut topics);
        topics.dedup();
        if topics.len() > TOPICS_MAX {
            let text = alloc::format!("a request can wait for at most {TOPICS_MAX} keys or topics");
            let refusal = Refusal { code: code::PRECONDITION_FAILED, text };
            return ctx.refuse_after(Position(0), from, &refusal);
        }
        if self.blocking.requests.len() >= WAITS_MAX {
            let refusal =
                retryable_refusal("too many requests are blocked on this member: try again later");
            return ctx.refuse_after(Position(0), from, &refusal);
        }
        self.blocking.request_count += 1;
        self.blocking.query_count += usize::from(query.is_some());
        let number = self.blocking.request_count;
        for topic in &topics {
            self.blocking.topics.entry(*topic).or_default().ref_count += 1;
        }
        let wait_ms = if client_close.is_some() { 0 } else { wait_ms };
        let wait = BlockingRequest {
            from,
            forward,
            topics,
            query,
            deadline: received_at + Duration::from_millis(wait_ms).min(WAIT_MAX),
            due: None,
            touch_count_at_attempt: 0,
            has_reached_read_index: false,
            was_early: false,
            was_woken_alone: false,
            has_yielded: false,
            may_be_in_flight: false,
            is_last_attempt: false,
            is_disconnected: client_close.is_some_and(|hint| hint != PeerHint::Refused),
            outcome: None,
        };
        self.blocking.requests.insert(number, wait);
        self.blocking.by_sender.insert(from, number);
        self.blocking.woken.insert(number);
    }

    /// Keeps the queued requests of a client that has closed its connection from blocking later.
    pub(super) fn mark_queued_requests_closed(&mut self, actor: ActorId, hint: PeerHint) {
        let queued = self.awaiting_leader.values_mut().chain(self.evaluator.queued_requests());
        queued.filter(|it| it.from.actor == actor).for_each(|it| it.client_close = Some(hint));
    }

    /// Sends a response, unless it belongs to a blocking request that may be retried.
    pub(super) fn respond(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        to: Sender,
        mut answer: ClientResponse<S>,
    ) {
        // The first copy may have taken effect, whatever became of this one.
        if self.resent.remove(&to) && answer.as_ref().is_err_and(|it| !it.is_state_error()) {
            answer = Err(indefinite_error("contact with the leader was lost"));
        }
        if !self.blocking.requests.is_empty() {
            match self.blocking.store_outcome(to, answer) {
                Some(other) => answer = other,
                None => return,
            }
        }
        match answer {
            Ok(message) => ctx.reply_after(Position(0), to, &message),
            Err(refusal) => ctx.refuse_after(Position(0), to, &refusal),
        }
    }

    /// Wakes the requests whose topics the last entries touched. A leader also sends its commit
    /// index immediately, since requests may be blocked on followers.
    pub(super) fn wake_touched_topics(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let mut topics = Vec::new();
        self.state.state.touched(&mut topics);
        if topics.is_empty() {
            return;
        }
        self.clock.mark_state_changed();
        self.raft.broadcast_commit(ctx);
        if !self.blocking.requests.is_empty() {
            topics.into_iter().for_each(|topic| self.blocking.wake_topic(topic, ctx.now()));
        }
    }

    /// Evaluates the blocking requests that are woken or due.
    pub(super) fn serve_blocking_requests(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        options: &Options,
    ) {
        self.blocking.end_unused_turns(ctx.now());
        if self.blocking.requests.is_empty() {
            return;
        }
        let (now, mut view) = (ctx.now(), None);
        self.blocking.wake_due(now);
        self.blocking.woken_queries.clear();
        while let Some(number) = self.blocking.woken.pop_first() {
            let Some(mut wait) = self.blocking.requests.remove(&number) else { continue };
            let outcome = wait.outcome.take();
            let step = match outcome {
                Some(outcome) => {
                    self.next_action_after_attempt(&mut wait, outcome, now, options.patience)
                }
                None => None,
            };
            let step = step.unwrap_or_else(|| self.poll_blocked_request(&mut wait, &mut view, now));
            let (from, until) = (wait.from, wait.deadline);
            let next_mode = match step {
                NextAction::RequestReadIndex => Some(RequestMode::ReadIndex),
                NextAction::Attempt => Some(self.prepare_next_attempt(ctx, &mut wait, options)),
                _ => None,
            };
            let pending = next_mode.map(|turn| {
                wait.touch_count_at_attempt = self.blocking.touch_count;
                if S::State::KNOWS_OWNERS {
                    wait.forward.id.owner.first = self.clients.record_request(from);
                }
                let origin = Some(self.clients.origin(ctx.me(), turn));
                PendingRequest::new(from, ForwardedRequest { origin, ..wait.forward.clone() }, now)
            });
            self.blocking.requests.insert(number, wait);
            match step {
                NextAction::Respond(answer) => {
                    self.blocking.finish(number, answer.is_ok());
                    self.respond(ctx, from, answer);
                }
                NextAction::Park => self.blocking.park(number, until, false),
                NextAction::RetryLater => self.blocking.park(number, now + RETRY_DELAY, true),
                NextAction::RequestReadIndex | NextAction::Attempt => {}
            }
            if let Some(pending) = pending {
                self.handle_request(ctx, pending, Some(options.patience));
            }
        }
    }

    /// Decides the next step after an attempt. Returns `None` if the request should be evaluated
    /// again.
    fn next_action_after_attempt(
        &self,
        wait: &mut BlockingRequest<S>,
        outcome: ClientResponse<S>,
        now: Instant,
        timeout: Duration,
    ) -> Option<NextAction<S>> {
        let refusal = match outcome {
            Err(refusal) => refusal,
            answer => return Some(NextAction::Respond(answer)),
        };
        if refusal.code == code::NOT_YET {
            wait.was_early = true;
            if wait.is_last_attempt {
                return Some(NextAction::Respond(Err(refusal)));
            }
            let is_over = now >= wait.deadline;
            return (!is_over && !self.blocking.has_topic_changed(wait))
                .then_some(NextAction::Park);
        }
        let passes = [code::TIMEOUT, code::TEMPORARILY_UNAVAILABLE, code::ABORT];
        if !passes.contains(&refusal.code) {
            let refusal = if wait.was_early {
                S::blocked_request_error(&self.state.state, &wait.forward.request, refusal)
            } else {
                refusal
            };
            return Some(NextAction::Respond(Err(refusal)));
        }
        // The leader is missing or has changed. The next leader will know whether the command took
        // effect.
        wait.may_be_in_flight |= refusal.code == code::TIMEOUT && wait.query.is_none();
        let end = if wait.may_be_in_flight { wait.deadline + timeout } else { wait.deadline };
        if now < end && !wait.is_disconnected {
            return Some(NextAction::RetryLater);
        }
        let is_early = wait.was_early && !wait.may_be_in_flight;
        Some(NextAction::Respond(Err(if is_early { not_yet() } else { refusal })))
    }

    /// Decides the next step for a request, based on the local state.
    fn poll_blocked_request(
        &self,
        wait: &mut BlockingRequest<S>,
        view: &mut Option<<S::State as State>::View>,
        now: Instant,
    ) -> NextAction<S> {
        let is_over = now >= wait.deadline;
        let id = &wait.forward.id;
        if let Some(query) = &wait.query {
            if !wait.has_reached_read_index && !wait.is_disconnected {
                return NextAction::RequestReadIndex;
            }
            let view = view.get_or_insert_with(|| self.state.state.view());
            return match S::State::query(view, query) {
                Err(refusal) if refusal.code == code::NOT_YET && !is_over => NextAction::Park,
                answer => NextAction::Respond(answer.map(|it| Message::Client(S::answer(it)))),
            };
        }
        match self.state.blocking_outcome(&id.owner.client, id.number.unwrap_or(0)) {
            Some(Outcome::Applied(answer) | Outcome::Duplicate(answer)) => {
                return NextAction::Respond(answer.map(|it| Message::Client(S::answer(it))));
            }
            Some(Outcome::Superseded) => {
                let refusal = indefinite_error("the client has since sent a newer request");
                return NextAction::Respond(Err(refusal));
            }
            None => {}
        }
        if wait.is_disconnected {
            let is_sure = !wait.may_be_in_flight;
            let refusal = if is_sure { not_yet() } else { indefinite_error("the client has left") };
            return NextAction::Respond(Err(refusal));
        }
        let is_early = match S::ask(&wait.forward.request) {
            Ok(StateOperation::Wait { command, .. }) => {
                self.state.state.is_too_early(&id.owner, &command)
            }
            _ => false,
        };
        if is_early && !wait.has_reached_read_index && !wait.was_early {
            return NextAction::RequestReadIndex;
        }
        wait.was_early |= is_early;
        let has_yielded = core::mem::take(&mut wait.has_yielded);
        match (wait.was_early && is_over, is_early) {
            // The rival may have left, so that the element is still there.
            (true, false) if has_yielded => NextAction::Attempt,
            // The request has timed out, but a copy may be in flight. A final attempt keeps it from
            // taking effect later.
            (true, _) if wait.may_be_in_flight => NextAction::Attempt,
            (true, _) => NextAction::Respond(Err(not_yet())),
            (false, true) => NextAction::Park,
            (false, false) => NextAction::Attempt,
        }
    }

    /// Prepares the next attempt at a command.
    fn prepare_next_attempt(
        &self,
        ctx: &Ctx<'_, Replicated<S>>,
        wait: &mut BlockingRequest<S>,
        options: &Options,
    ) -> RequestMode {
        let Sender { actor, msg_id } = wait.from;
        wait.is_last_attempt =
            wait.was_early && wait.may_be_in_flight && ctx.now() >= wait.deadline;
        // A network that duplicates messages may deliver this attempt again much later.
        wait.may_be_in_flight |= !options.is_once && self.raft.leader() != Some(ctx.me());
        let all = Sender { actor, msg_id: None }..=wait.from;
        let first = self.blocking.by_sender.range(all).next();
        let open_from = first.and_then(|(from, _)| from.msg_id).or(msg_id).unwrap_or(0);
        RequestMode::Attempt { open_from, is_last: wait.is_last_attempt }
    }
}

impl<S: Service> Clone for BlockingRequests<S> {
    fn clone(&self) -> Self {
        let Self { touch_count, request_count, query_count, .. } = *self;
        let woken_queries = self.woken_queries.clone();
        let (requests, by_sender, topics) =
            (self.requests.clone(), self.by_sender.clone(), self.topics.clone());
        let (due, woken) = (self.due.clone(), self.woken.clone());
        Self {
            requests,
            by_sender,
            topics,
            due,
            woken,
            woken_queries,
            query_count,
            touch_count,
            request_count,
            rivals: self.rivals.clone(),
        }
    }
}

impl<S: Service> Clone for BlockingRequest<S> {
    fn clone(&self) -> Self {
        Self {
            forward: self.forward.clone(),
            topics: self.topics.clone(),
            query: self.query.clone(),
            outcome: self.outcome.clone(),
            ..*self
        }
    }
}
