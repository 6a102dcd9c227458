//! Socket options. Those that change behavior are read where they apply.

use alloc::vec::Vec;

use super::option_table::{Effect, OPTIONS};
use super::socket::Socket;
use crate::Args;
use crate::abi::{
    AF_INET6, EINVAL, ENOPROTOOPT, EOPNOTSUPP, IPPROTO_IPV6, IPPROTO_TCP, IPPROTO_UDP, MICROSECOND,
    SECOND, SO_KEEPALIVE, SO_LINGER, SO_RCVTIMEO, SO_SNDTIMEO, SOCK_STREAM, SOL_SOCKET,
    TCP_KEEPCNT, TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_SYNCNT,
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
const TCP_INFO: u32 = 11;
const TCP_ULP: u32 = 31;
/// The buffer size that a socket reports until one is set.
const BUFFER_BYTES: u32 = 212_992;
const VALUE_BYTES_MAX: u32 = 256;
/// The TCP options that must be positive, each with Linux's default and maximum.
const TCP_COUNTS: [(u32, u32, u32); 4] = [
    (TCP_KEEPIDLE, 7_200, 32_767),
    (TCP_KEEPINTVL, 75, 32_767),
    (TCP_KEEPCNT, 9, 127),
    (TCP_SYNCNT, 6, 127),
];

/// Returns the default and the maximum of an option in [`TCP_COUNTS`].
fn tcp_count(key: (u32, u32)) -> Option<(u32, u32)> {
    TCP_COUNTS.iter().find(|row| key == (IPPROTO_TCP, row.0)).map(|row| (row.1, row.2))
}

impl Socket {
    /// Returns the first eight bytes of an option, if it has been set.
    pub(super) fn option(&self, level: u32, name: u32) -> Option<u64> {
        self.options.get(&(level, name)).map(|value| number(value))
    }

    /// Returns the value of an option, or its default.
    pub(super) fn integer_option(&self, level: u32, name: u32) -> u32 {
        match self.option(level, name) {
            Some(value) => value as u32,
            None => tcp_count((level, name)).map_or(0, |(default, _)| default),
        }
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
        let is_in_range = |(_, max)| (1..=max).contains(&(number(&value) as u32));
        require(tcp_count(key).is_none_or(is_in_range), EINVAL)?;
        match key {
            (level, _) if level != SOL_SOCKET && socket.family == crate::abi::AF_UNIX => {
                return fail(EOPNOTSUPP);
            }
            (IPPROTO_TCP, _) if socket.kind != SOCK_STREAM => return fail(ENOPROTOOPT),
            (IPPROTO_IPV6, _) if socket.family != AF_INET6 => return fail(ENOPROTOOPT),
            _ => self.check_option(key, &value)?,
        }
        self.kernel.socket(id).options.insert(key, value);
        if matches!(key, (SOL_SOCKET, SO_KEEPALIVE) | (IPPROTO_TCP, TCP_KEEPIDLE)) {
            self.kernel.restart_keep_alive(id);
        }
        Ok(0)
    }

    fn check_option(&mut self, key: (u32, u32), value: &[u8]) -> Outcome<()> {
        // Programs detect these features by setting them to anything.
        let is_probe =
            matches!(key, (IPPROTO_UDP, _) | (SOL_SOCKET, SO_ZEROCOPY) | (IPPROTO_TCP, TCP_ULP));
        match OPTIONS.iter().find(|row| row.0 == key) {
            // Erlang copies a listener's options to each connection, even those that are off.
            _ if value.iter().all(|byte| *byte == 0) && !is_probe => Ok(()),
            Some((_, name, Effect::Unsupported)) => {
                unsupported(alloc::format!("set the socket option {name}"))
            }
            Some((_, name, Effect::Refused)) => {
                self.kernel.report_missing(name);
                fail(ENOPROTOOPT)
            }
            None => {
                self.kernel.report_missing("the socket options that docs/system-calls.md omits");
                fail(ENOPROTOOPT)
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn getsockopt(&mut self, [fd, level, name, out, length, _]: Args) -> Outcome {
        let [user, group] = self.credentials();
        let id = self.lookup_socket(fd)?;
        let key = (level as u32, name as u32);
        let room = self.load_u32(length)? as usize;
        let is_listening = matches!(self.kernel.file(id).object, Object::Listener(_));
        let socket = self.kernel.socket(id);
        let protocol = if socket.kind == SOCK_STREAM { IPPROTO_TCP } else { IPPROTO_UDP };
        let one = |value: u32| integers(&[value]);
        let value = match (key, socket.options.get(&key)) {
            ((SOL_SOCKET, SO_ERROR), _) => one(core::mem::take(&mut socket.error) as u32),
            ((SOL_SOCKET, SO_TYPE), _) => one(socket.kind),
            ((SOL_SOCKET, SO_DOMAIN), _) => one(socket.family),
            ((SOL_SOCKET, SO_PROTOCOL), _) => one(protocol * u32::from(socket.is_inet())),
            ((SOL_SOCKET, SO_ACCEPTCONN), _) => one(is_listening.into()),
            ((SOL_SOCKET, SO_PEERCRED), _) if socket.is_inet() => {
                integers(&[0, u32::MAX, u32::MAX])
            }
            ((SOL_SOCKET, SO_PEERCRED), _) => integers(&[socket.peer_creator, user, group]),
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
            ((IPPROTO_IPV6, _), _) if socket.family != AF_INET6 => return fail(ENOPROTOOPT),
            ((IPPROTO_UDP, _), _) => return fail(ENOPROTOOPT),
            _ => one(socket.integer_option(key.0, key.1)),
        };
        self.store(out, &value[..room.min(value.len())])?;
        self.store(length, &one(room.min(value.len()) as u32))
    }
}
