//! The checker of `files`.
//!
//! | class | rule |
//! |---|---|
//! | `corrupt-file` | a read returned content that nobody wrote |
//! | `lost-file` | while no fault was active, a read failed with error 14, or a final read failed |
//! | those of a register | reads, listings and writes of a key are not linearizable |
//! | `orphan-data` | in the end, the nodes store more than four times the size of the files |

use squall_check::checkers::CheckSettings;
use squall_check::linear::NilRead;
use squall_check::{Anomaly, Class, OpRef, Outcome, in_force};
use squall_collections::SortedMap;
use squall_history::{Kind, Operation, Value};
use squall_workload::CheckerInput;

const STORAGE_PERCENT_MAX: u64 = 400;
/// Below this size, the overhead of checksums and padding may dominate.
const SLACK_BYTES: u64 = 1_000;

static CORRUPT_FILE: Class = Class::new(
    "corrupt-file",
    5,
    "A read returned content that no client wrote.",
    "Verify a checksum before you use a piece of a file.",
);
static LOST_FILE: Class = Class::new(
    "lost-file",
    5,
    "An acknowledged file can no longer be read.",
    "Store every piece redundantly before you acknowledge it, and repair damage in time.",
);
static ORPHAN_DATA: Class = Class::new(
    "orphan-data",
    2,
    "The nodes store far more data than the files need.",
    "Remove the pieces of files that were replaced, deleted or never completed.",
);

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let operations = seen.history.operations();
    let reads = || operations.list.iter().filter(|op| op.f() == "read");
    let (percent, orphans) = check_storage_overhead(&operations.list);
    let mut outcome = match reads().find_map(|op| check_readable(seen, op)) {
        Some(anomaly) => Outcome::from_anomaly(Some(anomaly), 1),
        None => check_as_registers(seen),
    };
    if orphans.is_some() && outcome.anomalies.is_empty() {
        outcome = Outcome::from_anomaly(orphans, 1);
    }
    match percent {
        Some(percent) => outcome.with_metric("storage-percent", percent),
        None => outcome,
    }
}

fn check_as_registers(seen: &CheckerInput<'_>) -> Outcome {
    let mut history = seen.history.clone();
    history.events.retain(|event| !["damage", "usage"].contains(&&*event.f));
    for event in &mut history.events {
        match &*event.f {
            "list" => event.f = "read".into(),
            "delete" => event.f = "write".into(),
            _ => {}
        }
    }
    let reading = CheckSettings {
        nil_read: NilRead::Initial,
        is_keyed: Some(true),
        ..CheckSettings::standard()
    };
    CheckerInput { history: &history, ..*seen }.run_checker("register", &reading)
}

fn key_and_tag(op: &Operation<'_>) -> Option<(i64, Option<i64>)> {
    let (key, tag) = op.value().as_pair()?;
    Some((key.as_int()?, tag.as_int()))
}

fn check_readable(seen: &CheckerInput<'_>, op: &Operation<'_>) -> Option<Anomaly> {
    let (key, tag) = key_and_tag(op)?;
    let error = op.error().and_then(Value::as_list).and_then(|parts| parts.first()?.as_text());
    let is_calm = !in_force(seen.faults, op.invocation.time, op.completion?.time);
    let (class, title) = match op.outcome() {
        Kind::Ok if tag == Some(0) => {
            (&CORRUPT_FILE, format!("a read of file {key} returned corrupt data"))
        }
        Kind::Fail if is_calm && (op.is_final() || error == Some("abort")) => {
            (&LOST_FILE, format!("file {key} cannot be read, although all nodes are up"))
        }
        _ => return None,
    };
    Some(Anomaly::new(class, title, vec![OpRef::from_operation(op)]))
}

/// Returns the stored bytes as a percentage of the files' sizes, and an anomaly if they are too
/// many.
fn check_storage_overhead(all: &[Operation<'_>]) -> (Option<u64>, Option<Anomaly>) {
    let last =
        |f| all.iter().filter(move |op| op.f() == f && op.is_final() && op.outcome() == Kind::Ok);
    let tags: SortedMap<_, _> = last("read").filter_map(key_and_tag).collect();
    let sizes =
        tags.values().flatten().map(|tag| super::client::file_contents(tag.cast_unsigned()).len());
    let live = sizes.sum::<usize>() as u64;
    let usage = |op: &Operation<'_>| op.value().as_int().map_or(u64::MAX, i64::cast_unsigned);
    let Some(fullest) = last("usage").max_by_key(|op| usage(op)) else { return (None, None) };
    let stored = last("usage").map(usage).fold(0, u64::saturating_add);
    let anomaly = (stored > live * STORAGE_PERCENT_MAX / 100 + SLACK_BYTES).then(|| {
        let title = format!("the nodes store {stored} bytes for files that have {live}");
        Anomaly::new(&ORPHAN_DATA, title, vec![OpRef::from_operation(fullest)])
    });
    (stored.saturating_mul(100).checked_div(live), anomaly)
}
