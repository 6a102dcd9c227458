//! State shared by a member's connections: the newest messages of each room that has subscribers.
//!
//! One task per room polls the member for updates, encodes each message once, and wakes the
//! subscribers. Each subscriber then sends the messages after its cursor.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use squall_collections::SortedSet;
use squall_node::{Refusal, code};
use squall_tcp::MemberHandle;
use tokio::sync::Notify;

use super::frames::{Frame, LastSeen, PRIVATE_PREFIX, PresenceList};
use crate::deletion::DELETIONS_ROOM;
use crate::service::ServiceMessage;
use crate::{ChatResponse, Command, LISTED_MAX, Message, Query, RoomPage};

/// Maximum number of cached messages per room. Clients that are further behind read from the
/// member.
const TAIL_MAX: usize = 2_000;
/// Maximum total size of a room's cached messages, in bytes. The newest message is always kept.
const TAIL_BYTES_MAX: usize = 1 << 20;
/// Number of deletions that a feed remembers. A client that lags further misses the older notices.
const DELETED_MAX: usize = 1_000;
/// Long-poll timeout.
const LONG_POLL_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of users in a room for which presence changes are sent immediately. In a larger
/// room of `n` users, they are batched every `n / PRESENCE_USERS_PER_SEC` seconds.
pub(super) const SMALL_ROOM_USERS: u64 = 50;
const PRESENCE_USERS_PER_SEC: u64 = 500;
/// Maximum time that members started together need to discover each other.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay before retrying a failed request to the member.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Maximum number of attempts to report a join or leave to the group.
const PRESENCE_ATTEMPTS_MAX: u32 = 5;
const PRESENCE_RETRY_DELAY: Duration = Duration::from_millis(200);

pub(super) struct ChatHub {
    /// The name of this member.
    pub(super) name: String,
    node: MemberHandle<ServiceMessage>,
    /// Number of members in the group.
    pub(super) members_count: usize,
    started: Instant,
    /// The client-facing addresses of all live members.
    servers: Mutex<Vec<String>>,
    /// Every client-facing address seen so far, including those of members that are down: pages
    /// must be able to reach them once they restart.
    known_servers: Mutex<SortedSet<String>>,
    feeds: Mutex<HashMap<Arc<str>, Arc<RoomFeed>>>,
    /// Joins and leaves that occurred while the group was unreachable. They are reported after this
    /// member's next heartbeat.
    unreported_presence: Mutex<SortedSet<(Arc<str>, Arc<str>)>>,
}

/// The stream of updates for one room.
pub(super) struct RoomFeed {
    pub(super) room: Arc<str>,
    tail: Mutex<RoomCache>,
}

#[derive(Default)]
struct RoomCache {
    /// Cached messages, with consecutive sequence numbers.
    frames: VecDeque<Arc<Frame>>,
    /// Total size of the cached messages' content, in bytes.
    bytes: usize,
    /// The presence list published to clients. `published_at` is the time it was published.
    presence: Arc<PresenceList>,
    published_at: Option<Instant>,
    /// The current presence list, if it has not been published yet.
    pending_presence: Option<PresenceList>,
    /// Each subscriber's wakeup handle and user name.
    subscribers: Vec<(Arc<Notify>, Arc<str>)>,
    /// The latest deleted messages, and the number of deletions since the feed began.
    deleted: VecDeque<u64>,
    deletions: usize,
}

