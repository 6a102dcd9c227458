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
use super::prepare::Prepared;
use super::register::{Action, INITIAL};
use crate::base::intern::number;

/// The result of the zone analysis.
pub(super) enum Zones {
    /// Values are not unique, or some outcomes are uncertain.
    Undecided,
    Linearizable,
    NotLinearizable,
}

/// The operations on one value.
#[derive(Clone, Copy)]
struct Cluster {
    /// How the value was set, or `None` if it never was.
    source: Option<Source>,
    /// Whether any operation observed the value.
    is_observed: bool,
    /// The value that a compare-and-set replaced this one with.
    successor: Option<u32>,
    /// The start of the operation that set the value.
    source_start: Moment,
    end_first: Moment,
    start_last: Moment,
}

#[derive(Clone, Copy)]
enum Source {
    /// The register's initial value.
    Initial,
    Write,
    Cas,
}

/// The earliest end and the latest start among the operations of a chain.
struct Zone {
    end_first: Moment,
    start_last: Moment,
}

/// A history time plus one, so that the initial value can be set at time 0. It is half the size of
/// a `usize`, because large histories have as many clusters as values.
type Moment = u32;

/// The end time of an operation that never completes.
const NEVER: Moment = Moment::MAX;

impl Cluster {
    const NONE: Self = Self {
        source: None,
        is_observed: false,
        successor: None,
        source_start: 0,
        end_first: NEVER,
        start_last: 0,
    };

    fn set_by(&mut self, source: Source, op: &Op) {
        self.source = Some(source);
        self.source_start = number(op.start() + 1);
        self.add(op);
    }

    fn add(&mut self, op: &Op) {
        let end = op.end().map_or(NEVER, |end| number(end + 1));
        self.end_first = end.min(self.end_first);
        self.start_last = number(op.start() + 1).max(self.start_last);
    }
}

/// Decides a register, provided that every value was set only once. `ops` is in order of
/// invocation.
pub(super) fn decide(ops: &[Op], values_count: usize) -> Zones {
    let mut clusters = Clusters::of(values_count);
    if ops.iter().all(|op| clusters.add(op).is_some()) {
        clusters.decide()
    } else {
        Zones::Undecided
    }
}

/// The clusters of a register, built incrementally so that its operations need not be stored.
pub(super) struct Clusters {
    by_value: Vec<Cluster>,
    /// Repeated writes of a value. If the value is never observed, each forms its own cluster.
    again: Vec<(u32, Zone)>,
    /// Writes with unknown outcomes. Each took effect if its value was observed, and can be ignored
    /// otherwise.
    open: Vec<(u32, Op)>,
}

impl Clusters {
    /// Creates the clusters for a register with at least `values_count` values.
    pub(super) fn of(values_count: usize) -> Self {
        let mut by_value = vec![Cluster::NONE; values_count.max(1)];
        let initial = &mut by_value[INITIAL as usize];
        (initial.source, initial.end_first) = (Some(Source::Initial), 0);
        Self { by_value, again: Vec::new(), open: Vec::new() }
    }

