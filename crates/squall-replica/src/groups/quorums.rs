//! The coordinator of leaderless reads and writes (Attiya, Bar-Noy and Dolev 1995, with quorums of
//! any size).
//!
//! Both start by querying R replicas. A write then picks a version higher than any it has seen, and
//! waits for W replicas to store it. A read returns the newest value. If the quorums overlap, it
//! first ensures that W replicas have that value, since a later read could otherwise return an
//! older one.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec::Vec;

use squall_node::{ActorId, Ctx, Duration, Instant, Position, Refusal, Sender, code};

use super::versions::{Access, Exchange, Place, Version, Versioned};
use super::{Groups, Message, Mistake, Spread};

/// Request timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// Retry interval for replicas that have not responded.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum number of open requests per member. Further requests are refused.
const OPEN_MAX: usize = 100_000;
/// The request ID of messages that expect no response.
const NO_RESPONSE: u64 = 0;

/// The leaderless requests that this member coordinates.
///
/// - `rows` has one queue per client and key. Only the first request in each queue is active, so
///   requests take effect in the order the client sent them.
#[derive(Clone, Debug)]
pub(super) struct Quorums<M> {
    open: BTreeMap<u64, Operation<M>>,
    rows: BTreeMap<(ActorId, Place), VecDeque<u64>>,
    /// Responses from this member's own replicas, each with the position that must be durable
    /// before it counts.
    own: VecDeque<(Position, u64, Exchange)>,
}

#[derive(Clone, Debug)]
struct Operation<M> {
    from: Sender,
    request: M,
    place: Place,
    /// The quorum sizes R and W, and whether the quorums overlap.
    read: usize,
    write: usize,
    is_strict: bool,
    since: Instant,
    sent: Instant,
    phase: Phase,
    /// The newest value that the query has found.
    newest: Versioned,
    /// The replicas that have responded in this phase, with their versions.
    answered: BTreeMap<ActorId, Version>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    /// Queued behind an earlier request from the same client for the same key.
    Waits,
    Queries,
    Stores(Versioned),
}

impl<M> Quorums<M> {
    pub(super) const fn new() -> Self {
        Self { open: BTreeMap::new(), rows: BTreeMap::new(), own: VecDeque::new() }
    }
}

