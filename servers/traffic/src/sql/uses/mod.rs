//! Finds each use of a table in a statement, with the keys that all the rows it touches must have.
//!
//! A key that is missing only makes two statements seem to share a row. A wrong key hides a
//! conflict. So whatever is not understood gives no key.

mod sources;
mod values;

use self::sources::Sources;
use self::values::read_value;
use super::clauses::{
    Tokens, after, before, enclosed, find, has_phrase, names, parenthesized, split, take_name,
};
use super::tokens::Token;
use crate::pseudonyms::KeyValue;

/// The maximum nesting depth. Deeper parts of a statement are ignored.
const DEPTH_MAX: usize = 16;
/// The keywords that end a list of tables or assignments, or a condition.
const CLAUSES: &[&str] = &[
    "FETCH",
    "FOR",
    "FROM",
    "GROUP",
    "HAVING",
    "LIMIT",
    "LOCK",
    "OFFSET",
    "ORDER",
    "RETURNING",
    "SET",
    "WHERE",
    "WINDOW",
];
/// The keywords between a verb and its table, in PostgreSQL, MySQL and SQLite.
const MODIFIERS: &[&str] = &[
    "ABORT",
    "DELAYED",
    "FAIL",
    "HIGH_PRIORITY",
    "IGNORE",
    "INTO",
    "LOW_PRIORITY",
    "OR",
    "QUICK",
    "REPLACE",
    "ROLLBACK",
    "TABLE",
];

/// One occurrence of a table in a statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TableUse {
    pub(crate) table: String,
    pub(crate) action: Action,
    /// In each of these columns, a row has one of the listed values, before and after the
    /// statement. The column is unnamed if an `INSERT` does not list its columns.
    pub(crate) keys: Vec<Key>,
    /// The columns of `ON CONFLICT`. A row that prevents the insertion shares only those.
    pub(crate) unique_columns: Vec<String>,
    /// The column of the result that has the table's `id`.
    pub(crate) id_column: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Action {
    #[default]
    Read,
    Insert,
    /// It updates or deletes rows.
    Change,
    /// It changes rows under a further condition, so its caller learns that the condition held.
    ChangeIf,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Key {
    pub(crate) column: String,
    pub(crate) value: KeyValue,
}

#[derive(Default)]
struct Resolver {
    uses: Vec<TableUse>,
    /// The names that the enclosing `WITH` clauses define.
    queries: Vec<String>,
    depth: usize,
}

/// Returns the uses in one statement, including its `WITH` clause and its subqueries.
pub(super) fn find_uses(statement: Tokens<'_>) -> Vec<TableUse> {
    let mut resolver = Resolver::default();
    resolver.add_statement(statement);
    resolver.uses
}

fn is_query(tokens: Tokens<'_>) -> bool {
    tokens.first().is_some_and(|first| first.is_any(&["SELECT", "WITH", "VALUES"]))
}

fn clause<'a>(tokens: Tokens<'a>, keyword: &str) -> Tokens<'a> {
    before(after(tokens, &[keyword]), CLAUSES)
}

impl Resolver {
    fn add_statement(&mut self, tokens: Tokens<'_>) {
        let known = self.queries.len();
        let tokens = self.add_definitions(tokens);
        if let Some((verb, rest)) = tokens.split_first() {
            let rest = &rest[rest.iter().take_while(|token| token.is_any(MODIFIERS)).count()..];
            match verb.name().as_str() {
                "insert" | "replace" => self.add_insertion(tokens, rest),
                "update" => self.add_update(rest),
                "delete" => self.add_deletion(rest),
                "merge" => self.add_merge(rest),
                "truncate" => self.add_truncation(rest),
                _ => self.add_query(tokens, self.depth == 0),
            }
            self.add_subqueries(tokens);
        }
        self.queries.truncate(known);
    }

    fn add_nested(&mut self, statement: Tokens<'_>) {
        if self.depth < DEPTH_MAX {
            self.depth += 1;
            self.add_statement(statement);
            self.depth -= 1;
        }
    }

