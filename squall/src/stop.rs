//! Ctrl-C handling. The first signal stops the run and reports the verdict so far; a second one
//! exits immediately.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, Once, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use nix::sys::signal::{SigSet, Signal};
use squall_world::Doorbell;

use crate::exit::INTERRUPTED;

/// A stop request flag, and the run to notify when it is set.
#[derive(Debug)]
struct Stop {
    is_asked: AtomicBool,
    doorbell: Mutex<Option<Doorbell>>,
}

static STOP: Stop = Stop::new();
/// When the first signal arrived.
static FIRST: OnceLock<Instant> = OnceLock::new();
/// Signals within this window count as one, because `timeout` signals both the process and its
/// group.
const DEBOUNCE_WINDOW: Duration = Duration::from_millis(500);

impl Stop {
    const fn new() -> Self {
        Self { is_asked: AtomicBool::new(false), doorbell: Mutex::new(None) }
    }

    /// Requests a stop, and returns whether this is the first request.
    fn ask(&self) -> bool {
        let is_first = !self.is_asked.swap(true, Ordering::SeqCst);
        self.ring();
        is_first
    }

    /// Registers the run to notify. If a stop was already requested, the run is notified
    /// immediately, so the order of the two calls does not matter.
    fn watch(&self, bell: Doorbell) {
        *self.doorbell.lock().unwrap_or_else(PoisonError::into_inner) = Some(bell);
        if self.is_asked.load(Ordering::SeqCst) {
            self.ring();
        }
    }

    fn ring(&self) {
        let doorbell = self.doorbell.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(doorbell) = doorbell.as_ref() {
            doorbell.stop();
        }
    }
}

/// Keeps ignoring SIGHUP if the parent, such as `nohup`, had it ignored; the handler installed by
/// [`listen`] would otherwise override that. Must be called before any thread starts.
pub(crate) fn respect_nohup() {
    if is_hangup_ignored() {
        SigSet::from(Signal::SIGHUP).thread_block().ok();
    }
}

fn is_hangup_ignored() -> bool {
    if let Ok(status) = std::fs::read_to_string("/proc/self/status") {
        let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
        let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
        return mask.is_some_and(|mask| mask >> (Signal::SIGHUP as u32 - 1) & 1 == 1);
    }
    // Without /proc, test with a child process, which inherits the signal disposition.
    let probe = std::process::Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).status();
    probe.is_ok_and(|status| status.success())
}

/// Installs the Ctrl-C handler that stops runs.
pub(crate) fn listen() {
    static LISTENS: Once = Once::new();
    LISTENS.call_once(set_handler);
}

fn set_handler() {
    let heard = ctrlc::set_handler(|| {
        let first = FIRST.get_or_init(Instant::now);
        if !STOP.ask() && first.elapsed() > DEBOUNCE_WINDOW {
            std::process::exit(i32::from(INTERRUPTED));
        }
    });
    if let Err(error) = heard {
        crate::out::remark(&format!(
            "squall: Ctrl-C will end this test without a verdict: {error}"
        ));
    }
}

/// Requests a stop, as Ctrl-C does.
pub(crate) fn ask() {
    STOP.ask();
}

/// Registers the run that Ctrl-C stops.
pub(crate) fn watch(bell: Doorbell) {
    STOP.watch(bell);
}

/// Returns whether a stop has been requested.
pub(crate) fn is_asked() -> bool {
    flag().load(Ordering::SeqCst)
}

/// Blocks until a stop is requested.
pub(crate) fn wait() {
    listen();
    while !is_asked() {
        std::thread::park_timeout(Duration::from_millis(100));
    }
}

/// Returns the flag that is set once a stop has been requested.
pub(crate) fn flag() -> &'static AtomicBool {
    &STOP.is_asked
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use clap::Parser;
    use squall_world::{End, World};

    use super::*;
    use crate::cli::{Cli, Verb};
    use crate::test::Request;

    fn world() -> World {
        let cli = Cli::try_parse_from(["squall", "test", "echo", "--rate", "100"]);
        let Ok(Cli { verb: Some(Verb::Test(args)) }) = cli else {
            panic!("expected the test subcommand")
        };
        let settings = Request::of(&args).expect("the arguments are valid").settings;
        squall_workbench::build(&Arc::new(squall_workbench::plan(&settings, 1)))
            .expect("the plan is valid")
    }

    #[test]
    fn who_asks_before_or_after_the_run_is_known_is_heard() {
        for asks_first in [true, false] {
            let (stop, world) = (Stop::new(), world());
            if asks_first {
                assert!(stop.ask(), "this is the first stop request");
            }
            stop.watch(world.doorbell());
            if !asks_first {
                assert!(stop.ask(), "this is the first stop request");
            }
            assert_eq!(world.run().end, End::Interrupted, "stop requested first: {asks_first}");
            assert!(!stop.ask(), "a second request exits immediately");
        }
        let (stop, world) = (Stop::new(), world());
        stop.watch(world.doorbell());
        assert_eq!(world.run().end, End::Done, "no stop was requested");
    }
}
