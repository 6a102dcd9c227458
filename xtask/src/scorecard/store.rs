//! The store beside Redis and Redis Cluster, by the example `beside` of squall-store.

use super::beside::Beside;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::number_at;

const fn beside(what: &'static str) -> Beside {
    Beside::new("squall-store", "beside", [what; 2])
}

static SPEED: Beside = beside("speed");
static FAIL_OVER: Beside = beside("fail-over");
static SIZES: [Beside; 2] = [beside("1000000"), beside("10000000")];

/// Requests of `redis-benchmark`, for each that Redis answers.
pub(super) fn speed<const WHICH: usize>(effort: Effort) -> Result<Figure, Error> {
    let name = ["set_1", "get_1", "set_16", "get_16"][WHICH];
    ratio(&SPEED, effort, name, "requests/s of `redis-benchmark -c 50 -d 100`; median of 5 pairs")
}

/// Writes on three members, for each of Redis with two replicas.
pub(super) fn three(effort: Effort) -> Result<Figure, Error> {
    ratio(&SPEED, effort, "three", "writes/s of 50 clients; median of 5 pairs")
}

/// Milliseconds without a leader of a key.
pub(super) fn fail_over(effort: Effort) -> Result<Figure, Error> {
    beside_cluster(effort, "ms", "ms with a node timeout of 2 s; median of 5 kills")
}

/// Acknowledged writes that are gone afterwards.
pub(super) fn lost(effort: Effort) -> Result<Figure, Error> {
    beside_cluster(effort, "lost", "in 5 kills")
}

/// Resident memory of a key with 100 bytes.
pub(super) fn memory<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    ratio(&SIZES[SIZE], effort, "memory", "bytes a key, with values of 100")
}

/// Writes to keys all over a full store.
pub(super) fn set<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    ratio(&SIZES[SIZE], effort, "set", "requests/s")
}

/// Time from the start after a kill to the first answer.
pub(super) fn restart<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    ratio(&SIZES[SIZE], effort, "restart", "ms to the first read")
}

/// Seconds of a backup and of its restore. The example fails unless the copy is equal.
pub(super) fn copy<const SIZE: usize>(effort: Effort) -> Result<Figure, Error> {
    let (said, load) = SIZES[SIZE].said(effort)?;
    let (backup, restore) = (number_at(&said, "/backup")?, number_at(&said, "/restore")?);
    let note = format!("{backup:.1} s and {restore:.1} s; all keys compared; {load}");
    Ok(Figure { value: backup + restore, note })
}

fn ratio(beside: &Beside, effort: Effort, name: &str, unit: &str) -> Result<Figure, Error> {
    let (said, load) = beside.said(effort)?;
    let part = |part: &str| number_at(&said, &format!("/{name}/{part}"));
    let note = format!("{:.0} and {:.0} {unit}; {load}", part("ours")?, part("redis")?);
    Ok(Figure { value: part("ratio")?, note })
}

fn beside_cluster(effort: Effort, name: &str, unit: &str) -> Result<Figure, Error> {
    let (said, load) = FAIL_OVER.said(effort)?;
    let part = |part: &str| number_at(&said, &format!("/{part}/{name}"));
    let note = format!("Redis Cluster {:.0} {unit}; {load}", part("redis")?);
    Ok(Figure { value: part("ours")?, note })
}
