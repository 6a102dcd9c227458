//! Resolves the tables of one `FROM` clause, and gives each the keys that its conditions imply.

use std::ops::Range;

use super::super::clauses::{
    Tokens, after, before, enclosed, find, parenthesized, split, take_name,
};
use super::super::tokens::Token;
use super::values::{read_array, read_list, read_value};
use super::{DEPTH_MAX, Key, TableUse, is_query};
use crate::pseudonyms::KeyValue;

/// The keywords that may precede `JOIN`.
const JOIN_KINDS: &[&str] = &["CROSS", "FULL", "INNER", "LEFT", "NATURAL", "OUTER", "RIGHT"];
/// Keys spread along a chain of at most this many joins.
const JOIN_CHAIN_MAX: usize = 4;

/// A table, subquery or function from which a statement takes rows.
pub(super) struct Source {
    /// The name that qualifies its columns.
    pub(super) alias: String,
    /// It is `None` unless the source is a table.
    pub(super) table: Option<TableUse>,
}

/// A column of the source with this index.
type Column = (usize, String);

/// The facts that hold for every row that satisfies a condition.
#[derive(Default)]
struct Facts {
    /// A column has one of the values that are listed for it.
    values: Vec<(Column, KeyValue)>,
    equalities: Vec<[Column; 2]>,
}

/// The sources of one `SELECT`, `UPDATE`, `DELETE` or `MERGE`, without those of its subqueries.
#[derive(Default)]
pub(super) struct Sources<'a> {
    pub(super) list: Vec<Source>,
    /// The conditions, each with the sources whose rows it excludes.
    filters: Vec<(Tokens<'a>, Range<usize>)>,
}

impl<'a> Sources<'a> {
    /// Adds a list of tables and joins. `queries` are the names that a `WITH` clause has defined.
    pub(super) fn add_list(&mut self, list: Tokens<'a>, queries: &[String], depth: usize) {
        let first = self.list.len();
        for joins in split(list, ",").into_iter().filter(|_| depth < DEPTH_MAX) {
            let mut kinds: Tokens<'a> = &[];
            for part in split(joins, "JOIN") {
                // The words before the next `JOIN` end this part.
                let last = part.iter().rposition(|token| !token.is_any(JOIN_KINDS));
                let (part, next_kinds) = part.split_at(last.map_or(0, |last| last + 1));
                let own = self.list.len();
                self.add_item(before(part, &["ON", "USING"]), queries, depth);

                // An outer join keeps all rows of its outer side.
                let is_any = |names| kinds.iter().any(|kind| kind.is_any(names));
                if !is_any(&["RIGHT", "FULL"][..]) {
                    let start = if is_any(&["LEFT"][..]) { own } else { first };
                    self.filters.push((after(part, &["ON"]), start..self.list.len()));
                }
                kinds = next_kinds;
            }
        }
    }

    fn add_item(&mut self, item: Tokens<'a>, queries: &[String], depth: usize) {
        let modifiers = item.iter().take_while(|token| token.is_any(&["LATERAL", "ONLY"]));
        let item = &item[modifiers.count()..];
        let is_parenthesized = item.first().is_some_and(|first| first.is("("));
        if is_parenthesized && !is_query(parenthesized(item)) {
            return self.add_list(parenthesized(item), queries, depth + 1);
        }

        // A subquery has uses of its own, and none of its columns is known here.
        let Some((name, rest)) = take_name(item) else {
            return self.list.push(Source { alias: String::new(), table: None });
        };
        let is_qualified = rest.len() + 1 < item.len();
        let is_function = rest.first().is_some_and(|next| next.is("("));
        let is_table = !is_function && (is_qualified || !queries.contains(&name));

        let alias = rest.iter().find(|token| !token.is_any(&["AS", "*"])).map(Token::name);
        self.list.push(Source {
            alias: alias.unwrap_or_else(|| name.clone()),
            table: is_table.then(|| TableUse { table: name, ..TableUse::default() }),
        });
    }

