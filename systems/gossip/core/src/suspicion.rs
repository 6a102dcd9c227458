//! The timeout of a suspicion, which shrinks as other members confirm it (Lifeguard).

use alloc::sync::Arc;
use alloc::vec::Vec;

use squall_node::{Duration, Instant};

use crate::Config;

/// The number of confirmations at which the timeout reaches its minimum.
const CONFIRMATIONS: usize = 2;
/// The fixed-point scale of logarithms.
const LOG_SCALE: u64 = 256;

/// Returns the binary logarithm times [`LOG_SCALE`], interpolated linearly between powers of two.
fn log2(n: usize) -> u64 {
    let (n, whole) = (n as u64, n.ilog2());
    u64::from(whole) * LOG_SCALE + (((n - (1 << whole)) * LOG_SCALE) >> whole)
}

#[derive(Clone, Debug)]
pub(crate) struct Suspicion {
    since: Instant,
    /// The first accuser, and those that have confirmed it.
    accusers: Vec<Arc<str>>,
    /// The number of confirmations that the group's size allows for.
    expected_confirmations: usize,
    min_timeout: Duration,
    max_timeout: Duration,
}

impl Suspicion {
    pub(crate) fn new(config: &Config, members: usize, now: Instant) -> Self {
        let digits = (log2(members) * LOG_SCALE / log2(10)).max(LOG_SCALE);
        let min_timeout = Duration(
            config.probe_interval.saturating_mul(config.suspicion_factor).0 / LOG_SCALE * digits,
        );
        let max_timeout = min_timeout.saturating_mul(config.unconfirmed_factor.max(1));
        // Neither the suspect nor its first accuser can confirm.
        let expected_confirmations = CONFIRMATIONS.min(members.saturating_sub(2));
        Self { since: now, accusers: Vec::new(), expected_confirmations, min_timeout, max_timeout }
    }

    /// Records an accuser. Returns whether it is news that other members need.
    pub(crate) fn confirm(&mut self, accuser: Option<&Arc<str>>) -> bool {
        let is_needed = self.accusers.len() <= self.expected_confirmations;
        let new = accuser.filter(|name| is_needed && !self.accusers.contains(name));
        self.accusers.extend(new.cloned());
        new.is_some()
    }

    pub(crate) fn deadline(&self) -> Instant {
        let share = (log2(self.accusers.len().max(1)) * LOG_SCALE)
            .checked_div(log2(self.expected_confirmations + 1));
        let saved =
            (self.max_timeout.0 - self.min_timeout.0) / LOG_SCALE * share.unwrap_or(LOG_SCALE);
        self.since + Duration(self.max_timeout.0 - saved)
    }
}
