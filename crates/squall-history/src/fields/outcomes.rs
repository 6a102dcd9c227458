//! Infers the outcome of a request from the status words and fields that programs log.
//!
//! Case and separators are ignored, so `timedOut` matches `timed_out`.

use super::invocations::QUERY_FUNCTIONS;
use crate::event::{Event, Kind};
use crate::value::Value;

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoggedOutcome {
    /// The request succeeded.
    Done,
    /// The request definitely had no effect.
    Refused,
    /// An unspecified failure. It may mean that a lock was taken, or that a server failed after
    /// applying the request.
    Failed,
    /// The outcome is unknown.
    Unknown,
}

/// Words that indicate an outcome when they make up the entire string.
const OUTCOME_WORDS: [(LoggedOutcome, &[&str]); 4] = [
    (
        LoggedOutcome::Done,
        &[
            "ok",
            "okay",
            "yes",
            "true",
            "success",
            "successful",
            "succeeded",
            "done",
            "committed",
            "commit",
            "applied",
            "complete",
            "completed",
            "acquired",
            "granted",
            "stored",
        ],
    ),
    (
        LoggedOutcome::Refused,
        &[
            "no",
            "false",
            "busy",
            "taken",
            "denied",
            "refused",
            "rejected",
            "reject",
            "abort",
            "aborted",
            "rollback",
            "rolledback",
            "conflict",
            "mismatch",
            "invalid",
            "notfound",
            "badrequest",
            "preconditionfailed",
        ],
    ),
    (LoggedOutcome::Failed, &["fail", "failed", "failure"]),
    (
        LoggedOutcome::Unknown,
        &["error", "err", "timeout", "timedout", "unavailable", "unknown", "unsure", "cancelled"],
    ),
];

/// Substrings of statuses and errors from gRPC, HTTP, operating systems and databases. The first
/// match wins.
const OUTCOME_SUBSTRINGS: [(LoggedOutcome, &[&str]); 3] = [
    (
        LoggedOutcome::Refused,
        &[
            "precondition",
            "invalid",
            "notfound",
            "alreadyexist",
            "denied",
            "reject",
            "refused",
            "abort",
            "rollback",
            "rolledback",
            "conflict",
            "serializationfailure",
            "busy",
            "mismatch",
            "badrequest",
            "unauth",
            "forbidden",
            "unimplemented",
            "notsupported",
            "unsupported",
            "outofrange",
        ],
    ),
    (
        LoggedOutcome::Unknown,
        &[
            "timeout",
            "timedout",
            "deadline",
            "unavailable",
            "unreachable",
            "cancel",
            "crash",
            "pending",
            "reset",
            "closed",
            "hangup",
            "brokenpipe",
            "eof",
            "disconnect",
            "noresponse",
            "noreply",
            "noanswer",
            "notleader",
            "noleader",
            "interrupt",
            "lost",
        ],
    ),
    (LoggedOutcome::Failed, &["fail", "error", "exception", "internal", "unknown", "exhausted"]),
];

/// Fields that indicate whether a request succeeded.
const SUCCESS_FIELDS: [&str; 19] = [
    "success",
    "successful",
    "succeeded",
    "issuccess",
    "ok",
    "committed",
    "applied",
    "acquired",
    "granted",
    "locked",
    "obtained",
    "gotlock",
    "haslock",
    "gotit",
    "swapped",
    "exchanged",
    "accepted",
    "updated",
    "acked",
];
/// Fields that, if true, indicate that a request had no effect.
const REFUSAL_FIELDS: [&str; 4] = ["aborted", "rolledback", "rejected", "refused"];
/// Fields that hold an HTTP-style status code or a status word.
const STATUS_FIELDS: [&str; 8] =
    ["status", "state", "statuscode", "httpstatus", "httpcode", "responsecode", "code", "outcome"];
/// Fields that hold an error.
const ERROR_FIELDS: [&str; 9] = [
    "error",
    "err",
    "errors",
    "errormessage",
    "errorcode",
    "errno",
    "errmsg",
    "failure",
    "exception",
];
/// Fields that may explain a failure, but can hold anything after a success.
const REASON_FIELDS: [&str; 10] = [
    "reason", "cause", "detail", "details", "message", "msg", "reply", "response", "result", "info",
];
/// Fields that, if true, indicate an unknown outcome. A number in them is a configured limit
/// instead.
const UNKNOWN_OUTCOME_FLAGS: [&str; 13] = [
    "failed",
    "timeout",
    "timedout",
    "istimeout",
    "iserror",
    "unknown",
    "isunknown",
    "outcomeunknown",
    "indeterminate",
    "ambiguous",
    "uncertain",
    "crashed",
    "pending",
];
/// Maximum number of characters examined in a string.
const CHARS_MAX: usize = 40;