    /// Adds the statements of a `WITH` clause, and returns the tokens that follow it.
    fn add_definitions<'a>(&mut self, tokens: Tokens<'a>) -> Tokens<'a> {
        let start = match tokens.first() {
            Some(first) if first.is("WITH") => {
                find(tokens, &["SELECT", "INSERT", "UPDATE", "DELETE", "MERGE"])
            }
            _ => None,
        };
        let (with, main) = tokens.split_at(start.unwrap_or(0));

        // Without `RECURSIVE`, a definition's own name still means the table.
        let is_recursive = has_phrase(with, ["WITH", "RECURSIVE"]);
        for definition in split(with, ",") {
            let name = before(definition, &["AS", "("]).last().map(Token::name);
            if is_recursive {
                self.queries.extend(name.clone());
            }
            self.add_nested(parenthesized(after(definition, &["AS"])));
            self.queries.extend(name);
        }
        main
    }

    fn add_subqueries(&mut self, mut tokens: Tokens<'_>) {
        while let Some((first, rest)) = tokens.split_first() {
            tokens = rest;
            if first.is("(") && is_query(rest) {
                let subquery = before(rest, &[")"]);
                self.add_nested(subquery);
                tokens = &rest[subquery.len()..];
            }
        }
    }

    /// Adds each branch of a `UNION`, or the only one.
    fn add_query(&mut self, mut tokens: Tokens<'_>, mut is_result: bool) {
        while let Some(operator) = find(tokens, &["UNION", "INTERSECT", "EXCEPT"]) {
            is_result = false;
            self.add_selection(&tokens[..operator], false);
            tokens = &tokens[operator + 1..];
        }
        self.add_selection(tokens, is_result);
    }

    fn add_selection(&mut self, tokens: Tokens<'_>, is_result: bool) {
        let mut sources = self.read_sources(&[clause(tokens, "FROM")]);
        sources.assign_keys(clause(tokens, "WHERE"));

        // With a window or an offset, the result also depends on rows that it does not have.
        let offset = read_value(clause(tokens, "OFFSET"));
        let skips_rows = find(tokens, &["OFFSET"]).is_some()
            && offset.is_none_or(|count| count.text != "0")
            || find(clause(tokens, "LIMIT"), &[","]).is_some();
        let is_direct = is_result && !skips_rows && find(tokens, &["OVER"]).is_none();
        self.add_sources(sources, if is_direct { clause(tokens, "SELECT") } else { &[] });
    }

    fn add_update(&mut self, tokens: Tokens<'_>) {
        let mut sources = self.read_sources(&[before(tokens, &["SET"]), clause(tokens, "FROM")]);
        let action = restrict_change(&mut sources, tokens);

        // MySQL can update any table before `SET`, and PostgreSQL only has one there.
        let candidates = self.read_sources(&[before(tokens, &["SET"])]).list.len();
        for assignment in split(clause(tokens, "SET"), ",") {
            let target = before(assignment, &["="]);
            let columns = names(target).columns;
            let source = sources.resolve(target).map(|(source, _)| source);
            for index in source.map_or(0..candidates, |source| source..source + 1) {
                if let Some(table) = &mut sources.list[index].table {
                    table.action = action;
                    table.keys.retain(|key| !columns.contains(&key.column));
                }
            }
        }
        self.add_sources(sources, self.returned_columns(tokens));
    }

    fn add_deletion(&mut self, tokens: Tokens<'_>) {
        // In `DELETE FROM a USING b`, the first `USING` begins another list, unless it is a join's.
        let list = clause(tokens, "FROM");
        let mut sources = match find(list, &["USING", "JOIN"]) {
            Some(at) if list[at].is("USING") => self.read_sources(&[&list[..at], &list[at + 1..]]),
            _ => self.read_sources(&[list]),
        };
        let action = restrict_change(&mut sources, tokens);

        // MySQL can name its targets, as in `DELETE w FROM wallet w`.
        let targets = before(tokens, &["FROM"]);
        for (index, source) in sources.list.iter_mut().enumerate() {
            let is_named = targets.iter().any(|target| target.name() == source.alias);
            if let Some(table) = &mut source.table
                && (is_named || targets.is_empty() && index == 0)
            {
                table.action = action;
            }
        }
        self.add_sources(sources, self.returned_columns(tokens));
    }

    /// `tokens` begins with the table.
    fn add_insertion(&mut self, statement: Tokens<'_>, tokens: Tokens<'_>) {
        let (insertion, conflict) = tokens.split_at(find_conflict_clause(tokens));
        let insertion = before(insertion, &["RETURNING"]);
        let head = before(insertion, &["VALUES", "VALUE", "SELECT", "WITH", "SET", "DEFAULT"]);
        let mut sources = Sources::default();
        sources.add_list(before(head, &["("]), &[], 0);
        let Some(table) = sources.list.first_mut().and_then(|source| source.table.as_mut()) else {
            return;
        };

        table.action = Action::Insert;
        if let Some((keyword, rows)) = insertion[head.len()..].split_first()
            && keyword.is_any(&["VALUES", "VALUE"])
        {
            table.keys = read_inserted_keys(parenthesized(head), rows);
        }

        // Without named columns, any unique index may select the row that is replaced.
        let target = enclosed(before(after(conflict, &["CONFLICT"]), &["WHERE", "DO"]));
        for column in split(target.unwrap_or_default(), ",") {
            if let [name] = column {
                table.unique_columns.push(name.name());
            }
        }
        let replaces =
            statement[..statement.len() - tokens.len()].iter().any(|word| word.is("REPLACE"));
        if replaces || find(conflict, &["UPDATE"]).is_some() {
            let changed = find_changed_columns(clause(conflict, "SET"));
            let unique = &table.unique_columns;
            table.keys.retain(|key| unique.contains(&key.column) && !changed.contains(&key.column));
        }
        self.add_sources(sources, self.returned_columns(tokens));

        let query = self.add_definitions(&insertion[head.len()..]);
        self.add_query(query, false);
    }

    /// The rows that `MERGE` inserts need not satisfy its condition, so it has no keys.
    fn add_merge(&mut self, tokens: Tokens<'_>) {
        let source = before(after(tokens, &["USING"]), &["ON"]);
        let mut sources = self.read_sources(&[before(tokens, &["USING"]), source]);
        if let Some(table) = sources.list.first_mut().and_then(|source| source.table.as_mut()) {
            table.action = Action::ChangeIf;
        }
        self.add_sources(sources, &[]);
    }

    fn add_truncation(&mut self, tokens: Tokens<'_>) {
        for table in self.read_sources(&[tokens]).list.into_iter().filter_map(|source| source.table)
        {
            self.uses.push(TableUse { action: Action::Change, ..table });
        }
    }

    fn read_sources<'a>(&self, lists: &[Tokens<'a>]) -> Sources<'a> {
        let mut sources = Sources::default();
        for list in lists {
            sources.add_list(list, &self.queries, 0);
        }
        sources
    }

    /// Returns the `RETURNING` list of a write, if that is the result of the whole statement.
    fn returned_columns<'a>(&self, tokens: Tokens<'a>) -> Tokens<'a> {
        if self.depth == 0 { clause(tokens, "RETURNING") } else { &[] }
    }

    /// Adds the tables among the sources. `columns` are those of the statement's result.
    fn add_sources(&mut self, mut sources: Sources<'_>, columns: Tokens<'_>) {
        for item in split(columns, ",") {
            let expression = before(item, &["AS"]);
            let is_all = match expression {
                [star] => star.is("*"),
                [_, dot, star] => dot.is(".") && star.is("*"),
                _ => false,
            };
            let is_id = matches!(take_name(expression), Some((name, [])) if name == "id");
            if (is_all || is_id)
                && let Some(source) = sources.find_qualified(expression)
                && let Some(table) = &mut sources.list[source].table
            {
                let name = item.last().filter(|_| is_id).map(Token::name);
                table.id_column = Some(name.unwrap_or_else(|| "id".to_owned()));
            }
        }
        self.uses.extend(sources.list.into_iter().filter_map(|source| source.table));
    }
}

