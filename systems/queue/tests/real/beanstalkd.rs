//! Runs the real beanstalkd as a reference (`apt-get install beanstalkd`).

use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::thread;

pub(crate) struct Beanstalkd {
    child: Child,
    pub(crate) address: SocketAddr,
}

impl Beanstalkd {
    pub(crate) fn start() -> Self {
        // Find a free port by binding it briefly.
        let free = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).and_then(|it| it.local_addr());
        let address = free.expect("a free port");
        let mut command = Command::new("beanstalkd");
        command.args(["-l", "127.0.0.1", "-p", &address.port().to_string()]);
        let child = command.stderr(Stdio::null()).spawn().expect("beanstalkd is installed");
        let mut peer = Self { child, address };
        while TcpStream::connect(address).is_err() {
            let ended = peer.child.try_wait().expect("its state is known");
            assert!(ended.is_none(), "beanstalkd has ended: {ended:?}");
            thread::yield_now();
        }
        peer
    }
}

impl Drop for Beanstalkd {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
