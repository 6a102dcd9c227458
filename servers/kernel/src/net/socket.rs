//! Creates sockets, and gives them addresses.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::net::{Ipv4Addr, Ipv6Addr, SocketAddrV4};

use super::IPV6_LOOPBACK;
use super::datagram::Datagrams;
use super::stream::{Kind, State, Stream};
use crate::Args;
use crate::abi::{
    AF_INET, AF_INET6, AF_NETLINK, AF_UNIX, AT_FDCWD, EADDRINUSE, EADDRNOTAVAIL, EAFNOSUPPORT,
    EEXIST, EINVAL, ENETUNREACH, ENOTCONN, ENOTSOCK, EOPNOTSUPP, EPROTONOSUPPORT, IPPROTO_IPV6,
    IPPROTO_TCP, IPPROTO_UDP, IPV6_V6ONLY, O_NONBLOCK, O_RDWR, S_IFSOCK, SO_REUSEADDR,
    SO_REUSEPORT, SOCK_DGRAM, SOCK_SEQPACKET, SOCK_STREAM, SOL_SOCKET,
};
use crate::calls::{Caller, Outcome, Stop, fail, require, unsupported};
use crate::descriptors::{FileId, Object};
use crate::disk::paths::LastLink;
use crate::kernel::Kernel;
use crate::memory::{c_string, integers, number, padded};

/// Linux's default range of ephemeral ports.
const FIRST_PORT: u32 = 32_768;
const PORTS: u32 = 28_232;
const ADDRESS_BYTES_MAX: u32 = 128;
const IPV6_ADDRESSES: &str = "IPv6 addresses other than ::1";
const TYPE_MASK: u32 = 0xf;

#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Address {
    Unspecified,
    /// An IPv4 address, which an IPv6 socket sees as a mapped one, or [`IPV6_LOOPBACK`].
    Inet(SocketAddrV4),
    /// Any other IPv6 address, and a port. No socket has one.
    Inet6(Ipv6Addr, u16),
    /// A path, a name that starts with a zero byte, or nothing.
    Unix(Vec<u8>),
    Netlink(u32),
}

#[derive(Clone)]
pub(crate) struct Socket {
    pub(super) family: u32,
    pub(super) kind: u32,
    pub(super) local: Address,
    pub(super) peer: Address,
    /// The address that was passed to `bind`. Connecting may replace an unspecified one.
    pub(super) bound_ip: Ipv4Addr,
    /// The process that has created it, and the one that has created its peer on this machine.
    pub(super) creator: u32,
    pub(super) peer_creator: u32,
    /// The error that the next call reports, or 0.
    pub(crate) error: i32,
    /// The options that have been set, by level and name.
    pub(super) options: BTreeMap<(u32, u32), Vec<u8>>,
}

impl Socket {
    /// Returns its own address and its peer's, if both are IPv4 addresses.
    pub(crate) const fn addresses(&self) -> Option<[SocketAddrV4; 2]> {
        match (&self.local, &self.peer) {
            (Address::Inet(local), Address::Inet(peer)) => Some([*local, *peer]),
            _ => None,
        }
    }
}

impl Address {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let with = |family: u32, rest: &[u8]| [&(family as u16).to_le_bytes(), rest].concat();
        match self {
            Self::Unspecified => Vec::new(),
            Self::Inet(it) => {
                with(AF_INET, &[&it.port().to_be_bytes()[..], &it.ip().octets(), &[0; 8]].concat())
            }
            Self::Inet6(ip, port) => {
                with(AF_INET6, &[&port.to_be_bytes()[..], &[0; 4], &ip.octets(), &[0; 4]].concat())
            }
            Self::Unix(name) if name.first().is_none_or(|it| *it == 0) => with(AF_UNIX, name),
            Self::Unix(path) => with(AF_UNIX, &c_string(path)),
            Self::Netlink(port) => integers(&[AF_NETLINK, *port, 0]),
        }
    }
}

impl Socket {
    fn new(family: u32, kind: u32, local: Address, creator: u32) -> Self {
        Self {
            family,
            kind,
            local,
            peer: Address::Unspecified,
            bound_ip: Ipv4Addr::UNSPECIFIED,
            creator,
            peer_creator: creator,
            error: 0,
            options: BTreeMap::new(),
        }
    }

    pub(super) const fn is_inet(&self) -> bool {
        matches!(self.family, AF_INET | AF_INET6)
    }

    pub(super) fn is_ipv6_only(&self) -> bool {
        self.integer_option(IPPROTO_IPV6, IPV6_V6ONLY) != 0
    }

