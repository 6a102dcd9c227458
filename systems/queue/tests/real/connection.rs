//! A minimal beanstalkd client that sends raw lines and reads complete replies.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use squall_harness::TIMEOUT;

pub(crate) struct Connection(BufReader<TcpStream>);

impl Connection {
    pub(crate) fn open(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address).expect("somebody listens");
        stream.set_read_timeout(Some(TIMEOUT)).expect("a time-out");
        stream.set_nodelay(true).expect("no delay");
        Self(BufReader::new(stream))
    }

    pub(crate) fn send(&mut self, bytes: &[u8]) {
        self.0.get_mut().write_all(bytes).expect("it is heard");
    }

    /// Reads a reply line and its body, if any. Returns an empty string if the connection is
    /// closed.
    pub(crate) fn read_reply(&mut self) -> String {
        let mut reply = Vec::new();
        self.0.read_until(b'\n', &mut reply).expect("an answer");
        let line = String::from_utf8_lossy(&reply).into_owned();
        let words: Vec<&str> = line.split_whitespace().collect();
        let size = match words[..] {
            ["OK", size] | ["RESERVED" | "FOUND", _, size] => size.parse::<usize>().ok(),
            _ => None,
        };
        if let Some(size) = size {
            let mut body = vec![0; size + 2];
            self.0.read_exact(&mut body).expect("a body");
            reply.extend(body);
        }
        String::from_utf8_lossy(&reply).into_owned()
    }

    pub(crate) fn call(&mut self, bytes: &[u8]) -> String {
        self.send(bytes);
        self.read_reply()
    }
}
