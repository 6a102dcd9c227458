//! Blocking requests: commands that wait until they can succeed, and queries that wait for a
//! result.
//!
//! A request is evaluated when it arrives, when one of its topics is touched, and when it times
//! out. Evaluation uses only the local state, and a command is sent to the leader only if it may
//! succeed. After a leader change it is sent again; the response is cached under the request's ID,
//! so the command takes effect only once.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use squall_node::{ActorId, Ctx, Duration, Instant, Position, Refusal, Sender, code};

use super::forwarding::{Waiting, try_again};
use super::{Group, Options, Replicated};
use crate::message::Message;
use crate::record::{Forward, Turn};
use crate::service::{Ask, Service};
use crate::sessions::{Outcome, unknown};
use crate::state::{State, not_yet};

/// Maximum number of blocking requests per member. Further ones are refused.
pub const WAITS_MAX: usize = 100_000;
/// Maximum number of topics per request. A request with more is refused.
pub const TOPICS_MAX: usize = 1_000;
/// Maximum time that a request blocks, regardless of the timeout it specifies.
pub const WAIT_MAX: Duration = Duration::from_secs(3_600);
/// Delay before retrying a request after a transient error other than `not_yet`.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A response to a client.
type Answer<S> = Result<Message<<S as Service>::Message>, Refusal>;

/// All blocking requests, in order of arrival.
///
/// - A parked request is in `due` and in the sets of its topics. Any other request is in `woken` or
///   is waiting for a response.
pub(super) struct Waits<S: Service> {
    all: BTreeMap<u64, Wait<S>>,
    by_sender: BTreeMap<Sender, u64>,
    topics: BTreeMap<u64, Topic>,
    due: BTreeSet<(Instant, u64)>,
    /// The requests to evaluate in this step.
    woken: BTreeSet<u64>,
    /// Running counts of touches and of requests.
    touches: u64,
    count: u64,
}

/// The requests that wait on a topic.
#[derive(Clone, Debug, Default)]
struct Topic {
    /// Number of requests that refer to the topic, whether parked or not.
    count: usize,
    /// The sequence number of the topic's last touch.
    touched: u64,
    commands: BTreeSet<u64>,
    queries: BTreeSet<u64>,
}

struct Wait<S: Service> {
    from: Sender,
    forward: Forward<S::Message>,
    topics: Vec<u64>,
    /// The query, or `None` for a command.
    query: Option<<S::State as State>::Query>,
    until: Instant,
    /// When to evaluate the request again if no topic is touched.
    due: Option<Instant>,
    /// The touch count at the time of the last attempt.
    asked_at: u64,
    /// Whether the local state has reached the request's read index.
    is_current: bool,
    /// Whether the request has been too early at any point since it arrived.
    was_early: bool,
    /// Whether this was the only command woken by a touch.
    is_called: bool,
    /// Whether a copy of the command may still be in flight.
    is_unsure: bool,
    is_last: bool,
    has_left: bool,
    outcome: Option<Answer<S>>,
}

/// The next action for a request.
enum Step<S: Service> {
    Answer(Answer<S>),
    /// Wait until a topic is touched.
    Park,
    /// Retry after a short delay.
    Rest,
    /// Ask the leader for a read index.
    Look,
    /// Send the command to the leader.
    Try,
}

impl<S: Service> Waits<S> {
    pub(super) const fn new() -> Self {
        Self {
            all: BTreeMap::new(),
            by_sender: BTreeMap::new(),
            topics: BTreeMap::new(),
            due: BTreeSet::new(),
            woken: BTreeSet::new(),
            touches: 0,
            count: 0,
        }
    }

