//! The replicated state: rooms and their messages, presence, and name ownership.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_collections::{SortedMap, sort};
use squall_node::binary::put_bytes;
use squall_node::{Refusal, View, WireError, code, hash_bytes, hash_text, mix};
use squall_replica::{ApplyContext, SnapshotSource, State, Table, not_yet};

use crate::deletion::{ADMINISTRATOR, DELETION_EDITION, DELETIONS_ROOM, parse_deletion_sequence};
use crate::memory_limit::{HISTORY_BYTES_MAX, HISTORY_BYTES_TARGET, room_size_cap};
use crate::messages::{ChatResponse, Command, NewMessage, Query, RoomPage};
use crate::names::{
    DIGEST_EDITION, DIGEST_SEPARATOR, GUEST_PREFIX, HAS_DIGEST, NameRegistry, PRIVATE_PREFIX,
};
use crate::restore::{self, RestoreRecords};
use crate::room::{Room, RoomSettings, RoomSnapshot, message_size, presence_pairs};
use crate::rules::Rule;

/// Number of messages retained per room. Older messages are evicted.
pub const HISTORY_MAX: u64 = 10_000;
/// Maximum number of messages in one response.
pub const LISTED_MAX: u64 = 500;
/// Number of client names that the cluster page shows for each member.
const NAMES_SHOWN: usize = 5;
/// Number of characters shown of each client name.
const NAME_CHARS_SHOWN: usize = 20;
/// Maximum number of user names in one response.
pub const PEOPLE_MAX: usize = 500;
/// Heartbeat timeout, after which a member and its clients are considered offline.
pub const SILENT_MS: u64 = 15_000;
/// Maximum number of rooms. At this limit, unoccupied rooms are evicted: first those with the
/// fewest messages, and among them those that have been idle longest.
pub const ROOMS_MAX: usize = 100_000;
/// Number of rooms evicted at once, to amortize the cost of finding them.
const EVICTION_BATCH: usize = ROOMS_MAX / 16;
/// The latest version of the state machine's behavior. In edition 0, rooms are never removed, guest
/// names never expire, and there is no limit on the total size of all histories. Up to edition 1,
/// no room is evicted for a new one, and message `b/1` from user `a` collides with message `1` from
/// user `a/b`. All members must apply the same log identically, so a new edition takes effect at
/// the entry in which the last live member announces support for it. A member with old data
/// switches at the same entry.
///
/// From edition 3 on, tokens are stored as SHA-256 digests, and from edition 4 on, messages can be
/// deleted. These editions also wait for members that are down, which could not apply them.
pub const EDITION: u64 = 4;
/// A server announces its group's size in the bits of its edition from this position up. Older
/// versions interpret the value as a newer edition, which it is.
pub(crate) const GROUP_SIZE_SHIFT: u32 = 32;

/// The chat state of a group. Clones are cheap, because they share data until it is modified.
#[derive(Clone, Debug, Default)]
pub struct Chat {
    rooms: Table<Arc<str>, Arc<Room>>,
    names: NameRegistry,
    /// Members that serve clients.
    servers: SortedMap<Arc<str>, Server>,
    /// Topics that have changed since the last call to [`State::touched`].
    topics: Vec<u64>,
    behavior: RoomSettings,
    /// The message counter shared by all rooms when [`Rule::OwnCount`] is disabled.
    shared_sequence: u64,
    /// Total number of messages posted.
    posted_count: u64,
    /// The clients of each member, with the number of rooms that each client is in.
    clients_by_server: SortedMap<Arc<str>, SortedMap<Arc<str>, usize>>,
    /// Total size of all rooms, in bytes.
    bytes: u64,
    /// The highest [`RoomPage::changes`] of any removed room. New rooms continue from this value,
    /// so that subscribers notice when a room is recreated.
    removed_presence_version: u64,
    /// The highest [`RoomPage::last`] of any evicted room. New rooms continue from this value, so
    /// that clients resuming in a recreated room miss nothing.
    evicted_last_sequence: u64,
    restore: Option<RestoreRecords>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Server {
    address: String,
    /// When the member times out unless it sends another heartbeat, on the group's clock.
    until_ms: u64,
    #[serde(default)]
    edition: u64,
}

/// Returns the topic that a room's subscribers wait on.
#[must_use]
pub(crate) const fn room_topic(room: &str) -> u64 {
    hash_text(room)
}

/// The topic that signals changes to the members' addresses.
pub(crate) const SERVERS_TOPIC: u64 = hash_text("servers of a chat");

fn refusal(code: u64, text: &str) -> Refusal {
    Refusal { code, text: text.to_owned() }
}

impl Chat {
    /// Creates an empty chat at the latest edition.
    #[must_use]
    pub fn newest() -> Self {
        let behavior = RoomSettings { edition: EDITION, disabled_rule: None };
        Self { behavior, ..Self::default() }
    }

