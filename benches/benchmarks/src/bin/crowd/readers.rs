//! A room with many readers and one sender.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde_json::json;
use tokio::io::AsyncReadExt;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::{Error, Message, WebSocket, client};

use super::servers::ServerKind;

/// A marker byte that appears only in chat messages.
const MARKER: u8 = b'^';
const TEXT: &str =
    "^xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx";
const READ_BYTES: usize = 16 << 10;
const TIMEOUT: Duration = Duration::from_secs(20);

/// The sender's load pattern.
#[derive(Clone, Copy)]
pub(crate) enum LoadPattern {
    /// Keeps at most this many messages in flight.
    Window(usize),
    /// Sends this many messages per second.
    Steady(u32),
}

/// Statistics collected by a room's readers.
#[derive(Default)]
struct ReaderStats {
    /// The number of messages received by all readers.
    received: AtomicUsize,
    /// The number of messages received by the first readers, which pace the sender.
    received_by_first: AtomicUsize,
    /// The send time of each message and the latency of each delivery, if latency is being
    /// measured.
    delays: Mutex<Option<(Vec<Instant>, Vec<Duration>)>>,
}

pub(crate) struct Room {
    kind: ServerKind,
    sender: MessageSender,
    members: usize,
    sent: usize,
    stats: Arc<ReaderStats>,
    delays: Vec<Duration>,
    _readers: JoinSet<()>,
}

/// The sending half of a connection. A separate task reads from it.
enum MessageSender {
    WebSocket(Box<WebSocket<TcpStream>>),
    Tcp(TcpStream),
}

/// Gives the servers time to finish any pending work.
pub(crate) async fn wait_for_servers() {
    sleep(Duration::from_secs(2)).await;
}

/// Joins the room and returns the client's socket and its sending half.
fn join_room(
    kind: ServerKind,
    address: SocketAddr,
    number: usize,
) -> io::Result<(TcpStream, MessageSender)> {
    let stream = TcpStream::connect(address)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let other = stream.try_clone()?;
    if kind == ServerKind::Squall {
        let (mut socket, _) =
            client(format!("ws://{address}/ws"), stream).expect("the WebSocket handshake succeeds");
        let join = r#"{"type":"join","room":"r"}"#;
        socket.send(Message::text(join)).expect("the server is running");
        while !socket.read().expect("a frame").to_text().expect("text").contains("history") {}
        return Ok((other, MessageSender::WebSocket(Box::new(socket))));
    }
    let (begin, end) = match kind {
        ServerKind::Irc => (format!("NICK u{number}\r\nUSER u 0 * :u\r\nJOIN #r\r\n"), " 366 "),
        _ => ("CONNECT {\"verbose\":false}\r\nSUB r 1\r\nPING\r\n".to_owned(), "PONG"),
    };
    (&stream).write_all(begin.as_bytes())?;
    let mut lines = BufReader::new(&stream).lines();
    while !lines.next().expect("the server responds")?.contains(end) {}
    drop(lines);
    Ok((other, MessageSender::Tcp(stream)))
}

