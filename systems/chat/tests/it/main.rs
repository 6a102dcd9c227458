//! Tests of the chat's replicated state machine.

mod thresholds;

use squall_chat::service::{ChatService, ServiceMessage};
use squall_chat::{
    Chat, ChatResponse, Command, EDITION, GUEST_MS, HISTORY_BYTES_MAX, NewMessage, Query,
    ROOMS_MAX, RoomPage, SILENT_MS,
};
use squall_node::{Bytes, Refusal, binary::put_bytes};
use squall_raft::Index;
use squall_replica::{ApplyContext, Service, SnapshotSource, State};

/// A chat state machine, with a simulated log index and clock.
#[derive(Default)]
struct TestChat {
    chat: Chat,
    index: u64,
    now_ms: u64,
}

impl TestChat {
    fn apply(&mut self, command: &Command) -> Result<ChatResponse, Refusal> {
        self.index += 1;
        let at = ApplyContext { index: Index(self.index), time_ms: self.now_ms };
        self.chat.apply(at, command)
    }

    fn advance_time(&mut self, ms: u64) {
        self.now_ms += ms;
        let at = ApplyContext { index: Index(self.index), time_ms: self.now_ms };
        self.chat.tick(at);
    }

    fn read_page(&self, after: Option<u64>) -> RoomPage {
        let query = Query::Since { room: "lobby".into(), after, changes: 0, most: 2 };
        match Chat::query(&self.chat.view(), &query) {
            Ok(ChatResponse::Part(part)) => part,
            other => panic!("a part of the room: {other:?}"),
        }
    }

    /// Returns the names of all rooms.
    fn rooms(&self) -> Vec<String> {
        match Chat::query(&self.chat.view(), &Query::Rooms) {
            Ok(ChatResponse::Rooms(rooms)) => {
                rooms.iter().map(|(name, _)| name.to_string()).collect()
            }
            other => panic!("all rooms: {other:?}"),
        }
    }

    /// Returns a copy of the state, restored from a snapshot.
    fn snapshot_round_trip(&self) -> Self {
        let mut bytes = Vec::new();
        Chat::snapshot(&self.chat.view(), &mut |piece| bytes.extend_from_slice(piece));
        let chat = restore(bytes);
        assert_eq!(chat.digest(), self.chat.digest());
        Self { chat, ..*self }
    }

    fn present_users(&self) -> Vec<String> {
        self.read_page(None).people.iter().map(ToString::to_string).collect()
    }
}

fn restore(bytes: Vec<u8>) -> Chat {
    let mut bytes = Some(Bytes::from(bytes));
    Chat::restore(&mut SnapshotSource::new(&mut || bytes.take())).expect("a snapshot")
}

fn serve_command(is_new: bool) -> Command {
    let (server, address) = ("n1".into(), "first.example".into());
    Command::Serve { server, address, is_new, edition: EDITION }
}

fn enter_command(user: &str) -> Command {
    presence_command("lobby", user, true)
}

fn presence_command(room: &str, user: &str, enters: bool) -> Command {
    let (room, user, server) = (room.into(), user.into(), "n1".into());
    Command::Move { room, user, server, enters, at_ms: 0 }
}

fn claim_command(user: &str, is_return: bool) -> Command {
    Command::Claim { user: user.into(), secret: 7, is_return }
}

fn post_command(room: &str, content: &str) -> Command {
    post_command_at(room, content, 0)
}

fn post_command_at(room: &str, content: &str, at_ms: u64) -> Command {
    let (user, content, id) = ("ada".into(), content.into(), String::new());
    Command::Say(NewMessage { room: room.into(), user, content, id, at_ms })
}

#[test]
fn timed_out_member_must_resend_its_users() {
    let mut group = TestChat::default();
    assert_eq!(group.apply(&serve_command(true)), Ok(ChatResponse::Forgotten));
    assert_eq!(group.apply(&enter_command("ada")), Ok(ChatResponse::Done));
    group.advance_time(SILENT_MS - 1);
    assert_eq!(group.apply(&serve_command(false)), Ok(ChatResponse::Done));
    assert_eq!(group.present_users(), ["ada"]);
    group.advance_time(SILENT_MS);
    assert_eq!(group.present_users(), [""; 0]);
    assert_eq!(group.apply(&serve_command(false)), Ok(ChatResponse::Forgotten));
    assert_eq!(group.apply(&enter_command("ada")), Ok(ChatResponse::Done));
    assert_eq!(group.present_users(), ["ada"]);
}

