//! The purpose and outcome of a call. Stories select calls by these values, not by their text.

/// The commands with which clients of Redis manage their connections and transactions.
const HOUSEKEEPING: [&str; 8] =
    ["", "EXEC", "HELLO", "INFO", "MULTI", "PING", "REPLCONF", "SELECT"];
/// The verbs of Redis and HTTP that change nothing.
const READS: [&str; 17] = [
    "EXISTS",
    "GET",
    "HEXISTS",
    "HGET",
    "HGETALL",
    "HMGET",
    "KEYS",
    "LLEN",
    "LRANGE",
    "MGET",
    "SCAN",
    "SISMEMBER",
    "SMEMBERS",
    "TTL",
    "ZRANGE",
    "ZRANGEBYSCORE",
    "ZSCORE",
];

/// The purpose of a [`Call`](super::Call).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum CallKind {
    /// It describes the client to the server, which may refuse that without harm.
    Greeting,
    /// It manages a connection, or begins a transaction with the default isolation.
    Housekeeping,
    /// It commits or rolls back a transaction.
    End,
    /// It takes a job from a queue.
    Dequeue,
    /// It is any other `SELECT`, or a read of Redis or HTTP.
    Read,
    /// It runs a script that it carries.
    Script,
    /// It is none of these.
    #[default]
    Other,
}

/// The result of a [`Call`](super::Call).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// It is none of the others, or was not decoded.
    #[default]
    Done,
    /// The statement has found or changed no row.
    NoRows,
    /// Redis has returned no value, as for a missing key or an aborted transaction.
    Null,
    /// The command has only been added to a transaction.
    Queued,
    /// The server has returned an error.
    Error,
    /// The server has ignored it, because of an earlier error.
    NotRun,
}

impl CallKind {
    /// Classifies a Redis command or an HTTP request by its first word, in upper case.
    pub(super) fn of(verb: &str) -> Self {
        let takes_job = ["POP", "LMOVE", "XREADGROUP"].iter().any(|part| verb.contains(part));
        match verb {
            // The name of a gRPC method does not show its purpose.
            _ if verb.starts_with('/') => Self::Other,
            "CLIENT" => Self::Greeting,
            _ if HOUSEKEEPING.contains(&verb) => Self::Housekeeping,
            _ if takes_job => Self::Dequeue,
            _ if READS.contains(&verb) => Self::Read,
            "EVAL" => Self::Script,
            _ => Self::Other,
        }
    }

    /// Returns its name in `activity.jsonl`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Greeting => "greeting",
            Self::Housekeeping => "housekeeping",
            Self::End => "end",
            Self::Dequeue => "dequeue",
            Self::Read => "read",
            Self::Script => "script",
            Self::Other => "other",
        }
    }
}

impl Outcome {
    /// Returns its name in `activity.jsonl`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::NoRows => "no-rows",
            Self::Null => "null",
            Self::Queued => "queued",
            Self::Error => "error",
            Self::NotRun => "not-run",
        }
    }
}
