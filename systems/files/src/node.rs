//! A real member's node. It runs the index, and carries shards over the members' connections, which
//! gives them the same authentication and the same partitions. It never touches a shard's file.

use std::any::Any;
use std::collections::BTreeMap;

use squall_node::{
    ActorId, Ctx, Input, Nests, Never, Node, Outgoing, Position, Sender, Token, View,
};
use squall_replica::{Message as Replica, Options, Replicated};
use squall_shards::index::Files;
use squall_shards::member::{Address, Carried, IndexNode, Message, start_index};
use squall_shards::{Bytes, ShardError, ShardRequest};
use tokio::sync::mpsc;

/// Another member's request to this member's disk.
pub(crate) type Incoming = (Address, ShardRequest, Bytes);

pub(crate) struct FilesNode {
    /// The index before the node starts, and afterwards.
    unstarted: Option<Replicated<Files>>,
    index: Option<IndexNode>,
    disk: mpsc::Sender<Incoming>,
    /// The local requests that other members have yet to answer, with those members.
    waiting: BTreeMap<u64, (Sender, ActorId)>,
    last_number: u64,
}

type Cx<'a> = Ctx<'a, FilesNode>;

fn answer(ctx: &mut Cx<'_>, to: Sender, result: Result<Bytes, ShardError>) {
    ctx.reply_after(Position(0), to, &Message::Stored((0, 0), result));
}

impl FilesNode {
    pub(crate) fn new(recovers: bool, disk: mpsc::Sender<Incoming>) -> Self {
        let unstarted = Some(Replicated::new(Options::local(recovers)));
        Self { unstarted, index: None, disk, waiting: BTreeMap::new(), last_number: 0 }
    }

    /// Handles a message from this member's own store or disk.
    fn send_out(&mut self, ctx: &mut Cx<'_>, from: Sender, message: Message) {
        let actor = |ctx: &Cx<'_>, member: u8| ctx.members().get(usize::from(member)).copied();
        match message {
            Message::Index(request) => {
                self.index
                    .iter_mut()
                    .for_each(|it| ctx.ask_inner(it, from, Replica::Client((*request).clone())));
            }
            Message::Shard((member, _), request, bytes) => {
                let Some(to) = actor(ctx, member) else {
                    return answer(ctx, from, Err(ShardError::Unreachable));
                };
                self.last_number += 1;
                self.waiting.insert(self.last_number, (from, to));
                ctx.send_after(
                    Position(0),
                    to,
                    &Message::Shard((member, self.last_number), request, bytes),
                );
            }
            Message::Stored(address, result) => {
                if let Some(to) = actor(ctx, address.0) {
                    ctx.send_after(Position(0), to, &Message::Stored(address, result));
                }
                answer(ctx, from, Ok(Bytes::new()));
            }
            Message::Raft(_) => {}
        }
    }

    /// Handles a message from another member.
    fn take_in(&mut self, ctx: &mut Cx<'_>, (member, from): (u8, ActorId), message: Message) {
        match message {
            Message::Raft(carried) => {
                self.index
                    .iter_mut()
                    .for_each(|index| ctx.hear_inner(index, carried.arrival(from)));
            }
            Message::Shard((_, number), request, bytes) => {
                let result = match request {
                    ShardRequest::Ping => Ok(Bytes::new()),
                    _ if self.disk.try_send(((member, number), request, bytes)).is_ok() => return,
                    _ => Err(ShardError::Failed),
                };
                ctx.send_after(Position(0), from, &Message::Stored((member, number), result));
            }
            Message::Stored((_, number), result) => {
                self.waiting
                    .remove(&number)
                    .into_iter()
                    .for_each(|(to, _)| answer(ctx, to, result.clone()));
            }
            Message::Index(_) => {}
        }
    }
}

impl Node for FilesNode {
    type Message = Message;
    type Timer = Token;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Cx<'_>, input: Input<Self>) {
        if let Some(replica) = self.unstarted.take() {
            // A late response to an earlier incarnation must not match a new request.
            self.last_number = ctx.random().next_u64() >> 1;
            self.index = Some(start_index(ctx, replica));
        }
        let Some(index) = &mut self.index else { return };
        match input {
            Input::Message { from, body } => {
                match (0..=u8::MAX).zip(ctx.members()).find(|(_, member)| **member == from.actor) {
                    Some((member, _)) => self.take_in(ctx, (member, from.actor), body),
                    None => self.send_out(ctx, from, body),
                }
            }
            Input::Timer(token) => ctx.ring_inner(index, token),
            Input::Synced(_) => ctx.sync_inner(index),
            // A member's connection has broken, or a local request was given up.
            Input::PeerGone { peer, hint } => {
                ctx.miss_inner(index, peer, hint);
                self.waiting.retain(|_, (from, to)| {
                    if *to == peer {
                        answer(ctx, *from, Err(ShardError::Unreachable));
                    }
                    *to != peer && from.actor != peer
                });
            }
            Input::Stop => ctx.stop_inner(index),
            _ => {}
        }
    }

    fn control(&mut self, ctx: &mut Cx<'_>, request: &mut dyn Any) {
        self.index.iter_mut().for_each(|index| ctx.control_inner(index, request));
    }

    fn limit_memory(&mut self, bytes: usize) {
        let replicas =
            self.unstarted.iter_mut().chain(self.index.as_mut().map(IndexNode::node_mut));
        replicas.for_each(|replica| replica.limit_memory(bytes));
    }

    fn view(&self, out: &mut View) {
        if let Some(index) = &self.index {
            *out = index.view();
        }
    }
}

impl Nests for FilesNode {
    fn timer(_: u16, token: Token) -> Token {
        token
    }

    fn between(_: u16, message: &Outgoing) -> Message {
        Message::Raft(Carried::of(message))
    }
}
