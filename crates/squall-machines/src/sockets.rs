//! Lists the sockets of this computer.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use nix::unistd::Pid;

use crate::protocol::Port;

/// The end of the remote address of a socket that listens.
const NO_REMOTE_PORT: &str = ":0000 ";

/// A row of `/proc/net/tcp` or `/proc/net/udp`.
struct Socket {
    ports: (u16, u16),
    is_listening: bool,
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
        let inode = if is_listening { fields.nth(6)?.parse().ok()? } else { 0 };
        Some(Socket { ports, is_listening, inode })
    };
    text.lines().filter(|line| line.contains(needle)).filter_map(socket).collect()
}

/// Returns the ports on which these processes accept connections or datagrams.
pub(crate) fn listening_ports(pids: &[Pid]) -> Vec<Port> {
    let files = pids.iter().flat_map(|pid| fs::read_dir(format!("/proc/{pid}/fd")));
    let links = files.flatten().flatten().flat_map(|file| fs::read_link(file.path()));
    let links: BTreeSet<String> = links.map(|link| link.to_string_lossy().into()).collect();
    let is_owned =
        |it: &Socket| it.is_listening && links.contains(&format!("socket:[{}]", it.inode));
    let owned = |protocol| read_socket_table(protocol, NO_REMOTE_PORT).into_iter().filter(is_owned);
    let tcp = owned("tcp").map(|it| Port::Tcp(it.ports.0));
    let udp = owned("udp").map(|it| Port::Udp(it.ports.0));
    tcp.chain(udp).collect()
}

/// Returns the local and remote port of every TCP connection. Closed connections remain listed for
/// up to a minute, in the state `TIME_WAIT`.
pub(crate) fn tcp_connections() -> BTreeSet<(u16, u16)> {
    if cfg!(target_os = "linux") {
        return read_socket_table("tcp", "")
            .into_iter()
            .filter(|it| !it.is_listening)
            .map(|it| it.ports)
            .collect();
    }
    let output = Command::new("netstat").args(["-an", "-p", "tcp"]).output();
    parse_netstat(&String::from_utf8_lossy(&output.map(|it| it.stdout).unwrap_or_default()))
}

/// Parses the output of BSD's `netstat`, in which a dot precedes each port.
fn parse_netstat(text: &str) -> BTreeSet<(u16, u16)> {
    let ports = |line: &str| {
        let mut ports =
            line.split_whitespace().skip(3).map(|it| it.rsplit_once('.')?.1.parse().ok());
        Some((ports.next()??, ports.next()??))
    };
    text.lines().filter_map(ports).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn netstat_lists_connections_but_not_listeners() {
        let text = "Proto Recv-Q Send-Q  Local Address    Foreign Address  (state)\n\
                    tcp4       0      0  127.0.0.1.52011  127.0.0.1.14001  TIME_WAIT\n\
                    tcp6       0      0  ::1.14001        ::1.52012        ESTABLISHED\n\
                    tcp4       0      0  *.14001          *.*              LISTEN\n";
        assert_eq!(super::parse_netstat(text), [(52011, 14001), (14001, 52012)].into());
    }
}
