//! Transactions: commands that take effect atomically.

use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_node::{Form, Refusal, Wire, WireError, scan_error, write_error_body};

use super::read_bytes;
use crate::message::Command;

/// Commands and queries that execute atomically, as a single log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The watched keys, each with the log index of its [`Change::Watch`](super::Change::Watch). If
    /// any has changed since then, the transaction is aborted.
    pub watched: Vec<(Vec<u8>, u64)>,
    /// The commands to execute. Transactions cannot be nested.
    pub words: Vec<Command>,
}

/// The result of each command, in order. A refused command does not prevent the others from taking
/// effect.
pub type Results = Vec<Result<Command, Refusal>>;

pub(super) fn put_command(out: &mut Vec<u8>, command: &Command) {
    put_bytes(out, command.name().as_bytes());
    put_bytes(out, &[]);
    let start = out.len();
    command.encode(out);
    let length = u32::try_from(out.len() - start).expect("a command is far below 4 GiB");
    out[start - size_of::<u32>()..start].copy_from_slice(&length.to_le_bytes());
}

pub(super) fn read_command(from: &mut Reader<'_>) -> Result<Command, WireError> {
    let name = String::from_utf8_lossy(from.bytes()?);
    let body = from.bytes()?;
    if ["exec", "results"].contains(&&*name) {
        return Err(WireError::Malformed("transactions cannot be nested".to_owned()));
    }
    Command::decode(&name, Form::Binary, body)
}

impl Transaction {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        put_u64(out, self.watched.len() as u64);
        for (key, since) in &self.watched {
            put_bytes(out, key);
            put_u64(out, *since);
        }
        put_u64(out, self.words.len() as u64);
        self.words.iter().for_each(|command| put_command(out, command));
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let count = from.u64()?;
        let watched = (0..count).map(|_| Ok((read_bytes(from)?, from.u64()?)));
        let watched = watched.collect::<Result<_, WireError>>()?;
        let count = from.u64()?;
        Ok(Self {
            watched,
            words: (0..count).map(|_| read_command(from)).collect::<Result<_, _>>()?,
        })
    }
}

pub(crate) fn put_results(out: &mut Vec<u8>, results: Option<&Results>) {
    out.push(u8::from(results.is_some()));
    let Some(results) = results else { return };
    put_u64(out, results.len() as u64);
    for result in results {
        out.push(u8::from(result.is_ok()));
        match result {
            Ok(command) => put_command(out, command),
            Err(refusal) => {
                let mut body = Vec::new();
                write_error_body(refusal, &mut body);
                put_bytes(out, &body);
            }
        }
    }
}

pub(crate) fn read_results(from: &mut Reader<'_>) -> Result<Option<Results>, WireError> {
    if from.u8()? == 0 {
        return Ok(None);
    }
    let count = from.u64()?;
    let result = |_| match from.u8()? {
        0 => Ok(Err(scan_error(from.bytes()?))),
        _ => read_command(from).map(Ok),
    };
    (0..count).map(result).collect::<Result<_, _>>().map(Some)
}
