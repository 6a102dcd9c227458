//! Lists the sockets of this computer.

use std::fs;
use std::io::Read;
use std::process::{Command, Stdio};

use nix::unistd::Pid;
use squall_collections::SortedSet;
use squall_world::LockedSpawn;

use crate::protocol::Port;

/// The end of the remote address of a socket that listens.
const NO_REMOTE_PORT: &str = ":0000 ";
/// The states of an open connection in `/proc/net/tcp`, and in the output of `netstat`.
const OPEN_STATES: [&str; 6] = ["01", "02", "03", "ESTABLISHED", "SYN_SENT", "SYN_RCVD"];

/// One end of a TCP connection.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Connection {
    /// The local and the remote port.
    pub(crate) ports: (u16, u16),
    /// Whether neither end has closed it.
    pub(crate) is_open: bool,
}

/// A row of `/proc/net/tcp` or `/proc/net/udp`.
struct Socket {
    ports: (u16, u16),
    is_listening: bool,
    is_open: bool,
    /// For a listening socket, the number by which links in `/proc/PID/fd` refer to it.
    inode: u64,
}

/// Returns the sockets of a protocol whose rows contain `needle`. A busy computer has tens of
/// thousands, so the others are not parsed.
fn read_socket_table(protocol: &str, needle: &str) -> Vec<Socket> {
    let read = |version| fs::read_to_string(format!("/proc/net/{protocol}{version}"));
    let text = read("").unwrap_or_default() + &read("6").unwrap_or_default();
    let port = |address: &str| u16::from_str_radix(address.rsplit_once(':')?.1, 16).ok();
    let socket = |line: &str| {
        let mut fields = line.split_ascii_whitespace().skip(1);
        let ports = (port(fields.next()?)?, port(fields.next()?)?);
        let is_listening = ports.1 == 0;
        let is_open = OPEN_STATES.contains(&fields.next()?);
        let inode = if is_listening { fields.nth(5)?.parse().ok()? } else { 0 };
        Some(Socket { ports, is_listening, is_open, inode })
    };
    text.lines().filter(|line| line.contains(needle)).filter_map(socket).collect()
}

/// Returns the ports on which these processes accept connections or datagrams.
pub(crate) fn listening_ports(pids: &[Pid]) -> Vec<Port> {
    if !cfg!(target_os = "linux") {
        return listening_ports_from_lsof(pids);
    }
    let files = pids.iter().flat_map(|pid| fs::read_dir(format!("/proc/{pid}/fd")));
    let links = files.flatten().flatten().flat_map(|file| fs::read_link(file.path()));
    let links: SortedSet<String> = links.map(|link| link.to_string_lossy().into()).collect();
    let is_owned =
        |it: &Socket| it.is_listening && links.contains(&format!("socket:[{}]", it.inode));
    let owned = |protocol| read_socket_table(protocol, NO_REMOTE_PORT).into_iter().filter(is_owned);
    let tcp = owned("tcp").map(|it| Port::Tcp(it.ports.0));
    let udp = owned("udp").map(|it| Port::Udp(it.ports.0));
    tcp.chain(udp).collect()
}

/// Like [`listening_ports`], for systems without `/proc`.
fn listening_ports_from_lsof(pids: &[Pid]) -> Vec<Port> {
    let pids = pids.iter().map(Pid::to_string).collect::<Vec<_>>().join(",");
    // Each socket gets a line such as `PTCP`, and then one such as `n*:80`. The address of a
    // connected socket includes an arrow to its peer.
    let text = read_output(Command::new("lsof").args(["-nP", "-a", "-i", "-FPn", "-p", &pids]));
    let port = |(protocol, address): (&str, &str)| {
        let address = address.strip_prefix('n').filter(|it| !it.contains("->"))?;
        let number = address.rsplit_once(':')?.1.parse().ok()?;
        match protocol {
            "PTCP" => Some(Port::Tcp(number)),
            "PUDP" => Some(Port::Udp(number)),
            _ => None,
        }
    };
    text.lines().zip(text.lines().skip(1)).filter_map(port).collect()
}

/// Returns a command's output, or nothing if it cannot run. Its exit status is ignored, because a
/// holder's reaper may collect it first.
pub(crate) fn read_output(command: &mut Command) -> String {
    let mut bytes = Vec::new();
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    if let Ok(mut child) = command.spawn_locked() {
        child.stdout.take().map(|mut out| out.read_to_end(&mut bytes));
        child.wait().ok();
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns the local and remote port of every connection in [`list_connections`].
pub(crate) fn tcp_connections() -> SortedSet<(u16, u16)> {
    list_connections().into_iter().map(|connection| connection.ports).collect()
}

/// Returns every TCP connection. Closed connections remain listed for up to a minute, in the state
/// `TIME_WAIT`.
pub(crate) fn list_connections() -> Vec<Connection> {
    if cfg!(target_os = "linux") {
        return read_socket_table("tcp", "")
            .into_iter()
            .filter(|it| !it.is_listening)
            .map(|Socket { ports, is_open, .. }| Connection { ports, is_open })
            .collect();
    }
    parse_netstat(&read_output(Command::new("netstat").args(["-an", "-p", "tcp"])))
}

/// Parses the output of BSD's `netstat`, in which a dot precedes each port.
fn parse_netstat(text: &str) -> Vec<Connection> {
    let port = |address: &str| address.rsplit_once('.')?.1.parse::<u16>().ok();
    let connection = |line: &str| {
        let mut fields = line.split_whitespace().skip(3);
        let ports = (port(fields.next()?)?, port(fields.next()?)?);
        let is_open = fields.next().is_none_or(|state| OPEN_STATES.contains(&state));
        Some(Connection { ports, is_open })
    };
    text.lines().filter_map(connection).collect()
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream, UdpSocket};

    use super::*;

    #[test]
    #[ignore = "needs lsof"]
    fn lsof_lists_listeners_but_not_connections() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let datagrams = UdpSocket::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let ports = listening_ports_from_lsof(&[Pid::this()]);
        assert!(ports.contains(&Port::Tcp(listener.local_addr().unwrap().port())), "{ports:?}");
        assert!(ports.contains(&Port::Udp(datagrams.local_addr().unwrap().port())), "{ports:?}");
        assert!(!ports.contains(&Port::Tcp(client.local_addr().unwrap().port())), "{ports:?}");
    }

    #[test]
    fn netstat_lists_connections_but_not_listeners() {
        let text = "Proto Recv-Q Send-Q  Local Address    Foreign Address  (state)\n\
                    tcp4       0      0  127.0.0.1.52011  127.0.0.1.14001  TIME_WAIT\n\
                    tcp6       0      0  ::1.14001        ::1.52012        ESTABLISHED\n\
                    tcp4       0      0  *.14001          *.*              LISTEN\n";
        let closed = Connection { ports: (52011, 14001), is_open: false };
        let open = Connection { ports: (14001, 52012), is_open: true };
        assert_eq!(parse_netstat(text), [closed, open]);
    }
}
