//! The clock of a node that runs as an external program.
//!
//! squall cannot change the system clock. However, a program that has sent `hello` to the `timer`
//! service uses it for all sleeps and clock readings, so rewriting the messages between the two
//! controls the program's view of time.

use serde_json::Value;
use squall_node::{Bytes, Duration, Instant, Moment};

use super::super::clock::LocalClock;
use crate::faults::Skew;
use crate::host::Spoken;

const SERVICE: &str = "timer";

/// A program's view of time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ProgramClock {
    clock: LocalClock,
    /// Whether this incarnation has sent `hello` to the service.
    is_ours: bool,
}

impl ProgramClock {
    /// Starts a new incarnation, which keeps the machine's clock but has not sent `hello` yet.
    pub(super) const fn begin(&mut self) {
        self.is_ours = false;
    }

    /// Returns `true` if the program uses this clock. Every line sent to it then carries the time.
    pub(super) const fn is_ours(&self) -> bool {
        self.is_ours
    }

    pub(super) fn skew(&mut self, now: Instant, skew: Skew) {
        self.clock.add(now, skew);
    }

    /// Returns the time since the start of the run on the program's clock, in ms.
    pub(super) fn now_ms(&self, at: Moment) -> u64 {
        self.clock.read(at).now.since(Instant::ZERO).as_millis()
    }

    /// Rewrites a reply from the service to the program's skewed clock. Returns `None` if the body
    /// needs no change.
    pub(super) fn hear(
        &mut self,
        at: Moment,
        (src, name): (&str, &str),
        body: &[u8],
    ) -> Option<Vec<u8>> {
        if src != SERVICE {
            return None;
        }
        self.is_ours |= name == "hello_ok";
        if self.clock.is_right() {
            return None;
        }
        let mut body: Value = serde_json::from_slice(body).ok()?;
        let (now_ms, wall_ms) = (self.now_ms(at), self.clock.read(at).wall / 1_000_000);
        for (key, ms) in [("now", now_ms), ("ms", now_ms), ("wall_ms", wall_ms)] {
            if let Some(told) = body.get_mut(key) {
                *told = ms.into();
            }
        }
        serde_json::to_vec(&body).ok()
    }

    /// Converts a `sleep` request from the program's clock to the World's.
    pub(super) fn ask(&self, spoken: &mut Spoken) {
        if self.clock.is_right() || (&*spoken.dest, &*spoken.name) != (SERVICE, "sleep") {
            return;
        }
        let Ok(mut body) = serde_json::from_slice::<Value>(&spoken.body) else { return };
        let Some(local) = body["ms"].as_u64() else { return };
        // Round up, so that the sleep is never too short.
        let lasting = self.clock.lasting(Duration::from_millis(local)).0.div_ceil(1_000_000);
        body["ms"] = lasting.into();
        spoken.body = Bytes::from(&body.to_string().into_bytes()[..]);
    }
}
