//! Reads the verb, tables, assignments and conditions of each statement in a query.

use super::clauses::{
    Tokens, after, before, clause, constant, enclosed, find, has_phrase, is_disguised, names,
    parenthesized, split, take_name,
};
use super::tokens::Token;
use super::uses::{Action, TableUse, find_uses};
use super::{Field, Lock, Statement, Value, Verb};

/// Conditions within more parentheses have unknown values.
const DEPTH_MAX: usize = 16;
/// A statement's further tables are omitted.
const TABLES_MAX: usize = 64;
/// The keywords that may precede the name of a table.
const MODIFIERS: &[&str] =
    &["FROM", "IGNORE", "INTO", "LATERAL", "LOW_PRIORITY", "ONLY", "TABLE", "TABLES"];
/// The functions that have `FROM` between their arguments.
const FUNCTIONS_WITH_FROM: &[&str] = &["EXTRACT", "OVERLAY", "SUBSTRING", "TRIM"];

#[derive(Default)]
pub(super) struct Outline<'a> {
    pub(super) statements: Vec<Statement>,
    pub(super) scopes: Vec<Scope<'a>>,
}

/// A part of a statement, such as one assignment, whose values belong only to its own names.
pub(super) struct Scope<'a> {
    pub(super) tokens: Tokens<'a>,
    /// The column of an inserted value.
    pub(super) column: Tokens<'a>,
}

impl<'a> Outline<'a> {
    pub(super) fn new(tokens: Tokens<'a>) -> Self {
        let mut outline = Self::default();
        for tokens in split(tokens, ";") {
            outline.add_statement(tokens);

            // The semicolons in the body of a MySQL routine do not end statements that run now.
            if tokens[0].is("CREATE") && find(tokens, &["BEGIN"]).is_some() {
                break;
            }
        }
        outline
    }

    /// Adds a statement, after the writes in its `WITH` clause.
    fn add_statement(&mut self, tokens: Tokens<'a>) {
        let mut start = 0;
        if tokens[0].is("WITH") {
            start = find(tokens, &["SELECT", "INSERT", "UPDATE", "DELETE", "MERGE"]).unwrap_or(0);
        }
        let (with, main) = tokens.split_at(start);
        let definitions = split(with, ",");
        let aliases = Vec::from_iter(
            definitions.iter().filter_map(|it| before(it, &["AS", "("]).last().map(Token::name)),
        );

        let bodies = definitions.iter().map(|it| parenthesized(after(it, &["AS"])));
        for body in bodies.filter(|it| read_verb(it).is_write()).chain([main]) {
            let mut statement = self.read_statement(body);
            add_sources(with, &mut statement.tables);
            statement.tables.retain(|it| !aliases.contains(it));
            statement.lock = read_lock(tokens);
            statement.skips_locked = has_phrase(tokens, ["SKIP", "LOCKED"]);
            self.statements.push(statement);
        }

        let main = self.statements.last_mut().expect("the main statement was just added");
        add_uses(tokens, main);
    }

    fn read_statement(&mut self, tokens: Tokens<'a>) -> Statement {
        let verb = read_verb(tokens);
        let mut statement = Statement { verb, ..Statement::default() };
        // In `DELETE w FROM wallet w`, the name after the verb is only an alias.
        if matches!(verb, Verb::Insert | Verb::Update | Verb::Lock | Verb::Merge | Verb::Truncate) {
            statement.tables.extend(take_table(&tokens[1..]).map(|(name, _)| name));
        }

        match verb {
            Verb::Select => self.read_selection(tokens, &mut statement),
            Verb::Insert => self.read_insertion(tokens, &mut statement),
            Verb::Update | Verb::Delete => {}
            Verb::Call => {
                statement.functions.extend(take_name(&tokens[1..]).map(|(name, _)| name));
                return statement;
            }
            _ => {
                let levels = ["SERIALIZABLE", "REPEATABLE"];
                let mut texts = tokens.iter().map(|it| it.contents().to_ascii_uppercase());
                statement.sets_isolation = matches!(verb, Verb::Begin | Verb::Session)
                    && texts.any(|text| levels.iter().any(|it| text.starts_with(it)));
                return statement;
            }
        }

        add_sources(tokens, &mut statement.tables);
        self.read_assignments(clause(tokens, &["SET"]), &mut statement);
        self.read_conditions(clause(tokens, &["WHERE"]), 0, &mut statement.conditions);
        self.add_scope(clause(tokens, &["ORDER"]));
        self.add_returned_columns(clause(tokens, &["RETURNING"]));
        statement
    }

