//! The messages between members, and the index as part of a larger node.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use squall_node::{
    ActorId, Ctx, Form, Identity, IncomingMessage, Nested, NestingHost, Outgoing, Wire, WireError,
};
use squall_replica::Replicated;

use crate::index::{IndexMessage, IndexService};
use crate::{ShardError, ShardRequest, decode, encode};

/// The replicated index, inside the node that also carries the shards.
pub type IndexNode = Nested<Replicated<IndexService>>;

/// Creates and starts the index.
pub fn start_index<N: NestingHost>(
    ctx: &mut Ctx<'_, N>,
    node: Replicated<IndexService>,
) -> IndexNode {
    let (me, members, incarnation) = (ctx.me(), ctx.members().into(), ctx.incarnation());
    let mut index =
        Nested::new(node, 0, Identity { me, roster: Arc::default(), members, incarnation });
    ctx.start_inner(&mut index);
    index
}

/// A message between members, or between a member and its own store.
#[derive(Clone, Debug)]
pub enum Message {
    /// A request to the index, or its response.
    Index(Box<IndexMessage>),
    /// A message between the replicas of the index.
    Raft(NestedMessage),
    /// A request to a member's disk.
    Shard(Address, ShardRequest, Bytes),
    /// The response from a member's disk.
    Stored(Address, Result<Bytes, ShardError>),
}

/// The other member in an exchange about a shard, and the number of the exchange.
pub type Address = (u8, u64);

/// A message of the nested index: its ids, its name, whether it is JSON, and its body.
#[derive(Clone, Debug)]
pub struct NestedMessage((Option<u64>, Option<u64>, String, bool), Bytes);

impl NestedMessage {
    /// Wraps a message that the index sends.
    #[must_use]
    pub fn from_outgoing(message: &Outgoing) -> Self {
        let (name, is_json) = (message.name.to_string(), message.form == Form::Json);
        Self(
            (message.msg_id, message.in_reply_to, name, is_json),
            Bytes::copy_from_slice(&message.body),
        )
    }

    /// Returns the message as the index receives it.
    #[must_use]
    pub fn to_incoming(&self, from: ActorId) -> IncomingMessage<'_> {
        let Self((msg_id, in_reply_to, name, is_json), body) = self;
        let form = if *is_json { Form::Json } else { Form::Binary };
        IncomingMessage { from, msg_id: *msg_id, in_reply_to: *in_reply_to, name, form, body }
    }
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Index(exchange) => exchange.name(),
            Self::Raft(_) => "raft".into(),
            Self::Shard(..) => "shard".into(),
            Self::Stored(..) => "shard_ok".into(),
        }
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let (head, bytes): (_, &[u8]) = match self {
            Self::Index(exchange) => return exchange.encode(out),
            Self::Raft(NestedMessage(head, body)) => (encode(head), body),
            Self::Shard(address, request, bytes) => (encode(&(address, request)), bytes),
            Self::Stored(address, result) => {
                (encode(&(address, result.as_ref().err())), result.as_deref().unwrap_or_default())
            }
        };
        out.extend_from_slice(&head);
        out.extend_from_slice(bytes);
    }

    fn decode(name: &str, form: Form, mut body: &[u8]) -> Result<Self, WireError> {
        Ok(match name {
            "raft" => Self::Raft(NestedMessage(decode(&mut body)?, Bytes::copy_from_slice(body))),
            "shard" => {
                let (address, request) = decode(&mut body)?;
                Self::Shard(address, request, Bytes::copy_from_slice(body))
            }
            "shard_ok" => {
                let (address, error): (_, Option<ShardError>) = decode(&mut body)?;
                Self::Stored(address, error.map_or_else(|| Ok(Bytes::copy_from_slice(body)), Err))
            }
            _ => Self::Index(Box::new(IndexMessage::decode(name, form, body)?)),
        })
    }
}
