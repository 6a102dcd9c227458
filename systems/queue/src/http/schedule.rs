//! Refusal of schedules that the queue cannot honor.
//!
//! An unknown field normally causes only a warning. One that asks for a later time is an error,
//! because the task would otherwise run at once.

use std::collections::BTreeMap;
use std::ops::Range;

use axum::http::{HeaderMap, StatusCode};
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use squall_web::{Error, Warnings};

use super::fields::WholeNumber;

/// Valid values of `executeAt`: the years 2001 to 2286. A duration, or a current time in seconds,
/// microseconds or nanoseconds, is outside this range.
const EXECUTE_AT_RANGE: Range<u64> = 1_000_000_000_000..10_000_000_000_000;
const EXECUTE_AT_SPELLINGS: [&str; 3] = ["executeAt", "execute_at", "execute-at"];
/// Maximum length of a field name that is examined, in bytes. A longer one gets a warning.
const NAME_BYTES_MAX: usize = 80;

/// Objects in which other queues take a job's options.
const OPTION_OBJECTS: [&str; 6] = ["config", "job", "options", "opts", "params", "settings"];
/// A name that contains one of these asks for a later time, whatever the request.
const DELAY_STEMS: [&str; 13] = [
    "backoff",
    "countdown",
    "defer",
    "delay",
    "executeat",
    "nextattempt",
    "notbefore",
    "postpone",
    "retryafter",
    "retryat",
    "retryin",
    "schedul",
    "snooze",
];
/// In a new task, a name with one of these words does too.
const SCHEDULE_WORDS: [&str; 16] = [
    "after",
    "cron",
    "crontab",
    "due",
    "eta",
    "every",
    "interval",
    "later",
    "nbf",
    "recurrence",
    "recurring",
    "repeat",
    "sleep",
    "until",
    "wait",
    "when",
];
/// So does a name that begins with one of these verbs and continues with one of the time words.
const START_VERBS: [&str; 17] = [
    "available",
    "begin",
    "deliver",
    "delivery",
    "dispatch",
    "exec",
    "execute",
    "execution",
    "fire",
    "perform",
    "process",
    "ready",
    "run",
    "send",
    "start",
    "trigger",
    "visible",
];
const TIME_WORDS: [&str; 12] =
    ["after", "at", "date", "from", "in", "ms", "on", "sec", "time", "ts", "unix", "utc"];

/// The kind of request whose body is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestKind {
    /// `POST /task`, which can be scheduled with `executeAt`.
    NewTask,
    /// A failure report or a requeue, for which the queue chooses the time.
    Retry,
}

impl RequestKind {
    /// Parses a request body.
    ///
    /// # Errors
    /// Returns 400 if the body has the wrong structure, or an unsupported schedule.
    pub(super) fn parse<T: DeserializeOwned>(
        self,
        body: &RawValue,
        warnings: &Warnings,
    ) -> Result<T, Error> {
        self.check_fields(body)?;
        let mut json = serde_json::Deserializer::from_str(body.get());
        warnings.deserialize(&mut json).map_err(|error| {
            Error::new(StatusCode::BAD_REQUEST, "Invalid JSON")
                .with_field("detail", error.to_string())
        })
    }

    /// Checks the fields of a request body.
    ///
    /// # Errors
    /// Returns 400 if the body has an unsupported schedule.
    pub(super) fn check_fields(self, body: &RawValue) -> Result<(), Error> {
        for (name, value) in object_fields(body) {
            if self == Self::NewTask && EXECUTE_AT_SPELLINGS.contains(&&*name) {
                if serde_json::from_str::<Option<WholeNumber>>(value.get()).is_err() {
                    let text = "executeAt must be Unix time in milliseconds, as a number";
                    return Err(Error::new(StatusCode::BAD_REQUEST, text));
                }
                continue;
            }
            self.check_field(&name, value.get())?;
            if OPTION_OBJECTS.contains(&&*name) {
                for (option, value) in object_fields(value) {
                    self.check_field(&option, value.get())?;
                }
            }
        }
        Ok(())
    }

