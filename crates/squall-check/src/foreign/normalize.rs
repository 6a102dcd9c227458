//! Normalizes alternative notations in histories to the one that the checkers expect.
//!
//! | as recorded | interpreted as |
//! |---|---|
//! | `read "x"` → `["x",1]`, or `read ["x",null]` → `1` | `read ["x",null]` → `["x",1]` |
//! | `put-if-absent ["x",1]` → `true` | `put-if-absent ["x",1]` → `["x",[1,true]]` |
//! | `send` to the key 0, and a poll of `{"0":…}`, since JSON object keys are strings | `{0:…}` |
//! | `write 1`, `read` → `1.0` | `read` → `1` |
//! | `contains 1` → `true` | `contains` → `[1,true]` |
//! | `acquire` of the lock `"L"`, and a `release` without a name | `release "L"` |
//! | `get "x"` that failed with `key-does-not-exist` | `get ["x",null]` → `["x",null]` |
//! | `set 1`, `Get` → 1 on a register | `write 1`, `read` → 1 |
//! | `put 1`, `get` → 1 on a store, without any key | the same operations on the key nil |

use squall_collections::{SortedMap, SortedSet};
use squall_history::{
    Event, History, Kind, Process, Value, normalize_name, returns_argument_and_result,
};

use crate::base::parallel;
use crate::engines::linear::reports_missing_key;
use crate::foreign::key_types::is_int_string_pair;

/// Functions whose only argument is the key.
const QUERY_FUNCTIONS: [&str; 8] =
    ["read", "get", "delete", "dequeue", "peek", "acquire", "release", "try-acquire"];
/// Maximum number of trailing zeros when a decimal number is converted to an integer.
const TRAILING_ZEROS_MAX: i64 = 400;

/// The register functions, each with its aliases. Matching is case-insensitive.
const REGISTER_FUNCTIONS: [(&str, &[&str]); 3] = [
    ("read", &["r", "get"]),
    ("write", &["w", "set", "put"]),
    ("cas", &["compare-and-set", "compare_and_set", "CompareAndSet"]),
];

/// Returns the canonical name of a register function, or `None` if `function` is not one.
pub(crate) fn canonical_register_function(function: &str) -> Option<&'static str> {
    match function {
        // Fast path for the common case.
        "read" => return Some("read"),
        "write" => return Some("write"),
        "cas" => return Some("cas"),
        _ => {}
    }
    let is_it = |name: &str| name.eq_ignore_ascii_case(function);
    let mut known = REGISTER_FUNCTIONS.iter();
    let known = known.find(|(name, others)| is_it(name) || others.iter().any(|name| is_it(name)));
    known.map(|(name, _)| *name)
}

/// Renames aliases of register functions to their canonical names.
pub(crate) fn rename_register_functions(history: &mut History) {
    let has_other_name = |event: &Event| !matches!(&*event.f, "read" | "write" | "cas");
    for event in history.events.iter_mut().filter(|event| has_other_name(event)) {
        if event.process.is_client()
            && let Some(name) = canonical_register_function(&event.f)
        {
            event.f = name.into();
        }
    }
}

/// Returns whether no operation has a key: reads have no argument, and all other operations have a
/// single value.
pub(crate) fn has_no_keys(history: &History) -> bool {
    let names_key = |event: &Event| match event.kind {
        Kind::Invoke if is_query(event) => !event.value.is_nil(),
        Kind::Ok if !is_query(event) => false,
        Kind::Invoke | Kind::Ok => event.value.as_pair().is_some(),
        Kind::Fail | Kind::Info => false,
    };
    !history.events.iter().any(|event| event.process.is_client() && names_key(event))
}

/// Assigns the key nil to every operation.
pub(crate) fn assign_nil_key(history: &mut History) {
    for event in history.events.iter_mut().filter(|event| is_client_invocation(event)) {
        event.value = Value::list([Value::Nil, std::mem::take(&mut event.value)]);
    }
}

fn is_query(event: &Event) -> bool {
    QUERY_FUNCTIONS.contains(&&*event.f)
}

fn is_client_invocation(event: &Event) -> bool {
    event.process.is_client() && event.kind == Kind::Invoke
}

/// The shape of the values that an object's reads return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResponseShape {
    /// Any value.
    Values,
    /// Lists, sets or maps.
    Collections,
}

