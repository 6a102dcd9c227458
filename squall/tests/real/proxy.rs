//! TCP proxies between members, which a test can cut to simulate a partition.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

/// Interval between checks of whether the wire is cut.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A TCP proxy. While it is cut, it silently stops forwarding, but connections stay open.
#[derive(Debug)]
pub(crate) struct TcpProxy {
    pub(crate) address: SocketAddr,
    shared: Arc<ProxyState>,
}

#[derive(Debug, Default)]
struct ProxyState {
    is_cut: AtomicBool,
    is_stopped: AtomicBool,
    /// The number of threads that forward data, two for each connection.
    forwarders: AtomicUsize,
}

impl TcpProxy {
    /// Starts a proxy from the loopback port `port` to the loopback address `to`.
    pub(crate) fn new(port: u16, to: SocketAddr) -> Self {
        let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
        listener.set_nonblocking(true).unwrap();
        let (address, shared) = (listener.local_addr().unwrap(), Arc::new(ProxyState::default()));
        let ours = Arc::clone(&shared);
        thread::spawn(move || {
            while !ours.is_stopped.load(Ordering::Relaxed) {
                match listener.accept() {
                    Ok((from, _)) => proxy_connection(from, to, &ours),
                    Err(_) => thread::sleep(POLL_INTERVAL),
                }
            }
        });
        Self { address, shared }
    }

    pub(crate) fn has_connections(&self) -> bool {
        self.shared.forwarders.load(Ordering::Relaxed) > 0
    }

    pub(crate) fn set_cut(&self, is_cut: bool) {
        self.shared.is_cut.store(is_cut, Ordering::Relaxed);
    }
}

impl Drop for TcpProxy {
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
    }
}

/// Forwards data in both directions until either end closes.
fn proxy_connection(from: TcpStream, to: SocketAddr, shared: &Arc<ProxyState>) {
    // If the target is down, close the incoming connection.
    let Ok(to) = TcpStream::connect(to) else { return };
    from.set_nonblocking(false).unwrap();
    let ends = [(from.try_clone(), to.try_clone()), (Ok(to), Ok(from))];
    for (from, to) in ends {
        let (from, to, shared) = (from.unwrap(), to.unwrap(), Arc::clone(shared));
        shared.forwarders.fetch_add(1, Ordering::Relaxed);
        thread::spawn(move || {
            forward_bytes(from, to, &shared);
            shared.forwarders.fetch_sub(1, Ordering::Relaxed);
        });
    }
}

fn forward_bytes(mut from: TcpStream, mut to: TcpStream, shared: &ProxyState) {
    from.set_read_timeout(Some(POLL_INTERVAL)).ok();
    to.set_nodelay(true).ok();
    let mut buffer = vec![0; 64 << 10];
    while !shared.is_stopped.load(Ordering::Relaxed) {
        if shared.is_cut.load(Ordering::Relaxed) {
            thread::sleep(POLL_INTERVAL);
            continue;
        }
        match from.read(&mut buffer) {
            Ok(0) => break,
            Ok(count) => {
                // The wire may have been cut during the read.
                while shared.is_cut.load(Ordering::Relaxed)
                    && !shared.is_stopped.load(Ordering::Relaxed)
                {
                    thread::sleep(POLL_INTERVAL);
                }
                if to.write_all(&buffer[..count]).is_err() {
                    break;
                }
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {}
            _ => break,
        }
    }
    from.shutdown(Shutdown::Both).ok();
    to.shutdown(Shutdown::Both).ok();
}
