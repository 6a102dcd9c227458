//! PostgreSQL's statements as text, with their bound parameters and their first rows.
//!
//! `postgres-protocol` parses the server's messages. It only encodes those of a client, so the few
//! fields that are needed of those are read here.

use std::collections::{BTreeMap, VecDeque};

use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::{DataRowBody, Header, Message};
use postgres_protocol::types;
use tokio_postgres::types::Type;

use super::sql::describe_statement;
use super::text::{MASK, describe_or_size, find_secret_name};
use super::{Decoded, Protocol};

/// The number of rows that are shown of a result.
const ROWS_MAX: usize = 3;
/// The length of a request for TLS or GSSAPI.
const NEGOTIATION_BYTES: usize = 8;

#[derive(Clone, Default)]
struct Statement {
    sql: String,
    parameter_types: Vec<u32>,
    /// The name and the type of each column, once the server has described them.
    columns: Vec<(String, u32)>,
}

/// A message of the client that the server has yet to finish.
enum Awaited {
    /// A simple query, with its results so far.
    Query(Vec<String>),
    /// The description of the statement with this name.
    Description(String),
    /// The execution of that statement, and whether its results are binary.
    Execution(String, Vec<i16>),
    Sync,
}

#[derive(Default)]
pub(super) struct Postgres {
    has_started: bool,
    is_negotiating: bool,
    is_encrypted: bool,
    statements: BTreeMap<String, Statement>,
    /// The statement, its text with the parameters, and the result formats of the latest portal.
    portal: (String, String, Vec<i16>),
    awaited: VecDeque<Awaited>,
    rows: Vec<String>,
}

/// The fields of a client's message.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn bytes(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    fn text(&mut self) -> Option<String> {
        let length = self.0.iter().position(|byte| *byte == 0)?;
        Some(String::from_utf8_lossy(&self.bytes(length + 1)?[..length]).into_owned())
    }

    fn short(&mut self) -> Option<i16> {
        types::int2_from_sql(self.bytes(2)?).ok()
    }

    fn word(&mut self) -> Option<u32> {
        types::oid_from_sql(self.bytes(4)?).ok()
    }

    fn shorts(&mut self) -> Option<Vec<i16>> {
        (0..self.short()?).map(|_| self.short()).collect()
    }
}

/// Returns the first message of a buffer, including its tag and length.
fn first_message(bytes: &[u8]) -> Result<&[u8], Decoded> {
    match Header::parse(bytes) {
        Ok(Some(header)) if header.tag().is_ascii_alphanumeric() && header.len() < 1 << 20 => {
            bytes.get(..=header.len().unsigned_abs() as usize).ok_or(Decoded::Incomplete)
        }
        Ok(None) => Err(Decoded::Incomplete),
        _ => Err(Decoded::Invalid),
    }
}

impl Protocol for Postgres {
    fn request(&mut self, bytes: &[u8]) -> Decoded {
        if self.is_encrypted {
            return Decoded::Invalid;
        } else if !self.has_started {
            let length = Fields(bytes).word().map(|it| it as usize).filter(|it| *it <= bytes.len());
            let Some(length @ NEGOTIATION_BYTES..) = length else { return Decoded::Invalid };
            self.is_negotiating = length == NEGOTIATION_BYTES;
            self.has_started = !self.is_negotiating;
            self.awaited.extend(self.has_started.then_some(Awaited::Sync));
            return Decoded::Used(length, None);
        }
        match first_message(bytes) {
            Ok(message) => self.read_request(message).unwrap_or(Decoded::Invalid),
            Err(decoded) => decoded,
        }
    }

    fn response(&mut self, bytes: &[u8], request: &str) -> Decoded {
        if std::mem::take(&mut self.is_negotiating) && !bytes.is_empty() {
            self.is_encrypted = bytes[0] != b'N';
            return Decoded::Used(1, None);
        }
        match first_message(bytes) {
            _ if self.is_encrypted => Decoded::Invalid,
            Ok(message) => self.read_response(message, request).unwrap_or(Decoded::Invalid),
            Err(decoded) => decoded,
        }
    }