    /// Creates an empty chat with one rule disabled.
    pub(crate) fn without(rule: Rule) -> Self {
        let behavior = RoomSettings { edition: EDITION, disabled_rule: Some(rule) };
        Self { behavior, ..Self::default() }
    }

    /// Applies `change` to a room, creating the room if necessary and removing it if it ends up
    /// unused.
    fn with_room<T>(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut Room) -> T,
    ) -> Result<T, Refusal> {
        if self.rooms.len() >= ROOMS_MAX && self.rooms.get(name).is_none() {
            self.evict_rooms();
            if self.rooms.len() >= ROOMS_MAX {
                return Err(refusal(code::PRECONDITION_FAILED, "there are too many rooms"));
            }
        }
        let new = || {
            (
                name.into(),
                Arc::new(Room::starting_at(
                    self.removed_presence_version,
                    self.evicted_last_sequence,
                )),
            )
        };
        let (name, mut room) = self.rooms.remove(name).unwrap_or_else(new);
        self.bytes -= room.bytes;
        let done = change(Arc::make_mut(&mut room));
        self.bytes += room.bytes;
        if self.behavior.edition > 0 && room.is_unused() {
            self.removed_presence_version =
                self.removed_presence_version.max(room.presence_version);
        } else {
            self.rooms.insert(name, room);
        }
        Ok(done)
    }

    /// Evicts unoccupied rooms to make space for new ones. Private rooms are evicted last.
    fn evict_rooms(&mut self) {
        if self.behavior.edition < 2 {
            return;
        }
        let empty = self.rooms.iter().filter(|(_, room)| room.users.is_empty());
        let mut empty: Vec<_> = empty
            .map(|(name, room)| {
                (name.starts_with(PRIVATE_PREFIX), room.eviction_key(), Arc::clone(name))
            })
            .collect();
        sort::ascending(&mut empty);
        for (_, _, name) in empty.into_iter().take(EVICTION_BATCH) {
            let (_, room) = self.rooms.remove(&name[..]).expect("the room exists");
            self.bytes -= room.bytes;
            self.removed_presence_version =
                self.removed_presence_version.max(room.presence_version);
            self.evicted_last_sequence = self.evicted_last_sequence.max(room.last);
        }
    }

    /// Advances to a newer edition if every live member supports it.
    fn advance_edition(&mut self, at: ApplyContext) {
        let announced = || self.servers.values().map(|server| server.edition);
        let known = announced().map(|it| it % (1 << GROUP_SIZE_SHIFT)).min().unwrap_or(0);
        let size = announced().map(|it| it >> GROUP_SIZE_SHIFT).max().unwrap_or(0);
        let is_complete = announced().count() as u64 >= size;
        let known = if is_complete { known } else { known.min(DIGEST_EDITION - 1) };
        let before = self.behavior.edition;
        if known.min(EDITION) <= before {
            return;
        }
        self.behavior.edition = known.min(EDITION);
        let behavior = self.behavior;
        let rooms: Vec<_> = self.rooms.iter().map(|(name, _)| Arc::clone(name)).collect();
        for name in rooms {
            let adopt = |room: &mut Room| {
                if before == 0 {
                    room.creator = room.messages.get(&1).map(|(_, first)| Arc::clone(&first.user));
                }
                room.rebuild_dedup_index(behavior);
            };
            self.with_room(&name, adopt).expect("the room exists");
        }
        if before > 0 {
            return;
        }
        let is_guest = |(name, _): &&(Arc<str>, u64)| name.starts_with(GUEST_PREFIX);
        let connections = self.names.secrets.iter().filter(is_guest);
        let connections: Vec<_> = connections.map(|(name, _)| Arc::clone(name)).collect();
        connections.iter().for_each(|name| self.names.touch_guest(name, at.time_ms));
    }

