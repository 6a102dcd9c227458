//! Serves blocked commands oldest first, whichever member their clients are connected to.
//!
//! The leader learns of a change first, so its own clients would always win. But a command's first
//! attempt is in the log, so every member knows who else waits. If such a *rival* is older than the
//! member's own commands, it gets a *turn*, during which they stay parked. This only delays
//! attempts: if the rival's client has left, the turn expires.

use alloc::vec::Vec;

use squall_collections::{SortedMap, SortedSet};
use squall_node::{Ctx, Duration, Instant, code, hash_text};

use super::super::{Group, Replicated};
use super::{BlockingRequests, WAIT_MAX, WAITS_MAX};
use crate::record::{CommandRecord, Origin, RequestMode};
use crate::service::Service;
use crate::sessions::Outcome;
use crate::state::State;

/// The time for a rival's member to learn of a change, and for its attempt to commit.
const TURN_TIME: Duration = Duration::from_millis(100);

/// The commands that wait on other members. Beyond [`WAITS_MAX`], further ones get no turns.
#[derive(Clone, Debug)]
pub(super) struct Rivals {
    /// A client has one at a time. The key is the hash of its name.
    by_client: SortedMap<u64, Rival>,
    /// The clients of the rivals that have no turn, by topic and rank.
    waiting: SortedMap<(u64, u64), u64>,
    deadlines: SortedSet<(Instant, u64)>,
    /// The topic of each turn, by its end and its client.
    turns: SortedMap<(Instant, u64), u64>,
}

#[derive(Clone, Debug)]
struct Rival {
    request_number: Option<u64>,
    /// Its position in the order of arrival, which includes this member's own requests.
    rank: u64,
    topics: Vec<u64>,
    deadline: Instant,
    turn_end: Option<Instant>,
}

impl Rivals {
    pub(super) const fn new() -> Self {
        Self {
            by_client: SortedMap::new(),
            waiting: SortedMap::new(),
            deadlines: SortedSet::new(),
            turns: SortedMap::new(),
        }
    }

    pub(super) fn next_due(&self) -> Option<Instant> {
        self.turns.first_key_value().map(|((end, _), _)| *end)
    }

    fn insert(&mut self, client: u64, rival: Rival) {
        for topic in rival.topics.iter().filter(|_| rival.turn_end.is_none()) {
            self.waiting.insert((*topic, rival.rank), client);
        }
        self.deadlines.insert((rival.deadline, client));
        self.by_client.insert(client, rival);
    }

    /// Leaves the rival's turn in place, since its end must wake a command.
    fn remove(&mut self, client: u64) -> Option<Rival> {
        let rival = self.by_client.remove(&client)?;
        for topic in &rival.topics {
            self.waiting.remove(&(*topic, rival.rank));
        }
        self.deadlines.remove(&(rival.deadline, client));
        Some(rival)
    }

    fn remove_expired(&mut self, now: Instant) {
        while let Some(&(_, client)) = self.deadlines.first().filter(|(end, _)| *end <= now) {
            self.remove(client);
        }
    }
}

impl<S: Service> BlockingRequests<S> {
    /// Returns the client of the first rival that is older than the commands parked on a topic.
    pub(super) fn older_rival(&mut self, topic: u64, now: Instant) -> Option<u64> {
        self.rivals.remove_expired(now);
        let own = *self.topics.get(&topic)?.commands.first()?;
        self.rivals.waiting.range((topic, 0)..=(topic, own)).next().map(|(_, client)| *client)
    }

    /// Lets the oldest command on a topic make an attempt.
    pub(super) fn give_turn(&mut self, topic: u64, now: Instant) {
        let Some(client) = self.older_rival(topic, now) else {
            return self.wake_next_command(topic);
        };
        let rival = self.rivals.remove(client).expect("a waiting rival exists");
        let end = now + TURN_TIME;
        let own = self.topics.get(&topic).and_then(|it| it.commands.first());
        if let Some(wait) = own.and_then(|number| self.requests.get_mut(number)) {
            wait.has_yielded = true;
        }
        self.rivals.insert(client, Rival { turn_end: Some(end), ..rival });
        self.rivals.turns.insert((end, client), topic);
    }

    pub(super) fn end_unused_turns(&mut self, now: Instant) {
        while let Some(((_, client), topic)) = self.rivals.turns.pop_first_if(|key, _| key.0 <= now)
        {
            self.rivals.remove(client);
            // Clients often leave together, and must not cost one turn each.
            while let Some(client) = self.older_rival(topic, now) {
                self.rivals.remove(client);
            }
            self.wake_next_command(topic);
        }
    }
}

impl<S: Service> Group<S> {
    /// Updates the rivals after a command has been applied.
    pub(in crate::node) fn track_rival(
        &mut self,
        ctx: &Ctx<'_, Replicated<S>>,
        record: &CommandRecord<'_>,
        outcome: &Outcome<<S::State as State>::Answer>,
    ) {
        let Some(Origin { member, mode: RequestMode::Attempt { is_last, .. }, .. }) = record.seat
        else {
            return;
        };
        let Outcome::Applied(answer) = outcome else { return };
        if member == ctx.me() {
            return;
        }
        let client = hash_text(record.client);
        let now = ctx.now();
        let blocking = &mut self.blocking;
        let known = blocking.rivals.remove(client);
        let turn =
            known.as_ref().and_then(|it| blocking.rivals.turns.remove(&(it.turn_end?, client)));
        let known = known.filter(|it| it.request_number == record.number);
        let is_early = answer.as_ref().is_err_and(|it| it.code == code::NOT_YET);
        // A local command tries next, unless the rival has certainly used the change or missed it.
        let is_used =
            known.as_ref().is_some_and(|it| is_early || answer.is_ok() && it.topics.len() == 1);
        if let Some(topic) = turn.filter(|_| !is_used) {
            blocking.wake_next_command(topic);
        }
        blocking.rivals.remove_expired(now);
        if !is_early || is_last || blocking.rivals.by_client.len() >= WAITS_MAX {
            return;
        }
        let rival = known.or_else(|| {
            let (topics, wait_ms) = S::awaited_topics(&record.command.decode().ok()?)?;
            blocking.request_count += 1;
            let deadline = now + Duration::from_millis(wait_ms).min(WAIT_MAX);
            let rank = blocking.request_count;
            Some(Rival { request_number: record.number, rank, topics, deadline, turn_end: None })
        });
        if let Some(rival) = rival {
            blocking.rivals.insert(client, Rival { turn_end: None, ..rival });
        }
    }
}
