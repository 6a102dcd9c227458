//! Turns the recorded statements of SQLite into calls, like those of a database on another node.

#[cfg(test)]
mod tests;

use squall_collections::SortedMap;

use super::sql::{Dialect, Query, QueryResult, Rows, Secrecy, Statement, Verb};
use super::text::{bound, describe_payload};
use super::{Call, CallKind, Message, SqliteResult, SqliteStatement, SqliteValue};

/// The text of a value that was not observed.
const UNKNOWN: &str = "?";
/// The words of the common primary result codes, for a program that has not asked for a message.
const ERRORS: [(i32, &str); 5] = [
    (5, "database is locked"),
    (6, "database table is locked"),
    (10, "disk I/O error"),
    (13, "database or disk is full"),
    (19, "constraint failed"),
];

#[derive(Default)]
struct Connection {
    number: u64,
    /// The index of the first call of its open transaction.
    transaction: Option<usize>,
    /// The name of the savepoint that has begun that transaction, if `BEGIN` has not.
    outermost_savepoint: Option<String>,
}

/// The connections to SQLite, by their node and their number there.
#[derive(Default)]
pub(super) struct Connections(SortedMap<(usize, u64), Connection>);

impl Connections {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Adds a statement to `calls`. A new connection gets the number `unused_number`.
    pub(super) fn add_statement(
        &mut self,
        mark: usize,
        node: usize,
        statement: &SqliteStatement,
        unused_number: u64,
        calls: &mut Vec<Call>,
    ) {
        let values = Vec::from_iter(statement.parameters.iter().map(to_literal));
        let query = Query::new(&statement.sql, Dialect::Sqlite, &values);
        if may_have_unnamed_secret(&query) {
            return;
        }

        let message = |text: String| Message {
            sent: mark,
            arrived: Some(mark),
            text: Some(bound(text)),
            ..Message::default()
        };
        let response = statement.result.as_ref().map(|result| {
            let QueryResult { text, outcome, rows } = describe_result(statement, result, &query);
            Message { outcome, rows, ..message(text) }
        });
        let mut call = Call {
            from: node,
            to: node,
            kind: query.kind,
            statements: query.statements.clone(),
            request: message(query.text.clone()),
            response,
            ..Call::default()
        };

        let new = || Connection { number: unused_number, ..Connection::default() };
        let connection = self.0.entry((node, statement.connection)).or_insert_with(new);
        let has_succeeded = statement.result.as_ref().is_some_and(|own| own.error_code.is_none());
        connection.add_to_transaction(&mut call, calls.len(), has_succeeded);
        calls.push(call);
    }
}

impl Connection {
    /// An error may also end a transaction. Its `COMMIT` then fails, so it counts as rolled back.
    fn add_to_transaction(&mut self, call: &mut Call, index: usize, has_succeeded: bool) {
        if has_succeeded {
            self.translate_savepoint(call);
        }
        call.connection = self.number;
        call.transaction = self.transaction.unwrap_or(index);

        for statement in call.statements.iter().filter(|_| has_succeeded) {
            match statement.verb {
                Verb::Begin => {
                    self.transaction = Some(index);
                    call.transaction = index;
                }
                Verb::Commit | Verb::Rollback => {
                    self.transaction = None;
                    self.outermost_savepoint = None;
                }
                _ => {}
            }
        }
    }

    /// Outside a transaction, a savepoint acts as `BEGIN`, and its release as `COMMIT`.
    fn translate_savepoint(&mut self, call: &mut Call) {
        let [Statement { verb: verb @ Verb::Savepoint, .. }] = &mut call.statements[..] else {
            return;
        };
        let text = call.request.text.as_deref().unwrap_or_default().to_lowercase();
        let name = text.trim_end_matches([';', ' ']).rsplit(' ').next().map(str::to_owned);
        if text.starts_with("savepoint") && self.transaction.is_none() {
            *verb = Verb::Begin;
            self.outermost_savepoint = name;
        } else if text.starts_with("release") && name == self.outermost_savepoint {
            *verb = Verb::Commit;
            call.kind = CallKind::End;
        }
    }
}

/// Returns whether a query uses no data, and may have a secret that no name of a column reveals.
fn may_have_unnamed_secret(query: &Query) -> bool {
    query.statements.iter().any(|statement| match statement.verb {
        // For its log, Django passes the parameters of each statement to `SELECT QUOTE(?)`.
        Verb::Select => statement.tables.is_empty() && query.statements.len() == 1,
        // With SQLCipher, a pragma such as `key` or `rekey` holds the database's password.
        Verb::Session => query.text.to_lowercase().replace("foreign_key", "").contains("key"),
        _ => false,
    })
}

fn to_literal(value: &SqliteValue) -> String {
    match value {
        SqliteValue::Null => "NULL".to_owned(),
        SqliteValue::Integer(number) => number.to_string(),
        // JavaScript binds every number as a float, which equals the integer in a row's key.
        SqliteValue::Real(number) => format!("{number:?}").trim_end_matches(".0").to_owned(),
        SqliteValue::Text(text) => format!("'{}'", text.replace('\'', "''")),
        SqliteValue::Blob => "(binary)".to_owned(),
        SqliteValue::Unknown => UNKNOWN.to_owned(),
    }
}

fn describe_result(
    statement: &SqliteStatement,
    result: &SqliteResult,
    query: &Query,
) -> QueryResult {
    if let Some(code) = result.error_code {
        let known = ERRORS.iter().find(|(primary, _)| *primary == code & 0xff);
        let fallback = known.map_or_else(|| format!("code {code}"), |(_, text)| (*text).to_owned());
        let message = result.error_message.as_ref().unwrap_or(&fallback);
        return QueryResult::error(query.describe_error(message.as_bytes()));
    }
    if let Some(rows) = describe_rows(statement, result, query) {
        return rows;
    }

    // The count of changes may stem from an earlier statement, unless this one writes.
    match (&query.statements[..], result.changes) {
        ([only], Some(count)) if only.verb.is_write() => QueryResult::of_count(count),
        ([only], _) if only.verb == Verb::Select && !statement.is_script => {
            QueryResult::of_count(0)
        }
        _ => QueryResult::done(""),
    }
}

fn describe_rows(
    statement: &SqliteStatement,
    result: &SqliteResult,
    query: &Query,
) -> Option<QueryResult> {
    // A column whose name the program has not asked for may be any that the query selects.
    let mut selected = query.statements.iter().flat_map(|own| &own.columns);
    let may_be_secret = query.names_secret()
        || query.statements.iter().any(|own| own.verb != Verb::Select)
        || selected.any(|column| column == "*");
    let secrecy_of = |name: &str| match name {
        "" if may_be_secret => Secrecy::All,
        _ => Secrecy::of(name),
    };

    let mut rows = Rows::default();
    for values in &result.rows {
        let describe = |index: usize| {
            let name = statement.columns.get(index).map_or("", String::as_str);
            let literal = match values.get(index).unwrap_or(&SqliteValue::Unknown) {
                SqliteValue::Text(text) => to_literal(
                    &describe_payload(text.as_bytes()).map_or(SqliteValue::Blob, SqliteValue::Text),
                ),
                value => to_literal(value),
            };
            (name, secrecy_of(name), literal)
        };
        let width = values.len().max(statement.columns.len()).max(1);
        rows.push(&Vec::from_iter((0..width).map(describe)), query);
    }
    if result.has_more_rows {
        rows.elide_if_full();
    }
    rows.finish()
}
