//! A machine's only route: a TUN device whose packets go to the switch.

use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::thread;

use etherparse::{NetSlice, PacketBuilder, SlicedPacket, TransportSlice};
use nix::libc;
use nix::sys::socket::{self, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType};

use super::linux::error_context;
use super::{PacketInjector, PowerSwitch, send_frame};
use crate::protocol::{CHUNK_BYTES, Frame};
use crate::switch::Address;

/// Large packets make bulk transfers through the switch several times faster.
const MTU: u16 = 65_000;

/// Creates the device, and returns the function that injects packets from the switch. While the
/// power is off, only packets to and from `connection` pass.
pub(super) fn create_device(
    addresses: &[Address],
    power: &PowerSwitch,
    connection: Option<Ipv4Addr>,
) -> io::Result<PacketInjector> {
    let builder = tun_rs::DeviceBuilder::new().name("eth0").mtu(MTU);
    let builder = builder.ipv4(addresses[0].ip, addresses[0].prefix, None).build_sync();
    let device =
        Arc::new(builder.map_err(error_context("create a network device with /dev/net/tun"))?);
    for address in &addresses[1..] {
        add_address(device.if_index()?, *address).map_err(error_context("assign an address"))?;
    }
    let (reader, outgoing, incoming) = (Arc::clone(&device), power.clone(), power.clone());
    thread::spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(count) = reader.recv(&mut buffer) {
            let packet = &buffer[..count];
            if !outgoing.is_off() || packet_addresses(packet).map(|(_, to)| to) == connection {
                send_frame(&Frame::Packet(packet.to_vec()));
            } else if let Some(reset) = build_tcp_reset(packet) {
                reader.send(&reset).ok();
            }
        }
    });
    Ok(Box::new(move |packet| {
        if !incoming.is_off() || packet_addresses(packet).map(|(from, _)| from) == connection {
            device.send(packet).ok();
        }
    }))
}

/// Sends the netlink request for `ip link set lo up`.
pub(super) fn bring_up_loopback() -> nix::Result<()> {
    const LOOPBACK_INDEX: u32 = 1;
    let up = libc::IFF_UP.to_ne_bytes();
    send_netlink(
        libc::RTM_NEWLINK,
        &[&[0; 4][..], &LOOPBACK_INDEX.to_ne_bytes(), &up, &up].concat(),
    )
}

/// Sends the netlink request for `ip address add`.
fn add_address(interface: u32, Address { ip, prefix }: Address) -> nix::Result<()> {
    const IPV4: u8 = 2;
    const ATTRIBUTE_BYTES: u16 = 8;
    let local = [ATTRIBUTE_BYTES.to_ne_bytes(), libc::IFA_LOCAL.to_ne_bytes()].concat();
    let body = [&[IPV4, prefix, 0, 0][..], &interface.to_ne_bytes(), &local, &ip.octets()];
    send_netlink(libc::RTM_NEWADDR, &body.concat())
}

fn send_netlink(kind: u16, body: &[u8]) -> nix::Result<()> {
    const HEADER_BYTES: usize = 16;
    const NLM_F_REQUEST: u16 = 1;
    let length = u32::try_from(HEADER_BYTES + body.len()).unwrap_or_default().to_ne_bytes();
    let request = [&length[..], &kind.to_ne_bytes(), &NLM_F_REQUEST.to_ne_bytes(), &[0; 8], body];
    let (family, protocol) = (AddressFamily::Netlink, SockProtocol::NetlinkRoute);
    let route = socket::socket(family, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol)?;
    socket::send(route.as_raw_fd(), &request.concat(), MsgFlags::empty()).map(drop)
}

fn packet_addresses(packet: &[u8]) -> Option<(Ipv4Addr, Ipv4Addr)> {
    let header = etherparse::Ipv4HeaderSlice::from_slice(packet).ok()?;
    Some((header.source_addr(), header.destination_addr()))
}

/// Returns the reply that makes the kernel forget the TCP connection of an outgoing segment.
/// Otherwise it would send the dead server's last data and its FIN once the power is back.
fn build_tcp_reset(packet: &[u8]) -> Option<Vec<u8>> {
    let SlicedPacket { net, transport, .. } = SlicedPacket::from_ip(packet).ok()?;
    let (Some(NetSlice::Ipv4(ip)), Some(TransportSlice::Tcp(tcp))) = (net, transport) else {
        return None;
    };
    let (from, to, mut reply) = (ip.header().destination(), ip.header().source(), Vec::new());
    let builder = PacketBuilder::ipv4(from, to, u8::MAX);
    let builder =
        builder.tcp(tcp.destination_port(), tcp.source_port(), tcp.acknowledgment_number(), 0);
    builder.rst().write(&mut reply, &[]).ok()?;
    (!tcp.rst()).then_some(reply)
}
