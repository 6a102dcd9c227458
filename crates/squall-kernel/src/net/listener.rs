//! Listening sockets, and the connections that wait in them.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::socket::{Address, Socket};
use super::stream::{Kind, State, Stream};
use crate::abi::{
    AF_INET, ANY_EVENT, EADDRINUSE, EINVAL, EOPNOTSUPP, O_NONBLOCK, O_RDWR, READABLE,
};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::{Args, Segment};

/// The limit on the connections that wait, whatever backlog was requested. Further ones are reset.
pub(crate) const BACKLOG_MAX: usize = 4_096;

pub(crate) struct Listener {
    kind: Kind,
    pub(crate) queue: VecDeque<FileId>,
}

impl Kernel {
    /// Returns a socket that listens at an address. The seed chooses among several.
    pub(super) fn find_listener(&mut self, address: &Address) -> Option<FileId> {
        let listeners = self.files.open.iter().filter(|(_, file)| {
            matches!(file.object, Object::Listener(_))
                && file.socket.as_ref().is_some_and(|socket| socket.local.accepts(address))
        });
        let listeners: Vec<FileId> = listeners.map(|(id, _)| *id).collect();
        listeners.get(self.schedule.below(listeners.len() as u64) as usize).copied()
    }

    /// Queues a new connection whose end on this machine is `route`, or refuses it.
    pub(super) fn offer_connection(&mut self, route: (u64, bool), src: Address, dest: &Address) {
        let Some(listener) = self.find_listener(dest) else {
            return self.transmit(route, Segment::Reset);
        };
        let socket = Socket { local: dest.clone(), peer: src, ..self.socket(listener).clone() };
        let kind = match self.listener(listener) {
            Ok(Listener { kind, queue }) if queue.len() < BACKLOG_MAX => *kind,
            _ => return self.transmit(route, Segment::Reset),
        };
        let stream = Stream::new(kind, State::Connected, route.0, route.1);
        let id = self.create_stream(stream, Some(socket), O_RDWR);
        self.stream(id).iter_mut().for_each(|stream| stream.must_abort = true);
        self.listener(listener).iter_mut().for_each(|listener| listener.queue.push_back(id));
        self.notify(listener, READABLE);
        self.transmit(route, Segment::Accept);
    }

    fn listener(&mut self, id: FileId) -> Outcome<&mut Listener> {
        match &mut self.file(id).object {
            Object::Listener(listener) => Ok(listener),
            _ => fail(EINVAL),
        }
    }

    pub(crate) fn close_listener(&mut self, listener: Listener) {
        listener.queue.into_iter().for_each(|id| self.destroy(id));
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
    pub(crate) fn listen(&mut self, [fd, ..]: Args) -> Outcome {
        let id = self.lookup_socket(fd)?;
        let kind = match &self.kernel.file(id).object {
            Object::Listener(_) => return Ok(0),
            Object::Stream(stream) if stream.state == State::Idle => stream.kind,
            Object::Stream(_) => return fail(EINVAL),
            _ => return fail(EOPNOTSUPP),
        };
        if self.kernel.socket(id).family == AF_INET {
            let address = self.kernel.bind_if_unbound(id)?;
            require(!self.kernel.is_in_use(id, address), EADDRINUSE)?;
        }
        require(self.kernel.socket(id).local != Address::Unix(Vec::new()), EINVAL)?;
        self.kernel.file(id).object = Object::Listener(Listener { kind, queue: VecDeque::new() });
        Ok(0)
    }

    pub(crate) fn accept4(&mut self, [fd, address, length, flags, ..]: Args) -> Outcome {
        let id = self.lookup_socket(fd)?;
        require(!matches!(self.kernel.file(id).object, Object::Datagrams(_)), EOPNOTSUPP)?;
        let Some(accepted) = self.kernel.listener(id)?.queue.pop_front() else {
            return self.wait_for_file(id, READABLE, 0);
        };
        self.kernel.stream(accepted)?.must_abort = false;
        self.kernel.file(accepted).flags |= flags & O_NONBLOCK;
        let (peer, fd) =
            (self.kernel.socket(accepted).peer.clone(), self.install(accepted, flags)?);
        self.store_address(&peer, address, length).map(|_| fd)
    }
}