/// Normalizes a short string to its letters and digits, in lower case.
#[must_use]
pub fn normalize_name(text: &str) -> String {
    let all = text.chars().filter(|c| c.is_alphanumeric());
    all.take(CHARS_MAX).flat_map(char::to_lowercase).collect()
}

/// Maximum length of a known field name.
const NAME_MAX: usize = 16;

/// A field name normalized as by [`normalize_name`]. It avoids allocating, since there may be
/// millions.
struct NormalizedName {
    letters: [u8; NAME_MAX],
    /// 0 if the name is too long or not ASCII, so that it matches no known name.
    length: usize,
}

impl NormalizedName {
    fn new(field: &str) -> Self {
        let mut called = Self { letters: [0; NAME_MAX], length: 0 };
        for byte in field.bytes().filter(|byte| byte.is_ascii_alphanumeric() || !byte.is_ascii()) {
            if called.length == NAME_MAX || !byte.is_ascii() {
                called.length = 0;
                break;
            }
            called.letters[called.length] = byte.to_ascii_lowercase();
            called.length += 1;
        }
        called
    }

    fn is_one_of(&self, names: &[&str]) -> bool {
        let letters = &self.letters[..self.length];
        names.iter().any(|name| name.as_bytes() == letters)
    }
}

/// Returns whether a normalized field name is in `names`, which must contain only lower-case
/// letters and digits.
pub(super) fn matches_name(field: &str, names: &[&str]) -> bool {
    NormalizedName::new(field).is_one_of(names)
}

/// Returns whether the value of an error field is an actual error. Many programs always write the
/// field, and use `""`, `0` or `[]` on success.
#[must_use]
pub(crate) fn indicates_error(value: &Value) -> bool {
    // Go prints `<nil>`, and Python `None`.
    const NULL_SPELLINGS: [&str; 9] =
        ["", "none", "null", "nil", "undefined", "noerror", "ok", "success", "false"];
    match value {
        Value::Nil | Value::Bool(false) | Value::Int(0) => false,
        Value::List(parts) | Value::Set(parts) => !parts.is_empty(),
        value => !value
            .as_text()
            .is_some_and(|text| NULL_SPELLINGS.contains(&normalize_name(text).as_str())),
    }
}

impl LoggedOutcome {
    /// Interprets a whole response such as `"OK"` or `"timed out"`. Returns `None` for an ordinary
    /// value.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        // A long string cannot be a status word.
        if text.len() > CHARS_MAX {
            return None;
        }
        let word = normalize_name(text);
        OUTCOME_WORDS.iter().find(|(_, words)| words.contains(&&*word)).map(|(ending, _)| *ending)
    }

    /// Interprets a status such as `200`, `"DEADLINE_EXCEEDED"` or `"500 Internal Server Error"`.
    #[must_use]
    pub(crate) fn from_status(status: &Value) -> Option<Self> {
        let text = status.as_text().unwrap_or_default();
        let number = text.split_ascii_whitespace().next().and_then(|first| first.parse().ok());
        match status.as_int().or(number) {
            Some(0 | 100..=399) => Some(Self::Done),
            // The client or the server gave up waiting.
            Some(408 | 499 | 500..=599) => Some(Self::Unknown),
            Some(400..=498) => Some(Self::Refused),
            Some(_) => None,
            None => Self::from_text(text).or_else(|| {
                let word = normalize_name(text);
                let has = |(_, parts): &&(Self, &[&str])| parts.iter().any(|it| word.contains(it));
                OUTCOME_SUBSTRINGS.iter().find(has).map(|(ending, _)| *ending)
            }),
        }
    }

    /// Interprets a field that reports an outcome, such as `"success":false` or `"status":409`.
    #[must_use]
    pub fn from_field(field: &str, value: &Value) -> Option<Self> {
        let called = NormalizedName::new(field);
        let is_one_of = |names: &[&str]| called.is_one_of(names);
        let flag = match value {
            Value::Bool(flag) => Some(*flag),
            Value::Int(number @ (0 | 1)) => Some(*number == 1),
            value => match value.as_text() {
                Some(text) if text.eq_ignore_ascii_case("true") => Some(true),
                Some(text) if text.eq_ignore_ascii_case("false") => Some(false),
                _ => None,
            },
        };
        if is_one_of(&SUCCESS_FIELDS) {
            Some(if flag == Some(false) { Self::Refused } else { Self::Done })
        } else if is_one_of(&REFUSAL_FIELDS) {
            Some(if flag == Some(true) { Self::Refused } else { Self::Done })
        } else if is_one_of(&STATUS_FIELDS) {
            Self::from_status(value)
        } else if is_one_of(&ERROR_FIELDS) {
            let why = Self::from_status(value).filter(|ending| *ending != Self::Done);
            Some(if indicates_error(value) { why.unwrap_or(Self::Failed) } else { Self::Done })
        } else if is_one_of(&UNKNOWN_OUTCOME_FLAGS) {
            let is_number = matches!(value, Value::Int(_) | Value::Number(_));
            Some(if flag == Some(true) && !is_number { Self::Unknown } else { Self::Done })
        } else {
            None
        }
    }

    /// Returns whether a field holds a status, whether or not its value is recognized.
    #[must_use]
    pub fn is_status_field(field: &str) -> bool {
        matches_name(field, &STATUS_FIELDS)
    }

    /// Returns whether a field is a plain success flag. Many programs log every response as `ok`,
    /// so a false flag does not contradict that type.
    fn is_success_flag(field: &str) -> bool {
        matches_name(field, &SUCCESS_FIELDS)
    }

    /// Returns the precedence of this outcome among an event's fields. A timeout overrides a plain
    /// `false`, and a conflict overrides a generic error.
    fn precedence(self, field: &str) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Refused if Self::is_success_flag(field) => 2,
            Self::Refused => 3,
            Self::Unknown => 4,
        }
    }
}

