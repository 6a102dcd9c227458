//! The JSON messages between clients and servers. There are three dialects, ranging from a
//! single-room chat to the full protocol. The server responds to each client in that client's
//! dialect.

use std::sync::{Arc, OnceLock};

use axum::extract::ws::Utf8Bytes;
use serde_json::{Value, json};
use unicode_normalization::UnicodeNormalization;

pub(super) use crate::names::{GUEST_PREFIX, PRIVATE_PREFIX};
use crate::{Message, PEOPLE_MAX, RoomPage};

/// A client's protocol dialect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Dialect {
    /// One room; a message has `username` and `content`.
    SingleRoom,
    /// `subscribe` and `publish`.
    PubSub,
    /// The full protocol, in which each message's payload is in `data`.
    #[default]
    Full,
}

/// The room that single-room clients use.
pub(super) const LOBBY: &str = "lobby";
/// The name given to single-room clients that post before identifying themselves. Anyone may use
/// it.
pub(super) const ANONYMOUS: &str = "Anonymous";
const NAME_CHARS_MAX: usize = 32;
const ROOM_BYTES_MAX: usize = 64;
/// Maximum length of a message, in characters.
const CONTENT_CHARS_MAX: usize = 4_000;
const ID_BYTES_MAX: usize = 128;
/// Maximum total size of the messages in one frame, in bytes. Many clients accept at most 1 MiB.
const HISTORY_BYTES_MAX: usize = 512 << 10;
/// Upper bound on the size of an encoded message, excluding its content and id.
const MESSAGE_OVERHEAD_BYTES: usize = 500;

/// The last message of a room that a client has received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LastSeen {
    pub(super) sequence: u64,
    /// Tells the message from one that had the same number before a restore.
    pub(super) timestamp: Option<u64>,
}

/// A client request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    /// Claims a name, with the token that proves ownership.
    Hello {
        user: String,
        token: String,
        /// The last private message that the client received.
        last: Option<LastSeen>,
    },
    Join {
        room: String,
    },
    Leave {
        room: String,
    },
    Post {
        room: String,
        content: String,
        id: String,
    },
    Typing {
        room: String,
        begins: bool,
    },
    /// Requests the messages after `since`.
    History {
        room: String,
        since: Option<u64>,
    },
    /// Resumes a subscription after message `last`.
    Resume {
        room: String,
        last: LastSeen,
    },
    /// Requests the users present in a room.
    ListUsers {
        room: String,
    },
    /// Clears a room's history.
    Clear {
        room: String,
    },
    /// Checks that this member can reach the group.
    Ping,
    /// A message that needs no response.
    Ignore,
}

/// Parses a client message into requests.
///
/// # Errors
/// Returns a description of the problem if the message is invalid.
pub(super) fn parse_requests(
    text: &str,
    dialect: &mut Dialect,
) -> Result<Vec<Request>, &'static str> {
    let value: Value = serde_json::from_str(text).map_err(|_| "Invalid message format")?;
    let data = value.get("data").filter(|data| data.is_object()).unwrap_or(&value);
    let text = |name: &str| data[name].as_str().unwrap_or_default().to_owned();
    let number = |name: &str| match &data[name] {
        Value::Null => Ok(None),
        value => value
            .as_u64()
            .map(Some)
            .ok_or("since, last_seq and last_timestamp must be numbers, such as 17"),
    };
    let kind = value["type"].as_str().unwrap_or_default();
    if ["subscribe", "unsubscribe", "publish", "get_history"].contains(&kind) {
        *dialect = Dialect::PubSub;
    } else if value.get("username").is_some() || *dialect == Dialect::SingleRoom {
        // A client that names a room supports multiple rooms.
        *dialect = if text("room").is_empty() { Dialect::SingleRoom } else { Dialect::Full };
    }
    let room = || match (*dialect, text("room")) {
        (Dialect::SingleRoom, _) => Ok(LOBBY.to_owned()),
        (_, room) => check_room(&room).map(|()| room),
    };
    let timestamp = number("last_timestamp")?;
    let last = number("last_seq")?.map(|sequence| LastSeen { sequence, timestamp });
    let hello = |name: &str| {
        let (user, token) = (normalize_nfc(&text(name)), text("token"));
        (!user.is_empty()).then_some(Request::Hello { user, token, last })
    };
    let post = |room: String| {
        let content = text("content");
        check_content(&content)?;
        if !(data["clientMsgId"].is_string() || data["clientMsgId"].is_null()) {
            return Err("clientMsgId must be a string, such as \"17\"");
        }
        let id = text("clientMsgId");
        check_id(&id)?;
        Ok(Request::Post { room, content, id })
    };
    Ok(match kind {
        "hello" => vec![hello("user").ok_or("Missing required field: user")?],
        "join" | "subscribe" => {
            let hello = hello("username").or_else(|| hello("userId"));
            hello.into_iter().chain([Request::Join { room: room()? }]).collect()
        }
        "leave" | "unsubscribe" => vec![Request::Leave { room: room()? }],
        "message" => vec![post(room()?)?],
        "publish" => hello("sender").into_iter().chain([post(room()?)?]).collect(),
        "private" => {
            let to = normalize_nfc(&text("to"));
            vec![post(format!("{PRIVATE_PREFIX}{}", validate_recipient(&to)?))?]
        }
        "history" | "get_history" => {
            vec![Request::History { room: room()?, since: number("since")? }]
        }
        "resume" => {
            let last = last.ok_or("Missing required field: last_seq")?;
            vec![Request::Resume { room: room()?, last }]
        }
        "clear_history" => vec![Request::Clear { room: room()? }],
        "presence" => vec![Request::ListUsers { room: room()? }],
        "typing" => {
            vec![Request::Typing {
                room: room()?,
                begins: data["isTyping"].as_bool().unwrap_or(true),
            }]
        }
        "ping" => vec![Request::Ping],
        "ack" | "heartbeat" | "pong" => vec![Request::Ignore],
        _ => return Err("Invalid message format"),
    })
}

