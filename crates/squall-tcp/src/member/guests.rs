//! Incoming connections, from other members and from clients.

use std::io::{self, Write};
use std::net::Shutdown;

use mio::event::Source;
use mio::{Interest, Token};
use squall_node::{ActorId, DriverInput, Duration, Outgoing, PeerHint, Sender};

use super::door::{Encoded, Parsed};
use super::{CLIENTS, MEMBERS, Runtime};
use crate::client::{Client, Stage};
use crate::connection::{Connection, Filled};
use crate::door::{Step, Takes};
use crate::secure::Security;

/// Maximum number of connections on the member port: one per member, plus some that are closing.
const PEER_CONNECTIONS_MAX: usize = 64;
/// Approximate limit on the size of a group's outstanding requests, divided among its members. At
/// the limit, large requests wait for others to complete.
const OPEN_BYTES_MAX: usize = 32 << 20;
/// Size above which a request counts as large and is subject to [`OPEN_BYTES_MAX`].
const LONG_BYTES: usize = 4 << 10;
/// Maximum number of steps for one client before the next client is served.
const STEPS_MAX: usize = 256;
/// Maximum time for those steps.
const SLICE_MAX: Duration = Duration::from_millis(20);

/// An incoming connection.
pub(super) struct Inbound {
    pub(super) connection: Connection,
    pub(super) role: Role,
}

pub(super) enum Role {
    /// The peer has not sent its hello yet.
    Stranger,
    /// The peer is not in this group yet. Its messages are ignored until it reconnects.
    Waits,
    Member(ActorId),
    /// An operator's tool, whose connection is about to be handed off.
    Operator,
    Client(Client),
}

