//! Requests in databases other than 0. [`Command`] cannot gain variants, so each is a transaction
//! that starts with a call which selects the database.

use squall_node::binary::Reader;

use super::{Change, Query, Transaction};
use crate::message::Command;

/// The number of databases, as in Redis's default configuration.
pub(crate) const DATABASE_COUNT: u8 = 16;

/// A client's `SELECT` in a transaction or a script. Like the next two, it has one argument: the
/// number as a byte.
pub(crate) const SELECT: &str = "select";
/// Starts a client's transaction, and has no result of its own.
pub(crate) const START_IN_DATABASE: &str = "sq.select";
/// Precedes a single request, which may block. The response is that of the request.
pub(crate) const IN_DATABASE: &str = "sq.db";
/// `FLUSHDB`. [`Change::FlushAll`] concerns all databases.
pub(crate) const FLUSH_DATABASE: &str = "flushdb";

impl Command {
    /// Returns a call that selects a database.
    pub(crate) fn select_database_call(name: &str, number: u8) -> Self {
        Self::Change(Change::Call(vec![name.into(), vec![number]]))
    }

    /// Returns the database that this request selects, if it is a call with this name.
    pub(crate) fn selected_database(&self, name: &str) -> Option<u8> {
        self.as_call(name)?.first()?.first().copied().filter(|number| *number < DATABASE_COUNT)
    }

    /// Returns the request that runs this one in the database `number`.
    #[cfg(feature = "doors")]
    pub(crate) fn in_database(self, number: u8) -> Self {
        match self {
            request if number == 0 => request,
            Self::Exec(mut transaction) => {
                transaction.words.insert(0, Self::select_database_call(START_IN_DATABASE, number));
                Self::Exec(transaction)
            }
            request => Self::Exec(Transaction {
                watched: Vec::new(),
                words: vec![Self::select_database_call(IN_DATABASE, number), request],
            }),
        }
    }

    /// Returns the database of a single request, and that request. A transaction is returned whole.
    pub(crate) fn split_database(&self) -> (u8, &Self) {
        if let Self::Exec(Transaction { words, .. }) = self
            && let [first, request] = &words[..]
            && let Some(number) = first.selected_database(IN_DATABASE)
        {
            return (number, request);
        }
        (0, self)
    }

    /// Replaces `FLUSHDB` with `FLUSHALL`, which is the same while there is only one database.
    #[cfg(feature = "doors")]
    pub(crate) fn replace_flushdb_with_flushall(&mut self) {
        if let Self::Exec(transaction) = self {
            transaction.words.iter_mut().for_each(Self::replace_flushdb_with_flushall);
        } else if self.as_call(FLUSH_DATABASE).is_some() {
            *self = Self::Change(Change::FlushAll);
        }
    }
}

/// Returns the query that runs `query` in the database `number`.
pub(crate) fn wrap_database_query(number: u8, query: Query) -> Query {
    if number == 0 {
        return query;
    }
    let mut encoded = Vec::new();
    query.encode(&mut encoded);
    Query::Call(vec![IN_DATABASE.into(), vec![number], encoded])
}

/// Reverses [`wrap_database_query`] for a database other than 0.
pub(crate) fn unwrap_database_query(query: &Query) -> Option<(u8, Query)> {
    let Query::Call(words) = query else { return None };
    let [name, number, encoded] = &words[..] else { return None };
    let number = *number.first().filter(|_| name == IN_DATABASE.as_bytes())?;
    Some((number, Query::decode(&mut Reader::new(encoded)).ok()?))
}