    /// Returns when the next request is due.
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.due.first().map(|&(due, _)| due)
    }

    /// Returns whether `from` identifies a blocking request on this member.
    pub(super) fn has(&self, from: Sender) -> bool {
        !self.all.is_empty() && self.by_sender.contains_key(&from)
    }

    /// Stores the outcome of an attempt if it belongs to a blocking request, and otherwise returns
    /// it.
    fn take(&mut self, from: Sender, outcome: Answer<S>) -> Option<Answer<S>> {
        let Some(number) = self.by_sender.get(&from) else { return Some(outcome) };
        let Some(wait) = self.all.get_mut(number) else { return Some(outcome) };
        wait.outcome = Some(outcome);
        self.woken.insert(*number);
        None
    }

    /// Records that the local state has reached the request's read index.
    pub(super) fn is_current(&mut self, from: Sender) {
        if let Some(number) = self.by_sender.get(&from)
            && let Some(wait) = self.all.get_mut(number)
        {
            wait.is_current = true;
            self.woken.insert(*number);
        }
    }

    /// Cancels the requests of a client that has disconnected.
    pub(super) fn leave(&mut self, actor: ActorId, now: Instant) {
        self.shorten(actor, |wait| (wait.has_left, wait.until) = (true, now));
    }

    /// Makes the client's requests time out now, after one attempt.
    pub(super) fn expire(&mut self, actor: ActorId, now: Instant) {
        self.shorten(actor, |wait| wait.until = wait.until.min(now));
    }

    fn shorten(&mut self, actor: ActorId, change: impl Fn(&mut Wait<S>)) {
        let all = Sender { actor, msg_id: None }..=Sender { actor, msg_id: Some(u64::MAX) };
        let numbers: Vec<u64> = self.by_sender.range(all).map(|(_, &number)| number).collect();
        for number in numbers {
            let Some(wait) = self.all.get_mut(&number) else { continue };
            change(wait);
            if wait.due.is_some() {
                self.wake(number);
            }
        }
    }

    /// Wakes all queries and the first command that wait on `topic`.
    fn touch(&mut self, topic: u64) {
        self.touches += 1;
        let Some(touched) = self.topics.get_mut(&topic) else { return };
        touched.touched = self.touches;
        let queries = core::mem::take(&mut touched.queries);
        queries.into_iter().for_each(|number| self.wake(number));
        self.call_next(topic);
    }

    fn call_next(&mut self, topic: u64) {
        let first = self.topics.get(&topic).and_then(|it| it.commands.first().copied());
        if let Some(number) = first {
            self.wake(number);
            if let Some(wait) = self.all.get_mut(&number) {
                wait.is_called = true;
            }
        }
    }

    /// Wakes all requests, for when it is unknown which topics have changed.
    pub(super) fn wake_all(&mut self) {
        self.touches += 1;
        for topic in self.topics.values_mut() {
            topic.touched = self.touches;
        }
        let waiting: Vec<u64> = self.due.iter().map(|&(_, number)| number).collect();
        waiting.into_iter().for_each(|number| self.wake(number));
    }

    fn wake(&mut self, number: u64) {
        let Some(wait) = self.all.get_mut(&number) else { return };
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
        let Some(wait) = self.all.get_mut(&number) else { return };
        wait.due = Some(due);
        self.due.insert((due, number));
        if is_resting {
            return;
        }
        wait.is_called = false;
        for topic in &wait.topics {
            let topic = self.topics.entry(*topic).or_default();
            let set = if wait.query.is_some() { &mut topic.queries } else { &mut topic.commands };
            set.insert(number);
        }
    }

    /// Removes a finished request. If it was woken by a touch, the next command is woken instead,
    /// unless the request was certainly served from the touched topic.
    fn end(&mut self, number: u64, is_served: bool) {
        let Some(wait) = self.all.remove(&number) else { return };
        self.by_sender.remove(&wait.from);
        let has_used_touch = is_served && wait.topics.len() == 1;
        for topic in wait.topics {
            if wait.is_called && !has_used_touch {
                self.call_next(topic);
            }
            if let Some(named) = self.topics.get_mut(&topic) {
                named.count -= 1;
                if named.count == 0 {
                    self.topics.remove(&topic);
                }
            }
        }
    }

    /// Returns whether one of the request's topics was touched since its last attempt.
    fn is_outdated(&self, wait: &Wait<S>) -> bool {
        let touched = |topic| self.topics.get(topic).is_some_and(|it| it.touched > wait.asked_at);
        wait.topics.iter().any(touched)
    }
}

impl<S: Service> Replicated<S> {
    /// Removes blocking requests for the caller to answer, each with whether it may have taken
    /// effect. Unless `all` is set, requests with an attempt in progress stay.
    pub(crate) fn take_blocked(&mut self, all: bool) -> Vec<(Sender, S::Message, bool)> {
        let Some(Group { waits, .. }) = &mut self.group else { return Vec::new() };
        let taken = waits.all.iter().filter_map(|(&number, wait)| {
            let is_unsure = wait.is_unsure || wait.due.is_none();
            (all || !is_unsure)
                .then(|| (number, (wait.from, wait.forward.request.clone(), is_unsure)))
        });
        let (numbers, taken): (Vec<_>, Vec<_>) = taken.unzip();
        for number in numbers {
            waits.wake(number);
            waits.end(number, true);
        }
        taken
    }
}