    fn at(&mut self, value: u32) -> &mut Cluster {
        let place = value as usize;
        if self.by_value.len() <= place {
            self.by_value.resize(place + 1, Cluster::NONE);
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
                Action::Not(_) | Action::Cas(..) => return None,
            }
            return Some(());
        }
        let (set, source) = match op.action {
            Action::Read(value) => {
                let cluster = self.at(value);
                cluster.is_observed = true;
                cluster.add(op);
                return Some(());
            }
            Action::Not(_) => return None,
            Action::Write(value) => (value, Source::Write),
            Action::Cas(from, to) => {
                // If another compare-and-set had already replaced this value, its result is now
                // unreachable from any chain.
                let from = self.at(from);
                from.is_observed = true;
                from.successor = Some(to);
                (to, Source::Cas)
            }
        };
        let cluster = self.at(set);
        match (cluster.source, source) {
            (None, _) => cluster.set_by(source, op),
            (Some(Source::Write), Source::Write) if !cluster.is_observed => {
                let mut own = Cluster::NONE;
                own.add(op);
                let zone = Zone { end_first: own.end_first, start_last: own.start_last };
                self.again.push((set, zone));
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
    pub(super) fn decide(mut self) -> Zones {
        for (value, op) in std::mem::take(&mut self.open) {
            let cluster = self.at(value);
            if cluster.is_observed {
                if cluster.source.is_some() {
                    return Zones::Undecided;
                }
                cluster.set_by(Source::Write, &op);
            }
        }
        let clusters = self.by_value;
        if self.again.iter().any(|(value, _)| clusters[*value as usize].is_observed) {
            return Zones::Undecided;
        }
        let mut zones: Vec<Zone> = self.again.into_iter().map(|(_, zone)| zone).collect();
        let mut met_count = 0;
        let is_first = |one: &&Cluster| matches!(one.source, Some(Source::Initial | Source::Write));
        zones.reserve_exact(clusters.iter().filter(is_first).count());
        for first in &clusters {
            // The value was observed before its write began.
            if first.end_first < first.source_start {
                return Zones::NotLinearizable;
            }
            match first.source {
                // A value that was observed but never set is a different anomaly.
                None if first.end_first != NEVER => return Zones::Undecided,
                Some(Source::Initial | Source::Write) => {
                    let Some((zone, count)) = chain(&clusters, first) else {
                        return Zones::NotLinearizable;
                    };
                    zones.push(zone);
                    met_count += count;
                }
                None | Some(Source::Cas) => {}
            }
        }
        // A cluster outside every chain is part of a cycle, or follows a second compare-and-set of
        // the same value.
        let all_count = clusters.iter().filter(|cluster| cluster.source.is_some()).count();
        if met_count < all_count || !are_apart(&zones) {
            return Zones::NotLinearizable;
        }
        Zones::Linearizable
    }
}

/// Returns the zone and the number of clusters of the chain that begins with `first`, or `None` if
/// the chain is inconsistent.
fn chain(clusters: &[Cluster], first: &Cluster) -> Option<(Zone, usize)> {
    let mut zone = Zone { end_first: first.end_first, start_last: first.start_last };
    let mut count = 1;
    let mut cluster = first;
    while let Some(next) = cluster.successor {
        cluster = &clusters[next as usize];
        count += 1;
        // An operation in this cluster must not end before one in an earlier cluster begins.
        if cluster.end_first < zone.start_last {
            return None;
        }
        zone.end_first = cluster.end_first.min(zone.end_first);
        zone.start_last = cluster.start_last.max(zone.start_last);
    }
    Some((zone, count))
}

/// Returns whether no two forward zones overlap and no backward zone lies inside a forward one.
///
/// No two zones begin at the same time, because each position in the history belongs to one
/// operation, and each operation to one zone.
fn are_apart(zones: &[Zone]) -> bool {
    let mut forward_end = 0;
    for at in order_by(zones, |zone| zone.end_first.min(zone.start_last)) {
        let zone = &zones[at];
        let right = zone.end_first.max(zone.start_last);
        let is_forward = zone.end_first < zone.start_last;
        let left = zone.end_first.min(zone.start_last);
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
fn order_by<T>(list: &[T], by: impl Fn(&T) -> Moment) -> impl Iterator<Item = usize> {
    let keyed = |(at, it): (usize, &T)| u64::from(by(it)) << 32 | u64::from(number(at));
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
pub(super) fn first_broken_end(prepared: &Prepared) -> Option<usize> {
    if !prepared.open.is_empty() || prepared.has_negative_observers {
        return None;
    }
    let mut starts = vec![0; prepared.values_count];
    for op in &prepared.closed {
        let (Action::Write(value) | Action::Read(value)) = op.action else { return None };
        if matches!(op.action, Action::Write(_)) {
            let before = std::mem::replace(&mut starts[value as usize], op.start() + 1);
            if before != 0 || value == INITIAL {
                return None;
            }
        }
        op.end()?;
    }
    let mut births: Vec<usize> = vec![usize::MAX; prepared.values_count];
    births[INITIAL as usize] = 0;
    let mut born_at = vec![0];
    let mut lasts = Maxima::of(prepared.values_count);
    for at in order_by(&prepared.closed, |op| op.end().map_or(NEVER, |end| number(end + 1))) {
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
        lasts.raise(own, last);
        let before = born_at.partition_point(|&born| born < last);
        let others = lasts.greatest(0..own.min(before)).max(lasts.greatest(own + 1..before));
        if others > born_at[own] {
            return Some(end - 1);
        }
    }
    None
}

/// A segment tree of non-decreasing numbers, with updates and range-maximum queries in logarithmic
/// time.
struct Maxima {
    count: usize,
    /// A binary tree in which the children of `i` are `2 i` and `2 i + 1`. The leaves hold the
    /// numbers.
    tree: Vec<usize>,
}

impl Maxima {
    fn of(count: usize) -> Self {
        Self { count, tree: vec![0; 2 * count] }
    }

    fn get(&self, at: usize) -> usize {
        self.tree[self.count + at]
    }

    fn raise(&mut self, at: usize, to: usize) {
        let mut node = self.count + at;
        while node > 0 && self.tree[node] < to {
            self.tree[node] = to;
            node /= 2;
        }
    }

    fn greatest(&self, range: std::ops::Range<usize>) -> usize {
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
