//! Compares squall with adya 0.1 on list and register histories from adya's own simulator, at five
//! isolation levels.

use std::collections::{BTreeMap, BTreeSet};

use adya::r#gen::{GenOpts, Kind};
use adya::sim::{Isolation, SimOpts};
use adya::{Opts, Valid, Workload};
use squall_check::consistency::Model;
use squall_check::isolation::{self, Registers};
use squall_check::{Anomaly, Outcome, Verdict};
use squall_history::{Event, History, Value, jsonl};

use crate::tally::Tally;

const LEVELS: [Isolation; 5] = [
    Isolation::Serializable,
    Isolation::SnapshotIsolation,
    Isolation::ReadCommitted,
    Isolation::ReadUncommitted,
    Isolation::LostUpdate,
];

/// The consistency models that every history is checked against.
const MODELS: [&str; 6] = [
    "strict-serializable",
    "serializable",
    "snapshot-isolation",
    "repeatable-read",
    "read-committed",
    "read-uncommitted",
];

pub(crate) fn run(histories: u64) -> Tally {
    let mut tally = Tally::default();
    for number in 0..histories {
        let kind = if number % 2 == 0 { Kind::ListAppend } else { Kind::RwRegister };
        let level = LEVELS[usize::try_from(number / 2 % 5).unwrap_or(0)];
        let options = SimOpts {
            isolation: level,
            txns: 20 + usize::try_from(number % 60).unwrap_or(0),
            seed: number,
            r#gen: GenOpts { kind, key_count: 4, ..GenOpts::default() },
            ..SimOpts::default()
        };
        let text = adya::sim::run(&options);
        let Ok(adya_history) = adya::History::from_json(&text) else { continue };
        let Ok(parsed) = jsonl::read(text.as_bytes()) else {
            tally.record_disagreement(
                "a history that squall cannot read".into(),
                number.to_string(),
                None,
            );
            continue;
        };
        tally.histories += 1;
        for model in MODELS {
            let example = format!("{level:?}, {kind:?}, seed {number}, checked against {model}");
            compare(&mut tally, (&adya_history, &parsed.history), kind, model, example);
        }
    }
    tally
}

fn compare(
    tally: &mut Tally,
    (adya_history, history): (&adya::History, &History),
    kind: Kind,
    model: &str,
    example: String,
) {
    let workload = match kind {
        Kind::ListAppend => Workload::ListAppend,
        Kind::RwRegister => Workload::RwRegister,
    };
    // Give both checkers the same ordering assumptions: strict serializability implies linearizable
    // keys.
    let options = Opts {
        models: vec![model.to_owned()],
        wfr_keys: true,
        linearizable_keys: model == "strict-serializable",
        ..Opts::default()
    };
    let report = adya::check(adya_history, workload, &options);
    let outcome = check_with_squall(history, kind, model);
    let verdicts = (report.valid, outcome.verdict);
    let verdicts_agree = matches!(
        verdicts,
        (Valid::True, Verdict::Held | Verdict::NotExercised)
            | (Valid::False, Verdict::Broken)
            | (Valid::Unknown, Verdict::Unknown)
    );
    if verdicts_agree {
        return tally.record_agreement(outcome.verdict == Verdict::Broken);
    }
    let classes: Vec<&str> = outcome.anomalies.iter().map(|anomaly| anomaly.class.name).collect();
    let mut classes: Vec<&str> = classes;
    classes.dedup();
    let description = format!(
        "{kind:?} for {model}: squall {} {classes:?}, adya {:?} {:?}",
        outcome.verdict.as_str(),
        report.valid,
        report.anomaly_types,
    );
    // If the reads of a key contradict each other, that key has no version order.
    let strict_outcome = check_with_squall(history, kind, "strict-serializable");
    let has_no_order =
        strict_outcome.anomalies.iter().any(|anomaly| anomaly.class.name == "incompatible-order");
    let is_g0 = report.anomaly_types.iter().all(|name| name == "G0");
    let is_g0 = is_g0 && model == "read-uncommitted";
    let torn = torn_reads(history);
    let is_torn = |anomaly: &Anomaly| anomaly.ops.iter().any(|op| torn.contains(&op.index));
    let is_indeterminate =
        |anomaly: &Anomaly| anomaly.ops.iter().any(|op| op.outcome == squall_history::Kind::Info);
    let is_not_linearizable = |anomaly: &Anomaly| anomaly.class.name == "not-linearizable";
    let reason = if has_no_order && is_g0 {
        Some(INCOMPATIBLE_ORDER)
    } else if report.valid == Valid::True && outcome.anomalies.iter().all(is_torn) {
        Some(FIRST_READ_ONLY)
    } else if report.valid == Valid::True && outcome.anomalies.iter().all(is_indeterminate) {
        Some(INDETERMINATE_WRITE_READ)
    } else if report.valid == Valid::True && outcome.anomalies.iter().all(is_not_linearizable) {
        Some(EXHAUSTIVE_SEARCH)
    } else {
        None
    };
    tally.record_disagreement(description, example, reason);
}

/// Returns the completion indices of transactions that read two different values from one register,
/// neither of which they wrote.
fn torn_reads(history: &History) -> BTreeSet<u64> {
    let is_torn = |event: &&Event| {
        let steps = event.value.as_list().unwrap_or_default().iter().filter_map(Value::as_list);
        let mut seen: BTreeMap<&Value, &Value> = BTreeMap::new();
        let mut written = BTreeSet::new();
        steps.filter(|step| step.len() == 3).any(|step| {
            let (key, value) = (&step[1], &step[2]);
            if step[0].as_text() != Some("r") {
                written.insert((key, value));
                return false;
            }
            !written.contains(&(key, value)) && *seen.entry(key).or_insert(value) != value
        })
    };
    let committed = history.events.iter().filter(|event| event.kind == squall_history::Kind::Ok);
    committed.filter(is_torn).map(|event| event.index).collect()
}

/// Explains why squall finds a cycle where adya finds none.
const FIRST_READ_ONLY: &str = "adya infers dependencies only from a transaction's first read of a \
     register; squall also uses later reads of other transactions' writes, and a transaction \
     that reads two versions both misses and observes the same write";

/// Explains why adya misses a cycle that involves a transaction with an unknown outcome.
const INDETERMINATE_WRITE_READ: &str = "\
     adya orders a version only if the transaction that wrote it is \
     known to have committed; squall also does so if the version was read, which proves that the \
     write took effect";

/// Explains why squall finds no valid order for a history that adya accepts as strictly
/// serializable.
const EXHAUSTIVE_SEARCH: &str = "\
     adya looks for cycles among the dependencies that reads reveal; when \
     these leave some writes unordered, squall tries every order of a small history, and none is \
     valid here";

/// Explains why adya finds a write cycle where squall finds none or returns `unknown`.
const INCOMPATIBLE_ORDER: &str = "\
     adya takes the longest read of a key as its version order even if \
     another read contradicts it (incompatible-order in squall's report); such an uncertain \
     order can neither prove nor rule out a write cycle";

fn check_with_squall(history: &History, kind: Kind, model: &str) -> Outcome {
    let model = Model::from_name(model).expect("both checkers support the model");
    let options = isolation::Options::models([model]);
    match kind {
        Kind::ListAppend => isolation::list_append(history, &options),
        Kind::RwRegister => isolation::rw_register(history, &options, &Registers::standard()),
    }
}
