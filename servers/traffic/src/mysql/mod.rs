//! The statements of MySQL and MariaDB as text, with their parameters and results.
//!
//! The server answers commands in order, so each waits in a queue until its response is complete.
//! A response with unexpected sequence numbers is shown only by its size. See "Client/Server
//! Protocol" in the manuals of both servers.

mod responses;
mod statements;
#[cfg(test)]
mod tests;
mod values;

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use squall_collections::SortedMap;

use self::statements::Statement;
use self::values::Packet;
use super::sql::{Dialect, Query};
use super::{Decoded, Protocol};

const PROTOCOL_VERSION: u8 = 10;
/// The limit on the commands without a response. A longer pipeline is shown by its size.
const AWAITED_MAX: usize = 16_384;
/// With this ID, a client of MariaDB executes the statement that it has just sent for preparation.
const LATEST_STATEMENT: u64 = 0xffff_ffff;

const COM_QUIT: u64 = 0x01;
const COM_INIT_DB: u64 = 0x02;
const COM_QUERY: u64 = 0x03;
const COM_STATISTICS: u64 = 0x09;
const COM_PING: u64 = 0x0e;
const COM_CHANGE_USER: u64 = 0x11;
const COM_STMT_PREPARE: u64 = 0x16;
const COM_STMT_EXECUTE: u64 = 0x17;
const COM_STMT_SEND_LONG_DATA: u64 = 0x18;
const COM_STMT_CLOSE: u64 = 0x19;
const COM_STMT_RESET: u64 = 0x1a;
const COM_SET_OPTION: u64 = 0x1b;
const COM_STMT_FETCH: u64 = 0x1c;
const COM_RESET_CONNECTION: u64 = 0x1f;
const COM_STMT_BULK_EXECUTE: u64 = 0xfa;

const CLIENT_COMPRESS: u64 = 1 << 5;
const CLIENT_SSL: u64 = 1 << 11;
const CLIENT_DEPRECATE_EOF: u64 = 1 << 24;
const CLIENT_ZSTD: u64 = 1 << 26;
const CLIENT_QUERY_ATTRIBUTES: u64 = 1 << 27;

const STATUS_IN_TRANSACTION: u64 = 0x01;
const STATUS_MORE_RESULTS: u64 = 0x08;
const STATUS_CURSOR_EXISTS: u64 = 0x40;
const STATUS_NO_BACKSLASH_ESCAPES: u64 = 0x200;

type SharedStatement = Rc<RefCell<Statement>>;

#[derive(Default)]
pub(super) struct Mysql {
    /// The capabilities of the server, and those of the client.
    offered: Option<u64>,
    requested: Option<u64>,
    statements: SortedMap<u64, SharedStatement>,
    awaited: VecDeque<Awaited>,
    /// The server's latest status flags.
    status: u64,
}

/// A command that the server has yet to answer.
#[derive(Clone)]
enum Awaited {
    Login,
    /// A command that is not shown, and whose response is one packet.
    Acknowledgment,
    Query(Rc<Query>),
    Prepare(SharedStatement),
    Execute(Rc<Query>, SharedStatement),
    Fetch(Rc<Query>, SharedStatement),
    Undecoded,
}

/// The unread packets of a buffer.
struct Packets<'a> {
    bytes: &'a [u8],
    used: usize,
    is_exhausted: bool,
    /// The sequence number that the next packet must have, if it is known.
    sequence: Option<u8>,
}

/// Returns whether this is a server's greeting.
pub(super) const fn is_start(bytes: &[u8]) -> bool {
    matches!(bytes, [_, 0, 0, 0, PROTOCOL_VERSION, b'1'..=b'9', ..])
}

impl Protocol for Mysql {
    fn request(&mut self, bytes: &[u8]) -> Decoded {
        self.decode(bytes, Self::read_request)
    }

    fn response(&mut self, bytes: &[u8], _: &str) -> Decoded {
        self.decode(bytes, Self::read_response)
    }

    fn skip_burst(&mut self, is_request: bool) {
        self.awaited.clear();
        if is_request {
            self.awaited.push_back(Awaited::Undecoded);

            // The skipped commands may have prepared a statement, or changed its parameters.
            self.statements.remove(&LATEST_STATEMENT);
            for statement in self.statements.values() {
                statement.borrow_mut().forget_parameters();
            }
        }
    }

    fn is_in_transaction(&self) -> Option<bool> {
        Some(self.status & STATUS_IN_TRANSACTION != 0)
    }
}

