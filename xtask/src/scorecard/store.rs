//! Compares the store with Redis and Redis Cluster, using the `beside` benchmark.

use super::comparison::Benchmark;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::number_at;

const fn comparison_benchmark(what: &'static str) -> Benchmark {
    Benchmark::new("beside", [what; 2])
}

static SPEED: Benchmark = comparison_benchmark("speed");
static FAILOVER: Benchmark = comparison_benchmark("fail-over");
static SIZES: [Benchmark; 2] = [comparison_benchmark("1000000"), comparison_benchmark("10000000")];

/// Returns the `redis-benchmark` throughput relative to Redis.
pub(super) fn throughput_vs_redis<const WHICH: usize>(effort: Effort) -> Result<Figure, Error> {
    let name = ["set_1", "get_1", "set_16", "get_16"][WHICH];
    ratio_to_redis(
        &SPEED,
        effort,
        name,
        "requests/s of `redis-benchmark -c 50 -d 100`; median of 5 pairs",
    )
}

/// Returns the write throughput of three members, relative to Redis with two replicas.
pub(super) fn three_member_throughput(effort: Effort) -> Result<Figure, Error> {
    ratio_to_redis(&SPEED, effort, "three", "writes/s with 50 clients; median of 5 pairs")
}

/// Returns the time for which a key has no leader after a kill, in milliseconds.
pub(super) fn failover_time(effort: Effort) -> Result<Figure, Error> {
    ratio_to_redis_cluster(effort, "ms", "ms with a node timeout of 2 s; median of 5 kills")
}

/// Counts the acknowledged writes that were lost in a failover.
pub(super) fn lost_writes(effort: Effort) -> Result<Figure, Error> {
    ratio_to_redis_cluster(effort, "lost", "in 5 kills")
}

/// Returns the resident memory per key with 100-byte values, relative to Redis.
pub(super) fn memory_per_key<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    ratio_to_redis(&SIZES[SIZE], effort, "memory", "bytes per key, with 100-byte values")
}

/// Returns the throughput of writes to random keys in a populated store, relative to Redis.
pub(super) fn random_write_throughput<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    ratio_to_redis(&SIZES[SIZE], effort, "set", "requests/s")
}

/// Returns the time from a restart after a kill until all groups respond, relative to Redis.
pub(super) fn restart_time<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    ratio_to_redis(&SIZES[SIZE], effort, "restart", "ms until 100 keys are read")
}

/// Returns the time of a snapshot backup of 1 M keys, relative to `redis-cli --rdb`.
pub(super) fn snapshot_time(effort: Effort) -> Result<Figure, Error> {
    ratio_to_redis(&SIZES[0], effort, "snapshot", "ms; median of 3 pairs")
}

/// Returns the combined time of a backup and a restore, in seconds. The program fails if the
/// restored data differs.
pub(super) fn backup_restore_time<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    let (output, load) = SIZES[SIZE].cached_output(effort)?;
    let (backup, restore) = (number_at(&output, "/backup")?, number_at(&output, "/restore")?);
    let note = format!("backup {backup:.1} s, restore {restore:.1} s; all keys compared; {load}");
    Ok(Figure { value: backup + restore, note })
}

fn ratio_to_redis(
    beside: &Benchmark,
    effort: Effort,
    name: &str,
    unit: &str,
) -> Result<Figure, Error> {
    let (output, load) = beside.cached_output(effort)?;
    let part = |part: &str| number_at(&output, &format!("/{name}/{part}"));
    let note = format!("{:.0} vs. {:.0} {unit}; {load}", part("ours")?, part("redis")?);
    Ok(Figure { value: part("ratio")?, note })
}

fn ratio_to_redis_cluster(effort: Effort, name: &str, unit: &str) -> Result<Figure, Error> {
    let (output, load) = FAILOVER.cached_output(effort)?;
    let part = |part: &str| number_at(&output, &format!("/{part}/{name}"));
    let note = format!("Redis Cluster {:.0} {unit}; {load}", part("redis")?);
    Ok(Figure { value: part("ours")?, note })
}