/// The messages that are pending for a subscriber.
pub(super) enum PendingMessages {
    /// The subscriber is up to date.
    None,
    /// The next messages to send.
    Frames(Vec<Arc<Frame>>),
    /// The next messages are not cached and must be read from the member.
    Uncached,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ChatHub {
    pub(super) fn new(
        name: String,
        node: MemberHandle<ServiceMessage>,
        members_count: usize,
    ) -> Self {
        Self {
            name,
            node,
            members_count,
            started: Instant::now(),
            servers: Mutex::default(),
            known_servers: Mutex::default(),
            feeds: Mutex::default(),
            unreported_presence: Mutex::default(),
        }
    }

    /// Tracks the members' addresses until the future is dropped.
    pub(super) async fn watch_servers(&self) {
        loop {
            let query = Query::Servers { known: self.servers() };
            match self
                .call(ServiceMessage::Follow {
                    query,
                    wait_ms: LONG_POLL_TIMEOUT.as_secs() * 1_000,
                })
                .await
            {
                Ok(ChatResponse::Servers(servers)) => {
                    lock(&self.known_servers).extend(servers.iter().cloned());
                    *lock(&self.servers) = servers;
                }
                Err(refusal) if refusal.code == code::NOT_YET => {}
                _ => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }

    /// Passes deletions on to the feeds, until the member stops.
    pub(super) async fn watch_deletions(self: Arc<Self>) {
        let (mut after, mut changes) = (None, 0);
        loop {
            let query =
                Query::Since { room: DELETIONS_ROOM.to_owned(), after, changes, most: LISTED_MAX };
            let part = match self
                .call(ServiceMessage::Follow {
                    query,
                    wait_ms: LONG_POLL_TIMEOUT.as_secs() * 1_000,
                })
                .await
            {
                Ok(ChatResponse::Part(part)) => part,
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
    pub(super) async fn known_servers(&self) -> Vec<String> {
        while lock(&self.known_servers).len() < self.members_count
            && self.started.elapsed() < DISCOVERY_TIMEOUT
        {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        lock(&self.known_servers).iter().cloned().collect()
    }

    /// Returns whether a member serves pages at this origin, such as `http://127.0.0.1:8082`.
    pub(super) fn is_member_origin(&self, origin: &str) -> bool {
        let (scheme, address) = origin.split_once("://").unwrap_or(("http", origin));
        let mut address = address.replace("localhost", "127.0.0.1");
        // Browsers omit the default port.
        if !address.trim_end_matches(|c: char| c.is_ascii_digit()).ends_with(':') {
            address.push_str(if scheme == "https" { ":443" } else { ":80" });
        }
        lock(&self.known_servers).contains(&address)
    }

    pub(super) async fn execute(&self, command: Command) -> Result<ChatResponse, Refusal> {
        self.call(ServiceMessage::Command(command)).await
    }

    /// Returns the messages of a room after sequence number `after`, or the newest ones if it is
    /// `None`.
    pub(super) async fn read_page(
        &self,
        room: &str,
        after: Option<u64>,
        limit: u64,
    ) -> Result<RoomPage, Refusal> {
        // With `u64::MAX`, the query returns a result even if nothing has changed.
        self.query_page(Query::Since {
            room: room.to_owned(),
            after,
            changes: u64::MAX,
            most: limit,
        })
        .await
    }

    /// Returns the last message of the backup if a restore may have lost the message `last`.
    pub(super) async fn replaced_after(
        &self,
        room: &str,
        last: LastSeen,
    ) -> Result<Option<u64>, Refusal> {
        if last.sequence == 0 {
            return Ok(None);
        }
        let backup = self.query_page(crate::restore::trusted_sequence_query(room)).await?;
        if backup.oldest == 0 || last.sequence <= backup.last {
            return Ok(None);
        }

        let stored = self.read_page(room, Some(last.sequence - 1), 1).await?.messages;
        let is_same = stored.first().is_some_and(|message| {
            message.sequence == last.sequence && Some(message.at_ms) == last.timestamp
        });
        Ok((!is_same).then_some(backup.last))
    }

    /// Returns the users in a room, without any messages.
    pub(super) async fn read_presence(&self, room: &str) -> Result<RoomPage, Refusal> {
        self.query_page(Query::Since { room: room.to_owned(), after: None, changes: 0, most: 0 })
            .await
    }

    async fn query_page(&self, query: Query) -> Result<RoomPage, Refusal> {
        match self.call(ServiceMessage::Query(query)).await? {
            ChatResponse::Part(part) => Ok(part),
            other => Err(unexpected_response(&other)),
        }
    }

    pub(super) async fn call(&self, message: ServiceMessage) -> Result<ChatResponse, Refusal> {
        match self.node.request(message).await? {
            ServiceMessage::Answer(answer) => Ok(answer),
            other => Err(unexpected_response(&other)),
        }
    }

    /// Subscribes a client to a room. Also returns whether the user is new to the room on this
    /// member.
    pub(super) fn subscribe(
        self: &Arc<Self>,
        room: &str,
        who: &Arc<Notify>,
        user: &Arc<str>,
    ) -> (Arc<RoomFeed>, bool) {
        let mut feeds = lock(&self.feeds);
        let feed = feeds.entry(room.into()).or_insert_with(|| {
            let feed = Arc::new(RoomFeed { room: room.into(), tail: Mutex::default() });
            tokio::spawn(poll_room(Arc::clone(self), Arc::clone(&feed)));
            feed
        });
        let mut tail = lock(&feed.tail);
        let is_new = !tail.subscribers.iter().any(|(_, other)| other == user);
        tail.subscribers.push((Arc::clone(who), Arc::clone(user)));
        drop(tail);
        (Arc::clone(feed), is_new)
    }

    /// Unsubscribes a client. Returns whether this was the user's last subscription to the room on
    /// this member.
    pub(super) fn unsubscribe(&self, feed: &RoomFeed, who: &Arc<Notify>) -> bool {
        let mut tail = lock(&feed.tail);
        let Some(at) = tail.subscribers.iter().position(|(other, _)| Arc::ptr_eq(other, who))
        else {
            return false;
        };
        let (_, user) = tail.subscribers.swap_remove(at);
        !tail.subscribers.iter().any(|(_, other)| *other == user)
    }

    /// Reports a user's presence in a room to the group, retrying until the group has the current
    /// state.
    pub(super) async fn report_presence(&self, room: &str, user: &str) {
        if room.starts_with(PRIVATE_PREFIX) {
            return;
        }
        for _ in 0..PRESENCE_ATTEMPTS_MAX {
            let enters = self.is_present(room, user);
            let (server, at_ms) = (self.name.clone(), now_ms());
            let (room, user) = (room.to_owned(), user.to_owned());
            let change =
                Command::Move { room: room.clone(), user: user.clone(), server, enters, at_ms };
            match self.execute(change).await {
                Ok(_) if self.is_present(&room, &user) == enters => return,
                Ok(_) => {}
                Err(_) => tokio::time::sleep(PRESENCE_RETRY_DELAY).await,
            }
        }
        lock(&self.unreported_presence).insert((room.into(), user.into()));
    }

    fn is_present(&self, room: &str, user: &str) -> bool {
        let feeds = lock(&self.feeds);
        let has_user =
            |feed: &Arc<RoomFeed>| lock(&feed.tail).subscribers.iter().any(|it| &*it.1 == user);
        feeds.get(room).is_some_and(has_user)
    }

    /// Reports the joins and leaves that were missed while the group was unreachable.
    pub(super) fn report_missed_presence(self: &Arc<Self>) {
        self.report_presence_changes(std::mem::take(&mut *lock(&self.unreported_presence)));
    }

    /// Reports all local subscribers to the group, which drops the clients of a member that has
    /// timed out.
    pub(super) fn report_all_presence(self: &Arc<Self>) {
        let feeds: Vec<_> = lock(&self.feeds).values().cloned().collect();
        let people = |feed: Arc<RoomFeed>| {
            let tail = lock(&feed.tail);
            let users = tail.subscribers.iter().map(|(_, user)| Arc::clone(user));
            users.map(|user| (Arc::clone(&feed.room), user)).collect::<Vec<_>>()
        };
        self.report_presence_changes(feeds.into_iter().flat_map(people).collect());
    }

    fn report_presence_changes(self: &Arc<Self>, moves: SortedSet<(Arc<str>, Arc<str>)>) {
        for (room, user) in moves {
            let hub = Arc::clone(self);
            tokio::spawn(async move { hub.report_presence(&room, &user).await });
        }
    }

    /// Removes the feed if it has no subscribers, and returns whether it was removed.
    fn remove_unused_feed(&self, feed: &RoomFeed) -> bool {
        let mut feeds = lock(&self.feeds);
        let is_idle = lock(&feed.tail).subscribers.is_empty();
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

fn unexpected_response(answer: &impl std::fmt::Debug) -> Refusal {
    Refusal { code: code::CRASH, text: format!("unexpected response: {answer:?}") }
}

/// Polls a room for updates until it has no subscribers.
async fn poll_room(hub: Arc<ChatHub>, feed: Arc<RoomFeed>) {
    let (mut after, mut known, mut wait) = (None, 0, LONG_POLL_TIMEOUT);
    while !hub.remove_unused_feed(&feed) {
        let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let query =
            Query::Since { room: feed.room.to_string(), after, changes: known, most: LISTED_MAX };
        match hub.call(ServiceMessage::Follow { query, wait_ms }).await {
            Ok(ChatResponse::Part(part)) => {
                let seen = part.messages.last().map(|message| message.sequence);
                after = seen.or(after).or(Some(part.last));
                known = part.changes;
                wait = feed.apply_page(part);
            }
            Err(refusal) if refusal.code == code::NOT_YET => wait = feed.notify_subscribers(false),
            _ => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
}

impl RoomFeed {
    /// Adds new messages and presence to the cache. Returns the timeout for the next poll.
    fn apply_page(&self, mut part: RoomPage) -> Duration {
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
        if part.changes != tail.pending_presence.as_ref().unwrap_or(&tail.presence).version {
            tail.pending_presence = Some(PresenceList::from_page(&self.room, part));
        }
        drop(tail);
        self.notify_subscribers(has_messages)
    }

    /// Wakes the subscribers if there are new messages or a presence update is due. Returns the
    /// timeout for the next poll.
    fn notify_subscribers(&self, has_messages: bool) -> Duration {
        let mut tail = lock(&self.tail);
        let count = tail.pending_presence.as_ref().map_or(0, |people| people.count);
        let pause = match count > SMALL_ROOM_USERS {
            true => Duration::from_millis(count * 1_000 / PRESENCE_USERS_PER_SEC),
            false => Duration::ZERO,
        };
        let left =
            tail.published_at.map_or(Duration::ZERO, |at| pause.saturating_sub(at.elapsed()));
        let newest = if left.is_zero() { tail.pending_presence.take() } else { None };
        let has_people = newest.is_some();
        if let Some(people) = newest {
            (tail.presence, tail.published_at) = (Arc::new(people), Some(Instant::now()));
        }
        if has_messages || has_people {
            tail.subscribers.iter().for_each(|(who, _)| who.notify_one());
        }
        if tail.pending_presence.is_some() {
            left.min(LONG_POLL_TIMEOUT)
        } else {
            LONG_POLL_TIMEOUT
        }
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
        tail.subscribers.iter().for_each(|(who, _)| who.notify_one());
    }

    /// Returns the messages that were deleted after the first `known`, and updates that count.
    pub(super) fn deletions_since(&self, known: &mut usize) -> Vec<u64> {
        let tail = lock(&self.tail);
        let new = tail.deletions - std::mem::replace(known, tail.deletions);
        tail.deleted.iter().skip(tail.deleted.len().saturating_sub(new)).copied().collect()
    }

    /// Returns up to `limit` messages after `cursor`.
    pub(super) fn messages_after(&self, cursor: u64, limit: usize) -> PendingMessages {
        let tail = lock(&self.tail);
        let last = tail.frames.back().map_or(0, |frame| frame.message.sequence);
        if last <= cursor {
            return PendingMessages::None;
        }
        let first = tail.frames[0].message.sequence;
        let Some(at) = (cursor + 1).checked_sub(first) else { return PendingMessages::Uncached };
        let at = usize::try_from(at).unwrap_or(usize::MAX);
        PendingMessages::Frames(tail.frames.iter().skip(at).take(limit).cloned().collect())
    }

    /// Returns the presence list published to clients.
    pub(super) fn presence(&self) -> Arc<PresenceList> {
        Arc::clone(&lock(&self.tail).presence)
    }
}

#[cfg(test)]
mod thresholds;

#[cfg(test)]
mod tests {
    use super::*;

    fn room_page(numbers: std::ops::RangeInclusive<u64>) -> RoomPage {
        let message = |sequence| {
            let (user, content) = ("ada".into(), String::new());
            Arc::new(Message { sequence, user, content, id: String::new(), at_ms: 0 })
        };
        RoomPage { messages: numbers.map(message).collect(), ..RoomPage::default() }
    }

    #[test]
    fn who_has_missed_what_is_gone_asks_the_group() {
        let feed = RoomFeed { room: "r".into(), tail: Mutex::default() };
        let numbers = |cursor| match feed.messages_after(cursor, 10) {
            PendingMessages::None => Some(vec![]),
            PendingMessages::Frames(frames) => {
                Some(frames.iter().map(|it| it.message.sequence).collect())
            }
            PendingMessages::Uncached => None,
        };
        feed.apply_page(room_page(1..=3));
        feed.apply_page(room_page(4..=5));
        assert_eq!(numbers(2), Some(vec![3, 4, 5]));
        feed.apply_page(room_page(100..=102));
        assert_eq!(numbers(5), None);
        assert_eq!(numbers(100), Some(vec![101, 102]));
        assert_eq!(numbers(102), Some(vec![]));
    }
}
