//! Errors and notes that `squall check` prints when a history is ambiguous or incomplete.

use std::collections::{BTreeMap, BTreeSet};

use squall_check::checkers::{
    self, Ambiguity, CHECKERS, CheckSettings, Checker, InferredSettings, TypeMismatch,
};
use squall_check::{Outcome, Verdict};
use squall_history::{Event, History, Kind, Problem, ProblemCode, Value, shorten, sorted_by_time};

use squall_terminal::out::shell_quote;

/// Maximum number of field names to list in a note.
const LISTED_FIELDS_MAX: usize = 8;
/// Maximum number of distinct values to track per field.
const VALUES_MAX: usize = 100;
/// Maximum length of a field value in a message, in characters.
const FIELD_CHARS_MAX: usize = 40;
/// Maximum length of a transaction in a message, in characters.
const TRANSACTION_CHARS_MAX: usize = 80;
/// Fields that do not affect the meaning of an operation.
pub(super) const IRRELEVANT_FIELDS: &[&str] = &[
    "request",
    "host",
    "server",
    "addr",
    "address",
    "retries",
    "attempt",
    "latency",
    "duration",
    "level",
    "msg",
    "message",
    "thread",
    "pid",
    "input",
    "argument",
    "args",
    "arg",
    "result",
    "output",
    "clock-offsets",
    "link",
    "debug",
];

/// Common synonyms for function names, matched case-insensitively.
const SYNONYMS: &[(&str, &str)] = &[
    ("insert", "add"),
    ("load", "read"),
    ("fetch", "read"),
    ("store", "write"),
    ("save", "write"),
    ("push", "enqueue"),
    ("offer", "enqueue"),
    ("pop", "dequeue"),
    ("take", "dequeue"),
    ("compareandset", "cas"),
];

/// Returns advice for a set of functions that no model supports: either the names to use instead,
/// or the functions that are unknown to every model.
pub(super) fn unknown_functions_advice(functions: &[&str]) -> Option<String> {
    if functions.len() > 1 && functions.contains(&"") {
        return Some("an event has no function: its `f` field is missing or empty".to_owned());
    }
    let letters = |f: &str| -> String {
        f.chars().filter(char::is_ascii_alphabetic).map(|c| c.to_ascii_lowercase()).collect()
    };
    let known = |f: &str| SYNONYMS.iter().find(|(other, _)| *other == letters(f)).map(|it| it.1);
    let renamed: Vec<&str> = functions.iter().map(|f| known(f).unwrap_or(f)).collect();
    let fits = |checker: &Checker| renamed.iter().all(|f| checker.supports_function(f));
    let names = functions.iter().filter_map(|f| Some(format!("{} for {f}", known(f)?)));
    let names = names.collect::<Vec<_>>().join(", ");
    if !names.is_empty() && CHECKERS.iter().any(fits) {
        let functions = functions.join(", ");
        return Some(format!("no model supports the functions {functions}; write {names}"));
    }
    let is_strange = |f: &&&str| !CHECKERS.iter().any(|checker| checker.supports_function(f));
    let strange: Vec<_> = functions.iter().filter(is_strange).copied().collect();
    let some = !strange.is_empty() && strange.len() < functions.len();
    some.then(|| {
        let (strange, s) = (strange.join(", "), if strange.len() == 1 { "" } else { "s" });
        format!(
            "no model supports the function{s} {strange}; omit these operations if they change \
             nothing, or use the names listed by `squall check --help`"
        )
    })
}

/// Returns an error message if a transaction is an object in an unknown format.
pub(super) fn unparsed_transaction_error(history: &History) -> Option<String> {
    let has_object = |value: &Value| match value {
        Value::Map(_) => true,
        value => matches!(value.as_list(), Some([Value::Map(_), ..])),
    };
    let mut clients = history.events.iter().filter(|event| event.process.is_client());
    let event = clients.find(|event| event.f == "txn" && has_object(&event.value))?;
    let value = shorten(event.value.to_json(), TRANSACTION_CHARS_MAX);
    Some(format!(
        "a transaction must be a list of steps, such as [[\"r\",\"x\",null],[\"w\",\"y\",1]] or \
         [[\"append\",\"x\",1]], got {value}"
    ))
}

