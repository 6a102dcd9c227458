//! The verbs, tables and values of SQL statements. Nothing else in squall splits their text.
//!
//! Only the outline of a statement is read. Whatever lies outside it is [`Verb::Other`] or
//! [`Value::Unknown`], never a guess.

mod clauses;
mod outline;
mod query;
mod results;
mod secrets;
#[cfg(test)]
mod tests;
mod tokens;
mod uses;

pub(super) use self::query::Query;
pub(super) use self::results::{QueryResult, Rows};
pub(super) use self::secrets::Secrecy;
pub(super) use self::tokens::{Dialect, count_parameters};
pub(super) use self::uses::{Action, Key, TableUse};

/// A statement with its parameters filled in. Names are in lower case, and are not qualified.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Statement {
    /// Its action.
    pub verb: Verb,
    /// The table that it writes or first selects from, and then those of joins and subqueries.
    pub tables: Vec<String>,
    /// The columns in a `SELECT` list, with `*` for all.
    pub columns: Vec<String>,
    /// The values of all inserted rows, and then those of `SET`.
    pub assignments: Vec<Field>,
    /// The columns in `WHERE`. Only `=` and `IN` give literals, and only outside `OR`.
    pub conditions: Vec<Field>,
    /// The functions that a `SELECT` list calls, or the procedure of a `CALL`.
    pub functions: Vec<String>,
    /// Its locking clause, or that of a subquery.
    pub lock: Lock,
    /// Whether it has `SKIP LOCKED`.
    pub skips_locked: bool,
    /// Whether it is an `INSERT` that updates or replaces an existing row.
    pub is_upsert: bool,
    /// Whether it selects repeatable read or serializable isolation.
    pub sets_isolation: bool,
    /// The tables with their keys. Those of a `WITH` clause belong to the main statement.
    pub(super) uses: Vec<TableUse>,
}

/// The action of a [`Statement`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Verb {
    /// `SELECT`.
    Select,
    /// `INSERT` or `REPLACE`.
    Insert,
    /// `UPDATE`.
    Update,
    /// `DELETE`.
    Delete,
    /// `BEGIN` or `START TRANSACTION`.
    Begin,
    /// `COMMIT` or `END`.
    Commit,
    /// `ROLLBACK` or `ABORT`.
    Rollback,
    /// `SAVEPOINT`, `RELEASE` or `ROLLBACK TO`.
    Savepoint,
    /// `LOCK`.
    Lock,
    /// A statement that manages the connection, such as `SET` or `SHOW`.
    Session,
    /// Any other statement.
    #[default]
    Other,
    /// `MERGE`.
    Merge,
    /// `CALL`.
    Call,
    /// `TRUNCATE`.
    Truncate,
}

/// The lock that a [`Statement`] requests on the rows that it selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Lock {
    /// It has no locking clause.
    #[default]
    None,
    /// `FOR SHARE`, `FOR KEY SHARE` or `LOCK IN SHARE MODE`.
    Shared,
    /// `FOR UPDATE` or `FOR NO KEY UPDATE`.
    Exclusive,
}

/// A column with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Field {
    /// The name. It is empty if an `INSERT` does not list its columns.
    pub column: String,
    /// The value.
    pub value: Value,
}

/// The value of a [`Field`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Value {
    /// A constant or a parameter, without quotes.
    Literal(String),
    /// An expression that uses the column's previous value, as in `n = n + 1`.
    Relative,
    /// Any other expression, a secret, or a value that was not decoded.
    Unknown,
}

impl Verb {
    /// Returns whether it is `INSERT`, `UPDATE` or `DELETE`.
    #[must_use]
    pub const fn is_write(self) -> bool {
        matches!(self, Self::Insert | Self::Update | Self::Delete)
    }
}