/// Converts every value to a `[key value]` pair if the history has keys. It does if `is_known` is
/// set, or if every read has an argument and every other operation has a pair.
pub(crate) fn pair_with_keys(history: &mut History, is_known: bool, answers: ResponseShape) {
    if !needs_key_pairing(history, is_known) || !is_known && !has_keyed_invocations(history) {
        return;
    }
    let written = WrittenPairs::from_history(history);
    // The index of each process's latest invocation.
    let mut pending: SortedMap<Process, usize> = SortedMap::new();
    for place in 0..history.events.len() {
        let event = &history.events[place];
        if !event.process.is_client() {
            continue;
        }
        if event.kind == Kind::Invoke {
            let process = event.process.clone();
            if is_query(event) && !event.value.is_nil() && !written.is_pair_with_key(&event.value) {
                let key = event.value.clone();
                history.events[place].value = Value::list([key, Value::Nil]);
            }
            pending.insert(process, place);
            continue;
        }
        let Some(&begin) = pending.get(&event.process).filter(|_| !event.value.is_nil()) else {
            continue;
        };
        let invocation = &history.events[begin];
        if invocation.value.is_nil() {
            // Only the response contains the key.
            if let Some((key, _)) = event.value.as_pair().filter(|_| is_query(event)) {
                history.events[begin].value = Value::list([key.clone(), Value::Nil]);
            }
        } else if let Some(value) = written.to_key_value_pair(invocation, event, answers) {
            history.events[place].value = value;
        }
    }
}

/// Returns whether any value is not already an unambiguous `[key value]` pair.
fn needs_key_pairing(history: &History, is_known: bool) -> bool {
    history.events.iter().filter(|event| event.process.is_client()).any(|event| {
        match event.value.as_pair() {
            None => !event.value.is_nil() || is_known && is_client_invocation(event),
            Some((_, inner)) if is_client_invocation(event) && is_query(event) => !inner.is_nil(),
            Some((_, inner)) if is_client_invocation(event) => match inner.as_pair() {
                Some((_, new)) if event.f == "cas" => new.as_list().is_some(),
                pair => pair.is_some(),
            },
            // The completion may repeat the expected and new values without the key.
            Some((_, inner)) => {
                let has_answer = returns_argument_and_result(&event.f);
                let is_short = inner.as_pair().is_none();
                has_answer && is_short || event.f == "cas" && !inner.is_nil() && is_short
            }
        }
    })
}

fn has_keyed_invocations(history: &History) -> bool {
    let mut asks_for_keys = false;
    let mut calls = history.events.iter().filter(|event| is_client_invocation(event));
    let have_keys = calls.all(|event| {
        asks_for_keys |= is_query(event);
        match event.value.as_pair() {
            Some((_, value)) => event.f != "cas" || value.as_pair().is_some(),
            None => is_query(event) && !event.value.is_nil(),
        }
    });
    have_keys && asks_for_keys
}

/// The written keys and values, used to disambiguate two-element lists.
struct WrittenPairs {
    keys: SortedSet<Value>,
    /// The written `(key, value)` pairs. Empty if no two-element list was written, in which case
    /// such a list is always a key and its value.
    values: SortedSet<(Value, Value)>,
    /// Whether some response omits its key, which suggests that others may too.
    has_bare_responses: bool,
}

impl WrittenPairs {
    fn from_history(history: &History) -> Self {
        let writes = || {
            let writes = history
                .events
                .iter()
                .filter(|event| is_client_invocation(event) && !is_query(event));
            writes.filter_map(|event| {
                let (key, value) = event.value.as_pair()?;
                let new = value.as_pair().filter(|_| event.f == "cas").map(|(_, new)| new);
                Some((key, new.unwrap_or(value)))
            })
        };
        let mut keys = SortedSet::new();
        for (key, _) in writes() {
            if !keys.contains(key) {
                keys.insert(key.clone());
            }
        }
        let has_lists = writes().any(|(_, value)| value.as_pair().is_some());
        let values = writes().filter(|_| has_lists);
        let values = values.map(|(key, value)| (key.clone(), value.clone())).collect();
        Self { keys, values, has_bare_responses: has_lists && has_bare_responses(history) }
    }

    /// Returns whether a read's argument is `[KEY nil]` or a key with the value that the read will
    /// return, rather than a key that is itself a list.
    fn is_pair_with_key(&self, argument: &Value) -> bool {
        let is_written = |key: &Value| self.keys.contains(key);
        let is_pair = |(key, inner): (&Value, &Value)| {
            is_written(key) || !is_written(argument) && inner.is_nil()
        };
        argument.as_pair().is_some_and(is_pair)
    }

