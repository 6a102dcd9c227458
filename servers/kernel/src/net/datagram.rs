//! UDP, the replies of netlink, and the queue that Unix datagram sockets also use.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::net::SocketAddrV4;

use super::messages::Received;
use super::name_server::NAME_SERVER;
use super::socket::{Address, Socket};
use crate::Frame;
use crate::abi::{
    AF_NETLINK, AF_UNIX, ANY_EVENT, ECONNREFUSED, EDESTADDRREQ, EMSGSIZE, ENOTCONN, MSG_PEEK,
    MSG_TRUNC, READABLE, WRITABLE,
};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::memory::Buffers;
use crate::readiness::when;
use crate::scheduler::Wait;

const PAYLOAD_BYTES_MAX: u64 = 65_507;
/// The limit on the datagrams that wait in a socket. Further ones are dropped, or on a Unix
/// socket make their sender wait.
const QUEUE_MAX: usize = 1_024;

#[derive(Default)]
pub(crate) struct Datagrams {
    queue: VecDeque<(Address, Vec<u8>)>,
    is_shut: bool,
}

impl Datagrams {
    pub(crate) fn readiness(&self) -> u32 {
        WRITABLE | when(self.is_shut || !self.queue.is_empty(), READABLE)
    }

    pub(super) fn is_full(&self) -> bool {
        self.queue.len() >= QUEUE_MAX
    }

    pub(crate) fn next_length(&self) -> usize {
        self.queue.front().map_or(0, |(_, bytes)| bytes.len())
    }
}

impl Kernel {
    pub(super) fn datagrams(&mut self, id: FileId) -> Outcome<&mut Datagrams> {
        match &mut self.file(id).object {
            Object::Datagrams(datagrams) => Ok(datagrams),
            _ => fail(ENOTCONN),
        }
    }

    /// Returns whether a socket takes the datagram.
    pub(crate) fn receive_datagram(
        &mut self,
        src: SocketAddrV4,
        dest: SocketAddrV4,
        bytes: Vec<u8>,
    ) -> bool {
        let (src, dest) = (Address::Inet(src), Address::Inet(dest));
        let takers = self.files.open.iter().filter_map(|(id, file)| {
            let socket = file.socket.as_ref().filter(|it| it.accepts(&dest))?;
            let is_open = matches!(file.object, Object::Datagrams(_))
                && (socket.peer == src || socket.peer == Address::Unspecified);
            is_open.then_some((socket.peer == src, *id))
        });
        takers.max().map(|(_, id)| self.queue_datagram(id, src, bytes)).is_some()
    }

    pub(super) fn queue_datagram(&mut self, id: FileId, src: Address, bytes: Vec<u8>) {
        if let Ok(Datagrams { queue, .. }) = self.datagrams(id)
            && queue.len() < QUEUE_MAX
        {
            queue.push_back((src, bytes));
            self.notify(id, READABLE);
        }
    }
}

impl Caller<'_> {
    pub(super) fn connect_datagrams(&mut self, id: FileId, mut address: Address) -> Outcome {
        if let Address::Unix(_) = address {
            address = self.find_unix_name(&address)?;
            self.kernel.find_unix_receiver(&address).ok_or(ECONNREFUSED)?;
        } else if let Address::Inet(dest) = address {
            let (src, dest) = self.route(id, dest)?;
            (self.kernel.socket(id).local, address) = (Address::Inet(src), Address::Inet(dest));
        } else if let Socket { local: Address::Inet(local), bound_ip, .. } = self.kernel.socket(id)
        {
            // `getaddrinfo` reconnects one socket to learn the source address for each result.
            local.set_ip(*bound_ip);
        }
        self.kernel.socket(id).peer = address;
        Ok(0)
    }

    /// Even an unconnected socket, for which the call fails, stops waiting for datagrams.
    pub(super) fn shut_down_datagrams(&mut self, id: FileId, stops_reads: bool) -> Outcome {
        self.kernel.datagrams(id)?.is_shut |= stops_reads;
        self.kernel.notify(id, ANY_EVENT);
        require(self.kernel.socket(id).peer != Address::Unspecified, ENOTCONN).map(|()| 0)
    }

    pub(crate) fn write_datagram(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        to: Option<[u64; 2]>,
    ) -> Outcome {
        if self.kernel.socket(id).family == AF_UNIX {
            return self.write_unix_datagram(id, buffers, 0, to);
        }
        let dest =
            to.map(|[address, length]| self.load_address(id, address, length)).transpose()?;
        require(buffers.len() <= PAYLOAD_BYTES_MAX, EMSGSIZE)?;
        let (bytes, socket) = (self.gather(buffers, 0, u64::MAX)?, self.kernel.socket(id));
        if socket.family == AF_NETLINK {
            return self.answer_netlink(id, &bytes).map(|()| buffers.len());
        }
        let peer = socket.peer.clone();
        let dest = self.resolve_peer(dest.unwrap_or(peer.clone()))?;
        let Address::Inet(dest) = dest else { return fail(EDESTADDRREQ) };
        if dest.ip().is_multicast() || dest.ip().octets()[3] == u8::MAX {
            return unsupported("sent a broadcast or multicast datagram");
        }
        if !self.kernel.is_reachable(*dest.ip()) {
            self.require_own_peer(dest)?;
        }
        let (src, dest) = self.route(id, dest)?;
        self.kernel.socket(id).take_error()?;
        if dest == NAME_SERVER && self.kernel.is_container() {
            if let Some(response) = self.kernel.answer_query(&bytes) {
                self.kernel.receive_datagram(dest, src, response);
            }
        } else if !self.kernel.is_local(*dest.ip()) {
            self.kernel.outbox.push(Frame::Datagram { src, dest, bytes });
        } else if !self.kernel.receive_datagram(src, dest, bytes) {
            self.require_own_peer(dest)?;
            if peer == Address::Inet(dest) {
                self.kernel.socket(id).error = ECONNREFUSED;
                self.kernel.notify(id, ANY_EVENT);
            }
        }
        Ok(buffers.len())
    }

    pub(crate) fn read_datagram(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        flags: u64,
    ) -> Outcome<Received> {
        self.kernel.socket(id).take_error()?;
        let Datagrams { queue, is_shut } = self.kernel.datagrams(id)?;
        let next = if flags & MSG_PEEK == 0 { queue.pop_front() } else { queue.front().cloned() };
        let (src, bytes) = match next {
            Some(datagram) => datagram,
            None if *is_shut => (Address::Unspecified, Vec::new()),
            None => return self.wait_for_file(id, READABLE, flags),
        };
        self.kernel.wake_all(&Wait::Backlog);
        let (length, copied) = (bytes.len() as u64, self.scatter(buffers, 0, &bytes)?);
        let count = if flags & MSG_TRUNC == 0 { copied } else { length };
        Ok(Received { count, src, is_truncated: copied < length, files: Vec::new() })
    }
}
