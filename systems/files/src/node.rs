//! A real member's node. It runs the index, and carries shards over the members' connections, which
//! gives them the same authentication and the same partitions. It never touches a shard's file.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use squall_node::{
    ActorId, Ctx, Input, NestingHost, Never, Node, Outgoing, Position, Sender, Token, View,
};
use squall_replica::control::Inspection;
use squall_replica::{Message as Replica, Options, Replicated};
use squall_shards::index::{Index, IndexService};
use squall_shards::member::{Address, IndexNode, Message, NestedMessage, start_index};
use squall_shards::{Bytes, ShardError, ShardRequest};
use squall_tcp::Handle;
use tokio::sync::mpsc;

use crate::disk::Disk;

/// Another member's request to this member's disk.
pub(crate) type IncomingShardRequest = (Address, ShardRequest, Bytes);

pub(crate) struct FilesNode {
    /// The index before the node starts, and afterwards.
    unstarted: Option<Replicated<IndexService>>,
    index: Option<IndexNode>,
    disk: mpsc::Sender<IncomingShardRequest>,
    /// The shards, whose condition is part of the node's status.
    shards: Arc<OnceLock<Arc<Disk>>>,
    /// The local requests that other members have yet to answer, with those members.
    waiting: BTreeMap<u64, (Sender, ActorId)>,
    last_number: u64,
}

type Cx<'a> = Ctx<'a, FilesNode>;

/// A control request for a copy of the index, and the place for it.
struct SnapshotRequest(Option<Index>);

/// Returns a copy of a member's replica of the index if it has one, or `None` if it has stopped.
pub(crate) fn snapshot_index(handle: &Handle) -> Option<Option<Index>> {
    handle.control(SnapshotRequest(None)).map(|snapshot| snapshot.0)
}

fn respond(ctx: &mut Cx<'_>, to: Sender, result: Result<Bytes, ShardError>) {
    ctx.reply_after(Position(0), to, &Message::Stored((0, 0), result));
}

impl FilesNode {
    pub(crate) fn new(
        recovers: bool,
        disk: mpsc::Sender<IncomingShardRequest>,
        shards: Arc<OnceLock<Arc<Disk>>>,
    ) -> Self {
        let unstarted = Some(Replicated::new(Options::local(recovers)));
        Self { unstarted, index: None, disk, shards, waiting: BTreeMap::new(), last_number: 0 }
    }

    fn is_rebuilding(&self) -> bool {
        self.shards.get().is_some_and(|disk| disk.pending_rebuild().is_some())
    }

    /// Handles a message from this member's own store or disk.
    fn handle_local_message(&mut self, ctx: &mut Cx<'_>, from: Sender, message: Message) {
        let actor = |ctx: &Cx<'_>, member: u8| ctx.members().get(usize::from(member)).copied();
        match message {
            Message::Index(request) => {
                self.index.iter_mut().for_each(|it| {
                    ctx.deliver_request_to_inner(it, from, Replica::Client((*request).clone()));
                });
            }
            Message::Shard((member, _), request, bytes) => {
                let Some(to) = actor(ctx, member) else {
                    return respond(ctx, from, Err(ShardError::Unreachable));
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
                respond(ctx, from, Ok(Bytes::new()));
            }
            Message::Raft(_) => {}
        }
    }

    /// Handles a message from another member.
    fn handle_peer_message(
        &mut self,
        ctx: &mut Cx<'_>,
        (member, from): (u8, ActorId),
        message: Message,
    ) {
        match message {
            Message::Raft(carried) => {
                self.index
                    .iter_mut()
                    .for_each(|index| ctx.deliver_to_inner(index, carried.to_incoming(from)));
            }
            Message::Shard((_, number), request, bytes) => {
                if self.disk.try_send(((member, number), request, bytes)).is_err() {
                    let response = Message::Stored((member, number), Err(ShardError::Failed));
                    ctx.send_after(Position(0), from, &response);
                }
            }
            Message::Stored((_, number), result) => {
                self.waiting
                    .remove(&number)
                    .into_iter()
                    .for_each(|(to, _)| respond(ctx, to, result.clone()));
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
                    Some((member, _)) => self.handle_peer_message(ctx, (member, from.actor), body),
                    None => self.handle_local_message(ctx, from, body),
                }
            }
            Input::Timer(token) => ctx.fire_inner_timer(index, token),
            Input::Synced(_) => ctx.notify_inner_synced(index),
            // A member's connection has broken, or a local request was given up.
            Input::PeerGone { peer, hint } => {
                ctx.notify_inner_peer_gone(index, peer, hint);
                self.waiting.retain(|_, (from, to)| {
                    if *to == peer {
                        respond(ctx, *from, Err(ShardError::Unreachable));
                    }
                    *to != peer && from.actor != peer
                });
            }
            Input::Stop => ctx.stop_inner(index),
            _ => {}
        }
    }

    fn control(&mut self, ctx: &mut Cx<'_>, request: &mut dyn Any) {
        let Some(index) = &mut self.index else { return };
        match request.downcast_mut() {
            Some(SnapshotRequest(copy)) => *copy = index.node().state().cloned(),
            None => {
                ctx.control_inner(index, request);
                // Until its shards are back, the member cannot take another one's place.
                if let Some(inspection) = request.downcast_mut::<Inspection>() {
                    inspection.is_recovering |= self.is_rebuilding();
                }
            }
        }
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
        if self.is_rebuilding() {
            out.set("recovering", 1_u64);
        }
        if self.shards.get().is_some_and(|disk| disk.has_failed()) {
            out.set("disk_failed", true);
        }
    }
}

impl NestingHost for FilesNode {
    fn timer(_: u16, token: Token) -> Token {
        token
    }

    fn between(_: u16, message: &Outgoing) -> Message {
        Message::Raft(NestedMessage::from_outgoing(message))
    }
}
