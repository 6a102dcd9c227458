//! State shared by a member's connections: the newest messages of each room that has subscribers.
//!
//! One task per room polls the member for updates, encodes each message once, and wakes the
//! subscribers. Each subscriber then sends the messages after its cursor.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use squall_node::{Refusal, code};
use squall_tcp::MemberHandle;
use tokio::sync::Notify;

use super::frames::{Frame, PRIVATE, People};
use crate::deletion::DELETIONS;
use crate::door::Word;
use crate::{Answer, Command, LISTED_MAX, Message, Part, Query};

/// Maximum number of cached messages per room. Clients that are further behind read from the
/// member.
const TAIL_MAX: usize = 2_000;
/// Maximum total size of a room's cached messages, in bytes. The newest message is always kept.
const TAIL_BYTES_MAX: usize = 1 << 20;
/// Number of deletions that a feed remembers. A client that lags further misses the older notices.
const DELETED_MAX: usize = 1_000;
/// Long-poll timeout.
const WAIT_MAX: Duration = Duration::from_secs(20);
/// Maximum number of users in a room for which presence changes are sent immediately. In a larger
/// room of `n` users, they are batched every `n / PEOPLE_A_SECOND` seconds.
pub(super) const PEOPLE_FEW: u64 = 50;
const PEOPLE_A_SECOND: u64 = 500;
/// Maximum time that members started together need to discover each other.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay before retrying a failed request to the member.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Maximum number of attempts to report a join or leave to the group.
const MOVES_MAX: u32 = 5;
const MOVES_REST: Duration = Duration::from_millis(200);

pub(super) struct Hub {
    /// The name of this member.
    pub(super) name: String,
    node: MemberHandle<Word>,
    /// Number of members in the group.
    pub(super) members_count: usize,
    begun: Instant,
    /// The client-facing addresses of all live members.
    servers: Mutex<Vec<String>>,
    /// Every client-facing address seen so far, including those of members that are down: pages
    /// must be able to reach them once they restart.
    known: Mutex<BTreeSet<String>>,
    feeds: Mutex<HashMap<Arc<str>, Arc<Feed>>>,
    /// Joins and leaves that occurred while the group was unreachable. They are reported after this
    /// member's next heartbeat.
    unreported_moves: Mutex<BTreeSet<(Arc<str>, Arc<str>)>>,
}

/// The stream of updates for one room.
pub(super) struct Feed {
    pub(super) room: Arc<str>,
    tail: Mutex<Tail>,
}

#[derive(Default)]
struct Tail {
    /// Cached messages, with consecutive sequence numbers.
    frames: VecDeque<Arc<Frame>>,
    /// Total size of the cached messages' content, in bytes.
    bytes: usize,
    /// The presence list published to clients. `told` is the time it was published.
    people: Arc<People>,
    told: Option<Instant>,
    /// The current presence list, if it has not been published yet.
    newest: Option<People>,
    /// Each subscriber's wakeup handle and user name.
    listeners: Vec<(Arc<Notify>, Arc<str>)>,
    /// The latest deleted messages, and the number of deletions since the feed began.
    deleted: VecDeque<u64>,
    deletions: usize,
}