#[test]
fn owner_upgrades_a_64_bit_secret_to_a_digest() {
    let mut group = TestChat::default();
    group.apply(&claim_command("ada", false)).unwrap();
    group.apply(&serve_command(true)).unwrap();
    let mut claim = |user: &str, secret| {
        group.apply(&Command::Claim { user: user.into(), secret, is_return: false }).is_ok()
    };
    assert!(!claim("ada\0other", 0) && !claim("ada\0other", 8));
    assert!(claim("ada\0own", 7));
    assert!(claim("ada\0own", 0));
    // After the upgrade, matching the weak hash is no longer enough.
    assert!(!claim("ada\0other", 7) && !claim("ada", 7));
}

#[test]
fn digests_are_enabled_only_when_all_members_support_them() {
    let mut group = TestChat::default();
    group.apply(&post_command("lobby", "hi")).unwrap();
    for (server, edition) in [("n1", 2), ("n2", 2), ("n3", EDITION)] {
        let (server, address) = (server.into(), String::new());
        let of_three = EDITION | 3 << 32;
        group.apply(&Command::Serve { server, address, is_new: true, edition: of_three }).unwrap();
        assert_eq!(group.read_page(None).edition, edition);
    }
}

#[test]
fn a_name_belongs_to_its_first_secret() {
    let mut group = TestChat::default();
    let mut claim = |user: &str, secret, is_return| {
        group.apply(&Command::Claim { user: user.into(), secret, is_return }).is_ok()
    };
    assert!(claim("ada", 7, false));
    assert!(claim("ada", 7, true));
    assert!(!claim("ada", 8, false));
    assert!(!claim("ada", 0, false), "nobody speaks in it without the secret");
    assert!(!claim("user_1", 7, true), "nobody takes the name of a guest");
    // A name that has been used without a secret cannot be registered later.
    assert!(claim("bob", 0, false));
    assert!(!claim("bob", 7, false));
    assert!(claim("bob", 0, false));
}

#[test]
fn cursor_past_the_last_message_returns_nothing() {
    let mut group = TestChat::default();
    assert_eq!(group.apply(&enter_command("ada")), Ok(ChatResponse::Done));
    for sequence in 1..=3 {
        let (user, content, id) = ("ada".into(), "hi".into(), String::new());
        let say = NewMessage { room: "lobby".into(), user, content, id, at_ms: 0 };
        assert_eq!(group.apply(&Command::Say(say)), Ok(ChatResponse::Said { sequence }));
    }
    let numbers = |after| {
        let messages = group.read_page(after).messages;
        messages.iter().map(|message| message.sequence).collect::<Vec<_>>()
    };
    assert_eq!(numbers(Some(0)), [1, 2]);
    assert_eq!(numbers(None), [2, 3]);
    assert_eq!(numbers(Some(3)), [0; 0]);
    assert_eq!(numbers(Some(u64::MAX)), [0; 0]);
}

#[test]
fn room_without_messages_is_removed_when_empty() {
    let mut group = TestChat::default();
    group.apply(&serve_command(true)).unwrap();
    for at in 0..300 {
        let room = format!("room-{at}");
        group.apply(&presence_command(&room, "ada", true)).unwrap();
        group.apply(&presence_command(&room, "ada", false)).unwrap();
    }
    assert_eq!(group.rooms(), [""; 0]);
    // The change counter keeps increasing when a room is recreated, so subscribers notice the new
    // user.
    group.apply(&enter_command("ada")).unwrap();
    let before = group.read_page(None).changes;
    group.apply(&presence_command("lobby", "ada", false)).unwrap();
    let mut group = group.snapshot_round_trip();
    group.apply(&enter_command("ben")).unwrap();
    assert!(group.read_page(None).changes > before);
    // A room with messages is kept, so that its sequence numbers continue.
    group.apply(&post_command("lobby", "hi")).unwrap();
    group.apply(&presence_command("lobby", "ben", false)).unwrap();
    assert_eq!(group.rooms(), ["lobby"]);
    // A room is also removed when its users' server dies.
    group.apply(&presence_command("garden", "ada", true)).unwrap();
    group.advance_time(SILENT_MS);
    assert_eq!(group.rooms(), ["lobby"]);
}

#[test]
fn guest_name_expires_after_a_day_away() {
    let mut group = TestChat::default();
    group.apply(&serve_command(true)).unwrap();
    for user in ["user_1", "user_2", "ada"] {
        group.apply(&claim_command(user, false)).unwrap();
    }
    group.apply(&post_command("@user_1", "a secret")).unwrap();
    group.apply(&enter_command("user_2")).unwrap();
    let mut group = group.snapshot_round_trip();
    for _ in 0..=24 {
        group.now_ms += GUEST_MS / 24;
        group.apply(&serve_command(false)).unwrap();
        group.advance_time(0);
    }
    assert!(group.apply(&claim_command("user_1", true)).is_err());
    assert!(group.apply(&claim_command("user_2", true)).is_ok());
    assert!(group.apply(&claim_command("ada", true)).is_ok());
    assert_eq!(group.rooms(), ["lobby"], "the next guest of this name hears no secrets");
}

