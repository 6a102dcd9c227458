//! Normalizes acknowledgements: responses that carry no result and at most indicate success or
//! failure.
//!
//! | as recorded | interpreted as |
//! |---|---|
//! | `write 1` → `"OK"`, `remove 1` → `true` | no value |
//! | `append "a"` → 3, the new length; `add 5` → 1, `enqueue 7` → 3, as in Redis | no value |
//! | `write 5` → 1, the number of rows | no value |
//! | `add 4` → 7 on a counter, the new total | no value |
//! | `cas [1 2]` or `acquire` → `false`, `"busy"`, or nil where others get `"OK"` | a failure |
//! | `cas [1 2]` → 1, the previous value | a success; any other value is a failure |
//! | `add 1` or `remove 1` → `false` | an unknown outcome; the client continues as a new process |

use squall_collections::{SortedMap, SortedSet};
use squall_history::{Event, History, Kind, LoggedOutcome, Process, Value};

/// Functions that take an argument and return nothing.
const VOID_FUNCTIONS: [&str; 7] =
    ["write", "put", "append", "enqueue", "add", "broadcast", "remove"];
/// Functions that return `false` if they changed nothing.
const CONDITIONAL_FUNCTIONS: [&str; 5] = ["cas", "acquire", "try-acquire", "release", "transfer"];

/// The meaning of a response that is not a value of the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ResponseKind {
    Done,
    /// The request was rejected: a `cas` found a different value, or another client holds the lock.
    Refused,
    /// The response is ambiguous: `false` may mean a rejection, or that the element was already
    /// present (`add`) or absent (`remove`).
    Ambiguous,
    /// A number, treated as a count if it cannot be the request's argument.
    Count,
    /// The value that a `cas` found; the operation succeeded if this is the expected value.
    FoundValue,
    /// An empty response, which counts as a rejection if other requests were explicitly
    /// acknowledged.
    Empty,
}

/// The meaning of numeric responses, as inferred from the rest of the history.
#[derive(Default)]
struct NumericResponses<'h> {
    /// Whether clients add or write strings, in which case a number cannot be one of their values.
    has_string_arguments: bool,
    /// Functions whose responses may be the new size or the number of items changed.
    counting_functions: SortedSet<&'h str>,
    /// Functions for which some response explicitly reported success.
    reporting_success: SortedSet<&'h str>,
}

/// A summary of one function's numeric responses.
#[derive(Default)]
struct ResponseStats {
    /// The largest plausible count.
    max: i64,
    is_too_large: bool,
    /// Whether any response differs from its request's argument.
    differs: bool,
}

impl ResponseStats {
    /// Returns the largest count that `f` may return, or `Some(None)` if the bound is its number of
    /// calls. A write changes one row.
    fn max_count(f: &str, is_sum: bool) -> Option<Option<i64>> {
        match f {
            "enqueue" => Some(None),
            "add" if !is_sum => Some(None),
            "write" | "put" => Some(Some(1)),
            _ => None,
        }
    }
}

impl<'h> NumericResponses<'h> {
    /// Returns `None` if no response needs rewriting. See [`drop_acknowledgements`] for `is_sum`.
    fn infer(history: &'h History, is_sum: bool) -> Option<Self> {
        let (mut all, mut has_words, mut has_counts) = (Self::default(), false, false);
        let (mut has_sum, mut has_nothing) = (false, false);
        let mut counted: SortedMap<&str, ResponseStats> = SortedMap::new();
        let mut arguments: SortedMap<&Process, &Value> = SortedMap::new();
        for event in &history.events {
            let inner = strip_key(&event.value);
            if event.kind == Kind::Invoke {
                all.has_string_arguments |= inner.as_text().is_some();
                let length_max = ResponseStats::max_count(&event.f, is_sum);
                if let Some(length_max) = length_max {
                    let counted = counted.entry(&event.f).or_default();
                    counted.max = length_max.unwrap_or(counted.max + 1);
                }
                if length_max.is_some() || is_sum {
                    arguments.insert(&event.process, &event.value);
                }
                continue;
            }
            if event.kind == Kind::Ok && event.f == "acquire" && inner.as_int().is_some() {
                // A token is an explicit acknowledgement.
                all.reporting_success.insert(&event.f);
            }
            let Some(response_kind) = response_kind(event) else { continue };
            has_words |= !matches!(response_kind, ResponseKind::Empty | ResponseKind::Count);
            has_nothing |= response_kind == ResponseKind::Empty;
            has_counts |= response_kind == ResponseKind::Count;
            if response_kind == ResponseKind::Done && CONDITIONAL_FUNCTIONS.contains(&&*event.f) {
                all.reporting_success.insert(&event.f);
            }
            let is_other = || arguments.get(&event.process).is_some_and(|it| **it != event.value);
            if let Some(counted) =
                counted.get_mut(&*event.f).filter(|_| response_kind == ResponseKind::Count)
            {
                let length = inner.as_int().unwrap_or(0);
                counted.is_too_large |= !(1..=counted.max).contains(&length);
                counted.differs |= is_other();
            }
            has_sum |= is_sum && is_other();
        }
        counted.retain(|_, counted| counted.differs && !counted.is_too_large);
        all.counting_functions = counted.into_keys().collect();
        let are_no_values =
            all.has_string_arguments || !all.counting_functions.is_empty() || has_sum;
        let has_tokens = has_nothing && !all.reporting_success.is_empty();
        (has_words || has_tokens || has_counts && are_no_values).then_some(all)
    }
}

