//! `g-counter` and `pn-counter` as a CRDT, without any service (PN-Counter; Shapiro, Preguiça,
//! Baquero and Zawirski 2011, specification 7).
//!
//! - Every node has two totals, one of increments and one of decrements. Both only grow, and no
//!   other node changes them.
//! - A node writes its own totals, and those it has received, to disk before it responds.
//! - It sends its totals to every peer until they are acknowledged. Merging takes the maximum, so
//!   duplicate or late messages are harmless.
//! - The counter's value is the sum of all increments minus the sum of all decrements.

use std::borrow::Cow;

use serde::Deserialize;
use squall_collections::SortedMap;
use squall_node::{
    ActorId, Ctx, Duration, Form, Input, Node, Outcome, Policy, Sender, View, Wire, WireError,
    code, mix,
};

use squall_workload::decode;
use squall_workload::rules::{Rule, Rules};

/// How long a node batches additions before it sends its totals.
const BATCH_INTERVAL: Duration = Duration::from_millis(100);
/// Initial and maximum timeout for an acknowledgment.
const ACK_TIMEOUT_MIN: Duration = Duration::from_millis(500);
const ACK_TIMEOUT_MAX: Duration = Duration::from_secs(4);
const TOTALS: &str = "totals";

const MERGE_BY_MAX: Rule = Rule {
    name: "greater",
    without: "received totals are added instead of merged by maximum",
    anomaly: "counter-out-of-bounds",
    flags: "",
};
const RETRY_PUSH: Rule = Rule {
    name: "push-again",
    without: "totals are sent once and never retried",
    anomaly: "counter-out-of-bounds",
    flags: "--nemesis partition",
};
const DURABLE: Rule = Rule {
    name: "durable",
    without: "totals are stored only in memory",
    anomaly: "counter-out-of-bounds",
    flags: "--nemesis kill",
};
const PER_NODE_TOTALS: Rule = Rule {
    name: "own",
    without: "all nodes add to the same totals",
    anomaly: "counter-out-of-bounds",
    flags: "",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[MERGE_BY_MAX, RETRY_PUSH, DURABLE, PER_NODE_TOTALS];

/// The sum of increments and the sum of decrements.
type Totals = [u64; 2];

/// The CRDT counter node.
#[derive(Clone, Debug, Default)]
pub struct Counter {
    rules: Rules,
    totals: SortedMap<ActorId, Totals>,
    peers: SortedMap<ActorId, Peer>,
    is_batching: bool,
}

/// A peer's progress in acknowledging this node's totals.
#[derive(Clone, Debug)]
struct Peer {
    acked: Totals,
    is_push_in_flight: bool,
    timeout: Duration,
}

/// Messages exchanged with clients and other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A client's request to add to the counter.
    Add(i64),
    /// Acknowledges that the addition is durable on this node.
    AddOk,
    /// A client's request for the counter's value.
    Read,
    /// The counter's value.
    ReadOk(i128),
    /// Another node's totals.
    Merge(Totals),
    /// Acknowledges that the totals are durable on this node.
    MergeOk,
}

/// Totals in flight to a peer.
#[derive(Clone, Copy, Debug)]
pub struct Push {
    to: ActorId,
    totals: Totals,
}

/// The timer that ends a batching interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BatchTimer;

impl Counter {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, ..Self::default() })
    }

    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        match ctx.disk().get(TOTALS) {
            Ok(cell) => self.totals = decode_totals(&cell.unwrap_or_default()).collect(),
            // A node must not start without the data that it has acknowledged.
            Err(error) => return ctx.halt(format!("the totals cannot be read: {error}")),
        }
        let peer = Peer { acked: [0; 2], is_push_in_flight: false, timeout: ACK_TIMEOUT_MIN };
        self.peers = ctx.peers().into_iter().map(|id| (id, peer.clone())).collect();
        self.push_totals(ctx);
    }

    /// Durably sets the totals of `node`. Returns `false` if the disk is full.
    fn persist_totals(&mut self, ctx: &mut Ctx<'_, Self>, node: ActorId, totals: Totals) -> bool {
        let before = self.totals.insert(node, totals);
        if !self.rules.is_enabled(&DURABLE)
            || ctx.disk().put(TOTALS, &encode_totals(&self.totals)).is_ok()
        {
            return true;
        }
        match before {
            Some(before) => self.totals.insert(node, before),
            None => self.totals.remove(&node),
        };
        false
    }

    /// Returns the node whose totals this node updates.
    fn totals_owner(&self, ctx: &Ctx<'_, Self>) -> ActorId {
        if self.rules.is_enabled(&PER_NODE_TOTALS) { ctx.me() } else { ctx.members()[0] }
    }

    fn local_totals(&self, ctx: &Ctx<'_, Self>) -> Totals {
        self.totals.get(&self.totals_owner(ctx)).copied().unwrap_or_default()
    }

    /// Sends this node's totals to every peer that has not acknowledged them.
    fn push_totals(&mut self, ctx: &mut Ctx<'_, Self>) {
        let totals = self.local_totals(ctx);
        for (&to, peer) in &mut self.peers {
            if peer.acked != totals && !peer.is_push_in_flight {
                peer.is_push_in_flight = true;
                let push = Push { to, totals };
                ctx.call(to, &Message::Merge(totals), Policy::once(peer.timeout), push);
            }
        }
    }

    /// Handles the acknowledgment or timeout of a push.
    fn handle_push_outcome(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        push: Push,
        outcome: &Outcome<Message>,
    ) {
        let Some(peer) = self.peers.get_mut(&push.to) else { return };
        peer.is_push_in_flight = false;
        if outcome.is_ok() || !self.rules.is_enabled(&RETRY_PUSH) {
            (peer.acked, peer.timeout) = (push.totals, ACK_TIMEOUT_MIN);
        } else {
            peer.timeout = peer.timeout.saturating_mul(2).min(ACK_TIMEOUT_MAX);
        }
        self.schedule_push(ctx);
    }

    fn schedule_push(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !self.is_batching {
            self.is_batching = true;
            ctx.arm(BATCH_INTERVAL, BatchTimer);
        }
    }

    fn handle_message(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, body: &Message) {
        let (place, full) = (self.totals_owner(ctx), "the disk is full");
        match *body {
            // The response is held until the new totals are durable.
            Message::Add(delta) => {
                let mut totals = self.local_totals(ctx);
                totals[usize::from(delta < 0)] += delta.unsigned_abs();
                if self.persist_totals(ctx, place, totals) {
                    ctx.reply(from, &Message::AddOk);
                    self.schedule_push(ctx);
                } else {
                    ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, full);
                }
            }
            // Reads also wait for durability, so that a value that a client has seen cannot be
            // lost.
            Message::Read => {
                let sum = |[plus, minus]: &Totals| i128::from(*plus) - i128::from(*minus);
                ctx.reply(from, &Message::ReadOk(self.totals.values().map(sum).sum()));
            }
            Message::Merge(totals) => {
                let whose =
                    if self.rules.is_enabled(&PER_NODE_TOTALS) { from.actor } else { place };
                let known = self.totals.get(&whose).copied().unwrap_or_default();
                let merge = if self.rules.is_enabled(&MERGE_BY_MAX) {
                    u64::max
                } else {
                    u64::saturating_add
                };
                let merged = [merge(known[0], totals[0]), merge(known[1], totals[1])];
                if merged == known || self.persist_totals(ctx, whose, merged) {
                    ctx.reply(from, &Message::MergeOk);
                } else {
                    ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, full);
                }
            }
            Message::AddOk | Message::ReadOk(_) | Message::MergeOk => {}
        }
    }
}

