//! Reads a run's `activity.jsonl`.

use std::io::BufRead;

use serde::Deserialize;

use crate::StepLine;

/// A generated ID, such as a UUID, has at least this many characters.
const ID_CHARS_MIN: usize = 16;
/// Precedes the number that stands for a secret key.
pub(crate) const MASK: &str = "***";
/// Ends the site of a call that has found nothing.
const EMPTY_SUFFIX: &str = " (empty)";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Call,
    /// Traffic that was not decoded.
    Data,
    File,
    Log,
    Crash,
    /// A server has ended, and its policy restarts it.
    Exit,
    /// A container was replaced, or that has had a consequence.
    Redeploy,
    Loss,
    Stall,
    /// A driver or an assertion of an SDK has failed.
    Failure,
    Truncated,
    #[default]
    #[serde(other)]
    Unknown,
}

/// The purpose of a call, as classified by the decoder in `squall-clients`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Purpose {
    Greeting,
    Housekeeping,
    End,
    Dequeue,
    Read,
    Script,
    #[default]
    #[serde(other)]
    Other,
}

/// The outcome of a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Outcome {
    NoRows,
    Null,
    Queued,
    Error,
    NotRun,
    #[default]
    #[serde(other)]
    Done,
}

/// The kind of a file operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Action {
    Create,
    Write,
    Sync,
    FailedSync,
    Read,
    Rename,
    #[default]
    #[serde(other)]
    Other,
}

/// The effect of a call on its transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Boundary {
    Begin,
    Commit,
    Rollback,
}

/// A node's work for one request, identified by the thread that read it and the time of that read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) struct HandlerId {
    pub(crate) ms: i64,
    ns: u32,
    thread: u32,
}

/// The origin of the request that a handler serves.
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
pub(crate) enum Sender {
    /// One of squall's clients, and the time at which it sent the request.
    Client { client: String, ms: i64 },
    /// Another node, on the connection with this number.
    Node { connection: u64 },
}

/// A call's use of one table, key or HTTP resource, as described in `squall-clients`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Access {
    pub(crate) collection: String,
    pub(crate) keys: Vec<(String, String)>,
    pub(crate) reads: bool,
    pub(crate) writes: bool,
    pub(crate) expires_ms: Option<u64>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Activity {
    pub(crate) kind: Kind,
    /// It is negative while the servers boot.
    pub(crate) ms: i64,
    pub(crate) node: String,
    pub(crate) text: String,
    pub(crate) data: String,
    pub(crate) action: Action,
    pub(crate) path: String,
    pub(crate) purpose: Purpose,
    pub(crate) to: String,
    pub(crate) connection: u64,
    pub(crate) transaction: u64,
    pub(crate) arrived_ms: Option<i64>,
    pub(crate) response: Option<Response>,
    pub(crate) site: String,
    pub(crate) accesses: Vec<Access>,
    pub(crate) boundary: Option<Boundary>,
    /// Whether the plan has delayed its request or its response.
    pub(crate) held: bool,
    pub(crate) handler: Option<HandlerId>,
    pub(crate) sender: Option<Sender>,
    /// The number of its thread or task on its node, if that was not seen serving a request.
    pub(crate) worker: Option<u64>,
    pub(crate) code: Vec<StepLine>,
    /// The history index of the request that caused it, if that is evident.
    #[serde(skip)]
    pub(crate) request: Option<u64>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Response {
    pub(crate) ms: i64,
    pub(crate) text: String,
    #[serde(default)]
    pub(crate) outcome: Outcome,
    pub(crate) arrived_ms: Option<i64>,
}

/// Leaves out the reads of files, which matter only to a conflict.
pub(crate) fn read(file: &mut dyn BufRead) -> Vec<Activity> {
    let mut lines = read_all(file);
    lines.retain(|line| line.action != Action::Read);
    lines
}

pub(crate) fn read_all(file: &mut dyn BufRead) -> Vec<Activity> {
    file.lines().map_while(Result::ok).filter_map(|it| serde_json::from_str(&it).ok()).collect()
}

pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric() && !"-_".contains(it)).filter(|it| !it.is_empty())
}

pub(crate) fn has_digit(word: &str) -> bool {
    word.contains(|it: char| it.is_ascii_digit())
}

/// Returns whether a word can identify a request. A bare number may occur anywhere.
pub(crate) fn is_id(word: &str) -> bool {
    has_digit(word) && word.len() > 2 && word.contains(char::is_alphabetic)
}

