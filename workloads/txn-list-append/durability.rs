//! Checks that real servers keep committed writes, which no isolation level promises by itself: a
//! serializable database could order every final read before all writes.
//!
//! A final read must contain every committed append to its key. It must return the latest write to
//! a register unless another write could have replaced that one. Replicas may order writes from
//! different nodes in any way, so a value cannot have replaced a write only if its own transaction
//! completed on the same node before that write began.

use squall_check::{Anomaly, Class, OpRef, Outcome, Verdict};
use squall_collections::{SortedMap, SortedSet};
use squall_history::{History, Kind, Operation, Value};

pub(crate) static LOST_COMMIT: Class = Class::new(
    "lost-commit",
    5,
    "A committed write that nothing could have overwritten is missing after recovery.",
    "check whether a commit is acknowledged before it is synced or replicated",
);

/// A value that a transaction wrote to a key.
struct Write<'h> {
    value: &'h Value,
    is_append: bool,
    transaction: &'h Operation<'h>,
}

/// Returns the steps of a transaction, each as its function, key and value.
fn steps<'h>(op: &Operation<'h>) -> impl Iterator<Item = (&'h str, &'h Value, &'h Value)> {
    op.value().as_list().unwrap_or_default().iter().filter_map(|step| match step.as_list()? {
        [f, key, value] => Some((f.as_text()?, key, value)),
        _ => None,
    })
}

/// Adds an anomaly to `outcome` if a committed write is missing from a final read.
pub(super) fn check_durability(history: &History, outcome: &mut Outcome) {
    let operations = history.operations();
    let mut writes: SortedMap<&Value, Vec<Write<'_>>> = SortedMap::new();
    for transaction in &operations.list {
        for (f, key, value) in steps(transaction).filter(|(f, ..)| *f != "r") {
            writes.entry(key).or_default().push(Write {
                value,
                is_append: f == "append",
                transaction,
            });
        }
    }
    let (mut first, mut lost) = (None, SortedSet::new());
    for read in operations.list.iter().filter(|op| op.is_final() && op.outcome() == Kind::Ok) {
        for (_, key, found) in steps(read) {
            for write in lost_writes(writes.get(key).map_or(&[], Vec::as_slice), found) {
                lost.insert((key, write.value));
                first.get_or_insert_with(|| lost_write_anomaly(write, key, read, found));
            }
        }
    }
    if let Some(mut anomaly) = first {
        anomaly.count = lost.len() as u64;
        report_anomaly(anomaly, outcome);
    }
}

/// Makes an anomaly the first of a broken outcome.
pub(crate) fn report_anomaly(anomaly: Anomaly, outcome: &mut Outcome) {
    let entries = outcome.result.as_pairs().unwrap_or_default().into_iter();
    let entries = entries.map(|(key, value)| match key.as_text() {
        Some("valid?") => (key.clone(), Verdict::Broken.valid()),
        _ => (key.clone(), value.clone()),
    });
    outcome.result = Value::map(entries);
    (outcome.verdict, outcome.reason) = (Verdict::Broken, None);
    outcome.anomalies.insert(0, anomaly);
}

/// Returns the committed writes that a final read of their key proves to be lost.
fn lost_writes<'w, 'h>(writes: &'w [Write<'h>], found: &Value) -> Vec<&'w Write<'h>> {
    let elements: SortedSet<_> = found.as_list().unwrap_or_default().iter().collect();
    let source = writes.iter().find(|write| write.value == found).map(|write| write.transaction);
    let precedes = |earlier: &Operation<'_>, later: &Operation<'_>| {
        earlier.outcome() == Kind::Ok
            && earlier.last_event().index < later.invocation.index
            && earlier.invocation.node == later.invocation.node
    };
    let is_missing = |write: &&Write<'_>| match write.is_append {
        true => !elements.contains(write.value),
        false => found.is_nil() || source.is_some_and(|source| precedes(source, write.transaction)),
    };
    writes
        .iter()
        .filter(|write| write.transaction.outcome() == Kind::Ok)
        .filter(is_missing)
        .collect()
}

fn lost_write_anomaly(
    write: &Write<'_>,
    key: &Value,
    read: &Operation<'_>,
    found: &Value,
) -> Anomaly {
    let (value, key) = (write.value.to_json(), key.to_json());
    let verb = if write.is_append { "appended" } else { "wrote" };
    let found = if found.is_nil() { "nothing".to_owned() } else { found.to_json() };
    let title = format!(
        "a committed transaction {verb} {value} to key {key}, but after recovery the key held \
         {found}"
    );
    Anomaly::new(
        &LOST_COMMIT,
        title,
        vec![OpRef::from_operation(write.transaction), OpRef::from_operation(read)],
    )
}

#[cfg(test)]
mod tests {
    use squall_history::{Event, Process};

    use super::*;

    /// Checks sequential transactions, each with its node and outcome. The last is a final read.
    fn is_broken(transactions: &[(&'static str, Kind, &str)]) -> bool {
        let mut history = History::default();
        for (process, (node, outcome, steps)) in (1..).zip(transactions) {
            for kind in [Kind::Invoke, *outcome] {
                let value = Value::from_json(steps).unwrap();
                let mut event = Event::new(kind, Process::Client(process), "txn", value);
                event.node = Some((*node).into());
                event.is_final = usize::try_from(process) == Ok(transactions.len());
                history.push(event);
            }
        }
        let mut outcome = Outcome::from_anomaly(None, 1);
        check_durability(&history, &mut outcome);
        outcome.verdict == Verdict::Broken
    }

    #[test]
    fn only_a_write_that_nothing_could_have_replaced_is_lost() {
        let (one, two) = (r#"[["w",0,1]]"#, r#"[["w",0,2]]"#);
        let read = |value| ("n1", Kind::Ok, value);
        let (stale, nothing) = (read(r#"[["r",0,1]]"#), read(r#"[["r",0,null]]"#));
        assert!(is_broken(&[("n1", Kind::Ok, one), ("n1", Kind::Ok, two), stale]));
        assert!(is_broken(&[("n2", Kind::Ok, one), nothing]));
        assert!(!is_broken(&[("n1", Kind::Ok, one), ("n2", Kind::Ok, two), stale]));
        assert!(!is_broken(&[("n1", Kind::Info, one), ("n1", Kind::Ok, two), stale]));
        assert!(!is_broken(&[("n1", Kind::Ok, one), ("n1", Kind::Info, two), stale]));
        assert!(!is_broken(&[("n1", Kind::Ok, r#"[["w",0,2],["w",0,1]]"#), stale]));
    }

    #[test]
    fn every_committed_append_must_be_read_back() {
        let appends =
            [("n1", Kind::Ok, r#"[["append",0,1]]"#), ("n2", Kind::Ok, r#"[["append",0,2]]"#)];
        let with = |steps| is_broken(&[appends[0], appends[1], ("n1", Kind::Ok, steps)]);
        assert!(
            with(r#"[["r",0,[2]]]"#) && with(r#"[["r",0,null]]"#) && !with(r#"[["r",0,[2,1]]]"#)
        );
    }
}
