//! Outgoing, send-only connections to the other members, with automatic reconnection.

mod authentication;

use std::io;
use std::net::SocketAddr;

use mio::net::TcpStream;
use mio::{Interest, Registry, Token};
use squall_node::clock::Hybrid;
use squall_node::{
    ActorId, Duration, EventNo, Form, Instant, Lineage, Outgoing, PeerHint, Refusal, code,
    write_error_body,
};

use self::authentication::LinkPasswords;
use crate::clocks::ClockSample;
use crate::connection::{Connection, ReadStatus};
use crate::frame::{self, Hello};
use crate::passwords::Claimant;
use crate::tls::TlsConfig;

/// Maximum bytes queued for a member. Further messages are dropped, and protocols retry them.
const QUEUED_BYTES_MAX: usize = 64 << 20;
/// Maximum bytes in the separate queue for requests and responses.
const RPC_BYTES_MAX: usize = 256 << 20;
/// Size up to which a message is queued even if that queue is full. A longer response is replaced
/// by a short error.
const SMALL_MESSAGE_BYTES: usize = 1 << 10;
/// Bytes of requests and responses written at a time, so that one-way messages can overtake them.
const RPC_CHUNK_BYTES: usize = 256 << 10;
const RETRY_MIN: Duration = Duration::from_millis(10);
const RETRY_MAX: Duration = Duration::from_secs(1);
/// Maximum delay after a failure to connect. A member that starts with the wrong directory must be
/// reached before it founds a cluster of its own.
pub(crate) const RECONNECT_DELAY_MAX: Duration = Duration::from_millis(200);
/// Connect timeout, after which a new attempt starts.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for the exchange of passwords, after which a new attempt starts.
const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(5);
/// TCP user timeout: a connection is closed if sent data goes unacknowledged for this long.
/// Otherwise the kernel's retransmission backoff would keep growing.
const TCP_USER_TIMEOUT_MS: u32 = 3_000;
/// How long a connection must stay open after a failure before requests are sent on it. A member
/// that rejects this one closes the connection immediately.
const ACCEPTED_AFTER: Duration = Duration::from_millis(100);
/// How long a member must be unreachable before this is reported.
const LOST_AFTER: Duration = Duration::from_secs(1);

/// The outgoing connection to one other member.
///
/// One-way protocol messages take priority over requests and responses, so that client traffic
/// cannot delay a leader's heartbeats. Order is preserved within each class.
#[derive(Debug)]
pub(crate) struct Link {
    /// The peer's address, as `HOST:PORT`.
    address: String,
    token: Token,
    hello: Hello,
    state: State,
    /// Queued frames of requests and responses.
    rpc_queue: Vec<u8>,
    /// Number of bytes of `rpc_queue` already passed to the connection.
    rpc_queue_offset: usize,
    backoff: Duration,
    up_since: Instant,
    /// The start of the current outage; `is_reported` records whether it has been reported.
    lost_since: Option<Instant>,
    is_reported: bool,
    /// Whether the peer has rejected this member during the current outage.
    is_rejected: bool,
    /// That first rejection, until it is reported.
    unreported_rejection: Option<String>,
    /// Why the last connection failed.
    reason: String,
    security: Option<TlsConfig>,
    passwords: Option<LinkPasswords>,
}

/// A change in a member's reachability, to be logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reachability {
    /// The member is unreachable for the given reason.
    Lost(String),
    /// The member is reachable again after an outage of this length.
    Restored(Duration),
}

#[derive(Debug)]
enum State {
    /// Disconnected, with the time of the next attempt.
    Down(Instant),
    /// The host name is being resolved.
    Resolving,
    /// A connection attempt is in progress.
    Connecting(Connection, Instant),
    /// The two members are showing each other a password.
    Authenticating(Connection, Claimant, Instant),
    Up(Connection),
}

impl Link {
    pub(crate) const fn new(address: String, token: Token, hello: Hello) -> Self {
        Self {
            address,
            token,
            hello,
            state: State::Down(Instant(0)),
            rpc_queue: Vec::new(),
            rpc_queue_offset: 0,
            backoff: RETRY_MIN,
            up_since: Instant(0),
            lost_since: Some(Instant(0)),
            is_reported: false,
            is_rejected: false,
            unreported_rejection: None,
            reason: String::new(),
            security: None,
            passwords: None,
        }
    }

    /// Enables TLS for future connections.
    pub(crate) fn enable_tls(&mut self, security: TlsConfig) {
        self.security = Some(security);
    }

    /// Counts the time without a connection from `now`, for a member that has just been added.
    pub(crate) const fn start_outage_timer(&mut self, now: Instant) {
        self.lost_since = Some(now);
    }

