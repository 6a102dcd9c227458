//! Builds the result map and the anomalies from the passes.

use std::cmp::Reverse;

use squall_collections::{SortedSet, sort};
use squall_history::{Operation, Value};

use super::elements::{Element, Elements, UnexpectedReason};
use super::passes::{PassResults, target_node};
use crate::base::anomaly::{
    ABORTED_READ, Anomalies, Anomaly, DUPLICATED, FUTURE_READ, LOST, NOT_CONVERGED, OpRef, PHANTOM,
    format_client,
};

/// Maximum number of elements listed in `:worst-stale`.
const WORST_STALE_MAX: usize = 8;
const NS_PER_MS: u64 = 1_000_000;

/// The final status of an element.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ElementStatus {
    Stable,
    Lost,
    NeverRead,
}

impl ElementStatus {
    fn as_str(self) -> &'static str {
        match self {
            Self::Stable => "stable",
            Self::Lost => "lost",
            Self::NeverRead => "never-read",
        }
    }
}

/// The classification of all elements, derived from the passes.
pub(super) struct Report<'a, 'h> {
    elements: &'a Elements<'h>,
    passes: &'a PassResults<'h>,
    statuses: Vec<ElementStatus>,
}

impl<'a, 'h> Report<'a, 'h> {
    pub(super) fn new(elements: &'a Elements<'h>, passes: &'a PassResults<'h>) -> Self {
        let statuses =
            (0..elements.list.len()).map(|id| classify_element(id, elements, passes)).collect();
        Self { elements, passes, statuses }
    }

    /// Returns whether any read contains a duplicate or unexpected element.
    pub(super) fn has_unexpected_elements(&self) -> bool {
        !self.elements.duplicated.is_empty() || !self.elements.intruders.is_empty()
    }

    /// Returns whether any read lacks an element that it should contain.
    pub(super) fn has_missing_elements(&self) -> bool {
        self.statuses.contains(&ElementStatus::Lost) || self.unconverged_ids().next().is_some()
    }

    pub(super) fn stable_count(&self) -> usize {
        self.ids_with_status(ElementStatus::Stable).count()
    }

