//! The packet switch, which connects the machines to each other and to nothing else.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;
use tokio::sync::mpsc::Sender;
use tokio::task::spawn_local;

use crate::Links;
use crate::protocol::Frame;

/// The machines' network, from the range that RFC 2544 reserves for tests.
const NETWORK: [u8; 3] = [198, 18, 0];
/// The last byte of the first machine's address.
const FIRST_HOST: u8 = 11;
/// Maximum size of all delayed packets. Further packets are dropped.
const DELAYED_BYTES_MAX: usize = 256 << 20;

/// A kernel setting.
pub(crate) struct Sysctl {
    pub(crate) name: &'static str,
    pub(crate) path: &'static str,
    pub(crate) value: &'static str,
}

/// Caps TCP's backoff on Linux 6.15 and later. Otherwise a connection stays silent after a
/// partition for about as long as the partition lasted.
pub(crate) const RETRANSMISSION_LIMIT: Sysctl = Sysctl {
    name: "net.ipv4.tcp_rto_max_ms",
    path: "/proc/sys/net/ipv4/tcp_rto_max_ms",
    value: "1000",
};

/// An address of a machine, and the length of its network's prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Address {
    pub(crate) ip: Ipv4Addr,
    pub(crate) prefix: u8,
}

/// Returns the address that the machine with this index has on squall's own network.
pub(crate) fn machine_address(machine: usize) -> Address {
    let ([a, b, c], host) = (NETWORK, u8::try_from(machine).unwrap_or(u8::MAX));
    Address { ip: Ipv4Addr::new(a, b, c, host.saturating_add(FIRST_HOST)), prefix: 24 }
}

#[derive(Debug)]
pub(crate) struct Switch {
    links: Links,
    /// The machine that has each address.
    owners: SortedMap<Ipv4Addr, usize>,
    /// The queue of frames for each machine's holder.
    ports: RefCell<Vec<Sender<Frame>>>,
    delayed_bytes: Cell<usize>,
}

impl Switch {
    pub(crate) fn new(links: Links, addresses: &[Vec<Address>]) -> Rc<Self> {
        let owned = addresses.iter().zip(0..);
        let owners = owned.flat_map(|(all, owner)| all.iter().map(move |it| (it.ip, owner)));
        let (owners, ports) = (owners.collect(), RefCell::default());
        Rc::new(Self { links, owners, ports, delayed_bytes: Cell::new(0) })
    }

    /// Adds the next machine, and returns its index.
    pub(crate) fn add_port(&self, port: Sender<Frame>) -> usize {
        let mut ports = self.ports.borrow_mut();
        ports.push(port);
        ports.len() - 1
    }

    /// Forwards an IPv4 packet to the machine that has its destination address, if any.
    pub(crate) fn route(self: &Rc<Self>, src: usize, packet: Vec<u8>) {
        let is_ipv4 = packet.first().is_some_and(|first| first >> 4 == 4);
        let ip = packet.get(16..20).and_then(|bytes| <[u8; 4]>::try_from(bytes).ok());
        let owner = ip.filter(|_| is_ipv4).and_then(|ip| self.owners.get(&ip.into()));
        let Some(&dest) = owner else { return };
        let fate = self.links.decide_packet_outcome(src, dest, true);
        if fate.is_lost {
            return;
        }
        if let Some(later) = fate.duplicate_delay {
            self.deliver(dest, packet.clone(), fate.delay + later);
        }
        self.deliver(dest, packet, fate.delay);
    }

    /// Queues a packet after a delay. Like any switch, it drops the packet if the queue is full.
    fn deliver(self: &Rc<Self>, dest: usize, packet: Vec<u8>, delay: Duration) {
        let Some(port) = self.ports.borrow().get(dest).cloned() else { return };
        if delay.is_zero() {
            port.try_send(Frame::Packet(packet)).ok();
        } else if self.delayed_bytes.get() < DELAYED_BYTES_MAX {
            self.delayed_bytes.update(|bytes| bytes + packet.len());
            let switch = Rc::clone(self);
            spawn_local(async move {
                tokio::time::sleep(delay).await;
                switch.delayed_bytes.update(|bytes| bytes - packet.len());
                port.try_send(Frame::Packet(packet)).ok();
            });
        }
    }
}
