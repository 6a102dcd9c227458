//! The keys, rows and resources that each decoded call reads and writes.

mod keys;
mod rows;
#[cfg(test)]
mod sql_tests;
#[cfg(test)]
mod tests;

use super::sql::Verb;
use super::{Call, CallKind, Outcome};

/// A commit is named after a write among this many preceding calls.
const COMMIT_DISTANCE_MAX: usize = 4_096;
/// Further keys of one call are ignored.
const KEYS_MAX: usize = 16;
/// A key or a channel of Redis may also start with a slash.
const HTTP_METHODS: [&str; 6] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"];

/// A call's use of one table, key or HTTP resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Access {
    /// The table, or the pattern of the key or path, such as `price:*`.
    pub collection: String,
    /// The columns and values that select a part of the collection. Without any, it may use all.
    /// A secret value is `***` and a number, which is the same wherever a run uses that value.
    pub keys: Vec<(String, String)>,
    /// Whether the caller learns something about the data.
    pub reads: bool,
    /// Whether it changes the data, provided that its transaction commits.
    pub writes: bool,
    /// The lifetime that it gives the data.
    pub expires_ms: Option<u64>,
}

/// The effect of a call on its transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Boundary {
    /// It begins the transaction.
    Begin,
    /// It commits the transaction, and has not failed.
    Commit,
    /// It ends the transaction without effect.
    Rollback,
}

/// A call in the terms that all protocols share.
struct Summary {
    /// The verb and the collection.
    name: String,
    /// Whether it has found nothing, or its condition has failed.
    is_empty: bool,
    /// Whether a commit can be named after it.
    names_commit: bool,
    accesses: Vec<Access>,
}

impl Boundary {
    /// Returns the boundary that a call is, if any.
    #[must_use]
    pub fn of(call: &Call) -> Option<Self> {
        let command = call.request.text.as_deref()?;
        let is = |verb: Verb, name: &str| {
            call.statements.iter().any(|it| it.verb == verb) || command.eq_ignore_ascii_case(name)
        };

        // PostgreSQL reports the commit of a failed transaction as a rollback.
        let is_refused =
            has_failed(call) || outcome(call) == Outcome::Null || result(call) == "ROLLBACK";
        if is(Verb::Commit, "EXEC") {
            Some(if is_refused { Self::Rollback } else { Self::Commit })
        } else if is(Verb::Rollback, "DISCARD") {
            Some(Self::Rollback)
        } else {
            is(Verb::Begin, "MULTI").then_some(Self::Begin)
        }
    }

    /// Returns its name in `activity.jsonl`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Begin => "begin",
            Self::Commit => "commit",
            Self::Rollback => "rollback",
        }
    }
}

/// Returns the accesses of a call. One that has failed has none.
#[must_use]
pub fn of(call: &Call) -> Vec<Access> {
    let Some(masked) = summarize(call) else { return Vec::new() };

    // The site follows from the masked text, in which the keys of a command may be missing.
    let words = Vec::from_iter(call.words.iter().map(|word| word.text.as_str()));
    let whole = words.split_first().and_then(|(name, rest)| keys::summarize(call, name, rest));
    whole.unwrap_or(masked).accesses
}

/// Returns the *site* of one of the calls: a name without values, such as `UPDATE wallet`,
/// `GET price:* (empty)` or `COMMIT of INSERT booking`. Only calls that use data have one.
///
/// Saved plans refer to these names, so the name of a call must not change.
#[must_use]
pub fn site(calls: &[Call], index: usize) -> Option<String> {
    let call = calls.get(index)?;
    if let Some(Summary { name, is_empty, .. }) = summarize(call) {
        return Some(if is_empty { format!("{name} (empty)") } else { name });
    } else if Boundary::of(call) != Some(Boundary::Commit) {
        return None;
    }

    let earlier = calls[..index].iter().rev().take(COMMIT_DISTANCE_MAX);
    let write = earlier
        .filter(|it| it.connection == call.connection)
        .take_while(|it| Boundary::of(it).is_none())
        .filter_map(summarize)
        .find(|summary| summary.names_commit)?;
    Some(format!("COMMIT of {}", write.name))
}

fn summarize(call: &Call) -> Option<Summary> {
    use CallKind::{End, Greeting, Housekeeping};
    if matches!(call.kind, Greeting | Housekeeping | End) || has_failed(call) {
        return None;
    } else if !call.statements.is_empty() {
        return rows::summarize(call);
    }

    let words = Vec::from_iter(call.request.text.as_deref()?.split(' '));
    match words[..] {
        [method, ..] if method.starts_with('/') => Some(summarize_http(call, "POST", method)),
        [method, path, ..] if path.starts_with('/') && HTTP_METHODS.contains(&method) => {
            Some(summarize_http(call, method, path))
        }
        [command, ref arguments @ ..] => keys::summarize(call, command, arguments),
        [] => None,
    }
}

/// Takes the first segment of a path for the collection, and its first ID for the key.
fn summarize_http(call: &Call, method: &str, target: &str) -> Summary {
    let path = target.split('?').next().unwrap_or_default();
    let pattern = mask_ids(path, '/');
    let id = path.split('/').find(|segment| is_id(segment));

    let is_read = ["GET", "HEAD"].contains(&method);
    let is_refused = result(call).starts_with('4');
    let access = Access {
        collection: format!("/{}", pattern.split('/').nth(1).unwrap_or_default()),
        keys: Vec::from_iter(id.map(|id| ("id".to_owned(), id.to_owned()))),
        reads: is_read || is_refused,
        writes: !is_read && !is_refused,
        expires_ms: None,
    };
    Summary {
        name: format!("{method} {pattern}"),
        is_empty: is_refused,
        names_commit: access.writes,
        accesses: vec![access],
    }
}

fn is_id(segment: &str) -> bool {
    let is_version = matches!(segment.as_bytes(), [b'v', _]);
    segment.contains(|it: char| it.is_ascii_digit()) && !is_version
}

fn mask_ids(name: &str, separator: char) -> String {
    let segments = name.split(separator).map(|it| if is_id(it) { "*" } else { it });
    Vec::from_iter(segments).join(&separator.to_string())
}

fn outcome(call: &Call) -> Outcome {
    call.response.as_ref().map(|response| response.outcome).unwrap_or_default()
}

fn has_failed(call: &Call) -> bool {
    matches!(outcome(call), Outcome::Error | Outcome::NotRun)
}

fn result(call: &Call) -> &str {
    call.response.as_ref().and_then(|response| response.text.as_deref()).unwrap_or_default()
}