    /// Evicts old messages if there is no space for a new one.
    fn evict_messages_to_fit(&mut self, bytes: u64) {
        if self.behavior.edition == 0 || self.bytes + bytes <= HISTORY_BYTES_MAX {
            return;
        }
        let budget = HISTORY_BYTES_TARGET.saturating_sub(bytes);
        let cap = room_size_cap(self.rooms.iter().map(|(_, room)| room.bytes).collect(), budget);
        let large = self.rooms.iter().filter(|(_, room)| room.bytes > cap);
        let large: Vec<_> = large.map(|(name, _)| Arc::clone(name)).collect();
        let behavior = self.behavior;
        for name in large {
            self.with_room(&name, |room| room.shrink(cap, behavior)).expect("the room exists");
        }
    }

    fn post_message(&mut self, post: &NewMessage) -> Result<ChatResponse, Refusal> {
        let behavior = self.behavior;
        let receiver = post.room.strip_prefix(PRIVATE_PREFIX);
        if behavior.edition > 0 && receiver.is_some_and(|name| self.names.secret(name).is_none()) {
            return Err(refusal(code::KEY_DOES_NOT_EXIST, "no such user"));
        }
        self.evict_messages_to_fit(message_size(&post.content, &post.id));
        let others =
            if behavior.disabled_rule == Some(Rule::OwnCount) { self.shared_sequence } else { 0 };
        let (sequence, is_new) = self.with_room(&post.room, |room| {
            let before = room.last;
            if behavior.edition > 0 && room.oldest == 0 {
                room.creator = Some(post.user.as_str().into());
            }
            (room.append_message(post, others, behavior), room.last > before)
        })?;
        self.posted_count += u64::from(is_new);
        self.shared_sequence = self.shared_sequence.max(sequence);
        self.topics.push(room_topic(&post.room));

        // Only the response depends on this check, so all versions reach the same state.
        if !is_new && behavior.disabled_rule.is_none() && !self.is_retry(post, sequence) {
            let text = "this clientMsgId belongs to a different message";
            return Err(refusal(code::KEY_ALREADY_EXISTS, text));
        }
        Ok(ChatResponse::Said { sequence })
    }

    /// Returns whether a post can be a retry of the stored message with the same id. A deleted
    /// message has no content to compare.
    fn is_retry(&self, post: &NewMessage, sequence: u64) -> bool {
        let room = self.rooms.get(&post.room[..]);
        let stored = room.and_then(|(_, room)| room.messages.get(&sequence));
        stored.is_none_or(|(_, stored)| stored.content.is_empty() || stored.content == post.content)
    }

    fn claim_name(
        &mut self,
        at: ApplyContext,
        user: &str,
        secret: u64,
        is_return: bool,
    ) -> Result<ChatResponse, Refusal> {
        let digested =
            user.rsplit_once(DIGEST_SEPARATOR).filter(|_| self.behavior.edition >= DIGEST_EDITION);
        let is_granted = match digested {
            Some((name, digest)) => self.names.claim_with_digest(name, digest, secret, is_return),
            None if secret == HAS_DIGEST && self.behavior.edition >= DIGEST_EDITION => false,
            None => self.names.claim(user, secret, is_return),
        };
        if !is_granted {
            let text = "this name belongs to somebody else";
            return Err(refusal(code::PRECONDITION_FAILED, text));
        }
        let user: Arc<str> = digested.map_or(user, |(name, _)| name).into();
        if self.behavior.edition > 0 && user.starts_with(GUEST_PREFIX) {
            self.names.touch_guest(&user, at.time_ms);
        }
        Ok(ChatResponse::Done)
    }

    /// Deletes all messages in a room, if it has ever had any.
    fn clear_room(&mut self, name: &str) -> Result<ChatResponse, Refusal> {
        if self.rooms.get(name).is_some_and(|(_, room)| room.oldest > 0) {
            self.with_room(name, Room::clear)?;
        }
        Ok(ChatResponse::Done)
    }

