//! A scripted back end, and a client that sends raw bytes.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use squall_harness::TIMEOUT;

use crate::service::Service;

pub(super) struct Origin {
    pub(super) address: SocketAddr,
    /// The heads of the requests so far, in lower case.
    heads: Arc<Mutex<Vec<String>>>,
}

/// Reads up to the first empty line.
pub(super) fn read_head(input: &mut impl BufRead) -> String {
    let mut head = String::new();
    while input.read_line(&mut head).is_ok_and(|length| length > 2) {}
    head.to_lowercase()
}

impl Origin {
    /// Answers each request with the result of `respond`, and then closes the connection.
    pub(super) fn new(respond: impl Fn(&str) -> String + Send + Sync + 'static) -> Self {
        Self::start_raw(move |head, mut stream| drop(stream.write_all(respond(head).as_bytes())))
    }

    /// Lets `respond` write each response itself, and then closes the connection.
    pub(super) fn start_raw(respond: impl Fn(&str, &TcpStream) + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let origin = Self { address: listener.local_addr().unwrap(), heads: Arc::default() };
        let shared = Arc::new((respond, Arc::clone(&origin.heads)));
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let shared = Arc::clone(&shared);
                thread::spawn(move || {
                    let head = read_head(&mut BufReader::new(&stream));
                    if !head.is_empty() {
                        shared.1.lock().unwrap().push(head.clone());
                        shared.0(&head, &stream);
                    }
                });
            }
        });
        origin
    }

    pub(super) fn start_named(name: &'static str) -> Self {
        Self::new(move |_| ok_response("", name))
    }

    pub(super) fn request_heads(&self) -> Vec<String> {
        self.heads.lock().unwrap().clone()
    }
}

/// Returns a response. Each of `headers` ends with a line break.
pub(super) fn ok_response(headers: &str, body: &str) -> String {
    let length = body.len();
    format!(
        "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
    )
}

pub(super) fn start_balancer(origins: &[&Origin], flags: &str) -> Service {
    let to: Vec<_> = origins.iter().map(|origin| origin.address.to_string()).collect();
    Service::start(&format!("run balancer --port 0 --to {} {flags}", to.join(",")))
}

pub(super) fn connect_and_write(balancer: &Service, bytes: &str) -> TcpStream {
    let mut stream = TcpStream::connect(&balancer.addresses[0]).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    // The balancer may refuse a request before it has all of it.
    stream.write_all(bytes.as_bytes()).ok();
    stream
}

/// Sends a request such as `GET /`, without waiting for the response.
pub(super) fn send(balancer: &Service, line: &str, headers: &str) -> TcpStream {
    connect_and_write(
        balancer,
        &format!("{line} HTTP/1.1\r\nHost: site\r\nConnection: close\r\n{headers}\r\n"),
    )
}

/// Returns the status and the body.
pub(super) fn receive(stream: TcpStream) -> (u16, String) {
    let (mut input, mut body) = (BufReader::new(stream), String::new());
    let head = read_head(&mut input);
    input.read_to_string(&mut body).ok();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), body)
}

pub(super) fn get(balancer: &Service, path: &str) -> String {
    receive(send(balancer, &format!("GET {path}"), "")).1
}
