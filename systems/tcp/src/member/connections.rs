//! Incoming connections, from other members and from clients.

use std::io::{self, Write};
use std::net::Shutdown;

use mio::event::Source;
use mio::{Interest, Token};
use squall_node::{ActorId, DriverInput, Duration, Instant, Outgoing, PeerHint, Sender};

use super::protection::Authentication;
use super::protocol::{EncodedRequest, ParsedRequest};
use super::{CLIENT_LISTENER, MEMBER_LISTENER, Runtime, SECOND_CLIENT_LISTENER, is_failure};
use crate::client::{Client, ConnectionStage};
use crate::connection::{Connection, ReadStatus};
use crate::protocol::{CLUSTER_ID_FIELD, DecodeStep, RequestReadiness};
use crate::tls::TlsConfig;

/// Maximum number of connections on the member port: one per member, plus some that are closing.
const PEER_CONNECTIONS_MAX: usize = 64;
/// Approximate limit on the size of a group's outstanding requests, divided among its members. At
/// the limit, large requests wait for others to complete.
const OPEN_BYTES_MAX: usize = 32 << 20;
/// Size above which a request counts as large and is subject to [`OPEN_BYTES_MAX`].
const LARGE_REQUEST_BYTES: usize = 4 << 10;
/// Maximum number of steps for one client before the next client is served.
const STEPS_MAX: usize = 256;
/// Maximum time for those steps.
const TIME_SLICE_MAX: Duration = Duration::from_millis(20);

/// An incoming connection.
pub(super) struct InboundConnection {
    pub(super) connection: Connection,
    pub(super) role: ConnectionRole,
    pub(super) authentication: Authentication,
}

pub(super) enum ConnectionRole {
    /// The peer has not sent its hello yet.
    Unidentified,
    /// The peer is not in this group yet. Its messages are ignored until it reconnects.
    Pending,
    Member(ActorId),
    /// An operator's tool, whose connection is about to be handed off.
    Operator,
    Client(Client),
}

