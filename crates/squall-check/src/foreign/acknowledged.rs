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

use std::collections::{BTreeMap, BTreeSet};

use squall_history::{Ending, Event, History, Kind, Process, Value};

/// Functions that take an argument and return nothing.
const CHANGING: [&str; 7] = ["write", "put", "append", "enqueue", "add", "broadcast", "remove"];
/// Functions that return `false` if they changed nothing.
const REFUSING: [&str; 5] = ["cas", "acquire", "try-acquire", "release", "transfer"];

/// The meaning of a response that is not a value of the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Response {
    Done,
    /// The request was rejected: a `cas` found a different value, or another client holds the lock.
    Refused,
    /// The response is ambiguous: `false` may mean a rejection, or that the element was already
    /// present (`add`) or absent (`remove`).
    Unclear,
    /// A number, treated as a count if it cannot be the request's argument.
    Count,
    /// The value that a `cas` found; the operation succeeded if this is the expected value.
    Met,
    /// An empty response, which counts as a rejection if other requests were explicitly
    /// acknowledged.
    Nothing,
}

/// The meaning of numeric responses, as inferred from the rest of the history.
#[derive(Default)]
struct Numbers<'h> {
    /// Whether clients add or write strings, in which case a number cannot be one of their values.
    asks_texts: bool,
    /// Functions whose responses may be the new size or the number of items changed.
    count: BTreeSet<&'h str>,
    /// Functions for which some response explicitly reported success.
    reporting_success: BTreeSet<&'h str>,
}

/// A summary of one function's numeric responses.
#[derive(Default)]
struct Counted {
    /// The largest plausible count.
    max: i64,
    is_too_large: bool,
    /// Whether any response differs from its request's argument.
    differs: bool,
}

impl Counted {
    /// Returns the largest count that `f` may return, or `Some(None)` if the bound is its number of
    /// calls. A write changes one row.
    fn max_of(f: &str, is_sum: bool) -> Option<Option<i64>> {
        match f {
            "enqueue" => Some(None),
            "add" if !is_sum => Some(None),
            "write" | "put" => Some(Some(1)),
            _ => None,
        }
    }
}

impl<'h> Numbers<'h> {
    /// Returns `None` if no response needs rewriting. See [`drop_acknowledgements`] for `is_sum`.
    fn of(history: &'h History, is_sum: bool) -> Option<Self> {
        let (mut all, mut has_words, mut has_counts) = (Self::default(), false, false);
        let (mut has_sum, mut has_nothing) = (false, false);
        let mut counted: BTreeMap<&str, Counted> = BTreeMap::new();
        let mut asked: BTreeMap<&Process, &Value> = BTreeMap::new();
        for event in &history.events {
            let inner = inner(&event.value);
            if event.kind == Kind::Invoke {
                all.asks_texts |= inner.as_text().is_some();
                let length_max = Counted::max_of(&event.f, is_sum);
                if let Some(length_max) = length_max {
                    let counted = counted.entry(&event.f).or_default();
                    counted.max = length_max.unwrap_or(counted.max + 1);
                }
                if length_max.is_some() || is_sum {
                    asked.insert(&event.process, &event.value);
                }
                continue;
            }
            if event.kind == Kind::Ok && event.f == "acquire" && inner.as_int().is_some() {
                // A token is an explicit acknowledgement.
                all.reporting_success.insert(&event.f);
            }
            let Some(response_kind) = response_kind(event) else { continue };
            has_words |= !matches!(response_kind, Response::Nothing | Response::Count);
            has_nothing |= response_kind == Response::Nothing;
            has_counts |= response_kind == Response::Count;
            if response_kind == Response::Done && REFUSING.contains(&&*event.f) {
                all.reporting_success.insert(&event.f);
            }
            let is_other = || asked.get(&event.process).is_some_and(|it| **it != event.value);
            if let Some(counted) =
                counted.get_mut(&*event.f).filter(|_| response_kind == Response::Count)
            {
                let length = inner.as_int().unwrap_or(0);
                counted.is_too_large |= !(1..=counted.max).contains(&length);
                counted.differs |= is_other();
            }
            has_sum |= is_sum && is_other();
        }
        counted.retain(|_, counted| counted.differs && !counted.is_too_large);
        all.count = counted.into_keys().collect();
        let are_no_values = all.asks_texts || !all.count.is_empty() || has_sum;
        let has_tokens = has_nothing && !all.reporting_success.is_empty();
        (has_words || has_tokens || has_counts && are_no_values).then_some(all)
    }
}

