//! PostgreSQL's statements as text, with their bound parameters and their first rows.
//!
//! The server answers a client's messages in order, so each waits in a queue until its response
//! arrives. A call is a simple query or an `Execute`. After an error, the server ignores all
//! messages up to the next `Sync`. See "Message Flow" in PostgreSQL's manual.
//!
//! `postgres-protocol` parses the server's messages. It only encodes those of a client, so the few
//! fields that are needed of those are read here.

mod responses;
#[cfg(test)]
mod tests;
mod values;

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use postgres_protocol::message::backend::Header;
use postgres_protocol::types;
use squall_collections::SortedMap;

use self::values::describe_value;
use super::sql::{Dialect, Query};
use super::{Decoded, Protocol};

/// The length of a request for TLS or GSSAPI.
const NEGOTIATION_BYTES: usize = 8;
/// The limit on the messages without a response. A longer pipeline is shown by its size.
const AWAITED_MAX: usize = 16_384;

/// The name and the type of each column of a result, once the server has described them.
type Columns = Vec<(String, u32)>;

#[derive(Default)]
struct Statement {
    sql: String,
    parameter_types: Vec<u32>,
    columns: Columns,
    /// Whether the server has rejected or ignored its `Parse`.
    is_invalid: bool,
}

type SharedStatement = Rc<RefCell<Statement>>;

/// A statement with its parameters. It can be executed several times, as a cursor is.
#[derive(Clone, Default)]
struct Portal {
    statement: SharedStatement,
    /// It is unknown for a portal that SQL's `DECLARE` has created.
    query: Option<Rc<Query>>,
    result_formats: Vec<i16>,
    /// Whether it has been executed, so that another `Execute` only fetches more rows.
    has_started: bool,
}

/// A message of the client that the server has yet to finish.
enum Awaited {
    Query(Rc<Query>),
    /// A `Parse`, with the statement that had this name before.
    Parse {
        name: String,
        statement: SharedStatement,
        replaced: Option<SharedStatement>,
    },
    Bind(SharedStatement),
    Describe(SharedStatement),
    Execute(Portal),
    Close,
    Sync,
}

#[derive(Default)]
pub(super) struct Postgres {
    has_started: bool,
    is_negotiating: bool,
    is_encrypted: bool,
    statements: SortedMap<String, SharedStatement>,
    portals: SortedMap<String, Portal>,
    awaited: VecDeque<Awaited>,
    /// Whether a part of the client's messages is missing, so that the next response cannot be
    /// matched.
    has_lost_request: bool,
    progress: responses::Progress,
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

/// Returns whether this is a client's startup message, or its request for encryption.
pub(super) const fn is_start(bytes: &[u8]) -> bool {
    matches!(bytes, [0, 0, _, _, 0, 3, ..] | [0, 0, 0, 8, 4, 0xd2, ..])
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
        if self.is_encrypted || self.awaited.len() >= AWAITED_MAX {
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

    fn response(&mut self, bytes: &[u8], _: &str) -> Decoded {
        if std::mem::take(&mut self.is_negotiating) && !bytes.is_empty() {
            self.is_encrypted = bytes[0] != b'N';
            return Decoded::Used(1, None);
        } else if self.is_encrypted || self.has_lost_request {
            return Decoded::Invalid;
        }
        match first_message(bytes) {
            Ok(message) => self.read_response(message).unwrap_or(Decoded::Invalid),
            Err(decoded) => decoded,
        }
    }

    fn skip_burst(&mut self, is_request: bool) {
        self.awaited.clear();
        self.progress = responses::Progress::default();
        self.has_lost_request = is_request;

        // Clients reuse these names, but not those of prepared statements.
        if is_request {
            self.statements.remove("");
            self.portals.clear();
        }
    }

    fn is_in_transaction(&self) -> Option<bool> {
        Some(self.progress.is_in_transaction)
    }
}

impl Postgres {
    fn read_request(&mut self, message: &[u8]) -> Option<Decoded> {
        let mut fields = Fields(&message[5..]);
        let mut call = None;
        let awaited = match message[0] {
            b'Q' => {
                let query = Rc::new(Query::new(&fields.text()?, Dialect::Postgres, &[]));
                call = Some(Rc::clone(&query));
                Awaited::Query(query)
            }
            b'P' => self.parse(fields)?,
            b'B' => self.bind(fields)?,
            b'D' => Awaited::Describe(match (fields.bytes(1)?, fields.text()?) {
                (b"S", name) => self.statements.get(&name).cloned().unwrap_or_default(),
                (_, name) => Rc::clone(&self.portals.entry(name).or_default().statement),
            }),
            b'E' => {
                let portal = self.portals.entry(fields.text()?).or_default();
                call =
                    Some(match (&portal.query, std::mem::replace(&mut portal.has_started, true)) {
                        (Some(query), false) => Rc::clone(query),
                        (Some(query), true) => Rc::new(query.continuation()),
                        (None, _) => Rc::new(Query::of_size(message.len())),
                    });
                Awaited::Execute(portal.clone())
            }
            b'C' => {
                match (fields.bytes(1)?, fields.text()?) {
                    (b"S", name) => drop(self.statements.remove(&name)),
                    (_, name) => drop(self.portals.remove(&name)),
                }
                Awaited::Close
            }
            b'S' => Awaited::Sync,
            // These have no response of their own. Passwords are among them.
            b'p' | b'H' | b'X' | b'c' | b'd' | b'f' => {
                return Some(Decoded::Used(message.len(), None));
            }
            _ => return None,
        };
        self.awaited.push_back(awaited);
        let used = message.len();
        Some(call.map_or(Decoded::Used(used, None), |query| Decoded::Query(used, query)))
    }

    fn parse(&mut self, mut fields: Fields<'_>) -> Option<Awaited> {
        let name = fields.text()?;
        let sql = fields.text()?;
        let parameter_types = (0..fields.short()?).map(|_| fields.word()).collect::<Option<_>>()?;

        let statement =
            Rc::new(RefCell::new(Statement { sql, parameter_types, ..Statement::default() }));
        let replaced = self.statements.insert(name.clone(), Rc::clone(&statement));
        Some(Awaited::Parse { name, statement, replaced })
    }

    fn bind(&mut self, mut fields: Fields<'_>) -> Option<Awaited> {
        let name = fields.text()?;
        let known = self.statements.get(&fields.text()?).cloned();
        let statement = known.clone().unwrap_or_default();
        let formats = fields.shorts()?;

        let mut values = Vec::new();
        for index in 0..usize::try_from(fields.short()?).ok()? {
            let length = fields.word()?;
            let bytes =
                if length == u32::MAX { None } else { Some(fields.bytes(length as usize)?) };
            let oid = statement.borrow().parameter_types.get(index).copied().unwrap_or(0);
            values.push(describe_value(bytes, oid, is_binary(&formats, index)));
        }

        let query =
            known.map(|it| Rc::new(Query::new(&it.borrow().sql, Dialect::Postgres, &values)));
        let result_formats = fields.shorts()?;
        let portal =
            Portal { statement: Rc::clone(&statement), query, result_formats, has_started: false };
        self.portals.insert(name, portal);
        Some(Awaited::Bind(statement))
    }
}

/// A single format applies to all values.
fn is_binary(formats: &[i16], index: usize) -> bool {
    formats.get(index).or(formats.first()) == Some(&1)
}
