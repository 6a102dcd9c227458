//! Sends a session's probes to the learner's running containers.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;
use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_web::client::Client;

use crate::course::{Probe, ProbeProtocol};

/// How long a probe is retried, which gives the services time to start and elect a leader.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_DELAY: Duration = Duration::from_millis(250);
/// Maximum number of characters shown from an unexpected response.
const QUOTE_CHARS_MAX: usize = 200;
/// Maximum number of bytes read from a raw connection. The rest is ignored.
const REPLY_BYTES_MAX: u64 = 4_096;
/// The headers that open a WebSocket, with the sample key of RFC 6455.
const UPGRADE_HEADERS: &str = "Upgrade: websocket\r\nConnection: Upgrade\r\n\
    Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n";

/// The state that is shared by the probes of one check.
pub(super) struct Prober {
    nonce: String,
    captured: String,
    /// The address of each service's port, if it is published.
    addresses: BTreeMap<(String, u16), Option<SocketAddr>>,
}

impl Prober {
    pub(super) fn new() -> Self {
        let nonce = format!("probe{:x}", squall_commands::test::random_seed());
        Self { nonce, captured: String::new(), addresses: BTreeMap::new() }
    }

    /// Repeats a probe until it succeeds. Returns the last problem if it never does.
    pub(super) fn run(&mut self, probe: &Probe) -> Result<Option<String>, Failure> {
        let mut targets = Vec::new();
        for service in &probe.services {
            let Some(address) = self.published_address_for(service, probe.port)? else {
                return Ok(Some(format!(
                    "The service {service} is not running, or does not publish port {}. Start it \
                     with: docker compose up --build --detach",
                    probe.port
                )));
            };
            targets.push((service, address));
        }
        let begun = Instant::now();
        loop {
            let mut problems = Vec::new();
            for (service, address) in &targets {
                match self.send(probe, *address) {
                    Ok(()) => return Ok(None),
                    Err(problem) => problems.push(format!("{service}: {problem}.")),
                }
            }
            if begun.elapsed() > PROBE_TIMEOUT || stop::is_requested() {
                let (request, problems) =
                    (self.expand_placeholders(&probe.ask), problems.join(" "));
                return Ok(Some(format!(
                    "{request} did not get the expected response. {problems}"
                )));
            }
            thread::sleep(RETRY_DELAY);
        }
    }

    fn published_address_for(
        &mut self,
        service: &str,
        port: u16,
    ) -> Result<Option<SocketAddr>, Failure> {
        let key = (service.to_owned(), port);
        if !self.addresses.contains_key(&key) {
            let address = squall_servers::published_address(Path::new("."), service, port)
                .map_err(|why| Failure::environment(format!("{why}; see squall doctor")))?;
            self.addresses.insert(key.clone(), address);
        }
        Ok(self.addresses[&key])
    }

    fn expand_placeholders(&self, text: &str) -> String {
        text.replace("{nonce}", &self.nonce).replace("{kept}", &self.captured)
    }

    fn send(&mut self, probe: &Probe, address: SocketAddr) -> Result<(), String> {
        let request = self.expand_placeholders(&probe.ask);
        let reply = match probe.protocol {
            ProbeProtocol::Http => return self.send_http(probe, &request, address),
            ProbeProtocol::Redis => send_redis_command(&request, address),
            ProbeProtocol::Websocket => open_websocket(&request, address),
        };

        let reply = reply.map_err(|error| error.to_string())?;
        if reply.contains(&self.expand_placeholders(&probe.contains)) {
            return Ok(());
        }
        Err(format!("the reply was {}", reply.chars().take(QUOTE_CHARS_MAX).collect::<String>()))
    }

    fn send_http(
        &mut self,
        probe: &Probe,
        request: &str,
        address: SocketAddr,
    ) -> Result<(), String> {
        let body = probe
            .body
            .as_ref()
            .map(|body| serde_json::from_str::<Value>(&self.expand_placeholders(body)));
        let body = body.transpose().map_err(|error| error.to_string())?;
        let reply = Client::new(vec![format!("http://{address}")])
            .send(
                request.split_once(' ').unwrap_or(("GET", request)),
                body.as_ref(),
                REQUEST_TIMEOUT,
            )
            .map_err(|error| error.to_string())?;
        let text = reply.body.to_string();
        let capture = probe.keep.as_ref().map(|pointer| reply.body.pointer(pointer));
        let has_status = reply.status == probe.status.unwrap_or(200)
            || probe.other_statuses.contains(&reply.status);
        let is_expected = has_status
            && text.contains(&self.expand_placeholders(&probe.contains))
            && capture != Some(None);
        if !is_expected {
            let text: String = text.chars().take(QUOTE_CHARS_MAX).collect();
            return Err(format!("status {} with {text}", reply.status));
        }
        if let Some(Some(value)) = capture {
            self.captured = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        }
        Ok(())
    }
}

/// Sends the words of `command` in RESP. Returns the first line of the reply, or its bulk string.
fn send_redis_command(command: &str, address: SocketAddr) -> io::Result<String> {
    let words: Vec<_> = command.split_whitespace().collect();
    let strings: String =
        words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
    let mut reply = exchange(&format!("*{}\r\n{strings}", words.len()), address)?;

    let header = read_line(&mut reply)?;
    if header.starts_with('$') && header != "$-1" { read_line(&mut reply) } else { Ok(header) }
}

/// Sends `request`, which is a method and a path, as a handshake. Returns the status line.
fn open_websocket(request: &str, address: SocketAddr) -> io::Result<String> {
    let handshake = format!("{request} HTTP/1.1\r\nHost: {address}\r\n{UPGRADE_HEADERS}\r\n");
    read_line(&mut exchange(&handshake, address)?)
}

/// Writes a request to a new connection, and returns the stream of the reply.
fn exchange(request: &str, address: SocketAddr) -> io::Result<BufReader<io::Take<TcpStream>>> {
    let mut stream = TcpStream::connect_timeout(&address, REQUEST_TIMEOUT)?;
    stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
    stream.write_all(request.as_bytes())?;
    Ok(BufReader::new(stream.take(REPLY_BYTES_MAX)))
}

fn read_line(reply: &mut impl BufRead) -> io::Result<String> {
    let mut line = Vec::new();
    match reply.read_until(b'\n', &mut line) {
        Ok(0) => Err(io::Error::other("the connection was closed")),
        Ok(_) => Ok(String::from_utf8_lossy(&line).trim_end().to_owned()),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
            Err(io::Error::other("no reply"))
        }
        Err(error) => Err(error),
    }
}
