use super::{Packet, Splitter};
use crate::Outcome;
use crate::Sender::{self, Client, Server};
use crate::recorded::{bursts, decode, parse};

/// Splits a connection, whose bytes after the first burst arrive in parts of at most `part_bytes`.
fn split(bursts: &[(Sender, &[u8])], part_bytes: usize) -> Vec<Packet> {
    let mut splitter = Splitter::default();
    let mut packets = Vec::new();
    let mut count = 0;
    for (index, (sender, bytes)) in bursts.iter().enumerate() {
        for part in bytes.chunks(if index == 0 { usize::MAX } else { part_bytes }) {
            packets.extend(splitter.add(part, *sender, &mut |_| {
                count += 1;
                count
            }));
        }
    }
    packets
}

fn describe(packet: &Packet) -> String {
    let request = packet.answers.as_ref().map(|request| format!(" for {}", request.name));
    let payload = String::from_utf8_lossy(&packet.payload);
    format!("{}{}: {payload}", packet.name, request.unwrap_or_default())
}

#[test]
fn a_push_in_resp3_answers_no_command() {
    let bursts: [(Sender, &[u8]); 4] = [
        (Client, b"*5\r\n+HELLO\r\n+3\r\n+AUTH\r\n+app\r\n+hunter2\r\n"),
        (Server, b"%2\r\n+proto\r\n:3\r\n+id\r\n,1.5\r\n"),
        (Client, b"*2\r\n$3\r\nGET\r\n$1\r\nx\r\n*2\r\n$3\r\nGET\r\n$1\r\ny\r\n"),
        (Server, b">2\r\n+invalidate\r\n#t\r\n_\r\n$8\r\n{\"n\": 7}\r\n"),
    ];
    let expected = [
        "HELLO: ***",
        "reply for HELLO: id 1.5 proto 3",
        "GET: x",
        "GET: y",
        "push: invalidate true",
        "reply for GET: (nil)",
        r#"reply for GET: {"n": 7}"#,
    ];
    for part_bytes in [1, usize::MAX] {
        assert_eq!(Vec::from_iter(split(&bursts, part_bytes).iter().map(describe)), expected);
    }
}

#[test]
fn a_response_to_head_has_no_body() {
    let response = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n";
    let bursts: [(Sender, &[u8]); 5] = [
        (Client, b"HEAD /a HTTP/1.1\r\n\r\nGET /b HTTP/1.1\r\n\r\n"),
        (Server, response),
        (Server, b"HTTP/1.1 100 Continue\r\n\r\n"),
        (Server, response),
        (Server, b"ok"),
    ];
    let texts = Vec::from_iter(split(&bursts, 1).iter().map(describe));
    assert_eq!(texts[2..], ["200 for HEAD /a: ", "200 for GET /b: ok"]);
}

#[test]
fn the_queries_of_real_clients_have_the_same_results_as_their_calls() {
    let files =
        [include_str!("../postgres/recordings.jsonl"), include_str!("../mysql/recordings.jsonl")];
    for recording in files.into_iter().flat_map(parse) {
        let recorded = bursts(&recording);
        let sender = |is_request: bool| if is_request { Client } else { Server };
        let sent = recorded.iter().map(|(is_request, bytes)| (sender(*is_request), &bytes[..]));
        let packets = split(&Vec::from_iter(sent), 100);

        let text = |packet: &Packet| String::from_utf8_lossy(&packet.payload).into_owned();
        let pairs = Vec::from_iter(packets.iter().filter_map(|reply| {
            let id = reply.answers.as_ref()?.id;
            Some((text(packets.iter().find(|query| query.id == id)?), text(reply)))
        }));

        // A call shortens its texts, and omits large messages and results that were undone.
        for call in decode(&recorded, usize::MAX) {
            let response = call.response.filter(|response| response.outcome != Outcome::Error);
            let texts = call.request.text.zip(response.and_then(|response| response.text));
            if let Some(pair) =
                texts.filter(|(query, reply)| !(query.clone() + reply).contains('…'))
            {
                assert!(pairs.contains(&pair), "{pair:?}");
            }
        }
    }
}