/// Applies the `WHERE` clause of an `UPDATE` or `DELETE`, and returns the statement's action.
fn restrict_change<'a>(sources: &mut Sources<'a>, statement: Tokens<'a>) -> Action {
    let condition = clause(statement, "WHERE");
    sources.assign_keys(condition);
    if names(condition).columns.len() > 1 { Action::ChangeIf } else { Action::Change }
}

/// Returns the position of `ON CONFLICT` or `ON DUPLICATE KEY`, or else the end.
fn find_conflict_clause(tokens: Tokens<'_>) -> usize {
    let is_start =
        |pair: &[Token<'_>]| pair[0].is("ON") && pair[1].is_any(&["CONFLICT", "DUPLICATE"]);
    tokens.windows(2).position(is_start).unwrap_or(tokens.len())
}

/// Returns the values of the columns that are known in every row.
fn read_inserted_keys(columns: Tokens<'_>, rows: Tokens<'_>) -> Vec<Key> {
    let rows = split(rows, ",").into_iter().map(|row| split(parenthesized(row), ","));
    let rows = Vec::from_iter(rows);
    let key = |column: String, value: Tokens<'_>| Some(Key { column, value: read_value(value)? });

    // Without their names, an unknown value may belong to any column.
    if columns.is_empty() {
        let keys = rows.iter().flatten().map(|value| key(String::new(), value));
        return keys.collect::<Option<_>>().unwrap_or_default();
    }

    let mut keys = Vec::new();
    for (index, column) in split(columns, ",").into_iter().enumerate() {
        let values = rows.iter().map(|row| key(column[0].name(), row.get(index)?));
        keys.extend(values.collect::<Option<Vec<_>>>().unwrap_or_default());
    }
    keys
}

/// Returns the columns that an upsert assigns, other than with `id = excluded.id`.
fn find_changed_columns(assignments: Tokens<'_>) -> Vec<String> {
    let mut changed = Vec::new();
    for assignment in split(assignments, ",") {
        match assignment {
            [column, _, row, _, value] if row.is("EXCLUDED") && value.name() == column.name() => {}
            _ => changed.extend(names(before(assignment, &["="])).columns),
        }
    }
    changed
}
