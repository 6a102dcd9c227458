//! Allocates ports for servers whose addresses must be known before they bind.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};

/// The first port to use. The range lies below the ephemeral ports, so outgoing connections cannot
/// take an allocated port.
const FIRST_PORT: u16 = 12_000;
const PORT_COUNT: u16 = 20_000;

/// Number of ports tried so far.
static PORTS_TRIED: AtomicU16 = AtomicU16::new(0);

/// Returns a free address that has not been returned before in this process.
pub(crate) fn free_address() -> SocketAddr {
    // Start at an offset based on the process id, to avoid collisions with other processes.
    let own = u16::try_from(std::process::id() % u32::from(PORT_COUNT)).expect("a small number");
    loop {
        let number = (own + PORTS_TRIED.fetch_add(1, Ordering::Relaxed)) % PORT_COUNT;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, FIRST_PORT + number));
        if TcpListener::bind(address).is_ok() {
            return address;
        }
    }
}
