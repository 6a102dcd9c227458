//! Describes the machine's two network interfaces, through netlink and through `ioctl`.

use alloc::vec;
use alloc::vec::Vec;
use core::net::{Ipv4Addr, SocketAddrV4};

use super::NETMASK;
use super::socket::Address;
use crate::abi::{AF_INET, AF_INET6, EINVAL, ENODEV, EOPNOTSUPP};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::FileId;
use crate::memory::{c_string, integers, number, padded};

const NLMSG_ERROR: u32 = 2;
const NLMSG_DONE: u32 = 3;
const RTM_GETLINK: u32 = 18;
const RTM_GETADDR: u32 = 22;
const NLM_F_MULTI: u32 = 2;
const SIOCGIFNAME: u32 = 0x8910;
const SIOCGIFCONF: u32 = 0x8912;
const SIOCGIFFLAGS: u32 = 0x8913;
const SIOCGIFADDR: u32 = 0x8915;
const SIOCGIFBRDADDR: u32 = 0x8919;
const SIOCGIFNETMASK: u32 = 0x891b;
const SIOCGIFMTU: u32 = 0x8921;
const SIOCGIFHWADDR: u32 = 0x8927;
const SIOCGIFINDEX: u32 = 0x8933;
const NAME_BYTES: usize = 16;
/// The size of `struct ifreq`.
const REQUEST_BYTES: usize = 40;
const MTU: u32 = 1_500;

struct Interface {
    index: u32,
    name: &'static [u8],
    ip: u32,
    mask: u32,
    /// The hardware's type, as `ARPHRD_*`.
    hardware: u32,
    /// Its flags, as `IFF_*`.
    flags: u32,
}

const LOOPBACK: Interface = Interface {
    index: 1,
    name: b"lo",
    ip: 0x7f00_0001,
    mask: 0xff00_0000,
    hardware: 772,
    flags: 0x49,
};

fn socket_address(ip: u32) -> Vec<u8> {
    Address::Inet(SocketAddrV4::new(Ipv4Addr::from_bits(ip), 0)).encode()
}

fn attribute(kind: u32, value: &[u8]) -> Vec<u8> {
    let head = integers(&[kind << 16 | (4 + value.len() as u32)]);
    [head, padded(value, value.len().next_multiple_of(4))].concat()
}

impl Interface {
    fn hardware_address(&self) -> Vec<u8> {
        if self.index == 1 { vec![0; 6] } else { [&[2, 0][..], &self.ip.to_be_bytes()].concat() }
    }

    /// Returns an `ifinfomsg` with the hardware address, the name and the MTU.
    fn describe_link(&self) -> Vec<u8> {
        let head = integers(&[self.hardware << 16, self.index, self.flags, 0]);
        let (address, name) = (self.hardware_address(), c_string(self.name));
        [head, attribute(1, &address), attribute(3, &name), attribute(4, &integers(&[MTU]))]
            .concat()
    }

    /// Returns an `ifaddrmsg` with the address, the local address and the label.
    fn describe_address(&self) -> Vec<u8> {
        let (head, ip) =
            (integers(&[self.mask.count_ones() << 8 | AF_INET, self.index]), self.ip.to_be_bytes());
        [head, attribute(1, &ip), attribute(2, &ip), attribute(3, &c_string(self.name))].concat()
    }
}

impl Caller<'_> {
    fn interfaces(&self) -> Vec<Interface> {
        let ip = self.kernel.config.ip;
        let ethernet =
            Interface { index: 2, name: b"eth0", ip, mask: NETMASK, hardware: 1, flags: 0x43 };
        [LOOPBACK, ethernet].into_iter().filter(|it| it.ip != 0).collect()
    }

    pub(super) fn answer_netlink(&mut self, id: FileId, request: &[u8]) -> Outcome<()> {
        require(request.len() > 16, EINVAL)?;
        let (kind, sequence) = (number(&request[4..6]) as u32, number(&request[8..12]) as u32);
        let (interfaces, port) = (self.interfaces(), self.pid);
        let message = |kind: u32, body: Vec<u8>| {
            let head = [16 + body.len() as u32, NLM_F_MULTI << 16 | kind, sequence, port];
            [integers(&head), body].concat()
        };
        let describe = match kind {
            RTM_GETLINK => Interface::describe_link,
            RTM_GETADDR => Interface::describe_address,
            _ => {
                let body = [&integers(&[-EOPNOTSUPP as u32]), &request[..16]].concat();
                self.kernel.queue_datagram(id, Address::Netlink(0), message(NLMSG_ERROR, body));
                return Ok(());
            }
        };
        let listed = interfaces.iter().filter(|_| u32::from(request[16]) != AF_INET6);
        // The type of a reply is two less than that of its request.
        let mut reply: Vec<u8> = listed.flat_map(|it| message(kind - 2, describe(it))).collect();
        reply.extend(message(NLMSG_DONE, vec![0; 4]));
        self.kernel.queue_datagram(id, Address::Netlink(0), reply);
        Ok(())
    }

    pub(crate) fn describe_interface(&mut self, request: u32, at: u64) -> Outcome {
        let interfaces = self.interfaces();
        if request == SIOCGIFCONF {
            let entry = |it: &Interface| {
                padded(
                    &[padded(it.name, NAME_BYTES), socket_address(it.ip)].concat(),
                    REQUEST_BYTES,
                )
            };
            let ([room, out], mut list) =
                (self.load_words(at)?, interfaces.iter().flat_map(entry).collect::<Vec<_>>());
            if out != 0 {
                list.truncate(room as u32 as usize / REQUEST_BYTES * REQUEST_BYTES);
            }
            self.store_optional(out, &list)?;
            return self.store(at, &integers(&[list.len() as u32]));
        }
        let given = self.load_bytes(at, NAME_BYTES + 4)?;
        let is_meant = |it: &&Interface| match request {
            SIOCGIFNAME => number(&given[NAME_BYTES..]) == u64::from(it.index),
            _ => given.starts_with(&c_string(it.name)),
        };
        let it = interfaces.iter().find(is_meant).ok_or(ENODEV)?;
        let value = match request {
            SIOCGIFNAME => return self.store(at, &c_string(it.name)),
            SIOCGIFFLAGS => integers(&[it.flags]),
            SIOCGIFINDEX => integers(&[it.index]),
            SIOCGIFMTU => integers(&[MTU]),
            SIOCGIFADDR => socket_address(it.ip),
            SIOCGIFNETMASK => socket_address(it.mask),
            SIOCGIFBRDADDR => socket_address(it.ip | !it.mask),
            SIOCGIFHWADDR => {
                [&(it.hardware as u16).to_le_bytes()[..], &it.hardware_address()].concat()
            }
            _ => return fail(EOPNOTSUPP),
        };
        self.store(at + NAME_BYTES as u64, &value)
    }
}
