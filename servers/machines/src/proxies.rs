//! Loopback proxies: one for each node's connections to each other node.
//!
//! A proxy never loses bytes. It holds them while the link is cut, as TCP's retransmissions would,
//! and emulates a lost packet with a retransmission delay. Faults cannot affect a connection that
//! bypasses the proxies, so such connections are detected.

use std::cell::RefCell;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use squall_collections::{SortedMap, SortedSet};
use squall_node::Random;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, sleep_until};

use crate::protocol::{CHUNK_BYTES, Port};
use crate::sockets::Connection;
use crate::{Links, sockets};

/// The ports for servers. They lie below the range that the system assigns, so that a port stays
/// free while its server is down.
const PORTS: std::ops::Range<u64> = 10_000..30_000;
/// Maximum number of attempts to find a free port.
const ATTEMPTS_MAX: usize = 1_000;
/// The delay that a lost packet causes: Linux's minimum retransmission timeout.
const RETRANSMIT_DELAY: Duration = Duration::from_millis(200);
/// How often a blocked connection checks whether its link has healed.
const HEAL_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Maximum number of chunks held for one direction of a connection. The sender then has to wait.
const WINDOW: usize = 256;

#[derive(Debug)]
pub(crate) struct Proxies {
    pub(crate) links: Links,
    random: RefCell<Random>,
    /// The node that listens on each real port.
    listeners: RefCell<SortedMap<Port, usize>>,
    /// The node and real port behind each proxy's port.
    targets: RefCell<SortedMap<u16, (usize, u16)>>,
    /// The local and remote port of every connection that is not a bypass.
    proxied_connections: RefCell<SortedSet<(u16, u16)>>,
    /// The node and port of the first bypass.
    bypass: RefCell<Option<(usize, Port)>>,
}

impl Proxies {
    pub(crate) fn new(links: Links, seed: u64) -> Rc<Self> {
        let (listeners, targets, bypass) = Default::default();
        let (random, proxied_connections) =
            (RefCell::new(Random::new(seed)), RefCell::new(sockets::tcp_connections()));
        Rc::new(Self { links, random, listeners, targets, proxied_connections, bypass })
    }

    /// Picks a free port for a node.
    pub(crate) fn reserve_port(&self, node: usize, preferred: Option<u16>) -> io::Result<u16> {
        let mut listeners = self.listeners.borrow_mut();
        let draw = || u16::try_from(self.random.borrow_mut().range(PORTS)).ok();
        let is_free = |port: &u16| {
            !listeners.contains_key(&Port::Tcp(*port))
                && std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok()
        };
        let port =
            preferred.into_iter().chain(std::iter::from_fn(draw)).take(ATTEMPTS_MAX).find(is_free);
        let port = port.ok_or_else(|| io::Error::other("no port is free"))?;
        listeners.insert(Port::Tcp(port), node);
        Ok(port)
    }

    /// Starts a proxy from machine `src` to a port of node `dest`, and returns its port.
    pub(crate) fn start_proxy(
        self: &Rc<Self>,
        src: usize,
        dest: usize,
        port: u16,
    ) -> io::Result<u16> {
        let listener = listen()?;
        let own = listener.local_addr()?.port();
        self.targets.borrow_mut().insert(own, (dest, port));
        let proxies = Rc::clone(self);
        spawn_local(async move {
            while let Ok((client, _)) = listener.accept().await {
                spawn_local(Rc::clone(&proxies).relay(client, (src, dest), port));
            }
        });
        Ok(own)
    }

    /// Returns the node and real port that a loopback port leads to.
    pub(crate) fn resolve_port(&self, port: u16) -> Option<(usize, u16)> {
        let real = self.listeners.borrow().get(&Port::Tcp(port)).map(|node| (*node, port));
        real.or_else(|| self.targets.borrow().get(&port).copied())
    }

