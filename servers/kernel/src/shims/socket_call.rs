//! A shim's calls on sockets, as `runtimes/services.md` specifies them.
//!
//! Addresses and the names of options come from the program, so they stay text: a wrong one is an
//! error for the program, not a malformed call.

use crate::abi::{AF_INET, AF_INET6, SOCK_DGRAM, SOCK_STREAM};

/// A call on sockets.
#[derive(Clone, Copy, Debug)]
pub enum SocketCall<'a> {
    /// Creates a socket.
    Create {
        /// Linux's number for its address family.
        family: u32,
        /// Linux's number for its type.
        kind: u32,
    },
    /// Creates a pair of Unix streams.
    Pair,
    /// Looks up the host name in the payload.
    Resolve,
    /// Uses the socket that has this number in the shim.
    On(u32, SocketOperation<'a>),
}

/// An operation on an existing socket.
#[derive(Clone, Copy, Debug)]
pub enum SocketOperation<'a> {
    /// `bind`, with an IP address and a port.
    Bind(&'a str, &'a str),
    /// `connect`, with an IP address and a port.
    Connect(&'a str, &'a str),
    /// `listen`, with a backlog.
    Listen(i64),
    /// `accept`.
    Accept,
    /// `getsockname`.
    LocalAddress,
    /// `getpeername`.
    PeerAddress,
    /// Sends the payload to the peer.
    Send,
    /// Sends the payload to an IP address and a port.
    SendTo(&'a str, &'a str),
    /// `recvfrom`.
    Receive {
        /// The maximum number of bytes.
        limit: u64,
        /// Whether the bytes stay in the socket.
        is_peek: bool,
    },
    /// `shutdown`, with `read`, `write` or `both`.
    Shutdown(&'a str),
    /// `dup`.
    Duplicate,
    /// `close`.
    Close,
    /// `setsockopt`, with the option's name and its value.
    SetOption(&'a str, i64),
    /// `getsockopt`, with the option's name.
    GetOption(&'a str),
}

impl<'a> SocketCall<'a> {
    /// Decodes a call's name and arguments. Returns `None` unless they are a call on sockets.
    #[must_use]
    pub fn parse(words: &[&'a str]) -> Option<Self> {
        Some(match *words {
            ["socket", family, kind] => Self::Create {
                family: if family == "6" { AF_INET6 } else { AF_INET },
                kind: if kind == "stream" { SOCK_STREAM } else { SOCK_DGRAM },
            },
            ["pair"] => Self::Pair,
            ["resolve"] => Self::Resolve,
            [name, socket, ref arguments @ ..] => {
                Self::On(socket.parse().ok()?, SocketOperation::parse(name, arguments)?)
            }
            _ => return None,
        })
    }
}

impl<'a> SocketOperation<'a> {
    fn parse(name: &str, arguments: &[&'a str]) -> Option<Self> {
        Some(match (name, arguments) {
            ("bind", [ip, port]) => Self::Bind(ip, port),
            ("connect", [ip, port]) => Self::Connect(ip, port),
            ("listen", [backlog]) => Self::Listen(backlog.parse().ok()?),
            ("accept", []) => Self::Accept,
            ("name", []) => Self::LocalAddress,
            ("peer", []) => Self::PeerAddress,
            ("send", []) => Self::Send,
            ("send", [ip, port]) => Self::SendTo(ip, port),
            ("receive", [limit, peeks]) => {
                Self::Receive { limit: limit.parse().ok()?, is_peek: *peeks == "1" }
            }
            ("shutdown", [how]) => Self::Shutdown(how),
            ("dup", []) => Self::Duplicate,
            ("close", []) => Self::Close,
            ("set", [option, value]) => Self::SetOption(option, value.parse().ok()?),
            ("get", [option]) => Self::GetOption(option),
            _ => return None,
        })
    }
}
