//! Runs the real Redis as a reference (`apt-get install redis-server`).

use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};
use std::thread;

use crate::ports::free_address;

pub(crate) struct RedisServer {
    child: Child,
    pub(crate) address: SocketAddr,
}

impl RedisServer {
    pub(crate) fn start() -> Self {
        let address = free_address();
        let mut command = Command::new("redis-server");
        command.args(["--bind", "127.0.0.1", "--port", &address.port().to_string()]);
        // Disable persistence.
        command.args(["--save", "", "--appendonly", "no"]);
        let child = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("redis-server is installed");
        let mut peer = Self { child, address };
        while TcpStream::connect(address).is_err() {
            let ended = peer.child.try_wait().expect("its state is known");
            assert!(ended.is_none(), "redis-server has ended: {ended:?}");
            thread::yield_now();
        }
        peer
    }
}

impl Drop for RedisServer {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