/// A field that indicates that a request did not succeed.
#[derive(Clone, Copy, Debug)]
pub struct FailureField<'e> {
    /// The field's name.
    pub field: &'e str,
    /// The field's value.
    pub value: &'e Value,
    outcome: LoggedOutcome,
}

impl<'e> FailureField<'e> {
    /// Returns the highest-precedence objection in an `ok` event, if any.
    #[must_use]
    pub fn find(event: &'e Event) -> Option<Self> {
        if event.kind != Kind::Ok {
            return None;
        }
        let error = event.error.as_ref().map(|value| ("error", value));
        let exception = event.exception.as_deref().map(|value| ("exception", value));
        let fields = || {
            let others = event.other.iter().map(|(field, value)| (&**field, value));
            error.into_iter().chain(exception).chain(others)
        };
        let objection = |(field, value): (&'e str, &'e Value)| {
            let outcome = LoggedOutcome::from_field(field, value)
                .filter(|outcome| *outcome != LoggedOutcome::Done)?;
            Some(Self { field, value, outcome })
        };
        let weight = |it: &Self| it.outcome.precedence(it.field);
        // On a tie, the first field wins.
        let heaviest = |a: Self, b: Self| if weight(&b) > weight(&a) { b } else { a };
        let own = fields().filter_map(objection).reduce(heaviest)?;
        let reasons = fields().filter(|(field, _)| matches_name(field, &REASON_FIELDS));
        let reasons = reasons.filter_map(|(field, value)| {
            let outcome = value.as_text().and_then(|_| LoggedOutcome::from_status(value));
            let outcome = outcome
                .filter(|it| matches!(it, LoggedOutcome::Refused | LoggedOutcome::Unknown))?;
            Some(Self { field, value, outcome })
        });
        Some(reasons.fold(own, heaviest))
    }

    /// Returns whether the field contradicts the type `ok`.
    #[must_use]
    pub fn contradicts_ok(&self) -> bool {
        !LoggedOutcome::is_success_flag(self.field)
    }
}

/// Returns whether a function is read-only, so that any failure is definite. `dequeue` is not: the
/// item is gone even if the response is lost.
fn is_read_only(function: &str) -> bool {
    let is_query = QUERY_FUNCTIONS.contains(&function) && function != "dequeue";
    is_query || ["contains", "history"].contains(&function)
}

/// Downgrades an `ok` event whose fields report an error. It becomes `fail` for a refusal or a
/// read, and otherwise `info`, since a write that returned an error may have taken effect.
pub fn downgrade_ok_on_error(event: &mut Event) {
    let Some(FailureField { field, value, outcome }) = FailureField::find(event) else { return };
    let is_refusal = outcome == LoggedOutcome::Refused;
    let status = (is_refusal && LoggedOutcome::is_status_field(field)).then(|| value.clone());
    let is_certain = is_refusal || is_read_only(&event.f);
    event.kind = if is_certain { Kind::Fail } else { Kind::Info };
    event.error = event.error.take().filter(indicates_error).or(status);
}