impl Node for Counter {
    type Message = Message;
    type Timer = BatchTimer;
    type Pending = Push;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Message { from, body } => self.handle_message(ctx, from, &body),
            Input::Timer(BatchTimer) => {
                self.is_batching = false;
                self.push_totals(ctx);
            }
            Input::Reply { pending, outcome } => self.handle_push_outcome(ctx, pending, &outcome),
            Input::Synced(_)
            | Input::Quorum { .. }
            | Input::Disk(_)
            | Input::PeerGone { .. }
            | Input::Stop => {}
        }
    }

    fn view(&self, out: &mut View) {
        let net = self.totals.values().map(|[plus, minus]| i128::from(*plus) - i128::from(*minus));
        out.set_display("count", net.sum::<i128>());

        let digest = |(id, [plus, minus]): (&ActorId, &Totals)| {
            mix(u64::from(id.0) ^ mix(*plus) ^ mix(minus.rotate_left(32)))
        };
        // Skip zero totals, which other nodes never need to receive.
        let some = self.totals.iter().filter(|(_, totals)| **totals != [0; 2]);
        out.set_replica_digest("totals", some.map(digest).fold(0, u64::wrapping_add));
    }
}

/// Encodes each node id with its totals in 20 bytes, little-endian.
fn encode_totals(totals: &SortedMap<ActorId, Totals>) -> Vec<u8> {
    let mut out = Vec::new();
    for (id, [plus, minus]) in totals {
        out.extend_from_slice(&id.0.to_le_bytes());
        out.extend_from_slice(&plus.to_le_bytes());
        out.extend_from_slice(&minus.to_le_bytes());
    }
    out
}

fn decode_totals(bytes: &[u8]) -> impl Iterator<Item = (ActorId, Totals)> {
    bytes.as_chunks::<20>().0.iter().map(|chunk| {
        let long = |at: usize| chunk[at..].first_chunk().map_or(0, |&b| u64::from_le_bytes(b));
        let id = chunk.first_chunk().map_or(0, |&b| u32::from_le_bytes(b));
        (ActorId(id), [long(4), long(12)])
    })
}

#[derive(Deserialize)]
struct AddBody {
    delta: i64,
}

#[derive(Deserialize)]
struct TotalsBody {
    totals: Totals,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Add(_) => "add",
            Self::AddOk => "add_ok",
            Self::Read => "read",
            Self::ReadOk(_) => "read_ok",
            Self::Merge(_) => "merge",
            Self::MergeOk => "merge_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let fields = match self {
            Self::Add(delta) => format!(",\"delta\":{delta}"),
            Self::ReadOk(value) => format!(",\"value\":{value}"),
            Self::Merge([plus, minus]) => format!(",\"totals\":[{plus},{minus}]"),
            Self::AddOk | Self::Read | Self::MergeOk => String::new(),
        };
        out.extend_from_slice(format!("{{\"type\":\"{}\"{fields}}}", self.name()).as_bytes());
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        Ok(match name {
            "add" => Self::Add(decode::<AddBody>(body)?.delta),
            "read" => Self::Read,
            "merge" => Self::Merge(decode::<TotalsBody>(body)?.totals),
            "merge_ok" => Self::MergeOk,
            _ => return Err(WireError::UnknownName),
        })
    }
}
