//! What is replicated: rooms with their messages, who is there, and who owns which name.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_node::binary::put_bytes;
use squall_node::{Refusal, View, WireError, code, hash_bytes, hash_text, mix};
use squall_replica::{Applied, Source, State, Table, not_yet};

use crate::names::{DIGEST, DIGEST_EDITION, GUEST, HAS_DIGEST, Names, PRIVATE};
use crate::room::{KeptRoom, Manner, Room, seats, weight};
use crate::rules::Rule;
use crate::space::{HISTORY_BYTES_KEPT, HISTORY_BYTES_MAX, share};
use crate::words::{Answer, Command, Part, Query, Say};

/// Messages of a room that are kept; older ones go.
pub const HISTORY_MAX: u64 = 10_000;
/// Maximum messages of one answer.
pub const LISTED_MAX: u64 = 500;
/// Clients of a member that the page of the cluster names.
const NAMES_SHOWN: usize = 5;
/// Characters of each of them.
const NAME_CHARS_SHOWN: usize = 20;
/// Maximum names of people in one answer.
pub const PEOPLE_MAX: usize = 500;
/// A member that says nothing for so long is gone, and its clients with it.
pub const SILENT_MS: u64 = 15_000;
/// Maximum rooms. Beyond it, some in which nobody is end: those with the fewest messages, and of
/// these the ones that have been silent for longest.
pub const ROOMS_MAX: usize = 100_000;
/// So many end at once: to look for them takes time.
const ROOMS_ENDED: usize = ROOMS_MAX / 16;
/// What this program does with a state. In edition 0 rooms never end, guests keep their names, and
/// histories have no limit together. Up to edition 1, no room makes place for a new one, and
/// the message `b/1` of `a` is the message `1` of `a/b`. All members must do the same with the same
/// log, so a new edition begins with the entry by which the last member that is there has said that
/// it knows it. A member with old data finds that entry in its log, too.
///
/// From edition 3 on, tokens are stored as SHA-256 digests. That edition also waits for members
/// that are down, since they could not apply its entries.
pub const EDITION: u64 = 3;
/// A server announces the size of its group in the bits of its edition from here up. Older versions
/// take that for a high edition, which is true.
pub(crate) const GROUP_SIZE_SHIFT: u32 = 32;

/// The chat of a group. A copy is cheap, and shares what later changes leave alone.
#[derive(Clone, Debug, Default)]
pub struct Chat {
    rooms: Table<Arc<str>, Arc<Room>>,
    names: Names,
    /// Members that serve clients.
    servers: BTreeMap<Arc<str>, Server>,
    /// What has changed since [`State::touched`] was asked.
    topics: Vec<u64>,
    manner: Manner,
    /// All messages of all rooms, for [`Rule::OwnCount`].
    count: u64,
    /// How many were said.
    said: u64,
    /// By member: its clients, and in how many rooms each of them is.
    here: BTreeMap<Arc<str>, BTreeMap<Arc<str>, usize>>,
    /// The bytes of all rooms.
    bytes: u64,
    /// The highest [`Part::changes`] of rooms that have ended. New ones count on from there:
    /// whoever follows a room that begins again sees that it has changed.
    ended: u64,
    /// The same of [`Part::last`]: whoever goes on in such a room misses nothing.
    ended_last: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Server {
    address: String,
    /// It is gone then, on the group's clock, unless it is heard of before.
    until_ms: u64,
    #[serde(default)]
    edition: u64,
}

/// What somebody waits for who follows a room.
#[must_use]
pub const fn room_topic(room: &str) -> u64 {
    hash_text(room)
}

/// What somebody waits for who wants to know where members are.
pub const SERVERS_TOPIC: u64 = hash_text("servers of a chat");

fn refused(code: u64, text: &str) -> Refusal {
    Refusal { code, text: text.to_owned() }
}

impl Chat {
    /// An empty chat that no older member has ever seen.
    pub(crate) fn newest() -> Self {
        let manner = Manner { edition: EDITION, without: None };
        Self { manner, ..Self::default() }
    }

