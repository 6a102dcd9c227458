//! Commands that a task issues while it is being polled. They are executed right after the poll.

use alloc::string::String;
use alloc::vec::Vec;

use super::cx::StoredRecord;
use super::{Async, AsyncNode, OpId};
use crate::{
    ActorId, Ctx, DiskError, Duration, Effect, Outcome, Policy, Position, QuorumOutcome,
    QuorumRequirement, Sender, View,
};

/// A context method and its arguments.
pub(crate) enum Command<M> {
    Send(ActorId, M),
    SendEarly(ActorId, M),
    SendAfter(Position, ActorId, M),
    Reply(Sender, M),
    ReplyAfter(Position, Sender, M),
    Refuse(Sender, u64, String),
    Halt(String),
    Call { op: OpId, to: ActorId, message: M, policy: Policy },
    Quorum { op: OpId, peers: Vec<ActorId>, message: M, need: QuorumRequirement, policy: Policy },
    Sleep { op: OpId, after: Duration },
    Disk { op: OpId, command: DiskCommand },
    Note { name: &'static str, fields: View },
    Always { condition: bool, name: &'static str },
    Sometimes { condition: bool, name: &'static str },
    Reached { name: &'static str },
}

/// A disk operation.
pub(crate) enum DiskCommand {
    Put { cell: String, value: Vec<u8> },
    Get { cell: String },
    Append { log: String, term: u64, kind: u8, payload: Vec<u8> },
    ReadAll { log: String },
    TruncateFrom { log: String, index: u64 },
    Compact { log: String, index: u64 },
}

/// The result of an operation.
pub(crate) enum OpResult<M> {
    Slept,
    Reply(Outcome<M>),
    Quorum(QuorumOutcome<M>),
    Written(Result<Position, DiskError>),
    Value(Result<Option<Vec<u8>>, DiskError>),
    Index(Result<u64, DiskError>),
    Records(Result<Vec<StoredRecord>, DiskError>),
}

impl<M> Command<M> {
    /// Executes the command. Disk operations complete immediately and return their result.
    pub(crate) fn execute<A>(self, ctx: &mut Ctx<'_, Async<A>>) -> Option<(OpId, OpResult<M>)>
    where
        A: AsyncNode<Message = M>,
    {
        match self {
            Self::Send(to, message) => ctx.send(to, &message),
            Self::SendEarly(to, message) => ctx.send_early(to, &message),
            Self::SendAfter(position, to, message) => ctx.send_after(position, to, &message),
            Self::Reply(to, message) => ctx.reply(to, &message),
            Self::ReplyAfter(position, to, message) => ctx.reply_after(position, to, &message),
            Self::Refuse(to, code, text) => ctx.refuse(to, code, text),
            Self::Halt(reason) => ctx.halt(reason),
            Self::Call { op, to, message, policy } => ctx.call(to, &message, policy, op),
            Self::Quorum { op, peers, message, need, policy } => {
                ctx.call_quorum(&peers, &message, need, policy, op);
            }
            Self::Sleep { op, after } => ctx.arm(after, op),
            Self::Disk { op, command } => return Some((op, command.execute(ctx))),
            Self::Always { condition, name } => ctx.always(condition, name),
            Self::Sometimes { condition, name } => ctx.sometimes(condition, name),
            Self::Reached { name } => ctx.reached(name),
            Self::Note { name, fields } => ctx.fx.list.push(Effect::Note { name, fields }),
        }
        None
    }
}

impl DiskCommand {
    fn execute<A: AsyncNode>(self, ctx: &mut Ctx<'_, Async<A>>) -> OpResult<A::Message> {
        let mut disk = ctx.disk();
        match self {
            Self::Put { cell, value } => OpResult::Written(disk.put(&cell, &value)),
            Self::Get { cell } => OpResult::Value(disk.get(&cell)),
            Self::Append { log, term, kind, payload } => {
                OpResult::Index(disk.append(&log, term, kind, &payload))
            }
            Self::TruncateFrom { log, index } => OpResult::Written(disk.truncate_from(&log, index)),
            Self::Compact { log, index } => OpResult::Written(disk.compact(&log, index)),
            Self::ReadAll { log } => {
                let mut records = Vec::new();
                let read = disk.read_all(&log, |record| {
                    records.push(StoredRecord {
                        index: record.index,
                        term: record.term,
                        kind: record.kind,
                        payload: record.payload.to_vec(),
                    });
                });
                OpResult::Records(read.map(|()| records))
            }
        }
    }
}