    /// Returns whether the link is connected and the peer appears to have accepted it.
    pub(crate) fn is_up(&self, now: Instant) -> bool {
        let is_accepted = self.backoff == RETRY_MIN || now.since(self.up_since) >= ACCEPTED_AFTER;
        matches!(self.state, State::Up(_)) && is_accepted
    }

    /// Returns a change in reachability to log. Each outage is reported once, and so is its end.
    pub(crate) fn poll_reachability(&mut self, now: Instant) -> Option<Reachability> {
        let has_lasted = now.since(self.up_since) >= ACCEPTED_AFTER;
        if matches!(self.state, State::Up(_)) && has_lasted {
            self.is_rejected = false;
            self.unreported_rejection = None;
            let since = self.lost_since.take()?;
            let was_reported = std::mem::take(&mut self.is_reported);
            return was_reported.then(|| Reachability::Restored(now.since(since)));
        }
        let since = *self.lost_since.get_or_insert(now);
        if now.since(since) < LOST_AFTER {
            return None;
        }
        let was_reported = std::mem::replace(&mut self.is_reported, true);
        // A rejection needs an operator, so it is reported even if the outage began otherwise.
        if was_reported || self.unreported_rejection.is_some() {
            return self.unreported_rejection.take().map(Reachability::Lost);
        }
        let reason = match &self.state {
            _ if !self.reason.is_empty() => &self.reason,
            State::Resolving => "its address is still being resolved",
            _ => "it is not responding",
        };
        Some(Reachability::Lost(reason.to_owned()))
    }

    /// Updates the hello, and reconnects immediately if the change affects the peer.
    pub(crate) fn update_hello(&mut self, hello: Hello, now: Instant) {
        let known_disk = |hello: &Hello| hello.directory_ids.get(hello.to as usize).copied();
        if hello.group != self.hello.group || known_disk(&hello) != known_disk(&self.hello) {
            (self.state, self.backoff) = (State::Down(now), RETRY_MIN);
            (self.rpc_queue, self.rpc_queue_offset) = (Vec::new(), 0);
        }
        self.hello = hello;
    }

    /// Sends the notice of the current hello on an established connection.
    pub(crate) fn send_notice(&mut self, stamp: Hybrid) {
        self.send_control_message(frame::NOTICE, &self.hello.notice.encode(), stamp);
    }

    /// Sends a message that is meant for the peer's runtime.
    pub(crate) fn send_control_message(&mut self, name: &'static str, body: &[u8], stamp: Hybrid) {
        let State::Up(connection) = &mut self.state else { return };
        let notice = Outgoing {
            to: ActorId(self.hello.to),
            msg_id: None,
            in_reply_to: None,
            name: name.into(),
            form: Form::Binary,
            body: body.into(),
            cause: EventNo(0),
            lineage: Lineage(0),
            held_from: None,
        };
        frame::put_message(connection.output_mut(), &notice, stamp);
    }

    /// Returns whether the link is up, and has room for another message.
    pub(crate) fn has_capacity(&self, now: Instant) -> bool {
        self.is_up(now)
            && matches!(&self.state, State::Up(it) if it.unsent_bytes() < QUEUED_BYTES_MAX)
    }

    /// Returns the time of the next connection attempt.
    pub(crate) fn next_attempt_at(&self) -> Option<Instant> {
        match self.state {
            State::Down(at) => Some(at),
            State::Connecting(_, since) => Some(since + CONNECT_TIMEOUT),
            State::Authenticating(_, _, since) => Some(since + AUTHENTICATION_TIMEOUT),
            State::Resolving | State::Up(_) => None,
        }
    }

    /// Starts a connection attempt if one is due. Returns the address if it must be resolved first.
    pub(crate) fn maybe_connect(&mut self, registry: &Registry, now: Instant) -> Option<&str> {
        if self.next_attempt_at().is_none_or(|at| at > now) {
            return None;
        }
        let Ok(address) = self.address.parse() else {
            self.state = State::Resolving;
            return Some(&self.address);
        };
        self.connect(registry, now, address);
        None
    }

    /// Continues connecting with the result of a name lookup, which is `None` if it failed.
    pub(crate) fn on_resolved(
        &mut self,
        registry: &Registry,
        now: Instant,
        at: Option<SocketAddr>,
    ) {
        match at {
            _ if !matches!(self.state, State::Resolving) => {}
            Some(address) => self.connect(registry, now, address),
            None => {
                "host not found".clone_into(&mut self.reason);
                self.back_off(now);
            }
        }
    }