fn ignore_would_block(error: Error) -> Result<(), Error> {
    match error {
        Error::Io(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(()),
        other => Err(other),
    }
}

/// Retries `write` for as long as it would block.
async fn retry_while_blocked(mut write: impl FnMut() -> io::Result<()>) {
    while let Err(error) = write() {
        assert_eq!(
            error.kind(),
            io::ErrorKind::WouldBlock,
            "lost the connection to the server: {error}"
        );
        sleep(Duration::from_micros(100)).await;
    }
}

impl MessageSender {
    async fn send_messages(&mut self, kind: ServerKind, count: usize) {
        match self {
            Self::WebSocket(socket) => {
                for _ in 0..count {
                    let data = json!({ "room": "r", "content": TEXT });
                    let text = json!({ "type": "message", "data": data }).to_string();
                    // Data that cannot be sent immediately is buffered until the next flush.
                    socket
                        .write(Message::text(text))
                        .or_else(ignore_would_block)
                        .expect("the write buffer has room");
                }
                retry_while_blocked(|| match socket.flush() {
                    Err(Error::Io(error)) => Err(error),
                    other => other.map_err(io::Error::other),
                })
                .await;
            }
            Self::Tcp(stream) => {
                let text = match kind {
                    ServerKind::Irc => format!("PRIVMSG #r :{TEXT}\r\n"),
                    _ => format!("PUB r {}\r\n{TEXT}\r\n", TEXT.len()),
                };
                let text = text.repeat(count);
                let mut rest = text.as_bytes();
                let write = || {
                    while !rest.is_empty() {
                        rest = &rest[stream.write(rest)?..];
                    }
                    Ok(())
                };
                retry_while_blocked(write).await;
            }
        }
    }
}

async fn run_reader(stream: TcpStream, is_first: bool, seen: Arc<ReaderStats>) {
    stream.set_nonblocking(true).expect("a socket");
    let mut stream = tokio::net::TcpStream::from_std(stream).expect("a socket");
    let (mut bytes, mut count) = (vec![0; READ_BYTES], 0);
    while let Ok(length) = stream.read(&mut bytes).await {
        if length == 0 {
            return;
        }
        let new = bytes[..length].iter().filter(|byte| **byte == MARKER).count();
        seen.received.fetch_add(new, Ordering::Relaxed);
        if is_first {
            seen.received_by_first.fetch_add(new, Ordering::Relaxed);
        }
        if let Some((sent_at, delays)) = &mut *seen.delays.lock().expect("no reader panics") {
            delays.extend(sent_at.iter().skip(count).take(new).map(Instant::elapsed));
            count += new;
        }
    }
}

impl Room {
    /// Connects `members` clients, one of which is the sender.
    pub(crate) async fn connect(kind: ServerKind, address: SocketAddr, members: usize) -> Self {
        let (stats, mut readers) = (Arc::<ReaderStats>::default(), JoinSet::new());
        let mut sender = None;
        for number in 0..members {
            let (stream, own) =
                join_room(kind, address, number).expect("the server accepts the client");
            // An IRC server does not echo messages to their sender.
            if number > 0 || kind != ServerKind::Irc {
                readers.spawn(run_reader(stream, number < 2, Arc::clone(&stats)));
            }
            sender = sender.or(Some(own));
            tokio::task::yield_now().await;
        }
        wait_for_servers().await;
        let sender = sender.expect("the room is not empty");
        Self { kind, sender, members, sent: 0, stats, delays: Vec::new(), _readers: readers }
    }

    /// Returns the deliveries per second.
    pub(crate) async fn measure_delivery_rate(
        &mut self,
        load: LoadPattern,
        length: Duration,
    ) -> f64 {
        let readers = self.members - usize::from(self.kind == ServerKind::Irc);
        // Progress is tracked by two readers, or by one on an IRC server.
        let firsts = if self.kind == ServerKind::Irc { 1 } else { 2 };
        if let LoadPattern::Steady(_) = load {
            *self.stats.delays.lock().expect("no reader panics") = Some(Default::default());
        }
        let (begin, before) = (Instant::now(), self.stats.received.load(Ordering::Relaxed));
        while begin.elapsed() < length {
            match load {
                LoadPattern::Window(window) => {
                    let known = self.stats.received_by_first.load(Ordering::Relaxed) / firsts;
                    let free = (window + known).saturating_sub(self.sent);
                    if free >= window / 4 {
                        self.sender.send_messages(self.kind, free).await;
                        self.sent += free;
                    }
                    sleep(Duration::from_micros(100)).await;
                }
                LoadPattern::Steady(rate) => {
                    if let Some((sent_at, _)) =
                        &mut *self.stats.delays.lock().expect("no reader panics")
                    {
                        sent_at.push(Instant::now());
                    }
                    self.sender.send_messages(self.kind, 1).await;
                    self.sent += 1;
                    sleep(Duration::from_secs(1) / rate).await;
                }
            }
        }
        let count = self.stats.received.load(Ordering::Relaxed) - before;
        let rate = count as f64 / begin.elapsed().as_secs_f64();
        let all = async {
            while self.stats.received.load(Ordering::Relaxed) < self.sent * readers {
                sleep(Duration::from_millis(1)).await;
            }
        };
        timeout(TIMEOUT, all).await.expect("every message reaches every reader");
        let count = self.stats.received.load(Ordering::Relaxed);
        assert_eq!(count, self.sent * readers, "every message reaches every reader exactly once");
        if let Some((_, delays)) = self.stats.delays.lock().expect("no reader panics").take() {
            self.delays = delays;
        }
        rate
    }

    pub(crate) fn delay_p99_ms(&mut self) -> f64 {
        self.delays.sort_unstable();
        let at = self.delays.len() * 99 / 100;
        self.delays.get(at).map_or(f64::NAN, |delay| delay.as_secs_f64() * 1e3)
    }
}