impl<S: Service> Group<S> {
    /// Registers a blocking request.
    pub(super) fn wait(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        asked: Waiting<S>,
        (mut topics, wait_ms): (Vec<u64>, u64),
        query: Option<<S::State as State>::Query>,
    ) {
        let Waiting { from, forward, since, .. } = asked;
        if self.waits.has(from) {
            // This is a duplicate, and shares the original's response.
            return;
        }
        topics.sort_unstable();
        topics.dedup();
        if self.waits.all.len() >= WAITS_MAX || topics.len() > TOPICS_MAX {
            let refusal =
                try_again("too many requests are blocked on this member: try again later");
            return ctx.refuse_after(Position(0), from, &refusal);
        }
        self.waits.count += 1;
        let number = self.waits.count;
        for topic in &topics {
            self.waits.topics.entry(*topic).or_default().count += 1;
        }
        let wait = Wait {
            from,
            forward,
            topics,
            query,
            until: since + Duration::from_millis(wait_ms).min(WAIT_MAX),
            due: None,
            asked_at: 0,
            is_current: false,
            was_early: false,
            is_called: false,
            is_unsure: false,
            is_last: false,
            has_left: false,
            outcome: None,
        };
        self.waits.all.insert(number, wait);
        self.waits.by_sender.insert(from, number);
        self.waits.woken.insert(number);
    }

