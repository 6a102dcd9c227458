//! The messages of the built-in node.

use squall_collections::SortedMap;
use squall_workload::messages;

/// The number of reduce tasks in a job, and therefore of partitions in a map task's output.
pub(super) const REDUCERS: usize = 3;

/// How often each word occurs.
pub(super) type WordCounts = SortedMap<String, u64>;
/// The place of a map task's output: the name of the worker, and the attempt that produced it.
pub(super) type OutputLocation = (String, u64);

messages! {
    pub(super) enum Message {
        Run = "run" { job: u64, splits: u64 },
        RunOk = "run_ok" { counts: WordCounts },
        Read = "read" { job: u64, split: u64 },
        ReadOk = "read_ok" { job: u64, split: u64, words: Vec<String> },
        Map = "map" { job: u64, attempt: u64, split: u64 },
        Reduce = "reduce" { job: u64, attempt: u64, partition: usize, inputs: Vec<OutputLocation> },
        /// Renews the leases of a worker's running attempts.
        Heartbeat = "heartbeat" { attempts: Vec<u64> },
        MapDone = "map_done" { job: u64, attempt: u64 },
        ReduceDone = "reduce_done" { job: u64, attempt: u64, counts: WordCounts },
        /// A reducer could not fetch the outputs of the `lost` map attempts.
        ReduceFailed = "reduce_failed" { job: u64, attempt: u64, lost: Vec<u64> },
        /// The reduce attempt `reader` requests its partition of a map attempt's output.
        Fetch = "fetch" { reader: u64, attempt: u64, partition: usize },
        Fetched = "fetched" { reader: u64, attempt: u64, counts: WordCounts },
        /// The job has ended, so workers can discard its attempts.
        Release = "release" { job: u64 },
    }
}

/// Adds one set of counts to another.
pub(super) fn merge_counts(total: &mut WordCounts, part: &WordCounts) {
    for (word, count) in part {
        *total.entry(word.clone()).or_default() += count;
    }
}
