//! Translates a shim's calls on sockets into those of Linux.

use alloc::format;
use alloc::string::{String, ToString};
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV4};

use super::memory::{ARGUMENT, CallMemory, DATA, LENGTH};
use super::{FIRST_SOCKET, ShimKernel, ShimResponse, SocketCall, SocketOperation};
use crate::abi::{
    AF_INET, AF_INET6, AF_UNIX, EINVAL, ENOENT, ENOPROTOOPT, IPPROTO_IPV6, IPPROTO_TCP,
    IPV6_V6ONLY, MSG_NOSIGNAL, MSG_PEEK, O_NONBLOCK, SO_KEEPALIVE, SO_LINGER, SO_REUSEADDR,
    SO_REUSEPORT, SOCK_STREAM, SOL_SOCKET, TCP_KEEPCNT, TCP_KEEPIDLE, TCP_KEEPINTVL, error_name,
};
use crate::calls::{Caller, Outcome, Stop, fail};
use crate::kernel::{INTERNET, Kernel};
use crate::memory::{integers, number};
use crate::net::socket::Address;
use crate::scheduler::Attempt;
use crate::{Call, Host};

/// The name, the level and the number of each option.
const OPTIONS: [(&str, u32, u32); 13] = [
    ("reuseaddr", SOL_SOCKET, SO_REUSEADDR),
    ("reuseport", SOL_SOCKET, SO_REUSEPORT),
    ("keepalive", SOL_SOCKET, SO_KEEPALIVE),
    ("linger", SOL_SOCKET, SO_LINGER),
    ("error", SOL_SOCKET, 4),
    ("broadcast", SOL_SOCKET, 6),
    ("sndbuf", SOL_SOCKET, 7),
    ("rcvbuf", SOL_SOCKET, 8),
    ("nodelay", IPPROTO_TCP, 1),
    ("keepidle", IPPROTO_TCP, TCP_KEEPIDLE),
    ("keepintvl", IPPROTO_TCP, TCP_KEEPINTVL),
    ("keepcnt", IPPROTO_TCP, TCP_KEEPCNT),
    ("v6only", IPPROTO_IPV6, IPV6_V6ONLY),
];

/// One call of a process.
struct Execution<'a> {
    kernel: &'a mut Kernel,
    pid: u32,
    memory: CallMemory<'a>,
    payload: &'a [u8],
    /// The last call of Linux that has been made.
    last_call: Option<Call>,
}

impl ShimKernel {
    /// Makes a call on sockets.
    pub fn call_socket(&mut self, pid: u32, call: SocketCall<'_>, payload: &[u8]) -> ShimResponse {
        let memory = CallMemory::new(payload);
        let mut execution =
            Execution { kernel: &mut self.kernel, pid, memory, payload, last_call: None };
        let outcome = execution.run(call);
        let (received, last_call) = (execution.memory.received, execution.last_call);

        // Reading and writing change the readiness of a socket without a notification.
        if let SocketCall::On(socket, _) = call {
            let fd = to_descriptor(socket);
            let file = self.kernel.processes[&pid].descriptors.get(&fd).map(|entry| entry.file);
            let events = file.map(|file| self.kernel.readiness(file, pid));
            let process = self.process(pid);
            match events {
                Some(events) => process.update(fd, events),
                None => drop((process.reported.remove(&fd), process.unreported.remove(&fd))),
            }
        }
        if let Some(call) = last_call {
            self.consider_stall(call);
        }

        match outcome {
            Ok(values) => ShimResponse { error: None, values, payload: received },
            Err(Stop::Error(error)) => ShimResponse::with_error(name_of(error)),
            Err(Stop::Unsupported(what)) => {
                self.halt(what);
                ShimResponse::default()
            }
            Err(stop) => unreachable!("a call on a nonblocking socket ended with {stop:?}"),
        }
    }

