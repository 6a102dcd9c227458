//! `broadcast`: a star topology, which needs only two hops and fewer messages than a mesh.
//!
//! - Every node logs each value durably before it acknowledges it.
//! - Every node has an *outbox*, an ordered list of the values that it must deliver. A client's
//!   value enters the outbox of the node that received it. The *hub*, the first node of the
//!   cluster, adds every new value to its outbox.
//! - A node pushes its outbox to the hub. The hub pushes its own to all nodes, in batches.
//! - A push is acknowledged once it is durable. Unacknowledged values are resent as one batch, with
//!   exponential backoff.
//! - While the hub is unresponsive, a node pushes its outbox directly to all peers.
//! - After a restart, the outbox is the whole log: the previous incarnation may not have delivered
//!   everything, and duplicates are harmless.
//!
//! The workload's `topology` message is acknowledged but ignored.
//!
//! The same node implements `g-set`, where adding an element is a broadcast.

use std::borrow::Cow;
use std::fmt::Write;

use serde::Deserialize;
use squall_collections::{SortedMap, SortedSet};
use squall_node::{
    ActorId, Ctx, Duration, Form, Input, Instant, Node, Outcome, Policy, Sender, View, Wire,
    WireError, code,
};

use crate::preview::set_preview;
use squall_workload::decode;
use squall_workload::rules::{Rule, Rules};

/// How long the hub batches values before it pushes them. With 25 nodes a push costs 48 messages,
/// including acknowledgments.
const BATCH_INTERVAL: Duration = Duration::from_millis(100);
/// Initial timeout for a push.
const ACK_TIMEOUT_MIN: Duration = Duration::from_millis(600);
/// Maximum timeout for a push.
const ACK_TIMEOUT_MAX: Duration = Duration::from_secs(4);
/// Maximum number of values per push. The rest are sent in the next one.
const PUSH_VALUES_MAX: usize = 20_000;
const LOG: &str = "values";

const RETRY_PUSH: Rule = Rule {
    name: "push-again",
    without: "an unacknowledged push is never retried",
    anomaly: "not-converged",
    flags: "--nemesis partition",
};
const HUB_FORWARDS: Rule = Rule {
    name: "bring-on",
    without: "the hub does not forward values from other nodes",
    anomaly: "not-converged",
    flags: "",
};
const DURABLE: Rule = Rule {
    name: "durable",
    without: "values are stored only in memory",
    anomaly: "lost",
    flags: "--nemesis kill",
};
const NO_DUPLICATES: Rule = Rule {
    name: "once",
    without: "a read also returns the values in the outbox, duplicating them",
    anomaly: "duplicated",
    flags: "",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[RETRY_PUSH, HUB_FORWARDS, DURABLE, NO_DUPLICATES];

/// The broadcast node.
#[derive(Clone, Debug)]
pub struct Broadcast {
    rules: Rules,
    /// The field of a read response that holds the values.
    key: &'static str,
    known: SortedSet<i64>,
    outbox: Vec<(i64, Option<ActorId>)>,
    hub: Option<ActorId>,
    peers: SortedMap<ActorId, Peer>,
    is_batching: bool,
}

/// A peer's progress through the outbox.
///
/// - `acked <= sent <= outbox.len()`.
/// - All entries below `acked` are known to be durable on the peer.
#[derive(Clone, Debug)]
struct Peer {
    acked: usize,
    sent: usize,
    in_flight: u32,
    /// Whether a push has timed out. If so, pushes restart from `acked` and are sent one at a time.
    is_unresponsive: bool,
    timeout: Duration,
    /// Pushes that were acknowledged out of order.
    out_of_order_acks: SortedMap<usize, usize>,
}

/// Messages exchanged with clients and other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A client's request to broadcast a value.
    Broadcast(i64),
    /// Acknowledges that the value is durable on this node.
    BroadcastOk,
    /// A client's request to add a value to the set.
    Add(i64),
    /// Acknowledges that the addition is durable on this node.
    AddOk,
    /// A client's request for all values.
    Read,
    /// The response to a read.
    ReadOk {
        /// The values.
        values: Vec<i64>,
        /// The name of the JSON field that holds the values.
        key: &'static str,
    },
    /// The workload's announcement of each node's neighbors.
    Topology,
    /// Acknowledges the topology.
    TopologyOk,
    /// Values pushed from one node to another.
    Gossip(Vec<i64>),
    /// Acknowledges that the pushed values are durable.
    GossipOk,
}