#[test]
fn private_message_to_an_unknown_name_is_rejected() {
    let mut group = TestChat::default();
    group.apply(&serve_command(true)).unwrap();
    assert_eq!(group.apply(&post_command("@Ada Lovelace", "hi")).unwrap_err().text, "no such user");
    group.apply(&claim_command("Ada Lovelace", false)).unwrap();
    group.apply(&post_command("@Ada Lovelace", "hi")).unwrap();
}

#[test]
fn history_is_evicted_from_the_largest_room() {
    let mut group = TestChat::default();
    group.apply(&serve_command(true)).unwrap();
    group.apply(&post_command("garden", "small")).unwrap();
    let long = "x".repeat(16 << 20);
    let count = HISTORY_BYTES_MAX / long.len() as u64 + 3;
    for _ in 0..count {
        group.apply(&post_command("lobby", &long)).unwrap();
    }
    let part = group.read_page(Some(0));
    assert_eq!(part.last, count);
    assert!((4..8).contains(&part.oldest), "{}", part.oldest);
    assert_eq!(part.messages[0].sequence, part.oldest, "the cursor has lagged");
    let query = Query::Since { room: "garden".into(), after: None, changes: 0, most: 2 };
    let Ok(ChatResponse::Part(garden)) = Chat::query(&group.chat.view(), &query) else { panic!() };
    assert_eq!(garden.messages.len(), 1);
}

#[test]
fn an_administrator_clears_a_room_only_once_all_members_support_it() {
    let mut request = ServiceMessage::Command(Command::clear("lobby"));
    assert!(ChatService::adapt_to_feature_level(&mut request, 4).is_err());

    let mut group = TestChat::default();
    group.apply(&post_command("lobby", "one")).unwrap();
    for room in ["lobby", "absent"] {
        group.apply(&Command::clear(room)).unwrap();
    }
    assert_eq!(group.read_page(None).messages, []);
    assert_eq!(group.rooms(), ["lobby"]);
}

#[test]
fn a_founders_clear_in_an_old_log_still_applies() {
    let mut group = TestChat::default();
    group.apply(&serve_command(true)).unwrap();
    group.apply(&claim_command("ada", false)).unwrap();
    group.apply(&post_command("lobby", "one")).unwrap();
    group.apply(&post_command("lobby", "two")).unwrap();
    let clear = |user: &str| Command::Clear { room: "lobby".into(), user: user.into() };
    assert!(group.apply(&clear("ben")).is_err());
    let mut group = group.snapshot_round_trip();
    group.apply(&clear("ada")).unwrap();
    assert_eq!(group.read_page(None).messages, []);
    assert_eq!(
        group.apply(&post_command("lobby", "three")),
        Ok(ChatResponse::Said { sequence: 3 })
    );
    let group = group.snapshot_round_trip();
    assert_eq!(group.read_page(Some(0)).messages.len(), 1);
}

/// A snapshot from before editions were introduced: two users, one of them a guest, and an empty
/// room.
const LEGACY_SNAPSHOT: [&str; 4] = [
    r#"{"names":[["Ada  Lovelace",7],["user_1",7]],"servers":{"n1":{"address":"first.example",
        "until_ms":15000},"n2":{"address":"second.example","until_ms":15000}},"said":1}"#,
    r#"{"name":"empty","oldest":0,"last":0,"messages":[],"people":{},"typing":[],"changes":4}"#,
    r#"{"name":"lobby","oldest":1,"last":1,"messages":[{"sequence":1,"user":"user_1",
        "content":"hi","id":"1","at_ms":5}],"people":{"user_1":["n1"]},"typing":[],"changes":1}"#,
    "",
];