    /// Connects to a node's real port, and records that this is not a bypass.
    pub(crate) async fn connect(&self, port: u16) -> io::Result<TcpStream> {
        let socket = TcpSocket::new_v4()?;
        socket.bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))?;
        let local = socket.local_addr()?.port();
        self.proxied_connections.borrow_mut().extend([(local, port), (port, local)]);
        let stream = socket.connect((Ipv4Addr::LOCALHOST, port).into()).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    async fn relay(
        self: Rc<Self>,
        client: TcpStream,
        (src, dest): (usize, usize),
        port: u16,
    ) -> io::Result<()> {
        // A handshake needs both directions.
        if self.links.check_blocked(src, dest) {
            self.links.decide_packet_outcome(src, dest, false);
        }
        while self.links.check_blocked(src, dest) || self.links.check_blocked(dest, src) {
            sleep(HEAL_POLL_INTERVAL).await;
        }
        client.set_nodelay(true)?;
        let (server, client) = (self.connect(port).await?.into_split(), client.into_split());
        spawn_local(forward(self.links.clone(), (src, dest), client.0, server.1));
        forward(self.links.clone(), (dest, src), server.0, client.1).await;
        Ok(())
    }

    /// Looks for connections to the nodes that squall did not make. `ports` lists the ports on
    /// which each node is known to listen.
    pub(crate) fn detect_bypass(
        &self,
        ports: Vec<(Port, usize)>,
        connections: &SortedSet<(u16, u16)>,
    ) {
        let (mut listeners, known) =
            (self.listeners.borrow_mut(), self.proxied_connections.borrow());
        listeners.extend(ports);
        let foreign = connections.difference(&known).flat_map(|(a, b)| [*a, *b]).map(Port::Tcp);
        // Datagrams cannot be traced, so any UDP port counts.
        let udp = listeners.keys().copied().filter(|port| matches!(port, Port::Udp(_)));
        let found = foreign.chain(udp).find_map(|port| Some((*listeners.get(&port)?, port)));
        let mut bypass = self.bypass.borrow_mut();
        *bypass = bypass.or(found);
    }

    /// Records that the closed connections to a node are not bypasses. `ports` lists the ports on
    /// which it listens.
    pub(crate) fn excuse_closed_connections(
        &self,
        node: usize,
        ports: &[Port],
        connections: &[Connection],
    ) {
        let listeners = self.listeners.borrow();
        let is_own = |port: u16| {
            ports.contains(&Port::Tcp(port)) || listeners.get(&Port::Tcp(port)) == Some(&node)
        };

        let mut known = self.proxied_connections.borrow_mut();
        for connection in connections.iter().filter(|connection| !connection.is_open) {
            let (local, remote) = connection.ports;
            if is_own(local) || is_own(remote) {
                known.extend([(local, remote), (remote, local)]);
            }
        }
    }

    pub(crate) fn first_bypass(&self) -> Option<(usize, Port)> {
        *self.bypass.borrow()
    }
}

/// Checks that proxies can listen on the loopback interface.
pub(crate) fn check_loopback() -> io::Result<()> {
    std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map(drop)
}

/// Listens on a free loopback port.
pub(crate) fn listen() -> io::Result<TcpListener> {
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    listener.set_nonblocking(true)?;
    TcpListener::from_std(listener)
}

/// Copies one direction of a connection, subject to the link's faults.
async fn forward(
    links: Links,
    (src, dest): (usize, usize),
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
) {
    let (sender, mut chunks) = mpsc::channel::<(Instant, Vec<u8>)>(WINDOW);
    let gate = links.clone();
    spawn_local(async move {
        while let Some((due, chunk)) = chunks.recv().await {
            if due > Instant::now() {
                sleep_until(due).await;
            }
            while gate.check_blocked(src, dest) {
                sleep(HEAL_POLL_INTERVAL).await;
            }
            to.write_all(&chunk).await?;
        }
        to.shutdown().await
    });
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        // The empty chunk at the end makes the close wait for the link, too.
        let count = from.read(&mut buffer).await.unwrap_or(0);
        links.record_http_message(src, dest, &buffer[..count]);
        let fate = links.decide_packet_outcome(src, dest, false);
        let due = Instant::now() + fate.delay + RETRANSMIT_DELAY * u32::from(fate.is_lost);
        if sender.send((due, buffer[..count].to_vec())).await.is_err() || count == 0 {
            return;
        }
    }
}
