//! TCP keep-alive, which detects a client whose machine has vanished.

use std::os::fd::AsFd;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};

const SETTINGS: TcpKeepalive = TcpKeepalive::new()
    .with_time(Duration::from_secs(60))
    .with_interval(Duration::from_secs(10))
    .with_retries(3);

/// Makes an idle connection fail once its peer has not responded for 90 s.
pub fn enable_keep_alive(socket: &dyn AsFd) {
    // The next read reports a connection that is already broken.
    SockRef::from(&socket).set_tcp_keepalive(&SETTINGS).ok();
}
