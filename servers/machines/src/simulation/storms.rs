//! Detects two nodes that exchange messages without end, which would take minutes to simulate.
//!
//! A *message* is everything that one node sends to another in one millisecond, so a large transfer
//! counts for little. A *streak* is a series of messages between two nodes without a pause. Both
//! depend only on the frames, so a storm ends every replay at the same point, on any engine.

use std::collections::VecDeque;
use std::rc::Rc;

use squall_collections::SortedMap;
use squall_kernel::{Frame, Segment};
use squall_node::{hash_bytes, mix};
use tokio::sync::Notify;

use super::{Simulation, State};

/// A longer silence ends a streak. Retries on a timer wait longer than this.
const PAUSE_MS: u64 = 8;
/// Each response to a client allows this many more messages, since its write may have to be copied
/// to a node that is catching up.
const MESSAGES_PER_RESPONSE: u64 = 4;
/// A streak forgets its connections once it has seen this many.
const CONNECTIONS_MAX: usize = 4_096;
/// A message is a repetition if it equals one of this many before it.
const RECENT_MESSAGES: usize = 8;
/// A new message cancels this many repetitions, so that work which makes progress never counts as
/// repetitive, while a loop with a `Date` header does.
const REPETITIONS_PER_NEW_MESSAGE: u64 = 20;

/// The length at which a streak of messages between two nodes is a storm.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct StormLimit {
    messages: u64,
    repetitions: u64,
}

impl StormLimit {
    /// Allows this many messages of any kind, or this many that only repeat earlier ones.
    #[must_use]
    pub const fn new(messages: u64, repetitions: u64) -> Self {
        Self { messages, repetitions }
    }
}

/// A streak of messages that has exceeded its limit.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Storm {
    /// The indexes of the two nodes, in order.
    pub nodes: [usize; 2],
    /// The number of messages in both directions.
    pub messages: u64,
    /// The time from the first message to the last.
    pub duration_ms: u64,
}

#[derive(Default)]
pub(super) struct StormDetector {
    /// Without one, nothing is counted.
    limit: Option<StormLimit>,
    streaks: SortedMap<[usize; 2], Streak>,
    responses: u64,
    /// The time and the stream end of the latest response, which may have several segments.
    last_response: (u64, u64),
    storm: Option<Storm>,
    has_storm: Rc<Notify>,
}

#[derive(Default)]
struct Streak {
    began_ms: u64,
    /// The time and the sender of the latest message.
    last: (u64, usize),
    messages: u64,
    repetitions: u64,
    /// The hashes of the latest messages. The last one may be incomplete.
    recent: VecDeque<u64>,
    /// The time of the latest message on each connection.
    connections: SortedMap<u64, u64>,
    /// The messages that followed a pause of their own connection. Many workers that each poll on
    /// a timer leave no pause between the nodes, but are not a loop.
    polls: u64,
}

impl Simulation {
    /// Sets the limit for storms, and begins to count all streaks anew.
    pub fn set_storm_limit(&self, limit: StormLimit) {
        let detector = &mut self.state.borrow_mut().storms;
        detector.limit = Some(limit);
        detector.streaks.clear();
    }

    /// Returns the first storm, if there has been one. The machines keep running regardless.
    #[must_use]
    pub fn storm(&self) -> Option<Storm> {
        self.state.borrow().storms.storm
    }

    /// Waits for a storm. It uses no timer, which could change the order of a run's events.
    pub async fn wait_for_storm(&self) -> Storm {
        let has_storm = Rc::clone(&self.state.borrow().storms.has_storm);
        loop {
            if let Some(storm) = self.storm() {
                return storm;
            }
            has_storm.notified().await;
        }
    }
}

impl State {
    pub(super) fn count_message(&mut self, from: usize, frame: &Frame) {
        // The guest runs clients and commands, which have limits of their own.
        let guest = self.machines.len() - 1;
        let Some(limit) = self.storms.limit.filter(|_| from != guest) else { return };

        let (to, end, bytes) = match frame {
            Frame::Segment { end, segment: Segment::Data { bytes } } => {
                (self.network.peer_at(*end), *end, bytes)
            }
            Frame::Datagram { dest, bytes, .. } => (self.network.machine_at(*dest), 0, bytes),
            _ => return,
        };
        match to.filter(|to| *to != guest) {
            Some(to) => self.storms.add_message(self.now, [from, to], (end / 2, bytes), limit),
            None => self.storms.add_response(self.now, end),
        }
    }
}

impl StormDetector {
    fn add_response(&mut self, now_ms: u64, end: u64) {
        if self.last_response != (now_ms, end) {
            self.last_response = (now_ms, end);
            self.responses += 1;
        }
    }

    fn add_message(
        &mut self,
        now_ms: u64,
        ends: [usize; 2],
        (connection, bytes): (u64, &[u8]),
        limit: StormLimit,
    ) {
        let [from, to] = ends;
        let nodes = [from.min(to), from.max(to)];
        let streak = self.streaks.entry(nodes).or_default();
        streak.add(now_ms, from, hash_bytes(bytes));
        streak.note_connection(now_ms, connection);

        let allowance = MESSAGES_PER_RESPONSE * (self.responses + streak.polls);
        let is_storm = streak.messages.saturating_sub(allowance) > limit.messages
            || streak.repetitions.saturating_sub(allowance) > limit.repetitions;
        if is_storm && self.storm.is_none() {
            let duration_ms = now_ms - streak.began_ms;
            self.storm = Some(Storm { nodes, messages: streak.messages, duration_ms });
            self.has_storm.notify_one();
        }
    }
}

impl Streak {
    fn note_connection(&mut self, now_ms: u64, connection: u64) {
        if self.connections.len() > CONNECTIONS_MAX {
            self.connections.clear();
        }
        let previous_ms = self.connections.insert(connection, now_ms);
        self.polls += u64::from(previous_ms.is_some_and(|ms| now_ms > ms + PAUSE_MS));
    }

    fn add(&mut self, now_ms: u64, from: usize, hash: u64) {
        if self.messages == 0 || now_ms > self.last.0 + PAUSE_MS {
            *self = Self { began_ms: now_ms, ..Self::default() };
        }

        if let Some(previous) = self.recent.pop_back() {
            // These bytes continue the latest message.
            if self.last == (now_ms, from) {
                return self.recent.push_back(mix(previous ^ hash));
            }

            // That message is complete only now.
            if self.recent.contains(&previous) {
                self.repetitions += 1;
            } else {
                self.repetitions = self.repetitions.saturating_sub(REPETITIONS_PER_NEW_MESSAGE);
            }
            self.recent.push_back(previous);
        }

        if self.recent.len() > RECENT_MESSAGES {
            self.recent.pop_front();
        }
        self.recent.push_back(hash);
        self.last = (now_ms, from);
        self.messages += 1;
    }
}
