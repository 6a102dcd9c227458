//! A chat room: its messages and the users present.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_collections::{SortedMap, SortedSet};
use squall_replica::Table;

use crate::messages::{Message, NewMessage, RoomPage};
use crate::rules::Rule;
use crate::state::{HISTORY_MAX, LISTED_MAX, PEOPLE_MAX};

/// Memory overhead of a message, excluding its strings: the struct, its entries in two tables, and
/// their unused capacity.
const MESSAGE_OVERHEAD_BYTES: u64 = 200;

/// A room.
///
/// - `messages` holds the messages from `oldest` to `last`, keyed by sequence number. `oldest` is 0
///   until the first message is posted.
/// - `ids` holds the sequence number of every message that has an id.
/// - `bytes` is the total size of the messages.
/// - Every user in `typing` or `last_seen` is also in `users`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Room {
    pub(crate) oldest: u64,
    pub(crate) last: u64,
    pub(crate) messages: Table<u64, Arc<Message>>,
    ids: Table<Arc<str>, u64>,
    pub(crate) bytes: u64,
    /// The users present, each with the members it is connected through (there may be several).
    pub(crate) users: SortedMap<Arc<str>, SortedSet<Arc<str>>>,
    /// The users who are currently typing.
    typing: SortedSet<Arc<str>>,
    /// When each user last joined or posted, by the clock of its member. For display only.
    last_seen: Table<Arc<str>, u64>,
    /// Version counter, incremented whenever the names in `users` or `typing` change.
    pub(crate) presence_version: u64,
    /// The sender of the first message, who could clear the history in earlier releases.
    pub(crate) creator: Option<Arc<str>>,
}

/// Settings that govern how rooms behave. They are identical on all members.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RoomSettings {
    /// See [`EDITION`](crate::EDITION).
    pub(crate) edition: u64,
    /// The disabled rule, if any; see [`Rule`].
    pub(crate) disabled_rule: Option<Rule>,
}

impl RoomSettings {
    /// Returns the deduplication key of a message. Names and ids may contain any character, so the
    /// key starts with the length of the name.
    fn dedup_key(self, user: &str, id: &str) -> String {
        match self {
            Self { disabled_rule: Some(Rule::OwnIds), .. } => id.to_owned(),
            Self { edition: 0 | 1, .. } => format!("{user}/{id}"),
            _ => format!("{}/{user}/{id}", user.len()),
        }
    }
}

/// Returns the approximate memory size of a message, in bytes. The id is stored twice.
pub(crate) const fn message_size(content: &str, id: &str) -> u64 {
    MESSAGE_OVERHEAD_BYTES + content.len() as u64 + 2 * id.len() as u64
}

impl Room {
    /// Creates an empty room whose presence version is `presence_version` and whose sequence
    /// numbers start after `last`.
    pub(crate) fn starting_at(presence_version: u64, last: u64) -> Self {
        Self { presence_version, last, ..Self::default() }
    }

    /// Appends a message and returns its sequence number. `others` is the message count of the
    /// other rooms if they share a counter, and 0 otherwise.
    pub(crate) fn append_message(
        &mut self,
        post: &NewMessage,
        others: u64,
        behavior: RoomSettings,
    ) -> u64 {
        let (key, without) = (behavior.dedup_key(&post.user, &post.id), behavior.disabled_rule);
        if !post.id.is_empty()
            && without != Some(Rule::Ids)
            && let Some((_, sequence)) = self.ids.get(&key[..])
        {
            self.last += u64::from(without == Some(Rule::Count));
            return if without == Some(Rule::FirstPlace) { self.last } else { *sequence };
        }
        self.set_typing(&post.user, false);
        if let Some((user, _)) = self.last_seen.get(&post.user[..]) {
            self.last_seen.insert(Arc::clone(user), post.at_ms);
        }
        if self.oldest == 0 {
            self.oldest = self.last + 1;
        }
        self.last = self.last.max(others) + 1;
        let before = self.messages.get(&(self.last - 1)).map(|(_, message)| Arc::clone(message));
        let user = match &before {
            Some(before) if without == Some(Rule::Sender) => Arc::clone(&before.user),
            _ => post.user.as_str().into(),
        };
        let (sequence, content, id) = (self.last, post.content.clone(), post.id.clone());
        let mut message = Message { sequence, user, content, id, at_ms: post.at_ms };
        if let Some(before) = before
            && without == Some(Rule::Append)
            && sequence.is_multiple_of(8)
        {
            let moved = Message { sequence, ..Message::clone(&before) };
            message.sequence = sequence - 1;
            self.insert_message(sequence, Arc::new(moved));
        }
        if !message.id.is_empty() {
            self.ids.insert(key.into(), message.sequence);
        }
        self.insert_message(message.sequence, Arc::new(message));
        let limit = if without == Some(Rule::Keep) { 5 } else { HISTORY_MAX };
        while self.last - self.oldest >= limit {
            self.drop_oldest(behavior);
        }
        self.last
    }