/// Returns the message that asks the user to resolve an ambiguity that prevents a verdict.
pub(super) fn ambiguity_question(checker: &Checker, doubt: Ambiguity, file_name: &str) -> String {
    match doubt {
        Ambiguity::Keys => format!(
            "{file_name}: the verdict depends on whether two-element lists are key-value pairs; \
             add --independent if they are, or --no-independent if they are plain values"
        ),
        Ambiguity::Names => format!(
            "{file_name}: the verdict depends on whether the values of `acquire` name locks; add \
             --independent if they do, or --no-independent if there is only one lock and they \
             mean something else, such as clients"
        ),
        Ambiguity::KeyTypes => format!(
            "{file_name}: some keys are a number in one event and a string in another, such as 1 \
             and \"1\", and the verdict depends on whether they are the same; use one type for \
             each key"
        ),
        Ambiguity::Answers => format!(
            "{file_name}: the verdict depends on whether some responses are [KEY VALUE] pairs or \
             plain lists; add a \"key\" field to every event to resolve this"
        ),
        Ambiguity::Tokens => format!(
            "{file_name}: the verdict depends on whether the responses 0 and 1 are fencing tokens; \
             if they are, add --model fenced; if 1 means that the lock was granted, use true and \
             false instead"
        ),
        Ambiguity::Model(other) => format!(
            "{file_name} holds as {other} but is broken as {}, and the file does not specify its \
             model; choose one with --model",
            checker.name
        ),
    }
}

/// Returns the message that asks whether `field` identifies objects.
pub(super) fn ambiguous_key_message(field: &str, file_name: &str) -> String {
    format!(
        "{file_name}: the verdict depends on whether `{field}` identifies the object of a request; \
         if it does, rename the field to `key`; if not, add --no-independent"
    )
}

/// Returns the message that asks what a nil read means. `if_initial` is the verdict if it means
/// that the register is empty.
pub(super) fn ambiguous_nil_message(if_initial: Verdict, file_name: &str) -> String {
    let depends = if if_initial == Verdict::Broken { "depends" } else { "may depend" };
    format!(
        "{file_name}: the verdict {depends} on what a read of nil means; if the register was \
         empty, add --nil-read initial; if the result is unknown, as in Knossos, add --nil-read any"
    )
}

/// Returns a note that a failing history may involve several objects, whose operations are mixed in
/// the proof.
pub(super) fn multiple_objects_note(field: &str) -> String {
    format!(
        "if `{field}` identifies the object of a request, rename it to `key`; the history is then \
         still broken, but because of different operations"
    )
}

/// Returns the message that asks whether a field's value means that the request succeeded.
pub(super) fn ambiguous_status_message(field: &str, value: &Value, file_name: &str) -> String {
    let value = shorten(value.to_edn(), FIELD_CHARS_MAX);
    format!(
        "{file_name}: the verdict depends on whether a request with `{field}` {value} succeeded; \
         add a `type` field to such requests: `ok`, `fail` (it did not happen) or `info` (unknown)"
    )
}

/// Returns a message about an ambiguity that the user must resolve before a violation can be
/// trusted.
pub(super) fn ambiguous_violation_message(
    checker: &Checker,
    history: &History,
    reading: &CheckSettings,
    guessed: InferredSettings,
) -> Option<String> {
    if checker.depends_on_timestamp_ties(history, reading) {
        return Some(
            "the verdict depends on the order of events that have the same timestamp; log \
             timestamps with higher precision"
                .to_owned(),
        );
    }
    if let Some(field) = checker.find_lease_field(history, reading) {
        return Some(format!(
            "the verdict depends on when a lock expired, because it was acquired for a limited \
             time (`{field}`); add a `release` by its client at the point of expiry"
        ));
    }
    if let Some(f) = find_unrecorded_add(history) {
        return Some(format!(
            "an `{f}` with an unknown outcome has no value, and the verdict may depend on it; \
             include the value in its invocation"
        ));
    }
    if guessed.model && checker.may_be_queue(history, reading) {
        return Some(
            "the verdict depends on whether `put` and `get` operate on a store or a queue; use \
             `enqueue` and `dequeue` for a queue, or add --model kv-delete"
                .to_owned(),
        );
    }
    let value = checker.infer_missing_key_value(history, reading)?;
    Some(format!(
        "the verdict depends on whether {} means that a key is missing; if it does, replace it \
         with null; if not, record a write for the initial value of each key",
        value.to_json()
    ))
}

/// Returns a note if a history passed but has contradictory responses that were not checked.
pub(super) fn contradictory_responses_note(
    (name, mut history): (&str, History),
    reading: &CheckSettings,
    verdict: Verdict,
) -> Option<String> {
    let checker = checkers::find(name).filter(|_| verdict != Verdict::Broken)?;
    history.reindex_by_position();
    checker.normalize_with_keys(&mut history, reading.is_keyed);
    let note = if name == "set" {
        "the results of `add` and `remove` (whether the element was present) were not checked"
    } else {
        "the totals that `add` returned were not checked"
    };
    let is_broken = checker.check_history(&history, reading).verdict == Verdict::Broken;
    is_broken.then(|| format!("{note}; if they are exact, the history is broken"))
}

