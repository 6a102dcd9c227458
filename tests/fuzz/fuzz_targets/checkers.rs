//! Feeds arbitrary histories to every checker, which must quickly return a result that can be
//! serialized.
#![no_main]

use arbitrary::{Result, Unstructured};
use libfuzzer_sys::fuzz_target;
use squall_check::Verdict;
use squall_check::checkers::{CHECKERS, CheckSettings};
use squall_check::consistency::Model;
use squall_check::isolation::Registers;
use squall_check::linear::{FailedCas, NilRead};
use squall_history::{Event, History, Kind, Process, Value};

/// The maximum number of events in a history.
const EVENTS_MAX: usize = 200;
/// The step budget of a search. A checker that is slow despite this limit has a bug.
const STEPS_MAX: u64 = 2_000;
const CLIENTS: usize = 4;
/// The maximum nesting depth of lists.
const DEPTH_MAX: u32 = 2;

/// The operation names. Each history uses only a few, so that its operations interact.
const FUNCTIONS: &[&str] = &[
    "read",
    "write",
    "cas",
    "get",
    "put",
    "append",
    "txn",
    "send",
    "poll",
    "assign",
    "subscribe",
    "crash",
    "commit_offsets",
    "list_committed_offsets",
    "enqueue",
    "dequeue",
    "peek",
    "acquire",
    "release",
    "try-acquire",
    "add",
    "broadcast",
    "transfer",
    "generate",
    "echo",
    "strange",
];
/// The micro-operations that a transaction can contain.
const MICRO_OPERATIONS: &[&str] = &["r", "w", "append", "send", "poll"];
/// Consistency models from weakest to strongest. The empty string selects the default.
const MODELS: &[&str] = &["", "read-committed", "snapshot-isolation", "serializable"];

fuzz_target!(|bytes: &[u8]| {
    let mut source = Unstructured::new(bytes);
    // The input is never too short, because missing bytes are read as zeros.
    let Ok(settings) = settings(&mut source) else { return };
    let Ok(checker) = source.choose(CHECKERS) else { return };
    let Ok(history) = history(&mut source) else { return };

    let mut outcome = (checker.check)(&history, &settings);
    checker.find_cores(&history, &settings, &mut outcome);
    assert_eq!(outcome.result.get("valid?"), Some(&outcome.verdict.valid()), "{outcome:?}");
    let is_inconclusive = matches!(outcome.verdict, Verdict::Unknown | Verdict::NotExercised);
    assert_eq!(is_inconclusive, outcome.reason.is_some(), "{outcome:?}");
    let report = outcome.to_value(checker.name);
    assert!(Value::from_json(report.to_json()).is_ok(), "{report:?}");
    assert!(Value::from_edn(report.to_edn_pretty()).is_ok(), "{report:?}");
});

fn settings(source: &mut Unstructured<'_>) -> Result<CheckSettings> {
    let model = Model::from_name(source.choose(MODELS)?);
    let registers = Registers {
        sequential_keys: source.arbitrary()?,
        linearizable_keys: source.arbitrary()?,
        ..Registers::standard()
    };
    Ok(CheckSettings {
        models: model.into_iter().collect(),
        registers,
        nil_read: *source.choose(&[NilRead::Any, NilRead::Initial])?,
        failed_cas: *source.choose(&[FailedCas::Drop, FailedCas::Observe])?,
        is_keyed: *source.choose(&[None, Some(false), Some(true)])?,
        has_real_time: source.ratio(7, 8)?,
        steps_max: STEPS_MAX,
        ..CheckSettings::standard()
    })
}

/// Generates a history of sequential clients whose operations mostly succeed.
fn history(source: &mut Unstructured<'_>) -> Result<History> {
    let functions = [(); 3].map(|()| source.choose(FUNCTIONS));
    let mut pending = [const { None }; CLIENTS];
    let mut history = History::default();
    while !source.is_empty() && history.events.len() < EVENTS_MAX {
        let client = source.choose_index(CLIENTS)?;
        let mut event = match pending[client].take() {
            Some(invocation) => completion(source, invocation)?,
            None => {
                let process =
                    Process::Client(i64::try_from(client).expect("the client count is small"));
                let f = (*source.choose(&functions)?)?;
                let invocation = Event::new(Kind::Invoke, process, *f, value(source, 0)?);
                pending[client].insert(invocation).clone()
            }
        };
        event.time = history.events.len() as u64;
        history.push(event);
    }
    Ok(history)
}

/// Generates an operation's completion, with either the invocation's value or a different one.
fn completion(source: &mut Unstructured<'_>, invocation: Event) -> Result<Event> {
    let kind = match source.int_in_range(0..=9)? {
        0 => Kind::Fail,
        1 => Kind::Info,
        // Simulate a client that does not wait for its response.
        2 => Kind::Invoke,
        _ => Kind::Ok,
    };
    let value = if source.arbitrary()? { invocation.value } else { value(source, 0)? };
    let is_final = source.ratio(1, 4)?;
    Ok(Event { kind, value, is_final, ..invocation })
}

/// Generates a value in a shape that some checker accepts. There are few distinct numbers and
/// strings, so that values collide.
fn value(source: &mut Unstructured<'_>, depth: u32) -> Result<Value> {
    let shapes = if depth < DEPTH_MAX { 7 } else { 3 };
    Ok(match source.int_in_range(0..=shapes)? {
        0 => Value::Nil,
        1 | 2 => Value::Int(source.int_in_range(-1..=6)?),
        3 => Value::from(*source.choose(&["", "x", "y"])?),
        4 => Value::list([value(source, depth + 1)?, value(source, depth + 1)?]),
        5 => list(source, |source| value(source, depth + 1))?,
        6 => list(source, |source| {
            let name = Value::from(*source.choose(MICRO_OPERATIONS)?);
            Ok(Value::list([name, value(source, DEPTH_MAX)?, value(source, depth + 1)?]))
        })?,
        _ => {
            let key = *source.choose(&["echo", "x", "1"])?;
            Value::map([(key.into(), value(source, depth + 1)?)])
        }
    })
}

fn list(
    source: &mut Unstructured<'_>,
    mut item: impl FnMut(&mut Unstructured<'_>) -> Result<Value>,
) -> Result<Value> {
    let items_count = source.int_in_range(0..=3)?;
    (0..items_count).map(|_| item(source)).collect()
}
