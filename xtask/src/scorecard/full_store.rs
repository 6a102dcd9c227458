//! Measures the costs that must not grow with a store's data, and the memory of its collections.

use super::benchmark::{Benchmark, run_script};
use super::topics::{Topic, row};
use super::{Effort, Figure, Target};
use crate::Error;

const NEARLY_CONSTANT: Target = Target::at_most(2.0, "x");
const RATIO: Target = Target::informational("x");

pub(super) const TOPIC: Topic = Topic {
    name: "full-store",
    title: "A full store",
    method: "One `raft-kv` member runs beside one Redis, and both sync before they reply. The \
             transaction and the script each take 100 jobs from a short list, and their cost \
             includes the `RPUSH` that refills it. The other elements are in lists, hashes, sets \
             and sorted sets of 1,000. The `cjson` script updates one field of a small document. \
             A cost is the server's user and system time, as the median of 7 alternating rounds \
             of 250 requests in pipelines of 10. Memory is the growth of a new server's resident \
             size, including its log and buffers, for one collection of a million 13-byte \
             elements. Hash values and scores are integers.",
    rows: &[
        row("small transaction, 2 M other elements against 20,000", NEARLY_CONSTANT, |effort| {
            versus_small_store(effort, "transaction")
        }),
        row("small script, 2 M other elements against 20,000", NEARLY_CONSTANT, |effort| {
            versus_small_store(effort, "script")
        }),
        row("CPU time of a small transaction, 2 M other elements", RATIO, |effort| {
            versus_redis(effort, "transaction", "µs")
        }),
        row("CPU time of a small script, 2 M other elements", RATIO, |effort| {
            versus_redis(effort, "script", "µs")
        }),
        row("CPU time of a scripted `SETBIT` on 4 MB", RATIO, |effort| {
            versus_redis(effort, "setbit", "µs")
        }),
        row("CPU time of a small `cjson` script", RATIO, |effort| {
            versus_redis(effort, "cjson", "µs")
        }),
        row("memory per element of a list", RATIO, |effort| versus_redis(effort, "list", "bytes")),
        row("memory per field of a hash", RATIO, |effort| versus_redis(effort, "hash", "bytes")),
        row("memory per member of a sorted set", RATIO, |effort| {
            versus_redis(effort, "zset", "bytes")
        }),
    ],
};

static COSTS: Benchmark = Benchmark::new(|_| run_script("full_store.py", "7"));

fn versus_small_store(effort: Effort, metric: &str) -> Result<Figure, Error> {
    let pointers: [&str; 2] = [&format!("/{metric}/squall"), &format!("/{metric}/small")];
    COSTS.ratio(effort, pointers, "with 20,000 elements", "µs")
}

fn versus_redis(effort: Effort, metric: &str, unit: &str) -> Result<Figure, Error> {
    COSTS.ratio(effort, [&format!("/{metric}/squall"), &format!("/{metric}/peer")], "Redis", unit)
}