/// A push in flight.
#[derive(Clone, Debug)]
pub struct Push {
    to: ActorId,
    from: usize,
    upto: usize,
    sent_at: Instant,
}

/// The timer that ends a batching interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BatchTimer;

impl Broadcast {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self {
            rules: Rules::parse(args, RULES)?,
            key: "messages",
            known: SortedSet::new(),
            outbox: Vec::new(),
            hub: None,
            peers: SortedMap::new(),
            is_batching: false,
        })
    }

    /// Creates the node for the `g-set` workload.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub(crate) fn for_g_set(args: &[String]) -> Result<Self, String> {
        Ok(Self { key: "value", ..Self::new(args)? })
    }

    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        let known = &mut self.known;
        let read = ctx.disk().read_all(LOG, |record| known.extend(decode_values(record.payload)));
        // A node must not start without the data that it has acknowledged.
        if let Err(error) = read {
            return ctx.halt(format!("the log of values cannot be read: {error}"));
        }
        self.hub = ctx.members().first().copied();
        self.outbox = self.known.iter().map(|&value| (value, None)).collect();
        let peer = Peer {
            acked: 0,
            sent: 0,
            in_flight: 0,
            is_unresponsive: false,
            timeout: ACK_TIMEOUT_MIN,
            out_of_order_acks: SortedMap::new(),
        };
        self.peers = ctx.peers().into_iter().map(|id| (id, peer.clone())).collect();
        self.schedule_push(ctx);
    }

    /// Logs and stores any new values. Returns `false` if the disk is full.
    fn add_values(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        values: &[i64],
        from: Option<ActorId>,
    ) -> bool {
        let news: Vec<i64> =
            values.iter().copied().filter(|value| !self.known.contains(value)).collect();
        if news.is_empty() {
            return true;
        }
        if self.rules.is_enabled(&DURABLE)
            && ctx.disk().append(LOG, 0, 0, &encode_values(&news)).is_err()
        {
            return false;
        }
        self.known.extend(&news);
        // Values from clients must be forwarded, and values that are new to the hub are new to most
        // nodes.
        let brings_on = self.hub == Some(ctx.me()) && self.rules.is_enabled(&HUB_FORWARDS);
        if from.is_none() || brings_on {
            self.outbox.extend(news.iter().map(|&value| (value, from)));
            self.schedule_push(ctx);
        }
        true
    }

    /// Pushes immediately to the hub, but batches first when pushing to all peers.
    fn schedule_push(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !self.should_push_to_all(ctx) {
            self.push(ctx);
        } else if !self.is_batching {
            self.is_batching = true;
            ctx.arm(BATCH_INTERVAL, BatchTimer);
        }
    }

    fn should_push_to_all(&self, ctx: &Ctx<'_, Self>) -> bool {
        let hub = self.hub.and_then(|hub| self.peers.get(&hub));
        self.hub == Some(ctx.me()) || hub.is_some_and(|hub| hub.is_unresponsive)
    }

    /// Pushes outstanding values to the hub or, if necessary, to all peers.
    fn push(&mut self, ctx: &mut Ctx<'_, Self>) {
        let to_all = self.should_push_to_all(ctx);
        for peer in self.peers.keys().copied().collect::<Vec<_>>() {
            if to_all || self.hub == Some(peer) {
                self.push_to(ctx, peer);
            }
        }
    }

    fn push_to(&mut self, ctx: &mut Ctx<'_, Self>, to: ActorId) {
        let Some(peer) = self.peers.get_mut(&to) else { return };
        if peer.is_unresponsive && peer.in_flight > 0 {
            return;
        }
        let from = peer.sent;
        let upto = self.outbox.len().min(from + PUSH_VALUES_MAX);
        let batch = &self.outbox[from..upto];
        let values: Vec<i64> =
            batch.iter().filter(|(_, source)| *source != Some(to)).map(|(v, _)| *v).collect();
        peer.sent = upto;
        if values.is_empty() {
            // All these values came from the peer itself.
            peer.acknowledge(from, upto);
            return;
        }
        peer.in_flight += 1;
        let push = Push { to, from, upto, sent_at: ctx.now() };
        ctx.call(to, &Message::Gossip(values), Policy::once(peer.timeout), push);
    }

    /// Handles the acknowledgment or failure of a push.
    fn handle_push_outcome(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        push: &Push,
        outcome: &Outcome<Message>,
    ) {
        let is_hub = self.hub == Some(push.to);
        let Some(peer) = self.peers.get_mut(&push.to) else { return };
        peer.in_flight = peer.in_flight.saturating_sub(1);
        if outcome.is_ok() || !self.rules.is_enabled(&RETRY_PUSH) {
            peer.acknowledge(push.from, push.upto);
            peer.is_unresponsive = false;
            let round_trip = ctx.now().since(push.sent_at);
            peer.timeout = round_trip.saturating_mul(4).clamp(ACK_TIMEOUT_MIN, ACK_TIMEOUT_MAX);
        } else {
            peer.rewind_and_back_off();
            if is_hub {
                self.bypass_hub(ctx);
            }
        }
        if self.peers.get(&push.to).is_some_and(|peer| peer.sent < self.outbox.len()) {
            self.schedule_push(ctx);
        }
    }

    /// Sends the values that the unresponsive hub has not acknowledged directly to all peers.
    fn bypass_hub(&mut self, ctx: &mut Ctx<'_, Self>) {
        ctx.reached("the hub was silent");
        let home = self.hub.and_then(|hub| self.peers.get(&hub)).map_or(0, |hub| hub.acked);
        for (_, peer) in self.peers.iter_mut().filter(|(id, _)| self.hub != Some(**id)) {
            peer.acked = peer.acked.max(home);
            peer.sent = peer.sent.max(home);
        }
        self.schedule_push(ctx);
    }

    fn handle_message(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, body: Message) {
        let full = "the disk is full";
        match body {
            Message::Broadcast(value) | Message::Add(value) => {
                if self.add_values(ctx, &[value], None) {
                    let is_set = matches!(body, Message::Add(_));
                    let done = if is_set { Message::AddOk } else { Message::BroadcastOk };
                    ctx.reply(from, &done);
                } else {
                    ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, full);
                }
            }
            // The response is held until all values are durable, because a value that a client has
            // seen must not be lost.
            Message::Read => {
                let mut values: Vec<i64> = self.known.iter().copied().collect();
                if !self.rules.is_enabled(&NO_DUPLICATES) {
                    values.extend(self.outbox.iter().map(|(value, _)| value));
                }
                ctx.reply(from, &Message::ReadOk { values, key: self.key });
            }
            Message::Topology => ctx.reply(from, &Message::TopologyOk),
            // The hub receives values from one node's clients; other nodes receive everyone's
            // values from the hub.
            Message::Gossip(values) => {
                if self.add_values(ctx, &values, Some(from.actor)) {
                    ctx.reply(from, &Message::GossipOk);
                } else {
                    ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, full);
                }
            }
            Message::BroadcastOk
            | Message::AddOk
            | Message::ReadOk { .. }
            | Message::TopologyOk
            | Message::GossipOk => {}
        }
    }
}

