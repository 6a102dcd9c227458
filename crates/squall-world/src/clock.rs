//! The virtual and wall clocks, and the doorbell that wakes the event loop.

use std::sync::mpsc::RecvTimeoutError;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::time;

use crate::plan::ClockKind;

/// A handle that wakes the event loop, for example when a host has output. It is cheap to clone and
/// can be sent to other threads.
#[derive(Clone, Debug)]
pub struct LoopWaker(Sender<Wakeup>);

#[derive(Clone, Copy, Debug)]
enum Wakeup {
    Host(usize),
    Caller,
    Stop,
}

/// The reason that the event loop woke up.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WakeReason {
    /// The next event is due. Holds the current time.
    Due(u64),
    /// A host has output. Holds the current time and the host's index.
    Host(u64, usize),
    /// The World's caller needs control back. Holds the current time.
    Caller(u64),
    /// The run was asked to stop.
    Stop,
    /// No events remain, and none can arrive.
    Idle,
}

impl Wakeup {
    const fn into_reason(self, now: u64) -> WakeReason {
        match self {
            Self::Host(place) => WakeReason::Host(now, place),
            Self::Caller => WakeReason::Caller(now),
            Self::Stop => WakeReason::Stop,
        }
    }
}

impl LoopWaker {
    /// Returns a doorbell that is not connected to any event loop.
    pub(crate) fn disconnected() -> Self {
        Self(channel().0)
    }

    /// Signals that the host at index `place` has output.
    pub fn notify_output(&self, place: usize) {
        // Sending fails once the run is over, which is harmless.
        self.0.send(Wakeup::Host(place)).ok();
    }

    /// Makes [`World::handle_next_event`](crate::World::handle_next_event) return even though no
    /// event is due.
    pub fn wake(&self) {
        self.0.send(Wakeup::Caller).ok();
    }

    /// Asks the run to stop.
    pub fn stop(&self) {
        self.0.send(Wakeup::Stop).ok();
    }
}

/// The initial wall-clock time in a virtual run: 2026-01-01T00:00:00Z, in ns since 1970.
pub(crate) const VIRTUAL_EPOCH_NS: u64 = 1_767_225_600_000_000_000;

/// The clock of a run. In virtual time it jumps to the next event; in wall time it sleeps until the
/// event is due or the doorbell rings.
#[derive(Debug)]
pub(crate) struct Clock {
    start: Option<time::Instant>,
    /// The wall-clock time at the start of the run, in ns since 1970.
    epoch_ns: u64,
    wakeups: Receiver<Wakeup>,
    wakeup_sender: Sender<Wakeup>,
    stop_checks: u32,
    consecutive_due: u32,
}

/// Maximum number of due events that are handled before a waiting host is served. A host returns at
/// most this many lines at a time, so a process that prints endlessly cannot fill the queue: its
/// messages are delivered before it is read again. The limit also keeps due events from starving a
/// process.
const CONSECUTIVE_DUE_MAX: u32 = 4_096;

impl Clock {
    #[allow(clippy::disallowed_methods, reason = "this is the one place where wall time is read")]
    pub(crate) fn new(kind: ClockKind) -> Self {
        let (wakeup_sender, wakeups) = channel();
        let (start, epoch_ns) = match kind {
            ClockKind::Virtual => (None, VIRTUAL_EPOCH_NS),
            ClockKind::Wall => {
                let since_1970 = time::SystemTime::now().duration_since(time::UNIX_EPOCH);
                let epoch_ns = since_1970.map_or(0, |since| since.as_nanos());
                (Some(time::Instant::now()), u64::try_from(epoch_ns).unwrap_or(u64::MAX))
            }
        };
        Self { start, epoch_ns, wakeups, wakeup_sender, stop_checks: 0, consecutive_due: 0 }
    }

    pub(crate) fn waker(&self) -> LoopWaker {
        LoopWaker(self.wakeup_sender.clone())
    }

    /// Returns the wall-clock time at `now` ns into the run, in ns since 1970.
    pub(crate) fn wall_ns(&self, now: u64) -> u64 {
        self.epoch_ns.saturating_add(now)
    }

    pub(crate) fn wait(&mut self, now: u64, due: Option<u64>) -> WakeReason {
        let Some(start) = self.start else { return self.advance_virtual(now, due) };
        loop {
            let now = elapsed_ns(start);
            if due.is_some_and(|due| due <= now) && self.consecutive_due < CONSECUTIVE_DUE_MAX {
                self.consecutive_due += 1;
                return WakeReason::Due(now);
            }
            self.consecutive_due = 0;
            match self.wakeups.try_recv() {
                Ok(visitor) => return visitor.into_reason(elapsed_ns(start)),
                Err(TryRecvError::Empty | TryRecvError::Disconnected) => {}
            }
            let wait = match due {
                Some(due) if due <= now => return WakeReason::Due(now),
                Some(due) => time::Duration::from_nanos(due - now),
                None => time::Duration::from_secs(3600),
            };
            match self.wakeups.recv_timeout(wait) {
                Ok(visitor) => return visitor.into_reason(elapsed_ns(start)),
                Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => {}
            }
        }
    }

    /// Returns `true` if time is virtual.
    pub(crate) const fn is_virtual(&self) -> bool {
        self.start.is_none()
    }

    /// Returns `true` if a run in virtual time has been asked to stop.
    #[inline(always)]
    pub(crate) fn poll_stop(&mut self) -> bool {
        self.stop_checks = self.stop_checks.wrapping_add(1);
        self.stop_checks.is_multiple_of(1024) && matches!(self.wakeups.try_recv(), Ok(Wakeup::Stop))
    }

    fn advance_virtual(&mut self, now: u64, due: Option<u64>) -> WakeReason {
        if self.poll_stop() {
            return WakeReason::Stop;
        }
        due.map_or(WakeReason::Idle, |due| WakeReason::Due(due.max(now)))
    }
}

#[allow(clippy::disallowed_methods, reason = "this is the one place where wall time is read")]
fn elapsed_ns(start: time::Instant) -> u64 {
    u64::try_from(time::Instant::now().duration_since(start).as_nanos()).unwrap_or(u64::MAX)
}