    fn connect(&mut self, registry: &Registry, now: Instant, address: SocketAddr) {
        let connect = || -> io::Result<Connection> {
            let mut stream = TcpStream::connect(address)?;
            set_tcp_user_timeout(&stream);
            registry.register(&mut stream, self.token, Interest::READABLE | Interest::WRITABLE)?;
            let tls =
                self.security.as_ref().map(|it| it.client_session(&self.address)).transpose()?;
            Ok(Connection::with_tls(stream, tls))
        };
        match connect() {
            Ok(connection) => {
                if matches!(self.state, State::Connecting(..) | State::Authenticating(..)) {
                    "it is not responding".clone_into(&mut self.reason);
                }
                self.state = State::Connecting(connection, now);
            }
            Err(error) => {
                self.reason = error.kind().to_string();
                self.back_off(now);
            }
        }
    }

    fn back_off(&mut self, now: Instant) {
        // Reset the backoff only if the connection lasted; an immediate close is a rejection.
        if matches!(self.state, State::Up(_)) && now.since(self.up_since) > RETRY_MAX {
            self.backoff = RETRY_MIN;
        }
        if let Some(passwords) = &mut self.passwords {
            passwords.skips_next = false;
        }
        let was_attempt = matches!(self.state, State::Connecting(..));
        let delay = if was_attempt { self.backoff.min(RECONNECT_DELAY_MAX) } else { self.backoff };
        self.state = State::Down(now + delay);
        (self.rpc_queue, self.rpc_queue_offset) = (Vec::new(), 0);
        self.backoff = self.backoff.saturating_mul(2).min(RETRY_MAX);
    }

    /// Handles a readiness event on the socket. Returns the reason if the connection was lost.
    pub(crate) fn handle_event(&mut self, now: Instant) -> Option<PeerHint> {
        if let State::Connecting(connection, _) = &mut self.state {
            let error = connection.stream.take_error().ok().flatten();
            if let Some(error) = error {
                self.reason = error.kind().to_string();
                self.back_off(now);
                return Some(PeerHint::Refused);
            }
            // Not yet connected: another event will come.
            connection.stream.peer_addr().ok()?;
            let State::Connecting(connection, _) =
                std::mem::replace(&mut self.state, State::Down(now))
            else {
                return None;
            };
            self.on_connected(connection, now);
        }
        if let Some(hint) = self.continue_authentication(now) {
            return Some(hint);
        }
        let State::Up(connection) = &mut self.state else { return None };
        // The peer sends nothing on this connection, except possibly a rejection before closing it.
        let filled = connection.fill_input(&mut [0; 2 << 10]);
        let is_open = matches!(filled, Ok(ReadStatus::Drained));
        let received = frame::parse_frame(connection.unread_input()).ok().flatten();
        let refusal = received.and_then(|(received, _)| frame::decode_refusal(received));
        if refusal.is_none() && is_open && self.write().is_ok() {
            return None;
        }
        let closed = || match filled {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => error.to_string(),
            _ => "it closed the connection".to_owned(),
        };
        match refusal {
            Some(why) => self.record_rejection(format!("it rejected this member: {why}")),
            None => self.reason = closed(),
        }
        self.back_off(now);
        Some(PeerHint::Disconnected)
    }

    fn send_hello(&mut self, mut connection: Connection, now: Instant) {
        self.hello.notice.clocks = Some(ClockSample::now());
        self.hello.encode(connection.output_mut());
        (self.state, self.up_since) = (State::Up(connection), now);
    }

    fn record_rejection(&mut self, reason: String) {
        if !std::mem::replace(&mut self.is_rejected, true) {
            self.unreported_rejection = Some(reason.clone());
        }
        self.reason = reason;
    }

    /// Queues a message. Returns `false` if it was dropped because the link is down or full.
    pub(crate) fn queue_message(
        &mut self,
        now: Instant,
        message: &Outgoing,
        stamp: Hybrid,
    ) -> bool {
        if message.msg_id.is_some() && !self.is_up(now) {
            return false;
        }
        let State::Up(connection) = &mut self.state else { return false };
        if message.msg_id.is_none() && message.in_reply_to.is_none() {
            let fits = connection.unsent_bytes() < QUEUED_BYTES_MAX;
            if fits {
                frame::put_message(connection.output_mut(), message, stamp);
            }
            return fits;
        }
        let fits = self.rpc_queue.len() - self.rpc_queue_offset < RPC_BYTES_MAX;
        if fits || message.body.len() <= SMALL_MESSAGE_BYTES {
            frame::put_message(&mut self.rpc_queue, message, stamp);
            return true;
        }
        if message.in_reply_to.is_some() {
            let text = "too much data is queued for this member; try again".to_owned();
            let mut body = Vec::new();
            write_error_body(&Refusal { code: code::TEMPORARILY_UNAVAILABLE, text }, &mut body);
            let (name, form, body) = ("error".into(), Form::Json, (&body[..]).into());
            let refusal = Outgoing { name, form, body, ..message.clone() };
            frame::put_message(&mut self.rpc_queue, &refusal, stamp);
        }
        message.in_reply_to.is_some()
    }

