//! Requests that must not make the chat lose or reveal a message.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::http_requests::{
    exchange_frames, exchange_frames_with_headers, send, start_single_member, wait_until_ready,
};
use crate::members::Cluster;

const ROOM: &str = "/rooms/lobby/messages";

fn messages(chat: SocketAddr) -> Vec<Value> {
    let (_, page) = send(chat, &format!("GET {ROOM}"), "").unwrap();
    page["messages"].as_array().unwrap().iter().map(|message| message["content"].clone()).collect()
}

#[test]
fn the_first_poster_cannot_erase_a_room_but_an_administrator_can() {
    let mut cluster = Cluster::for_system("chat", 1);
    let mut command = cluster.shell.command(&cluster.command_line(0, ""));
    command.env("CHAT_ADMIN_PASSWORD", "correct-horse-battery");
    cluster.start_with_command(0, command);
    let chat = cluster.addresses()[0];
    wait_until_ready(chat, "/rooms");

    let hello = r#"{"type":"hello","user":"ada","token":"hers"}"#;
    let join = r#"{"type":"join","room":"lobby"}"#;
    let post = r#"{"type":"message","data":{"room":"lobby","content":"first","clientMsgId":"1"}}"#;
    let clear = r#"{"type":"clear_history","room":"lobby"}"#;
    exchange_frames(chat, &[hello, join, post], r#""ack""#);
    for headers in ["", "Authorization: Bearer wrong-horse-battery\r\n"] {
        let heard = exchange_frames_with_headers(chat, headers, &[hello, clear], "forbidden");
        assert!(heard.contains("forbidden"), "{heard}");
        assert_eq!(send(chat, &format!("DELETE {ROOM}/1"), headers).unwrap().0, 403);
    }
    assert_eq!(messages(chat), ["first"]);

    let headers = "Authorization: Bearer correct-horse-battery\r\n";
    exchange_frames_with_headers(chat, headers, &[clear], r#""history""#);
    assert_eq!(messages(chat), [""; 0]);
    let later = json!({ "sender": "ben", "content": "second" });
    assert_eq!(send(chat, &format!("POST {ROOM} {later}"), "").unwrap().1["sequence"], 2);
}

#[test]
fn a_different_message_with_a_used_id_is_not_acknowledged() {
    let (_cluster, chat) = start_single_member("chat", "/rooms");
    let post = |content: &str| {
        let message = json!({ "sender": "ada", "content": content, "clientMsgId": "1" });
        send(chat, &format!("POST {ROOM} {message}"), "").unwrap().0
    };
    assert_eq!([post("one"), post("one"), post("two")], [200, 200, 409]);
    assert_eq!(messages(chat), ["one"]);
}

#[test]
fn a_stranger_cannot_replay_the_private_messages_of_a_shared_name() {
    let (_cluster, chat) = start_single_member("chat", "/rooms");
    let join = r#"{"type":"join","username":"ben","last_seq":0}"#;
    let private =
        |content: &str| json!({ "type": "private", "to": "ben", "content": content }).to_string();
    assert!(exchange_frames(chat, &[join, &private("earlier")], "earlier").contains("earlier"));

    // Private messages arrive in order, so a replay would precede the new one.
    let heard = exchange_frames(chat, &[join, &private("later")], "later");
    assert!(heard.contains("later") && !heard.contains("earlier"), "{heard}");
}

#[test]
fn after_a_restore_a_second_device_is_told_that_its_messages_were_replaced() {
    let (mut cluster, chat) = start_single_member("chat", "/rooms");
    let post = |content: &str| {
        let message = json!({ "sender": "ben", "content": content });
        assert_eq!(send(chat, &format!("POST {ROOM} {message}"), "").unwrap().0, 200);
        let (_, page) = send(chat, &format!("GET {ROOM}"), "").unwrap();
        page["messages"].as_array().unwrap().last().unwrap()["timestamp"].clone()
    };
    post("kept");
    cluster
        .shell
        .run(&format!("backup chat.backup --at {}", cluster.members[0].peers))
        .assert_code(0);
    let lost = post("lost");
    cluster.kill(0);
    cluster.shell.run("restore chat.backup --data restored --members n0").assert_code(0);
    cluster.start(0, "--data restored");
    wait_until_ready(chat, "/rooms");
    let replacement = post("replacement");

    let is_told = |timestamp: &Value| {
        let hello = r#"{"type":"hello","user":"ada","token":"hers"}"#;
        let mut resume = json!({ "type": "resume", "room": "lobby", "last_seq": 2 });
        resume["last_timestamp"] = timestamp.clone();
        exchange_frames(chat, &[hello, &resume.to_string()], "resumed").contains("history_replaced")
    };
    assert!(is_told(&lost), "the first device");
    assert!(!is_told(&replacement), "the first device, once it has the new message");
    assert!(is_told(&lost), "the second device");
    assert!(is_told(&Value::Null), "a device that sends no timestamp");
}
