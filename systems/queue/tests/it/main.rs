//! Tests of the work queue.

mod client;
mod deadlines;
mod failures;
mod json_lines;
mod ordering;
mod snapshots;
mod thresholds;

#[path = "../../src/cluster/load/summary.rs"]
mod summary;
