//! What the connections of a member share: the newest messages of each room that somebody follows.
//!
//! A task for each room asks the member what is new, writes each message once, and wakes those who
//! are there. They send what comes after their cursors.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use squall_node::{Refusal, code};
use squall_tcp::MemberHandle;
use tokio::sync::Notify;

use super::frames::{Frame, PRIVATE, People};
use crate::door::Word;
use crate::{Answer, Command, LISTED_MAX, Part, Query};

/// Maximum messages of a room in memory here; who is further behind gets them from the member.
const TAIL_MAX: usize = 2_000;
/// The same in bytes of their texts, but for the newest.
const TAIL_BYTES_MAX: usize = 1 << 20;
/// How long a question for news waits.
const WAIT_MAX: Duration = Duration::from_secs(20);
/// People in a room of which everybody hears at once when one comes or leaves. In a crowd of `n`
/// all hear it together, after `n / PEOPLE_A_SECOND` seconds.
pub(super) const PEOPLE_FEW: u64 = 50;
const PEOPLE_A_SECOND: u64 = 500;
/// Members that begin together know each other after so long.
const MEETING_MAX: Duration = Duration::from_secs(5);
/// Before a member that could not answer is asked again.
const REST: Duration = Duration::from_millis(100);
/// Tries to tell the group that somebody has come or left, and the pause between them.
const MOVES_MAX: u32 = 5;
const MOVES_REST: Duration = Duration::from_millis(200);

pub(super) struct Hub {
    /// This member.
    pub(super) name: String,
    node: MemberHandle<Word>,
    /// How many members there are, and when this one began.
    pub(super) members_count: usize,
    begun: Instant,
    /// Where all members serve clients.
    servers: Mutex<Vec<String>>,
    /// The same with those that are gone for now: pages must find them when they are back.
    known: Mutex<BTreeSet<String>>,
    feeds: Mutex<HashMap<Arc<str>, Arc<Feed>>>,
    /// Who has entered a room or left it while the group could not be reached. It hears of them
    /// with the next sign of life of this member.
    untold: Mutex<BTreeSet<(Arc<str>, Arc<str>)>>,
}

/// The news of a room.
pub(super) struct Feed {
    pub(super) room: Arc<str>,
    tail: Mutex<Tail>,
}

#[derive(Default)]
struct Tail {
    /// Their numbers have no gap.
    frames: VecDeque<Arc<Frame>>,
    /// The bytes of their texts.
    bytes: usize,
    /// Who is there, as clients are told, and since when.
    people: Arc<People>,
    told: Option<Instant>,
    /// The same as it is now.
    newest: Option<People>,
    /// Who is to be woken, and in which name it is there.
    listeners: Vec<(Arc<Notify>, Arc<str>)>,
}