    /// An empty chat that leaves out a rule.
    pub(crate) fn without(rule: Rule) -> Self {
        let manner = Manner { edition: EDITION, without: Some(rule) };
        Self { manner, ..Self::default() }
    }

    /// Changes a room, which begins to exist if it must, and ends if it can.
    fn with<T>(&mut self, name: &str, change: impl FnOnce(&mut Room) -> T) -> Result<T, Refusal> {
        if self.rooms.len() >= ROOMS_MAX && self.rooms.get(name).is_none() {
            self.end_rooms();
            if self.rooms.len() >= ROOMS_MAX {
                return Err(refused(code::PRECONDITION_FAILED, "there are too many rooms"));
            }
        }
        let new = || (name.into(), Arc::new(Room::counting_from(self.ended, self.ended_last)));
        let (name, mut room) = self.rooms.remove(name).unwrap_or_else(new);
        self.bytes -= room.bytes;
        let done = change(Arc::make_mut(&mut room));
        self.bytes += room.bytes;
        if self.manner.edition > 0 && room.is_over() {
            self.ended = self.ended.max(room.changes);
        } else {
            self.rooms.insert(name, room);
        }
        Ok(done)
    }

    /// Makes place for new rooms. The messages to a person are kept for longest.
    fn end_rooms(&mut self) {
        if self.manner.edition < 2 {
            return;
        }
        let empty = self.rooms.iter().filter(|(_, room)| room.people.is_empty());
        let mut empty: Vec<_> = empty
            .map(|(name, room)| (name.starts_with(PRIVATE), room.worth(), Arc::clone(name)))
            .collect();
        empty.sort_unstable();
        for (_, _, name) in empty.into_iter().take(ROOMS_ENDED) {
            let (_, room) = self.rooms.remove(&name[..]).expect("the room is there");
            self.bytes -= room.bytes;
            self.ended = self.ended.max(room.changes);
            self.ended_last = self.ended_last.max(room.last);
        }
    }

    /// Does more from now on if every member that is there knows how.
    fn advance(&mut self, at: Applied) {
        let announced = || self.servers.values().map(|server| server.edition);
        let known = announced().map(|it| it % (1 << GROUP_SIZE_SHIFT)).min().unwrap_or(0);
        let size = announced().map(|it| it >> GROUP_SIZE_SHIFT).max().unwrap_or(0);
        let is_complete = announced().count() as u64 >= size;
        let known = if is_complete { known } else { known.min(DIGEST_EDITION - 1) };
        let before = self.manner.edition;
        if known.min(EDITION) <= before {
            return;
        }
        self.manner.edition = known.min(EDITION);
        let manner = self.manner;
        let rooms: Vec<_> = self.rooms.iter().map(|(name, _)| Arc::clone(name)).collect();
        for name in rooms {
            let adopt = |room: &mut Room| {
                if before == 0 {
                    room.founder = room.messages.get(&1).map(|(_, first)| Arc::clone(&first.user));
                }
                room.know_again(manner);
            };
            self.with(&name, adopt).expect("the room is there");
        }
        if before > 0 {
            return;
        }
        let is_guest = |(name, _): &&(Arc<str>, u64)| name.starts_with(GUEST);
        let guests = self.names.secrets.iter().filter(is_guest);
        let guests: Vec<_> = guests.map(|(name, _)| Arc::clone(name)).collect();
        guests.iter().for_each(|name| self.names.meet(name, at.time_ms));
    }