    fn insert_message(&mut self, sequence: u64, message: Arc<Message>) {
        self.bytes += message_size(&message.content, &message.id);
        if let Some((_, before)) = self.messages.insert(sequence, message) {
            self.bytes -= message_size(&before.content, &before.id);
        }
    }

    fn drop_oldest(&mut self, behavior: RoomSettings) {
        if let Some((_, message)) = self.messages.remove(&self.oldest) {
            self.bytes -= message_size(&message.content, &message.id);
            self.ids.remove(&behavior.dedup_key(&message.user, &message.id)[..]);
        }
        self.oldest += 1;
    }

    /// Evicts the oldest messages until the rest fit in `bytes`.
    pub(crate) fn shrink(&mut self, bytes: u64, behavior: RoomSettings) {
        while self.bytes > bytes && self.oldest <= self.last {
            self.drop_oldest(behavior);
        }
    }

    /// Rebuilds the deduplication index with the key format of `behavior`.
    pub(crate) fn rebuild_dedup_index(&mut self, behavior: RoomSettings) {
        self.ids = Table::default();
        for (_, message) in self.messages.iter().filter(|(_, message)| !message.id.is_empty()) {
            self.ids
                .insert(behavior.dedup_key(&message.user, &message.id).into(), message.sequence);
        }
    }

    /// Returns the number of messages and the timestamp of the last one.
    pub(crate) fn eviction_key(&self) -> (u64, u64) {
        let last = self.messages.get(&self.last);
        (self.messages.len() as u64, last.map_or(0, |(_, message)| message.at_ms))
    }

    /// Removes the content of a message.
    pub(crate) fn erase_message(&mut self, sequence: u64) {
        if let Some((_, message)) = self.messages.get(&sequence) {
            self.insert_message(
                sequence,
                Arc::new(Message { content: String::new(), ..Message::clone(message) }),
            );
        }
    }

    /// Removes all messages. Sequence numbers continue where they left off.
    pub(crate) fn clear(&mut self) {
        (self.messages, self.ids, self.bytes) = (Table::default(), Table::default(), 0);
        self.oldest = self.last + 1;
    }

    /// Returns whether the room has no users and has never had a message.
    pub(crate) fn is_unused(&self) -> bool {
        self.users.is_empty() && self.oldest == 0
    }

    /// Records that a user joined or left through `server`. Returns whether the state changed, and
    /// whether the change is visible to other users.
    pub(crate) fn update_presence(
        &mut self,
        user: &str,
        server: &str,
        enters: bool,
        at_ms: u64,
    ) -> (bool, bool) {
        let before = self.users.contains_key(user);
        let mut is_news = false;
        if enters {
            is_news = self.users.entry(user.into()).or_default().insert(server.into());
            // Older versions send no timestamp.
            if at_ms > 0 {
                self.last_seen.insert(user.into(), at_ms);
            }
        } else if let Some(servers) = self.users.get_mut(user) {
            is_news = servers.remove(server);
            if servers.is_empty() {
                self.users.remove(user);
                self.typing.remove(user);
                self.last_seen.remove(user);
            }
        }
        let has_changed = before != self.users.contains_key(user);
        self.presence_version += u64::from(has_changed);
        (is_news, has_changed)
    }