impl Runtime<'_> {
    /// Accepts all pending connections on one of the listeners.
    pub(super) fn accept(&mut self, listener_token: Token) {
        let is_client = listener_token != MEMBER_LISTENER;
        loop {
            let listener = match listener_token {
                CLIENT_LISTENER => self.client_listener.as_ref(),
                SECOND_CLIENT_LISTENER => self.second_client_listener.as_ref(),
                _ => Some(&self.member_listener),
            };
            let Some(listener) = listener else { return };
            // A failure affects only this one connection.
            let (mut stream, from) = match listener.accept() {
                Ok(found) => found,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                // No new event will report the pending connection, so retry in the next turn.
                Err(_) => return self.inbound.ready_listeners.push(listener_token),
            };
            let clients = self.inbound.by_actor.len();
            let (count, limit) = match is_client {
                true => (clients, self.inbound.max_clients),
                false => (self.inbound.connections.len() - clients, PEER_CONNECTIONS_MAX),
            };
            if is_client && squall_disk::has_reserved_descriptor(&stream) && count < limit {
                stream.write_all(&self.protocol.connection_limit_error()).ok();
                self.log(format!("rejected a client from {}: too many files are open", from.ip()));
                continue;
            }
            if count >= limit && is_client {
                stream.write_all(&self.protocol.connection_limit_error()).ok();
                self.log(format!(
                    "rejected a client from {}: the limit of {limit} clients has been reached",
                    from.ip()
                ));
                continue;
            }
            if count >= limit {
                // Real members send a hello immediately, so evict the oldest silent connection.
                let is_silent =
                    |conn: &InboundConnection| matches!(conn.role, ConnectionRole::Unidentified);
                let silent = self.inbound.connections.iter().find(|(_, conn)| is_silent(conn));
                let Some((&silent, _)) = silent else { continue };
                self.inbound.connections.remove(&silent);
                self.log(format!(
                    "the member port has reached its limit of {limit} connections; closed an idle \
                     one"
                ));
            }
            let token = Token(self.inbound.next_token);
            self.inbound.next_token += 1;
            let interest = Interest::READABLE | Interest::WRITABLE;
            if stream.register(self.poll.registry(), token, interest).is_err() {
                continue;
            }
            let security = self.handles.security.as_ref().filter(|_| !is_client);
            let Ok(tls) = security.map(TlsConfig::server_session).transpose() else { continue };
            let connection = Connection::with_tls(stream, tls);
            let role =
                if is_client { self.register_client(token) } else { ConnectionRole::Unidentified };
            if let (ConnectionRole::Client(client), SECOND_CLIENT_LISTENER) =
                (&role, listener_token)
            {
                self.protocol.accepted_on_second_listener(client.actor);
            }
            let inbound =
                InboundConnection { connection, role, authentication: Authentication::None };
            self.inbound.connections.insert(token, Box::new(inbound));
        }
    }

    /// Allocates a client name, which identifies its session and is unique across members and
    /// incarnations. Also returns the number of requests already made under that name.
    pub(super) fn allocate_client_id(&mut self) -> (ActorId, u64) {
        if let Some((peer, last_id)) = self.inbound.free_client_ids.pop() {
            // The node may still consider the previous, single-request client connected.
            self.step(DriverInput::PeerGone { peer, hint: PeerHint::Left });
            return (peer, last_id);
        }
        let me = &self.options.members[self.options.me].name;
        // No name is free, so the number of names in use is the next unused number.
        let number = self.inbound.by_actor.len() + self.callers.len();
        (self.driver.get_mut().meet(&format!("{me}.{:016x}.{number}", self.time.key.0)), 0)
    }

    fn register_client(&mut self, token: Token) -> ConnectionRole {
        let (actor, last_id) = self.allocate_client_id();
        self.inbound.by_actor.insert(actor, token);
        self.protocol.reset(actor);
        ConnectionRole::Client(Client::new(actor, last_id))
    }

    /// Reads and handles input from an incoming connection.
    pub(super) fn handle_input(&mut self, token: Token) {
        let Some(mut connection) = self.inbound.connections.remove(&token) else { return };
        let outcome = match &mut connection.role {
            ConnectionRole::Client(client) => {
                self.serve_client(token, &mut connection.connection, client)
            }
            _ => self.handle_peer_input(token, &mut connection),
        };
        match outcome {
            Ok(()) if matches!(connection.role, ConnectionRole::Operator) => {
                self.hand_off_operator_connection(connection.connection);
            }
            Ok(()) => self.flush_or_close(token, connection),
            Err(why) => {
                let from = connection.connection.stream.peer_addr();
                let from = from.map_or_else(|_| "somebody".to_owned(), |it| it.ip().to_string());
                if !why.is_empty() {
                    self.log(format!("closed a connection from {from}: {why}"));
                }
                self.release_connection(*connection);
            }
        }
    }

    /// Flushes a connection's output, and keeps the connection unless it is finished.
    fn flush_or_close(&mut self, token: Token, mut connection: Box<InboundConnection>) {
        if connection.connection.flush().is_err() {
            return self.release_connection(*connection);
        }
        if let ConnectionRole::Client(client) = &mut connection.role {
            connection.connection.compact();
            if client.is_under_backpressure(&connection.connection) {
                self.track_stalled_client(token);
            }
            let has_more =
                client.is_paused && self.protocol.readiness(client.actor) == RequestReadiness::Next;
            if has_more
                && client.can_accept_request(&connection.connection)
                && !self.inbound.paused.contains(&token)
            {
                self.inbound.readable_clients.insert(token);
            }
            match client.stage {
                ConnectionStage::HalfClosed
                    if !has_more && client.all_responses_sent(&connection.connection) =>
                {
                    return self.release_connection(*connection);
                }
                ConnectionStage::Closing if client.all_responses_sent(&connection.connection) => {
                    client.stage = ConnectionStage::Draining;
                    if connection.connection.stream.shutdown(Shutdown::Write).is_err() {
                        return self.release_connection(*connection);
                    }
                    self.inbound.readable_clients.insert(token);
                }
                _ => {}
            }
        }
        self.inbound.connections.insert(token, connection);
    }

    /// Closes an incoming connection.
    pub(super) fn disconnect(&mut self, token: Token) {
        if let Some(connection) = self.inbound.connections.remove(&token) {
            self.release_connection(*connection);
        }
    }

    /// Releases the resources of a closed connection.
    fn release_connection(&mut self, connection: InboundConnection) {
        if let ConnectionRole::Member(member) = connection.role {
            self.protocol.receive_peer_state(member.index(), &[]);
            self.peers.heartbeats.forget(member.index());
        }
        if let ConnectionRole::Client(mut client) = connection.role {
            self.notify_disconnected(&mut client);
            self.inbound.outstanding_bytes -= client.request_bytes();
            self.inbound.by_actor.remove(&client.actor);
            self.protocol.reset(client.actor);
            self.inbound.free_client_ids.push((client.actor, client.last_request_id()));
        }
    }

    /// Notifies the node, once, that a client will send no more requests. Its blocking requests are
    /// canceled, and those in progress are still answered.
    fn notify_disconnected(&mut self, client: &mut Client) {
        if !std::mem::replace(&mut client.is_disconnect_reported, true) {
            let (peer, hint) = (client.actor, PeerHint::Disconnected);
            self.step(DriverInput::PeerGone { peer, hint });
        }
    }

    /// Ends the blocking requests of a client that has closed its side, because it may be gone.
    fn cancel_blocking_requests(&mut self, client: &mut Client) {
        self.protocol.on_half_close(client.actor);
        let last = client.last_request_id();
        if std::mem::replace(&mut client.last_nonblocking, last) != last {
            self.step(DriverInput::PeerGone { peer: client.actor, hint: PeerHint::Refused });
        }
    }

    /// Handles input from a client. An error gives the reason for closing the connection, and is
    /// empty if the client closed it.
    fn serve_client(
        &mut self,
        token: Token,
        connection: &mut Connection,
        client: &mut Client,
    ) -> Result<(), String> {
        client.is_paused = false;
        if matches!(client.stage, ConnectionStage::Closing | ConnectionStage::Draining) {
            return self.discard_input(token, connection, client);
        }
        // Parse all buffered input before reading more; the rest stays in the socket.
        let mut has_more = client.stage == ConnectionStage::Open;
        let mut begun = None;
        for step in 0..STEPS_MAX {
            // Slow requests, such as scripts, must not delay the heartbeats.
            if step > 0 && self.inbound.batched == 0 {
                let now = self.now();
                if now.since(*begun.get_or_insert(now)) > TIME_SLICE_MAX {
                    break;
                }
            }
            let readiness = self.protocol.readiness(client.actor);
            let takes_next = readiness == RequestReadiness::Next;
            if !takes_next && client.is_half_closed {
                if readiness == RequestReadiness::Nothing || !self.protocol.serves_half_closed() {
                    return Err(String::new());
                }
                self.cancel_blocking_requests(client);
            }
            if !takes_next || !client.can_accept_request(connection) {
                client.is_paused = true;
                return Ok(());
            }
            if client.is_deferred && self.is_request_budget_exhausted() {
                return self.pause_client(token, client);
            }
            match self.protocol.decode(client.actor, connection.unread_input()) {
                DecodeStep::More if has_more => has_more = self.read_input(client, connection)?,
                DecodeStep::More => {
                    let has_ended = client.stage == ConnectionStage::HalfClosed;
                    if has_ended && !self.protocol.on_half_close(client.actor) {
                        self.notify_disconnected(client);
                    }
                    return Ok(());
                }
                DecodeStep::Ask { used, .. }
                    if used > LARGE_REQUEST_BYTES && self.is_request_budget_exhausted() =>
                {
                    return self.pause_client(token, client);
                }
                DecodeStep::Ask { used, request } => {
                    client.is_deferred = false;
                    self.submit_request(client, request, used);
                    connection.consume(used);
                }
                DecodeStep::Say { used, bytes } => {
                    client.queue_response(&bytes, connection);
                    connection.consume(used);
                }
                DecodeStep::Look { used } => {
                    client.queue_response(&self.encode_status(client.actor), connection);
                    connection.consume(used);
                }
                DecodeStep::Close { bytes } => {
                    client.queue_response(&bytes, connection);
                    client.write_ready_responses(connection);
                    client.stage = ConnectionStage::Closing;
                    connection.consume(connection.unread_input().len());
                    return Ok(());
                }
            }
            client.write_ready_responses(connection);
        }
        self.inbound.readable_clients.insert(token);
        Ok(())
    }

    /// Returns the response to a request for the status of the member.
    fn encode_status(&self, client: ActorId) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut view = self.driver.get().view();
        view.set("connected_clients", self.inbound.by_actor.len() as u64);
        view.set("maxclients", self.inbound.max_clients as u64);
        view.set(CLUSTER_ID_FIELD, self.directory.group);
        self.protocol.encode_view(client, &view, &mut bytes);
        bytes
    }

    /// Drops the input of a client whose connection is being closed.
    fn discard_input(
        &mut self,
        token: Token,
        connection: &mut Connection,
        client: &mut Client,
    ) -> Result<(), String> {
        if client.stage == ConnectionStage::Draining && self.read_input(client, connection)? {
            self.inbound.readable_clients.insert(token);
        }
        connection.consume(connection.unread_input().len());
        Ok(())
    }

    /// Reads input from a client. Returns whether more may be available.
    fn read_input(
        &mut self,
        client: &mut Client,
        connection: &mut Connection,
    ) -> Result<bool, String> {
        match connection.fill_input(&mut self.inbound.buffer) {
            Ok(ReadStatus::More) => Ok(true),
            Ok(ReadStatus::Drained) => Ok(client.is_half_closed),
            Ok(ReadStatus::Closed) if client.stage == ConnectionStage::Open => {
                client.stage = ConnectionStage::HalfClosed;
                Ok(false)
            }
            Ok(ReadStatus::Closed) | Err(_) => Err(String::new()),
        }
    }

    /// Registers a request that took `used` bytes of input, and delivers it to the node.
    fn submit_request(&mut self, client: &mut Client, request: ParsedRequest, used: usize) {
        let size =
            if let ParsedRequest::Encoded(request) = &request { request.body.len() } else { used };
        self.inbound.outstanding_bytes += size;
        let id = client.register_request(size, self.time.turn_started_at);
        self.protocol.on_request_numbered(client.actor, id);
        match request {
            ParsedRequest::Encoded(request) => self.deliver_request(client.actor, id, &request),
            ParsedRequest::Direct { is_slow } => {
                self.add_to_batch(Sender { actor: client.actor, msg_id: Some(id) }, is_slow);
            }
        }
    }

    /// Delivers a request to the node.
    fn deliver_request(&mut self, from: ActorId, id: u64, request: &EncodedRequest) {
        self.step(DriverInput::Message(
            request.as_incoming(Sender { actor: from, msg_id: Some(id) }),
        ));
    }

    /// Delivers the follow-up requests that the door returned instead of responses.
    pub(super) fn deliver_follow_ups(&mut self) {
        for (from, id, request) in std::mem::take(&mut self.inbound.follow_ups) {
            self.deliver_request(from, id, &request);
        }
    }

    /// Encodes the node's response and queues it for the client.
    pub(super) fn respond_to_client(&mut self, now: Instant, message: &Outgoing) {
        let Some(&token) = self.inbound.by_actor.get(&message.to) else { return };
        let Some(connection) = self.inbound.connections.get_mut(&token) else { return };
        let ConnectionRole::Client(client) = &mut connection.role else { return };
        let Some((id, position)) =
            message.in_reply_to.and_then(|id| Some((id, client.position_of(id)?)))
        else {
            return;
        };
        let before = client.request_bytes();
        let latency = now.since(client.received_at(position));
        let protocol = &mut *self.protocol;
        let mut followup = None;
        let mut has_failed = is_failure(message);
        client.set_response(position, &mut connection.connection, |out| {
            let start = out.len();
            followup = protocol.encode_response(id, message, out);
            has_failed |= message.name != "error" && protocol.is_error_reply(&out[start..]);
            let is_dropped =
                followup.is_some() || protocol.readiness(message.to) == RequestReadiness::Nothing;
            if is_dropped {
                out.truncate(start);
            }
            !is_dropped
        });
        if let Some(next) = followup {
            let id = client.replace_with_follow_up(position);
            protocol.on_request_numbered(client.actor, id);
            if client.is_half_closed {
                // The follow-up request must not block either.
                self.inbound.readable_clients.insert(token);
            }
            return self.inbound.follow_ups.push((client.actor, id, next));
        }
        self.handles.statistics.connections.record(latency, has_failed);
        if protocol.readiness(client.actor) == RequestReadiness::Nothing {
            client.abort_requests();
        }
        self.inbound.outstanding_bytes -= before - client.request_bytes();
        client.write_ready_responses(&mut connection.connection);
        self.inbound.needs_flush.insert(token);
    }

    /// Pauses a client whose next request is too large to accept now.
    fn pause_client(&mut self, token: Token, client: &mut Client) -> Result<(), String> {
        (client.is_paused, client.is_deferred) = (true, true);
        self.inbound.paused.insert(token);
        Ok(())
    }

    /// Returns whether large requests must wait for outstanding ones to complete.
    fn is_request_budget_exhausted(&self) -> bool {
        self.inbound.outstanding_bytes >= OPEN_BYTES_MAX / self.peers.incarnations.len()
    }

    /// Flushes each client's output in one write, and resumes paused clients if possible.
    pub(super) fn flush_clients(&mut self) {
        if !self.is_request_budget_exhausted() {
            self.inbound.readable_clients.extend(std::mem::take(&mut self.inbound.paused));
        }
        for token in std::mem::take(&mut self.inbound.needs_flush) {
            // Most clients only need the write, and stay in the map.
            if let Some(InboundConnection {
                connection, role: ConnectionRole::Client(client), ..
            }) = self.inbound.connections.get_mut(&token).map(AsMut::as_mut)
                && client.stage == ConnectionStage::Open
                && !client.is_paused
                && connection.flush().is_ok()
                && !client.is_under_backpressure(connection)
            {
                connection.compact();
                continue;
            }
            if let Some(connection) = self.inbound.connections.remove(&token) {
                self.flush_or_close(token, connection);
            }
        }
    }
}