impl<S: Spread> Groups<S> {
    /// Starts a leaderless request with the given read and write quorum sizes.
    pub(super) fn ask_quorums(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        (from, request): (Sender, S::Message),
        group: u16,
        (read, write): (u8, u8),
    ) {
        let Some(Access::Read(key) | Access::Write(key, _)) = S::access(&request) else {
            let text = format!(
                "level r{read}w{write} can only read, write or delete a single key, without \
                 conditions or a time to live"
            );
            return ctx.refuse(from, code::PRECONDITION_FAILED, text);
        };
        if let (Some(limit), Some(Access::Write(_, Some(value)))) =
            (&self.memory_limit, S::access(&request))
            && !limit.has_room_for(value.len())
        {
            return ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, crate::OUT_OF_MEMORY);
        }
        let copies = self.copies_of(group).len();
        if copies == 0 || self.quorums.open.len() >= OPEN_MAX {
            return ctx.refuse(
                from,
                code::TEMPORARILY_UNAVAILABLE,
                "too many requests are pending: try again",
            );
        }
        let [read, write] = [read, write].map(|count| usize::from(count).min(copies));
        let place = Place { group, key: key.to_vec() };
        self.asked += 1;
        let row = self.quorums.rows.entry((from.actor, place.clone())).or_default();
        row.push_back(self.asked);
        let is_first = row.len() == 1;
        let operation = Operation {
            from,
            request,
            place,
            read: if self.makes(Mistake::OneRead) { 1 } else { read },
            write: if self.makes(Mistake::OneWrite) { 1 } else { write },
            is_strict: read + write > copies,
            since: ctx.now(),
            sent: ctx.now(),
            phase: if is_first { Phase::Queries } else { Phase::Waits },
            newest: Versioned::default(),
            answered: BTreeMap::new(),
        };
        self.quorums.open.insert(self.asked, operation);
        self.ask_copies(ctx, self.asked);
    }

    /// Returns the replicas of `group`.
    fn copies_of(&self, group: u16) -> Vec<ActorId> {
        self.places.members(group).map(|members| members.voters.clone()).unwrap_or_default()
    }

    /// Sends the message for a request's current phase to the replicas that have not responded.
    fn ask_copies(&mut self, ctx: &mut Ctx<'_, Self>, number: u64) {
        let Some(operation) = self.quorums.open.get_mut(&number) else { return };
        operation.sent = ctx.now();
        let (place, is_strict) = (operation.place.clone(), operation.is_strict);
        let group = place.group;
        let step = match &operation.phase {
            Phase::Waits => return,
            Phase::Queries => Exchange::Query { place, is_strict },
            Phase::Stores(new) => Exchange::Keep(place, new.clone()),
        };
        let mut silent = self.copies_of(group);
        silent.retain(|member| !self.quorums.open[&number].answered.contains_key(member));
        self.send_to_replicas(ctx, &silent, number, step);
    }

    fn send_to_replicas(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        copies: &[ActorId],
        number: u64,
        step: Exchange,
    ) {
        let (me, message) = (self.me, Message::Exchange { number, step });
        copies.iter().filter(|&&it| it != me).for_each(|&it| ctx.send_early(it, &message));
        if let Message::Exchange { step, .. } = message
            && copies.contains(&me)
        {
            self.exchange(ctx, me, number, step);
        }
    }

    /// Handles a coordinator's request or a replica's response. A response is sent only once the
    /// data that it reports is durable.
    pub(super) fn exchange(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        number: u64,
        step: Exchange,
    ) {
        let answer = match step {
            Exchange::Query { place, is_strict } => {
                self.find(&place, is_strict).map(Exchange::Found)
            }
            Exchange::Keep(place, new) => self.keep(ctx, place, new).then_some(Exchange::Kept),
            answer => return self.count_answer(ctx, from, number, answer),
        };
        match answer.filter(|_| number != NO_RESPONSE) {
            Some(step) if from == self.me => {
                self.quorums.own.push_back((ctx.position(), number, step));
                ctx.tell_when_durable();
            }
            Some(step) => ctx.send(from, &Message::Exchange { number, step }),
            None => {}
        }
    }

    /// Counts the responses of this member's own replicas that have become durable.
    pub(super) fn count_own(&mut self, ctx: &mut Ctx<'_, Self>) {
        while self.quorums.own.front().is_some_and(|(written, ..)| *written <= ctx.durable())
            && let Some((_, number, answer)) = self.quorums.own.pop_front()
        {
            self.count_answer(ctx, self.me, number, answer);
        }
    }

    fn count_answer(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        number: u64,
        answer: Exchange,
    ) {
        let takes_first = self.makes(Mistake::FirstAnswer);
        let Some(operation) = self.quorums.open.get_mut(&number) else { return };
        match (&operation.phase, answer) {
            (Phase::Queries, Exchange::Found(found)) => {
                let is_first = operation.answered.is_empty();
                operation.answered.insert(from, found.version);
                if is_first || (found.version > operation.newest.version && !takes_first) {
                    operation.newest = found;
                }
                if operation.answered.len() >= operation.read {
                    self.end_query(ctx, number);
                }
            }
            (Phase::Stores(new), Exchange::Kept) => {
                operation.answered.insert(from, new.version);
                if operation.answered.len() >= operation.write {
                    self.end_operation(ctx, number, None);
                }
            }
            // A late response to an earlier phase.
            _ => {}
        }
    }

    /// Ends the query phase once a read quorum has responded.
    fn end_query(&mut self, ctx: &mut Ctx<'_, Self>, number: u64) {
        let (is_by_clock, writes_back) =
            (self.makes(Mistake::ClockOnly), !self.makes(Mistake::NoWriteBack));
        let Some(operation) = self.quorums.open.get_mut(&number) else { return };
        let seen = operation.newest.version;
        if let Some(Access::Write(_, value)) = S::access(&operation.request) {
            let above = if is_by_clock { 0 } else { seen.time_us.saturating_add(1) };
            let (time_us, tie) = (above.max(ctx.wall() / 1_000), ctx.random().next_u64());
            let (version, value) = (Version { time_us, tie }, value.map(<[u8]>::to_vec));
            operation.phase = Phase::Stores(Versioned { version, value });
            operation.answered.clear();
            return self.ask_copies(ctx, number);
        }
        let behind = operation.answered.iter().filter(|(_, version)| **version < seen);
        let behind: Vec<ActorId> = behind.map(|(member, _)| *member).collect();
        operation.answered.retain(|_, version| *version >= seen);
        let is_safe = operation.answered.len() >= operation.write || seen == Version::default();
        if operation.is_strict && writes_back && !is_safe {
            ctx.reached("groups: a read writes its result back");
            operation.phase = Phase::Stores(operation.newest.clone());
            return self.ask_copies(ctx, number);
        }
        if !behind.is_empty() && writes_back {
            ctx.reached("groups: a read repairs a replica");
            let repair = Exchange::Keep(operation.place.clone(), operation.newest.clone());
            self.send_to_replicas(ctx, &behind, NO_RESPONSE, repair);
        }
        self.end_operation(ctx, number, None);
    }

    /// Responds to the client, and starts its next request for the same key.
    fn end_operation(&mut self, ctx: &mut Ctx<'_, Self>, number: u64, refusal: Option<Refusal>) {
        let Some(ended) = self.quorums.open.remove(&number) else { return };
        match refusal {
            Some(refusal) => ctx.refuse_after(Position(0), ended.from, &refusal),
            None => {
                let answer = S::accessed(&ended.request, ended.newest.value);
                ctx.reply_after(Position(0), ended.from, &Message::Client(answer));
            }
        }
        let name = (ended.from.actor, ended.place);
        let Some(row) = self.quorums.rows.get_mut(&name) else { return };
        // Requests end in queue order, even when they time out.
        row.pop_front();
        let Some(&next) = row.front() else { return drop(self.quorums.rows.remove(&name)) };
        if let Some(operation) = self.quorums.open.get_mut(&next) {
            (operation.phase, operation.since) = (Phase::Queries, ctx.now());
        }
        self.ask_copies(ctx, next);
    }

    /// Retries replicas that have not responded, and fails requests that have timed out.
    pub(super) fn retry_quorums(&mut self, ctx: &mut Ctx<'_, Self>) {
        let now = ctx.now();
        let is_due = |(_, it): &(&u64, &Operation<S::Message>)| {
            it.phase != Phase::Waits && now.since(it.sent) >= RETRY_INTERVAL
        };
        let due: Vec<u64> = self.quorums.open.iter().filter(is_due).map(|(n, _)| *n).collect();
        for number in due {
            match self.quorums.open.get(&number).filter(|it| now.since(it.since) >= REQUEST_TIMEOUT)
            {
                Some(operation) => self.end_operation(ctx, number, Some(self.missed(operation))),
                None => self.ask_copies(ctx, number),
            }
        }
    }

    /// Returns the error for a request that missed its quorum. A write's outcome is unknown,
    /// because even a single replica may still propagate it.
    fn missed(&self, operation: &Operation<S::Message>) -> Refusal {
        let is_storing = matches!(operation.phase, Phase::Stores(_));
        let is_write = matches!(S::access(&operation.request), Some(Access::Write(..)));
        let is_unknown = is_storing && is_write && !self.makes(Mistake::FalseRefusal);
        let (what, needed) =
            if is_storing { ("write", operation.write) } else { ("read", operation.read) };
        let count = operation.answered.len();
        let full = match is_storing && self.pending.is_full() {
            true => "; this member has too many writes waiting for a leader",
            false => "",
        };
        Refusal {
            code: if is_unknown { code::TIMEOUT } else { code::TEMPORARILY_UNAVAILABLE },
            text: format!(
                "the {what} quorum was not reached: {count} of {needed} copies answered{full}"
            ),
        }
    }
}