/// Normalizes a name to NFC, since some systems encode `é` as two characters.
pub(super) fn normalize_nfc(name: &str) -> String {
    name.trim().nfc().collect()
}

/// Extracts the id from an invalid message.
pub(super) fn extract_id(text: &str) -> String {
    let value: Value = serde_json::from_str(text).unwrap_or_default();
    let id = value["data"]["clientMsgId"].as_str().or(value["clientMsgId"].as_str());
    id.unwrap_or_default().to_owned()
}

/// Validates a room name.
pub(super) fn check_room(name: &str) -> Result<(), &'static str> {
    let is_valid = |b: u8| b.is_ascii_alphanumeric() || b"._-".contains(&b);
    let is_short = (1..=ROOM_BYTES_MAX).contains(&name.len());
    let is_room = is_short && !name.starts_with('.') && name.bytes().all(is_valid);
    if is_room { Ok(()) } else { Err("Invalid room name") }
}

/// Validates the content of a message.
pub(super) fn check_content(content: &str) -> Result<(), &'static str> {
    let is_valid = !content.is_empty() && content.chars().count() <= CONTENT_CHARS_MAX;
    if is_valid { Ok(()) } else { Err("A message must have 1 to 4,000 characters") }
}

/// Validates a message id.
pub(super) fn check_id(id: &str) -> Result<(), &'static str> {
    if id.len() <= ID_BYTES_MAX { Ok(()) } else { Err("clientMsgId must be at most 128 bytes") }
}

/// Validates a requested name. `is_owned` is set if the client wants exclusive use of it.
pub(super) fn validate_name(name: &str, is_owned: bool) -> Result<&str, &'static str> {
    let name = name.trim();
    let is_blank = |c: char| c.is_control() || c.is_whitespace() || is_invisible(c);
    let is_valid = |c: char| c == ' ' || !is_blank(c) && c != PRIVATE_PREFIX;
    if validate_recipient(name).is_err() || name.contains("  ") || !name.chars().all(is_valid) {
        return Err(
            "A name must have 1 to 32 visible characters, with no @ and no repeated spaces",
        );
    }
    let is_reserved =
        name.eq_ignore_ascii_case("system") || is_owned && name.eq_ignore_ascii_case(ANONYMOUS);
    if is_reserved { Err("This name is reserved") } else { Ok(name) }
}

/// Validates a recipient's name. Only the length is checked, because the name may predate the
/// naming rules.
fn validate_recipient(name: &str) -> Result<&str, &'static str> {
    let name = name.trim();
    let is_valid = (1..=NAME_CHARS_MAX).contains(&name.chars().count());
    if is_valid { Ok(name) } else { Err("The recipient's name must have 1 to 32 characters") }
}

