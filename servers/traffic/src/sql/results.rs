//! The result of a query, in the same form for every database.

use super::tokens::{Kind, Token};
use super::{Field, Query, Secrecy};
use crate::Outcome;
use crate::text::MASK;

/// The number of rows that are kept of a result.
const ROWS_MAX: usize = 3;

#[derive(Default)]
pub(crate) struct QueryResult {
    pub(crate) text: String,
    pub(crate) outcome: Outcome,
    pub(crate) rows: Vec<Vec<Field>>,
}

/// The first rows of a result.
#[derive(Default)]
pub(crate) struct Rows {
    texts: Vec<String>,
    fields: Vec<Vec<Field>>,
}

impl QueryResult {
    pub(crate) fn done(text: &str) -> Self {
        Self { text: text.to_owned(), ..Self::default() }
    }

    pub(crate) const fn error(text: String) -> Self {
        Self { text, outcome: Outcome::Error, rows: Vec::new() }
    }

    pub(crate) fn of_count(rows: u64) -> Self {
        match rows {
            0 => Self { outcome: Outcome::NoRows, ..Self::done("no rows") },
            1 => Self::done("1 row"),
            _ => Self::done(&format!("{rows} rows")),
        }
    }

    /// Combines the results of the statements of one query.
    pub(crate) fn join(results: Vec<Self>) -> Self {
        let outcome = match &results[..] {
            [only] => only.outcome,
            [.., last] if last.outcome == Outcome::Error => Outcome::Error,
            _ => Outcome::Done,
        };
        let texts = results.iter().map(|it| it.text.as_str()).filter(|it| !it.is_empty());
        let text = Vec::from_iter(texts).join("; ");
        Self { text, outcome, rows: results.into_iter().flat_map(|it| it.rows).collect() }
    }
}

impl Rows {
    /// Marks the next row as elided and returns true, if there is no space for it.
    pub(crate) fn elide_if_full(&mut self) -> bool {
        if self.texts.len() == ROWS_MAX {
            self.texts.push("…".to_owned());
        }
        self.texts.len() > ROWS_MAX
    }

    /// Adds a row of literals, each after the name and the secrecy of its column.
    pub(crate) fn push(&mut self, row: &[(&str, Secrecy, String)], query: &Query) {
        let mut texts = Vec::new();
        let mut fields = Vec::new();
        for (name, secrecy, literal) in row {
            let mut token = Token::of_value(literal);
            if secrecy.hides(&token) || token.kind == Kind::String && query.results.hides(&token) {
                token = Token::of_value(MASK);
            }
            texts.push(token.text);
            fields.push(Field { column: name.to_lowercase(), value: token.value() });
        }
        self.texts.push(format!("({})", texts.join(", ")));
        self.fields.push(fields);
    }

    /// Returns `None` if there is no row.
    pub(crate) fn finish(self) -> Option<QueryResult> {
        let text = self.texts.join(" ");
        (!text.is_empty()).then_some(QueryResult {
            text,
            outcome: Outcome::Done,
            rows: self.fields,
        })
    }
}