/// What somebody should send.
pub(super) enum News {
    /// Nothing.
    None,
    /// These messages.
    Frames(Vec<Arc<Frame>>),
    /// More than is here: the member has it.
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
            untold: Mutex::default(),
        }
    }

    /// Learns where members are, for as long as somebody waits for this.
    pub(super) async fn follow_servers(&self) {
        loop {
            let query = Query::Servers { known: self.servers() };
            match self.ask(Word::Follow { query, wait_ms: WAIT_MAX.as_secs() * 1_000 }).await {
                Ok(Answer::Servers(servers)) => {
                    lock(&self.known).extend(servers.iter().cloned());
                    *lock(&self.servers) = servers;
                }
                Err(refusal) if refusal.code == code::NOT_YET => {}
                _ => tokio::time::sleep(REST).await,
            }
        }
    }

    pub(super) fn servers(&self) -> Vec<String> {
        lock(&self.servers).clone()
    }

    /// Where members are or were, for the policy of a page, which cannot learn of others later. A
    /// member that has just begun waits for the others a little.
    pub(super) async fn known(&self) -> Vec<String> {
        while lock(&self.known).len() < self.members_count && self.begun.elapsed() < MEETING_MAX {
            tokio::time::sleep(REST).await;
        }
        lock(&self.known).iter().cloned().collect()
    }

    /// Whether a member serves pages at this origin: `http://127.0.0.1:8082`.
    pub(super) fn is_server(&self, origin: &str) -> bool {
        let (scheme, address) = origin.split_once("://").unwrap_or(("http", origin));
        let mut address = address.replace("localhost", "127.0.0.1");
        // Browsers leave the usual port away.
        if !address.trim_end_matches(|c: char| c.is_ascii_digit()).ends_with(':') {
            address.push_str(if scheme == "https" { ":443" } else { ":80" });
        }
        lock(&self.known).contains(&address)
    }

    pub(super) async fn change(&self, command: Command) -> Result<Answer, Refusal> {
        self.ask(Word::Command(command)).await
    }

    /// The messages of a room after this one; `None`: the newest.
    pub(super) async fn part(
        &self,
        room: &str,
        after: Option<u64>,
        most: u64,
    ) -> Result<Part, Refusal> {
        // Whatever is true is news.
        self.since(Query::Since { room: room.to_owned(), after, changes: u64::MAX, most }).await
    }

    /// Who is in a room, and no messages.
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

    /// Somebody is in a room from now on. Says whether others should hear of that.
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

    /// Somebody is there no more. Says whether others should hear of that.
    pub(super) fn leave(&self, feed: &Feed, who: &Arc<Notify>) -> bool {
        let mut tail = lock(&feed.tail);
        let Some(at) = tail.listeners.iter().position(|(other, _)| Arc::ptr_eq(other, who)) else {
            return false;
        };
        let (_, user) = tail.listeners.swap_remove(at);
        !tail.listeners.iter().any(|(_, other)| *other == user)
    }

    /// Tells the group whether somebody is in a room, until it has heard what is true by then.
    pub(super) async fn tell_move(&self, room: &str, user: &str) {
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
        lock(&self.untold).insert((room.into(), user.into()));
    }

    fn is_here(&self, room: &str, user: &str) -> bool {
        let feeds = lock(&self.feeds);
        let has_user =
            |feed: &Arc<Feed>| lock(&feed.tail).listeners.iter().any(|it| &*it.1 == user);
        feeds.get(room).is_some_and(has_user)
    }

    /// Tells the group, which has just answered, what it could not hear before.
    pub(super) fn tell_untold(self: &Arc<Self>) {
        self.tell_moves(std::mem::take(&mut *lock(&self.untold)));
    }

    /// Tells the group who is here. It takes the clients of a member that was silent for gone.
    pub(super) fn tell_all(self: &Arc<Self>) {
        let feeds: Vec<_> = lock(&self.feeds).values().cloned().collect();
        let people = |feed: Arc<Feed>| {
            let tail = lock(&feed.tail);
            let users = tail.listeners.iter().map(|(_, user)| Arc::clone(user));
            users.map(|user| (Arc::clone(&feed.room), user)).collect::<Vec<_>>()
        };
        self.tell_moves(feeds.into_iter().flat_map(people).collect());
    }

    fn tell_moves(self: &Arc<Self>, moves: BTreeSet<(Arc<str>, Arc<str>)>) {
        for (room, user) in moves {
            let hub = Arc::clone(self);
            tokio::spawn(async move { hub.tell_move(&room, &user).await });
        }
    }

    /// Ends a feed that nobody listens to.
    fn retire(&self, feed: &Feed) -> bool {
        let mut feeds = lock(&self.feeds);
        let is_idle = lock(&feed.tail).listeners.is_empty();
        if is_idle {
            feeds.remove(&feed.room);
        }
        is_idle
    }
}

/// Milliseconds since 1970.
pub(super) fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    now.map_or(0, |now| u64::try_from(now.as_millis()).unwrap_or(u64::MAX))
}

fn wrong(answer: &impl std::fmt::Debug) -> Refusal {
    Refusal { code: code::CRASH, text: format!("an answer to something else: {answer:?}") }
}

/// Brings the news of a room, until nobody is there.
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
            _ => tokio::time::sleep(REST).await,
        }
    }
}

impl Feed {
    /// Takes what is new. Returns how long the next question may wait.
    fn take(&self, mut part: Part) -> Duration {
        let mut tail = lock(&self.tail);
        let has_messages = !part.messages.is_empty();
        let next = tail.frames.back().map(|frame| frame.message.sequence + 1);
        if part.messages.first().is_some_and(|first| next != Some(first.sequence)) {
            // This member has stood still until messages were gone. Clients learn from the group
            // what they have missed.
            (tail.frames, tail.bytes) = (VecDeque::new(), 0);
        }
        for message in std::mem::take(&mut part.messages) {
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

    /// Wakes clients if there are messages, or if it is time to say who is there. Returns how long
    /// the next question may wait.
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

    /// What comes after this message.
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

    /// Who is there, as clients are told.
    pub(super) fn people(&self) -> Arc<People> {
        Arc::clone(&lock(&self.tail).people)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Message;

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
