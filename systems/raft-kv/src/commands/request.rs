//! A command as a client sends it, and helpers for translating it to a request for the node.
//!
//! The state machine has neither a wall clock nor randomness, so the member that receives a command
//! appends them to its arguments.

use std::hash::{BuildHasher, Hasher, RandomState};

use super::{CommandSpec, Handler};
use crate::message::Command;
use crate::operations::{Change, Query};
use crate::store::parse_i64;

pub(crate) const SYNTAX_ERROR: &str = "ERR syntax error";

/// A request for the node, or the error to send to the client.
pub(crate) type ParseResult = Result<Command, String>;

/// The properties of a connection that some requests depend on.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Context {
    pub(crate) is_resp3: bool,
    pub(crate) is_in_cluster: bool,
    pub(crate) database: u8,
}

/// A command whose number of arguments has been checked.
pub(crate) struct Request<'r> {
    pub(crate) command: &'static CommandSpec,
    pub(crate) args: &'r [&'r [u8]],
    pub(crate) context: Context,
}

impl Request<'_> {
    pub(crate) fn bytes_arg(&self, index: usize) -> Vec<u8> {
        self.args[index].to_vec()
    }

    pub(crate) fn integer_arg(&self, index: usize) -> Result<i64, String> {
        parse_integer(self.args[index])
    }

    pub(crate) fn owned_args(&self) -> Vec<Vec<u8>> {
        self.args.iter().map(|arg| arg.to_vec()).collect()
    }

    /// Returns the request as a call, with `appended` after the client's arguments.
    pub(crate) fn to_call<const N: usize>(&self, appended: [String; N]) -> Command {
        let args = self.args.iter().map(|arg| arg.to_vec()).chain(appended.map(String::into_bytes));
        let words = std::iter::once(self.command.name.into()).chain(args).collect();
        match self.command.handler {
            Handler::Query(_) => Command::Ask(Query::Call(words)),
            _ => Command::Change(Change::Call(words)),
        }
    }
}

pub(crate) fn parse_with_seed(request: &Request<'_>) -> ParseResult {
    Ok(request.to_call([random_seed()]))
}

pub(crate) fn parse_with_seed_and_protocol(request: &Request<'_>) -> ParseResult {
    Ok(request
        .to_call([random_seed(), if request.context.is_resp3 { "3" } else { "2" }.to_owned()]))
}

pub(crate) fn parse_with_time(request: &Request<'_>) -> ParseResult {
    Ok(request.to_call([unix_ms().to_string()]))
}

fn random_seed() -> String {
    RandomState::new().build_hasher().finish().cast_signed().to_string()
}

/// Returns the time in milliseconds since the Unix epoch.
pub(crate) fn unix_ms() -> i64 {
    #[cfg(feature = "doors")]
    let now = squall_tcp::agreed_unix_time();
    #[cfg(not(feature = "doors"))]
    let now = std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    i64::try_from(now.as_millis()).unwrap_or(i64::MAX)
}

/// Returns the Unix time in milliseconds from which an absolute expiry time is measured.
pub(crate) fn earliest_unix_ms() -> Result<i64, String> {
    #[cfg(feature = "doors")]
    return match squall_tcp::earliest_unix_time() {
        Ok(now) => Ok(i64::try_from(now.as_millis()).unwrap_or(i64::MAX)),
        Err(refusal) => Err(format!("CLUSTERDOWN {}", refusal.text)),
    };
    #[cfg(not(feature = "doors"))]
    Ok(unix_ms())
}

pub(crate) fn parse_integer(text: &[u8]) -> Result<i64, String> {
    parse_i64(text).ok_or_else(|| "ERR value is not an integer or out of range".to_owned())
}

pub(crate) fn arity_error(name: &str) -> String {
    format!("ERR wrong number of arguments for '{name}' command")
}