impl Mysql {
    fn decode(
        &mut self,
        bytes: &[u8],
        read: fn(&mut Self, &mut Packets<'_>) -> Option<Decoded>,
    ) -> Decoded {
        if self.uses(CLIENT_SSL | CLIENT_COMPRESS | CLIENT_ZSTD) || self.awaited.len() > AWAITED_MAX
        {
            return Decoded::Invalid;
        }
        let mut packets = Packets { bytes, used: 0, is_exhausted: false, sequence: None };
        match read(self, &mut packets) {
            Some(decoded) => decoded,
            None if packets.is_exhausted => Decoded::Incomplete,
            None => Decoded::Invalid,
        }
    }

    fn uses(&self, capability: u64) -> bool {
        self.offered.unwrap_or(0) & self.requested.unwrap_or(0) & capability != 0
    }

    const fn dialect(&self) -> Dialect {
        match self.status & STATUS_NO_BACKSLASH_ESCAPES {
            0 => Dialect::Mysql,
            _ => Dialect::MysqlWithoutEscapes,
        }
    }

    fn read_request(&mut self, packets: &mut Packets<'_>) -> Option<Decoded> {
        let mut packet = packets.next()?;
        let hidden = Decoded::Used(packets.used, None);
        // Only a command has the sequence number 0. Other packets belong to a login or an upload.
        if packets.bytes[3] != 0 {
            self.requested = self.requested.or_else(|| packet.integer(4));
            return Some(hidden);
        }

        match packet.integer(1)? {
            COM_QUIT => {}
            COM_STMT_CLOSE => drop(self.statements.remove(&packet.integer(4)?)),
            COM_STMT_SEND_LONG_DATA => {
                self.statement(&mut packet)?.borrow_mut().add_long_data(packet)?;
            }
            command => {
                let awaited = self.read_command(command, packet)?;
                self.awaited.push_back(awaited.clone());
                if let Awaited::Query(query)
                | Awaited::Execute(query, _)
                | Awaited::Fetch(query, _) = awaited
                {
                    return Some(Decoded::Query(packets.used, query));
                }
            }
        }
        Some(hidden)
    }

    /// Reads a command that has a response.
    fn read_command(&mut self, command: u64, mut packet: Packet<'_>) -> Option<Awaited> {
        let has_attributes = self.uses(CLIENT_QUERY_ATTRIBUTES);
        Some(match command {
            COM_QUERY => {
                if has_attributes {
                    statements::skip_attributes(&mut packet)?;
                }
                let sql = String::from_utf8_lossy(packet.0);
                Awaited::Query(Rc::new(Query::new(&sql, self.dialect(), &[])))
            }
            COM_STMT_PREPARE => {
                let statement = Rc::new(RefCell::new(Statement::new(packet.0, self.dialect())));
                self.statements.insert(LATEST_STATEMENT, Rc::clone(&statement));
                Awaited::Prepare(statement)
            }
            COM_STMT_EXECUTE => {
                let statement = self.statement(&mut packet)?;
                let query = statement.borrow_mut().execute(packet, has_attributes);
                Awaited::Execute(query, statement)
            }
            COM_STMT_BULK_EXECUTE => {
                let statement = self.statement(&mut packet)?;
                let query = statement.borrow_mut().execute_in_bulk(packet)?;
                Awaited::Execute(Rc::new(query), statement)
            }
            COM_STMT_FETCH => {
                let statement = self.statement(&mut packet)?;
                let query = statement.borrow().execution.as_ref()?.continuation();
                Awaited::Fetch(Rc::new(query), statement)
            }
            COM_STMT_RESET => {
                self.statement(&mut packet)?.borrow_mut().reset();
                Awaited::Acknowledgment
            }
            COM_INIT_DB | COM_PING | COM_RESET_CONNECTION | COM_SET_OPTION | COM_STATISTICS => {
                Awaited::Acknowledgment
            }
            COM_CHANGE_USER => Awaited::Login,
            _ => return None,
        })
    }

    fn statement(&self, packet: &mut Packet<'_>) -> Option<SharedStatement> {
        self.statements.get(&packet.integer(4)?).cloned()
    }
}

impl<'a> Packets<'a> {
    fn next(&mut self) -> Option<Packet<'a>> {
        let mut rest = Packet(&self.bytes[self.used..]);
        self.is_exhausted = true;
        let length = usize::try_from(rest.integer(3)?).ok()?;
        let sequence = rest.take(1)?[0];
        if self.sequence.is_some_and(|expected| expected != sequence) {
            self.is_exhausted = false;
            return None;
        }
        let payload = rest.take(length)?;

        self.is_exhausted = false;
        self.sequence = Some(sequence.wrapping_add(1));
        self.used = self.bytes.len() - rest.0.len();
        Some(Packet(payload))
    }
}
