//! Matches the server's messages with those of the client.

use std::rc::Rc;

use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::{DataRowBody, Message};

use super::values::describe_value;
use super::{Awaited, Columns, Postgres, SharedStatement, is_binary};
use crate::sql::{Dialect, Query, QueryResult, Rows, Secrecy};
use crate::text::MASK;
use crate::{Decoded, Outcome};

const NOT_RUN: &str = "not run, because an earlier statement failed";

/// The partial response to the oldest pending messages.
#[derive(Default)]
pub(super) struct Progress {
    pub(super) is_in_transaction: bool,
    /// The first rows of the current statement.
    rows: Rows,
    /// The columns of a simple query's current statement, and the results of its earlier ones.
    columns: Columns,
    results: Vec<QueryResult>,
    /// Whether an error has made the server ignore everything up to the next `Sync`.
    is_skipping: bool,
    /// The number of `Execute` messages since the previous `Sync`, and those with secrets.
    executions: u64,
    secret_queries: Query,
}

impl Postgres {
    /// Returns `None` if a message does not fit those of the client.
    pub(super) fn read_response(&mut self, message: &[u8]) -> Option<Decoded> {
        let used = message.len();
        match Message::parse(&mut message.into()).ok()?? {
            Message::ParseComplete | Message::BindComplete | Message::CloseComplete => {
                self.awaited.pop_front().filter(is_preparation)?;
            }
            Message::ParameterDescription(body) => {
                let Awaited::Describe(statement) = self.awaited.front()? else { return None };
                statement.borrow_mut().parameter_types = body.parameters().collect().ok()?;
            }
            Message::RowDescription(body) => {
                let columns = body.fields().map(|it| Ok((it.name().to_owned(), it.type_oid())));
                self.end_description(columns.collect().ok()?)?;
            }
            Message::NoData => self.end_description(Vec::new())?,
            Message::DataRow(row) => self.add_row(&row)?,
            Message::CommandComplete(body) => {
                return self.end_statement(used, body.tag().ok()?);
            }
            Message::EmptyQueryResponse | Message::PortalSuspended => {
                return self.end_statement(used, "");
            }
            // During a copy from the client, the server ignores the `Sync` after the `Execute`.
            Message::CopyInResponse(_) => {
                if let (Awaited::Execute(_), Some(Awaited::Sync)) =
                    (self.awaited.front()?, self.awaited.get(1))
                {
                    self.awaited.remove(1);
                }
            }
            Message::ErrorResponse(body) => {
                let field = body.fields().find(|it| Ok(it.type_() == b'M')).ok()??;
                return Some(self.fail(used, field.value_bytes()));
            }
            Message::ReadyForQuery(body) => return self.become_ready(used, body.status() == b'I'),
            _ => {}
        }
        Some(Decoded::Used(used, None))
    }

    fn end_description(&mut self, columns: Columns) -> Option<()> {
        match self.awaited.front()? {
            Awaited::Query(_) => self.progress.columns = columns,
            Awaited::Describe(statement) => {
                statement.borrow_mut().columns = columns;
                self.awaited.pop_front();
            }
            _ => return None,
        }
        Some(())
    }

    fn add_row(&mut self, row: &DataRowBody) -> Option<()> {
        if self.progress.rows.elide_if_full() {
            return Some(());
        }
        let (columns, formats) = match self.awaited.front()? {
            Awaited::Query(_) => (self.progress.columns.clone(), &[][..]),
            Awaited::Execute(it) => (it.statement.borrow().columns.clone(), &it.result_formats[..]),
            _ => return None,
        };

        let values = row.ranges().enumerate().map(|(index, range)| {
            // A column without a description may be secret.
            let Some((name, oid)) = columns.get(index) else {
                return Ok(("", Secrecy::All, MASK.to_owned()));
            };
            let bytes = range.and_then(|range| row.buffer().get(range));
            let value = describe_value(bytes, *oid, is_binary(formats, index));
            Ok((name.as_str(), Secrecy::of(name), value))
        });
        let values: Vec<_> = values.collect().ok()?;
        let query = self.oldest_query();
        self.progress.rows.push(&values, &query);
        Some(())
    }

    /// `tag` names the command, and may end with a number of rows.
    fn end_statement(&mut self, used: usize, tag: &str) -> Option<Decoded> {
        let rows = std::mem::take(&mut self.progress.rows);
        let count = tag.rsplit(' ').next().and_then(|it| it.parse().ok());
        let result = rows.finish().or_else(|| count.map(QueryResult::of_count));
        let result = result.unwrap_or_else(|| QueryResult::done(tag));
        let query = self.oldest_query();
        self.progress.is_in_transaction = true;

        match self.awaited.front()? {
            Awaited::Query(_) => {
                self.progress.results.push(result);
                Some(Decoded::Used(used, None))
            }
            Awaited::Execute(_) => {
                self.awaited.pop_front();
                self.progress.executions += 1;
                if query.names_secret() {
                    self.progress.secret_queries.append(&query);
                }
                Some(Decoded::QueryResult(used, result))
            }
            _ => None,
        }
    }

