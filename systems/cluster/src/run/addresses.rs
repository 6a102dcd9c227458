//! Parses member addresses and allocates local ports.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, ToSocketAddrs};

use squall_tcp::{Peer, ServeError};
use tokio::net::TcpSocket;

use super::{NODES_MAX, System};
use crate::args::RunArgs;
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;

/// The offset from a member's client port to its port for other members.
const PEER_PORT_OFFSET: u16 = 10_000;

/// Parses the member list and sorts it by name, so that the order on the command line does not
/// matter.
pub(super) fn parse_peers(list: &[String]) -> Result<Vec<Peer>, Failure> {
    let mut members =
        list.iter().map(|text| parse_peer(text, list.len() == 1)).collect::<Result<Vec<_>, _>>()?;
    members.sort_by(|a, b| a.name.cmp(&b.name));
    for (at, one) in members.iter().enumerate() {
        let twice = members[..at].iter().find_map(|other| match other {
            _ if other.name == one.name => Some(&one.name),
            _ if other.address == one.address => Some(&one.address),
            _ => None,
        });
        if let Some(what) = twice {
            return Err(Failure::usage(format!("{what} appears twice in --members")));
        }
    }
    Ok(members)
}

/// Parses a member in the form `NAME=HOST:PORT`. The only member may use any free loopback port,
/// since no other member connects to it.
pub(crate) fn parse_peer(text: &str, is_alone: bool) -> Result<Peer, Failure> {
    let (name, at) = text.split_once('=').ok_or_else(|| {
        Failure::usage(format!("expected a member as NAME=HOST:PORT, found {text:?}"))
    })?;
    check_name(name)?;
    // Other members may not exist yet, so their host names are resolved on each connection attempt.
    let port = at.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    match port {
        None => Err(Failure::usage(format!("{at:?} is not a HOST:PORT address"))),
        Some(0) if !is_alone || at != "127.0.0.1:0" => Err(Failure::usage(format!(
            "{at}: {name} needs a fixed port so that the other members can reach it"
        ))),
        Some(_) => Ok(Peer { name: name.to_owned(), address: at.to_owned() }),
    }
}

/// Validates a member's name, which is also used as a directory name.
pub(crate) fn check_name(name: &str) -> Result<(), Failure> {
    let is_allowed = |b: u8| b.is_ascii_alphanumeric() || b"-_.".contains(&b);
    if name.is_empty() || name.starts_with(['.', '-']) || !name.bytes().all(is_allowed) {
        let text = format!("invalid member name {name:?}: use letters, digits and hyphens");
        return Err(Failure::usage(text));
    }
    Ok(())
}

/// Binds a listener for clients.
pub fn listen(address: SocketAddr) -> Result<TcpListener, ServeError> {
    TcpListener::bind(address).map_err(|error| ServeError::Address(address.to_string(), error))
}

/// Resolves a `HOST:PORT` address.
pub fn resolve_address(text: &str) -> Result<SocketAddr, Failure> {
    let found = text.to_socket_addrs().ok().and_then(|mut all| all.next());
    found.ok_or_else(|| {
        Failure::usage(format!("{text:?} is not a HOST:PORT address, or its host is unknown"))
    })
}

/// The ports of a member on this machine.
pub(super) struct Ports {
    /// The client ports, in the order of the system's listeners.
    pub(super) client_ports: Vec<u16>,
    /// The port for connections from other members.
    pub(super) peer_port: u16,
    /// Sockets that keep the ports reserved for as long as this value lives.
    _reserved: Vec<TcpSocket>,
}

impl Ports {
    /// Closes the listeners so that a member can bind their ports, and reserves those ports.
    fn from_listeners(client_ports: Vec<TcpListener>, peer_port: TcpListener) -> io::Result<Self> {
        let port = |listener: TcpListener| listener.local_addr().map(|it| it.port());
        let client_ports = client_ports.into_iter().map(port).collect::<io::Result<Vec<_>>>()?;
        let peer_port = port(peer_port)?;
        let reserved = client_ports
            .iter()
            .chain([&peer_port])
            .filter_map(|port| reserve_port(*port))
            .collect();
        Ok(Self { client_ports, peer_port, _reserved: reserved })
    }
}

/// Reserves a port by binding it without listening. A member can still listen on it, and
/// connections are refused while none does, but Linux will not assign it as an ephemeral port.
/// Without this, a killed member may find its port in use when it restarts. Other operating systems
/// would reject the member's bind too, so this is Linux-only.
pub(super) fn reserve_port(port: u16) -> Option<TcpSocket> {
    let socket = TcpSocket::new_v4().ok().filter(|_| cfg!(target_os = "linux"))?;
    socket.set_reuseaddr(true).ok()?;
    socket.bind(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).ok()?;
    Some(socket)
}

/// Checks that `count` members can be given distinct ports, starting from the first member's
/// `wanted` ports.
pub(super) fn check_ports(wanted: &[u16], count: u16) -> Result<(), Failure> {
    let limits = [u16::MAX - PEER_PORT_OFFSET - NODES_MAX, u16::MAX - NODES_MAX];
    for (at, port) in wanted.iter().enumerate() {
        let limit = limits[at.min(1)];
        if *port >= limit {
            return Err(Failure::usage(format!("--port: {port} must be below {limit}")));
        }
        let is_near = |other: &&u16| **other > 0 && *port > 0 && other.abs_diff(*port) < count;
        if let Some(other) = wanted[..at].iter().find(is_near) {
            return Err(Failure::usage(format!(
                "--port: {other} and {port} are too close together: {count} members need \
                 consecutive ports starting at each"
            )));
        }
    }
    Ok(())
}

pub(super) fn port_failure(port: u16, error: &io::Error) -> Failure {
    Failure::environment(format!(
        "cannot use port {port}: {error}; choose another one with --port, or any free one with \
         --port 0"
    ))
}

/// Allocates the ports of each member.
pub(super) fn allocate_ports(system: &System, args: &RunArgs) -> Result<Vec<Ports>, Failure> {
    let listen = |port: u16| {
        TcpListener::bind((IpAddr::V4(Ipv4Addr::LOCALHOST), port))
            .map_err(|error| port_failure(port, &error))
    };
    let mut wanted = system.ports(args);
    let is_free =
        |port: u16| (0..args.node_count).all(|at| listen(port.saturating_add(at)).is_ok());
    if args.port.is_empty()
        && let Some(endpoint) =
            system.doors.last().filter(|endpoint| endpoint.is_extra && !is_free(endpoint.port))
    {
        print_stderr(&format!(
            "port {} or one of the following ports is unavailable, so {} is disabled",
            endpoint.port, endpoint.protocol
        ));
        wanted.pop();
    }
    let mut held = Vec::new();
    for at in 0..args.node_count {
        let of_first = |port: u16| if port == 0 { 0 } else { port + at };
        let listeners = wanted.iter().map(|port| listen(of_first(*port)));
        let listeners = listeners.collect::<Result<Vec<_>, _>>()?;
        let member = if wanted[0] == 0 { 0 } else { wanted[0] + at + PEER_PORT_OFFSET };
        // The user did not choose this port, and an outgoing connection may be using it, so fall
        // back to any free one.
        held.push((listeners, listen(member).or_else(|_| listen(0))?));
    }
    // All listeners were open at the same time, so their ports are distinct.
    let ports =
        held.into_iter().map(|(listeners, member)| Ports::from_listeners(listeners, member));
    ports.collect::<io::Result<_>>().map_err(|error| Failure::environment(error.to_string()))
}