    fn ids_with_status(&self, fate: ElementStatus) -> impl Iterator<Item = usize> + '_ {
        (0..self.statuses.len()).filter(move |&id| self.statuses[id] == fate)
    }

    fn unconverged_ids(&self) -> impl Iterator<Item = usize> + '_ {
        let is_missing = |id: &usize| {
            self.passes.missing.contains_key(id) || self.passes.differing.contains_key(id)
        };
        (0..self.statuses.len()).filter(is_missing)
    }

    fn element_value(&self, id: usize) -> Value {
        self.elements.list[id].add.invocation.value.clone()
    }

    /// Returns the final reads that lack an element.
    fn final_reads_missing(&self, id: usize) -> impl Iterator<Item = &'h Operation<'h>> + '_ {
        let lists = self.passes.missing.get(&id).into_iter().chain(self.passes.differing.get(&id));
        lists.flatten().copied()
    }

    /// Returns the milliseconds from when an element became known until just after the invocation
    /// of `last`, the last read that contradicts its final status.
    fn latency_ms(&self, id: usize, last: Option<&Operation<'_>>) -> Option<u64> {
        let known = self.elements.list[id].known?.last_event().time;
        let end = last.map_or(0, |read| read.invocation.time.saturating_add(1));
        Some(end.saturating_sub(known) / NS_PER_MS)
    }

    fn stable_latency_ms(&self, id: usize) -> Option<u64> {
        let is_stable = self.statuses[id] == ElementStatus::Stable;
        if is_stable { self.latency_ms(id, self.passes.last_absent[id]) } else { None }
    }

    fn lost_latency_ms(&self, id: usize) -> Option<u64> {
        let is_lost = self.statuses[id] == ElementStatus::Lost;
        if is_lost { self.latency_ms(id, self.passes.last_present[id]) } else { None }
    }

    /// Returns the stable elements that were absent for some time after they became known.
    fn stale_ids(&self) -> Vec<usize> {
        let is_stale = |id: &usize| self.stable_latency_ms(*id).is_some_and(|ms| ms > 0);
        (0..self.statuses.len()).filter(is_stale).collect()
    }

    /// Returns the entries of the result map that follow `:valid?`.
    pub(super) fn result_fields(&self) -> Vec<(&'static str, Value)> {
        let count = |n: usize| Value::uint(n as u64);
        let list = |ids: Vec<usize>| -> Value {
            ids.into_iter().map(|id| self.element_value(id)).collect()
        };
        let lost: Vec<usize> = self.ids_with_status(ElementStatus::Lost).collect();
        let stale = self.stale_ids();
        let unread_failures = self.unread_failed_adds();
        let never_read: Vec<Value> = self
            .ids_with_status(ElementStatus::NeverRead)
            .map(|id| self.element_value(id))
            .chain(unread_failures)
            .collect();
        let mut pairs = vec![
            ("attempt-count", count(self.elements.attempted_count())),
            ("stable-count", count(self.stable_count())),
            ("lost-count", count(lost.len())),
            ("lost", list(lost)),
            ("never-read-count", count(never_read.len())),
            ("never-read", Value::from(never_read)),
            ("stale-count", count(stale.len())),
            ("worst-stale", self.stalest_elements(&stale)),
            ("stale", list(stale)),
        ];
        for (key, latencies) in [
            ("stable-latencies", self.quantiles(Self::stable_latency_ms)),
            ("lost-latencies", self.quantiles(Self::lost_latency_ms)),
        ] {
            pairs.extend(latencies.map(|latencies| (key, latencies)));
        }
        pairs.extend(self.unexpected_fields());
        pairs
    }

    fn unexpected_fields(&self) -> Vec<(&'static str, Value)> {
        let elements = self.elements;
        let duplicated = &elements.duplicated;
        let multiplicities = duplicated.iter().map(|&(v, n, _)| (v.clone(), Value::uint(n)));
        let phantom = elements.intruders.iter().map(|intruder| intruder.value.clone());
        let not_converged: Vec<(Value, Value)> = self
            .unconverged_ids()
            .map(|id| {
                (self.element_value(id), Value::set(self.final_reads_missing(id).map(target_node)))
            })
            .collect();
        let ok_count = elements.reads.iter().filter(|read| read.operation.is_final()).count();
        vec![
            ("duplicated-count", Value::uint(duplicated.len() as u64)),
            ("duplicated", Value::map(multiplicities)),
            ("phantom-count", Value::uint(elements.intruders.len() as u64)),
            ("phantom", phantom.collect()),
            ("not-converged-count", Value::uint(not_converged.len() as u64)),
            ("not-converged", Value::map(not_converged)),
            ("final-read-count", Value::uint(elements.final_reads_count)),
            ("final-read-ok-count", Value::uint(ok_count as u64)),
        ]
    }

    /// Returns the elements whose adds all failed and that, correctly, no read contains.
    fn unread_failed_adds(&self) -> Vec<Value> {
        let intruders = &self.elements.intruders;
        let read: SortedSet<&Value> = intruders.iter().map(|i| i.value).collect();
        let failures = self.elements.only_failed.iter().map(|add| &add.invocation.value);
        failures.filter(|value| !read.contains(value)).cloned().collect()
    }

    fn stalest_elements(&self, stale: &[usize]) -> Value {
        let mut worst = stale.to_vec();
        sort::by_key(&mut worst[..], |&id| Reverse(self.stable_latency_ms(id)));
        worst.truncate(WORST_STALE_MAX);
        let event = |operation: Option<&Operation<'_>>, last: bool| {
            operation.map_or(Value::Nil, |operation| {
                if last { operation.last_event() } else { operation.invocation }.to_value()
            })
        };
        let row = |id: usize| {
            let ms = |latency: Option<u64>| latency.map_or(Value::Nil, Value::uint);
            let known = event(self.elements.list[id].known, true);
            Value::record([
                ("element", self.element_value(id)),
                ("outcome", Value::keyword(self.statuses[id].as_str())),
                ("stable-latency", ms(self.stable_latency_ms(id))),
                ("lost-latency", ms(self.lost_latency_ms(id))),
                ("known", without_value(&known)),
                ("last-absent", without_value(&event(self.passes.last_absent[id], false))),
            ])
        };
        worst.into_iter().map(row).collect()
    }

    /// Returns the latency quantiles `{0 … 0.5 … 0.95 … 0.99 … 1 …}` in milliseconds. Quantile *q*
    /// of *n* sorted values is the one at index min(n−1, floor(n·q)).
    fn quantiles(&self, latency_ms: impl Fn(&Self, usize) -> Option<u64>) -> Option<Value> {
        let ids = 0..self.statuses.len();
        let mut sorted: Vec<u64> = ids.filter_map(|id| latency_ms(self, id)).collect();
        sort::ascending(&mut sorted);
        let last = sorted.len().checked_sub(1)?;
        let quantiles = [("0", 0), ("0.5", 50), ("0.95", 95), ("0.99", 99), ("1", 100)];
        Some(Value::map(quantiles.into_iter().map(|(name, percent)| {
            let value = sorted[last.min(sorted.len() * percent / 100)];
            (Value::number(name).unwrap_or_default(), Value::uint(value))
        })))
    }

    /// Returns the anomalies. Missing elements are reported only if the history is complete.
    pub(super) fn anomalies(&self, is_complete: bool) -> Vec<Anomaly> {
        let mut all = Anomalies::default();
        for id in self.ids_with_status(ElementStatus::Lost).filter(|_| is_complete) {
            if self.is_lost_on_all_nodes(id) {
                all.add(&LOST, || self.lost_element_anomaly(id));
            }
        }
        let unequal = self.unconverged_ids().filter(|&id| !self.is_lost_on_all_nodes(id));
        for id in unequal.filter(|_| is_complete) {
            all.add(&NOT_CONVERGED, || self.not_converged_anomaly(id));
        }
        for &(value, count, read) in &self.elements.duplicated {
            all.add(&DUPLICATED, || {
                let title = format!(
                    "a single read by {} contains {} {count} times",
                    format_client(read),
                    value.to_edn()
                );
                Anomaly::new(&DUPLICATED, title, vec![OpRef::from_operation(read)])
            });
        }
        for intruder in &self.elements.intruders {
            let (class, why, add) = match intruder.why {
                UnexpectedReason::NeverAdded => (&PHANTOM, "which was never added", None),
                UnexpectedReason::OnlyFailed(add) => {
                    (&ABORTED_READ, "although every attempt to add it failed", Some(add))
                }
                UnexpectedReason::AddedLater(add) => {
                    (&FUTURE_READ, "which was not added until later", Some(add))
                }
            };
            all.add(class, || {
                let (who, value) = (format_client(intruder.read), intruder.value.to_edn());
                let title = format!("{who} read {value}, {why}");
                let ops =
                    add.into_iter().chain([intruder.read]).map(OpRef::from_operation).collect();
                Anomaly::new(class, title, ops)
            });
        }
        all.into_vec()
    }

    /// Returns whether an element is lost on all nodes. It is not if a final read contains it, even
    /// one that ran before the final reads that lack it.
    fn is_lost_on_all_nodes(&self, id: usize) -> bool {
        let last = self.passes.last_present[id];
        let is_somewhere =
            last.is_some_and(Operation::is_final) && self.final_reads_missing(id).next().is_some();
        classify_by_reads(&self.elements.list[id], id, self.passes) == ElementStatus::Lost
            && !is_somewhere
    }

    fn lost_element_anomaly(&self, id: usize) -> Anomaly {
        let element = &self.elements.list[id];
        let last = self.passes.last_absent[id];
        let value = self.element_value(id).to_edn();
        let known = element.known.map(|known| {
            let did = if known.f() == element.add.f() { "added" } else { "read" };
            format!("{} {did} {value}", format_client(known))
        });
        // A client may have read the element after it became known.
        let present = self.passes.last_present[id]
            .filter(|read| element.known.is_none_or(|known| known.start < read.start));
        let title = match (known, present) {
            (Some(known), Some(read)) => {
                format!(
                    "{known}, and {} read it, but no later read contains it",
                    format_client(read)
                )
            }
            (Some(known), None) => format!("{known}, but no later read contains it"),
            (None, Some(read)) => {
                format!("{} read {value}, but no later read contains it", format_client(read))
            }
            (None, None) => format!("no read contains {value}"),
        };
        let ops = [Some(element.add), element.known, present, last].into_iter().flatten();
        let mut ops: Vec<OpRef> = ops.map(OpRef::from_operation).collect();
        ops.dedup();
        Anomaly::new(&LOST, title, ops)
    }

    fn not_converged_anomaly(&self, id: usize) -> Anomaly {
        let element = &self.elements.list[id];
        let nodes = Value::set(self.final_reads_missing(id).map(target_node));
        let mut names: Vec<String> = self.final_reads_missing(id).map(target_name).collect();
        sort::by(&mut names[..], |a, b| (a.len(), a).cmp(&(b.len(), b)));
        names.dedup();
        let (reads, lack) = if names.len() > 1 { ("reads", "lack") } else { ("the read", "lacks") };
        let (names, value) = (format_names(&names), self.element_value(id).to_edn());
        let title = format!("at the end of the run, {reads} from {names} {lack} {value}");
        let ops = [element.add]
            .into_iter()
            .chain(self.final_reads_missing(id))
            .take(64)
            .map(OpRef::from_operation);
        let details = Value::record([("element", self.element_value(id)), ("nodes", nodes)]);
        Anomaly::new(&NOT_CONVERGED, title, ops.collect()).with_details(details)
    }
}