/// Removes response values that only indicate success, and marks rejected operations as failed.
/// `is_sum` means that the object is a counter, whose adds may return the new total.
pub(crate) fn drop_acknowledgements(history: &mut History, is_sum: bool) {
    let Some(NumericResponses { has_string_arguments, counting_functions, reporting_success }) =
        NumericResponses::infer(history, is_sum)
    else {
        return;
    };
    let own = |names: SortedSet<&str>| names.into_iter().map(str::to_owned).collect();
    let (counting_functions, reporting_success): (SortedSet<String>, SortedSet<String>) =
        (own(counting_functions), own(reporting_success));
    let mut arguments: SortedMap<Process, Value> = SortedMap::new();
    // The number of ambiguous responses that each client has received so far.
    let mut incarnations: SortedMap<Process, u32> = SortedMap::new();
    for event in &mut history.events {
        let process = event.process.clone();
        if event.kind == Kind::Invoke {
            arguments.insert(process, event.value.clone());
        } else if let (Some(response_kind), Some(argument)) =
            (response_kind(event), arguments.get(&process))
        {
            let is_count = match &*event.f {
                _ if response_kind != ResponseKind::Count => true,
                "add" if is_sum => true,
                f if counting_functions.contains(f) => true,
                _ => has_string_arguments && strip_key(argument).as_text().is_some(),
            };
            let is_reported =
                response_kind != ResponseKind::Empty || reporting_success.contains(&*event.f);
            if is_count && is_reported {
                rewrite_completion(event, response_kind, argument);
            }
        }
        let incarnations = incarnations.entry(event.process.clone()).or_default();
        let incarnation = *incarnations;
        *incarnations += u32::from(
            event.kind == Kind::Info && event.error.as_ref() == Some(&ambiguous_response_error()),
        );
        if incarnation > 0 {
            event.process = event.process.with_incarnation('/', incarnation + 1);
        }
    }
}

/// Returns the error recorded for a request whose response is ambiguous.
fn ambiguous_response_error() -> Value {
    "the response indicates neither success nor failure".into()
}

/// Rewrites a completion's kind and value to match the meaning of its response.
fn rewrite_completion(event: &mut Event, response_kind: ResponseKind, argument: &Value) {
    let response_kind =
        match (response_kind, strip_key(argument).as_pair().or_else(|| argument.as_pair())) {
            (ResponseKind::FoundValue, Some((expected, _)))
                if strip_key(&event.value) == expected =>
            {
                ResponseKind::Done
            }
            // The response could be either the old value or the new one.
            (ResponseKind::FoundValue, Some((_, new))) if strip_key(&event.value) == new => {
                ResponseKind::Ambiguous
            }
            (ResponseKind::FoundValue, _) => ResponseKind::Refused,
            _ => response_kind,
        };
    let is_tried = event.f == "try-acquire" && response_kind == ResponseKind::Done;
    let bare = if is_tried { Value::Bool(true) } else { Value::Nil };
    event.value = match (event.value.as_pair(), argument.as_pair()) {
        // The response echoes the argument.
        _ if event.value == *argument && response_kind != ResponseKind::Empty => return,
        (None, _) => bare,
        (Some((own, _)), Some((key, _))) if own == key => Value::list([key.clone(), bare]),
        (Some(_), _) => return,
    };
    match response_kind {
        ResponseKind::Done | ResponseKind::Count | ResponseKind::FoundValue => {}
        ResponseKind::Refused | ResponseKind::Empty => event.kind = Kind::Fail,
        ResponseKind::Ambiguous => {
            (event.kind, event.error) = (Kind::Info, Some(ambiguous_response_error()));
        }
    }
}

fn strip_key(value: &Value) -> &Value {
    value.as_pair().map_or(value, |(_, inner)| inner)
}

fn response_kind(event: &Event) -> Option<ResponseKind> {
    let is_tried = CONDITIONAL_FUNCTIONS.contains(&&*event.f);
    if event.kind != Kind::Ok || !is_tried && !VOID_FUNCTIONS.contains(&&*event.f) {
        return None;
    }
    let no = if is_tried { ResponseKind::Refused } else { ResponseKind::Ambiguous };
    match strip_key(&event.value) {
        Value::Nil if is_tried && event.f != "release" => Some(ResponseKind::Empty),
        Value::Bool(true) => Some(ResponseKind::Done),
        Value::Bool(false) => Some(no),
        Value::Str(text) => match LoggedOutcome::from_text(text) {
            Some(LoggedOutcome::Done) => Some(ResponseKind::Done),
            Some(LoggedOutcome::Refused | LoggedOutcome::Failed) => Some(no),
            Some(LoggedOutcome::Unknown) => Some(ResponseKind::Ambiguous),
            // A transfer returns no data, so any other string must be the reason for a rejection.
            None if event.f == "transfer" => Some(ResponseKind::Refused),
            None => None,
        },
        // The new length of the string or list.
        Value::Int(_) if event.f == "append" => Some(ResponseKind::Done),
        Value::Int(_) if event.f == "cas" => Some(ResponseKind::FoundValue),
        Value::Int(_) if !is_tried => Some(ResponseKind::Count),
        _ => None,
    }
}