/// Returns whether a character is invisible or only affects layout, so that it could make two names
/// look alike. Unicode classifies most of these as `Default_Ignorable_Code_Point`.
const fn is_invisible(c: char) -> bool {
    matches!(c,
        '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}'..='\u{1160}' | '\u{17b4}'..='\u{17b5}'
        | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{206f}' | '\u{2800}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}'
        | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}' | '\u{1d173}'..='\u{1d17a}'
        | '\u{e0000}'..='\u{e0fff}')
}

/// A message, encoded at most once per dialect.
pub(super) struct Frame {
    room: Arc<str>,
    pub(super) message: Arc<Message>,
    texts: [OnceLock<Utf8Bytes>; 3],
}

impl Frame {
    pub(super) fn new(room: &Arc<str>, message: Arc<Message>) -> Self {
        Self { room: Arc::clone(room), message, texts: Default::default() }
    }

    pub(super) fn text(&self, dialect: Dialect) -> Utf8Bytes {
        let write = || message_to_json(&self.room, &self.message, dialect).to_string().into();
        self.texts[dialect as usize].get_or_init(write).clone()
    }
}

fn message_to_json(room: &str, message: &Message, dialect: Dialect) -> Value {
    let Message { sequence, user, content, id, at_ms } = message;
    let whole = || {
        let mut whole = json!({
            "id": format!("{room}:{sequence}"), "room": room, "content": content,
            "sequence": sequence, "timestamp": at_ms,
        });
        if content.is_empty() {
            whole["deleted"] = true.into();
        }
        whole
    };
    match dialect {
        Dialect::SingleRoom if room.starts_with(PRIVATE_PREFIX) => json!({
            "type": "private", "from": user, "to": room.trim_start_matches(PRIVATE_PREFIX),
            "content": content, "timestamp": at_ms,
        }),
        Dialect::SingleRoom => json!({
            "type": "message", "username": user, "content": content, "timestamp": at_ms,
        }),
        Dialect::PubSub => {
            let mut object = whole();
            (object["type"], object["sender"]) = ("message".into(), (**user).into());
            object
        }
        Dialect::Full if room.starts_with(PRIVATE_PREFIX) => json!({ "type": "private", "data": {
            "from": user, "content": content, "sequence": sequence, "timestamp": at_ms,
        }}),
        Dialect::Full => {
            let mut data = whole();
            data["user"] = (**user).into();
            if !id.is_empty() {
                data["clientMsgId"] = id.as_str().into();
            }
            json!({ "type": "message", "data": data })
        }
    }
}

/// Returns the longest prefix of `messages` that fits in a frame, or the longest suffix if
/// `are_last` is set.
pub(super) fn truncate_to_frame(messages: &[Arc<Message>], are_last: bool) -> &[Arc<Message>] {
    let written = |text: &str| {
        let byte = |byte| match byte {
            0..=0x1f => r"\u0000".len(),
            b'"' | b'\\' => 2,
            _ => 1,
        };
        text.bytes().map(byte).sum::<usize>()
    };
    let mut left = HISTORY_BYTES_MAX;
    let mut fits = |message: &&Arc<Message>| {
        let bytes = MESSAGE_OVERHEAD_BYTES + written(&message.content) + written(&message.id);
        left.checked_sub(bytes).is_some_and(|rest| {
            left = rest;
            true
        })
    };
    if are_last {
        let count = messages.iter().rev().take_while(&mut fits).count();
        &messages[messages.len() - count..]
    } else {
        &messages[..messages.iter().take_while(&mut fits).count()]
    }
}

/// Builds the response to a history request.
pub(super) fn history_frame(room: &str, messages: &[Arc<Message>], dialect: Dialect) -> Value {
    let messages = messages.iter().map(|it| {
        let object = message_to_json(room, it, dialect);
        if dialect == Dialect::Full { object["data"].clone() } else { object }
    });
    let messages: Vec<_> = messages.collect();
    match dialect {
        Dialect::Full => {
            json!({ "type": "history", "data": { "room": room, "messages": messages } })
        }
        _ => json!({ "type": "history", "room": room, "messages": messages }),
    }
}

/// Maximum number of users in a room for which unsolicited presence updates list every name.
const FULL_PRESENCE_MAX: usize = 50;
/// Number of names listed for a larger room. It is small because a connection retains a buffer as
/// large as its longest message.
const LARGE_ROOM_NAMES: usize = 10;

