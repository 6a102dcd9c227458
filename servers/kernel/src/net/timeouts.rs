//! The timeouts of TCP connections between machines: keep-alive and unacknowledged data.
//!
//! squall retransmits segments, and reports when they stall. A connection has one timer: for its
//! next keep-alive probe, or, during a stall, for giving up.

use super::socket::{Address, Socket};
use super::stream::State;
use crate::Segment;
use crate::abi::{
    ETIMEDOUT, IPPROTO_TCP, MILLISECOND, SECOND, SO_KEEPALIVE, SOL_SOCKET, TCP_KEEPCNT,
    TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_SYNCNT, TCP_USER_TIMEOUT,
};
use crate::descriptors::FileId;
use crate::kernel::Kernel;
use crate::time::timers::{Action, Timer};

/// How long Linux retransmits data by default, with `tcp_retries2` at 15.
const RETRANSMISSION_NS_MAX: u64 = 924_600 * MILLISECOND;
/// Linux's longest interval between two retransmissions, in seconds.
const BACKOFF_SECONDS_MAX: u64 = 120;

impl Socket {
    fn tcp_option(&self, name: u32) -> u64 {
        self.integer_option(IPPROTO_TCP, name).into()
    }

    /// Returns how long a stall may last.
    fn stall_limit(&self, state: State, is_probe: bool) -> u64 {
        let interval = self.tcp_option(TCP_KEEPINTVL) * SECOND;
        match self.tcp_option(TCP_USER_TIMEOUT) * MILLISECOND {
            0 if is_probe => self.tcp_option(TCP_KEEPCNT) * interval,
            0 if state == State::Connecting => {
                let backoff = |retry: u64| BACKOFF_SECONDS_MAX.min(1 << retry.min(7)) * SECOND;
                (0..=self.tcp_option(TCP_SYNCNT)).map(backoff).sum()
            }
            0 => RETRANSMISSION_NS_MAX,
            // The timeout includes the idle time, and is checked when a further probe is due.
            timeout if is_probe => {
                let idle = self.tcp_option(TCP_KEEPIDLE) * SECOND;
                timeout.saturating_sub(idle).max(1).next_multiple_of(interval)
            }
            timeout => timeout,
        }
    }
}

impl Kernel {
    /// Starts the idle time before the next keep-alive probe, unless the connection is stalled.
    pub(super) fn restart_keep_alive(&mut self, id: FileId) {
        if !self.stream(id).is_ok_and(|it| it.state == State::Connected && !it.is_local)
            || self.timers.get(&id).is_some_and(|timer| matches!(timer.action, Action::GiveUp))
        {
            return;
        }
        let Some(socket) = &self.files.open[&id].socket else { return };
        // squall's own clients connect from the machine's address, and cannot vanish.
        let is_remote = matches!(socket.peer, Address::Inet(peer) if !self.is_local(*peer.ip()));
        if is_remote && socket.integer_option(SOL_SOCKET, SO_KEEPALIVE) != 0 {
            let is_default = socket.option(IPPROTO_TCP, TCP_KEEPIDLE).is_none();
            let idle = self.variations.settings.keep_alive_seconds.filter(|_| is_default);
            let deadline =
                self.clock.now + idle.unwrap_or(socket.tcp_option(TCP_KEEPIDLE)) * SECOND;
            self.timers.insert(id, Timer::once(deadline, Action::KeepAlive));
        } else {
            self.timers.remove(&id);
        }
    }

    pub(crate) fn send_keep_alive(&mut self, id: FileId) {
        if let Ok(end) = self.stream(id).map(|stream| stream.end) {
            self.transmit((end, false), Segment::Probe);
            self.restart_keep_alive(id);
        }
    }

    pub(super) fn begin_stall(&mut self, id: FileId, is_probe: bool) {
        if let Ok(state) = self.stream(id).map(|stream| stream.state) {
            let deadline = self.clock.now + self.socket(id).stall_limit(state, is_probe);
            self.timers.insert(id, Timer::once(deadline, Action::GiveUp));
        }
    }

    pub(super) fn end_stall(&mut self, id: FileId) {
        self.timers.remove(&id);
        self.restart_keep_alive(id);
    }

    pub(crate) fn time_out_connection(&mut self, id: FileId) {
        if let Ok(end) = self.stream(id).map(|stream| stream.end) {
            // The peer learns nothing, and the unacknowledged data is no longer retransmitted.
            self.transmit((end, false), Segment::Vanish);
            self.abort(id, ETIMEDOUT);
        }
    }
}