    /// Lets old messages go if there is no place for a new one.
    fn make_place(&mut self, bytes: u64) {
        if self.manner.edition == 0 || self.bytes + bytes <= HISTORY_BYTES_MAX {
            return;
        }
        let kept = HISTORY_BYTES_KEPT.saturating_sub(bytes);
        let most = share(self.rooms.iter().map(|(_, room)| room.bytes).collect(), kept);
        let large = self.rooms.iter().filter(|(_, room)| room.bytes > most);
        let large: Vec<_> = large.map(|(name, _)| Arc::clone(name)).collect();
        let manner = self.manner;
        for name in large {
            self.with(&name, |room| room.shrink(most, manner)).expect("the room is there");
        }
    }

    fn say(&mut self, say: &Say) -> Result<Answer, Refusal> {
        let manner = self.manner;
        let receiver = say.room.strip_prefix(PRIVATE);
        if manner.edition > 0 && receiver.is_some_and(|name| self.names.secret(name).is_none()) {
            return Err(refused(code::KEY_DOES_NOT_EXIST, "nobody has this name"));
        }
        self.make_place(weight(&say.content, &say.id));
        let others = if manner.without == Some(Rule::OwnCount) { self.count } else { 0 };
        let (sequence, is_new) = self.with(&say.room, |room| {
            let before = room.last;
            if manner.edition > 0 && room.oldest == 0 {
                room.founder = Some(say.user.as_str().into());
            }
            (room.say(say, others, manner), room.last > before)
        })?;
        self.said += u64::from(is_new);
        self.count = self.count.max(sequence);
        self.topics.push(room_topic(&say.room));
        Ok(Answer::Said { sequence })
    }

    fn claim(
        &mut self,
        at: Applied,
        user: &str,
        secret: u64,
        is_return: bool,
    ) -> Result<Answer, Refusal> {
        let digested = user.rsplit_once(DIGEST).filter(|_| self.manner.edition >= DIGEST_EDITION);
        let is_granted = match digested {
            Some((name, digest)) => self.names.claim_with_digest(name, digest, secret, is_return),
            None if secret == HAS_DIGEST && self.manner.edition >= DIGEST_EDITION => false,
            None => self.names.claim(user, secret, is_return),
        };
        if !is_granted {
            let text = "this name belongs to somebody else";
            return Err(refused(code::PRECONDITION_FAILED, text));
        }
        let user: Arc<str> = digested.map_or(user, |(name, _)| name).into();
        if self.manner.edition > 0 && user.starts_with(GUEST) {
            self.names.meet(&user, at.time_ms);
        }
        Ok(Answer::Done)
    }

    /// Forgets all messages of a room. A name that everybody may use proves nothing.
    fn clear(&mut self, name: &str, user: &str) -> Result<Answer, Refusal> {
        let founder = self.rooms.get(name).and_then(|(_, room)| room.founder.as_deref());
        if founder != Some(user) || self.names.secret(user) == Some(0) {
            let text = "only who has said the first message of a room may clear it";
            return Err(refused(code::PRECONDITION_FAILED, text));
        }
        self.with(name, Room::clear)?;
        Ok(Answer::Done)
    }

    fn move_in(
        &mut self,
        room: &str,
        user: &str,
        server: &str,
        enters: bool,
        at_ms: u64,
    ) -> Result<(), Refusal> {
        let (is_news, is_seen) = self.with(room, |room| room.take(user, server, enters, at_ms))?;
        if is_news {
            self.count_in(user, server, enters);
        }
        if is_seen {
            self.topics.push(room_topic(room));
        }
        Ok(())
    }

    fn count_in(&mut self, user: &str, server: &str, enters: bool) {
        let here = self.here.entry(server.into()).or_default();
        let rooms = here.entry(user.into()).or_default();
        *rooms = if enters { *rooms + 1 } else { rooms.saturating_sub(1) };
        if *rooms == 0 {
            here.remove(user);
        }
    }