    fn read_selection(&mut self, tokens: Tokens<'a>, statement: &mut Statement) {
        let list = clause(tokens, &["SELECT"]);
        let found = names(list);
        statement.columns = found.columns;
        statement.functions = found.functions;
        if split(list, ",").iter().any(|item| item[item.len() - 1].is("*")) {
            statement.columns.push("*".to_owned());
        }
        self.add_returned_columns(list);

        // ORMs wrap a query to count its rows, or to test whether it has any.
        let source = clause(tokens, &["FROM"]);
        let inner = parenthesized(if source.is_empty() { list } else { source });
        let is_wrapper = source.first().is_none_or(|it| it.is("(")) && split(list, ",").len() == 1;
        if is_wrapper && read_verb(inner) == Verb::Select {
            self.read_conditions(clause(inner, &["WHERE"]), 0, &mut statement.conditions);
        }
    }

    /// Gives a scope to each column that the result has under its own name.
    fn add_returned_columns(&mut self, list: Tokens<'a>) {
        for item in split(list, ",") {
            match take_name(item) {
                Some((_, [])) => self.add_scope(item),
                Some((name, [word, alias])) if word.is("AS") && alias.name().ends_with(&name) => {
                    self.add_scope(item);
                }
                _ => {}
            }
        }
    }

    fn read_insertion(&mut self, tokens: Tokens<'a>, statement: &mut Statement) {
        let columns = split(parenthesized(before(tokens, &["VALUES", "SELECT", "SET"])), ",");
        for row in split(clause(before(tokens, &["ON"]), &["VALUES"]), ",") {
            for (index, value) in split(parenthesized(row), ",").into_iter().enumerate() {
                let mut name = String::new();
                if let Some(column) = columns.get(index) {
                    name = column[0].name();
                    self.scopes.push(Scope { tokens: value, column });
                }
                statement.assignments.push(Field { column: name, value: constant(value) });
            }
        }

        let is_mysql_upsert = has_phrase(tokens, ["DUPLICATE", "KEY"]);
        let replaces = tokens[0].is("REPLACE") || has_phrase(tokens, ["REPLACE", "INTO"]);
        statement.is_upsert = is_mysql_upsert || has_phrase(tokens, ["DO", "UPDATE"]) || replaces;
        if is_mysql_upsert {
            self.read_assignments(clause(tokens, &["UPDATE"]), statement);
        }
    }

    fn read_assignments(&mut self, list: Tokens<'a>, statement: &mut Statement) {
        for item in split(list, ",") {
            self.add_scope(item);
            let expression = after(item, &["="]);
            for column in names(before(item, &["="])).columns {
                let is_relative = uses_previous_value(expression, &column);
                let value = if is_relative { Value::Relative } else { constant(expression) };
                statement.assignments.push(Field { column, value });
            }
        }
    }

    fn read_conditions(&mut self, tokens: Tokens<'a>, depth: usize, fields: &mut Vec<Field>) {
        let is_required = find(tokens, &["OR", "XOR"]).is_none();
        for term in split(tokens, "AND") {
            if is_required
                && depth < DEPTH_MAX
                && let Some(inside) = enclosed(term)
            {
                self.read_conditions(inside, depth + 1, fields);
                continue;
            }

            // The upper bound of `BETWEEN` has been split from its column.
            if term.iter().any(Token::is_name) {
                self.add_scope(term);
            }
            let (column, values) = match take_name(term) {
                Some((name, [sign, value @ ..])) if is_required && sign.is("=") => {
                    (name, vec![value])
                }
                Some((name, [sign, list @ ..])) if is_required && sign.is("IN") => {
                    (name, split(parenthesized(list), ","))
                }
                _ => {
                    let columns = names(term).columns.into_iter();
                    fields.extend(columns.map(|column| Field { column, value: Value::Unknown }));
                    continue;
                }
            };
            for value in values {
                fields.push(Field { column: column.clone(), value: constant(value) });
            }
        }
    }

    fn add_scope(&mut self, tokens: Tokens<'a>) {
        self.scopes.push(Scope { tokens, column: &[] });
    }
}

