//! Decides registers with unique values without a search.
//!
//! The operations that set or observe one value form a *cluster*. Clusters linked by
//! compare-and-sets form a *chain*, which no other operation can interrupt. Let *m* be the earliest
//! end and *M* the latest start among a chain's operations. If m < M, the register must hold the
//! chain's values from m to M (a forward zone); otherwise, the whole chain fits into any instant
//! between M and m (a backward zone). A history is not linearizable if and only if
//!
//! 1. two compare-and-sets expect the same value, or compare-and-sets form a cycle;
//! 2. within a chain, an operation ends before one in an earlier cluster begins; or
//! 3. two forward zones overlap, or a backward zone lies inside a forward one.
//!
//! See Gibbons and Korach, *Testing shared memories*, 1997. To see why 3 suffices, draw an edge
//! from A to B if m of A < M of B. If the edges form a cycle, the chain with the largest M lies on
//! a cycle of length two, which is case 3.

use super::op::Op;
use super::prepare::PreparedOps;
use super::register::{Action, INITIAL_ID};
use crate::base::intern::to_u32;

/// The result of the zone analysis.
pub(super) enum ZoneResult {
    /// Values are not unique, or some outcomes are uncertain.
    Undecided,
    Linearizable,
    NotLinearizable,
}

/// The operations on one value.
#[derive(Clone, Copy)]
struct ValueCluster {
    /// How the value was set, or `None` if it never was.
    source: Option<ValueSource>,
    /// Whether any operation observed the value.
    is_observed: bool,
    /// The value that a compare-and-set replaced this one with.
    successor: Option<u32>,
    /// The start of the operation that set the value.
    source_start: Timestamp,
    earliest_end: Timestamp,
    latest_start: Timestamp,
}

#[derive(Clone, Copy)]
enum ValueSource {
    /// The register's initial value.
    Initial,
    Write,
    Cas,
}

/// The earliest end and the latest start among the operations of a chain.
struct Zone {
    earliest_end: Timestamp,
    latest_start: Timestamp,
}

/// A history time plus one, so that the initial value can be set at time 0. It is half the size of
/// a `usize`, because large histories have as many clusters as values.
type Timestamp = u32;

/// The end time of an operation that never completes.
const NEVER: Timestamp = Timestamp::MAX;

impl ValueCluster {
    const EMPTY: Self = Self {
        source: None,
        is_observed: false,
        successor: None,
        source_start: 0,
        earliest_end: NEVER,
        latest_start: 0,
    };

    fn set_source(&mut self, source: ValueSource, op: &Op) {
        self.source = Some(source);
        self.source_start = to_u32(op.start() + 1);
        self.add(op);
    }

    fn add(&mut self, op: &Op) {
        let end = op.end().map_or(NEVER, |end| to_u32(end + 1));
        self.earliest_end = end.min(self.earliest_end);
        self.latest_start = to_u32(op.start() + 1).max(self.latest_start);
    }
}

/// Decides a register, provided that every value was set only once. `ops` is in order of
/// invocation.
pub(super) fn check_register(ops: &[Op], values_count: usize) -> ZoneResult {
    let mut clusters = ValueClusters::new(values_count);
    if ops.iter().all(|op| clusters.add(op).is_some()) {
        clusters.check()
    } else {
        ZoneResult::Undecided
    }
}

/// The clusters of a register, built incrementally so that its operations need not be stored.
pub(super) struct ValueClusters {
    by_value: Vec<ValueCluster>,
    /// Repeated writes of a value. If the value is never observed, each forms its own cluster.
    repeated_writes: Vec<(u32, Zone)>,
    /// Writes with unknown outcomes. Each took effect if its value was observed, and can be ignored
    /// otherwise.
    open: Vec<(u32, Op)>,
}

impl ValueClusters {
    /// Creates the clusters for a register with at least `values_count` values.
    pub(super) fn new(values_count: usize) -> Self {
        let mut by_value = vec![ValueCluster::EMPTY; values_count.max(1)];
        let initial = &mut by_value[INITIAL_ID as usize];
        (initial.source, initial.earliest_end) = (Some(ValueSource::Initial), 0);
        Self { by_value, repeated_writes: Vec::new(), open: Vec::new() }
    }

    fn cluster_mut(&mut self, value: u32) -> &mut ValueCluster {
        let place = value as usize;
        if self.by_value.len() <= place {
            self.by_value.resize(place + 1, ValueCluster::EMPTY);
        }
        &mut self.by_value[place]
    }

