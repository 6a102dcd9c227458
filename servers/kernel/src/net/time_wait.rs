//! The ports of accepted connections that this machine has closed first. For a minute, such a port
//! can be bound only if the old socket and the new one both have `SO_REUSEADDR`.

use core::net::SocketAddrV4;

use super::socket::{Address, Socket};
use crate::abi::{SECOND, SO_REUSEADDR, SO_REUSEPORT, SOL_SOCKET};
use crate::kernel::Kernel;

const TIME_WAIT_NS: u64 = 60 * SECOND;

pub(crate) struct ClosedSocket {
    socket: Socket,
    expires_at: u64,
}

impl Kernel {
    pub(super) fn enter_time_wait(&mut self, socket: &Socket) {
        if self.variations.settings.keeps_time_wait {
            let now = self.clock.now;
            let closed = &mut self.network.time_wait;
            closed.retain(|it| it.socket.local != socket.local && it.expires_at > now);
            closed.push(ClosedSocket { socket: socket.clone(), expires_at: now + TIME_WAIT_NS });
        }
    }

    pub(super) fn is_in_time_wait(&self, new: &Socket, address: SocketAddrV4) -> bool {
        self.network.time_wait.iter().any(|ClosedSocket { socket: old, expires_at }| {
            let Address::Inet(bound) = old.local else { return false };
            let both = |name| [new, old].iter().all(|it| it.option(SOL_SOCKET, name) > Some(0));
            let is_wildcard = address.ip().is_unspecified() && new.serves_family_of(*bound.ip());
            *expires_at > self.clock.now
                && (bound.port(), old.kind) == (address.port(), new.kind)
                && (is_wildcard || address.ip() == bound.ip())
                && !both(SO_REUSEADDR)
                && !both(SO_REUSEPORT)
        })
    }
}