/// Resolves the keys of a statement. A table that this misses is used as a whole.
fn add_uses(tokens: Tokens<'_>, statement: &mut Statement) {
    let is_write =
        statement.verb.is_write() || matches!(statement.verb, Verb::Merge | Verb::Truncate);
    if !is_write && statement.verb != Verb::Select {
        return;
    }

    let mut uses = find_uses(tokens);
    let lacks_write = is_write && uses.iter().all(|known| known.action == Action::Read);
    for (index, table) in statement.tables.iter().enumerate() {
        let action = if lacks_write && index == 0 { Action::Change } else { Action::Read };
        if action == Action::Change || uses.iter().all(|known| known.table != *table) {
            uses.push(TableUse { table: table.clone(), action, ..TableUse::default() });
        }
    }
    statement.uses = uses;
}

fn read_verb(tokens: Tokens<'_>) -> Verb {
    let first = tokens.iter().find(|it| !it.is("(")).map(Token::name).unwrap_or_default();
    let has = |keyword| find(tokens, &[keyword]).is_some();
    match first.as_str() {
        "select" => Verb::Select,
        "insert" | "replace" => Verb::Insert,
        "update" => Verb::Update,
        "delete" => Verb::Delete,
        "merge" => Verb::Merge,
        "call" => Verb::Call,
        "truncate" => Verb::Truncate,
        "begin" => Verb::Begin,
        "start" if has("TRANSACTION") => Verb::Begin,
        "commit" | "rollback" if has("PREPARED") => Verb::Other,
        "commit" | "end" => Verb::Commit,
        "rollback" if has("TO") => Verb::Savepoint,
        "rollback" | "abort" => Verb::Rollback,
        "savepoint" | "release" => Verb::Savepoint,
        "lock" => Verb::Lock,
        "deallocate" | "discard" | "pragma" | "reset" | "set" | "show" | "use" => Verb::Session,
        _ => Verb::Other,
    }
}

fn read_lock(tokens: Tokens<'_>) -> Lock {
    let has_any = |phrases: &[[&str; 2]]| phrases.iter().any(|it| has_phrase(tokens, *it));
    if has_any(&[["FOR", "UPDATE"], ["FOR", "NO"]]) {
        Lock::Exclusive
    } else if has_any(&[["FOR", "SHARE"], ["KEY", "SHARE"], ["SHARE", "MODE"]]) {
        Lock::Shared
    } else {
        Lock::None
    }
}

fn take_table(tokens: Tokens<'_>) -> Option<(String, Tokens<'_>)> {
    // SQLite has `INSERT OR REPLACE`, `UPDATE OR FAIL` and so on.
    let tokens = match tokens {
        [or, _, rest @ ..] if or.is("OR") => rest,
        _ => tokens,
    };
    take_name(&tokens[tokens.iter().position(|it| !it.is_any(MODIFIERS))?..])
}

/// Adds the tables after each `FROM`, `JOIN` and `USING`, beginning with the outermost `FROM`.
fn add_sources(tokens: Tokens<'_>, tables: &mut Vec<String>) {
    let keywords = ["FROM", "JOIN", "USING"];
    let mut starts = Vec::from_iter(find(tokens, &["FROM"]));
    let mut is_in_function = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        if token.is("(") {
            is_in_function.push(at > 0 && tokens[at - 1].is_any(FUNCTIONS_WITH_FROM));
        } else if token.is(")") {
            is_in_function.pop();
        } else if token.is_any(&keywords) && is_in_function.last() != Some(&true) {
            starts.push(at);
        }
    }

    for at in starts.into_iter().filter(|at| !is_disguised(tokens, *at)).take(TABLES_MAX) {
        let list = clause(before(&tokens[at..], &[")"]), &keywords);
        for (name, rest) in split(list, ",").into_iter().filter_map(take_table) {
            let is_function = rest.first().is_some_and(|it| it.is("("));
            if !is_function && tables.len() < TABLES_MAX && !tables.contains(&name) {
                tables.push(name);
            }
        }
    }
}

fn uses_previous_value(expression: Tokens<'_>, column: &str) -> bool {
    // In an upsert, `excluded.n`, `new.n` and `VALUES(n)` are the proposed value.
    let is_proposed = |at: usize| {
        at >= 2 && ["excluded", "new", "values"].contains(&expression[at - 2].name().as_str())
    };
    let mut tokens = expression.iter().enumerate();
    tokens.any(|(at, it)| it.is_name() && it.name() == column && !is_proposed(at))
}
