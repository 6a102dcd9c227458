//! The socket options, and what setting them does. Any other option is refused. A test generates
//! the list in `docs/system-calls.md` from this table.

use self::Effect::{Modeled, Refused, Stored, Unsupported};

const SOCKET: u32 = 1;
const IP: u32 = 0;
const TCP: u32 = 6;
const IPV6: u32 = 41;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Modeled,
    /// It can be read back, but changes nothing.
    Stored,
    /// Turning it on fails with `ENOPROTOOPT`, as on a kernel without it.
    Refused,
    /// Turning it on halts the simulation.
    Unsupported,
}

/// The level and number, the name and the effect of each option.
pub(crate) const OPTIONS: &[((u32, u32), &str, Effect)] = &[
    ((SOCKET, 2), "SO_REUSEADDR", Modeled),
    ((SOCKET, 5), "SO_DONTROUTE", Stored),
    ((SOCKET, 6), "SO_BROADCAST", Stored),
    ((SOCKET, 7), "SO_SNDBUF", Stored),
    ((SOCKET, 8), "SO_RCVBUF", Stored),
    ((SOCKET, 9), "SO_KEEPALIVE", Modeled),
    ((SOCKET, 10), "SO_OOBINLINE", Stored),
    ((SOCKET, 12), "SO_PRIORITY", Stored),
    ((SOCKET, 13), "SO_LINGER", Modeled),
    ((SOCKET, 15), "SO_REUSEPORT", Modeled),
    ((SOCKET, 16), "SO_PASSCRED", Unsupported),
    ((SOCKET, 18), "SO_RCVLOWAT", Stored),
    ((SOCKET, 20), "SO_RCVTIMEO", Modeled),
    ((SOCKET, 21), "SO_SNDTIMEO", Modeled),
    ((SOCKET, 25), "SO_BINDTODEVICE", Stored),
    ((SOCKET, 26), "SO_ATTACH_FILTER", Refused),
    ((SOCKET, 29), "SO_TIMESTAMP", Refused),
    ((SOCKET, 35), "SO_TIMESTAMPNS", Refused),
    ((SOCKET, 37), "SO_TIMESTAMPING", Refused),
    ((SOCKET, 46), "SO_BUSY_POLL", Stored),
    ((SOCKET, 47), "SO_MAX_PACING_RATE", Stored),
    ((SOCKET, 49), "SO_INCOMING_CPU", Stored),
    ((SOCKET, 60), "SO_ZEROCOPY", Refused),
    ((IP, 1), "IP_TOS", Stored),
    ((IP, 2), "IP_TTL", Stored),
    ((IP, 4), "IP_OPTIONS", Stored),
    ((IP, 8), "IP_PKTINFO", Stored),
    ((IP, 10), "IP_MTU_DISCOVER", Stored),
    ((IP, 11), "IP_RECVERR", Stored),
    ((IP, 12), "IP_RECVTTL", Refused),
    ((IP, 13), "IP_RECVTOS", Stored),
    ((IP, 15), "IP_FREEBIND", Stored),
    ((IP, 24), "IP_BIND_ADDRESS_NO_PORT", Stored),
    ((IP, 32), "IP_MULTICAST_IF", Stored),
    ((IP, 33), "IP_MULTICAST_TTL", Stored),
    ((IP, 34), "IP_MULTICAST_LOOP", Stored),
    ((IP, 35), "IP_ADD_MEMBERSHIP", Unsupported),
    ((IP, 42), "MCAST_JOIN_GROUP", Unsupported),
    ((IP, 49), "IP_MULTICAST_ALL", Stored),
    ((TCP, 1), "TCP_NODELAY", Stored),
    ((TCP, 2), "TCP_MAXSEG", Stored),
    ((TCP, 3), "TCP_CORK", Stored),
    ((TCP, 4), "TCP_KEEPIDLE", Modeled),
    ((TCP, 5), "TCP_KEEPINTVL", Modeled),
    ((TCP, 6), "TCP_KEEPCNT", Modeled),
    ((TCP, 7), "TCP_SYNCNT", Modeled),
    ((TCP, 8), "TCP_LINGER2", Stored),
    ((TCP, 9), "TCP_DEFER_ACCEPT", Stored),
    ((TCP, 10), "TCP_WINDOW_CLAMP", Stored),
    ((TCP, 12), "TCP_QUICKACK", Stored),
    ((TCP, 13), "TCP_CONGESTION", Stored),
    ((TCP, 18), "TCP_USER_TIMEOUT", Modeled),
    ((TCP, 23), "TCP_FASTOPEN", Stored),
    ((TCP, 25), "TCP_NOTSENT_LOWAT", Stored),
    ((TCP, 30), "TCP_FASTOPEN_CONNECT", Stored),
    ((TCP, 31), "TCP_ULP", Refused),
    ((TCP, 36), "TCP_INQ", Refused),
    ((IPV6, 16), "IPV6_UNICAST_HOPS", Stored),
    ((IPV6, 17), "IPV6_MULTICAST_IF", Stored),
    ((IPV6, 18), "IPV6_MULTICAST_HOPS", Stored),
    ((IPV6, 19), "IPV6_MULTICAST_LOOP", Stored),
    ((IPV6, 20), "IPV6_ADD_MEMBERSHIP", Unsupported),
    ((IPV6, 23), "IPV6_MTU_DISCOVER", Stored),
    ((IPV6, 25), "IPV6_RECVERR", Stored),
    ((IPV6, 26), "IPV6_V6ONLY", Modeled),
    ((IPV6, 29), "IPV6_MULTICAST_ALL", Stored),
    ((IPV6, 49), "IPV6_RECVPKTINFO", Stored),
    ((IPV6, 51), "IPV6_RECVHOPLIMIT", Refused),
    ((IPV6, 62), "IPV6_DONTFRAG", Stored),
    ((IPV6, 66), "IPV6_RECVTCLASS", Stored),
    ((IPV6, 67), "IPV6_TCLASS", Stored),
];