/// Returns a note if ordering the events by timestamp would change the verdict.
pub(super) fn timestamp_order_note(
    checker: &Checker,
    history: &History,
    reading: &CheckSettings,
    by_lines: Verdict,
) -> Option<String> {
    let by_time = checker.check_history(&sorted_by_time(history)?, reading).verdict;
    let differs = (by_lines == Verdict::Broken) != (by_time == Verdict::Broken);
    let what = if by_time == Verdict::Broken {
        "the history is broken"
    } else {
        "the history has no violation"
    };
    differs.then(|| {
        format!("in timestamp order, {what}; if these are concatenated logs, add --order time")
    })
}

/// Returns notes on how other interpretations of the history would change the verdict.
pub(super) fn alternative_verdict_notes(
    checker: &Checker,
    history: &History,
    reading: &CheckSettings,
    outcome: &Outcome,
    guessed: InferredSettings,
) -> Vec<String> {
    let keys = key_type_note(checker, history, reading, outcome);
    let is_guessed = guessed.model.then_some(());
    let stricter =
        is_guessed.and_then(|()| stricter_model_note(checker, history, reading, outcome));
    keys.into_iter().chain(stricter).collect()
}

/// Returns a note if the history would fail under a stricter model.
fn stricter_model_note(
    checker: &Checker,
    history: &History,
    reading: &CheckSettings,
    outcome: &Outcome,
) -> Option<String> {
    let stricter = checker.find_stricter_rejecting_checker(history, reading, outcome.verdict)?;
    let Checker { name, promise, .. } = stricter;
    Some(format!(
        "the history is broken if the intended guarantee is {promise}; to check that, add --model \
         {name}"
    ))
}

/// Returns a note if treating keys such as `1` and `"1"` as distinct affects the result.
fn key_type_note(
    checker: &Checker,
    history: &History,
    reading: &CheckSettings,
    outcome: &Outcome,
) -> Option<String> {
    if !matches!(outcome.verdict, Verdict::Held | Verdict::NotExercised) {
        return None;
    }
    let note = |outcome: &Outcome| Some(outcome.result.get("note")?.as_text()?.to_owned());
    let other = checker.check_with_unified_keys(history, reading)?;
    let what = match other.verdict {
        Verdict::Broken => "the history is broken".to_owned(),
        _ => note(&other).filter(|_| note(outcome).is_none())?,
    };
    Some(format!(
        "keys such as 1 and \"1\" are treated as distinct, so use one type for each key; if they \
         are the same, {what}"
    ))
}

/// Returns a note about ignored fields that may matter, because their values repeat or because no
/// event has a `value` field.
fn ignored_fields_note(history: &History) -> Option<String> {
    let clients = || history.events.iter().filter(|event| event.process.is_client());
    let mut fields: BTreeMap<&str, (usize, BTreeSet<&Value>)> = BTreeMap::new();
    for (name, value) in clients().flat_map(super::ignored_fields::ignored_fields) {
        let (count, different) = fields.entry(name).or_default();
        *count += 1;
        if different.len() < VALUES_MAX {
            different.insert(value);
        }
    }
    let has_values = !fields.is_empty() && clients().any(|event| !event.value.is_nil());
    let matters = |(count, different): &(usize, BTreeSet<&Value>)| {
        !has_values || different.len() > 1 && different.len() * 2 <= *count
    };
    let names = fields.iter().filter(|(_, values)| matters(values)).map(|(name, _)| *name);
    let names = names.take(LISTED_FIELDS_MAX).collect::<Vec<_>>().join(", ");
    let what = if has_values { "" } else { "no event has a \"value\" field; " };
    (!names.is_empty()).then(|| format!("{what}these fields were ignored: {names}"))
}

/// Returns problem E06 if a request is marked as successful but has an error.
pub(super) fn find_success_with_error(history: &History) -> Option<Problem> {
    let event = checkers::find_success_with_error(history)?;
    let what = match checkers::error_field(event)? {
        ("error", _) => "an `error`".to_owned(),
        (field, value) => format!("`{field}` {}", shorten(value.to_edn(), FIELD_CHARS_MAX)),
    };
    let hint = format!("this request has {what}, so it does not count as a success");
    Some(Problem::for_event(ProblemCode::E06, event.index, &event.summary(), &hint))
}

