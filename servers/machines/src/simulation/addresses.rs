//! The addresses of the simulated machines, which change when a container is redeployed.
//!
//! Clients and the guest keep using a machine's first address, as they would use a published port.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::RangeInclusive;

/// The last bytes of new addresses, which are used in turn. All first addresses are lower, and
/// there are more of these than nodes.
const NEW_HOSTS: RangeInclusive<u8> = 128..=254;

pub(super) struct Addresses {
    first: Vec<Ipv4Addr>,
    current: Vec<Ipv4Addr>,
    /// The addresses that are no longer in use, each with its last machine.
    retired: Vec<(Ipv4Addr, usize)>,
    new_hosts: std::iter::Cycle<RangeInclusive<u8>>,
}

impl Addresses {
    /// The last address is the guest's.
    pub(super) fn new(first: Vec<Ipv4Addr>) -> Self {
        Self { current: first.clone(), first, retired: Vec::new(), new_hosts: NEW_HOSTS.cycle() }
    }

    pub(super) const fn len(&self) -> usize {
        self.current.len()
    }

    pub(super) fn of(&self, machine: usize) -> Ipv4Addr {
        self.current[machine]
    }

    pub(super) fn owner(&self, ip: Ipv4Addr) -> Option<usize> {
        self.current.iter().position(|own| *own == ip)
    }

    pub(super) fn former_owner(&self, ip: Ipv4Addr) -> Option<usize> {
        self.retired.iter().find(|(old, _)| *old == ip).map(|(_, machine)| *machine)
    }

    /// Gives a machine an address that no machine has, and returns it.
    pub(super) fn renew(&mut self, machine: usize) -> Ipv4Addr {
        assert!(self.len() < NEW_HOSTS.len(), "the number of nodes is limited");
        let old = self.current[machine];
        let [a, b, c, _] = old.octets();
        let mut candidates = self.new_hosts.by_ref().map(|host| Ipv4Addr::new(a, b, c, host));
        let new = candidates.find(|ip| !self.current.contains(ip)).expect("a cycle has no end");

        self.retired.retain(|(ip, _)| *ip != new);
        self.retired.push((old, machine));
        self.current[machine] = new;
        new
    }

    /// Replaces a machine's first address with its current one.
    pub(super) fn follow(&self, ip: Ipv4Addr) -> Ipv4Addr {
        self.first.iter().position(|first| *first == ip).map_or(ip, |machine| self.of(machine))
    }

    pub(super) fn forward_from_guest(&self, sender: usize, dest: &mut SocketAddrV4) {
        if sender + 1 == self.len() {
            dest.set_ip(self.follow(*dest.ip()));
        }
    }

    /// Makes a datagram for the guest come from the address that the guest has sent to.
    pub(super) fn disguise_for_guest(&self, receiver: usize, src: &mut SocketAddrV4) {
        if receiver + 1 == self.len()
            && let Some(machine) = self.owner(*src.ip())
        {
            src.set_ip(self.first[machine]);
        }
    }
}