    fn skip_burst(&mut self) {
        self.awaited.clear();
        self.rows.clear();
    }
}

impl Postgres {
    fn read_request(&mut self, message: &[u8]) -> Option<Decoded> {
        let mut fields = Fields(&message[5..]);
        let mut text = None;
        match message[0] {
            b'Q' => {
                text = Some(describe_statement(&fields.text()?, &[]));
                self.awaited.push_back(Awaited::Query(Vec::new()));
            }
            b'P' => {
                let name = fields.text()?;
                let sql = fields.text()?;
                let types: Option<_> = (0..fields.short()?).map(|_| fields.word()).collect();
                let statement = Statement { sql, parameter_types: types?, columns: Vec::new() };
                self.statements.insert(name, statement);
            }
            b'B' => self.bind(fields)?,
            b'D' => {
                let is_statement = fields.bytes(1)? == b"S";
                let name = if is_statement { fields.text()? } else { self.portal.0.clone() };
                self.awaited.push_back(Awaited::Description(name));
            }
            b'E' => {
                let (name, statement, formats) = self.portal.clone();
                text = Some(statement);
                self.awaited.push_back(Awaited::Execution(name, formats));
            }
            b'S' => self.awaited.push_back(Awaited::Sync),
            // Passwords are among these.
            b'p' | b'C' | b'H' | b'X' | b'c' | b'd' | b'f' => {}
            _ => return None,
        }
        Some(Decoded::Used(message.len(), text))
    }

    fn bind(&mut self, mut fields: Fields<'_>) -> Option<()> {
        let _portal = fields.text()?;
        let name = fields.text()?;
        let statement = self.statements.get(&name)?;
        let formats = fields.shorts()?;
        let mut values = Vec::new();
        for index in 0..usize::try_from(fields.short()?).ok()? {
            let length = fields.word()?;
            let bytes =
                if length == u32::MAX { None } else { Some(fields.bytes(length as usize)?) };
            let oid = statement.parameter_types.get(index).copied().unwrap_or(0);
            values.push(describe_value(bytes, is_binary(&formats, index).then_some(oid)));
        }
        self.portal = (name, describe_statement(&statement.sql, &values), fields.shorts()?);
        Some(())
    }

    fn read_response(&mut self, message: &[u8], request: &str) -> Option<Decoded> {
        let mut result = None;
        match Message::parse(&mut message.into()).ok()?? {
            Message::ParameterDescription(body) => {
                self.current_statement().parameter_types = body.parameters().collect().ok()?;
            }
            Message::RowDescription(body) => {
                let columns = body.fields().map(|it| Ok((it.name().to_owned(), it.type_oid())));
                self.current_statement().columns = columns.collect().ok()?;
                self.end_description();
            }
            Message::NoData => self.end_description(),
            Message::DataRow(row) => self.add_row(&row, find_secret_name(request).is_some())?,
            Message::CommandComplete(body) => result = Some(self.end_rows(body.tag().ok()?)),
            Message::EmptyQueryResponse | Message::PortalSuspended => {
                result = Some(self.end_rows(""));
            }
            Message::ErrorResponse(body) => {
                let field = body.fields().find(|it| Ok(it.type_() == b'M')).ok()??;
                let text = describe_or_size(field.value_bytes());
                let is_secret = find_secret_name(request).is_some();
                result = Some(format!("ERROR: {}", if is_secret { MASK } else { &text }));
                self.rows.clear();
                self.end_description();
            }
            Message::ReadyForQuery(_) => {
                return Some(match self.awaited.pop_front() {
                    Some(Awaited::Query(results)) => {
                        Decoded::Used(message.len(), Some(results.join("; ")))
                    }
                    // After an error, the server ignores everything up to the next Sync.
                    Some(Awaited::Execution(..)) => Decoded::Skipped(0),
                    Some(Awaited::Description(_)) => Decoded::Used(0, None),
                    Some(Awaited::Sync) | None => Decoded::Used(message.len(), None),
                });
            }
            _ => {}
        }
        match self.awaited.front_mut().filter(|_| result.is_some()) {
            Some(Awaited::Query(results)) => results.extend(result.take()),
            Some(Awaited::Execution(..)) => drop(self.awaited.pop_front()),
            _ => {}
        }
        Some(Decoded::Used(message.len(), result))
    }

