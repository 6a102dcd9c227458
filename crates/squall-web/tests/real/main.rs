//! Tests of a member's web server, including with misbehaving clients.

#![allow(clippy::unwrap_used, reason = "a test ends where something is not as it set it up")]
#![allow(clippy::disallowed_methods, reason = "a test waits, but not for ever")]

use std::fs;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::{Path, State};
use axum::routing::get;
use serde_json::{Value, json};
use squall_raft_kv::message::{Command, Redis};
use squall_raft_kv::node::node;
use squall_tcp::{Member, MemberHandle, Options, Peer};
use squall_web::{AccessControl, Error, Json, Limits, ServerHandle, start_api};

const TIMEOUT: Duration = Duration::from_secs(30);

type Node = MemberHandle<Command>;

async fn read(State(node): State<Node>, Path(key): Path<String>) -> Result<String, Error> {
    match node.request(Command::Get(key.into_bytes())).await? {
        Command::Value(Some(value)) => Ok(String::from_utf8_lossy(&value).into_owned()),
        _ => Err(Error::not_found()),
    }
}

async fn write(
    State(node): State<Node>,
    Path(key): Path<String>,
    Json(value): Json<Value>,
) -> Result<(), Error> {
    let value = value.to_string().into_bytes();
    node.request(Command::Set { key: key.into_bytes(), value, only_if: None }).await?;
    Ok(())
}

/// A single-member group with a web server.
struct Service {
    dir: PathBuf,
    stop: Arc<AtomicBool>,
    member: Option<JoinHandle<()>>,
    web: Option<ServerHandle>,
    node: Node,
}

fn local_address(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

impl Service {
    fn start() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory").keep();
        let peer = Peer { name: "n1".to_owned(), address: local_address(0).to_string() };
        let options = Options {
            members: vec![peer],
            me: 0,
            clients: local_address(0),
            data: dir.clone(),
            recovers: false,
            trace: None,
            fail_sync: None,
            remark: |_| {},
        };
        let member = Member::open(options, node, Redis).unwrap();
        let (node, stop) = (member.requests(), Arc::new(AtomicBool::new(false)));
        let has_stopped = Arc::clone(&stop);
        let member = thread::spawn(move || member.run(&has_stopped).unwrap());
        let listener = TcpListener::bind(local_address(0)).unwrap();
        let routes = Router::new().route("/key/{key}", get(read).put(write));
        let (routes, limits) = (routes.with_state(node.clone()), Limits::default());
        let web = start_api(listener, routes, limits, AccessControl::default()).unwrap();
        let service = Self { dir, stop, member: Some(member), web: Some(web), node };
        service.wait_for_status("PUT /key/first", "1", 200);
        service
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.web.as_ref().unwrap().address()).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream
    }

    /// Sends `bytes`, and reads until the server closes the connection.
    fn send_raw(&self, bytes: &[u8]) -> String {
        let mut stream = self.connect();
        // The write may fail if the server rejects the request early and closes the connection.
        stream.write_all(bytes).ok();
        let mut answer = Vec::new();
        match stream.read_to_end(&mut answer) {
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::ConnectionReset => {}
            Err(error) => panic!("{error}"),
        }
        String::from_utf8(answer).unwrap()
    }

    /// Sends a request, and returns the status and body of the response.
    fn request(&self, what: &str, headers: &str, body: &str) -> (u16, String) {
        let address = self.web.as_ref().unwrap().address();
        let host =
            if headers.contains("Host:") { String::new() } else { format!("Host: {address}\r\n") };
        let head = format!("{what} HTTP/1.1\r\n{host}Connection: close\r\n{headers}");
        parse_response(
            &self
                .send_raw(format!("{head}Content-Length: {}\r\n\r\n{body}", body.len()).as_bytes()),
        )
    }

    fn wait_for_status(&self, what: &str, body: &str, status: u16) {
        let begun = Instant::now();
        while self.request(what, "", body).0 != status {
            assert!(begun.elapsed() < TIMEOUT, "{what} does not get {status}");
            thread::sleep(Duration::from_millis(5));
        }
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        self.request("GET /key/first", "", "");
        self.member.take().unwrap().join().unwrap();
        self.web = None;
        fs::remove_dir_all(&self.dir).unwrap();
    }
}

fn parse_response(answer: &str) -> (u16, String) {
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((answer, ""));
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    (status.unwrap_or(0), body.to_owned())
}