    /// Gives the tables the keys that follow from the joins, and from the `WHERE` clause.
    pub(super) fn assign_keys(&mut self, condition: Tokens<'a>) {
        self.filters.push((condition, 0..self.list.len()));
        let mut values = Vec::new();
        let mut implications = Vec::new();
        for (tokens, sources) in &self.filters {
            let facts = self.read_condition(tokens, 0);
            let is_filtered = |column: &Column| sources.contains(&column.0);
            values.extend(facts.values.into_iter().filter(|(column, _)| is_filtered(column)));
            for [left, right] in facts.equalities {
                let both_ways = [(left.clone(), right.clone()), (right, left)];
                implications.extend(both_ways.into_iter().filter(|(_, to)| is_filtered(to)));
            }
        }

        // From `o.user_id = u.id AND u.id = 9`, it follows that `o.user_id = 9`.
        for _ in 0..JOIN_CHAIN_MAX {
            for (from, to) in &implications {
                if values.iter().all(|(column, _)| column != to) {
                    let known = values.iter().filter(|(column, _)| column == from);
                    let implied = Vec::from_iter(known.map(|(_, value)| value.clone()));
                    values.extend(implied.into_iter().map(|value| (to.clone(), value)));
                }
            }
        }

        for ((source, column), value) in values {
            if let Some(table) = &mut self.list[source].table {
                table.keys.push(Key { column, value });
            }
        }
    }

    /// Returns the column that the tokens name. Among several sources, that needs a qualifier.
    pub(super) fn resolve(&self, tokens: Tokens<'_>) -> Option<Column> {
        let (name, []) = take_name(tokens)? else { return None };
        Some((self.find_qualified(tokens)?, name))
    }

    /// Returns the source of a column, or of `*`.
    pub(super) fn find_qualified(&self, tokens: Tokens<'_>) -> Option<usize> {
        let [.., qualifier, _, _] = tokens else { return (self.list.len() == 1).then_some(0) };
        let alias = qualifier.name();
        let mut matches = (0..self.list.len()).filter(|index| self.list[*index].alias == alias);
        matches.next().filter(|_| matches.next().is_none())
    }

    fn read_condition(&self, tokens: Tokens<'_>, depth: usize) -> Facts {
        // In MySQL, `||` means `OR`.
        if depth >= DEPTH_MAX || find(tokens, &["XOR", "|"]).is_some() {
            return Facts::default();
        }
        let read = |part: Tokens<'_>| self.read_condition(part, depth + 1);
        if find(tokens, &["OR"]).is_some() {
            return split(tokens, "OR").into_iter().map(read).reduce(Facts::or).unwrap_or_default();
        }

        let mut facts = Facts::default();
        for term in split(tokens, "AND") {
            let more = match enclosed(term) {
                Some(inside) if !is_query(inside) => read(inside),
                _ => self.read_comparison(term).unwrap_or_default(),
            };
            facts.values.extend(more.values);
            facts.equalities.extend(more.equalities);
        }
        facts
    }

    fn read_comparison(&self, term: Tokens<'_>) -> Option<Facts> {
        let operator = find(term, &["=", "IN"])?;
        let left = &term[..operator];
        let right = &term[operator + 1..];

        let (column, values) = match (self.resolve(left), self.resolve(right)) {
            (Some(column), _) if term[operator].is("IN") => (column, read_list(enclosed(right)?)?),
            (Some(left), Some(right)) => {
                return Some(Facts { equalities: vec![[left, right]], ..Facts::default() });
            }
            (Some(column), None) if right.first()?.is("ANY") => (column, read_array(&right[1..])?),
            (Some(column), None) => (column, vec![read_value(right)?]),
            (None, Some(column)) if term[operator].is("=") => (column, vec![read_value(left)?]),
            (None, _) => return None,
        };
        let values = values.into_iter().map(|value| (column.clone(), value)).collect();
        Some(Facts { values, equalities: Vec::new() })
    }
}

impl Facts {
    /// Keeps the columns for which both alternatives have values.
    fn or(self, other: Self) -> Self {
        let has = |facts: &Self, column| facts.values.iter().any(|(known, _)| known == column);
        let all = self.values.iter().chain(&other.values);
        let shared = all.filter(|(column, _)| has(&self, column) && has(&other, column));
        Self { values: shared.cloned().collect(), equalities: Vec::new() }
    }
}
