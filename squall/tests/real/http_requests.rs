//! Realistic HTTP and WebSocket requests to the queue and the chat.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use serde_json::{Value, json};
use squall_harness::{TIMEOUT, wait_until};

use crate::members::Cluster;

const UPGRADE_HEADERS: &str = "Connection: Upgrade\r\nUpgrade: websocket\r\n";
const KEY_HEADER: &str = "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

fn open_request(address: SocketAddr, request: &str, headers: &str) -> Option<TcpStream> {
    let mut parts = request.splitn(3, ' ');
    let (method, path, body) = (parts.next()?, parts.next()?, parts.next().unwrap_or(""));
    let mut stream = TcpStream::connect(address).ok()?;
    stream.set_read_timeout(Some(TIMEOUT)).ok()?;
    let head = format!("Host: {address}\r\nContent-Length: {}\r\n{headers}", body.len());
    stream.write_all(format!("{method} {path} HTTP/1.1\r\n{head}\r\n{body}").as_bytes()).ok()?;
    Some(stream)
}

/// Sends `METHOD PATH [BODY]` with additional header lines. Returns the status and the JSON body.
pub(crate) fn send(address: SocketAddr, request: &str, headers: &str) -> Option<(u16, Value)> {
    let mut response = String::new();
    let mut stream = open_request(address, request, &format!("{headers}Connection: close\r\n"))?;
    stream.read_to_string(&mut response).ok()?;
    let body = serde_json::from_str(response.split_once("\r\n\r\n")?.1).unwrap_or_default();
    Some((response.get(9..12)?.parse().ok()?, body))
}

/// Waits until a member serves this path.
#[track_caller]
pub(crate) fn wait_until_ready(address: SocketAddr, path: &str) {
    let status = || send(address, &format!("GET {path}"), "").map(|(status, _)| status);
    wait_until(path, || matches!(status(), Some(200 | 404)));
}

/// Sends text frames, and returns everything received until `last` appears or the connection
/// closes.
pub(crate) fn exchange_frames(address: SocketAddr, frames: &[&str], last: &str) -> String {
    exchange_frames_with_headers(address, "", frames, last)
}

/// Like [`exchange_frames`], with additional header lines in the handshake.
pub(crate) fn exchange_frames_with_headers(
    address: SocketAddr,
    headers: &str,
    frames: &[&str],
    last: &str,
) -> String {
    let headers = format!("{headers}{UPGRADE_HEADERS}{KEY_HEADER}Sec-WebSocket-Version: 13\r\n");
    let mut stream = open_request(address, "GET /ws", &headers).unwrap();
    let mut heard = String::new();
    let mut hear = |stream: &mut TcpStream, text: &str| {
        let mut buffer = vec![0; 65_536];
        while let Some(Ok(count @ 1..)) = (!heard.contains(text)).then(|| stream.read(&mut buffer))
        {
            heard += &String::from_utf8_lossy(&buffer[..count]);
        }
    };
    hear(&mut stream, "\r\n\r\n");
    for frame in frames {
        // The mask is zero, so the payload is sent unchanged.
        let length = u16::try_from(frame.len()).unwrap().to_be_bytes();
        let short = [0x80 | length[1]];
        let length = if frame.len() < 126 { &short[..] } else { &[0xfe, length[0], length[1]] };
        stream.write_all(&[&[0x81], length, &[0; 4], frame.as_bytes()].concat()).ok();
    }
    hear(&mut stream, last);
    heard
}

pub(crate) fn start_single_member(system: &'static str, probe: &str) -> (Cluster, SocketAddr) {
    let mut cluster = Cluster::for_system(system, 1);
    cluster.start(0, "");
    let address = cluster.addresses()[0];
    wait_until_ready(address, probe);
    (cluster, address)
}

#[test]
fn an_idempotency_key_covers_every_option_of_its_task() {
    let (_cluster, queue) = start_single_member("queue", "/stats");
    let add = |options: &str| {
        let request = format!(r#"POST /task {{"type":"a","payload":1,{options}}}"#);
        send(queue, &request, "Idempotency-Key: k\r\n").unwrap()
    };
    assert_eq!(add(r#""executeAt":4000000000000"#).0, 202);
    assert_eq!(add(r#""execute_at":4000000000000,"priority":"normal""#).1["duplicate"], true);
    assert_eq!(add(r#""executeAt":4000000000001"#).0, 409);
    assert_eq!(add(r#""executeAt":4000000000000,"priority":"high""#).0, 409);
    assert_eq!(add(r#""executeAt":4000000000000,"maxRetries":9"#).0, 409);
    assert_eq!(send(queue, "GET /task/task-1", "").unwrap().1["payload"], 1);
}

#[test]
fn field_aliases_work_and_unknown_fields_cause_warnings() {
    let (_cluster, queue) = start_single_member("queue", "/stats");
    let ask = |request: &str| send(queue, request, "").unwrap();
    let later = ask(r#"POST /task {"type":"a","payload":1,"execute_at":4e12,"colour":"red"}"#).1;
    assert!(later["warnings"][0].as_str().unwrap().contains("colour"), "{later}");
    let now = ask("POST /task \u{feff}{\"type\":\"b\",\"payload\":2}").1;
    assert_eq!(now.get("warnings"), None);
    assert_eq!(ask(r#"POST /dequeue {"type":"a"}"#).0, 204);
    assert_eq!(ask("HEAD /dequeue").0, 405);
    let taken = ask(r#"POST /dequeue {"worker_id":"w","type":"b"}"#).1;
    let token = taken["lease"]["token"].as_u64().unwrap();
    assert_eq!(ask(&format!("POST /complete/task-2 {}", json!({ "token": token + 1 }))).0, 409);
    assert_eq!(ask(&format!("POST /complete/task-2 {}", json!({ "token": token }))).0, 200);
    assert_eq!([ask("DELETE /task/task-1").0, ask("GET /task/task-1").0], [200, 404]);
}

#[test]
fn a_bad_websocket_handshake_is_refused() {
    let (_cluster, chat) = start_single_member("chat", "/rooms");
    let status = |headers: &str| {
        let mut line = [0; 12];
        let mut stream =
            open_request(chat, "GET /ws", &format!("{UPGRADE_HEADERS}{headers}")).unwrap();
        stream.read_exact(&mut line).unwrap();
        String::from_utf8_lossy(&line[9..]).into_owned()
    };
    assert_eq!(status(&format!("{KEY_HEADER}Sec-WebSocket-Version: 13\r\n")), "101");
    assert_eq!(status(&format!("{KEY_HEADER}Sec-WebSocket-Version: 8\r\n")), "426");
    assert_eq!(status("Sec-WebSocket-Version: 13\r\n"), "400");
}

#[test]
fn a_chat_token_is_stored_as_its_sha_256() {
    let (cluster, address) = start_single_member("chat", "/rooms");
    let hello = |token: &str, last| {
        let frame = json!({ "type": "hello", "user": "ada", "token": token }).to_string();
        exchange_frames(address, &[&frame], last).contains(last)
    };
    assert!(hello("abc", r#""token":"abc""#));
    assert!(hello("abd", r#""auth""#));
    let files = fs::read_dir(cluster.shell.path("chat/n0")).unwrap();
    let stored: Vec<_> = files.flat_map(|file| fs::read(file.unwrap().path()).unwrap()).collect();
    // The test vector from FIPS 180-2.
    let digest = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    assert!(String::from_utf8_lossy(&stored).contains(digest));
}