    /// Returns a completion's value as a `[key value]` pair, or `None` if it already is one.
    fn to_key_value_pair(
        &self,
        invocation: &Event,
        answer: &Event,
        answers: ResponseShape,
    ) -> Option<Value> {
        let (key, argument) = invocation.value.as_pair()?;
        let result = &answer.value;
        let with_key = |value: &Value| Some(Value::list([key.clone(), value.clone()]));
        let is_key = |own: &Value| own == key || is_int_string_pair(own, key);
        let inner = result.as_pair().filter(|(own, _)| is_key(own)).map(|(_, inner)| inner);
        if is_query(answer) {
            let is_bare = inner.is_none_or(|inner| match answers {
                ResponseShape::Collections => !is_collection(inner),
                ResponseShape::Values => self.has_bare_responses && self.contains(key, result),
            });
            // A boolean reports whether anything was deleted; it is not an echo of the key.
            let is_echo =
                answer.f == "delete" && result == key && !matches!(result, Value::Bool(_));
            return if is_echo {
                with_key(&Value::Nil)
            } else {
                with_key(result).filter(|_| is_bare)
            };
        }
        if *result == invocation.value {
            None
        } else if returns_argument_and_result(&answer.f) {
            let is_complete = |value: &Value| {
                value.is_nil() || value.as_pair().is_some_and(|(repeated, _)| repeated == argument)
            };
            match inner {
                Some(inner) if is_complete(inner) => None,
                _ if is_complete(result) => with_key(result),
                // A response equal to the argument is just an echo.
                Some(inner) if inner == argument => None,
                _ => with_key(&Value::list([argument.clone(), inner.unwrap_or(result).clone()])),
            }
        } else if result == argument {
            with_key(result)
        } else if inner.is_some() {
            None
        } else {
            // A write has no result, but may echo its argument or just the key.
            with_key(if result == key { &Value::Nil } else { result })
        }
    }

    /// Returns whether this two-element list was written to this key.
    fn contains(&self, key: &Value, value: &Value) -> bool {
        !self.values.is_empty() && self.values.contains(&(key.clone(), value.clone()))
    }
}

/// Returns whether some response cannot be a pair that starts with the requested key.
fn has_bare_responses(history: &History) -> bool {
    let mut pending: SortedMap<&Process, &Value> = SortedMap::new();
    let clients =
        history.events.iter().filter(|event| event.process.is_client() && is_query(event));
    for event in clients {
        if event.kind == Kind::Invoke {
            pending.insert(&event.process, &event.value);
        } else if event.kind == Kind::Ok
            && !event.value.is_nil()
            && let Some(&question) = pending.get(&event.process)
        {
            // The argument may be the bare key or a pair that starts with it.
            let is_key = |own: &Value| {
                question.is_nil()
                    || own == question
                    || question.as_pair().is_some_and(|(key, _)| own == key)
            };
            if !event.value.as_pair().is_some_and(|(own, _)| is_key(own)) {
                return true;
            }
        }
    }
    false
}

/// Returns the alternative interpretation of a history in which a response such as `["x",1]` could
/// be either the value 1 of the key `"x"` or a list that was written to that key: it treats them as
/// lists. Returns `None` if no response is ambiguous.
pub(crate) fn with_lists_as_responses(history: &History) -> Option<History> {
    let written = WrittenPairs::from_history(history);
    let is_list = |event: &Event| {
        let pair = event.value.as_pair().filter(|_| event.kind == Kind::Ok && is_query(event));
        pair.is_some_and(|(key, _)| written.contains(key, &event.value))
    };
    if written.values.is_empty() || !history.events.iter().any(is_list) {
        return None;
    }
    let mut history = history.clone();
    for event in &mut history.events {
        if is_list(event)
            && let Some((key, _)) = event.value.as_pair()
        {
            event.value = Value::list([key.clone(), event.value.clone()]);
        }
    }
    Some(history)
}

fn is_collection(value: &Value) -> bool {
    matches!(value, Value::Nil | Value::List(_) | Value::Set(_) | Value::Map(_))
}