    /// Applies an entry of an earlier release, in which a room's founder could clear it. A shared
    /// name does not count as proof that the user is the founder.
    fn clear_room_as_founder(&mut self, name: &str, user: &str) -> Result<ChatResponse, Refusal> {
        let founder = self.rooms.get(name).and_then(|(_, room)| room.creator.as_deref());
        if founder != Some(user) || self.names.secret(user) == Some(0) {
            let text = "only the sender of a room's first message may clear it";
            return Err(refusal(code::PRECONDITION_FAILED, text));
        }
        self.with_room(name, Room::clear)?;
        Ok(ChatResponse::Done)
    }

    fn delete_message(&mut self, name: &str, sequence: u64) -> Result<ChatResponse, Refusal> {
        let message = self.rooms.get(name).and_then(|(_, room)| room.messages.get(&sequence));
        let (_, message) =
            message.ok_or_else(|| refusal(code::KEY_DOES_NOT_EXIST, "no such message"))?;
        if !message.content.is_empty() {
            let (room, content) = (DELETIONS_ROOM.to_owned(), format!("{name} {sequence}"));
            let notice =
                NewMessage { room, user: String::new(), content, id: String::new(), at_ms: 0 };
            let behavior = self.behavior;
            self.with_room(DELETIONS_ROOM, |room| room.append_message(&notice, 0, behavior))?;
            self.with_room(name, |room| room.erase_message(sequence))?;
            self.topics.push(room_topic(DELETIONS_ROOM));
        }
        Ok(ChatResponse::Done)
    }

    fn update_presence(
        &mut self,
        room: &str,
        user: &str,
        server: &str,
        enters: bool,
        at_ms: u64,
    ) -> Result<(), Refusal> {
        let (is_news, is_seen) =
            self.with_room(room, |room| room.update_presence(user, server, enters, at_ms))?;
        if is_news {
            self.update_room_count(user, server, enters);
        }
        if is_seen {
            self.topics.push(room_topic(room));
        }
        Ok(())
    }

    fn update_room_count(&mut self, user: &str, server: &str, enters: bool) {
        let here = self.clients_by_server.entry(server.into()).or_default();
        let rooms = here.entry(user.into()).or_default();
        *rooms = if enters { *rooms + 1 } else { rooms.saturating_sub(1) };
        if *rooms == 0 {
            here.remove(user);
        }
    }

    /// Removes all clients of a member from their rooms.
    fn remove_server_clients(&mut self, server: &str) {
        let mut gone: Vec<(Arc<str>, Arc<str>)> = Vec::new();
        for (name, room) in self.rooms.iter() {
            let people = room.users.iter().filter(|(_, servers)| servers.contains(server));
            gone.extend(people.map(|(user, _)| (Arc::clone(name), Arc::clone(user))));
        }
        for (room, user) in gone {
            self.update_presence(&room, &user, server, false, 0).expect("the room exists");
        }
    }
}

/// Estimated memory of a room or a name, apart from messages.
const ENTRY_BYTES: usize = 256;

impl State for Chat {
    type Command = Command;
    type Answer = ChatResponse;
    type Query = Query;
    type View = Self;

    const HAS_DEADLINES: bool = true;
    const IS_COMPARABLE: bool = true;

    fn apply(&mut self, at: ApplyContext, command: &Command) -> Result<ChatResponse, Refusal> {
        match command {
            Command::Serve { server, address, is_new, edition } => {
                if *is_new {
                    self.remove_server_clients(server);
                }
                let until_ms = at.time_ms + SILENT_MS;
                let now = Server { address: address.clone(), until_ms, edition: *edition };
                let before = self.servers.insert(server.as_str().into(), now);
                let is_known = before.is_some() && !is_new;
                if before.is_none_or(|before| before.address != *address) {
                    self.topics.push(SERVERS_TOPIC);
                }
                self.advance_edition(at);
                self.restore.take_if(|records| records.has_expired(at.time_ms));
                Ok(if is_known { ChatResponse::Done } else { ChatResponse::Forgotten })
            }
            Command::Claim { user, secret, is_return } => {
                self.claim_name(at, user, *secret, *is_return)
            }
            Command::Move { room, user, server, enters, at_ms } => self
                .update_presence(room, user, server, *enters, *at_ms)
                .map(|()| ChatResponse::Done),
            Command::Type { room, user, begins } => {
                if self.rooms.get(&room[..]).is_some()
                    && self.with_room(room, |room| room.set_typing(user, *begins))?
                {
                    self.topics.push(room_topic(room));
                }
                Ok(ChatResponse::Done)
            }
            Command::Say(post) => self.post_message(post),
            Command::Clear { room, user } => match parse_deletion_sequence(user) {
                Some(sequence) if self.behavior.edition >= DELETION_EDITION => {
                    self.delete_message(room, sequence)
                }
                _ if user == ADMINISTRATOR => self.clear_room(room),
                _ => self.clear_room_as_founder(room, user),
            },
        }
    }

