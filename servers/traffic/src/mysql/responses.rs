//! The server's responses. Each is decoded once all of its packets have been sent.

use std::rc::Rc;

use super::values::{Packet, Type};
use super::{
    Awaited, CLIENT_DEPRECATE_EOF, Mysql, Packets, STATUS_CURSOR_EXISTS, STATUS_IN_TRANSACTION,
    STATUS_MORE_RESULTS, SharedStatement,
};
use crate::sql::{Query, QueryResult, Rows, Secrecy, Verb};
use crate::{Decoded, Outcome};

const OK: u8 = 0x00;
const LOCAL_INFILE: u8 = 0xfb;
const EOF: u8 = 0xfe;
const ERROR: u8 = 0xff;
/// MariaDB reports the progress of a long statement as an error with the number 0xffff.
const PROGRESS: [u8; 3] = [ERROR, 0xff, 0xff];
/// This error rolls back the whole transaction.
const ER_LOCK_DEADLOCK: u64 = 1213;
/// The size of `#` and the SQLSTATE.
const SQLSTATE_BYTES: usize = 6;

const COLUMN_UNSIGNED: u8 = 0x20;
/// A binary row's bitmap of nulls starts at this bit.
const NULLS_OFFSET: usize = 2;

#[derive(Clone)]
pub(super) struct Column {
    name: String,
    kind: Type,
    secrecy: Secrecy,
}

/// Reads the response to one command.
struct Response<'a, 'b> {
    packets: &'a mut Packets<'b>,
    /// Whether a packet marks the end of a list of columns.
    has_delimiters: bool,
    /// The latest status flags. They apply to the connection once the response is complete.
    status: u64,
}

impl Mysql {
    pub(super) fn read_response(&mut self, packets: &mut Packets<'_>) -> Option<Decoded> {
        if self.offered.is_none() {
            self.offered = Some(read_capabilities(packets.next()?)?);
            self.awaited.push_back(Awaited::Login);
            return Some(Decoded::Used(packets.used, None));
        }

        let awaited = self.awaited.front().cloned();
        if !matches!(awaited, None | Some(Awaited::Login)) {
            packets.sequence = Some(1);
        }
        let has_delimiters = !self.uses(CLIENT_DEPRECATE_EOF);
        let mut response = Response { packets, has_delimiters, status: self.status };
        let decoded = match awaited {
            Some(Awaited::Query(query)) => response.read_results(&query, None)?,
            Some(Awaited::Execute(query, it)) => response.read_results(&query, Some(&it))?,
            Some(Awaited::Fetch(query, it)) => response.read_fetched(&query, &it)?,
            Some(Awaited::Prepare(statement)) => self.read_prepared(&mut response, statement)?,
            Some(Awaited::Login) if !matches!(response.peek()?, OK | ERROR) => {
                response.next()?;
                return Some(Decoded::Used(response.packets.used, None));
            }
            Some(Awaited::Login | Awaited::Acknowledgment) => response.read_acknowledgment()?,
            // A server may send an error before it closes an idle connection.
            None if response.peek()? == ERROR => response.read_acknowledgment()?,
            None | Some(Awaited::Undecoded) => return None,
        };
        self.status = response.status;
        self.awaited.pop_front();
        Some(decoded)
    }

    fn read_prepared(
        &mut self,
        response: &mut Response<'_, '_>,
        statement: SharedStatement,
    ) -> Option<Decoded> {
        let mut packet = response.next()?;
        if *packet.0.first()? == ERROR {
            let query = statement.borrow().bind(&[]);
            let error = response.read_error(packet, &query)?.text;
            let is_executed = matches!(
                self.awaited.get(1), Some(Awaited::Execute(_, it)) if Rc::ptr_eq(it, &statement)
            );
            if !is_executed {
                let text = format!("{error}, while preparing {}", query.text);
                return Some(Decoded::Unasked(response.packets.used, text));
            }
            statement.borrow_mut().error = Some(error);
        } else {
            let [_, id, columns, parameters] = [1, 4, 2, 2].map(|size| packet.integer(size));
            response.read_columns(parameters?)?;
            statement.borrow_mut().columns = response.read_columns(columns?)?;
            self.statements.insert(id?, statement);
        }
        Some(Decoded::Used(response.packets.used, None))
    }
}