#[test]
fn all_members_switch_editions_at_the_same_entry() {
    let mut bytes = Vec::new();
    LEGACY_SNAPSHOT.iter().for_each(|piece| put_bytes(&mut bytes, piece.as_bytes()));
    let mut group = TestChat { chat: restore(bytes), index: 1, now_ms: 10 };
    group.apply(&claim_command("Ada  Lovelace", true)).unwrap();
    // A command from an older member lacks the newer fields.
    let old = r#"{"Serve":{"server":"n2","address":"second.example","is_new":true}}"#;
    let old: Command = serde_json::from_str(old).unwrap();
    for command in [serve_command(true), old] {
        group.apply(&command).unwrap();
        assert_eq!(group.read_page(None).edition, 0);
        assert_eq!(group.rooms(), ["empty", "lobby"]);
    }
    assert!(group.apply(&post_command("@nobody", "hi")).is_ok());
    let (server, address) = ("n2".into(), "second.example".into());
    group.apply(&Command::Serve { server, address, is_new: true, edition: EDITION }).unwrap();
    assert_eq!(group.read_page(None).edition, EDITION);
    assert_eq!(group.rooms(), ["@nobody", "lobby"]);
    assert!(group.apply(&post_command("@no one", "hi")).is_err());
    group.apply(&Command::Clear { room: "lobby".into(), user: "user_1".into() }).unwrap();
    group.advance_time(GUEST_MS + GUEST_MS / 24);
    assert!(group.apply(&claim_command("user_1", true)).is_err());
}

fn post_command_as(user: &str, id: &str) -> Command {
    let (room, content) = ("lobby".into(), format!("{user} says {id}"));
    Command::Say(NewMessage { room, user: user.into(), content, id: id.into(), at_ms: 0 })
}

#[test]
fn messages_are_deduplicated_by_sender_and_id() {
    let mut group = TestChat::default();
    group.apply(&serve_command(true)).unwrap();
    let mut said = |user: &str, id: &str| match group.apply(&post_command_as(user, id)) {
        Ok(ChatResponse::Said { sequence }) => sequence,
        other => panic!("a number: {other:?}"),
    };
    let numbers = [said("a", "b/1"), said("a/b", "1"), said("a", "b/1"), said("a/b", "1")];
    assert_eq!(numbers, [1, 2, 1, 2]);
    // Duplicates are still detected per sender after a restore from a snapshot.
    assert_eq!(
        group.snapshot_round_trip().apply(&post_command_as("a/b", "1")),
        Ok(ChatResponse::Said { sequence: 2 })
    );
}

#[test]
fn small_inactive_rooms_are_evicted_for_new_ones() {
    let mut group = TestChat::default();
    group.apply(&serve_command(true)).unwrap();
    group.apply(&claim_command("ben", false)).unwrap();
    for text in ["first", "second", "third"] {
        group.apply(&post_command("lobby", text)).unwrap();
    }
    group.apply(&post_command("@ben", "for you alone")).unwrap();
    group.apply(&post_command("r3", "gone")).unwrap();
    group.apply(&presence_command("here", "ada", true)).unwrap();
    group.apply(&post_command("here", "we are")).unwrap();
    for at in (1..).take(ROOMS_MAX) {
        assert!(group.apply(&post_command_at(&format!("room-{at}"), "mine", at)).is_ok(), "{at}");
    }
    let rooms = group.rooms();
    let is_left = |name: &str| rooms.iter().any(|room| room == name);
    assert!(rooms.len() < ROOMS_MAX && is_left("lobby") && is_left("@ben") && is_left("here"));
    // The recreated room skips sequence number 1, so a client that saw the old message notices the
    // new one.
    let again = group.apply(&post_command("r3", "again"));
    assert!(
        !is_left("r3") && matches!(again, Ok(ChatResponse::Said { sequence: 2.. })),
        "{again:?}"
    );
}

#[test]
fn after_a_restore_only_the_sequence_numbers_in_the_backup_are_trusted() {
    let limit = |chat: &TestChat, user: &str| {
        let room = format!("\0restored\0lobby\0{user}");
        match Chat::query(&chat.chat, &Query::Since { room, after: None, changes: 0, most: 0 }) {
            Ok(ChatResponse::Part(page)) => (page.oldest > 0).then_some(page.last),
            other => panic!("{other:?}"),
        }
    };
    let (room, user, id) = ("lobby".to_owned(), "ada".to_owned(), String::new());
    let say = Command::Say(NewMessage {
        room: room.clone(),
        user: user.clone(),
        content: "hello".into(),
        id,
        at_ms: 1,
    });
    let mut chat = TestChat::default();
    chat.apply(&say).unwrap();
    assert_eq!(limit(&chat, "ada"), None);
    chat.chat.on_backup_restored(ApplyContext { index: Index(2), time_ms: 0 }, 1);
    chat.apply(&say).unwrap();
    assert_eq!(limit(&chat, "ada"), Some(1));
    chat.apply(&Command::Move { room, user, server: "n1".into(), enters: true, at_ms: 2 }).ok();
    let chat = chat.snapshot_round_trip();
    assert_eq!([limit(&chat, "ada"), limit(&chat, "bob")], [Some(1); 2]);
}