pub(crate) fn is_generated_id(word: &str) -> bool {
    word.len() >= ID_CHARS_MIN
        && is_id(word)
        && word.chars().all(|it| it.is_ascii_hexdigit() || it == '-')
}

impl Access {
    /// Returns whether both may use the same data of a store: no column rules that out.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        let separates = |column: &String| {
            let mut theirs = other.keys.iter().filter(|key| key.0 == *column).peekable();
            theirs.peek().is_some()
                && !theirs.any(|key| self.keys.contains(key))
                && !self.may_hide_equal_value(other, column)
        };
        if self.collection != other.collection {
            return false;
        }

        // An `INSERT` without a list of columns has only values.
        for (row, selection) in [(self, other), (other, self)] {
            if row.keys.first().is_some_and(|key| key.0.is_empty()) {
                let is_in_row = |value: &String| row.keys.iter().any(|key| key.1 == *value);
                return selection.keys.is_empty()
                    || row.keys.iter().chain(&selection.keys).any(|key| key.1.contains(MASK))
                    || selection.keys.iter().any(|it| is_in_row(&it.1));
            }
        }
        !self.keys.iter().any(|(column, _)| separates(column))
    }

    /// Returns whether a column has both plain and masked values. One statement may mask a value
    /// that another shows, whereas the name of a Redis key decides whether it is masked.
    fn may_hide_equal_value(&self, other: &Self, column: &str) -> bool {
        let keys = self.keys.iter().chain(&other.keys).filter(|key| key.0 == column);
        let mut are_masked = keys.map(|key| key.1.starts_with(MASK));
        are_masked.clone().any(|is_masked| is_masked) && are_masked.any(|is_masked| !is_masked)
    }

    /// Returns the words in the values of its keys, apart from secrets.
    pub(crate) fn key_words(&self) -> impl Iterator<Item = &str> {
        let values = self.keys.iter().filter(|(_, value)| !value.contains(MASK));
        values.flat_map(|(_, value)| words(value))
    }
}

impl Activity {
    pub(crate) fn reads(&self) -> bool {
        self.accesses.iter().any(|access| access.reads)
    }

    pub(crate) fn writes(&self) -> bool {
        self.accesses.iter().any(|access| access.writes)
    }

    /// Returns whether it has found nothing, or its condition has failed.
    pub(crate) fn is_empty(&self) -> bool {
        self.site.ends_with(EMPTY_SUFFIX)
            || matches!(self.outcome(), Some(Outcome::NoRows | Outcome::Null))
    }

    /// Returns its site without the outcome.
    pub(crate) fn statement(&self) -> &str {
        self.site.trim_end_matches(EMPTY_SUFFIX)
    }

    /// Returns the time by which the receiver had executed it.
    pub(crate) fn executed_ms(&self) -> Option<i64> {
        self.response.as_ref().map(|response| response.ms)
    }

    /// Returns the time at which the caller received the result.
    pub(crate) fn returned_ms(&self) -> Option<i64> {
        self.response.as_ref()?.arrived_ms
    }

    /// Returns whether both calls may use the same data.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.to == other.to
            && self.accesses.iter().any(|own| other.accesses.iter().any(|it| own.overlaps(it)))
    }

    /// Returns the read of this call whose data `writer` may change.
    pub(crate) fn read_changed_by(&self, writer: &Self) -> Option<&Access> {
        let is_changed = |read| writer.accesses.iter().any(|it| it.writes && it.overlaps(read));
        self.accesses.iter().find(|it| it.reads && self.to == writer.to && is_changed(it))
    }

    pub(crate) fn outcome(&self) -> Option<Outcome> {
        self.response.as_ref().map(|response| response.outcome)
    }

    pub(crate) fn words(&self) -> impl Iterator<Item = &str> {
        let result = self.response.as_ref().map_or("", |response| &response.text);
        [&self.text, &self.data, result].into_iter().flat_map(words)
    }

    /// Returns the words that can identify its cause. A result counts only if the call takes a job
    /// from a queue, because other reads return the rows of earlier requests.
    pub(crate) fn own_words(&self) -> impl Iterator<Item = &str> {
        let response = self.response.iter().filter(|_| self.purpose == Purpose::Dequeue);
        words(&self.text).chain(response.flat_map(|it| words(&it.text)))
    }

    /// Returns the words of its request without numbers and IDs.
    pub(crate) fn shape(&self) -> String {
        words(&self.text).filter(|word| !has_digit(word)).collect()
    }

    /// Returns its words without numbers and IDs, which all lines of its kind share.
    pub(crate) fn template(&self) -> String {
        self.words().filter(|word| !has_digit(word)).collect()
    }
}
