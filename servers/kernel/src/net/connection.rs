//! The life of a stream: connecting, the segments that arrive, and closing.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::{Ipv4Addr, SocketAddrV4};

use super::listener::ConnectionRequest;
use super::socket::{Address, Socket};
use super::stream::{Kind, State, Stream};
use crate::abi::{
    ANY_EVENT, EAGAIN, EALREADY, ECONNABORTED, ECONNREFUSED, ECONNRESET, EINPROGRESS, EINVAL,
    EISCONN, ENETUNREACH, ENOTCONN, EPIPE, READABLE, SO_LINGER, SOL_SOCKET, WRITABLE,
};
use crate::calls::{Caller, Outcome, Stop, fail, require, unsupported};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::kernel::{INTERNET, OUTSIDE_ROUTE};
use crate::scheduler::Wait;
use crate::{Args, Frame, Segment};

/// Linux's default size of a receive buffer. Unread bytes beyond it count as still with the sender,
/// so a reset discards them.
const RECEIVE_BUFFER_BYTES: usize = 128 << 10;
/// The value of `SO_LINGER` that makes `close` abort the connection.
const ABORTS_ON_CLOSE: u64 = 1;
const SHUT_RD: u32 = 0;
const SHUT_WR: u32 = 1;
const SHUT_RDWR: u32 = 2;

/// The name server in `/etc/resolv.conf`, which does not exist.
const RESOLVER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 53);

impl Kernel {
    pub(crate) fn receive_segment(&mut self, end: u64, segment: Segment) {
        self.deliver((end, false), segment);
    }

    pub(super) fn deliver(&mut self, route: (u64, bool), segment: Segment) {
        let Some(&id) = self.network.ends.get(&route.0) else {
            match segment {
                Segment::Connect { src, dest } => {
                    let [src, dest] = [src, dest].map(Address::Inet);
                    self.offer_connection(ConnectionRequest { route, src, dest, process: 0 });
                }
                Segment::Data { .. } | Segment::Accept | Segment::Probe => {
                    self.transmit(route, Segment::Reset);
                }
                Segment::Finish | Segment::Reset | Segment::Vanish => {
                    self.network.deferred.retain(|request| request.route != route);
                }
                _ => {}
            }
            return;
        };
        let Ok(stream) = self.stream(id) else { return };
        let events = match segment {
            Segment::Accept => {
                stream.state = State::Connected;
                ANY_EVENT
            }
            // Linux aborts a connection that receives data after a full shutdown.
            Segment::Data { .. } if stream.is_read_shut && stream.is_write_shut => {
                self.transmit(route, Segment::Reset);
                return self.abort(id, ECONNRESET);
            }
            Segment::Data { bytes } => {
                stream.lengths.extend((stream.kind == Kind::Packets).then_some(bytes.len()));
                stream.received.extend(bytes);
                READABLE
            }
            Segment::Window { bytes } => {
                let had_room = stream.has_room();
                stream.credit += bytes;
                if had_room { 0 } else { WRITABLE }
            }
            Segment::Finish => {
                (stream.is_read_shut, stream.has_finished) = (true, true);
                ANY_EVENT
            }
            // A sender keeps probing a closed window, which a restarted peer answers with a reset.
            Segment::Vanish if !stream.has_room() => {
                return self.transmit(route, Segment::Data { bytes: Vec::new() });
            }
            Segment::Vanish | Segment::Probe => return,
            Segment::Stalled { is_probe } => return self.begin_stall(id, is_probe),
            Segment::Acknowledged => return self.end_stall(id),
            _ if stream.state == State::Connecting => {
                let peer = self.socket(id).peer.clone();
                self.report_endpoint(&peer, false);
                return self.abort(id, ECONNREFUSED);
            }
            // Once both ends have finished, the connection is already gone.
            _ if stream.has_finished && stream.is_write_shut => return self.abort(id, 0),
            _ if stream.has_finished => return self.abort(id, EPIPE),
            _ => {
                stream.received.truncate(RECEIVE_BUFFER_BYTES);
                return self.abort(id, ECONNRESET);
            }
        };
        self.restart_keep_alive(id);
        self.notify(id, events);
    }

    /// See [`Frame::Endpoint`].
    pub(super) fn report_endpoint(&mut self, address: &Address, is_served: bool) {
        const REPORTED_MAX: usize = 1_024;

        let name = match address {
            _ if self.delays.is_none() => return,
            Address::Inet(address) => format!("port {}", address.port()),
            Address::Unix(path) => String::from_utf8_lossy(path).into_owned(),
            _ => return,
        };
        let frame = Frame::Endpoint { name, is_served };
        let reported = &mut self.network.reported_endpoints;
        if reported.len() < REPORTED_MAX && !reported.contains(&frame) {
            reported.push(frame.clone());
            self.observations.push(frame);
        }
    }