    /// Returns the local and the remote address of a socket, if it is a TCP connection.
    #[must_use]
    pub fn stream_addresses(&self, pid: u32, socket: u32) -> Option<[SocketAddrV4; 2]> {
        let fd = to_descriptor(socket);
        let file = self.kernel.processes.get(&pid)?.descriptors.get(&fd)?.file;
        let file = self.kernel.files.open.get(&file)?;
        let is_stream = matches!(file.object, crate::descriptors::Object::Stream(_));
        file.socket.as_ref().filter(|_| is_stream)?.addresses()
    }
}

impl Execution<'_> {
    /// Returns the values of the response.
    fn run(&mut self, call: SocketCall<'_>) -> Outcome<String> {
        match call {
            SocketCall::Create { family, kind } => {
                let flags = u64::from(kind) | O_NONBLOCK;
                self.call(Call::Socket, &[family.into(), flags]).map(format_socket)
            }
            SocketCall::Pair => {
                let flags = u64::from(SOCK_STREAM) | O_NONBLOCK;
                self.call(Call::Socketpair, &[AF_UNIX.into(), flags, 0, ARGUMENT])?;
                let fds = self.memory.argument();
                let [first, second] = [&fds[..4], &fds[4..8]].map(number).map(format_socket);
                Ok(format!("{first} {second}"))
            }
            SocketCall::Resolve => self.resolve(),
            SocketCall::On(socket, operation) => {
                self.run_on_socket(to_descriptor(socket).into(), operation)
            }
        }
    }

    fn run_on_socket(&mut self, fd: u64, operation: SocketOperation<'_>) -> Outcome<String> {
        let sent = self.payload.len() as u64;
        let (call, args): (Call, &[u64]) = match operation {
            SocketOperation::Bind(ip, port) => {
                (Call::Bind, &[fd, ARGUMENT, self.store_address(ip, port)?])
            }
            SocketOperation::Connect(ip, port) => {
                (Call::Connect, &[fd, ARGUMENT, self.store_address(ip, port)?])
            }
            SocketOperation::Listen(backlog) => (Call::Listen, &[fd, backlog as u64]),
            SocketOperation::Accept => (Call::Accept4, &[fd, ARGUMENT, LENGTH, O_NONBLOCK]),
            SocketOperation::LocalAddress => (Call::Getsockname, &[fd, ARGUMENT, LENGTH]),
            SocketOperation::PeerAddress => (Call::Getpeername, &[fd, ARGUMENT, LENGTH]),
            SocketOperation::Send => (Call::Sendto, &[fd, DATA, sent, MSG_NOSIGNAL]),
            SocketOperation::SendTo(ip, port) => {
                let length = self.store_address(ip, port)?;
                (Call::Sendto, &[fd, DATA, sent, MSG_NOSIGNAL, ARGUMENT, length])
            }
            SocketOperation::Receive { limit, is_peek } => {
                let flags = if is_peek { MSG_PEEK } else { 0 };
                (Call::Recvfrom, &[fd, DATA, limit, flags, ARGUMENT, LENGTH])
            }
            SocketOperation::Shutdown(how) => {
                let how = ["read", "write", "both"].iter().position(|known| *known == how);
                (Call::Shutdown, &[fd, how.ok_or(EINVAL)? as u64])
            }
            SocketOperation::Duplicate => (Call::Dup, &[fd]),
            SocketOperation::Close => (Call::Close, &[fd]),
            SocketOperation::SetOption(option, value) => return self.set_option(fd, option, value),
            SocketOperation::GetOption(option) => return self.get_option(fd, option),
        };

        let result = self.call(call, args)?;
        // A new descriptor may be ready, although its file has not changed.
        self.kernel.files.changes += u64::from(matches!(call, Call::Accept4 | Call::Dup));
        Ok(match call {
            Call::Accept4 => format!("{} {}", format_socket(result), self.format_address()),
            Call::Getsockname | Call::Getpeername | Call::Recvfrom => self.format_address(),
            Call::Sendto => result.to_string(),
            Call::Dup => format_socket(result),
            _ => String::new(),
        })
    }

    fn call(&mut self, call: Call, given: &[u64]) -> Outcome {
        let mut args = [0; 6];
        args[..given.len()].copy_from_slice(given);
        self.last_call = Some(call);

        let (kernel, pid) = (&mut *self.kernel, self.pid);
        let mut caller = Caller { kernel, host: &mut self.memory, tid: pid, pid, is_free: false };
        caller.thread().attempt = Attempt::default();
        caller.dispatch(call, args)
    }

    fn set_option(&mut self, fd: u64, name: &str, value: i64) -> Outcome<String> {
        let [level, option] = find_option(name)?;
        let bytes = match name {
            "linger" => integers(&[u32::from(value >= 0), value.max(0) as u32]),
            _ => integers(&[value as u32]),
        };
        self.memory.write(ARGUMENT, &bytes);
        self.call(Call::Setsockopt, &[fd, level, option, ARGUMENT, bytes.len() as u64])?;
        Ok(String::new())
    }

    fn get_option(&mut self, fd: u64, name: &str) -> Outcome<String> {
        let [level, option] = find_option(name)?;
        self.call(Call::Getsockopt, &[fd, level, option, ARGUMENT, LENGTH])?;
        let mut fields = self.memory.argument().chunks(4).map(number);
        Ok(match (name, fields.next().unwrap_or(0)) {
            ("error", 0) => "ok".into(),
            ("error", error) => name_of(error as i32).into(),
            ("linger", 0) => "-1".into(),
            ("linger", _) => fields.next().unwrap_or(0).to_string(),
            (_, value) => value.to_string(),
        })
    }

    /// Looks up a name in the machine's `/etc/hosts`.
    fn resolve(&mut self) -> Outcome<String> {
        let wanted = String::from_utf8_lossy(self.payload);
        let wanted = wanted.trim_end_matches('.');
        let mut entries = self.kernel.config.hosts.lines().filter_map(|line| line.split_once(' '));
        if let Some((ip, _)) = entries.find(|(_, name)| name.eq_ignore_ascii_case(wanted)) {
            return Ok(ip.into());
        }
        self.kernel.report_missing(INTERNET);
        fail(ENOENT)
    }

    /// Stores a socket address, and returns its length.
    fn store_address(&mut self, ip: &str, port: &str) -> Outcome {
        let port = port.parse().or(fail(EINVAL))?;
        let bytes = match ip.parse().or(fail(EINVAL))? {
            IpAddr::V4(ip) => Address::Inet(SocketAddrV4::new(ip, port)).encode(),
            IpAddr::V6(ip) => Address::Inet6(ip, port).encode(),
        };
        self.memory.write(ARGUMENT, &bytes);
        Ok(bytes.len() as u64)
    }

    /// Returns the IP address and the port that a call has stored, or nothing for any other kind.
    fn format_address(&self) -> String {
        let Some((&[family, _, high, low], rest)) = self.memory.argument().split_first_chunk()
        else {
            return String::new();
        };
        let ip: Option<IpAddr> = match u32::from(family) {
            AF_INET => rest.first_chunk::<4>().map(|octets| Ipv4Addr::from(*octets).into()),
            AF_INET6 => {
                let octets = rest.get(4..).and_then(<[u8]>::first_chunk::<16>);
                octets.map(|octets| Ipv6Addr::from(*octets).into())
            }
            _ => None,
        };
        ip.map(|ip| format!("{ip} {}", u16::from_be_bytes([high, low]))).unwrap_or_default()
    }
}

fn find_option(name: &str) -> Outcome<[u64; 2]> {
    let (_, level, option) = OPTIONS.iter().find(|row| row.0 == name).ok_or(ENOPROTOOPT)?;
    Ok([*level, *option].map(u64::from))
}

fn name_of(error: i32) -> &'static str {
    error_name(error).unwrap_or("EINVAL")
}

fn format_socket(fd: u64) -> String {
    (u64::from(FIRST_SOCKET) + fd).to_string()
}

const fn to_descriptor(socket: u32) -> u32 {
    socket.wrapping_sub(FIRST_SOCKET)
}
