//! The checker of `logs`.
//!
//! Lines become searchable after an unspecified delay, so only the final `read` must return all
//! acknowledged ones. Any other search must return those that an earlier search has shown.

use serde::Deserialize;
use squall_check::{Anomaly, Class, OpRef, Outcome};
use squall_collections::{SortedMap, sort};
use squall_history::{Kind, Operation};
use squall_workload::{CheckerInput, from_history_value, truncate_for_display};

use super::line::{Filter, Line, Row, RowContents};

static LOST_LINE: Class = Class::new(
    "lost-line",
    5,
    "A line is in the host's log file, but the aggregator does not have it.",
    "Finish rotated files, and advance an agent's position only once its lines are durable.",
);
static DUPLICATE_LINE: Class = Class::new(
    "duplicate-line",
    4,
    "The aggregator has a line more often than it was written.",
    "Identify each line by its position, so that a repeated batch has no effect.",
);
static OUT_OF_ORDER: Class = Class::new(
    "out-of-order",
    3,
    "A search returned a host's lines in a different order than its log files have.",
    "Ship rotated files oldest first, one batch at a time, and do not sort by timestamp.",
);
static CORRUPT_LINE: Class = Class::new(
    "corrupt-line",
    4,
    "A search returned a line that its host never wrote.",
    "Ship a line only once its newline has been written, and keep its timestamp and host.",
);
static WRONG_MATCH: Class = Class::new(
    "wrong-match",
    3,
    "A search returned a line that does not match its filter.",
    "Apply the host, the text and both ends of the time range to every line.",
);
static VANISHED_LINE: Class = Class::new(
    "vanished-line",
    4,
    "A search omitted a matching line that an earlier search had returned.",
    "Make lines durable before they become visible, and search every segment that may match.",
);

type Op<'h> = &'h Operation<'h>;

#[derive(Deserialize)]
struct Search {
    filter: Filter,
    lines: Vec<Row>,
}

struct Checker<'h> {
    /// The writes that may have taken effect, by ID.
    writes: SortedMap<u64, Op<'h>>,
    /// For each line, the first search to return it.
    first_seen: SortedMap<u64, Op<'h>>,
}

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let operations = seen.history.operations();
    let all = || operations.list.iter();
    let number = |op: Op<'_>, key| Some(op.value().get(key)?.as_int()?.cast_unsigned());
    let id = |op: Op<'_>| Some(op.invocation.value.get("id")?.as_int()?.cast_unsigned());
    let writes = all().filter(|op| op.outcome() != Kind::Fail).filter_map(|op| Some((id(op)?, op)));
    let mut checker = Checker { writes: writes.collect(), first_seen: SortedMap::new() };
    let mut succeeded: Vec<_> = all().filter(|op| op.outcome() == Kind::Ok).collect();
    sort::by_key(&mut succeeded, |op| op.end);
    let anomaly =
        succeeded.iter().filter(|op| id(op).is_none()).find_map(|op| checker.check_search(op));
    let growth = succeeded.iter().filter_map(|op| number(op, "growth_mb")).max().unwrap_or(0);
    Outcome::from_anomaly(anomaly, checker.writes.len()).with_metric("memory-growth-mb", growth)
}

fn node_name<'h>(op: Op<'h>) -> &'h str {
    op.invocation.node.as_deref().unwrap_or_default()
}

fn build_anomaly(class: &'static Class, title: String, ops: &[Op<'_>]) -> Option<Anomaly> {
    Some(Anomaly::new(class, title, ops.iter().map(|op| OpRef::from_operation(op)).collect()))
}

impl<'h> Checker<'h> {
    fn check_search(&mut self, op: Op<'h>) -> Option<Anomaly> {
        let Search { filter, lines } = from_history_value(op.value())?;
        let mut counts: SortedMap<u64, usize> = SortedMap::new();
        // For each host, the returned line whose write began last.
        let mut newest: SortedMap<&str, (u64, Op<'h>)> = SortedMap::new();
        for (reported, found) in &lines {
            let (id, write) = match self.find_write(reported, found) {
                Ok(known) => known,
                Err(title) => return build_anomaly(&CORRUPT_LINE, title, &[op]),
            };
            let (count, copies) = (counts.entry(id).or_default(), Line(id).copies());
            *count += 1;
            let (later, other) = *newest.entry(node_name(write)).or_insert((id, write));
            let line = || format!("line {id} of {reported}");
            if !filter.matches(Line(id), node_name(write) == node_name(op)) {
                let title = format!("{} does not match the search that returned it", line());
                return build_anomaly(&WRONG_MATCH, title, &[op]);
            } else if *count > copies {
                let title =
                    format!("{} was returned {count} times, but the log has {copies}", line());
                return build_anomaly(&DUPLICATE_LINE, title, &[write, op]);
            } else if write.outcome() == Kind::Ok && write.end < Some(other.start) {
                let title =
                    format!("{} was written before line {later}, but returned after it", line());
                return build_anomaly(&OUT_OF_ORDER, title, &[write, other, op]);
            } else if write.start > other.start {
                newest.insert(node_name(write), (id, write));
            }
        }
        let omission = self.find_missing_line(op, &filter, &counts);
        counts.into_keys().for_each(|id| _ = self.first_seen.entry(id).or_insert(op));
        omission
    }

    /// Returns the ID and the write of a returned line, or a sentence on why it has none.
    fn find_write(&self, reported: &str, found: &RowContents) -> Result<(u64, Op<'h>), String> {
        let name = truncate_for_display(reported);
        match found {
            RowContents::Corrupt(text) => Err(format!("host {name} never wrote the line {text:?}")),
            RowContents::Intact(id) => {
                let write = self.writes.get(id).filter(|write| node_name(write) == reported);
                write
                    .map(|it| (*id, *it))
                    .ok_or_else(|| format!("host {name} never wrote line {id}"))
            }
        }
    }

    /// Looks for a line that a search had to return, given how often it returned each.
    fn find_missing_line(
        &self,
        op: Op<'h>,
        filter: &Filter,
        counts: &SortedMap<u64, usize>,
    ) -> Option<Anomaly> {
        let matching = || {
            self.writes
                .iter()
                .filter(|(id, it)| filter.matches(Line(**id), node_name(it) == node_name(op)))
        };
        let count = |id| counts.get(id).copied().unwrap_or(0);
        // Only the final read has no time range.
        if filter.between_ms.is_none() {
            let acknowledged = || matching().filter(|(_, write)| write.outcome() == Kind::Ok);
            let mut lost = acknowledged().filter(|(id, _)| count(*id) < Line(**id).copies());
            if let Some((id, write)) = lost.next() {
                let which = if count(id) > 0 { "the second copy of line" } else { "line" };
                let (lost, total) = (1 + lost.count(), acknowledged().count());
                let title = format!(
                    "the aggregator lacks {lost} of the {total} lines of {}, starting with {which} \
                     {id}",
                    node_name(op)
                );
                return build_anomaly(&LOST_LINE, title, &[write, op]);
            }
        }
        matching().filter(|(id, _)| count(*id) == 0).find_map(|(id, write)| {
            let earlier = self.first_seen.get(id).filter(|it| it.end < Some(op.start))?;
            let title = format!(
                "a search returned line {id} of {}, but a later one did not",
                node_name(write)
            );
            build_anomaly(&VANISHED_LINE, title, &[earlier, op])
        })
    }
}