    /// Adds the next operation, in order of invocation. Returns `None` if the analysis no longer
    /// applies, because values are not unique or an outcome is uncertain.
    pub(super) fn add(&mut self, op: &Op) -> Option<()> {
        if op.end().is_none() {
            match op.action {
                Action::Write(value) => self.open.push((value, *op)),
                Action::Read(_) => {}
                Action::FailedCas(_) | Action::Cas(..) => return None,
            }
            return Some(());
        }
        let (set, source) = match op.action {
            Action::Read(value) => {
                let cluster = self.cluster_mut(value);
                cluster.is_observed = true;
                cluster.add(op);
                return Some(());
            }
            Action::FailedCas(_) => return None,
            Action::Write(value) => (value, ValueSource::Write),
            Action::Cas(from, to) => {
                // If another compare-and-set had already replaced this value, its result is now
                // unreachable from any chain.
                let from = self.cluster_mut(from);
                from.is_observed = true;
                from.successor = Some(to);
                (to, ValueSource::Cas)
            }
        };
        let cluster = self.cluster_mut(set);
        match (cluster.source, source) {
            (None, _) => cluster.set_source(source, op),
            (Some(ValueSource::Write), ValueSource::Write) if !cluster.is_observed => {
                let mut own = ValueCluster::EMPTY;
                own.add(op);
                let zone = Zone { earliest_end: own.earliest_end, latest_start: own.latest_start };
                self.repeated_writes.push((set, zone));
            }
            _ => return None,
        }
        Some(())
    }

    /// Returns whether any value was observed.
    pub(super) fn is_any_observed(&self) -> bool {
        self.by_value.iter().any(|cluster| cluster.is_observed)
    }

    /// Decides the register, once all operations have been added.
    pub(super) fn check(mut self) -> ZoneResult {
        for (value, op) in std::mem::take(&mut self.open) {
            let cluster = self.cluster_mut(value);
            if cluster.is_observed {
                if cluster.source.is_some() {
                    return ZoneResult::Undecided;
                }
                cluster.set_source(ValueSource::Write, &op);
            }
        }
        let clusters = self.by_value;
        if self.repeated_writes.iter().any(|(value, _)| clusters[*value as usize].is_observed) {
            return ZoneResult::Undecided;
        }
        let mut zones: Vec<Zone> = self.repeated_writes.into_iter().map(|(_, zone)| zone).collect();
        let mut met_count = 0;
        let is_first = |one: &&ValueCluster| {
            matches!(one.source, Some(ValueSource::Initial | ValueSource::Write))
        };
        zones.reserve_exact(clusters.iter().filter(is_first).count());
        for first in &clusters {
            // The value was observed before its write began.
            if first.earliest_end < first.source_start {
                return ZoneResult::NotLinearizable;
            }
            match first.source {
                // A value that was observed but never set is a different anomaly.
                None if first.earliest_end != NEVER => return ZoneResult::Undecided,
                Some(ValueSource::Initial | ValueSource::Write) => {
                    let Some((zone, count)) = chain_zone(&clusters, first) else {
                        return ZoneResult::NotLinearizable;
                    };
                    zones.push(zone);
                    met_count += count;
                }
                None | Some(ValueSource::Cas) => {}
            }
        }
        // A cluster outside every chain is part of a cycle, or follows a second compare-and-set of
        // the same value.
        let all_count = clusters.iter().filter(|cluster| cluster.source.is_some()).count();
        if met_count < all_count || !are_zones_compatible(&zones) {
            return ZoneResult::NotLinearizable;
        }
        ZoneResult::Linearizable
    }
}

/// Returns the zone and the number of clusters of the chain that begins with `first`, or `None` if
/// the chain is inconsistent.
fn chain_zone(clusters: &[ValueCluster], first: &ValueCluster) -> Option<(Zone, usize)> {
    let mut zone = Zone { earliest_end: first.earliest_end, latest_start: first.latest_start };
    let mut count = 1;
    let mut cluster = first;
    while let Some(next) = cluster.successor {
        cluster = &clusters[next as usize];
        count += 1;
        // An operation in this cluster must not end before one in an earlier cluster begins.
        if cluster.earliest_end < zone.latest_start {
            return None;
        }
        zone.earliest_end = cluster.earliest_end.min(zone.earliest_end);
        zone.latest_start = cluster.latest_start.max(zone.latest_start);
    }
    Some((zone, count))
}