/// The messages that are pending for a subscriber.
pub(super) enum News {
    /// The subscriber is up to date.
    None,
    /// The next messages to send.
    Frames(Vec<Arc<Frame>>),
    /// The next messages are not cached and must be read from the member.
    Older,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Hub {
    pub(super) fn new(name: String, node: MemberHandle<Word>, members_count: usize) -> Self {
        Self {
            name,
            node,
            members_count,
            begun: Instant::now(),
            servers: Mutex::default(),
            known: Mutex::default(),
            feeds: Mutex::default(),
            unreported_moves: Mutex::default(),
        }
    }

    /// Tracks the members' addresses until the future is dropped.
    pub(super) async fn follow_servers(&self) {
        loop {
            let query = Query::Servers { known: self.servers() };
            match self.ask(Word::Follow { query, wait_ms: WAIT_MAX.as_secs() * 1_000 }).await {
                Ok(Answer::Servers(servers)) => {
                    lock(&self.known).extend(servers.iter().cloned());
                    *lock(&self.servers) = servers;
                }
                Err(refusal) if refusal.code == code::NOT_YET => {}
                _ => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }

    /// Passes deletions on to the feeds, until the member stops.
    pub(super) async fn follow_deletions(self: Arc<Self>) {
        let (mut after, mut changes) = (None, 0);
        loop {
            let query =
                Query::Since { room: DELETIONS.to_owned(), after, changes, most: LISTED_MAX };
            let part =
                match self.ask(Word::Follow { query, wait_ms: WAIT_MAX.as_secs() * 1_000 }).await {
                    Ok(Answer::Part(part)) => part,
                    Err(refusal) if refusal.code == code::NOT_YET => continue,
                    _ => {
                        tokio::time::sleep(RETRY_DELAY).await;
                        continue;
                    }
                };
            after = Some(part.messages.last().map_or(part.last, |it| it.sequence));
            changes = part.changes;
            for (room, sequence) in part.messages.iter().filter_map(|it| it.content.split_once(' '))
            {
                let feed = lock(&self.feeds).get(room).cloned();
                feed.zip(sequence.parse().ok()).into_iter().for_each(|(feed, it)| feed.delete(it));
            }
        }
    }

    pub(super) fn servers(&self) -> Vec<String> {
        lock(&self.servers).clone()
    }

    /// Returns all current and former member addresses, for a page's content security policy, which
    /// cannot be extended later. A member that has just started waits briefly for the others.
    pub(super) async fn known(&self) -> Vec<String> {
        while lock(&self.known).len() < self.members_count
            && self.begun.elapsed() < DISCOVERY_TIMEOUT
        {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        lock(&self.known).iter().cloned().collect()
    }

    /// Returns whether a member serves pages at this origin, such as `http://127.0.0.1:8082`.
    pub(super) fn is_server(&self, origin: &str) -> bool {
        let (scheme, address) = origin.split_once("://").unwrap_or(("http", origin));
        let mut address = address.replace("localhost", "127.0.0.1");
        // Browsers omit the default port.
        if !address.trim_end_matches(|c: char| c.is_ascii_digit()).ends_with(':') {
            address.push_str(if scheme == "https" { ":443" } else { ":80" });
        }
        lock(&self.known).contains(&address)
    }

    pub(super) async fn change(&self, command: Command) -> Result<Answer, Refusal> {
        self.ask(Word::Command(command)).await
    }

    /// Returns the messages of a room after sequence number `after`, or the newest ones if it is
    /// `None`.
    pub(super) async fn part(
        &self,
        room: &str,
        after: Option<u64>,
        most: u64,
    ) -> Result<Part, Refusal> {
        // With `u64::MAX`, the query returns a result even if nothing has changed.
        self.since(Query::Since { room: room.to_owned(), after, changes: u64::MAX, most }).await
    }

    /// Returns the users in a room, without any messages.
    pub(super) async fn people(&self, room: &str) -> Result<Part, Refusal> {
        self.since(Query::Since { room: room.to_owned(), after: None, changes: 0, most: 0 }).await
    }

    async fn since(&self, query: Query) -> Result<Part, Refusal> {
        match self.ask(Word::Query(query)).await? {
            Answer::Part(part) => Ok(part),
            other => Err(wrong(&other)),
        }
    }

    pub(super) async fn ask(&self, word: Word) -> Result<Answer, Refusal> {
        match self.node.request(word).await? {
            Word::Answer(answer) => Ok(answer),
            other => Err(wrong(&other)),
        }
    }

    /// Subscribes a client to a room. Also returns whether the user is new to the room on this
    /// member.
    pub(super) fn enter(
        self: &Arc<Self>,
        room: &str,
        who: &Arc<Notify>,
        user: &Arc<str>,
    ) -> (Arc<Feed>, bool) {
        let mut feeds = lock(&self.feeds);
        let feed = feeds.entry(room.into()).or_insert_with(|| {
            let feed = Arc::new(Feed { room: room.into(), tail: Mutex::default() });
            tokio::spawn(follow(Arc::clone(self), Arc::clone(&feed)));
            feed
        });
        let mut tail = lock(&feed.tail);
        let is_new = !tail.listeners.iter().any(|(_, other)| other == user);
        tail.listeners.push((Arc::clone(who), Arc::clone(user)));
        drop(tail);
        (Arc::clone(feed), is_new)
    }

    /// Unsubscribes a client. Returns whether this was the user's last subscription to the room on
    /// this member.
    pub(super) fn leave(&self, feed: &Feed, who: &Arc<Notify>) -> bool {
        let mut tail = lock(&feed.tail);
        let Some(at) = tail.listeners.iter().position(|(other, _)| Arc::ptr_eq(other, who)) else {
            return false;
        };
        let (_, user) = tail.listeners.swap_remove(at);
        !tail.listeners.iter().any(|(_, other)| *other == user)
    }

    /// Reports a user's presence in a room to the group, retrying until the group has the current
    /// state.
    pub(super) async fn report_presence(&self, room: &str, user: &str) {
        if room.starts_with(PRIVATE) {
            return;
        }
        for _ in 0..MOVES_MAX {
            let enters = self.is_here(room, user);
            let (server, at_ms) = (self.name.clone(), now_ms());
            let (room, user) = (room.to_owned(), user.to_owned());
            let change =
                Command::Move { room: room.clone(), user: user.clone(), server, enters, at_ms };
            match self.change(change).await {
                Ok(_) if self.is_here(&room, &user) == enters => return,
                Ok(_) => {}
                Err(_) => tokio::time::sleep(MOVES_REST).await,
            }
        }
        lock(&self.unreported_moves).insert((room.into(), user.into()));
    }

    fn is_here(&self, room: &str, user: &str) -> bool {
        let feeds = lock(&self.feeds);
        let has_user =
            |feed: &Arc<Feed>| lock(&feed.tail).listeners.iter().any(|it| &*it.1 == user);
        feeds.get(room).is_some_and(has_user)
    }

    /// Reports the joins and leaves that were missed while the group was unreachable.
    pub(super) fn report_missed(self: &Arc<Self>) {
        self.report_moves(std::mem::take(&mut *lock(&self.unreported_moves)));
    }

    /// Reports all local subscribers to the group, which drops the clients of a member that has
    /// timed out.
    pub(super) fn report_all_presence(self: &Arc<Self>) {
        let feeds: Vec<_> = lock(&self.feeds).values().cloned().collect();
        let people = |feed: Arc<Feed>| {
            let tail = lock(&feed.tail);
            let users = tail.listeners.iter().map(|(_, user)| Arc::clone(user));
            users.map(|user| (Arc::clone(&feed.room), user)).collect::<Vec<_>>()
        };
        self.report_moves(feeds.into_iter().flat_map(people).collect());
    }

    fn report_moves(self: &Arc<Self>, moves: BTreeSet<(Arc<str>, Arc<str>)>) {
        for (room, user) in moves {
            let hub = Arc::clone(self);
            tokio::spawn(async move { hub.report_presence(&room, &user).await });
        }
    }

    /// Removes the feed if it has no subscribers, and returns whether it was removed.
    fn retire(&self, feed: &Feed) -> bool {
        let mut feeds = lock(&self.feeds);
        let is_idle = lock(&feed.tail).listeners.is_empty();
        if is_idle {
            feeds.remove(&feed.room);
        }
        is_idle
    }
}

/// Returns the time in milliseconds since the Unix epoch.
pub(super) fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    now.map_or(0, |now| u64::try_from(now.as_millis()).unwrap_or(u64::MAX))
}

fn wrong(answer: &impl std::fmt::Debug) -> Refusal {
    Refusal { code: code::CRASH, text: format!("unexpected response: {answer:?}") }
}

/// Polls a room for updates until it has no subscribers.
async fn follow(hub: Arc<Hub>, feed: Arc<Feed>) {
    let (mut after, mut known, mut wait) = (None, 0, WAIT_MAX);
    while !hub.retire(&feed) {
        let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let query =
            Query::Since { room: feed.room.to_string(), after, changes: known, most: LISTED_MAX };
        match hub.ask(Word::Follow { query, wait_ms }).await {
            Ok(Answer::Part(part)) => {
                let seen = part.messages.last().map(|message| message.sequence);
                after = seen.or(after).or(Some(part.last));
                known = part.changes;
                wait = feed.take(part);
            }
            Err(refusal) if refusal.code == code::NOT_YET => wait = feed.tell(false),
            _ => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
}

impl Feed {
    /// Adds new messages and presence to the cache. Returns the timeout for the next poll.
    fn take(&self, mut part: Part) -> Duration {
        let mut tail = lock(&self.tail);
        let has_messages = !part.messages.is_empty();
        let next = tail.frames.back().map(|frame| frame.message.sequence + 1);
        if part.messages.first().is_some_and(|first| next != Some(first.sequence)) {
            // This member stalled for so long that messages were evicted. Clients find out from the
            // group what they missed.
            (tail.frames, tail.bytes) = (VecDeque::new(), 0);
        }
        for mut message in std::mem::take(&mut part.messages) {
            // The deletion may have overtaken the message.
            if tail.deleted.contains(&message.sequence) {
                Arc::make_mut(&mut message).content.clear();
            }
            tail.bytes += message.content.len();
            tail.frames.push_back(Arc::new(Frame::new(&self.room, message)));
        }
        while tail.frames.len() > TAIL_MAX || tail.bytes > TAIL_BYTES_MAX && tail.frames.len() > 1 {
            let oldest = tail.frames.pop_front();
            tail.bytes -= oldest.map_or(0, |frame| frame.message.content.len());
        }
        if part.changes != tail.newest.as_ref().unwrap_or(&tail.people).changes {
            tail.newest = Some(People::of(&self.room, part));
        }
        drop(tail);
        self.tell(has_messages)
    }

    /// Wakes the subscribers if there are new messages or a presence update is due. Returns the
    /// timeout for the next poll.
    fn tell(&self, has_messages: bool) -> Duration {
        let mut tail = lock(&self.tail);
        let count = tail.newest.as_ref().map_or(0, |people| people.count);
        let pause = match count > PEOPLE_FEW {
            true => Duration::from_millis(count * 1_000 / PEOPLE_A_SECOND),
            false => Duration::ZERO,
        };
        let left = tail.told.map_or(Duration::ZERO, |told| pause.saturating_sub(told.elapsed()));
        let newest = if left.is_zero() { tail.newest.take() } else { None };
        let has_people = newest.is_some();
        if let Some(people) = newest {
            (tail.people, tail.told) = (Arc::new(people), Some(Instant::now()));
        }
        if has_messages || has_people {
            tail.listeners.iter().for_each(|(who, _)| who.notify_one());
        }
        if tail.newest.is_some() { left.min(WAIT_MAX) } else { WAIT_MAX }
    }

    /// Erases a cached message, and wakes the subscribers.
    fn delete(&self, sequence: u64) {
        let tail = &mut *lock(&self.tail);
        if let Some(frame) = tail.frames.iter_mut().find(|it| it.message.sequence == sequence) {
            tail.bytes -= frame.message.content.len();
            let erased = Message { content: String::new(), ..Message::clone(&frame.message) };
            *frame = Arc::new(Frame::new(&self.room, Arc::new(erased)));
        }
        if tail.deleted.len() == DELETED_MAX {
            tail.deleted.pop_front();
        }
        tail.deleted.push_back(sequence);
        tail.deletions += 1;
        tail.listeners.iter().for_each(|(who, _)| who.notify_one());
    }

    /// Returns the messages that were deleted after the first `known`, and updates that count.
    pub(super) fn deleted_since(&self, known: &mut usize) -> Vec<u64> {
        let tail = lock(&self.tail);
        let new = tail.deletions - std::mem::replace(known, tail.deletions);
        tail.deleted.iter().skip(tail.deleted.len().saturating_sub(new)).copied().collect()
    }

    /// Returns up to `most` messages after `cursor`.
    pub(super) fn after(&self, cursor: u64, most: usize) -> News {
        let tail = lock(&self.tail);
        let last = tail.frames.back().map_or(0, |frame| frame.message.sequence);
        if last <= cursor {
            return News::None;
        }
        let first = tail.frames[0].message.sequence;
        let Some(at) = (cursor + 1).checked_sub(first) else { return News::Older };
        let at = usize::try_from(at).unwrap_or(usize::MAX);
        News::Frames(tail.frames.iter().skip(at).take(most).cloned().collect())
    }

    /// Returns the presence list published to clients.
    pub(super) fn people(&self) -> Arc<People> {
        Arc::clone(&lock(&self.tail).people)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(numbers: std::ops::RangeInclusive<u64>) -> Part {
        let message = |sequence| {
            let (user, content) = ("ada".into(), String::new());
            Arc::new(Message { sequence, user, content, id: String::new(), at_ms: 0 })
        };
        Part { messages: numbers.map(message).collect(), ..Part::default() }
    }

    #[test]
    fn who_has_missed_what_is_gone_asks_the_group() {
        let feed = Feed { room: "r".into(), tail: Mutex::default() };
        let numbers = |cursor| match feed.after(cursor, 10) {
            News::None => Some(vec![]),
            News::Frames(frames) => Some(frames.iter().map(|it| it.message.sequence).collect()),
            News::Older => None,
        };
        feed.take(part(1..=3));
        feed.take(part(4..=5));
        assert_eq!(numbers(2), Some(vec![3, 4, 5]));
        feed.take(part(100..=102));
        assert_eq!(numbers(5), None);
        assert_eq!(numbers(100), Some(vec![101, 102]));
        assert_eq!(numbers(102), Some(vec![]));
    }
}