    /// Writes the queued messages. Returns `true` if the connection broke.
    pub(crate) fn flush(&mut self, now: Instant) -> bool {
        let has_broken = self.write().is_err();
        if has_broken {
            "the connection was lost".clone_into(&mut self.reason);
            self.back_off(now);
        }
        has_broken
    }

    /// Like [`Self::flush`], but leaves a broken connection as it is.
    pub(crate) fn write(&mut self) -> io::Result<()> {
        let State::Up(connection) = &mut self.state else { return Ok(()) };
        loop {
            connection.flush()?;
            if connection.unsent_bytes() > 0 || self.rpc_queue_offset == self.rpc_queue.len() {
                return Ok(());
            }
            let calls = &self.rpc_queue[self.rpc_queue_offset..];
            let portion = frame::whole_frames_len(calls, RPC_CHUNK_BYTES);
            connection.output_mut().extend_from_slice(&calls[..portion]);
            self.rpc_queue_offset += portion;
            if self.rpc_queue_offset == self.rpc_queue.len()
                || self.rpc_queue_offset > QUEUED_BYTES_MAX
            {
                self.rpc_queue.drain(..std::mem::take(&mut self.rpc_queue_offset));
            }
        }
    }
}

#[cfg(target_os = "linux")]
fn set_tcp_user_timeout(stream: &TcpStream) {
    // If the option cannot be set, the system default applies.
    rustix::net::sockopt::set_tcp_user_timeout(stream, TCP_USER_TIMEOUT_MS).ok();
}

#[cfg(not(target_os = "linux"))]
fn set_tcp_user_timeout(_stream: &TcpStream) {
    let _: u32 = TCP_USER_TIMEOUT_MS;
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::net::TcpListener;

    use super::*;

    fn link() -> Link {
        let (directory_ids, replaced) = (Vec::new(), Vec::new());
        let (cluster, from, to, incarnation, directory_id, group) = (0, 0, 1, 0, 0, 0);
        let is_replacement = false;
        let (incarnation_ids, peer_incarnations) = (Vec::new(), Vec::new());
        let hello = Hello {
            cluster,
            from,
            to,
            incarnation,
            directory_id,
            is_replacement,
            group,
            directory_ids,
            replaced,
            incarnation_ids,
            peer_incarnations,
            notice: frame::ClusterNotice::default(),
        };
        Link::new(String::new(), Token(0), hello)
    }

    #[test]
    fn a_member_whose_address_is_not_found_yet_is_reported_with_a_reason() {
        let mut link = link();
        link.state = State::Resolving;
        assert_eq!(link.poll_reachability(Instant(0)), None);
        let reason = "its address is still being resolved".to_owned();
        assert_eq!(
            link.poll_reachability(Instant(0) + LOST_AFTER),
            Some(Reachability::Lost(reason))
        );
        assert_eq!(link.poll_reachability(Instant(0) + LOST_AFTER.saturating_mul(2)), None);
    }

    #[test]
    fn a_rejection_is_reported_once_even_if_the_member_was_already_unreachable() {
        let mut link = link();
        let now = Instant(0) + LOST_AFTER;
        assert!(link.poll_reachability(now).is_some());
        link.record_rejection("old data".to_owned());
        assert_eq!(link.poll_reachability(now), Some(Reachability::Lost("old data".to_owned())));
        link.record_rejection("old data".to_owned());
        assert_eq!(link.poll_reachability(now), None);
    }

    /// A backlog of responses must not delay a leader's heartbeats.
    #[test]
    fn what_members_tell_each_other_goes_before_answers() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (mut other, _) = listener.accept().unwrap();
        let mut link = link();
        link.state = State::Up(Connection::new(stream));
        let message = |name: &'static str, in_reply_to: Option<u64>| Outgoing {
            to: ActorId(1),
            msg_id: None,
            in_reply_to,
            name: name.into(),
            form: Form::Binary,
            body: (&[0; 100][..]).into(),
            cause: EventNo(0),
            lineage: Lineage(0),
            held_from: None,
        };
        for (name, in_reply_to) in [("one", Some(1)), ("two", Some(2)), ("beat", None)] {
            assert!(link.queue_message(Instant(0), &message(name, in_reply_to), Hybrid::default()));
        }
        assert!(!link.flush(Instant(0)));
        drop(link);
        let mut bytes = Vec::new();
        other.read_to_end(&mut bytes).unwrap();
        let (mut names, mut rest) = (Vec::new(), &bytes[..]);
        while let Some((payload, used)) = frame::parse_frame(rest).unwrap() {
            names.push(frame::decode_message(payload).unwrap().name.into_owned());
            rest = &rest[used..];
        }
        assert_eq!(names, ["beat", "one", "two"]);
    }
}
