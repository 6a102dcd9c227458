//! Listening sockets, and the connections that wait in them.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::socket::{Address, Socket};
use super::stream::{Kind, State, Stream};
use crate::abi::{ANY_EVENT, EADDRINUSE, EINVAL, EOPNOTSUPP, O_NONBLOCK, O_RDWR, READABLE};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::scheduler::Wait;
use crate::{Args, Segment};

/// The limit on a backlog, and on the attempts that wait for room in one. Further ones are reset.
pub(crate) const BACKLOG_MAX: usize = 4_096;

pub(crate) struct Listener {
    kind: Kind,
    /// As on Linux, the queue holds one connection more than this.
    backlog: usize,
    pub(crate) queue: VecDeque<FileId>,
}

/// An attempt to connect, whose end on this machine will be `route`.
pub(super) struct ConnectionRequest {
    pub(super) route: (u64, bool),
    pub(super) src: Address,
    pub(super) dest: Address,
    /// The connecting process, for a Unix socket.
    pub(super) process: u32,
}

impl Kernel {
    /// Returns a socket that listens at an address. The seed chooses among several.
    pub(super) fn find_listener(&mut self, address: &Address) -> Option<FileId> {
        let listeners = self.files.open.iter().filter(|(_, file)| {
            matches!(file.object, Object::Listener(_))
                && file.socket.as_ref().is_some_and(|socket| socket.accepts(address))
        });
        let listeners: Vec<FileId> = listeners.map(|(id, _)| *id).collect();
        listeners.get(self.schedule.below(listeners.len() as u64) as usize).copied()
    }

    /// Queues a new connection, defers it while the backlog is full, or refuses it.
    pub(super) fn offer_connection(&mut self, request: ConnectionRequest) {
        let route = request.route;
        let listener = match self.find_listener(&request.dest) {
            Some(listener) if !self.is_backlog_full(listener) => listener,
            Some(_) if self.network.deferred.len() < BACKLOG_MAX => {
                return self.network.deferred.push(request);
            }
            _ => return self.transmit(route, Segment::Reset),
        };
        let ConnectionRequest { src: peer, dest: local, process: peer_creator, .. } = request;
        let socket = Socket { local, peer, peer_creator, ..self.socket(listener).clone() };
        let kind = self.listener(listener).map_or(Kind::Tcp, |listener| listener.kind);
        let stream = Stream::new(kind, State::Connected, route.0, route.1);
        let id = self.create_stream(stream, Some(socket), O_RDWR);
        self.stream(id).iter_mut().for_each(|stream| stream.must_abort = true);
        self.listener(listener).iter_mut().for_each(|listener| listener.queue.push_back(id));
        self.restart_keep_alive(id);
        self.notify(listener, READABLE);
        self.transmit(route, Segment::Accept);
    }

    pub(super) fn is_backlog_full(&mut self, id: FileId) -> bool {
        self.listener(id).is_ok_and(|listener| listener.queue.len() > listener.backlog)
    }

    /// Repeats the attempts that have found a backlog full.
    fn retry_connections(&mut self) {
        for request in core::mem::take(&mut self.network.deferred) {
            self.offer_connection(request);
        }
        self.wake_all(&Wait::Backlog);
    }

    fn listener(&mut self, id: FileId) -> Outcome<&mut Listener> {
        match &mut self.file(id).object {
            Object::Listener(listener) => Ok(listener),
            _ => fail(EINVAL),
        }
    }

    pub(crate) fn close_listener(&mut self, listener: Listener) {
        listener.queue.into_iter().for_each(|id| self.destroy(id));
        self.retry_connections();
    }

    pub(super) fn stop_listening(&mut self, id: FileId) -> u64 {
        let idle = Object::Stream(Stream::new(Kind::Tcp, State::Idle, u64::MAX, true));
        if let Object::Listener(listener) = core::mem::replace(&mut self.file(id).object, idle) {
            self.close_listener(listener);
        }
        self.notify(id, ANY_EVENT);
        0
    }
}

impl Caller<'_> {
    pub(crate) fn listen(&mut self, [fd, backlog, ..]: Args) -> Outcome {
        let backlog = BACKLOG_MAX.min(backlog as u32 as usize);
        let id = self.lookup_socket(fd)?;
        let kind = match &mut self.kernel.file(id).object {
            Object::Listener(listener) => {
                listener.backlog = backlog;
                return Ok(0);
            }
            Object::Stream(stream) if stream.state == State::Idle => stream.kind,
            Object::Stream(_) => return fail(EINVAL),
            _ => return fail(EOPNOTSUPP),
        };
        if self.kernel.socket(id).is_inet() {
            let address = self.kernel.bind_if_unbound(id)?;
            require(!self.kernel.is_in_use(id, address), EADDRINUSE)?;
            self.kernel.report_endpoint(&Address::Inet(address), true);
        }
        require(self.kernel.socket(id).local != Address::Unix(Vec::new()), EINVAL)?;
        self.kernel.file(id).object =
            Object::Listener(Listener { kind, backlog, queue: VecDeque::new() });
        Ok(0)
    }

    pub(crate) fn accept4(&mut self, [fd, address, length, flags, ..]: Args) -> Outcome {
        let id = self.lookup_socket(fd)?;
        require(!matches!(self.kernel.file(id).object, Object::Datagrams(_)), EOPNOTSUPP)?;
        self.free_descriptor(0)?;
        let Some(accepted) = self.kernel.listener(id)?.queue.pop_front() else {
            return self.wait_for_file(id, READABLE, 0);
        };
        self.kernel.retry_connections();
        self.kernel.stream(accepted)?.must_abort = false;
        self.kernel.file(accepted).flags |= flags & O_NONBLOCK;
        let (peer, fd) =
            (self.kernel.socket(accepted).peer.clone(), self.install(accepted, flags)?);
        self.store_address(fd, &peer, address, length).map(|_| fd)
    }
}