    pub(super) fn serves_family_of(&self, ip: Ipv4Addr) -> bool {
        if ip == IPV6_LOOPBACK { self.family == AF_INET6 } else { !self.is_ipv6_only() }
    }

    /// Returns whether it receives the traffic for `dest`.
    pub(super) fn accepts(&self, dest: &Address) -> bool {
        match (&self.local, dest) {
            (Address::Inet(own), Address::Inet(dest)) if own.ip().is_unspecified() => {
                own.port() == dest.port() && self.serves_family_of(*dest.ip())
            }
            (local, _) => local == dest,
        }
    }

    pub(super) fn take_error(&mut self) -> Outcome<()> {
        let error = core::mem::take(&mut self.error);
        require(error == 0, error)
    }
}

impl Kernel {
    pub(super) fn socket(&mut self, id: FileId) -> &mut Socket {
        self.file(id).socket.as_mut().expect("the file is a socket")
    }

    /// Returns whether another socket keeps this one from using an address.
    pub(super) fn is_in_use(&self, id: FileId, address: SocketAddrV4) -> bool {
        let Some(own) = &self.files.open[&id].socket else { return false };
        if self.is_in_time_wait(own, address) {
            return true;
        }
        self.files.open.iter().any(|(other_id, file)| {
            let Some(other @ Socket { local: Address::Inet(bound), .. }) = &file.socket else {
                return false;
            };
            let both = |name| [own, other].iter().all(|it| it.option(SOL_SOCKET, name) > Some(0));
            let is_listening = matches!(file.object, Object::Listener(_));
            let overlaps = match (*address.ip(), *bound.ip()) {
                (Ipv4Addr::UNSPECIFIED, Ipv4Addr::UNSPECIFIED) => {
                    own.family == other.family || !own.is_ipv6_only() && !other.is_ipv6_only()
                }
                (Ipv4Addr::UNSPECIFIED, ip) => own.serves_family_of(ip),
                (ip, Ipv4Addr::UNSPECIFIED) => other.serves_family_of(ip),
                (ip, other_ip) => ip == other_ip,
            };
            overlaps
                && (bound.port(), other.kind) == (address.port(), own.kind)
                && *other_id != id
                && !both(SO_REUSEPORT)
                && (is_listening || !both(SO_REUSEADDR))
        })
    }

    /// Gives an IPv4 socket an ephemeral port if it has none, and returns its address.
    pub(super) fn bind_if_unbound(&mut self, id: FileId) -> Outcome<SocketAddrV4> {
        let Address::Inet(mut address) = self.socket(id).local else { return fail(EINVAL) };
        for _ in 0..PORTS {
            if address.port() != 0 {
                self.socket(id).local = Address::Inet(address);
                return Ok(address);
            }
            let port = (FIRST_PORT + self.network.ports_tried % PORTS) as u16;
            self.network.ports_tried += 1;
            let mut sockets = self.files.open.values().filter_map(|file| file.socket.as_ref());
            let has_port = |it: &Socket| matches!(it.local, Address::Inet(it) if it.port() == port);
            address.set_port(if sockets.any(has_port) { 0 } else { port });
        }
        fail(EADDRNOTAVAIL)
    }
}