    /// Sends a response, unless it belongs to a blocking request that may be retried.
    pub(super) fn answer(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        to: Sender,
        mut answer: Answer<S>,
    ) {
        // The first copy may have taken effect, whatever became of this one.
        if self.resent.remove(&to) && answer.as_ref().is_err_and(|it| !it.is_of_the_state()) {
            answer = Err(unknown("contact with the leader was lost"));
        }
        if !self.waits.all.is_empty() {
            match self.waits.take(to, answer) {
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
    pub(super) fn touch(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let mut topics = Vec::new();
        self.state.state.touched(&mut topics);
        if topics.is_empty() {
            return;
        }
        self.clock.has_moved();
        self.raft.tell_commit(ctx);
        if !self.waits.all.is_empty() {
            topics.into_iter().for_each(|topic| self.waits.touch(topic));
        }
    }

    /// Evaluates the blocking requests that are woken or due.
    pub(super) fn serve_waits(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, options: &Options) {
        if self.waits.all.is_empty() {
            return;
        }
        let (now, mut view) = (ctx.now(), None);
        self.waits.wake_due(now);
        while let Some(number) = self.waits.woken.pop_first() {
            let Some(mut wait) = self.waits.all.remove(&number) else { continue };
            let outcome = wait.outcome.take();
            let step = match outcome {
                Some(outcome) => self.judge(&mut wait, outcome, now, options.patience),
                None => None,
            };
            let step = step.unwrap_or_else(|| self.look_at(&mut wait, &mut view, now));
            let (from, until) = (wait.from, wait.until);
            let asks = match step {
                Step::Look => Some(Turn::Look),
                Step::Try => Some(self.next_try(ctx, &mut wait, options)),
                _ => None,
            };
            let asked = asks.map(|turn| {
                wait.asked_at = self.waits.touches;
                if S::State::KNOWS_OWNERS {
                    wait.forward.id.owner.first = self.clients.meet(from);
                }
                let seat = Some(self.clients.seat(ctx.me(), turn));
                Waiting::new(from, Forward { seat, ..wait.forward.clone() }, now)
            });
            self.waits.all.insert(number, wait);
            match step {
                Step::Answer(answer) => {
                    self.waits.end(number, answer.is_ok());
                    self.answer(ctx, from, answer);
                }
                Step::Park => self.waits.park(number, until, false),
                Step::Rest => self.waits.park(number, now + RETRY_DELAY, true),
                Step::Look | Step::Try => {}
            }
            if let Some(asked) = asked {
                self.request(ctx, asked, Some(options.patience));
            }
        }
    }

    /// Decides the next step after an attempt. Returns `None` if the request should be evaluated
    /// again.
    fn judge(
        &self,
        wait: &mut Wait<S>,
        outcome: Answer<S>,
        now: Instant,
        patience: Duration,
    ) -> Option<Step<S>> {
        let refusal = match outcome {
            Err(refusal) => refusal,
            answer => return Some(Step::Answer(answer)),
        };
        if refusal.code == code::NOT_YET {
            wait.was_early = true;
            if wait.is_last {
                return Some(Step::Answer(Err(refusal)));
            }
            let is_over = now >= wait.until;
            return (!is_over && !self.waits.is_outdated(wait)).then_some(Step::Park);
        }
        let passes = [code::TIMEOUT, code::TEMPORARILY_UNAVAILABLE, code::ABORT];
        if !passes.contains(&refusal.code) {
            let refusal = if wait.was_early {
                S::unblocked(&self.state.state, &wait.forward.request, refusal)
            } else {
                refusal
            };
            return Some(Step::Answer(Err(refusal)));
        }
        // The leader is missing or has changed. The next leader will know whether the command took
        // effect.
        wait.is_unsure |= refusal.code == code::TIMEOUT && wait.query.is_none();
        let end = if wait.is_unsure { wait.until + patience } else { wait.until };
        if now < end && !wait.has_left {
            return Some(Step::Rest);
        }
        let is_early = wait.was_early && !wait.is_unsure;
        Some(Step::Answer(Err(if is_early { not_yet() } else { refusal })))
    }

    /// Decides the next step for a request, based on the local state.
    fn look_at(
        &self,
        wait: &mut Wait<S>,
        view: &mut Option<<S::State as State>::View>,
        now: Instant,
    ) -> Step<S> {
        let is_over = now >= wait.until;
        let id = &wait.forward.id;
        if let Some(query) = &wait.query {
            if !wait.is_current && !wait.has_left {
                return Step::Look;
            }
            let view = view.get_or_insert_with(|| self.state.state.view());
            return match S::State::query(view, query) {
                Err(refusal) if refusal.code == code::NOT_YET && !is_over => Step::Park,
                answer => Step::Answer(answer.map(|it| Message::Client(S::answer(it)))),
            };
        }
        match self.state.outcome_of(&id.owner.client, id.number.unwrap_or(0)) {
            Some(Outcome::First(answer) | Outcome::Again(answer)) => {
                return Step::Answer(answer.map(|it| Message::Client(S::answer(it))));
            }
            Some(Outcome::Old) => {
                let refusal = unknown("the client has since sent a newer request");
                return Step::Answer(Err(refusal));
            }
            None => {}
        }
        if wait.has_left {
            let is_sure = !wait.is_unsure;
            let refusal = if is_sure { not_yet() } else { unknown("the client has left") };
            return Step::Answer(Err(refusal));
        }
        let is_early = match S::ask(&wait.forward.request) {
            Ok(Ask::Wait { command, .. }) => self.state.state.is_too_early(&id.owner, &command),
            _ => false,
        };
        if is_early && !wait.is_current && !wait.was_early {
            return Step::Look;
        }
        wait.was_early |= is_early;
        match (wait.was_early && is_over, is_early) {
            // The request has timed out, but a copy may be in flight. A final attempt keeps it from
            // taking effect later.
            (true, _) if wait.is_unsure => Step::Try,
            (true, _) => Step::Answer(Err(not_yet())),
            (false, true) => Step::Park,
            (false, false) => Step::Try,
        }
    }

    /// Prepares the next attempt at a command.
    fn next_try(
        &self,
        ctx: &Ctx<'_, Replicated<S>>,
        wait: &mut Wait<S>,
        options: &Options,
    ) -> Turn {
        let Sender { actor, msg_id } = wait.from;
        wait.is_last = wait.was_early && wait.is_unsure && ctx.now() >= wait.until;
        // A network that duplicates messages may deliver this attempt again much later.
        wait.is_unsure |= !options.is_once && self.raft.leader() != Some(ctx.me());
        let all = Sender { actor, msg_id: None }..=wait.from;
        let first = self.waits.by_sender.range(all).next();
        let open_from = first.and_then(|(from, _)| from.msg_id).or(msg_id).unwrap_or(0);
        Turn::Again { open_from, is_last: wait.is_last }
    }
}

impl<S: Service> Clone for Waits<S> {
    fn clone(&self) -> Self {
        let Self { touches, count, .. } = *self;
        let (all, by_sender, topics) =
            (self.all.clone(), self.by_sender.clone(), self.topics.clone());
        let (due, woken) = (self.due.clone(), self.woken.clone());
        Self { all, by_sender, topics, due, woken, touches, count }
    }
}

impl<S: Service> Clone for Wait<S> {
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
