//! Where members are.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, ToSocketAddrs};

use squall_tcp::{Peer, ServeError};
use tokio::net::TcpSocket;

use super::{NODES_MAX, System};
use crate::cli::RunArgs;
use crate::exit::Failure;
use crate::out::remark;

/// Members talk to each other on ports so far above those of clients.
const MEMBER_PORTS: u16 = 10_000;

/// All members, in the order of their names: so it does not matter how people write them.
pub(super) fn peers(list: &[String]) -> Result<Vec<Peer>, Failure> {
    let mut members = list.iter().map(|text| peer(text)).collect::<Result<Vec<_>, _>>()?;
    members.sort_by(|a, b| a.name.cmp(&b.name));
    for (at, one) in members.iter().enumerate() {
        let twice = members[..at].iter().find_map(|other| match other {
            _ if other.name == one.name => Some(&one.name),
            _ if other.address == one.address => Some(&one.address),
            _ => None,
        });
        if let Some(what) = twice {
            return Err(Failure::usage(format!("{what} is there twice in --members")));
        }
    }
    Ok(members)
}

/// `NAME=HOST:PORT`
fn peer(text: &str) -> Result<Peer, Failure> {
    let (name, at) = text
        .split_once('=')
        .ok_or_else(|| Failure::usage(format!("a member is NAME=HOST:PORT, not {text:?}")))?;
    // It is the name of a folder, too.
    let is_fit = |b: u8| b.is_ascii_alphanumeric() || b"-_.".contains(&b);
    if name.is_empty() || name.starts_with(['.', '-']) || !name.bytes().all(is_fit) {
        let text = format!("the name of a member has letters, digits and -, not {name:?}");
        return Err(Failure::usage(text));
    }
    // The others may not be there yet: where they are is looked up whenever they are called.
    let port = at.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    match port {
        None => Err(Failure::usage(format!("{at:?} is no HOST:PORT"))),
        Some(0) => Err(Failure::usage(format!("{at}: the others must know the port of {name}"))),
        Some(_) => Ok(Peer { name: name.to_owned(), address: at.to_owned() }),
    }
}

/// Opens an address at which clients are served.
pub(super) fn listen(address: SocketAddr) -> Result<TcpListener, ServeError> {
    TcpListener::bind(address).map_err(|error| ServeError::Address(address.to_string(), error))
}

pub(crate) fn address(text: &str) -> Result<SocketAddr, Failure> {
    let found = text.to_socket_addrs().ok().and_then(|mut all| all.next());
    found.ok_or_else(|| {
        Failure::usage(format!("{text:?} is no HOST:PORT, or there is no such host"))
    })
}

/// The ports of a member on this machine.
pub(super) struct Ports {
    /// Those of its clients, in the order of the system's doors.
    pub(super) doors: Vec<u16>,
    /// That of other members.
    pub(super) member: u16,
    /// Keeps them reserved for as long as this value lives.
    _reserved: Vec<TcpSocket>,
}

impl Ports {
    /// Closes these listeners, so that a member can open them, and reserves their ports.
    fn reserved(doors: Vec<TcpListener>, member: TcpListener) -> io::Result<Self> {
        let port = |listener: TcpListener| listener.local_addr().map(|it| it.port());
        let doors = doors.into_iter().map(port).collect::<io::Result<Vec<_>>>()?;
        let member = port(member)?;
        let reserved = doors.iter().chain([&member]).filter_map(|port| reserve(*port)).collect();
        Ok(Self { doors, member, _reserved: reserved })
    }
}

/// Binds a port without listening. A member can still listen on it, and connections are refused
/// while none does; but Linux gives it to no outgoing connection and to nobody who asks for any
/// free port. Without this, a killed member may find its port taken when it is started again.
/// Other systems would refuse the member, too.
fn reserve(port: u16) -> Option<TcpSocket> {
    let socket = TcpSocket::new_v4().ok().filter(|_| cfg!(target_os = "linux"))?;
    socket.set_reuseaddr(true).ok()?;
    socket.bind(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).ok()?;
    Some(socket)
}

/// Looks whether all members have ports of their own, if these are those of the first one.
pub(super) fn check_ports(wanted: &[u16], count: u16) -> Result<(), Failure> {
    let limits = [u16::MAX - MEMBER_PORTS - NODES_MAX, u16::MAX - NODES_MAX];
    for (at, port) in wanted.iter().enumerate() {
        let most = limits[at.min(1)];
        if *port >= most {
            return Err(Failure::usage(format!("--port: {port} must be below {most}")));
        }
        let is_near = |other: &&u16| **other > 0 && *port > 0 && other.abs_diff(*port) < count;
        if let Some(other) = wanted[..at].iter().find(is_near) {
            return Err(Failure::usage(format!(
                "--port: {other} and {port} are too near to each other: each of {count} members \
                 takes the next one"
            )));
        }
    }
    Ok(())
}

/// The ports of each member.
pub(super) fn ports(system: &System, args: &RunArgs) -> Result<Vec<Ports>, Failure> {
    let listen = |port: u16| {
        TcpListener::bind((IpAddr::V4(Ipv4Addr::LOCALHOST), port))
            .map_err(|error| Failure::environment(format!("port {port} cannot be used: {error}")))
    };
    let mut wanted = system.ports(args);
    let is_free =
        |port: u16| (0..args.node_count).all(|at| listen(port.saturating_add(at)).is_ok());
    if args.port.is_empty()
        && let Some(door) = system.doors.last().filter(|door| door.is_extra && !is_free(door.port))
    {
        remark(&format!(
            "port {} or one of the next cannot be used: {} is left out",
            door.port, door.protocol
        ));
        wanted.pop();
    }
    let mut held = Vec::new();
    for at in 0..args.node_count {
        let of_first = |port: u16| if port == 0 { 0 } else { port + at };
        let doors = wanted.iter().map(|port| listen(of_first(*port)));
        let doors = doors.collect::<Result<Vec<_>, _>>()?;
        let member = if wanted[0] == 0 { 0 } else { wanted[0] + at + MEMBER_PORTS };
        // Nobody has named this one. Connections that others have opened may have taken it.
        held.push((doors, listen(member).or_else(|_| listen(0))?));
    }
    // All were open at one time, so no two are the same.
    let ports = held.into_iter().map(|(doors, member)| Ports::reserved(doors, member));
    ports.collect::<io::Result<_>>().map_err(|error| Failure::environment(error.to_string()))
}
