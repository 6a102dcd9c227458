//! Elle-style reports. `elle/CLASS.txt` explains each dependency cycle in Elle's format, and
//! `elle/CLASS/N.svg` draws it. `elle/incompatible-order/KEY.svg` shows reads of a list that
//! contradict each other.

use squall_check::Anomaly;
use squall_collections::SortedMap;
use squall_history::Value;
use squall_view::{Conflict, LogDiagram, LogLine};

use crate::saved::conflicts::conflict_diagram;
use crate::saved::kafka_plots::key_file_name;
use crate::verdict::check::CheckedRun;

const INCOMPATIBLE_ORDER: &str = "incompatible-order";

/// The cycles that were found, each with its transactions.
fn cycles(checked: &CheckedRun) -> impl Iterator<Item = (&Anomaly, &[Value])> {
    let anomalies = checked.promises.iter().flat_map(|(_, outcome)| &outcome.anomalies);
    // Only cycle anomalies have a `cycle` detail.
    anomalies.filter_map(|it| Some((it, it.details.get("cycle").and_then(Value::as_list)?)))
}

/// Returns a diagram of each cycle, numbered from 0 within its class.
pub(crate) fn cycle_diagrams(checked: &CheckedRun) -> Vec<(String, Conflict)> {
    let mut counts: SortedMap<&str, usize> = SortedMap::new();
    let picture = |(anomaly, _): (&Anomaly, _)| {
        let (class, n) = (anomaly.class.name, counts.entry(anomaly.class.name).or_default());
        *n += 1;
        (format!("elle/{class}/{}.svg", *n - 1), conflict_diagram(anomaly, &checked.history))
    };
    cycles(checked).map(picture).collect()
}

/// Returns a diagram for each key whose reads have incompatible orders. Each read is a row, and
/// elements that differ from the first read are highlighted.
pub(crate) fn incompatible_order_diagrams(checked: &CheckedRun) -> SortedMap<String, LogDiagram> {
    let mut orders: SortedMap<String, LogDiagram> = SortedMap::new();
    let anomalies = checked.promises.iter().flat_map(|(_, outcome)| &outcome.anomalies);
    for anomaly in anomalies.filter(|anomaly| anomaly.class.name == INCOMPATIBLE_ORDER) {
        let lists = anomaly.details.get("values").and_then(Value::as_list).unwrap_or_default();
        // Some anomalies concern two elements rather than two reads.
        let lists: Option<Vec<&[Value]>> = lists.iter().map(Value::as_list).collect();
        let (Some(lists), Some(key)) = (lists, anomaly.details.get("key")) else { continue };
        let Some(name) = key_file_name(key) else { continue };
        let log = orders.entry(format!("elle/{INCOMPATIBLE_ORDER}/{name}.svg")).or_default();
        log.title = format!("key {}: elements read, by position", key.to_edn());
        let longest = lists.iter().map(|list| list.len() as u64).max().unwrap_or(0);
        log.offsets = (1..=longest.max(log.offsets.len() as u64)).collect();
        for (op, list) in anomaly.ops.iter().zip(&lists) {
            let name = format!("{} process {}", op.invoke, op.process.to_edn());
            let differs = |place: usize| lists[0].get(place) != list.get(place);
            let seen = list.iter().enumerate();
            let seen = seen.map(|(place, value)| (place, value.to_edn(), differs(place)));
            if log.lines.iter().all(|line| line.name != name) {
                log.lines.push(LogLine { name, seen: seen.collect() });
            }
        }
    }
    orders
}

/// Returns a text file for each class of cycle that was found.
pub(crate) fn cycle_reports(checked: &CheckedRun) -> SortedMap<String, String> {
    let mut texts = SortedMap::new();
    for (anomaly, cycle) in cycles(checked) {
        let text: &mut String =
            texts.entry(format!("elle/{}.txt", anomaly.class.name)).or_default();
        if !text.is_empty() {
            text.push_str("\n\n");
        }
        text.push_str(&explain_cycle(anomaly, cycle));
    }
    texts
}

fn explain_cycle(anomaly: &Anomaly, cycle: &[Value]) -> String {
    let mut text = "Let:\n".to_owned();
    // The first transaction is repeated at the end of the cycle.
    for (at, event) in cycle.iter().take(cycle.len().saturating_sub(1)).enumerate() {
        text.push_str(&format!("  T{} = {}\n", at + 1, event.to_edn()));
    }
    text.push_str("\nThen:\n");
    for (at, edge) in anomaly.edges.iter().enumerate() {
        let (from, to, why) = (edge.from + 1, edge.to + 1, &edge.why);
        let is_last = at + 1 == anomaly.edges.len();
        text.push_str(&if is_last {
            format!("  - However, T{from} < T{to}, because {why}: a contradiction!\n")
        } else {
            format!("  - T{from} < T{to}, because {why}.\n")
        });
    }
    text
}