    /// Records that a user started or stopped typing. Returns whether the state changed.
    pub(crate) fn set_typing(&mut self, user: &str, begins: bool) -> bool {
        let is_news = match begins {
            true => self.users.contains_key(user) && self.typing.insert(user.into()),
            false => self.typing.remove(user),
        };
        self.presence_version += u64::from(is_news);
        is_news
    }

    pub(crate) fn read_page(
        &self,
        after: Option<u64>,
        limit: u64,
        changes: u64,
        without: Option<Rule>,
    ) -> RoomPage {
        let limit = limit.min(LISTED_MAX);
        let newest = self.last.saturating_sub(limit);
        let after = match without {
            Some(Rule::NextPart) => after.map(|after| after.max(newest)),
            Some(Rule::After) => after.map(|after| after.saturating_sub(1)),
            _ => after,
        };
        let after = after.unwrap_or(newest).min(self.last).max(self.oldest.max(1) - 1);
        let upto = self.last.min(after.saturating_add(limit));
        let messages =
            (after + 1..=upto).filter_map(|at| Some(Arc::clone(&self.messages.get(&at)?.1)));
        let knows_names = [self.presence_version, u64::MAX].contains(&changes);
        let names_max = if knows_names { 0 } else { PEOPLE_MAX };
        let people: Vec<_> = self.users.keys().take(names_max).cloned().collect();
        let seen = |user: &Arc<str>| self.last_seen.get(&user[..]).map_or(0, |(_, at_ms)| *at_ms);
        RoomPage {
            oldest: self.oldest,
            last: self.last,
            messages: messages.collect(),
            seen_ms: people.iter().map(seen).collect(),
            people,
            people_count: self.users.len() as u64,
            typing: self.typing.iter().take(names_max).cloned().collect(),
            changes: self.presence_version,
            edition: 0,
        }
    }
}

/// The snapshot form of a room. Snapshots from older versions lack the newer fields.
#[derive(Serialize, Deserialize)]
pub(crate) struct RoomSnapshot {
    name: Arc<str>,
    oldest: u64,
    pub(crate) last: u64,
    pub(crate) messages: Vec<Arc<Message>>,
    people: SortedMap<Arc<str>, SortedSet<Arc<str>>>,
    #[serde(default)]
    typing: SortedSet<Arc<str>>,
    changes: u64,
    #[serde(default)]
    seen: Vec<(Arc<str>, u64)>,
    #[serde(default)]
    founder: Option<Arc<str>>,
}

/// Returns a (user, member) pair for each user in the room and each member it is connected through.
pub(crate) fn presence_pairs(room: &Room) -> Vec<(Arc<str>, Arc<str>)> {
    let pairs = room.users.iter().flat_map(|(user, servers)| {
        servers.iter().map(|server| (Arc::clone(user), Arc::clone(server)))
    });
    pairs.collect()
}

impl RoomSnapshot {
    pub(crate) fn new(name: &Arc<str>, room: &Room) -> Self {
        Self {
            name: Arc::clone(name),
            oldest: room.oldest,
            last: room.last,
            messages: room.messages.iter().map(|(_, message)| Arc::clone(message)).collect(),
            people: room.users.clone(),
            typing: room.typing.clone(),
            changes: room.presence_version,
            seen: room.last_seen.iter().cloned().collect(),
            founder: room.creator.clone(),
        }
    }

    pub(crate) fn into_room(self, behavior: RoomSettings) -> (Arc<str>, Room) {
        let Self {
            name,
            oldest,
            last,
            messages,
            people: users,
            typing,
            changes: presence_version,
            seen,
            founder: creator,
        } = self;
        let mut room =
            Room { oldest, last, users, typing, presence_version, creator, ..Room::default() };
        for (user, at_ms) in seen {
            room.last_seen.insert(user, at_ms);
        }
        for message in messages {
            room.insert_message(message.sequence, message);
        }
        room.rebuild_dedup_index(behavior);
        (name, room)
    }
}
