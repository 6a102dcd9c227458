//! TCP and UDP over IPv4, Unix sockets and pipes.
//!
//! As in a container, the only IPv6 address is `::1`. IPv6 sockets reach other machines through
//! mapped addresses.
//!
//! All streams use the same segments. Those for an end on this machine take effect at once, and
//! the others go to squall, which delivers them reliably and in order.

mod connection;
pub(crate) mod datagram;
mod interfaces;
pub(crate) mod listener;
mod messages;
mod name_server;
mod option_table;
mod options;
mod rights;
pub(crate) mod socket;
pub(crate) mod stream;
mod time_wait;
mod timeouts;
mod unix_datagram;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::net::Ipv4Addr;

use crate::descriptors::FileId;
use crate::kernel::Kernel;
use crate::{Frame, NameRecord};

const NETMASK: u32 = 0xffff_ff00;
/// How the model stores `::1`. It is the loopback network's own address, which no host has.
const IPV6_LOOPBACK: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 0);

#[derive(Default)]
pub(crate) struct Network {
    /// The file of each stream end that can still receive segments.
    ends: BTreeMap<u64, FileId>,
    /// The connection attempts that wait for room in a backlog, oldest first.
    deferred: Vec<listener::ConnectionRequest>,
    /// The number of ephemeral ports that have been tried.
    pub(crate) ports_tried: u32,
    /// Each [`Frame::Endpoint`] that has been sent.
    reported_endpoints: Vec<Frame>,
    /// The latest socket in `TIME_WAIT` for each local address.
    pub(crate) time_wait: Vec<time_wait::ClosedSocket>,
    /// In a container, the names of all running containers.
    pub(crate) name_records: Vec<NameRecord>,
}

impl Kernel {
    const fn ip(&self) -> Ipv4Addr {
        Ipv4Addr::from_bits(self.config.ip)
    }

    fn is_local(&self, ip: Ipv4Addr) -> bool {
        ip.is_loopback() || ip.is_unspecified() || ip == self.ip()
    }

    fn is_reachable(&self, ip: Ipv4Addr) -> bool {
        self.is_local(ip) || self.config.ip != 0 && (ip.to_bits() ^ self.config.ip) & NETMASK == 0
    }

    /// Returns the first end of a stream that no machine has used.
    const fn new_end(&mut self) -> u64 {
        ((self.config.index as u64 + 1) << 40 | self.new_id()) << 1
    }
}