fn error_body(text: &str) -> String {
    json!({ "error": text }).to_string()
}

#[test]
fn value_written_over_http_can_be_read() {
    let service = Service::start();
    assert_eq!(service.request("PUT /key/x", "", "{\"a\":7}").0, 200);
    assert_eq!(service.request("GET /key/x", "", ""), (200, "{\"a\":7}".to_owned()));
}

#[test]
fn invalid_requests_get_json_errors() {
    let service = Service::start();
    let own = service.web.as_ref().unwrap().address();
    let long = "1".repeat((1 << 20) + 1);
    for (what, headers, body, status, text) in [
        ("GET /nothing", "", "", 404, "Not found"),
        ("GET /key/nobody", "", "", 404, "Not found"),
        ("DELETE /key/x", "", "", 405, "Method DELETE is not allowed here"),
        ("PUT /key/x", "", "{\"a\":", 400, "Invalid JSON"),
        ("PUT /key/x", "", &long, 413, "Body too large"),
        (
            "PUT /key/x",
            "Origin: http://example.org\r\n",
            "1",
            403,
            "Cross-origin requests are not allowed",
        ),
        (
            "GET /key/x",
            "Host: example.org\r\n",
            "",
            421,
            "Use this server's IP address, such as 127.0.0.1; behind a reverse proxy, start \
             it with --announce HOST:PORT",
        ),
    ] {
        assert_eq!(service.request(what, headers, body), (status, error_body(text)), "{what}");
    }
    let of_us = format!("Origin: http://{own}\r\n");
    assert_eq!(service.request("PUT /key/x", &of_us, "1").0, 200);
}

#[test]
fn truncated_request_writes_nothing() {
    let service = Service::start();
    let half = b"PUT /key/half HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9\r\n\r\n12345";
    let mut stream = service.connect();
    stream.write_all(half).unwrap();
    drop(stream);
    assert!(service.send_raw(b"\x16\x03\x01 not HTTP\r\n\r\n").starts_with("HTTP/1.1 400"));
    assert_eq!(service.request("GET /key/half", "", "").0, 404);
}

#[test]
fn an_error_announces_a_close_only_if_the_body_is_unread() {
    let service = Service::start();
    for (what, rest, status, closes) in [
        ("PUT /nothing", "Content-Length: 9\r\n\r\n123", 404, true),
        ("PUT /nothing", "Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n", 404, true),
        ("GET /nothing", "\r\n", 404, false),
        ("PUT /key/x", "Content-Length: 1\r\n\r\n{", 400, false),
        ("PUT /key/x", "Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n0\r\n\r\n", 400, false),
    ] {
        let mut stream = service.connect();
        let request = format!("{what} HTTP/1.1\r\nHost: 127.0.0.1\r\n{rest}");
        stream.write_all(request.as_bytes()).unwrap();

        let lines = BufReader::new(&stream).lines().map(Result::unwrap);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        assert_eq!(parse_response(&head[0]).0, status, "{request}");
        assert_eq!(head.iter().any(|line| line == "connection: close"), closes, "{request}");
    }
}

/// Simulates connections that close while their requests are pending. Their client names are
/// reused, and no response may reach the wrong client.
#[test]
fn concurrent_requests_are_unaffected_by_cancellations() {
    let service = Service::start();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(async {
        for round in 0..20_u8 {
            let ask = |at: u8| {
                let node = service.node.clone();
                let (key, value) = (vec![b'k', at], vec![round, at]);
                tokio::spawn(async move {
                    let set =
                        Command::Set { key: key.clone(), value: value.clone(), only_if: None };
                    node.request(set).await.unwrap();
                    let read = node.request(Command::Get(key)).await.unwrap();
                    assert_eq!(read, Command::Value(Some(value)));
                })
            };
            let all: Vec<_> = (0..100).map(ask).collect();
            for (at, task) in all.into_iter().enumerate() {
                if at % 3 == 0 {
                    task.abort();
                } else {
                    task.await.unwrap();
                }
            }
        }
    });
}

#[test]
fn requests_fail_definitely_after_the_member_stops() {
    let service = Service::start();
    let node = service.node.clone();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    assert!(runtime.block_on(node.status()).is_some());
    drop(service);
    let refusal = runtime.block_on(node.request(Command::Get(vec![1]))).unwrap_err();
    assert!(refusal.is_definite(), "{refusal}");
    assert_eq!(runtime.block_on(node.status()), None);
}