    fn feature_level(command: &Command) -> u32 {
        command.feature_level()
    }

    fn can_batch(_: &Command) -> bool {
        true
    }

    fn deadline(&self) -> Option<u64> {
        let servers = self.servers.values().map(|server| server.until_ms);
        servers.chain(self.names.next_expiry_scan_ms()).min()
    }

    fn tick(&mut self, at: ApplyContext) {
        let silent = |(_, server): &(&Arc<str>, &Server)| server.until_ms <= at.time_ms;
        let gone: Vec<_> =
            self.servers.iter().filter(silent).map(|(name, _)| Arc::clone(name)).collect();
        for name in gone {
            self.servers.remove(&name);
            self.topics.push(SERVERS_TOPIC);
            self.remove_server_clients(&name);
        }
        let here = &self.clients_by_server;
        let is_here = |name: &str| here.values().any(|clients| clients.contains_key(name));
        for name in self.names.expire_guests(at.time_ms, is_here) {
            // The next guest with this name is a different person, so delete the private messages.
            if let Some((_, room)) = self.rooms.remove(&format!("{PRIVATE_PREFIX}{name}")[..]) {
                self.bytes -= room.bytes;
            }
        }
    }

    fn on_backup_restored(&mut self, at: ApplyContext, _unix_us: u64) {
        let rooms = self.rooms.iter().map(|(name, room)| (Arc::clone(name), room.last));
        self.restore =
            Some(RestoreRecords::new(rooms.collect(), at.time_ms, self.restore.as_ref()));
    }

    fn touched(&mut self, topics: &mut Vec<u64>) {
        topics.append(&mut self.topics);
    }