    /// Checks a field or a query parameter that the queue would ignore.
    ///
    /// # Errors
    /// Returns 400 if it asks for a later time.
    pub(super) fn check_field(self, name: &str, value: &str) -> Result<(), Error> {
        let is_unset = ["", "\"\"", "0", "false", "null"].contains(&value);
        if is_unset || name.len() > NAME_BYTES_MAX || !self.is_schedule(name) {
            return Ok(());
        }

        let advice = match self {
            Self::NewTask => {
                "to schedule a task, put executeAt at the top level of the body, as Unix time in \
                 milliseconds. Other data belongs in payload"
            }
            Self::Retry => "the queue chooses the time of the next attempt",
        };
        Err(Error::new(StatusCode::BAD_REQUEST, &format!("'{name}' is not supported: {advice}")))
    }

    /// Checks the headers of a request, such as RabbitMQ's `x-delay`.
    ///
    /// # Errors
    /// Returns 400 if one asks for a later time.
    pub(super) fn check_headers(self, headers: &HeaderMap) -> Result<(), Error> {
        for (name, value) in headers {
            // Only a name's start counts, since proxies and cron services add their own times.
            let own_name = name.as_str().trim_start_matches("x-").replace(['-', '_'], "");
            if DELAY_STEMS.iter().chain(&["runat"]).any(|stem| own_name.starts_with(stem)) {
                self.check_field(&own_name, &String::from_utf8_lossy(value.as_bytes()))?;
            }
        }
        Ok(())
    }

    fn is_schedule(self, name: &str) -> bool {
        let words = split_words(name);
        let joined = words.concat();
        let is_typo = |of: &str, edits: usize| strsim::damerau_levenshtein(&joined, of) <= edits;
        if DELAY_STEMS.iter().any(|stem| joined.contains(stem))
            || is_typo("executeat", 2)
            || joined.starts_with('d') && is_typo("delay", 1)
        {
            return true;
        }

        // A failure report may describe its attempt with names such as `startTime`.
        let is_time = |rest: &str| TIME_WORDS.iter().any(|word| rest.starts_with(word));
        self == Self::NewTask
            && (["at", "date", "in", "time"].contains(&&*joined)
                || words.iter().any(|word| SCHEDULE_WORDS.contains(&word.as_str()))
                || START_VERBS.iter().filter_map(|verb| joined.strip_prefix(verb)).any(is_time)
                || is_future_time(&words))
    }
}

/// Checks the unit of `executeAt`. 0 means that the task has no schedule.
///
/// # Errors
/// Returns 400 if the value is not plausible as Unix time in milliseconds.
pub(super) fn check_execute_at(value: u64, now_ms: u64) -> Result<(), Error> {
    if value == 0 || EXECUTE_AT_RANGE.contains(&value) {
        return Ok(());
    }
    let text =
        format!("executeAt must be Unix time in milliseconds, such as {now_ms}, not {value}");
    Err(Error::new(StatusCode::BAD_REQUEST, &text))
}

/// Returns the fields of an object, or none for any other value.
fn object_fields(value: &RawValue) -> BTreeMap<String, &RawValue> {
    serde_json::from_str(value.get()).unwrap_or_default()
}

/// Returns whether a name has the form of `publishAt`, as opposed to `createdAt` or `sentAt`.
fn is_future_time(words: &[String]) -> bool {
    matches!(words, [.., verb, last] if last == "at" && !verb.ends_with("ed") && verb != "sent")
}

/// Splits a name in camel, snake or kebab case into lowercase words.
fn split_words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lowercase = false;
    for letter in name.chars() {
        if follows_lowercase && letter.is_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if letter.is_alphanumeric() { letter.to_ascii_lowercase() } else { ' ' });
        follows_lowercase = letter.is_lowercase();
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}
