//! Compares the built-in `kafka` node with the typical naive implementation.

use super::trial::run_test_cached;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::Median;

/// Returns the messages per operation with one owner per log, as a percentage of those with the
/// logs stored in the `lin-kv` service. Both are medians over the same seeds.
pub(super) fn messages_vs_naive(effort: Effort) -> Result<Figure, Error> {
    let seeds = if effort == Effort::Quick { 20 } else { 200 };
    let load = format!("--rate 100 --latency 5 --time-limit 20 --seeds 0..{seeds}");
    let naive = run_test_cached(&format!("-w kafka --impl kafka-naive {load}"))?;
    let owned = run_test_cached(&format!("-w kafka {load}"))?;
    let naive = Median::from_samples(naive.metric_per_seed("msgs-per-op")?)?.value;
    let median = Median::from_samples(owned.metric_per_seed("msgs-per-op")?)?.value;
    let note = format!("{median:.2} vs. {naive:.2} for --impl kafka-naive");
    Ok(owned.figure(100.0 * median / naive, &note))
}