    fn current_statement(&mut self) -> &mut Statement {
        let name = match self.awaited.front() {
            Some(Awaited::Description(name) | Awaited::Execution(name, _)) => name.clone(),
            _ => String::new(),
        };
        self.statements.entry(name).or_default()
    }

    fn end_description(&mut self) {
        if let Some(Awaited::Description(_)) = self.awaited.front() {
            self.awaited.pop_front();
        }
    }

    fn add_row(&mut self, row: &DataRowBody, is_secret: bool) -> Option<()> {
        if self.rows.len() >= ROWS_MAX {
            self.rows.resize(ROWS_MAX + 1, "…".to_owned());
            return Some(());
        }
        let columns = self.current_statement().columns.clone();
        let formats = match self.awaited.front() {
            Some(Awaited::Execution(_, formats)) => &formats[..],
            _ => &[],
        };
        let values = row.ranges().enumerate().map(|(index, range)| {
            let column = columns.get(index).filter(|(name, _)| find_secret_name(name).is_none());
            let Some((_, oid)) = column else { return Ok(MASK.to_owned()) };
            let bytes = range.and_then(|range| row.buffer().get(range));
            let value = describe_value(bytes, is_binary(formats, index).then_some(*oid));
            Ok(if is_secret && value.starts_with('\'') { MASK.to_owned() } else { value })
        });
        let values: Vec<String> = values.collect().ok()?;
        self.rows.push(format!("({})", values.join(", ")));
        Some(())
    }

    fn end_rows(&mut self, tag: &str) -> String {
        match tag.rsplit(' ').next().and_then(|count| count.parse::<u64>().ok()) {
            _ if !self.rows.is_empty() => std::mem::take(&mut self.rows).join(" "),
            Some(0) => "no rows".to_owned(),
            Some(1) => "1 row".to_owned(),
            Some(count) => format!("{count} rows"),
            None => tag.to_owned(),
        }
    }
}

/// A single format applies to all values.
fn is_binary(formats: &[i16], index: usize) -> bool {
    formats.get(index).or(formats.first()) == Some(&1)
}

/// Formats a value as an SQL literal. `binary_type` is `None` for the text format.
fn describe_value(bytes: Option<&[u8]>, binary_type: Option<u32>) -> String {
    let Some(bytes) = bytes else { return "NULL".to_owned() };
    let decoded = match binary_type.and_then(Type::from_oid) {
        Some(Type::BOOL) => types::bool_from_sql(bytes).map(|it| it.to_string()),
        Some(Type::INT2) => types::int2_from_sql(bytes).map(|it| it.to_string()),
        Some(Type::INT4) => types::int4_from_sql(bytes).map(|it| it.to_string()),
        Some(Type::INT8) => types::int8_from_sql(bytes).map(|it| it.to_string()),
        Some(Type::FLOAT4) => types::float4_from_sql(bytes).map(|it| it.to_string()),
        Some(Type::FLOAT8) => types::float8_from_sql(bytes).map(|it| it.to_string()),
        Some(Type::UUID) => {
            types::uuid_from_sql(bytes).map(|it| format!("'{:032x}'", u128::from_be_bytes(it)))
        }
        _ => Err("not a number".into()),
    };
    decoded.unwrap_or_else(|_| match describe_or_size(bytes) {
        text if text.parse::<f64>().is_ok() => text,
        text => format!("'{}'", text.replace('\'', "''")),
    })
}