impl Peer {
    /// Records that a range of the outbox is durable on the peer.
    fn acknowledge(&mut self, from: usize, upto: usize) {
        self.out_of_order_acks.insert(from, upto);
        while let Some((&from, &upto)) = self.out_of_order_acks.first_key_value() {
            if from > self.acked {
                break;
            }
            self.out_of_order_acks.pop_first();
            self.acked = self.acked.max(upto);
        }
        self.sent = self.sent.max(self.acked);
    }

    /// Rewinds to the last acknowledged position after a failed push, and backs off.
    fn rewind_and_back_off(&mut self) {
        self.is_unresponsive = true;
        self.out_of_order_acks.clear();
        self.sent = self.acked;
        self.timeout = self.timeout.saturating_mul(2).min(ACK_TIMEOUT_MAX);
    }
}

impl Node for Broadcast {
    type Message = Message;
    type Timer = BatchTimer;
    type Pending = Push;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Message { from, body } => self.handle_message(ctx, from, body),
            Input::Timer(BatchTimer) => {
                self.is_batching = false;
                self.push(ctx);
            }
            Input::Reply { pending, outcome } => self.handle_push_outcome(ctx, &pending, &outcome),
            Input::Synced(_)
            | Input::Quorum { .. }
            | Input::Disk(_)
            | Input::PeerGone { .. }
            | Input::Stop => {}
        }
    }

    fn view(&self, out: &mut View) {
        out.set("known", self.known.len());
        set_preview(out, "data", &mut self.known.iter().map(i64::to_string));
        out.set("outbox", self.outbox.len());
        let digest = self.known.iter().fold(0_u64, |sum, &value| {
            sum.wrapping_add(squall_node::mix(value.cast_unsigned() ^ 1))
        });
        out.set_replica_digest("values", digest);
    }
}