impl Caller<'_> {
    pub(super) fn lookup_socket(&mut self, fd: u64) -> Outcome<FileId> {
        require(self.file_of(fd)?.socket.is_some(), ENOTSOCK)?;
        self.lookup(fd)
    }

    pub(crate) fn socket(&mut self, [family, flags, protocol, ..]: Args) -> Outcome {
        let (family, kind) = (family as u32, flags as u32 & TYPE_MASK);
        let stream = |kind| Object::Stream(Stream::new(kind, State::Idle, u64::MAX, true));
        let datagrams = || Object::Datagrams(Datagrams::default());
        let any = Address::Inet(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0));
        let (object, local) = match (family, kind, protocol as u32) {
            (AF_INET | AF_INET6, SOCK_STREAM, 0 | IPPROTO_TCP) => (stream(Kind::Tcp), any),
            (AF_INET | AF_INET6, SOCK_DGRAM, 0 | IPPROTO_UDP) => (datagrams(), any),
            (AF_UNIX, SOCK_STREAM, _) => (stream(Kind::Unix), Address::Unix(Vec::new())),
            (AF_UNIX, SOCK_SEQPACKET, _) => (stream(Kind::Packets), Address::Unix(Vec::new())),
            (AF_UNIX, SOCK_DGRAM, _) => (datagrams(), Address::Unix(Vec::new())),
            (AF_NETLINK, _, 0) => (datagrams(), Address::Netlink(self.pid)),
            // Go and the C library probe for MPTCP and for auditing, and do without.
            (AF_INET | AF_INET6, SOCK_STREAM, _) | (AF_NETLINK, ..) => {
                return fail(EPROTONOSUPPORT);
            }
            _ => {
                self.kernel.report_missing("sockets other than TCP, UDP and Unix ones");
                let is_known = matches!(family, AF_INET | AF_INET6 | AF_UNIX);
                return fail(if is_known { EPROTONOSUPPORT } else { EAFNOSUPPORT });
            }
        };
        let fd = self.open_object(object, flags)?;
        self.file_of(fd)?.socket = Some(Socket::new(family, kind, local, self.pid));
        Ok(fd)
    }

    pub(crate) fn socketpair(&mut self, [family, flags, _, out, ..]: Args) -> Outcome {
        require(family as u32 == AF_UNIX, EOPNOTSUPP)?;
        let (first, kind) = (self.kernel.new_end(), flags as u32 & TYPE_MASK);
        let files = [first, first + 1].map(|end| {
            let unnamed = Address::Unix(Vec::new());
            let socket =
                Socket { peer: unnamed.clone(), ..Socket::new(AF_UNIX, kind, unnamed, self.pid) };
            let kind = if kind == SOCK_STREAM { Kind::Unix } else { Kind::Packets };
            let stream = Stream::new(kind, State::Connected, end, true);
            self.kernel.create_stream(stream, Some(socket), O_RDWR | flags & O_NONBLOCK)
        });
        self.install_pair(files, flags, out)
    }

    pub(super) fn load_address(&mut self, id: FileId, at: u64, length: u64) -> Outcome<Address> {
        require((2..=ADDRESS_BYTES_MAX).contains(&(length as u32)), EINVAL)?;
        let bytes = self.load_bytes(at, length as u32 as usize)?;
        let Socket { family: own, kind, .. } = *self.kernel.socket(id);
        match (number(&bytes[..2]) as u32, &bytes[2..]) {
            (0, _) => Ok(Address::Unspecified),
            // A dual-stack UDP socket also takes plain IPv4 addresses.
            (family, _)
                if family != own && (own, kind, family) != (AF_INET6, SOCK_DGRAM, AF_INET) =>
            {
                fail(EAFNOSUPPORT)
            }
            (AF_INET6, &[high, low, _, _, _, _, ref rest @ ..]) => {
                let ip = Ipv6Addr::from(*rest.first_chunk::<16>().ok_or(EINVAL)?);
                let port = u16::from_be_bytes([high, low]);
                let mapped = ip.to_ipv4_mapped().filter(|_| !self.kernel.socket(id).is_ipv6_only());
                let mapped = mapped.or(ip.is_loopback().then_some(IPV6_LOOPBACK));
                Ok(mapped.map_or(Address::Inet6(ip, port), |ip| {
                    Address::Inet(SocketAddrV4::new(ip, port))
                }))
            }
            (AF_INET, &[high, low, a, b, c, d, ..]) if bytes.len() >= 16 => {
                let (ip, port) = (Ipv4Addr::new(a, b, c, d), u16::from_be_bytes([high, low]));
                Ok(Address::Inet(SocketAddrV4::new(ip, port)))
            }
            (AF_UNIX, name @ [0, ..]) => Ok(Address::Unix(name.to_vec())),
            (AF_UNIX, path) => {
                Ok(Address::Unix(path.iter().copied().take_while(|byte| *byte != 0).collect()))
            }
            (AF_NETLINK, _) => Ok(Address::Netlink(0)),
            _ => fail(EINVAL),
        }
    }

    /// Returns the peer that an address stands for. Fails if it needs an IPv6 route.
    pub(super) fn resolve_peer(&mut self, address: Address) -> Outcome<Address> {
        match address {
            Address::Inet6(Ipv6Addr::UNSPECIFIED, port) => {
                Ok(Address::Inet(SocketAddrV4::new(IPV6_LOOPBACK, port)))
            }
            Address::Inet6(..) => {
                self.kernel.report_missing(IPV6_ADDRESSES);
                fail(ENETUNREACH)
            }
            _ => Ok(address),
        }
    }

    /// Stores as much of an address as the buffer holds, in the format of the socket `fd`, and then
    /// its real length.
    pub(super) fn store_address(
        &mut self,
        fd: u64,
        address: &Address,
        at: u64,
        length: u64,
    ) -> Outcome {
        if at == 0 {
            return Ok(0);
        }
        let id = self.lookup_socket(fd)?;
        let bytes = match address {
            Address::Inet(it) if self.kernel.socket(id).family == AF_INET6 => {
                let ip = match *it.ip() {
                    Ipv4Addr::UNSPECIFIED => Ipv6Addr::UNSPECIFIED,
                    IPV6_LOOPBACK => Ipv6Addr::LOCALHOST,
                    ip => ip.to_ipv6_mapped(),
                };
                Address::Inet6(ip, it.port()).encode()
            }
            _ => address.encode(),
        };
        let room = self.load_u32(length)? as usize;
        self.store(at, &padded(&bytes, room.min(bytes.len())))?;
        self.store(length, &integers(&[bytes.len() as u32]))
    }

    pub(crate) fn bind(&mut self, [fd, address, length, ..]: Args) -> Outcome {
        let id = self.lookup_socket(fd)?;
        let address = match self.load_address(id, address, length)? {
            Address::Inet6(Ipv6Addr::UNSPECIFIED, port) => {
                Address::Inet(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, port))
            }
            Address::Inet6(..) => {
                self.kernel.report_missing(IPV6_ADDRESSES);
                return fail(EADDRNOTAVAIL);
            }
            address => address,
        };
        let local = self.kernel.socket(id).local.clone();
        let is_stream = matches!(self.kernel.file(id).object, Object::Stream(_));
        let is_datagram_pair = is_stream && self.kernel.socket(id).kind == SOCK_DGRAM;
        self.kernel.socket(id).local = match (address, local) {
            (Address::Inet(new), Address::Inet(old)) if old.port() == 0 => {
                require(self.kernel.is_local(*new.ip()), EADDRNOTAVAIL)?;
                require(new.port() == 0 || !self.kernel.is_in_use(id, new), EADDRINUSE)?;
                self.kernel.socket(id).local = Address::Inet(new);
                self.kernel.socket(id).bound_ip = *new.ip();
                Address::Inet(self.kernel.bind_if_unbound(id)?)
            }
            (Address::Unix(name), _) if is_datagram_pair && !name.is_empty() => {
                return unsupported("gave a name to one of a pair of datagram sockets");
            }
            (Address::Unix(new), Address::Unix(old)) if old.is_empty() => self.bind_unix(new)?,
            (Address::Netlink(_), local) => local,
            _ => return fail(EINVAL),
        };
        Ok(0)
    }

    /// A path also gets a real entry, which programs can inspect and remove.
    fn bind_unix(&mut self, name: Vec<u8>) -> Outcome<Address> {
        if name.is_empty() {
            self.kernel.network.ports_tried += 1;
            let name = alloc::format!("\0{:05x}", self.kernel.network.ports_tried);
            return Ok(Address::Unix(name.into()));
        } else if name.first().is_none_or(|byte| *byte == 0) {
            let address = Address::Unix(name);
            let is_free = self.kernel.find_listener(&address).is_none()
                && self.kernel.find_unix_receiver(&address).is_none();
            return require(is_free, EADDRINUSE).map(|()| address);
        }
        let mut path = self.resolve(AT_FDCWD, &name, LastLink::Keep)?;
        match self.make_node(&mut path, S_IFSOCK | 0o777) {
            Err(Stop::Error(EEXIST)) => fail(EADDRINUSE),
            other => other.map(|_| Address::Unix(path.absolute)),
        }
    }

    /// Returns the address under which a Unix socket would have been bound.
    pub(super) fn find_unix_name(&mut self, address: &Address) -> Outcome<Address> {
        match address {
            Address::Unix(name) if name.first().is_some_and(|byte| *byte != 0) => {
                let path = self.resolve(AT_FDCWD, name, LastLink::Follow)?;
                self.stat_path(&path).map(|_| Address::Unix(path.absolute))
            }
            _ => Ok(address.clone()),
        }
    }

    pub(crate) fn getsockname(&mut self, [fd, out, length, ..]: Args) -> Outcome {
        let id = self.lookup_socket(fd)?;
        let local = self.kernel.socket(id).local.clone();
        self.store_address(fd, &local, out, length)
    }

    pub(crate) fn getpeername(&mut self, [fd, out, length, ..]: Args) -> Outcome {
        let id = self.lookup_socket(fd)?;
        let peer = self.kernel.socket(id).peer.clone();
        let is_connected = match self.kernel.stream(id) {
            Ok(it) if it.kind == Kind::Tcp && it.has_finished && it.is_write_shut => false,
            Ok(stream) => stream.state == State::Connected,
            Err(_) => peer != Address::Unspecified,
        };
        require(is_connected, ENOTCONN)?;
        self.store_address(fd, &peer, out, length)
    }
}
