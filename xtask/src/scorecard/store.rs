//! Compares the store with Redis and Redis Cluster, using the `beside` benchmark.

use super::beside::Benchmark;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::number_at;

const fn beside(what: &'static str) -> Benchmark {
    Benchmark::new("beside", [what; 2])
}

static SPEED: Benchmark = beside("speed");
static FAIL_OVER: Benchmark = beside("fail-over");
static SIZES: [Benchmark; 2] = [beside("1000000"), beside("10000000")];

/// Returns the `redis-benchmark` throughput relative to Redis.
pub(super) fn speed<const WHICH: usize>(effort: Effort) -> Result<Figure, Error> {
    let name = ["set_1", "get_1", "set_16", "get_16"][WHICH];
    ratio(&SPEED, effort, name, "requests/s of `redis-benchmark -c 50 -d 100`; median of 5 pairs")
}

/// Returns the write throughput of three members, relative to Redis with two replicas.
pub(super) fn three(effort: Effort) -> Result<Figure, Error> {
    ratio(&SPEED, effort, "three", "writes/s with 50 clients; median of 5 pairs")
}

/// Returns the time for which a key has no leader after a kill, in milliseconds.
pub(super) fn fail_over(effort: Effort) -> Result<Figure, Error> {
    beside_cluster(effort, "ms", "ms with a node timeout of 2 s; median of 5 kills")
}

/// Counts the acknowledged writes that were lost in a failover.
pub(super) fn lost(effort: Effort) -> Result<Figure, Error> {
    beside_cluster(effort, "lost", "in 5 kills")
}

/// Returns the resident memory per key with 100-byte values, relative to Redis.
pub(super) fn memory<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    ratio(&SIZES[SIZE], effort, "memory", "bytes per key, with 100-byte values")
}

/// Returns the throughput of writes to random keys in a populated store, relative to Redis.
pub(super) fn set<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    ratio(&SIZES[SIZE], effort, "set", "requests/s")
}

/// Returns the time from a restart after a kill to the first response, relative to Redis.
pub(super) fn restart<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    ratio(&SIZES[SIZE], effort, "restart", "ms to the first read")
}

/// Returns the time of a snapshot backup of 1 M keys, relative to `redis-cli --rdb`.
pub(super) fn snapshot(effort: Effort) -> Result<Figure, Error> {
    ratio(&SIZES[0], effort, "snapshot", "ms; median of 3 pairs")
}

/// Returns the combined time of a backup and a restore, in seconds. The program fails if the
/// restored data differs.
pub(super) fn copy<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    let (said, load) = SIZES[SIZE].said(effort)?;
    let (backup, restore) = (number_at(&said, "/backup")?, number_at(&said, "/restore")?);
    let note = format!("backup {backup:.1} s, restore {restore:.1} s; all keys compared; {load}");
    Ok(Figure { value: backup + restore, note })
}

fn ratio(beside: &Benchmark, effort: Effort, name: &str, unit: &str) -> Result<Figure, Error> {
    let (said, load) = beside.said(effort)?;
    let part = |part: &str| number_at(&said, &format!("/{name}/{part}"));
    let note = format!("{:.0} vs. {:.0} {unit}; {load}", part("ours")?, part("redis")?);
    Ok(Figure { value: part("ratio")?, note })
}

fn beside_cluster(effort: Effort, name: &str, unit: &str) -> Result<Figure, Error> {
    let (said, load) = FAIL_OVER.said(effort)?;
    let part = |part: &str| number_at(&said, &format!("/{part}/{name}"));
    let note = format!("Redis Cluster {:.0} {unit}; {load}", part("redis")?);
    Ok(Figure { value: part("ours")?, note })
}