/// Converts string keys in maps to numbers, if messages are sent only to numeric keys.
pub(crate) fn convert_keys_to_numbers(history: &mut History) {
    let mut sent: SortedSet<&Value> = SortedSet::new();
    for event in history.events.iter().filter(|event| is_client_invocation(event)) {
        let steps = event.value.as_list().unwrap_or_default().iter().filter_map(Value::as_list);
        let sends = steps.filter(|step| step.first().and_then(Value::as_text) == Some("send"));
        sent.extend(sends.filter_map(|step| step.get(1)));
    }
    if !sent.iter().any(|key| key.as_int().is_some())
        || sent.iter().any(|key| key.as_text().is_some())
    {
        return;
    }
    for event in history.events.iter_mut().filter(|event| event.process.is_client()) {
        convert_map_keys(&mut event.value);
    }
}

/// Converts numeric strings to numbers in the map keys of `value` and its elements.
fn convert_map_keys(value: &mut Value) {
    match value {
        Value::List(parts) if parts.iter().any(has_map) => {
            let mut all = parts.to_vec();
            all.iter_mut().for_each(convert_map_keys);
            *value = Value::list(all);
        }
        Value::Map(pairs) => {
            let number = |key: &Value| key.as_text().and_then(|text| text.parse().ok());
            let pairs = pairs.iter().map(|(key, inner)| {
                (number(key).map_or_else(|| key.clone(), Value::Int), inner.clone())
            });
            *value = Value::map(pairs.collect::<Vec<_>>());
        }
        _ => {}
    }
}

fn has_map(value: &Value) -> bool {
    match value {
        Value::Map(_) => true,
        Value::List(parts) => parts.iter().any(has_map),
        _ => false,
    }
}

/// Inserts the argument before each result that lacks it, after the key if there is one.
pub(crate) fn pair_with_arguments(history: &mut History) {
    let mut pending: SortedMap<Process, Value> = SortedMap::new();
    let answering = |event: &&mut Event| returns_argument_and_result(&event.f);
    for event in history.events.iter_mut().filter(answering) {
        if event.kind == Kind::Invoke {
            pending.insert(event.process.clone(), event.value.clone());
        } else if event.kind == Kind::Ok
            && let Some(argument) = pending.get(&event.process)
            && let Some(value) = pair_with_argument(argument, &event.value)
        {
            event.value = value;
        }
    }
}

/// Pairs `argument` with `answer`. Returns `None` if the answer is already such a pair or carries
/// no result.
fn pair_with_argument(argument: &Value, answer: &Value) -> Option<Value> {
    if answer.is_nil() || answer == argument {
        return None;
    }
    match (argument.as_pair(), answer.as_pair()) {
        (_, Some((repeated, _))) if repeated == argument => None,
        (Some((key, argument)), Some((own, answer))) if own == key => {
            Some(Value::list([key.clone(), pair_with_argument(argument, answer)?]))
        }
        _ => Some(Value::list([argument.clone(), answer.clone()])),
    }
}

/// Treats a nil result of `get-and-set` as a missing key if the history records results, that is,
/// if another `get-and-set` has one or a `put` echoes its argument. Values must be `[key value]`
/// pairs.
pub(crate) fn treat_nil_as_missing(history: &mut History) {
    let inner = |event: &Event| event.value.as_pair().map(|(_, inner)| inner.clone());
    let has_result = |event: &Event| {
        let is_ok_write = matches!(&*event.f, "put" | "get-and-set") && event.kind == Kind::Ok;
        is_ok_write && inner(event).is_some_and(|inner| !inner.is_nil())
    };
    let swaps = |event: &Event| event.f == "get-and-set";
    if !history.events.iter().any(swaps) || !history.events.iter().any(has_result) {
        return;
    }
    let mut pending: SortedMap<Process, Value> = SortedMap::new();
    for event in history.events.iter_mut().filter(|event| swaps(event)) {
        if event.kind == Kind::Invoke {
            pending.insert(event.process.clone(), event.value.clone());
        } else if event.kind == Kind::Ok
            && inner(event).is_none_or(|inner| inner.is_nil())
            && let Some((key, argument)) = pending.get(&event.process).and_then(Value::as_pair)
        {
            let answer = Value::list([argument.clone(), Value::Nil]);
            event.value = Value::list([key.clone(), answer]);
        }
    }
}

