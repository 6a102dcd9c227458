//! Socket options. All are stored, and the few that change behavior are read where they apply.

use alloc::vec::Vec;

use super::socket::Socket;
use crate::Args;
use crate::abi::{
    AF_INET, EINVAL, ENOPROTOOPT, EOPNOTSUPP, IPPROTO_TCP, IPPROTO_UDP, MICROSECOND, SECOND,
    SO_LINGER, SO_RCVTIMEO, SO_SNDTIMEO, SOCK_STREAM, SOL_SOCKET,
};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::descriptors::Object;
use crate::memory::{integers, number, padded};

const SO_TYPE: u32 = 3;
const SO_ERROR: u32 = 4;
const SO_SNDBUF: u32 = 7;
const SO_RCVBUF: u32 = 8;
const SO_PEERCRED: u32 = 17;
const SO_ACCEPTCONN: u32 = 30;
const SO_PROTOCOL: u32 = 38;
const SO_DOMAIN: u32 = 39;
const SO_ZEROCOPY: u32 = 60;
const IPPROTO_IP: u32 = 0;
const IP_OPTIONS: u32 = 4;
const IP_ADD_MEMBERSHIP: u32 = 35;
const IPPROTO_IPV6: u32 = 41;
const TCP_INFO: u32 = 11;
const TCP_ULP: u32 = 31;
/// The buffer size that a socket reports until one is set.
const BUFFER_BYTES: u32 = 212_992;
const VALUE_BYTES_MAX: u32 = 256;

impl Socket {
    /// Returns the first eight bytes of an option, if it has been set.
    pub(super) fn option(&self, level: u32, name: u32) -> Option<u64> {
        self.options.get(&(level, name)).map(|value| number(value))
    }

    /// Returns `SO_RCVTIMEO` or `SO_SNDTIMEO` in ns.
    pub(crate) fn timeout(&self, name: u32) -> Option<u64> {
        let (seconds, fraction) = self.options.get(&(SOL_SOCKET, name))?.split_at_checked(8)?;
        let fraction = number(fraction).saturating_mul(MICROSECOND);
        Some(number(seconds).saturating_mul(SECOND).saturating_add(fraction)).filter(|ns| *ns > 0)
    }
}

impl Caller<'_> {
    pub(crate) fn setsockopt(&mut self, [fd, level, name, value, length, _]: Args) -> Outcome {
        let (id, key) = (self.lookup_socket(fd)?, (level as u32, name as u32));
        require((length as u32) <= VALUE_BYTES_MAX, EINVAL)?;
        let (value, socket) =
            (self.load_bytes(value, length as u32 as usize)?, self.kernel.socket(id));
        match key {
            (IPPROTO_IP, IP_ADD_MEMBERSHIP) => return unsupported("joined a multicast group"),
            (level, _) if level != SOL_SOCKET && socket.family == crate::abi::AF_UNIX => {
                return fail(EOPNOTSUPP);
            }
            (IPPROTO_TCP, _) if socket.kind != SOCK_STREAM => return fail(ENOPROTOOPT),
            // These would promise behavior that the model lacks.
            (IPPROTO_IPV6 | IPPROTO_UDP, _)
            | (SOL_SOCKET, SO_ZEROCOPY)
            | (IPPROTO_TCP, TCP_ULP) => {
                return fail(ENOPROTOOPT);
            }
            _ => socket.options.insert(key, value),
        };
        Ok(0)
    }

    pub(crate) fn getsockopt(&mut self, [fd, level, name, out, length, _]: Args) -> Outcome {
        let (id, key, pid) = (self.lookup_socket(fd)?, (level as u32, name as u32), self.pid);
        let room = self.load_u32(length)? as usize;
        let is_listening = matches!(self.kernel.file(id).object, Object::Listener(_));
        let socket = self.kernel.socket(id);
        let protocol = if socket.kind == SOCK_STREAM { IPPROTO_TCP } else { IPPROTO_UDP };
        let one = |value: u32| integers(&[value]);
        let value = match (key, socket.options.get(&key)) {
            ((SOL_SOCKET, SO_ERROR), _) => one(core::mem::take(&mut socket.error) as u32),
            ((SOL_SOCKET, SO_TYPE), _) => one(socket.kind),
            ((SOL_SOCKET, SO_DOMAIN), _) => one(socket.family),
            ((SOL_SOCKET, SO_PROTOCOL), _) => one(protocol * u32::from(socket.family == AF_INET)),
            ((SOL_SOCKET, SO_ACCEPTCONN), _) => one(is_listening.into()),
            ((SOL_SOCKET, SO_PEERCRED), _) => integers(&[pid, 0, 0]),
            // Linux doubles the size, to allow for its own bookkeeping.
            ((SOL_SOCKET, SO_SNDBUF | SO_RCVBUF), set) => {
                one(set.map_or(BUFFER_BYTES, |size| (number(size) as u32).saturating_mul(2)))
            }
            (_, Some(value)) => value.clone(),
            ((SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO), _) => padded(&[], 16),
            ((SOL_SOCKET, SO_LINGER), _) => padded(&[], 8),
            ((IPPROTO_IP, IP_OPTIONS), _) => Vec::new(),
            // The first byte is the state, "established".
            ((IPPROTO_TCP, TCP_INFO), _) => padded(&[1], 232),
            ((IPPROTO_IPV6 | IPPROTO_UDP, _), _) => return fail(ENOPROTOOPT),
            _ => one(0),
        };
        self.store(out, &value[..room.min(value.len())])?;
        self.store(length, &one(room.min(value.len()) as u32))
    }
}
