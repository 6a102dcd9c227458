//! What `squall check` asks and adds where a history does not say everything itself.

use std::collections::{BTreeMap, BTreeSet};

use squall_check::checkers::{self, CHECKERS, Checker, Doubt, Guessed, OtherType, Reading};
use squall_check::{Outcome, Verdict};
use squall_history::{
    Event, History, Kind, Problem, ProblemCode, Value, in_order_of_time, is_known_field, shorten,
};

use crate::out::shell_word;

/// Names of fields in a note.
const FIELDS_SHOWN: usize = 8;
/// Values of a field that are compared.
const VALUES_MAX: usize = 100;
/// Characters of the value of a field in a message.
const FIELD_CHARS_MAX: usize = 40;
/// Characters of a transaction in a message.
const TRANSACTION_CHARS_MAX: usize = 80;
/// Fields that say nothing about what an operation did.
const HARMLESS: &[&str] = &[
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

/// What others call some functions, if they mean the same by it. Capital letters do not matter.
const CALLED: &[(&str, &str)] = &[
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

/// What to do about functions that no model has together: names that one of them knows, or which of
/// them no model has at all.
pub(super) fn unknown_functions(functions: &[&str]) -> Option<String> {
    if functions.len() > 1 && functions.contains(&"") {
        return Some("an event has no function: its `f` is missing or empty".to_owned());
    }
    let letters = |f: &str| -> String {
        f.chars().filter(char::is_ascii_alphabetic).map(|c| c.to_ascii_lowercase()).collect()
    };
    let known = |f: &str| CALLED.iter().find(|(other, _)| *other == letters(f)).map(|it| it.1);
    let renamed: Vec<&str> = functions.iter().map(|f| known(f).unwrap_or(f)).collect();
    let fits = |checker: &Checker| renamed.iter().all(|f| checker.knows(f));
    let names = functions.iter().filter_map(|f| Some(format!("{} for {f}", known(f)?)));
    let names = names.collect::<Vec<_>>().join(", ");
    if !names.is_empty() && CHECKERS.iter().any(fits) {
        let functions = functions.join(", ");
        return Some(format!("no model has the functions {functions}; write {names}"));
    }
    let is_strange = |f: &&&str| !CHECKERS.iter().any(|checker| checker.knows(f));
    let strange: Vec<_> = functions.iter().filter(is_strange).copied().collect();
    let some = !strange.is_empty() && strange.len() < functions.len();
    some.then(|| {
        let (strange, s) = (strange.join(", "), if strange.len() == 1 { "" } else { "s" });
        format!(
            "no model has the function{s} {strange}; leave these operations out if they change \
             nothing, or write them as `squall check --help` lists them"
        )
    })
}

/// What is wrong with transactions that are objects of an unknown form.
pub(super) fn unread_transaction(history: &History) -> Option<String> {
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

/// What the user has to say before there is a verdict.
pub(super) fn question(checker: &Checker, doubt: Doubt, shown: &str) -> String {
    match doubt {
        Doubt::Keys => format!(
            "{shown}: the verdict depends on whether lists of two are a key with its value; add \
             --independent if they are, or --no-independent if they are plain values"
        ),
        Doubt::Names => format!(
            "{shown}: the verdict depends on whether the values of `acquire` name locks; add \
             --independent if they do, or --no-independent if there is one lock, and they name \
             clients or say something else"
        ),
        Doubt::KeyTypes => format!(
            "{shown}: some keys are a number in one event and a string in another, such as 1 and \
             \"1\", and the verdict depends on whether they are the same; write each key in one way"
        ),
        Doubt::Answers => format!(
            "{shown}: the verdict depends on whether some answers are [KEY VALUE] or plain lists; \
             give every event a field \"key\", and it is clear"
        ),
        Doubt::Tokens => format!(
            "{shown}: the verdict depends on whether the answers 0 and 1 are fencing tokens; if \
             they are, add --model fenced; if 1 means that the lock was granted, write true and \
             false"
        ),
        Doubt::Model(other) => format!(
            "{shown} holds as {other} but is broken as {}, and the file does not say which one it \
             is; choose one with --model",
            checker.name
        ),
    }
}

/// What the user has to say about a field that may tell objects apart.
pub(super) fn key_question(field: &str, shown: &str) -> String {
    format!(
        "{shown}: the verdict depends on whether `{field}` says which object a request is about; \
         if it does, call the field `key`; if not, add --no-independent"
    )
}

/// That a broken history may be about several objects, whose operations are mixed in its proof.
pub(super) fn objects_note(field: &str) -> String {
    format!(
        "if `{field}` says which object a request is about, call it `key`: the history is broken \
         then as well, but by other operations"
    )
}

/// What the user has to say about a word that may tell how a request ended.
pub(super) fn status_question(field: &str, value: &Value, shown: &str) -> String {
    let value = shorten(value.to_edn(), FIELD_CHARS_MAX);
    format!(
        "{shown}: the verdict depends on whether a request with `{field}` {value} succeeded; give \
         such requests the field `type`, with `ok`, `fail` (it did not happen) or `info` (unknown)"
    )
}

/// What the user has to say before a broken history counts as that.
pub(super) fn if_broken(
    checker: &Checker,
    history: &History,
    reading: &Reading,
    guessed: Guessed,
) -> Option<String> {
    if checker.depends_on_moments(history, reading) {
        return Some(
            "the verdict depends on what came first of several things at the same time; log the \
             times with more digits"
                .to_owned(),
        );
    }
    if let Some(field) = checker.lease(history, reading) {
        return Some(format!(
            "the verdict depends on when a lock was free again, as it was taken for a limited time \
             (`{field}`); write a `release` of its client where that time was over"
        ));
    }
    if let Some(f) = unknown_addition(history) {
        return Some(format!(
            "an `{f}` with an unknown outcome has no value, and the verdict may depend on it; \
             write the value in its invocation"
        ));
    }
    if guessed.model && checker.may_be_queue(history, reading) {
        return Some(
            "`put` and `get` may be those of a store or of a queue, and the verdict depends on it; \
             write `enqueue` and `dequeue` for a queue, or add --model kv-delete"
                .to_owned(),
        );
    }
    let value = checker.value_of_missing(history, reading)?;
    Some(format!(
        "the verdict depends on whether {} says that a key is not there; if it does, write null in \
         its place, and if not, write every value that a key holds at first",
        value.to_json()
    ))
}

/// That a history which holds has answers that contradict each other, and were not judged.
pub(super) fn answers_note(
    (name, mut history): (&str, History),
    reading: &Reading,
    verdict: Verdict,
) -> Option<String> {
    let checker = checkers::find(name).filter(|_| verdict != Verdict::Broken)?;
    history.index_by_place();
    checker.respell_as(&mut history, reading.is_keyed);
    let told = if name == "set" {
        "what `add` and `remove` said of whether an element was there was not judged"
    } else {
        "the totals that `add` returned were not judged"
    };
    let is_broken = checker.judge(&history, reading).verdict == Verdict::Broken;
    is_broken.then(|| format!("{told}; if they are exact, the history is broken"))
}

/// That the verdict is another one in the order of the times.
pub(super) fn order_note(
    checker: &Checker,
    history: &History,
    reading: &Reading,
    by_lines: Verdict,
) -> Option<String> {
    let by_time = checker.judge(&in_order_of_time(history)?, reading).verdict;
    let differs = (by_lines == Verdict::Broken) != (by_time == Verdict::Broken);
    let what = if by_time == Verdict::Broken { "the history is broken" } else { "it is right" };
    differs.then(|| {
        format!("in the order of the times {what}; if these are joined logs, add --order time")
    })
}

/// What the verdict would be if the history were understood in another way.
pub(super) fn other_verdicts(
    checker: &Checker,
    history: &History,
    reading: &Reading,
    outcome: &Outcome,
    guessed: Guessed,
) -> Vec<String> {
    let keys = key_note(checker, history, reading, outcome);
    let is_guessed = guessed.model.then_some(());
    let stricter = is_guessed.and_then(|()| stricter_note(checker, history, reading, outcome));
    keys.into_iter().chain(stricter).collect()
}

/// That more may have been promised.
fn stricter_note(
    checker: &Checker,
    history: &History,
    reading: &Reading,
    outcome: &Outcome,
) -> Option<String> {
    let stricter = checker.broken_if_stricter(history, reading, outcome.verdict)?;
    let Checker { name, promise, .. } = stricter;
    Some(format!("it is broken if {promise} was promised: --model {name}"))
}

/// That keys like `1` and `"1"` were taken for two.
fn key_note(
    checker: &Checker,
    history: &History,
    reading: &Reading,
    outcome: &Outcome,
) -> Option<String> {
    if !matches!(outcome.verdict, Verdict::Held | Verdict::NotExercised) {
        return None;
    }
    let note = |outcome: &Outcome| Some(outcome.result.get("note")?.as_text()?.to_owned());
    let other = checker.with_keys_of_one_type(history, reading)?;
    let what = match other.verdict {
        Verdict::Broken => "the history is broken".to_owned(),
        _ => note(&other).filter(|_| note(outcome).is_none())?,
    };
    Some(format!(
        "keys like 1 and \"1\" count as different ones, so write each key in one way; if they are \
         the same, {what}"
    ))
}

/// Fields that were not read although their values may matter: the same ones come again, or no
/// event has a value.
fn unread(history: &History) -> Option<String> {
    let clients = || history.events.iter().filter(|event| event.process.is_client());
    let mut fields: BTreeMap<&str, (usize, BTreeSet<&Value>)> = BTreeMap::new();
    for (name, value) in clients().flat_map(|event| &event.other) {
        let is_read = HARMLESS.contains(&&**name) || is_known_field(name);
        if !is_read && !checkers::tells_outcome(name, value) {
            let (count, different) = fields.entry(name).or_default();
            *count += 1;
            if different.len() < VALUES_MAX {
                different.insert(value);
            }
        }
    }
    let has_values = !fields.is_empty() && clients().any(|event| !event.value.is_nil());
    let matters = |(count, different): &(usize, BTreeSet<&Value>)| {
        !has_values || different.len() > 1 && different.len() * 2 <= *count
    };
    let names = fields.iter().filter(|(_, values)| matters(values)).map(|(name, _)| *name);
    let names = names.take(FIELDS_SHOWN).collect::<Vec<_>>().join(", ");
    let what = if has_values { "" } else { "no event has a field \"value\"; " };
    (!names.is_empty()).then(|| format!("{what}these fields were not read: {names}"))
}

/// That a request succeeded with an error (E06).
pub(super) fn success_with_error(history: &History) -> Option<Problem> {
    let event = checkers::success_with_error(history)?;
    let what = match checkers::error_of_success(event)? {
        ("error", _) => "an `error`".to_owned(),
        (field, value) => format!("`{field}` {}", shorten(value.to_edn(), FIELD_CHARS_MAX)),
    };
    let hint = format!("this request has {what}, so it does not count as a success");
    Some(Problem::of_event(ProblemCode::E06, event.index, &event.text(), &hint))
}

/// That requests which may have happened were written down as if they had not.
fn timed_out(history: &History) -> Option<String> {
    let is_time_out = |event: &&Event| {
        let error = event.error.as_ref().map(Value::to_edn).unwrap_or_default().to_lowercase();
        event.kind == Kind::Fail
            && !["read", "get"].contains(&&*event.f)
            && ["timeout", "time-out", "timed out", "deadline"].iter().any(|it| error.contains(it))
    };
    let count = history.events.iter().filter(is_time_out).count();
    (count > 0).then(|| {
        format!(
            "`fail` says that a request did not happen, and {count} of them only timed out: write \
             `info` for these"
        )
    })
}

/// What helps to understand a verdict, a sentence each.
pub(super) fn notes(history: &History, outcome: &Outcome, initial: Option<&Value>) -> Vec<String> {
    let mut notes = Vec::new();
    notes.extend(outcome.result.get("note").and_then(Value::as_text).map(str::to_owned));
    notes.extend(unread(history));
    if let Some(value) = initial {
        let (value, flag) = (value.to_edn(), initial_flag(value));
        notes.push(format!("it would hold if registers start with {value}; if they do, add{flag}"));
    }
    if outcome.verdict == Verdict::Broken {
        notes.extend(timed_out(history));
    }
    if outcome.verdict == Verdict::Broken
        && let Some(OtherType { written, read }) = OtherType::find(history, outcome)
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

/// The flag that says what every register holds at first, with a blank before it.
pub(super) fn initial_flag(value: &Value) -> String {
    format!(" --initial {}", shell_word(&value.to_edn()))
}

/// The checkers of our own workloads, which the header of a history names.
pub(super) const CHECKERS_OF_WORKLOADS: &[(&str, &str)] = &[
    ("broadcast", "set-full"),
    ("chat", "chat"),
    ("clocks", "clocks"),
    ("echo", "echo"),
    ("election", "election"),
    ("g-counter", "g-counter"),
    ("g-set", "set-full"),
    ("kafka", "kafka"),
    ("lin-kv", "register"),
    ("lock", "owner-mutex"),
    ("placement", "placement"),
    ("pn-counter", "counter"),
    ("presence", "presence"),
    ("queue", "queue"),
    ("store", "store"),
    ("txn-list-append", "list-append"),
    ("txn-rw-register", "rw-register"),
    ("unique-ids", "unique-ids"),
];

/// The checker of the workload that a history is of, if it knows all functions.
pub(super) fn of_workload(history: &History) -> Option<&'static Checker> {
    let workload = history.header.workload.as_deref()?;
    let (_, name) = CHECKERS_OF_WORKLOADS.iter().find(|(name, _)| *name == workload)?;
    let checker = checkers::find(name)?;
    let mut clients = history.events.iter().filter(|event| event.process.is_client());
    clients.all(|event| checker.knows(&event.f)).then_some(checker)
}

/// The function of an operation that may have added a value, and does not say which.
fn unknown_addition(history: &History) -> Option<String> {
    let operations = history.operations();
    let is_unknown = |op: &&squall_history::Operation<'_>| {
        matches!(op.f(), "add" | "enqueue" | "broadcast")
            && op.invocation.value.is_nil()
            && matches!(op.outcome(), Kind::Info | Kind::Invoke)
    };
    operations.list.iter().find(is_unknown).map(|op| op.f().to_owned())
}

/// A note if `add` was taken for a counter's although no read confirms that.
pub(super) fn set_or_counter(
    checker: &Checker,
    history: &History,
    guessed: Guessed,
) -> Option<String> {
    let is_guess = guessed.model && checker.knows("add") && checker.knows("read");
    let has_read = || history.events.iter().any(|it| it.f == "read" && it.kind == Kind::Ok);
    (is_guess && !has_read()).then(|| {
        "no read succeeded, so this may be a set or a counter; choose with --model set-full or \
         --model counter"
            .to_owned()
    })
}

/// The nodes that the operations of the first anomaly were sent to, by the index of the invocation.
pub(super) fn nodes_of_proof(history: &History, outcome: &Outcome) -> BTreeMap<u64, String> {
    let Some(anomaly) = outcome.anomalies.first() else { return BTreeMap::new() };
    let node_at = |index: u64| {
        let at = history.events.binary_search_by_key(&index, |event| event.index).ok()?;
        history.events[at].node.as_deref().map(|node| shorten(node.to_owned(), 24))
    };
    let ops = anomaly.ops.iter().chain(anomaly.core.iter().flat_map(|core| &core.ops));
    ops.filter_map(|op| Some((op.invoke, node_at(op.invoke).or_else(|| node_at(op.index))?)))
        .collect()
}