/// Builds a presence frame. `seen_ms` holds the last-seen time of each name, as in [`RoomPage`].
fn presence_frame(room: &str, names: &[Arc<str>], seen_ms: &[u64], count: u64) -> Utf8Bytes {
    let user = |(user, seen_ms): (&Arc<str>, &u64)| {
        let mut entry = json!({ "user": user, "status": "online" });
        if *seen_ms > 0 {
            entry["lastSeen"] = (*seen_ms).into();
        }
        entry
    };
    let users: Vec<_> = names.iter().zip(seen_ms).map(user).collect();
    let data = json!({ "room": room, "users": users, "count": count });
    json!({ "type": "presence", "data": data }).to_string().into()
}

/// Builds the response to an explicit presence request.
pub(super) fn user_list_frame(room: &str, part: &RoomPage) -> Utf8Bytes {
    presence_frame(room, &part.people, &part.seen_ms, part.people_count)
}

fn presence_notice(room: &str, user: &str, is_there: bool, now_ms: u64) -> Utf8Bytes {
    let event = if is_there { "joined" } else { "left" };
    let data = json!({ "room": room, "user": user, "event": event, "timestamp": now_ms });
    json!({ "type": "notice", "data": data }).to_string().into()
}

/// Returns the names that were added or removed, each with whether it is now present. Both lists
/// must be sorted.
fn diff_names<'a>(
    before: &'a [Arc<str>],
    now: &'a [Arc<str>],
) -> impl Iterator<Item = (&'a Arc<str>, bool)> {
    let new = names_not_in(now, before).map(|user| (user, true));
    let gone = names_not_in(before, now).map(|user| (user, false));
    new.chain(gone)
}

fn names_not_in<'a>(
    names: &'a [Arc<str>],
    others: &[Arc<str>],
) -> impl Iterator<Item = &'a Arc<str>> {
    names.iter().filter(|name| others.binary_search(name).is_err())
}

/// The users in a room, as reported to clients.
#[derive(Clone, Default)]
pub(super) struct PresenceList {
    /// At most [`PEOPLE_MAX`] names.
    pub(super) names: Arc<[Arc<str>]>,
    pub(super) count: u64,
    typing: Arc<[Arc<str>]>,
    /// Presence version, incremented on every change.
    pub(super) version: u64,
    /// The encoded presence frame for clients of the third dialect.
    text: Utf8Bytes,
}

impl PresenceList {
    pub(super) fn from_page(room: &str, part: RoomPage) -> Self {
        let RoomPage { people: names, people_count: count, typing, changes: version, .. } = part;
        let limit =
            if count > FULL_PRESENCE_MAX as u64 { LARGE_ROOM_NAMES } else { FULL_PRESENCE_MAX };
        let text = presence_frame(room, &names[..names.len().min(limit)], &part.seen_ms, count);
        Self { names: names.into(), count, typing: typing.into(), version, text }
    }

    /// Returns the frames that bring a client up to date from the presence list `before`.
    pub(super) fn update_frames(
        &self,
        room: &str,
        before: &Self,
        now_ms: u64,
        dialect: Dialect,
    ) -> Vec<Utf8Bytes> {
        if dialect == Dialect::Full {
            let is_same =
                before.version > 0 && (&self.names, self.count) == (&before.names, before.count);
            let presence = if is_same { None } else { Some(self.text.clone()) };
            let typing = diff_names(&before.typing, &self.typing).map(|(user, is_typing)| {
                let data = json!({ "room": room, "user": user, "isTyping": is_typing });
                json!({ "type": "typing", "data": data }).to_string().into()
            });
            // A client that has just joined needs only the list. In a large room, comparing the
            // names takes longer than sending them.
            let is_few = self.count.max(before.count) <= FULL_PRESENCE_MAX as u64;
            let moves =
                (is_few && before.version > 0).then(|| diff_names(&before.names, &self.names));
            let notices = moves.into_iter().flatten();
            let notices =
                notices.map(|(user, is_there)| presence_notice(room, user, is_there, now_ms));
            return presence.into_iter().chain(notices).chain(typing).collect();
        }
        if self.count.max(before.count) > PEOPLE_MAX as u64 {
            // The list is incomplete, and no one reads join and leave notices in a room this large.
            return Vec::new();
        }
        let to_frame = |(user, is_there): (&Arc<str>, bool)| {
            if dialect == Dialect::PubSub {
                let action = if is_there { "join" } else { "leave" };
                return json!({
                    "type": "presence", "room": room, "userId": user, "action": action,
                    "timestamp": now_ms,
                });
            }
            let what = if is_there { "joined" } else { "left" };
            system_notice(&format!("{user} has {what} the chat"), now_ms)
        };
        let news = diff_names(&before.names, &self.names);
        news.map(|news| to_frame(news).to_string().into()).collect()
    }
}

