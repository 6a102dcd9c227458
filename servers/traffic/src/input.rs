//! The observations that a [`Decoder`](crate::Decoder) reads.

use std::sync::Arc;

/// A part of a TCP stream.
#[derive(Clone, Debug, Default)]
pub struct Transfer {
    /// The receiving end. The end that connected is even, and the other one is the next number.
    pub end: u64,
    /// The receiving node.
    pub to: usize,
    /// Whether it follows a pause, or data in the other direction.
    pub starts_burst: bool,
    /// The number of bytes.
    pub length: usize,
    /// The first of those bytes.
    pub bytes: Vec<u8>,
}

/// One execution of an SQL statement by SQLite. It may contain secrets.
#[derive(Clone, Debug, Default)]
pub struct SqliteStatement {
    /// The file of the connection's main database.
    pub path: Arc<str>,
    /// Whether the other nodes have the same file at that path.
    pub is_shared: bool,
    /// The number of the connection on its node.
    pub connection: u64,
    /// The text, with its parameters.
    pub sql: Arc<str>,
    /// The bound values, starting with parameter 1.
    pub parameters: Vec<SqliteValue>,
    /// The names of the result's columns. Those that the program has not asked for are empty.
    pub columns: Vec<String>,
    /// Whether it was passed to `sqlite3_exec`, whose rows are not recorded.
    pub is_script: bool,
    /// The result, if SQLite has returned one.
    pub result: Option<SqliteResult>,
}

/// The result of a [`SqliteStatement`], as far as the program has asked for it.
#[derive(Clone, Debug, Default)]
pub struct SqliteResult {
    /// The time at which the program received it.
    pub returned_ms: u64,
    /// The first rows.
    pub rows: Vec<Vec<SqliteValue>>,
    /// Whether the program has fetched further rows.
    pub has_more_rows: bool,
    /// The number of rows that the connection's latest write has changed.
    pub changes: Option<u64>,
    /// The result code, if it has failed.
    pub error_code: Option<i32>,
    /// The description of that failure.
    pub error_message: Option<String>,
}

/// A parameter or a column of a [`SqliteStatement`].
#[derive(Clone, Debug, Default, PartialEq)]
pub enum SqliteValue {
    /// It was not observed, or is too long.
    #[default]
    Unknown,
    /// `NULL`.
    Null,
    /// An integer.
    Integer(i64),
    /// A floating-point number.
    Real(f64),
    /// A string.
    Text(String),
    /// Binary data, which is not recorded.
    Blob,
}