    /// The clients of a member are gone.
    fn forget(&mut self, server: &str) {
        let mut gone: Vec<(Arc<str>, Arc<str>)> = Vec::new();
        for (name, room) in self.rooms.iter() {
            let people = room.people.iter().filter(|(_, servers)| servers.contains(server));
            gone.extend(people.map(|(user, _)| (Arc::clone(name), Arc::clone(user))));
        }
        for (room, user) in gone {
            self.move_in(&room, &user, server, false, 0).expect("the room is there");
        }
    }
}

/// Estimated memory of a room or a name, apart from messages.
const ENTRY_BYTES: usize = 256;

impl State for Chat {
    type Command = Command;
    type Answer = Answer;
    type Query = Query;
    type View = Self;

    const HAS_DEADLINES: bool = true;

    fn apply(&mut self, at: Applied, command: &Command) -> Result<Answer, Refusal> {
        match command {
            Command::Serve { server, address, is_new, edition } => {
                if *is_new {
                    self.forget(server);
                }
                let until_ms = at.time_ms + SILENT_MS;
                let now = Server { address: address.clone(), until_ms, edition: *edition };
                let before = self.servers.insert(server.as_str().into(), now);
                let is_known = before.is_some() && !is_new;
                if before.is_none_or(|before| before.address != *address) {
                    self.topics.push(SERVERS_TOPIC);
                }
                self.advance(at);
                Ok(if is_known { Answer::Done } else { Answer::Forgotten })
            }
            Command::Claim { user, secret, is_return } => self.claim(at, user, *secret, *is_return),
            Command::Move { room, user, server, enters, at_ms } => {
                self.move_in(room, user, server, *enters, *at_ms).map(|()| Answer::Done)
            }
            Command::Type { room, user, begins } => {
                if self.rooms.get(&room[..]).is_some()
                    && self.with(room, |room| room.type_in(user, *begins))?
                {
                    self.topics.push(room_topic(room));
                }
                Ok(Answer::Done)
            }
            Command::Say(say) => self.say(say),
            Command::Clear { room, user } => self.clear(room, user),
        }
    }

    fn deadline(&self) -> Option<u64> {
        let servers = self.servers.values().map(|server| server.until_ms);
        servers.chain(self.names.deadline()).min()
    }

    fn tick(&mut self, at: Applied) {
        let silent = |(_, server): &(&Arc<str>, &Server)| server.until_ms <= at.time_ms;
        let gone: Vec<_> =
            self.servers.iter().filter(silent).map(|(name, _)| Arc::clone(name)).collect();
        for name in gone {
            self.servers.remove(&name);
            self.topics.push(SERVERS_TOPIC);
            self.forget(&name);
        }
        let here = &self.here;
        let is_here = |name: &str| here.values().any(|clients| clients.contains_key(name));
        for name in self.names.look(at.time_ms, is_here) {
            // The next guest of this name is somebody else.
            if let Some((_, room)) = self.rooms.remove(&format!("{PRIVATE}{name}")[..]) {
                self.bytes -= room.bytes;
            }
        }
    }

    fn touched(&mut self, topics: &mut Vec<u64>) {
        topics.append(&mut self.topics);
    }

