//! A Redis client that returns responses as raw bytes.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

/// Commands whose results are unordered.
pub(crate) const UNORDERED_COMMANDS: &[&str] = &[
    "keys",
    "scan",
    "hkeys",
    "hvals",
    "hgetall",
    "hscan",
    "smembers",
    "sinter",
    "sunion",
    "sdiff",
    "sscan",
    "spop",
    "srandmember",
    "zscan",
    "hrandfield",
    "zrandmember",
];

pub(crate) type Request = Vec<Vec<u8>>;

pub(crate) struct Connection(BufReader<TcpStream>);

impl Connection {
    pub(crate) fn open(address: SocketAddr) -> Self {
        Self(BufReader::new(TcpStream::connect(address).expect("somebody is there")))
    }

    /// Opens a connection with the given RESP version, and discards the `HELLO` response.
    pub(crate) fn open_with_version(address: SocketAddr, version: &str) -> Self {
        let mut connection = Self::open(address);
        connection.pipeline(&[vec![b"HELLO".to_vec(), version.as_bytes().to_vec()]]);
        connection
    }

    pub(crate) fn send(&mut self, requests: &[Request]) {
        let mut bytes = Vec::new();
        for request in requests {
            bytes.extend(format!("*{}\r\n", request.len()).bytes());
            for part in request {
                bytes.extend(format!("${}\r\n", part.len()).bytes());
                bytes.extend(part);
                bytes.extend(b"\r\n");
            }
        }
        self.0.get_mut().write_all(&bytes).expect("it listens");
    }

    /// Pipelines the requests and returns their responses.
    pub(crate) fn pipeline(&mut self, requests: &[Request]) -> Vec<Vec<u8>> {
        self.send(requests);
        requests.iter().map(|request| self.read_response(&command_name(request))).collect()
    }

    /// Reads pub/sub messages up to and including the first one that contains `word`.
    pub(crate) fn read_messages_until(&mut self, word: &str) -> String {
        let mut heard = String::new();
        while !heard.contains(word) {
            heard += &self.read_response("message").escape_ascii().to_string();
        }
        heard
    }

    pub(crate) fn read_response(&mut self, name: &str) -> Vec<u8> {
        let mut answer = Vec::new();
        self.0.read_until(b'\n', &mut answer).expect("it answers");
        let number: i64 = String::from_utf8_lossy(&answer[1..]).trim_end().parse().unwrap_or(0);
        match answer[0] {
            b'$' if number >= 0 => {
                let start = answer.len();
                answer.resize(start + usize::try_from(number).unwrap() + 2, 0);
                self.0.read_exact(&mut answer[start..]).expect("a whole answer");
            }
            kind @ (b'*' | b'~' | b'%' | b'>') => {
                let count = if kind == b'%' { 2 * number } else { number };
                let mut parts: Vec<_> = (0..count).map(|_| self.read_response(name)).collect();
                if UNORDERED_COMMANDS.contains(&name) {
                    parts.sort();
                }
                answer.extend(parts.concat());
            }
            b':' if number > 0 && (name.ends_with("ttl") || name.ends_with("time")) => {
                return b":a time".to_vec();
            }
            // Redis names the script's line even after a tail call.
            b'-' if name.starts_with("eval") => {
                answer.truncate(answer.windows(9).position(|it| it == b" script: ").unwrap_or(999));
            }
            _ => {}
        }
        answer
    }
}

pub(crate) fn command_name(request: &[Vec<u8>]) -> String {
    String::from_utf8_lossy(&request[0]).to_lowercase()
}

pub(crate) fn parse_request(line: &str) -> Request {
    line.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}