    /// Closes a stream in both directions. Its next call fails with `error`, unless that is 0.
    pub(super) fn abort(&mut self, id: FileId, error: i32) {
        let Ok(stream) = self.stream(id) else { return };
        (stream.is_read_shut, stream.is_write_shut) = (true, true);
        stream.state = if stream.kind == Kind::Tcp { State::Closed } else { stream.state };
        let end = stream.end;
        self.network.ends.remove(&end);
        self.timers.remove(&id);
        self.file(id).socket.iter_mut().for_each(|socket| socket.error = error);
        self.notify(id, ANY_EVENT);
    }

    pub(crate) fn close_stream(&mut self, stream: &Stream, socket: Option<&Socket>) {
        self.notify_peer_of_close(stream, socket);
        for rights in &stream.rights {
            self.release_all(&rights.files);
        }
    }

    fn notify_peer_of_close(&mut self, stream: &Stream, socket: Option<&Socket>) {
        if self.network.ends.remove(&stream.end).is_none() {
            return;
        }
        let (route, peer) =
            ((stream.end, stream.is_local), self.network.ends.get(&(stream.end ^ 1)));
        let linger = socket
            .filter(|_| stream.kind == Kind::Tcp)
            .and_then(|socket| socket.option(SOL_SOCKET, SO_LINGER));
        let aborts = stream.has_data() || stream.must_abort || linger == Some(ABORTS_ON_CLOSE);
        match (stream.kind, peer) {
            (Kind::Tcp, _) if aborts => self.transmit(route, Segment::Reset),
            (Kind::Tcp, _) | (_, None) => self.transmit(route, Segment::Finish),
            (_, Some(&peer)) => self.abort(peer, if aborts { ECONNRESET } else { 0 }),
        }
        let was_accepted = stream.kind == Kind::Tcp && stream.end & 1 == 1;
        if let Some(socket) = socket.filter(|_| was_accepted && !aborts && !stream.has_finished) {
            self.enter_time_wait(socket);
        }
    }
}