impl Runtime<'_> {
    /// Accepts all pending connections on the client or member listener.
    pub(super) fn accept(&mut self, is_client: bool) {
        loop {
            let listener = if is_client { self.clients.as_ref() } else { Some(&self.members) };
            let Some(listener) = listener else { return };
            // A failure affects only this one connection.
            let (mut stream, from) = match listener.accept() {
                Ok(found) => found,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                // No new event will report the pending connection, so retry in the next turn.
                Err(_) => {
                    return self.inbound.ready_listeners.push(if is_client {
                        CLIENTS
                    } else {
                        MEMBERS
                    });
                }
            };
            let clients = self.inbound.by_actor.len();
            let (count, most) = match is_client {
                true => (clients, self.inbound.clients_max),
                false => (self.inbound.guests.len() - clients, PEER_CONNECTIONS_MAX),
            };
            if count >= most && is_client {
                stream.write_all(&self.door.full()).ok();
                self.remark(format!(
                    "rejected a client from {}: the limit of {most} clients has been reached",
                    from.ip()
                ));
                continue;
            }
            if count >= most {
                // Real members send a hello immediately, so evict the oldest silent connection.
                let is_silent = |guest: &Inbound| matches!(guest.role, Role::Stranger);
                let silent = self.inbound.guests.iter().find(|(_, guest)| is_silent(guest));
                let Some((&silent, _)) = silent else { continue };
                self.inbound.guests.remove(&silent);
                self.remark(format!(
                    "the member port has reached its limit of {most} connections; closed an idle \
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
            let Ok(tls) = security.map(Security::guest).transpose() else { continue };
            let connection = Connection::secured(stream, tls);
            let role = if is_client { self.welcome(token) } else { Role::Stranger };
            self.inbound.guests.insert(token, Box::new(Inbound { connection, role }));
        }
    }

    /// Allocates a client name, which identifies its session and is unique across members and
    /// incarnations. Also returns the number of requests already made under that name.
    pub(super) fn client(&mut self) -> (ActorId, u64) {
        if let Some((peer, asked)) = self.inbound.free.pop() {
            // The node may still consider the previous, single-request client connected.
            self.step(DriverInput::PeerGone { peer, hint: PeerHint::Left });
            return (peer, asked);
        }
        let me = &self.options.members[self.options.me].name;
        // No name is free, so the number of names in use is the next unused number.
        let number = self.inbound.by_actor.len() + self.callers.len();
        (self.driver.get_mut().meet(&format!("{me}.{:016x}.{number}", self.time.key.0)), 0)
    }

    fn welcome(&mut self, token: Token) -> Role {
        let (actor, asked) = self.client();
        self.inbound.by_actor.insert(actor, token);
        self.door.reset(actor);
        Role::Client(Client::new(actor, asked))
    }

    /// Reads and handles input from an incoming connection.
    pub(super) fn hear(&mut self, token: Token) {
        let Some(mut guest) = self.inbound.guests.remove(&token) else { return };
        let outcome = match &mut guest.role {
            Role::Client(client) => self.serve(token, &mut guest.connection, client),
            _ => self.listen(token, &mut guest),
        };
        match outcome {
            Ok(()) if matches!(guest.role, Role::Operator) => self.hand_off(guest.connection),
            Ok(()) => self.keep(token, guest),
            Err(why) => {
                let from = guest.connection.stream.peer_addr();
                let from = from.map_or_else(|_| "somebody".to_owned(), |it| it.ip().to_string());
                if !why.is_empty() {
                    self.remark(format!("closed a connection from {from}: {why}"));
                }
                self.leave(*guest);
            }
        }
    }

    /// Flushes a connection's output, and keeps the connection unless it is finished.
    fn keep(&mut self, token: Token, mut guest: Box<Inbound>) {
        if guest.connection.flush().is_err() {
            return self.leave(*guest);
        }
        if let Role::Client(client) = &mut guest.role {
            if client.is_subscriber {
                guest.connection.compact();
            }
            if client.is_backed_up(&guest.connection) {
                self.watch_stall(token);
            }
            let has_more = client.is_held && self.door.takes(client.actor) == Takes::Next;
            if has_more && client.may_ask(&guest.connection) && !self.inbound.held.contains(&token)
            {
                self.inbound.unread.insert(token);
            }
            match client.stage {
                Stage::HasEnded if !has_more && client.all_responses_sent(&guest.connection) => {
                    return self.leave(*guest);
                }
                Stage::Leaves if client.all_responses_sent(&guest.connection) => {
                    client.stage = Stage::Drains;
                    if guest.connection.stream.shutdown(Shutdown::Write).is_err() {
                        return self.leave(*guest);
                    }
                    self.inbound.unread.insert(token);
                }
                _ => {}
            }
        }
        self.inbound.guests.insert(token, guest);
    }

    /// Closes an incoming connection.
    pub(super) fn disconnect(&mut self, token: Token) {
        if let Some(guest) = self.inbound.guests.remove(&token) {
            self.leave(*guest);
        }
    }

    /// Releases the resources of a closed connection.
    fn leave(&mut self, guest: Inbound) {
        if let Role::Member(member) = guest.role {
            self.door.hear_shared(member.index(), &[]);
            self.peers.heartbeats.forget(member.index());
        }
        if let Role::Client(mut client) = guest.role {
            self.notify_disconnected(&mut client);
            self.inbound.open_bytes -= client.asking();
            self.inbound.by_actor.remove(&client.actor);
            self.door.reset(client.actor);
            self.inbound.free.push((client.actor, client.asked()));
        }
    }

    /// Notifies the node, once, that a client will send no more requests. Its blocking requests are
    /// canceled, and those in progress are still answered.
    fn notify_disconnected(&mut self, client: &mut Client) {
        if !std::mem::replace(&mut client.is_gone, true) {
            let (peer, hint) = (client.actor, PeerHint::Disconnected);
            self.step(DriverInput::PeerGone { peer, hint });
        }
    }

    /// Ends the blocking requests of a client that has closed its side, because it may be gone.
    fn unblock(&mut self, client: &mut Client) {
        self.door.half_close(client.actor);
        let last = client.asked();
        if std::mem::replace(&mut client.last_nonblocking, last) != last {
            self.step(DriverInput::PeerGone { peer: client.actor, hint: PeerHint::Refused });
        }
    }

    /// Handles input from a client. An error gives the reason for closing the connection, and is
    /// empty if the client closed it.
    fn serve(
        &mut self,
        token: Token,
        connection: &mut Connection,
        client: &mut Client,
    ) -> Result<(), String> {
        client.is_held = false;
        if matches!(client.stage, Stage::Leaves | Stage::Drains) {
            if client.stage == Stage::Drains && self.read(client, connection)? {
                self.inbound.unread.insert(token);
            }
            connection.take(connection.unread().len());
            return Ok(());
        }
        // Parse all buffered input before reading more; the rest stays in the socket.
        let mut has_more = client.stage == Stage::Talks;
        let mut begun = None;
        for step in 0..STEPS_MAX {
            // Slow requests, such as scripts, must not delay the heartbeats.
            if step > 0 && self.inbound.batched == 0 {
                let now = self.now();
                if now.since(*begun.get_or_insert(now)) > SLICE_MAX {
                    break;
                }
            }
            let takes = self.door.takes(client.actor);
            let takes_next = takes == Takes::Next;
            if !takes_next && client.ends {
                if takes == Takes::Nothing || !self.door.serves_half_closed() {
                    return Err(String::new());
                }
                self.unblock(client);
            }
            if !takes_next || !client.may_ask(connection) {
                client.is_held = true;
                return Ok(());
            }
            if client.is_late && self.has_enough() {
                return self.hold(token, client);
            }
            match self.door.decode(client.actor, connection.unread()) {
                Step::More if has_more => has_more = self.read(client, connection)?,
                Step::More => {
                    if client.stage == Stage::HasEnded && !self.door.half_close(client.actor) {
                        self.notify_disconnected(client);
                    }
                    return Ok(());
                }
                Step::Ask { used, .. } if used > LONG_BYTES && self.has_enough() => {
                    return self.hold(token, client);
                }
                Step::Ask { used, request } => {
                    client.is_late = false;
                    self.ask(client, request, used);
                    connection.take(used);
                }
                Step::Say { used, bytes } => {
                    client.say(&bytes, connection);
                    connection.take(used);
                }
                Step::Look { used } => {
                    let mut bytes = Vec::new();
                    self.door.show(client.actor, &self.driver.get().view(), &mut bytes);
                    client.say(&bytes, connection);
                    connection.take(used);
                }
                Step::Close { bytes } => {
                    client.say(&bytes, connection);
                    client.tell(connection);
                    client.stage = Stage::Leaves;
                    connection.take(connection.unread().len());
                    return Ok(());
                }
            }
            client.tell(connection);
        }
        self.inbound.unread.insert(token);
        Ok(())
    }

    /// Reads input from a client. Returns whether more may be available.
    fn read(&mut self, client: &mut Client, connection: &mut Connection) -> Result<bool, String> {
        match connection.fill(&mut self.inbound.buffer) {
            Ok(Filled::More) => Ok(true),
            Ok(Filled::Drained) => Ok(client.ends),
            Ok(Filled::Closed) if client.stage == Stage::Talks => {
                client.stage = Stage::HasEnded;
                Ok(false)
            }
            Ok(Filled::Closed) | Err(_) => Err(String::new()),
        }
    }

    /// Registers a request that took `used` bytes of input, and delivers it to the node.
    fn ask(&mut self, client: &mut Client, request: Parsed, used: usize) {
        let size = if let Parsed::Encoded(request) = &request { request.body.len() } else { used };
        self.inbound.open_bytes += size;
        let id = client.ask(size);
        self.door.asked(client.actor, id);
        match request {
            Parsed::Encoded(request) => self.pass_on(client.actor, id, &request),
            Parsed::Direct { is_slow } => {
                self.add_to_batch(Sender { actor: client.actor, msg_id: Some(id) }, is_slow);
            }
        }
    }

    /// Delivers a request to the node.
    fn pass_on(&mut self, from: ActorId, id: u64, request: &Encoded) {
        self.step(DriverInput::Message(request.arrival(Sender { actor: from, msg_id: Some(id) })));
    }

    /// Delivers the follow-up requests that the door returned instead of responses.
    pub(super) fn ask_instead(&mut self) {
        for (from, id, request) in std::mem::take(&mut self.inbound.instead) {
            self.pass_on(from, id, &request);
        }
    }

    /// Encodes the node's response and queues it for the client.
    pub(super) fn answer(&mut self, message: &Outgoing) {
        let Some(&token) = self.inbound.by_actor.get(&message.to) else { return };
        let Some(guest) = self.inbound.guests.get_mut(&token) else { return };
        let Role::Client(client) = &mut guest.role else { return };
        let Some((id, position)) =
            message.in_reply_to.and_then(|id| Some((id, client.position_of(id)?)))
        else {
            return;
        };
        let before = client.asking();
        let door = &mut *self.door;
        let mut followup = None;
        client.answer(position, &mut guest.connection, |out| {
            let start = out.len();
            followup = door.answer(id, message, out);
            let is_dropped = followup.is_some() || door.takes(message.to) == Takes::Nothing;
            if is_dropped {
                out.truncate(start);
            }
            !is_dropped
        });
        if let Some(next) = followup {
            let id = client.ask_instead(position);
            door.asked(client.actor, id);
            if client.ends {
                // The follow-up request must not block either.
                self.inbound.unread.insert(token);
            }
            return self.inbound.instead.push((client.actor, id, next));
        }
        if door.takes(client.actor) == Takes::Nothing {
            client.forget();
        }
        self.inbound.open_bytes -= before - client.asking();
        client.tell(&mut guest.connection);
        self.inbound.told.insert(token);
    }

    /// Pauses a client whose next request is too large to accept now.
    fn hold(&mut self, token: Token, client: &mut Client) -> Result<(), String> {
        (client.is_held, client.is_late) = (true, true);
        self.inbound.held.insert(token);
        Ok(())
    }

    /// Returns whether large requests must wait for outstanding ones to complete.
    fn has_enough(&self) -> bool {
        self.inbound.open_bytes >= OPEN_BYTES_MAX / self.peers.lives.len()
    }

    /// Flushes each client's output in one write, and resumes paused clients if possible.
    pub(super) fn write(&mut self) {
        if !self.has_enough() {
            self.inbound.unread.append(&mut self.inbound.held);
        }
        for token in std::mem::take(&mut self.inbound.told) {
            if let Some(guest) = self.inbound.guests.remove(&token) {
                self.keep(token, guest);
            }
        }
    }
}