/// Builds a system notice for clients that understand only chat messages.
pub(super) fn system_notice(text: &str, now_ms: u64) -> Value {
    json!({ "type": "message", "username": "System", "content": text, "timestamp": now_ms })
}

/// Builds the prompt that asks a silent new client for its name. Single-room clients wait for this
/// prompt; `data` is included for the other dialects.
pub(super) fn name_prompt(now_ms: u64) -> Value {
    let text = r#"Who are you? Say {"type":"join","username":"…"}"#;
    let mut prompt = system_notice(text, now_ms);
    prompt["data"] = json!({
        "room": LOBBY, "user": "system", "content": text, "sequence": 0, "timestamp": now_ms,
    });
    prompt
}

/// Builds an error frame. `id` identifies the offending message, if it has an id. The top-level
/// `error` field is for clients whose dialect is not yet known.
pub(super) fn error_frame(text: &str, code: &str, id: &str, dialect: Dialect) -> Value {
    if dialect != Dialect::Full {
        return json!({ "error": text });
    }
    let mut data = json!({ "message": text, "code": code });
    if !id.is_empty() {
        data["clientMsgId"] = id.into();
    }
    json!({ "type": "error", "error": text, "data": data })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_looks_like_no_other() {
        for fit in ["ada", " ada\n", "Zoë", "李", "user_2a8172c8", "<b>", "Ada Lovelace"] {
            assert_eq!(validate_name(fit, true), Ok(fit.trim()));
        }
        for unfit in ["", " ", "a  b", "a\u{a0}b", "ada\u{200b}", "\u{202e}ada", "@ada", "System"] {
            assert!(validate_name(unfit, false).is_err(), "{unfit:?}");
        }
        assert!(validate_name(&"é".repeat(32), true).is_ok());
        assert!(validate_name(&"é".repeat(33), true).is_err());
        assert!(validate_name(ANONYMOUS, false).is_ok() && validate_name(ANONYMOUS, true).is_err());
    }

    #[test]
    fn a_room_that_is_named_is_meant() {
        let room = |text: &str, dialect: &mut Dialect| match parse_requests(text, dialect)
            .unwrap()
            .pop()
        {
            Some(Request::Post { room, .. }) => room,
            other => panic!("expected a message, got {other:?}"),
        };
        let simple = r#"{"type":"message","username":"ada","content":"hi"}"#;
        let named = r#"{"type":"message","username":"ada","room":"dev","content":"hi"}"#;
        let whole = r#"{"type":"message","username":"ada","data":{"room":"dev","content":"hi"}}"#;
        let mut dialect = Dialect::default();
        assert_eq!((&*room(simple, &mut dialect), dialect), (LOBBY, Dialect::SingleRoom));
        assert_eq!((&*room(named, &mut dialect), dialect), ("dev", Dialect::Full));
        assert_eq!((&*room(simple, &mut dialect), dialect), (LOBBY, Dialect::SingleRoom));
        assert_eq!((&*room(whole, &mut dialect), dialect), ("dev", Dialect::Full));
    }

    #[test]
    fn a_history_fits_into_a_frame() {
        let message = |sequence| {
            let (user, content) = ("ada".into(), "\u{1}\"李".repeat(CONTENT_CHARS_MAX / 3));
            Arc::new(Message { sequence, user, content, id: "1".into(), at_ms: u64::MAX })
        };
        let messages: Vec<_> = (1..=50).map(message).collect();
        let (first, last) =
            (truncate_to_frame(&messages, false), truncate_to_frame(&messages, true));
        assert_eq!((first[0].sequence, last[last.len() - 1].sequence), (1, 50));
        let written = history_frame("r", last, Dialect::Full).to_string().len();
        assert!((HISTORY_BYTES_MAX / 10 * 9..HISTORY_BYTES_MAX).contains(&written), "{written}");
        assert_eq!(truncate_to_frame(&messages[..3], true).len(), 3);
    }

    #[test]
    fn a_name_has_one_form() {
        assert_eq!(normalize_nfc(" Jose\u{301} "), "Jos\u{e9}");
    }
}