    fn show(&self, member: &str, out: &mut View) {
        let here = self.clients_by_server.get(member);
        // A long name would hide the others.
        let brief = |user: &str| match user.char_indices().nth(NAME_CHARS_SHOWN) {
            Some((end, _)) => format!("{}…", &user[..end]),
            None => user.to_owned(),
        };
        let mut names: Vec<String> =
            here.into_iter().flatten().map(|(user, _)| brief(user)).take(NAMES_SHOWN).collect();
        let others = here.map_or(0, SortedMap::len).saturating_sub(NAMES_SHOWN);
        if others > 0 {
            names.push(format!("{others} more"));
        }
        out.set("clients", names.join(", "));
        out.set("messages", self.posted_count);
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn query(view: &Self, query: &Query) -> Result<ChatResponse, Refusal> {
        if let Some(page) = restore::answer_query(view.restore.as_ref(), query) {
            return Ok(ChatResponse::Part(page));
        }
        match query {
            Query::Since { room, after, changes, most } => {
                let mut part = match view.rooms.get(&room[..]) {
                    Some((_, room)) => {
                        room.read_page(*after, *most, *changes, view.behavior.disabled_rule)
                    }
                    None => RoomPage::default(),
                };
                part.edition = view.behavior.edition;
                let is_news =
                    !part.messages.is_empty() || part.changes != *changes || after.is_none();
                if is_news { Ok(ChatResponse::Part(part)) } else { Err(not_yet()) }
            }
            Query::Servers { known } => {
                let servers = view.servers.values().map(|it| it.address.clone()).collect();
                if servers == *known { Err(not_yet()) } else { Ok(ChatResponse::Servers(servers)) }
            }
            Query::Rooms => {
                let rooms = view.rooms.iter().map(|(name, room)| (Arc::clone(name), room.last));
                Ok(ChatResponse::Rooms(rooms.collect()))
            }
        }
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        let (mut view, mut cursor) = (view.clone(), Some(0));
        while let Some(at) = cursor {
            cursor = Self::snapshot_from(&mut view, at, sink);
        }
    }

    fn restore(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        let (mut chat, mut cursor) = (Self::default(), Some(0));
        while let Some(at) = cursor {
            cursor = Self::restore_from(&mut chat, at, from)?;
        }
        Ok(chat)
    }

    /// Writes the names and members first, then one piece per room, and an empty piece as a
    /// terminator.
    fn snapshot_from(view: &mut Self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        let Some(at) = cursor.checked_sub(1) else {
            let head = SnapshotHeader {
                names: view.names.secrets.iter().cloned().collect(),
                servers: view.servers.clone(),
                said: view.posted_count,
                edition: view.behavior.edition,
                guests: view.names.guests.iter().cloned().collect(),
                look_ms: view.names.next_scan_ms,
                ended: view.removed_presence_version,
                ended_last: view.evicted_last_sequence,
                restore: view.restore.clone(),
            };
            write_value(&head, sink);
            return Some(1);
        };
        let Some(((name, room), next)) = view.rooms.entry_at(at) else {
            write_bytes(&[], sink);
            return None;
        };
        let mut saved = RoomSnapshot::new(name, room);
        if view.behavior.disabled_rule == Some(Rule::KeepLast) {
            saved.messages.pop();
        }
        if view.behavior.disabled_rule == Some(Rule::KeepCount) {
            saved.last = saved.last.saturating_sub(3);
        }
        write_value(&saved, sink);
        view.rooms.release(next);
        Some(next + 1)
    }

    fn canonical_snapshot_from(
        view: &mut Self,
        cursor: u64,
        sink: &mut dyn FnMut(&[u8]),
    ) -> Option<u64> {
        view.restore = None;
        Self::snapshot_from(view, cursor, sink)
    }

    fn restore_from(
        state: &mut Self,
        cursor: u64,
        from: &mut SnapshotSource<'_>,
    ) -> Result<Option<u64>, WireError> {
        let malformed = |error: serde_json::Error| WireError::Malformed(error.to_string());
        let piece = from.bytes()?;
        if cursor == 0 {
            let head: SnapshotHeader = serde_json::from_slice(&piece).map_err(malformed)?;
            for (name, secret) in head.names {
                state.names.secrets.insert(name, secret);
            }
            for (name, seen_ms) in head.guests {
                state.names.guests.insert(name, seen_ms);
            }
            (state.servers, state.posted_count) = (head.servers, head.said);
            (state.behavior.edition, state.removed_presence_version) = (head.edition, head.ended);
            (state.names.next_scan_ms, state.evicted_last_sequence) =
                (head.look_ms, head.ended_last);
            state.restore = head.restore;
        } else if piece.is_empty() {
            return Ok(None);
        } else {
            let saved: RoomSnapshot = serde_json::from_slice(&piece).map_err(malformed)?;
            let (name, room) = saved.into_room(state.behavior);
            for (user, server) in presence_pairs(&room) {
                state.update_room_count(&user, &server, true);
            }
            state.bytes += room.bytes;
            state.rooms.insert(name, Arc::new(room));
        }
        Ok(Some(cursor + 1))
    }

    fn bytes(&self) -> usize {
        let entries = self.rooms.len() + self.names.secrets.len();
        usize::try_from(self.bytes).unwrap_or(usize::MAX).saturating_add(entries * ENTRY_BYTES)
    }

    fn digest(&self) -> u64 {
        let mut digest = 0;
        Self::snapshot(self, &mut |piece| digest = mix(digest ^ hash_bytes(piece)));
        digest
    }
}

/// The snapshot header. Snapshots from older versions lack the newer fields.
#[derive(Serialize, Deserialize)]
struct SnapshotHeader {
    names: Vec<(Arc<str>, u64)>,
    servers: SortedMap<Arc<str>, Server>,
    #[serde(default)]
    said: u64,
    #[serde(default)]
    edition: u64,
    #[serde(default)]
    guests: Vec<(Arc<str>, u64)>,
    #[serde(default)]
    look_ms: u64,
    #[serde(default)]
    ended: u64,
    #[serde(default)]
    ended_last: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    restore: Option<RestoreRecords>,
}

fn write_value(value: &impl Serialize, sink: &mut dyn FnMut(&[u8])) {
    write_bytes(&serde_json::to_vec(value).expect("strings and numbers always serialize"), sink);
}

fn write_bytes(bytes: &[u8], sink: &mut dyn FnMut(&[u8])) {
    let mut piece = Vec::with_capacity(bytes.len() + 4);
    put_bytes(&mut piece, bytes);
    sink(&piece);
}
