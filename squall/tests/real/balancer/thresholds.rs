//! Bodies around the balancer's thresholds arrive unchanged. See `contributing/fast-paths.md`.

use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;

use squall_node::Random;

use super::origin::{
    Origin, connect_and_write, get, ok_response, read_head, receive, start_balancer,
};
use crate::service::Service;

const COPIED_BYTES_MAX: usize = 2_048;
const BUFFERED_BYTES_MAX: usize = 64 << 10;
/// The largest body that a cache of 8 MiB stores.
const STORED_BYTES_MAX: usize = 1 << 20;
/// An upper bound on the size of the responses' heads, which count toward `COPIED_BYTES_MAX`.
const HEAD_BYTES_MAX: usize = 150;

/// Returns random letters. The size is also the seed.
fn seeded_body(size: usize) -> String {
    let mut random = Random::new(size as u64);
    (0..size).map(|_| char::from(b'a' + u8::try_from(random.below(26)).unwrap())).collect()
}

/// Returns the size in a request line such as `get /100 http/1.1`.
fn requested_size(head: &str) -> Option<usize> {
    head.split(['/', ' ']).nth(2)?.parse().ok()
}

/// Returns each request's body, and keeps the connection open for the next.
fn echo(mut stream: &TcpStream) {
    let mut input = BufReader::new(stream);
    while let Some(size) = requested_size(&read_head(&mut input)) {
        let mut body = vec![0; size];
        input.read_exact(&mut body).unwrap();
        let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {size}\r\n\r\n");
        stream.write_all(&[head.into_bytes(), body].concat()).unwrap();
    }
}

fn start_echo_server() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || echo(&stream));
        }
    });
    address
}

#[test]
fn copied_buffered_and_streamed_bodies_arrive_unchanged() {
    let balancer = Service::start(&format!("run balancer --port 0 --to {}", start_echo_server()));
    let mut sizes = vec![0, 1];
    sizes.extend(COPIED_BYTES_MAX - HEAD_BYTES_MAX..=COPIED_BYTES_MAX + 1);
    sizes.extend(BUFFERED_BYTES_MAX - 1..=BUFFERED_BYTES_MAX + 1);
    Random::new(1).shuffle(&mut sizes);

    for size in sizes {
        let body = seeded_body(size);
        let headers = format!("Host: site\r\nConnection: close\r\nContent-Length: {size}\r\n");
        let request = format!("POST /{size} HTTP/1.1\r\n{headers}\r\n{body}");
        assert!(receive(connect_and_write(&balancer, &request)) == (200, body), "{size} bytes");
    }
}

#[test]
fn a_cached_body_equals_the_origins() {
    let origin = Origin::new(|head| {
        ok_response("Cache-Control: max-age=1000\r\n", &seeded_body(requested_size(head).unwrap()))
    });
    let balancer = start_balancer(&[&origin], "--cache 8MiB");

    for size in [1, BUFFERED_BYTES_MAX, STORED_BYTES_MAX].into_iter().flat_map(|it| it - 1..=it + 1)
    {
        let body = seeded_body(size);
        let before = origin.request_heads().len();
        for _ in 0..2 {
            assert!(get(&balancer, &format!("/{size}")) == body, "{size} bytes");
        }

        let fetches = origin.request_heads().len() - before;
        assert_eq!(fetches, if size <= STORED_BYTES_MAX { 1 } else { 2 }, "{size} bytes");
    }
}