/// Attributes each `release` without a lock name to the lock that its client last acquired.
pub(crate) fn infer_released_locks(history: &mut History) {
    let mut acquired: SortedMap<Process, Value> = SortedMap::new();
    for event in &mut history.events {
        match (&*event.f, event.value.as_pair()) {
            ("acquire" | "try-acquire", Some((name, _))) if event.kind == Kind::Invoke => {
                acquired.insert(event.process.clone(), name.clone());
            }
            ("release", None) if event.value.is_nil() => {
                if let Some(name) = acquired.get(&event.process) {
                    event.value = Value::list([name.clone(), Value::Nil]);
                }
            }
            _ => {}
        }
    }
}

/// Converts each `get` that failed because its key does not exist into a successful read of nil.
pub(crate) fn convert_missing_key_errors(history: &mut History) {
    let is_empty = |event: &&mut Event| event.f == "get" && reports_missing_key(event);
    for event in history.events.iter_mut().filter(is_empty) {
        (event.kind, event.value) = (Kind::Ok, Value::Nil);
    }
}

/// Converts each request that failed because the queue is empty into a success that returned nil.
pub(crate) fn convert_empty_queue_errors(history: &mut History) {
    const EMPTY_QUEUE_ERRORS: [&str; 6] =
        ["empty", "queueempty", "queueisempty", "emptyqueue", "exhausted", "errempty"];
    let is_it = |error: &Value| {
        EMPTY_QUEUE_ERRORS.contains(&normalize_name(error.as_text().unwrap_or_default()).as_str())
    };
    for event in &mut history.events {
        let takes = matches!(&*event.f, "dequeue" | "peek");
        let has_failed = matches!(event.kind, Kind::Fail | Kind::Info);
        if takes && has_failed && event.error.as_ref().is_some_and(is_it) {
            let nothing = event.value.as_pair().map(|(key, _)| [key.clone(), Value::Nil]);
            (event.kind, event.value) = (Kind::Ok, nothing.map_or(Value::Nil, Value::list));
        }
    }
}

/// Converts whole numbers to integers, so that `1.0` equals `1`. Many programs store all numbers as
/// floating point.
pub(crate) fn unify_numbers(history: &mut History) {
    if parallel::any_event(&history.events, |event| has_non_integer_number(&event.value)) {
        for event in history.events.iter_mut().filter(|event| has_non_integer_number(&event.value))
        {
            event.value = with_unified_numbers(&event.value);
        }
    }
}

fn has_non_integer_number(value: &Value) -> bool {
    match value {
        Value::Number(number) => !number.is_integer(),
        Value::List(parts) | Value::Set(parts) => parts.iter().any(has_non_integer_number),
        Value::Map(pairs) => pairs
            .iter()
            .any(|(key, value)| has_non_integer_number(key) || has_non_integer_number(value)),
        _ => false,
    }
}

/// Returns `value` with whole numbers converted to integers.
pub(crate) fn with_unified_numbers(value: &Value) -> Value {
    match value {
        Value::Number(number) => {
            parse_whole_number(number.as_str()).unwrap_or_else(|| value.clone())
        }
        Value::List(parts) => parts.iter().map(with_unified_numbers).collect(),
        Value::Set(parts) => Value::set(parts.iter().map(with_unified_numbers)),
        Value::Map(pairs) => Value::map(
            pairs
                .iter()
                .map(|(key, value)| (with_unified_numbers(key), with_unified_numbers(value))),
        ),
        _ => value.clone(),
    }
}

/// Returns the integer that a decimal such as `1.0` or `1.5e3` denotes, if it is a whole number.
fn parse_whole_number(text: &str) -> Option<Value> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.')?;
    let fraction = fraction.trim_end_matches('0');
    let exponent: i64 = exponent.parse().ok()?;
    let zeros = exponent - i64::try_from(fraction.len()).ok()?;
    let digits = format!("{whole}{fraction}");
    if (0..=TRAILING_ZEROS_MAX).contains(&zeros) {
        let zeros = usize::try_from(zeros).ok()?;
        return Value::number(&format!("{digits}{}", "0".repeat(zeros)));
    }
    // A negative exponent may cancel trailing zeros, as in `10.0e-1`.
    let cut = usize::try_from(zeros.unsigned_abs()).ok().filter(|_| zeros < 0)?;
    let (integer, dropped) = digits.split_at_checked(digits.len().checked_sub(cut)?)?;
    let is_whole =
        dropped.bytes().all(|b| b == b'0') && integer.bytes().any(|b| b.is_ascii_digit());
    is_whole.then(|| Value::number(integer)).flatten()
}