impl<'b> Response<'_, 'b> {
    fn next(&mut self) -> Option<Packet<'b>> {
        loop {
            let packet = self.packets.next()?;
            if !packet.0.starts_with(&PROGRESS) {
                return Some(packet);
            }
        }
    }

    /// Returns the first byte of the next packet's payload.
    fn peek(&mut self) -> Option<u8> {
        let marker = self.packets.bytes.get(self.packets.used + 4).copied();
        self.packets.is_exhausted = marker.is_none();
        marker
    }

    fn read_acknowledgment(&mut self) -> Option<Decoded> {
        let packet = self.next()?;
        if packet.0.starts_with(&[ERROR]) {
            let error = self.read_error(packet, &Query::default())?;
            return Some(Decoded::Unasked(self.packets.used, error.text));
        } else if packet.0.starts_with(&[OK]) {
            self.read_end(packet)?;
        }
        Some(Decoded::Used(self.packets.used, None))
    }

    /// The rows of a `prepared` statement are binary.
    fn read_results(
        &mut self,
        query: &Query,
        prepared: Option<&SharedStatement>,
    ) -> Option<Decoded> {
        let mut verbs = query.statements.iter().map(|it| it.verb).peekable();
        let mut results = Vec::new();
        loop {
            let first = self.next()?;
            results.push(match *first.0.first()? {
                // The client's packets with the file take the next sequence numbers.
                LOCAL_INFILE => {
                    self.packets.sequence = None;
                    continue;
                }
                // If a direct execution was never prepared, the client reports the reason for that.
                ERROR => match prepared.and_then(|it| it.borrow().error.clone()) {
                    Some(error) => QueryResult::error(error),
                    None => self.read_error(first, query)?,
                },
                OK => match (self.read_end(first)?, verbs.next().is_some_and(Verb::is_write)) {
                    (0, false) => QueryResult::default(),
                    (count, _) => QueryResult::of_count(count),
                },
                _ => {
                    // A `CALL` has any number of result sets before its own result.
                    verbs.next_if(|it| *it != Verb::Other);
                    self.read_result_set(first, query, prepared)?
                }
            });
            if self.status & STATUS_MORE_RESULTS == 0 {
                return Some(Decoded::QueryResult(self.packets.used, QueryResult::join(results)));
            }
        }
    }

    fn read_result_set(
        &mut self,
        mut first: Packet<'_>,
        query: &Query,
        prepared: Option<&SharedStatement>,
    ) -> Option<QueryResult> {
        let count = first.length()?;
        self.status &= !STATUS_CURSOR_EXISTS;
        let columns = match first.0 {
            // MariaDB can omit the columns that it has described before.
            [0] => {
                self.read_delimiter()?;
                Some(prepared?.borrow().columns.clone()).filter(|it| it.len() == count)?
            }
            [] | [1] => self.read_columns(count as u64)?,
            _ => return None,
        };
        if let Some(statement) = prepared {
            statement.borrow_mut().columns.clone_from(&columns);
        }

        // A cursor is announced by the delimiter, or else by the end of an empty list of rows.
        if self.status & STATUS_CURSOR_EXISTS == 0 {
            let result = self.read_rows(&columns, prepared.is_some(), query)?;
            if self.status & STATUS_CURSOR_EXISTS == 0 || result.outcome != Outcome::NoRows {
                return Some(result);
            }
        }
        Some(QueryResult::done("a cursor"))
    }

    fn read_fetched(&mut self, query: &Query, statement: &SharedStatement) -> Option<Decoded> {
        let result = self.read_rows(&statement.borrow().columns, true, query)?;
        Some(Decoded::QueryResult(self.packets.used, result))
    }

    fn read_columns(&mut self, count: u64) -> Option<Vec<Column>> {
        let mut columns = Vec::new();
        for _ in 0..count {
            let mut packet = self.next()?;
            let [code, flags, ..] = *packet.0.last_chunk::<6>()?;
            let [_catalog, _schema, _, _table, alias, name] = [(); 6].map(|()| packet.string());
            let [alias, name] = [alias?, name?].map(String::from_utf8_lossy);
            columns.push(Column {
                kind: Type { code, is_unsigned: flags & COLUMN_UNSIGNED != 0 },
                secrecy: Secrecy::of(&alias).max(Secrecy::of(&name)),
                name: alias.into_owned(),
            });
        }
        if count > 0 {
            self.read_delimiter()?;
        }
        Some(columns)
    }

    fn read_delimiter(&mut self) -> Option<()> {
        // If a cursor cannot be opened, an error takes the place of the delimiter.
        if self.has_delimiters && self.peek()? != ERROR {
            let packet = self.next().filter(|it| it.0.starts_with(&[EOF]))?;
            self.read_end(packet)?;
        }
        Some(())
    }

    fn read_rows(
        &mut self,
        columns: &[Column],
        is_binary: bool,
        query: &Query,
    ) -> Option<QueryResult> {
        let mut rows = Rows::default();
        loop {
            let packet = self.next()?;
            match *packet.0.first()? {
                ERROR => return self.read_error(packet, query),
                EOF => {
                    self.read_end(packet)?;
                    return Some(rows.finish().unwrap_or_else(|| QueryResult::of_count(0)));
                }
                _ if rows.elide_if_full() => {}
                _ => rows.push(&read_row(packet, columns, is_binary)?, query),
            }
        }
    }

    /// Reads the status in an OK or EOF packet, and returns the number of affected rows.
    fn read_end(&mut self, mut packet: Packet<'_>) -> Option<u64> {
        let mut affected = 0;
        if packet.take(1)? == [EOF] && self.has_delimiters {
            let _warnings = packet.take(2)?;
        } else {
            affected = packet.long_length()?;
            let _insert_id = packet.long_length()?;
        }
        self.status = packet.integer(2)?;
        Some(affected)
    }

    fn read_error(&mut self, mut packet: Packet<'_>, query: &Query) -> Option<QueryResult> {
        let _marker = packet.take(1)?;
        self.status &= !STATUS_MORE_RESULTS;
        if packet.integer(2)? == ER_LOCK_DEADLOCK {
            self.status &= !STATUS_IN_TRANSACTION;
        }
        packet.take(SQLSTATE_BYTES).filter(|it| it[0] == b'#')?;
        Some(QueryResult::error(query.describe_error(packet.0)))
    }
}

fn read_row<'a>(
    mut packet: Packet<'_>,
    columns: &'a [Column],
    is_binary: bool,
) -> Option<Vec<(&'a str, Secrecy, String)>> {
    let mut nulls = None;
    if is_binary {
        let _marker = packet.take(1)?;
        nulls = Some(packet.take((columns.len() + NULLS_OFFSET).div_ceil(8))?);
    }

    let mut row = Vec::new();
    for (bit, column) in (NULLS_OFFSET..).zip(columns) {
        let value = match nulls {
            Some(nulls) => packet.nullable_value(column.kind, nulls, bit)?,
            None => packet.text_value(column.kind)?,
        };
        row.push((column.name.as_str(), column.secrecy, value));
    }
    packet.0.is_empty().then_some(row)
}

fn read_capabilities(mut greeting: Packet<'_>) -> Option<u64> {
    let _version = greeting.take(greeting.0.iter().position(|byte| *byte == 0)? + 1)?;
    let _connection_and_salt = greeting.take(13)?;
    let [low, _charset, _status, high] = [2, 1, 2, 2].map(|size| greeting.integer(size));
    Some(high? << 16 | low?)
}
