//! Turns a cycle of ordering constraints into an anomaly.

use squall_history::Value;

use super::Guarantee;
use super::accesses::{Access, Sessions};
use super::graph::{GraphArc, OrderReason};
use crate::base::anomaly::{
    Anomaly, MISSED_OWN_WRITE, NOT_CAUSAL, NOT_SEQUENTIAL, OPS_MAX, READ_WENT_BACK, format_client,
};
use crate::models::store::format_value;

pub(super) fn format_key(name: &Value) -> String {
    if name.is_nil() { "the key".to_owned() } else { format!("key {}", name.to_edn()) }
}

/// Describes a read, such as `client 2 read 7 from key 0`.
pub(super) fn describe_read(read: &Access<'_>) -> String {
    format!(
        "{} read {} from {}",
        format_client(read.op),
        format_value(read.pair.1),
        format_key(read.pair.0)
    )
}

pub(super) fn cycle_anomaly(
    sessions: &Sessions<'_>,
    guarantee: Guarantee,
    cycle: &[GraphArc],
) -> Anomaly {
    let inferred = cycle.iter().filter_map(|arc| match arc.cause {
        OrderReason::Overwrites(read) => Some((read, arc.from)),
        OrderReason::Misses(read) => Some((read, arc.to)),
        OrderReason::Session | OrderReason::ReadsFrom => None,
    });
    let mut involved = segment_endpoints(cycle);
    for (read, write) in inferred.clone() {
        involved.extend([read].into_iter().chain(sessions.accesses[read].source));
        involved.extend(visibility_proof(sessions, guarantee, write, read));
    }
    let any_read =
        || cycle.iter().find(|arc| arc.cause == OrderReason::ReadsFrom).map_or(0, |arc| arc.to);
    let culprit = inferred.max();
    let read = &sessions.accesses[culprit.map_or_else(any_read, |(read, _)| read)];
    let newer = culprit.map(|(_, write)| format_value(sessions.accesses[write].pair.1));
    let why = match (guarantee, newer) {
        (_, None) => ", but that value was written as a consequence of this read".to_owned(),
        (Guarantee::Sequential, Some(newer)) => {
            format!(", but the other operations place the write of {newer} in between")
        }
        (Guarantee::Causal, Some(newer)) => {
            format!(", although the write of {newer} is newer and causally precedes this read")
        }
        (Guarantee::ReadYourWrites, Some(newer)) => {
            format!(" after it had written the newer {newer}")
        }
        (Guarantee::MonotonicReads, Some(newer)) => format!(" after it had read the newer {newer}"),
    };
    let class = match guarantee {
        Guarantee::Sequential => &NOT_SEQUENTIAL,
        Guarantee::Causal => &NOT_CAUSAL,
        Guarantee::ReadYourWrites => &MISSED_OWN_WRITE,
        Guarantee::MonotonicReads => &READ_WENT_BACK,
    };
    let ops = involved.into_iter().take(OPS_MAX).map(|at| sessions.accesses[at].op);
    // Reports omit the subject `key` from each operation, which would mislead in a proof
    // across keys.
    Anomaly::with_subject(class, describe_read(read) + &why, ("read-key", read.pair.0), ops)
}

/// Returns the accesses on a path, without those in the middle of a stretch of one session.
fn segment_endpoints(path: &[GraphArc]) -> Vec<usize> {
    let crossing = path.iter().filter(|arc| arc.cause != OrderReason::Session);
    crossing.flat_map(|arc| [arc.from, arc.to]).collect()
}

/// Returns the accesses that show why a read had to see a write.
fn visibility_proof(
    sessions: &Sessions<'_>,
    guarantee: Guarantee,
    write: usize,
    read: usize,
) -> Vec<usize> {
    match guarantee {
        Guarantee::ReadYourWrites => Vec::new(),
        Guarantee::MonotonicReads => {
            let session = sessions.members[sessions.accesses[read].session].iter().copied();
            let earlier =
                session.filter(|&at| at < read && sessions.accesses[at].source == Some(write));
            earlier.max().into_iter().collect()
        }
        Guarantee::Sequential | Guarantee::Causal => {
            segment_endpoints(&sessions.causal_order().shortest_path(write, read))
        }
    }
}