/// Encodes values as 8 little-endian bytes each.
fn encode_values(values: &[i64]) -> Vec<u8> {
    values.iter().flat_map(|value| value.to_le_bytes()).collect()
}

fn decode_values(bytes: &[u8]) -> impl Iterator<Item = i64> {
    bytes.as_chunks::<8>().0.iter().map(|chunk| i64::from_le_bytes(*chunk))
}

#[derive(Deserialize)]
struct BroadcastBody {
    message: i64,
}

#[derive(Deserialize)]
struct AddBody {
    element: i64,
}

#[derive(Deserialize)]
struct ValuesBody {
    values: Vec<i64>,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Broadcast(_) => "broadcast",
            Self::BroadcastOk => "broadcast_ok",
            Self::Add(_) => "add",
            Self::AddOk => "add_ok",
            Self::Read => "read",
            Self::ReadOk { .. } => "read_ok",
            Self::Topology => "topology",
            Self::TopologyOk => "topology_ok",
            Self::Gossip(_) => "gossip",
            Self::GossipOk => "gossip_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let mut body = format!("{{\"type\":\"{}\"", self.name());
        match self {
            Self::Broadcast(value) => write_json_field(&mut body, "message", &[*value], false),
            Self::Add(value) => write_json_field(&mut body, "element", &[*value], false),
            Self::ReadOk { values, key } => write_json_field(&mut body, key, values, true),
            Self::Gossip(values) => write_json_field(&mut body, "values", values, true),
            _ => {}
        }
        body.push('}');
        out.extend_from_slice(body.as_bytes());
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        Ok(match name {
            "broadcast" => Self::Broadcast(decode::<BroadcastBody>(body)?.message),
            "add" => Self::Add(decode::<AddBody>(body)?.element),
            "read" => Self::Read,
            "topology" => Self::Topology,
            "gossip" => Self::Gossip(decode::<ValuesBody>(body)?.values),
            "gossip_ok" => Self::GossipOk,
            _ => return Err(WireError::UnknownName),
        })
    }
}

/// Appends a JSON field that holds a number or a list of numbers.
fn write_json_field(body: &mut String, key: &str, values: &[i64], is_list: bool) {
    let brackets = if is_list { ["[", "]"] } else { ["", ""] };
    body.push_str(&format!(",\"{key}\":{}", brackets[0]));
    for (at, value) in values.iter().enumerate() {
        let comma = if at == 0 { "" } else { "," };
        write!(body, "{comma}{value}").expect("writing to a string cannot fail");
    }
    body.push_str(brackets[1]);
}
