//! Decides how long to repeat a check that is unsettled or has crashed.

use std::time::Duration;

use squall_terminal::stop;
use tokio::time::{Instant, sleep};

use super::Failure;
use crate::sessions::Connector;

const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long a check may stay unsettled before the load. Many programs also exit with 2 if they are
/// called wrongly.
const INITIAL_SETTLE_TIME: Duration = Duration::from_secs(10);
/// A check whose output keeps changing may take this many times `init_timeout` to settle.
const SETTLE_FACTOR_MAX: u32 = 10;
/// Simulated servers get this long to recover, which outlasts most leases and backoffs.
pub(crate) const RECOVERY_TIME_MAX: Duration = Duration::from_secs(330);
/// Servers that are busy even when idle get only this many turns beyond [`RECOVERY_TIME_MAX`].
const BACKOFF_TURNS_MAX: u64 = 2_000_000;
/// A crash is retried this often without a backoff, since each attempt may use up only one of a
/// pool's stale connections.
const QUICK_ATTEMPTS: u64 = 12;

pub(super) struct Retries<'c> {
    connector: &'c Connector,
    pub(super) attempts: u64,
    is_final: bool,
    begun: Instant,
    /// The latest output, and when it first appeared.
    output: (String, Instant),
    /// The limits on the time with the same output, and on the total time.
    idle_limit: Duration,
    total_limit: Duration,
    backoff: Option<Backoff>,
}

/// The longer wait of a hunt in virtual time.
#[derive(Clone, Copy)]
struct Backoff {
    /// The part that does not depend on `last_turn`.
    time_min: Duration,
    time_max: Duration,
    last_turn: u64,
}

impl<'c> Retries<'c> {
    pub(super) fn before_load(connector: &'c Connector) -> Self {
        let limit = INITIAL_SETTLE_TIME.min(connector.config.init_timeout());
        let begun = Instant::now();
        Self {
            connector,
            attempts: 0,
            is_final: false,
            begun,
            output: (String::new(), begun),
            idle_limit: limit,
            total_limit: limit,
            backoff: None,
        }
    }

    pub(super) fn after_load(connector: &'c Connector) -> Self {
        let plan = &connector.config.plan;
        let liveness = plan.knobs.checks.liveness_s.map(Duration::from_secs);
        let simulation = connector.machines.simulation();
        let backoff = simulation.zip(liveness).map(|(simulation, liveness)| Backoff {
            time_min: liveness.min(RECOVERY_TIME_MAX),
            time_max: liveness,
            last_turn: simulation.turns() + BACKOFF_TURNS_MAX,
        });

        let idle_limit = connector.config.init_timeout();
        let total_limit = idle_limit * SETTLE_FACTOR_MAX;
        Self { is_final: true, idle_limit, total_limit, backoff, ..Self::before_load(connector) }
    }

    /// Counts an attempt, and returns its label for the log.
    pub(super) fn begin_attempt(&mut self) -> String {
        self.attempts += 1;
        let phase = if self.is_final { "after recovery" } else { "before the load" };
        format!("{phase}, attempt {}", self.attempts)
    }

    /// Waits until the next attempt is due. Returns `false` if there is none.
    pub(super) async fn wait_for_next(&mut self, failure: &Failure, output: &str) -> bool {
        if output != self.output.0 {
            self.output = (output.to_owned(), Instant::now());
        }

        let waited = self.waited();
        let has_faults = !self.connector.config.plan.events.is_empty();
        let (has_time, backoff_limit) = match failure {
            Failure::Unsettled => {
                let is_active =
                    self.output.1.elapsed() < self.idle_limit && waited < self.total_limit;
                (is_active, self.backoff.map(|it| it.time_max))
            }
            Failure::Crash(_) if self.is_final && has_faults => {
                let backoff = self
                    .backoff
                    .filter(|_| self.attempts >= QUICK_ATTEMPTS || waited >= self.idle_limit);
                (waited < self.idle_limit, backoff.map(|it| it.time_min))
            }
            Failure::Crash(_) => (self.is_final && self.attempts == 1, None),
            Failure::Violation(_) => (false, None),
        };
        let backoff_limit = backoff_limit.unwrap_or_default();
        if !has_time && !self.may_back_off(backoff_limit) || stop::is_requested() {
            return false;
        }

        sleep(RETRY_DELAY).await;
        while self.may_back_off(backoff_limit.min(2 * waited + RETRY_DELAY)) {
            sleep(RETRY_DELAY).await;
        }
        true
    }

    pub(super) fn waited(&self) -> Duration {
        self.begun.elapsed()
    }

    pub(super) fn checks_liveness(&self) -> bool {
        self.connector.config.plan.knobs.checks.liveness_s.is_some()
    }

    /// Returns whether an unsettled check has had the longest wait.
    pub(super) fn proves_stuck_work(&self) -> bool {
        let backoff = self.backoff.filter(|_| self.checks_liveness());
        backoff.is_some_and(|backoff| self.waited() >= backoff.time_max)
    }

    fn may_back_off(&self, limit: Duration) -> bool {
        let both = self.backoff.zip(self.connector.machines.simulation());
        let is_affordable = both.is_some_and(|(backoff, simulation)| {
            self.waited() < backoff.time_min || simulation.turns() < backoff.last_turn
        });
        is_affordable && self.waited() < limit && !stop::is_requested()
    }
}
