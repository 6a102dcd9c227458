//! The timeout of a suspicion, which shrinks as other members confirm it (Lifeguard).

use alloc::sync::Arc;
use alloc::vec::Vec;

use squall_node::{Duration, Instant};

use crate::Config;

/// The number of confirmations at which the timeout reaches its minimum.
const CONFIRMATIONS: usize = 2;
/// The fixed-point scale of logarithms.
const ONE: u64 = 256;

/// Returns the binary logarithm times [`ONE`], interpolated linearly between powers of two.
fn log2(n: usize) -> u64 {
    let (n, whole) = (n as u64, n.ilog2());
    u64::from(whole) * ONE + (((n - (1 << whole)) * ONE) >> whole)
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
        let digits = (log2(members) * ONE / log2(10)).max(ONE);
        let min_timeout = Duration(
            config.probe_interval.saturating_mul(config.suspicion_factor).0 / ONE * digits,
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
        let share = (log2(self.accusers.len().max(1)) * ONE)
            .checked_div(log2(self.expected_confirmations + 1));
        let saved = (self.max_timeout.0 - self.min_timeout.0) / ONE * share.unwrap_or(ONE);
        self.since + Duration(self.max_timeout.0 - saved)
    }
}