impl Caller<'_> {
    pub(crate) fn connect(&mut self, [fd, address, length, ..]: Args) -> Outcome {
        let id = self.lookup_socket(fd)?;
        let address = self.load_address(id, address, length)?;
        let address = self.resolve_peer(address)?;
        let stream = match &mut self.kernel.file(id).object {
            Object::Stream(stream) => stream,
            Object::Datagrams(_) => return self.connect_datagrams(id, address),
            _ => return fail(EISCONN),
        };
        let is_new = stream.state == State::Idle;
        match address {
            Address::Inet(dest) if is_new => self.begin_connection(id, dest)?,
            Address::Unix(_) if is_new => return self.connect_unix(id, &address),
            Address::Unspecified if stream.kind == Kind::Tcp => return self.disconnect(id),
            _ => require(!is_new, EINVAL)?,
        }
        let is_blocking = self.kernel.file(id).is_blocking();
        let stream = self.kernel.stream(id)?;
        match stream.state {
            _ if !stream.is_unreported => fail(EISCONN),
            _ if is_new && !is_blocking => fail(EINPROGRESS),
            State::Connecting if !is_blocking => fail(EALREADY),
            State::Connecting => self
                .wait_for_file(id, WRITABLE, 0)
                .map_err(|stop| if stop == Stop::Block { stop } else { EINPROGRESS.into() }),
            State::Connected => {
                stream.is_unreported = false;
                Ok(0)
            }
            State::Idle | State::Closed => {
                let error = self.kernel.socket(id).take_error();
                self.disconnect(id).and(error).and(fail(ECONNABORTED))
            }
        }
    }

    /// Returns a TCP socket to the state in which it can connect.
    fn disconnect(&mut self, id: FileId) -> Outcome {
        let idle = Stream::new(Kind::Tcp, State::Idle, u64::MAX, true);
        let mut stream = core::mem::replace(self.kernel.stream(id)?, idle);
        stream.must_abort = true;
        self.kernel.timers.remove(&id);
        self.kernel.close_stream(&stream, None);
        Ok(0)
    }

    /// Halts a standalone node that needs a real socket. It would otherwise fail for a reason that
    /// is not its fault. Programs cope without a name server.
    pub(super) fn require_own_peer(&self, dest: SocketAddrV4) -> Outcome<()> {
        const DNS_PORT: u16 = 53;
        if self.kernel.is_standalone() && dest.port() != DNS_PORT {
            return unsupported(format!("uses a socket to reach {dest}, outside the node"));
        }
        Ok(())
    }

    fn begin_connection(&mut self, id: FileId, dest: SocketAddrV4) -> Outcome<()> {
        if self.kernel.is_standalone()
            && (!self.kernel.is_reachable(*dest.ip())
                || self.kernel.find_listener(&Address::Inet(dest)).is_none())
        {
            self.require_own_peer(dest)?;
        }
        let (src, dest) = self.route(id, dest)?;
        let (end, is_local) = (self.kernel.new_end(), self.kernel.is_local(*dest.ip()));
        let socket = self.kernel.socket(id);
        (socket.local, socket.peer) = (Address::Inet(src), Address::Inet(dest));
        *self.kernel.stream(id)? = Stream::new(Kind::Tcp, State::Connecting, end, is_local);
        self.kernel.network.ends.insert(end, id);
        self.kernel.transmit((end, is_local), Segment::Connect { src, dest });
        Ok(())
    }

    /// Binds a socket if it is not bound, and returns the addresses of its traffic to `dest`.
    pub(super) fn route(
        &mut self,
        id: FileId,
        mut dest: SocketAddrV4,
    ) -> Outcome<(SocketAddrV4, SocketAddrV4)> {
        if !self.kernel.is_reachable(*dest.ip()) {
            let is_alone = self.kernel.delays.is_some();
            self.kernel.report_missing(if is_alone { INTERNET } else { OUTSIDE_ROUTE });
            return fail(ENETUNREACH);
        } else if dest == RESOLVER {
            self.kernel.report_missing(INTERNET);
        }
        let mut src = self.kernel.bind_if_unbound(id)?;
        if dest.ip().is_unspecified() {
            dest.set_ip(Ipv4Addr::LOCALHOST);
        }
        if src.ip().is_unspecified() {
            src.set_ip(match *dest.ip() {
                super::IPV6_LOOPBACK => super::IPV6_LOOPBACK,
                ip if ip.is_loopback() => Ipv4Addr::LOCALHOST,
                _ => self.kernel.ip(),
            });
        }
        require(!src.ip().is_loopback() || self.kernel.is_local(*dest.ip()), EINVAL)?;
        Ok((src, dest))
    }

    fn connect_unix(&mut self, id: FileId, address: &Address) -> Outcome {
        let name = self.find_unix_name(address);
        self.kernel.report_endpoint(address, name.is_ok());
        let name = name?;
        let (end, src) = (self.kernel.new_end(), self.kernel.socket(id).local.clone());
        let listener = self.kernel.find_listener(&name).ok_or(ECONNREFUSED)?;
        if self.kernel.is_backlog_full(listener) {
            require(self.kernel.file(id).is_blocking(), EAGAIN)?;
            return self.wait_restartably(Wait::Backlog);
        }
        self.kernel.socket(id).peer_creator = self.kernel.socket(listener).creator;
        let stream = self.kernel.stream(id)?;
        *stream = Stream::new(stream.kind, State::Connected, end, true);
        self.kernel.socket(id).peer = name.clone();
        self.kernel.network.ends.insert(end, id);
        let route = (end ^ 1, true);
        self.kernel.offer_connection(ConnectionRequest {
            route,
            src,
            dest: name,
            process: self.pid,
        });
        Ok(0)
    }

    pub(crate) fn shutdown(&mut self, [fd, how, ..]: Args) -> Outcome {
        let (id, how) = (self.lookup_socket(fd)?, how as u32);
        require(how <= SHUT_RDWR, EINVAL)?;
        let stream = match &mut self.kernel.file(id).object {
            Object::Stream(stream) => stream,
            Object::Listener(_) if how == SHUT_WR => return Ok(0),
            Object::Listener(_) => return Ok(self.kernel.stop_listening(id)),
            _ => return self.shut_down_datagrams(id, how != SHUT_WR),
        };
        let (kind, route, was_shut) =
            (stream.kind, (stream.end, stream.is_local), stream.is_write_shut);
        let is_gone = stream.state != State::Connected || stream.has_finished && was_shut;
        if stream.state == State::Connecting {
            return self.disconnect(id);
        }
        require(kind != Kind::Tcp || !is_gone, ENOTCONN)?;
        stream.is_read_shut |= how != SHUT_WR;
        stream.is_write_shut |= how != SHUT_RD;
        // A Unix socket's peer learns at once that nothing is read any more.
        if let Some(&peer) = self.kernel.network.ends.get(&(route.0 ^ 1))
            && kind != Kind::Tcp
            && how != SHUT_WR
        {
            self.kernel.stream(peer)?.is_write_shut = true;
            self.kernel.notify(peer, ANY_EVENT);
        }
        if how != SHUT_RD && !was_shut {
            self.kernel.transmit(route, Segment::Finish);
        }
        self.kernel.notify(id, ANY_EVENT);
        Ok(0)
    }
}
