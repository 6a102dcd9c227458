//! The accesses of SQL statements.

use super::super::sql::{Action, Field, Key, Statement, TableUse, Value, Verb};
use super::super::{Call, Outcome};
use super::{Access, KEYS_MAX, Summary, outcome};

/// The beginnings of the units of an interval, with their lengths in ms.
const UNITS: [(&str, u64); 4] = [("millisec", 1), ("ms", 1), ("sec", 1_000), ("min", 60_000)];
/// A longer ID in a result is not a key.
const ID_BYTES_MAX: usize = 64;

pub(super) fn summarize(call: &Call) -> Option<Summary> {
    let is_empty = outcome(call) == Outcome::NoRows;
    let rows = call.response.as_ref().map_or(&[][..], |response| &response.rows);
    let expires_ms = call.request.text.as_deref().and_then(find_interval);

    // Saved plans have names from before `MERGE`, `CALL` and `TRUNCATE` had sites.
    let named =
        || call.statements.iter().filter_map(|statement| Some((statement, name(statement)?)));
    let is_basic =
        |statement: &Statement| statement.verb == Verb::Select || statement.verb.is_write();
    let (_, name) = named().find(|(statement, _)| is_basic(statement)).or(named().next())?;
    let names_commit = !is_empty && named().any(|(statement, _)| statement.verb.is_write());

    // The rows of several statements cannot be told apart.
    let only_row = match (&call.statements[..], rows) {
        ([_], [row]) => &row[..],
        _ => &[],
    };
    let mut accesses = Vec::new();
    for table in call.statements.iter().flat_map(|statement| &statement.uses) {
        let writes = table.action != Action::Read && !is_empty;
        let reads = match table.action {
            Action::Read | Action::ChangeIf => true,
            Action::Insert => is_empty,
            Action::Change => is_empty || !rows.is_empty(),
        };
        let keys = find_keys(table, is_empty, only_row);
        let is_main = |statement: &Statement| statement.tables.first() == Some(&table.table);
        let expires_ms = expires_ms.filter(|_| call.statements.iter().any(is_main));
        let access = Access { collection: table.table.clone(), keys, reads, writes, expires_ms };
        if !accesses.contains(&access) {
            accesses.push(access);
        }
    }

    // A routine may take a lock, or use any table. It stands for that data.
    for statement in call.statements.iter().filter(|statement| statement.tables.is_empty()) {
        accesses.extend(statement.functions.first().map(|routine| Access {
            collection: routine.clone(),
            reads: true,
            writes: statement.verb == Verb::Call,
            expires_ms,
            ..Access::default()
        }));
    }
    Some(Summary { name, is_empty, names_commit, accesses })
}

/// Returns the verb of a statement that uses data, and its first table or routine.
fn name(statement: &Statement) -> Option<String> {
    let verb = match statement.verb {
        Verb::Select => "SELECT",
        Verb::Insert => "INSERT",
        Verb::Update => "UPDATE",
        Verb::Delete => "DELETE",
        Verb::Merge => "MERGE",
        Verb::Call => "CALL",
        Verb::Truncate => "TRUNCATE",
        _ => return None,
    };
    let shadowed = statement.uses.first().map(|first| &first.table);
    let subject = statement.tables.first().or(statement.functions.first()).or(shadowed)?;
    Some(format!("{verb} {subject}"))
}

/// Returns the values that all affected rows have, both before and after the statement.
fn find_keys(table: &TableUse, is_empty: bool, only_row: &[Field]) -> Vec<(String, String)> {
    let is_refused = is_empty && table.action == Action::Insert;
    let mut columns = Vec::new();
    for Key { column, .. } in &table.keys {
        if !columns.contains(&column) && (!is_refused || table.unique_columns.contains(column)) {
            columns.push(column);
        }
    }

    let mut keys = Vec::new();
    for column in columns {
        let known = keys.len();
        for key in table.keys.iter().filter(|key| key.column == *column) {
            let key = (key.column.clone(), key.value.text.clone());
            if keys.len() <= KEYS_MAX && !keys.contains(&key) {
                keys.push(key);
            }
        }

        // A part of a column's values would exclude rows that the statement does affect.
        if keys.len() > KEYS_MAX {
            keys.truncate(known);
        }
    }

    // In a join, two columns may be named `id`.
    let mut ids = only_row.iter().filter(|field| Some(&field.column) == table.id_column.as_ref());
    let id = ids.next().filter(|_| ids.next().is_none());
    if let Some(Field { value: Value::Literal(text), .. }) = id
        && text != "NULL"
        && text.len() <= ID_BYTES_MAX
        && keys.iter().all(|(column, _)| column != "id")
    {
        keys.push(("id".to_owned(), text.clone()));
    }
    keys
}

/// Finds a length such as `'5 seconds'` or `secs => 5`, which is often that of a lease. It only
/// guides the search, so a wrong result costs no more than a run.
fn find_interval(text: &str) -> Option<u64> {
    let text = text.to_ascii_lowercase();
    if !text.contains("interval") {
        return None;
    }

    let words = text.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty());
    let length = |count: &str, unit: &str| {
        let (_, ms) = UNITS.iter().find(|(name, _)| unit.starts_with(name))?;
        count.parse::<u64>().ok()?.checked_mul(*ms)
    };
    words.clone().zip(words.skip(1)).find_map(|(a, b)| length(a, b).or_else(|| length(b, a)))
}