    fn show(&self, member: &str, out: &mut View) {
        let here = self.here.get(member);
        // A long name would hide the others.
        let brief = |user: &str| match user.char_indices().nth(NAME_CHARS_SHOWN) {
            Some((end, _)) => format!("{}…", &user[..end]),
            None => user.to_owned(),
        };
        let mut names: Vec<String> =
            here.into_iter().flatten().map(|(user, _)| brief(user)).take(NAMES_SHOWN).collect();
        let others = here.map_or(0, BTreeMap::len).saturating_sub(NAMES_SHOWN);
        if others > 0 {
            names.push(format!("{others} more"));
        }
        out.set("clients", names.join(", "));
        out.set("messages", self.said);
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn query(view: &Self, query: &Query) -> Result<Answer, Refusal> {
        match query {
            Query::Since { room, after, changes, most } => {
                let mut part = match view.rooms.get(&room[..]) {
                    Some((_, room)) => room.part(*after, *most, *changes, view.manner.without),
                    None => Part::default(),
                };
                part.edition = view.manner.edition;
                let is_news =
                    !part.messages.is_empty() || part.changes != *changes || after.is_none();
                if is_news { Ok(Answer::Part(part)) } else { Err(not_yet()) }
            }
            Query::Servers { known } => {
                let servers = view.servers.values().map(|it| it.address.clone()).collect();
                if servers == *known { Err(not_yet()) } else { Ok(Answer::Servers(servers)) }
            }
            Query::Rooms => {
                let rooms = view.rooms.iter().map(|(name, room)| (Arc::clone(name), room.last));
                Ok(Answer::Rooms(rooms.collect()))
            }
        }
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        let (mut view, mut cursor) = (view.clone(), Some(0));
        while let Some(at) = cursor {
            cursor = Self::snapshot_from(&mut view, at, sink);
        }
    }

    fn restore(from: &mut Source<'_>) -> Result<Self, WireError> {
        let (mut chat, mut cursor) = (Self::default(), Some(0));
        while let Some(at) = cursor {
            cursor = Self::restore_from(&mut chat, at, from)?;
        }
        Ok(chat)
    }

    /// First the names and the members, then one room after the other, and an empty piece.
    fn snapshot_from(view: &mut Self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        let Some(at) = cursor.checked_sub(1) else {
            let head = Head {
                names: view.names.secrets.iter().cloned().collect(),
                servers: view.servers.clone(),
                said: view.said,
                edition: view.manner.edition,
                guests: view.names.guests.iter().cloned().collect(),
                look_ms: view.names.look_ms,
                ended: view.ended,
                ended_last: view.ended_last,
            };
            write(&head, sink);
            return Some(1);
        };
        let Some(((name, room), next)) = view.rooms.at(at) else {
            write_bytes(&[], sink);
            return None;
        };
        let mut kept = KeptRoom::new(name, room);
        if view.manner.without == Some(Rule::KeepLast) {
            kept.messages.pop();
        }
        if view.manner.without == Some(Rule::KeepCount) {
            kept.last = kept.last.saturating_sub(3);
        }
        write(&kept, sink);
        view.rooms.release(next);
        Some(next + 1)
    }

    fn restore_from(
        state: &mut Self,
        cursor: u64,
        from: &mut Source<'_>,
    ) -> Result<Option<u64>, WireError> {
        let malformed = |error: serde_json::Error| WireError::Malformed(error.to_string());
        let piece = from.bytes()?;
        if cursor == 0 {
            let head: Head = serde_json::from_slice(&piece).map_err(malformed)?;
            for (name, secret) in head.names {
                state.names.secrets.insert(name, secret);
            }
            for (name, seen_ms) in head.guests {
                state.names.guests.insert(name, seen_ms);
            }
            (state.servers, state.said) = (head.servers, head.said);
            (state.manner.edition, state.ended) = (head.edition, head.ended);
            (state.names.look_ms, state.ended_last) = (head.look_ms, head.ended_last);
        } else if piece.is_empty() {
            return Ok(None);
        } else {
            let kept: KeptRoom = serde_json::from_slice(&piece).map_err(malformed)?;
            let (name, room) = kept.room(state.manner);
            for (user, server) in seats(&room) {
                state.count_in(&user, &server, true);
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

/// The beginning of a snapshot. What older members did not know is missing in theirs.
#[derive(Serialize, Deserialize)]
struct Head {
    names: Vec<(Arc<str>, u64)>,
    servers: BTreeMap<Arc<str>, Server>,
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
}

fn write(value: &impl Serialize, sink: &mut dyn FnMut(&[u8])) {
    write_bytes(&serde_json::to_vec(value).expect("texts and numbers"), sink);
}

fn write_bytes(bytes: &[u8], sink: &mut dyn FnMut(&[u8])) {
    let mut piece = Vec::with_capacity(bytes.len() + 4);
    put_bytes(&mut piece, bytes);
    sink(&piece);
}
