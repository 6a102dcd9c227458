//! The life of a stream: connecting, the segments that arrive, and closing.

use core::net::{Ipv4Addr, SocketAddrV4};

use super::socket::{Address, Socket};
use super::stream::{Kind, State, Stream};
use crate::abi::{
    ANY_EVENT, EALREADY, ECONNABORTED, ECONNREFUSED, ECONNRESET, EINPROGRESS, EINVAL, EISCONN,
    ENETUNREACH, ENOTCONN, EPIPE, ETIMEDOUT, IPPROTO_TCP, READABLE, SECOND, SO_KEEPALIVE,
    SO_LINGER, SOL_SOCKET, TCP_KEEPIDLE, WRITABLE,
};
use crate::calls::{Caller, Outcome, Stop, fail, require};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::time::timers::{Action, Timer};
use crate::{Args, Segment};

/// Linux's default for the idle time before the first keep-alive probe, in seconds.
const KEEP_ALIVE_SECONDS: u64 = 7_200;
/// The value of `SO_LINGER` that makes `close` abort the connection.
const ABORTS_ON_CLOSE: u64 = 1;
const SHUT_RD: u32 = 0;
const SHUT_WR: u32 = 1;
const SHUT_RDWR: u32 = 2;

impl Kernel {
    pub(crate) fn receive_segment(&mut self, end: u64, segment: Segment) {
        self.deliver((end, false), segment);
    }

    pub(super) fn deliver(&mut self, route: (u64, bool), segment: Segment) {
        let Some(&id) = self.network.ends.get(&route.0) else {
            match segment {
                Segment::Connect { src, dest } => {
                    self.offer_connection(route, Address::Inet(src), &Address::Inet(dest));
                }
                Segment::Data { .. } | Segment::Accept => self.transmit(route, Segment::Reset),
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
            Segment::Vanish => return self.start_keep_alive(id),
            _ if stream.state == State::Connecting => return self.abort(id, ECONNREFUSED),
            // Once both ends have finished, the connection is already gone.
            _ if stream.has_finished && stream.is_write_shut => return self.abort(id, 0),
            _ if stream.has_finished => return self.abort(id, EPIPE),
            _ => return self.abort(id, ECONNRESET),
        };
        self.notify(id, events);
    }

    /// Closes a stream in both directions. Its next call fails with `error`, unless that is 0.
    fn abort(&mut self, id: FileId, error: i32) {
        let Ok(stream) = self.stream(id) else { return };
        (stream.is_read_shut, stream.is_write_shut) = (true, true);
        stream.state = if stream.kind == Kind::Tcp { State::Closed } else { stream.state };
        let end = stream.end;
        self.network.ends.remove(&end);
        self.file(id).socket.iter_mut().for_each(|socket| socket.error = error);
        self.notify(id, ANY_EVENT);
    }

    fn start_keep_alive(&mut self, id: FileId) {
        let now = self.clock.now;
        let Some(socket) = &self.file(id).socket else { return };
        if socket.option(SOL_SOCKET, SO_KEEPALIVE).is_some_and(|is_on| is_on != 0) {
            let seconds = socket.option(IPPROTO_TCP, TCP_KEEPIDLE).unwrap_or(KEEP_ALIVE_SECONDS);
            let deadline = now + u64::from(seconds as u32) * SECOND;
            self.timers.insert(id, Timer { deadline, interval: 0, action: Action::KeepAlive });
        }
    }

    pub(crate) fn time_out_connection(&mut self, id: FileId) {
        if self.stream(id).is_ok_and(|stream| stream.state == State::Connected) {
            self.abort(id, ETIMEDOUT);
        }
    }

    pub(crate) fn close_stream(&mut self, stream: &Stream, socket: Option<&Socket>) {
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
    }
}

impl Caller<'_> {
    pub(crate) fn connect(&mut self, [fd, address, length, ..]: Args) -> Outcome {
        let id = self.lookup_socket(fd)?;
        let address = self.load_address(id, address, length)?;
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
        self.kernel.close_stream(&stream, None);
        Ok(0)
    }

    fn begin_connection(&mut self, id: FileId, dest: SocketAddrV4) -> Outcome<()> {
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
            self.kernel.report_missing("a route to any address outside the cluster");
            return fail(ENETUNREACH);
        }
        let mut src = self.kernel.bind_if_unbound(id)?;
        if dest.ip().is_unspecified() {
            dest.set_ip(Ipv4Addr::LOCALHOST);
        }
        if src.ip().is_unspecified() {
            src.set_ip(if dest.ip().is_loopback() {
                Ipv4Addr::LOCALHOST
            } else {
                self.kernel.ip()
            });
        }
        require(!src.ip().is_loopback() || self.kernel.is_local(*dest.ip()), EINVAL)?;
        Ok((src, dest))
    }

    fn connect_unix(&mut self, id: FileId, address: &Address) -> Outcome {
        let name = self.find_unix_name(address)?;
        let (end, src) = (self.kernel.new_end(), self.kernel.socket(id).local.clone());
        require(self.kernel.find_listener(&name).is_some(), ECONNREFUSED)?;
        let stream = self.kernel.stream(id)?;
        *stream = Stream::new(stream.kind, State::Connected, end, true);
        self.kernel.socket(id).peer = name.clone();
        self.kernel.network.ends.insert(end, id);
        self.kernel.offer_connection((end ^ 1, true), src, &name);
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