    /// Returns the query of the oldest unanswered call, or an empty one.
    fn oldest_query(&self) -> Rc<Query> {
        let query = self.awaited.iter().find_map(|it| match it {
            Awaited::Query(query) => Some(Rc::clone(query)),
            Awaited::Execute(portal) => Some(portal.query.clone().unwrap_or_default()),
            _ => None,
        });
        query.unwrap_or_default()
    }

    /// Gives an error to the statement that it belongs to.
    fn fail(&mut self, used: usize, message: &[u8]) -> Decoded {
        let error = self.oldest_query().describe_error(message);
        self.progress.rows = Rows::default();
        self.progress.is_in_transaction = true;

        let statement = match self.awaited.front() {
            Some(Awaited::Query(_)) => {
                self.progress.results.push(QueryResult::error(error));
                return Decoded::Used(used, None);
            }
            // A `Sync` commits the statements before it, unless they are within `BEGIN`.
            Some(Awaited::Sync) if self.progress.executions > 0 => {
                let when = match self.progress.executions {
                    1 => "at commit".to_owned(),
                    count => format!("at the commit of the last {count} statements"),
                };
                let error = self.progress.secret_queries.describe_error(message);
                return Decoded::LateError(used, format!("{error} ({when})"));
            }
            Some(Awaited::Sync | Awaited::Close) | None => None,
            Some(Awaited::Execute(portal)) => Some(Rc::clone(&portal.statement)),
            Some(
                Awaited::Parse { statement, .. }
                | Awaited::Bind(statement)
                | Awaited::Describe(statement),
            ) => Some(Rc::clone(statement)),
        };
        self.progress.is_skipping = !matches!(self.awaited.front(), Some(Awaited::Sync) | None);
        let Some(statement) = statement else { return Decoded::Unasked(used, error) };

        if self.discard_up_to_execution(&statement) {
            return Decoded::Result(used, error, Outcome::Error);
        }
        // The client has prepared the statement on its own, so no call has it.
        let query = Query::new(&statement.borrow().sql, Dialect::Postgres, &[]);
        let error = query.describe_error(message);
        Decoded::Unasked(used, format!("{error}, while preparing {}", query.text))
    }

    /// If the next call before any `Sync` executes a statement, removes all messages up to that
    /// one.
    fn discard_up_to_execution(&mut self, statement: &SharedStatement) -> bool {
        let ends_search = |it: &Awaited| !is_preparation(it) && !matches!(it, Awaited::Describe(_));
        let Some(index) = self.awaited.iter().position(ends_search) else { return false };
        let Awaited::Execute(portal) = &self.awaited[index] else { return false };
        if !Rc::ptr_eq(&portal.statement, statement) {
            return false;
        }
        for _ in 0..=index {
            self.discard_oldest();
        }
        true
    }

    /// Removes a message that had no effect. Returns whether it was a call.
    fn discard_oldest(&mut self) -> bool {
        match self.awaited.pop_front() {
            Some(Awaited::Parse { name, statement, replaced }) => {
                statement.borrow_mut().is_invalid = true;
                if self.statements.get(&name).is_some_and(|it| Rc::ptr_eq(it, &statement)) {
                    self.statements.remove(&name);
                    let replaced =
                        replaced.filter(|it| !name.is_empty() && !it.borrow().is_invalid);
                    self.statements.extend(replaced.map(|it| (name, it)));
                }
                false
            }
            other => matches!(other, Some(Awaited::Query(_) | Awaited::Execute(_))),
        }
    }

    fn become_ready(&mut self, used: usize, is_idle: bool) -> Option<Decoded> {
        // Each ignored call gets a result, and then this message is read again.
        while self.progress.is_skipping && !matches!(self.awaited.front()?, Awaited::Sync) {
            if self.discard_oldest() {
                return Some(Decoded::Result(0, NOT_RUN.to_owned(), Outcome::NotRun));
            }
        }

        let Progress { results, .. } = std::mem::take(&mut self.progress);
        self.progress.is_in_transaction = !is_idle;
        let finished = self.awaited.pop_front();
        if is_idle && self.awaited.is_empty() {
            self.portals.clear();
        }

        match finished {
            Some(Awaited::Query(_)) => Some(Decoded::QueryResult(used, QueryResult::join(results))),
            Some(Awaited::Sync) | None => Some(Decoded::Used(used, None)),
            Some(_) => None,
        }
    }
}

const fn is_preparation(message: &Awaited) -> bool {
    matches!(message, Awaited::Parse { .. } | Awaited::Bind(_) | Awaited::Close)
}
