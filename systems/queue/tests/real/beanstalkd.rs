//! Runs the real beanstalkd as a reference, if it is installed (`apt-get install beanstalkd`).

use crate::skip::skip;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::thread;

pub(crate) struct Beanstalkd {
    child: Child,
    pub(crate) address: SocketAddr,
}

impl Beanstalkd {
    /// Starts the server. Returns `None` if it is not installed.
    pub(crate) fn start() -> Option<Self> {
        // Find a free port by binding it briefly.
        let free = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).and_then(|it| it.local_addr());
        let address = free.expect("a free port");
        let mut command = Command::new("beanstalkd");
        command.args(["-l", "127.0.0.1", "-p", &address.port().to_string()]);
        let child = command.stderr(Stdio::null()).spawn();
        let Ok(child) = child else {
            skip("beanstalkd is not installed");
            return None;
        };
        let mut peer = Self { child, address };
        while TcpStream::connect(address).is_err() {
            let ended = peer.child.try_wait().expect("its state is known");
            assert!(ended.is_none(), "beanstalkd has ended: {ended:?}");
            thread::yield_now();
        }
        Some(peer)
    }
}

impl Drop for Beanstalkd {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