/// Removes response values that only indicate success, and marks rejected operations as failed.
/// `is_sum` means that the object is a counter, whose adds may return the new total.
pub(crate) fn drop_acknowledgements(history: &mut History, is_sum: bool) {
    let Some(Numbers { asks_texts, count, reporting_success }) = Numbers::of(history, is_sum)
    else {
        return;
    };
    let own = |names: BTreeSet<&str>| names.into_iter().map(str::to_owned).collect();
    let (count, reporting_success): (BTreeSet<String>, BTreeSet<String>) =
        (own(count), own(reporting_success));
    let mut asked: BTreeMap<Process, Value> = BTreeMap::new();
    // The number of ambiguous responses that each client has received so far.
    let mut lives: BTreeMap<Process, u32> = BTreeMap::new();
    for event in &mut history.events {
        let process = event.process.clone();
        if event.kind == Kind::Invoke {
            asked.insert(process, event.value.clone());
        } else if let (Some(response_kind), Some(argument)) =
            (response_kind(event), asked.get(&process))
        {
            let is_count = match &*event.f {
                _ if response_kind != Response::Count => true,
                "add" if is_sum => true,
                f if count.contains(f) => true,
                _ => asks_texts && inner(argument).as_text().is_some(),
            };
            let is_told =
                response_kind != Response::Nothing || reporting_success.contains(&*event.f);
            if is_count && is_told {
                settle(event, response_kind, argument);
            }
        }
        let lives = lives.entry(event.process.clone()).or_default();
        let life = *lives;
        *lives += u32::from(event.kind == Kind::Info && event.error.as_ref() == Some(&unclear()));
        if life > 0 {
            event.process = event.process.life('/', life + 1);
        }
    }
}

/// Returns the error recorded for a request whose response is ambiguous.
fn unclear() -> Value {
    "the response indicates neither success nor failure".into()
}

/// Rewrites a completion's kind and value to match the meaning of its response.
fn settle(event: &mut Event, response_kind: Response, argument: &Value) {
    let response_kind =
        match (response_kind, inner(argument).as_pair().or_else(|| argument.as_pair())) {
            (Response::Met, Some((expected, _))) if inner(&event.value) == expected => {
                Response::Done
            }
            // The response could be either the old value or the new one.
            (Response::Met, Some((_, new))) if inner(&event.value) == new => Response::Unclear,
            (Response::Met, _) => Response::Refused,
            _ => response_kind,
        };
    let is_tried = event.f == "try-acquire" && response_kind == Response::Done;
    let bare = if is_tried { Value::Bool(true) } else { Value::Nil };
    event.value = match (event.value.as_pair(), argument.as_pair()) {
        // The response echoes the argument.
        _ if event.value == *argument && response_kind != Response::Nothing => return,
        (None, _) => bare,
        (Some((own, _)), Some((key, _))) if own == key => Value::list([key.clone(), bare]),
        (Some(_), _) => return,
    };
    match response_kind {
        Response::Done | Response::Count | Response::Met => {}
        Response::Refused | Response::Nothing => event.kind = Kind::Fail,
        Response::Unclear => (event.kind, event.error) = (Kind::Info, Some(unclear())),
    }
}

fn inner(value: &Value) -> &Value {
    value.as_pair().map_or(value, |(_, inner)| inner)
}

fn response_kind(event: &Event) -> Option<Response> {
    let is_tried = REFUSING.contains(&&*event.f);
    if event.kind != Kind::Ok || !is_tried && !CHANGING.contains(&&*event.f) {
        return None;
    }
    let no = if is_tried { Response::Refused } else { Response::Unclear };
    match inner(&event.value) {
        Value::Nil if is_tried && event.f != "release" => Some(Response::Nothing),
        Value::Bool(true) => Some(Response::Done),
        Value::Bool(false) => Some(no),
        Value::Str(word) => match Ending::of_word(word) {
            Some(Ending::Done) => Some(Response::Done),
            Some(Ending::Refused | Ending::Failed) => Some(no),
            Some(Ending::Unknown) => Some(Response::Unclear),
            // A transfer returns no data, so any other string must be the reason for a rejection.
            None if event.f == "transfer" => Some(Response::Refused),
            None => None,
        },
        // The new length of the string or list.
        Value::Int(_) if event.f == "append" => Some(Response::Done),
        Value::Int(_) if event.f == "cas" => Some(Response::Met),
        Value::Int(_) if !is_tried => Some(Response::Count),
        _ => None,
    }
}