/// Returns whether no two forward zones overlap and no backward zone lies inside a forward one.
///
/// No two zones begin at the same time, because each position in the history belongs to one
/// operation, and each operation to one zone.
fn are_zones_compatible(zones: &[Zone]) -> bool {
    let mut forward_end = 0;
    for at in sorted_indices(zones, |zone| zone.earliest_end.min(zone.latest_start)) {
        let zone = &zones[at];
        let right = zone.earliest_end.max(zone.latest_start);
        let is_forward = zone.earliest_end < zone.latest_start;
        let left = zone.earliest_end.min(zone.latest_start);
        if (is_forward && left < forward_end) || (!is_forward && right < forward_end) {
            return false;
        }
        if is_forward {
            forward_end = forward_end.max(right);
        }
    }
    true
}

/// Returns the indices of `list`, sorted by the key `by`. Sorting packed integers is much faster
/// than sorting the items themselves.
fn sorted_indices<T>(list: &[T], by: impl Fn(&T) -> Timestamp) -> impl Iterator<Item = usize> {
    let keyed = |(at, it): (usize, &T)| u64::from(by(it)) << 32 | u64::from(to_u32(at));
    let mut order: Vec<u64> = list.iter().enumerate().map(keyed).collect();
    order.sort_unstable();
    let place =
        |key: u64| usize::try_from(key & u64::from(u32::MAX)).expect("the low bits hold an index");
    order.into_iter().map(place)
}

/// Returns the end of the shortest prefix that is not linearizable. Returns `None` if there is none
/// or it cannot be determined, as when compare-and-sets form chains.
///
/// Operations are processed in order of completion. A cluster is created by its first operation, so
/// its *m* never changes, its *M* only grows, and clusters are created in order of *m*. Two
/// clusters conflict if the *m* of each precedes the *M* of the other.
pub(super) fn shortest_broken_prefix_end(prepared: &PreparedOps) -> Option<usize> {
    if !prepared.open.is_empty() || prepared.has_negative_observers {
        return None;
    }
    let mut starts = vec![0; prepared.values_count];
    for op in &prepared.closed {
        let (Action::Write(value) | Action::Read(value)) = op.action else { return None };
        if matches!(op.action, Action::Write(_)) {
            let before = std::mem::replace(&mut starts[value as usize], op.start() + 1);
            if before != 0 || value == INITIAL_ID {
                return None;
            }
        }
        op.end()?;
    }
    let mut births: Vec<usize> = vec![usize::MAX; prepared.values_count];
    births[INITIAL_ID as usize] = 0;
    let mut born_at = vec![0];
    let mut lasts = MaxSegmentTree::new(prepared.values_count);
    for at in sorted_indices(&prepared.closed, |op| op.end().map_or(NEVER, |end| to_u32(end + 1))) {
        let op = &prepared.closed[at];
        let (Action::Write(value) | Action::Read(value)) = op.action else { return None };
        let (end, start) = (op.end()? + 1, op.start() + 1);
        let own = &mut births[value as usize];
        let mut last = start;
        if *own == usize::MAX {
            *own = born_at.len();
            born_at.push(end);
            last = start.max(starts[value as usize]);
        }
        let own = *own;
        if lasts.get(own) >= last {
            continue;
        }
        lasts.update_max(own, last);
        let before = born_at.partition_point(|&born| born < last);
        let others = lasts.range_max(0..own.min(before)).max(lasts.range_max(own + 1..before));
        if others > born_at[own] {
            return Some(end - 1);
        }
    }
    None
}

/// A segment tree of non-decreasing numbers, with updates and range-maximum queries in logarithmic
/// time.
struct MaxSegmentTree {
    count: usize,
    /// A binary tree in which the children of `i` are `2 i` and `2 i + 1`. The leaves hold the
    /// numbers.
    tree: Vec<usize>,
}

impl MaxSegmentTree {
    fn new(count: usize) -> Self {
        Self { count, tree: vec![0; 2 * count] }
    }

    fn get(&self, at: usize) -> usize {
        self.tree[self.count + at]
    }

    fn update_max(&mut self, at: usize, to: usize) {
        let mut node = self.count + at;
        while node > 0 && self.tree[node] < to {
            self.tree[node] = to;
            node /= 2;
        }
    }

    fn range_max(&self, range: std::ops::Range<usize>) -> usize {
        let (mut low, mut high) = (self.count + range.start, self.count + range.end);
        let mut greatest = 0;
        while low < high {
            if low % 2 == 1 {
                greatest = greatest.max(self.tree[low]);
                low += 1;
            }
            if high % 2 == 1 {
                high -= 1;
                greatest = greatest.max(self.tree[high]);
            }
            low /= 2;
            high /= 2;
        }
        greatest
    }
}