/// Formats names as `n1, n2 and n3`, abbreviating long lists.
fn format_names(names: &[String]) -> String {
    const NAMES_MAX: usize = 5;
    match names {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] if names.len() <= NAMES_MAX => {
            format!("{} and {last}", first.join(", "))
        }
        _ => {
            let (first, others) = names.split_at(NAMES_MAX - 1);
            format!("{} and {} others", first.join(", "), others.len())
        }
    }
}

/// Returns the name of a read's target node, or of its client if there is none.
fn target_name(read: &Operation<'_>) -> String {
    target_node(read).as_text().map_or_else(|| format_client(read), str::to_owned)
}

/// Classifies an element by its last reads. It also counts as lost if a final read that must
/// contain it does not.
fn classify_element(id: usize, elements: &Elements<'_>, passes: &PassResults<'_>) -> ElementStatus {
    if passes.missing.contains_key(&id) {
        ElementStatus::Lost
    } else {
        classify_by_reads(&elements.list[id], id, passes)
    }
}

fn classify_by_reads(element: &Element<'_>, id: usize, passes: &PassResults<'_>) -> ElementStatus {
    let place = |read: Option<&Operation<'_>>| read.map(|read| read.start);
    let (present, absent) = (place(passes.last_present[id]), place(passes.last_absent[id]));
    // `None` sorts before every position.
    if present.is_some() && absent < present {
        ElementStatus::Stable
    } else if element.known_position().is_some()
        && present < absent
        && element.known_position() < absent
    {
        ElementStatus::Lost
    } else {
        ElementStatus::NeverRead
    }
}

/// Returns an event without its value, which for a read may be thousands of irrelevant elements.
fn without_value(event: &Value) -> Value {
    match event {
        Value::Map(pairs) => {
            Value::map(pairs.iter().filter(|(k, _)| k.as_text() != Some("value")).cloned())
        }
        other => other.clone(),
    }
}
