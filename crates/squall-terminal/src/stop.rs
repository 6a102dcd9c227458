//! Ctrl-C handling. The first signal stops the run and reports the verdict so far; a second one
//! exits immediately.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, Once, PoisonError};
use std::time::Duration;

use crate::platform;

/// A stop request flag, and the run to notify when it is set.
struct StopSignal {
    is_requested: AtomicBool,
    callback: Mutex<Option<StopCallback>>,
}

/// Tells a run to stop.
type StopCallback = Box<dyn Fn() + Send>;

static STOP: StopSignal = StopSignal::new();
static HANDLER_INSTALLED: Once = Once::new();

impl StopSignal {
    const fn new() -> Self {
        Self { is_requested: AtomicBool::new(false), callback: Mutex::new(None) }
    }

    /// Requests a stop, and returns whether this is the first request.
    fn request(&self) -> bool {
        let is_first = !self.is_requested.swap(true, Ordering::SeqCst);
        self.run_callback();
        is_first
    }

    /// Registers the run to notify. If a stop was already requested, the run is notified
    /// immediately, so the order of the two calls does not matter.
    fn set_callback(&self, bell: StopCallback) {
        *self.callback.lock().unwrap_or_else(PoisonError::into_inner) = Some(bell);
        if self.is_requested.load(Ordering::SeqCst) {
            self.run_callback();
        }
    }

    fn run_callback(&self) {
        let doorbell = self.callback.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(doorbell) = doorbell.as_ref() {
            doorbell();
        }
    }
}

/// Installs the Ctrl-C handler that stops runs.
pub fn install_handler() {
    HANDLER_INSTALLED.call_once(|| platform::handle_signals(|| STOP.request()));
}

/// Returns whether Ctrl-C requests a stop, rather than ending this process.
pub fn is_handler_installed() -> bool {
    HANDLER_INSTALLED.is_completed()
}

/// Makes this thread's reads from the terminal fail while squall is a background job. Otherwise
/// SIGTTIN would stop the whole process.
pub fn fail_background_reads() {
    platform::fail_background_reads();
}

/// Requests a stop, as Ctrl-C does.
pub fn request() {
    STOP.request();
}

/// Registers the run that Ctrl-C stops.
pub fn set_callback(notify: impl Fn() + Send + 'static) {
    STOP.set_callback(Box::new(notify));
}

/// Runs `work` as if no stop had been requested so far, so that it can save a result. A further
/// Ctrl-C still stops it.
pub fn with_stop_deferred<T>(work: impl FnOnce() -> T) -> T {
    let was_asked = flag().swap(false, Ordering::SeqCst);
    let result = work();
    flag().fetch_or(was_asked, Ordering::SeqCst);
    result
}

/// Returns whether a stop has been requested.
pub fn is_requested() -> bool {
    flag().load(Ordering::SeqCst)
}

/// Blocks until a stop is requested.
pub fn wait() {
    install_handler();
    while !is_requested() {
        std::thread::park_timeout(Duration::from_millis(100));
    }
}

/// Returns the flag that is set once a stop has been requested.
pub fn flag() -> &'static AtomicBool {
    &STOP.is_requested
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_run_is_stopped_whether_it_registers_before_or_after_the_request() {
        for asks_first in [true, false] {
            let (stop, (notify, notified)) = (StopSignal::new(), mpsc::channel());
            assert!(!asks_first || stop.request());
            stop.set_callback(Box::new(move || notify.send(()).unwrap()));
            assert_eq!(notified.try_recv().is_ok(), asks_first);
            assert_eq!(stop.request(), !asks_first, "only the first request is reported as such");
            assert!(notified.try_recv().is_ok());
        }
    }
}