/// Returns a note if requests that timed out, and so may have taken effect, were recorded as
/// failed.
fn timeout_note(history: &History) -> Option<String> {
    let is_time_out = |event: &&Event| {
        let error = event.error.as_ref().map(Value::to_edn).unwrap_or_default().to_lowercase();
        event.kind == Kind::Fail
            && !["read", "get"].contains(&&*event.f)
            && ["timeout", "time-out", "timed out", "deadline"].iter().any(|it| error.contains(it))
    };
    let count = history.events.iter().filter(is_time_out).count();
    (count > 0).then(|| {
        format!(
            "`fail` means that a request did not take effect, but {count} of them only timed out; \
             use `info` for timeouts"
        )
    })
}

/// Returns one-sentence notes that help to interpret a verdict.
pub(super) fn verdict_notes(
    history: &History,
    outcome: &Outcome,
    initial: Option<&Value>,
) -> Vec<String> {
    let mut notes = Vec::new();
    notes.extend(outcome.result.get("note").and_then(Value::as_text).map(str::to_owned));
    notes.extend(ignored_fields_note(history));
    if let Some(value) = initial {
        let (value, flag) = (value.to_edn(), format_initial_flag(value));
        notes.push(format!(
            "the history is valid if registers start with {value}; if they do, add{flag}"
        ));
    }
    if outcome.verdict == Verdict::Broken {
        notes.extend(timeout_note(history));
    }
    if outcome.verdict == Verdict::Broken
        && let Some(TypeMismatch { written, read }) = TypeMismatch::find(history, outcome)
    {
        let [written_type, read_type] = [&written, &read].map(type_name);
        let written = written.as_text().map_or_else(|| written.to_edn(), str::to_owned);
        notes.push(format!("{written} was written as {written_type}, but read as {read_type}"));
    }
    notes
}

pub(super) fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Int(_) | Value::Number(_) => "a number",
        Value::Keyword(_) => "a keyword",
        Value::Symbol(_) => "a symbol",
        _ => "a string",
    }
}

/// Returns the `--initial` flag for `value`, with a leading space.
pub(super) fn format_initial_flag(value: &Value) -> String {
    format!(" --initial {}", shell_quote(&value.to_edn()))
}

/// Returns the checker for the history's workload, if it supports all the functions in the history.
pub(super) fn workload_checker(history: &History) -> Option<&'static Checker> {
    let workload = history.header.workload.as_deref()?;
    let name = squall_workbench::workloads::descriptor(workload)?.checker?;
    let checker = checkers::find(name)?;
    let mut clients = history.events.iter().filter(|event| event.process.is_client());
    clients.all(|event| checker.supports_function(&event.f)).then_some(checker)
}

/// Returns the function of an operation that may have added a value without recording it.
fn find_unrecorded_add(history: &History) -> Option<String> {
    let operations = history.operations();
    let is_unknown = |op: &&squall_history::Operation<'_>| {
        matches!(op.f(), "add" | "enqueue" | "broadcast")
            && op.invocation.value.is_nil()
            && matches!(op.outcome(), Kind::Info | Kind::Invoke)
    };
    operations.list.iter().find(is_unknown).map(|op| op.f().to_owned())
}

/// Returns a note if no successful read shows whether `add` operates on a set or a counter.
pub(super) fn set_or_counter_note(
    checker: &Checker,
    history: &History,
    guessed: InferredSettings,
) -> Option<String> {
    let is_guess =
        guessed.model && checker.supports_function("add") && checker.supports_function("read");
    let has_read = || history.events.iter().any(|it| it.f == "read" && it.kind == Kind::Ok);
    (is_guess && !has_read()).then(|| {
        "no read succeeded, so this may be a set or a counter; choose with --model set-full or \
         --model counter"
            .to_owned()
    })
}

/// Returns the node that each operation in the first anomaly was sent to, by invocation index.
pub(super) fn anomaly_nodes(history: &History, outcome: &Outcome) -> BTreeMap<u64, String> {
    let Some(anomaly) = outcome.anomalies.first() else { return BTreeMap::new() };
    let node_at = |index: u64| {
        let at = history.events.binary_search_by_key(&index, |event| event.index).ok()?;
        history.events[at].node.as_deref().map(|node| shorten(node.to_owned(), 24))
    };
    let ops = anomaly.ops.iter().chain(anomaly.core.iter().flat_map(|core| &core.ops));
    ops.filter_map(|op| Some((op.invoke, node_at(op.invoke).or_else(|| node_at(op.index))?)))
        .collect()
}
