//! Coordination-free transactions: every node has all registers, and the last write wins.
//!
//! - A transaction runs atomically on its node's registers, and is durable there before the client
//!   gets a response. It therefore succeeds even on an isolated node, which gives total
//!   availability (Bailis et al. 2013, *Highly Available Transactions*).
//! - All its writes carry the same timestamp: a Lamport clock, with the node id as tiebreaker. On
//!   every node, the write with the later timestamp wins.
//! - A node sends its clients' writes to every peer until they are acknowledged.
//!
//! A transaction's timestamp is later than those of all values it read, so write and read
//! dependencies form no cycles. This gives read committed but nothing stronger: two transactions
//! can read the same value and both overwrite it.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use squall_collections::SortedMap;
use squall_node::{
    ActorId, Ctx, Duration, Form, Input, Node, Outcome, Policy, Sender, View, Wire, WireError,
    code, mix,
};

use crate::preview::{format_entry, set_preview};
use crate::txn_list_append::node::{Step, TxnBody, apply_step};
use squall_workload::decode;
use squall_workload::rules::{Rule, Rules};

/// How long a node batches writes before it replicates them.
const BATCH_INTERVAL: Duration = Duration::from_millis(50);
/// Initial and maximum timeout for an acknowledgment.
const ACK_TIMEOUT_MIN: Duration = Duration::from_millis(500);
const ACK_TIMEOUT_MAX: Duration = Duration::from_secs(4);
/// Maximum number of registers per message. The rest are sent in the next one.
const BATCH_MAX: usize = 1_000;
const LOG: &str = "writes";

const FINAL_WRITE: Rule = Rule {
    name: "final",
    without: "if a transaction writes a register twice, the first value is kept",
    anomaly: "G1b",
    flags: "--rate 50 --time-limit 10",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[FINAL_WRITE];

/// The timestamp of a write: a Lamport clock and the id of the writing node.
type Timestamp = (u64, u32);

/// A register, as stored and replicated.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VersionedRegister {
    key: Value,
    value: Value,
    stamp: Timestamp,
}

/// The node for coordination-free transactions.
#[derive(Clone, Debug, Default)]
pub struct LocalTxn {
    rules: Rules,
    clock: u64,
    /// The registers, indexed by the JSON text of their keys.
    registers: SortedMap<String, VersionedRegister>,
    /// The keys written by this node's clients, indexed by sequence number.
    outbox: SortedMap<u64, String>,
    writes: u64,
    peers: SortedMap<ActorId, Peer>,
    is_batching: bool,
}

/// A peer's progress through the outbox.
#[derive(Clone, Debug)]
struct Peer {
    acked: u64,
    is_push_in_flight: bool,
    timeout: Duration,
}

/// Messages exchanged with clients and other nodes.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// A client's transaction request.
    Txn(Vec<Step>),
    /// The completed steps of a committed transaction.
    TxnOk(Vec<Step>),
    /// Registers replicated from another node.
    Tell(Vec<VersionedRegister>),
    /// Acknowledges that the registers are durable on this node.
    TellOk,
}

/// A part of the outbox that is in flight to a peer.
#[derive(Clone, Copy, Debug)]
pub struct Push {
    to: ActorId,
    upto: u64,
}

/// The timer that ends a batching interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BatchTimer;

impl LocalTxn {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, ..Self::default() })
    }

    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        let mut records = Vec::new();
        let read = ctx.disk().read_all(LOG, |record| {
            records.push(serde_json::from_slice::<Vec<VersionedRegister>>(record.payload));
        });
        // A node must not start without the data that it has acknowledged.
        if let Err(error) = read {
            return ctx.halt(format!("the log of writes cannot be read: {error}"));
        }
        for writes in records {
            match writes {
                Ok(writes) => writes.into_iter().for_each(|write| self.set_if_newer(write)),
                Err(error) => return ctx.halt(format!("a record of the log of writes: {error}")),
            }
        }
        let peer = Peer { acked: 0, is_push_in_flight: false, timeout: ACK_TIMEOUT_MIN };
        self.peers = ctx.peers().into_iter().map(|id| (id, peer.clone())).collect();
        // The previous incarnation may not have replicated everything.
        for key in self.registers.keys().cloned().collect::<Vec<_>>() {
            self.add_to_outbox(key);
        }
        self.push_writes(ctx);
    }

    /// Sets a register, unless it already holds a later write.
    fn set_if_newer(&mut self, written: VersionedRegister) {
        self.clock = self.clock.max(written.stamp.0);
        let place = written.key.to_string();
        let is_later = self.registers.get(&place).is_none_or(|it| it.stamp < written.stamp);
        if is_later {
            self.registers.insert(place, written);
        }
    }

    fn add_to_outbox(&mut self, key: String) {
        self.writes += 1;
        self.outbox.insert(self.writes, key);
    }

    /// Runs a transaction atomically on the local registers.
    fn run_transaction(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        steps: &[Step],
    ) -> Result<Vec<Step>, (u64, String)> {
        let touched = steps.iter().map(|[_, key, _]| key.to_string());
        let mut keys = touched
            .filter_map(|key| Some((key.clone(), self.registers.get(&key)?.value.clone())))
            .collect();
        let done =
            steps.iter().map(|step| apply_step(&mut keys, step)).collect::<Result<Vec<_>, _>>();
        let done = done.map_err(|text| (code::MALFORMED_REQUEST, text))?;
        let stamp = (self.clock + 1, ctx.me().0);
        let mut writes: Vec<VersionedRegister> = Vec::new();
        for [function, key, first] in steps {
            if function != "r" && writes.iter().all(|write| write.key != *key) {
                let last = keys.get(&key.to_string()).unwrap_or(first);
                let value = if self.rules.is_enabled(&FINAL_WRITE) { last } else { first }.clone();
                writes.push(VersionedRegister { key: key.clone(), value, stamp });
            }
        }
        if !writes.is_empty() {
            if !persist_writes(ctx, &writes) {
                return Err((code::TEMPORARILY_UNAVAILABLE, "the disk is full".to_owned()));
            }
            for write in writes {
                self.add_to_outbox(write.key.to_string());
                self.set_if_newer(write);
            }
            self.schedule_replication(ctx);
        }
        Ok(done)
    }

    /// Sends every peer the writes that it has not acknowledged.
    fn push_writes(&mut self, ctx: &mut Ctx<'_, Self>) {
        for (&to, peer) in &mut self.peers {
            let news = self.outbox.range(peer.acked + 1..).take(BATCH_MAX);
            let Some(upto) = news.clone().last().map(|(at, _)| *at) else { continue };
            if !peer.is_push_in_flight {
                peer.is_push_in_flight = true;
                let registers = news.filter_map(|(_, key)| self.registers.get(key).cloned());
                let message = Message::Tell(registers.collect());
                ctx.call(to, &message, Policy::once(peer.timeout), Push { to, upto });
            }
        }
    }

    fn schedule_replication(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !self.is_batching {
            self.is_batching = true;
            ctx.arm(BATCH_INTERVAL, BatchTimer);
        }
    }

    /// Handles the acknowledgment or timeout of a part of the outbox.
    fn handle_push_outcome(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        push: Push,
        outcome: &Outcome<Message>,
    ) {
        let Some(peer) = self.peers.get_mut(&push.to) else { return };
        peer.is_push_in_flight = false;
        if outcome.is_ok() {
            (peer.acked, peer.timeout) = (push.upto, ACK_TIMEOUT_MIN);
        } else {
            peer.timeout = peer.timeout.saturating_mul(2).min(ACK_TIMEOUT_MAX);
        }
        // Drop the entries that every peer has acknowledged.
        let known = self.peers.values().map(|peer| peer.acked).min().unwrap_or(0);
        self.outbox = self.outbox.split_off(&(known + 1));
        if !self.outbox.is_empty() {
            self.schedule_replication(ctx);
        }
    }

    fn handle_message(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, body: Message) {
        match body {
            Message::Txn(steps) => match self.run_transaction(ctx, &steps) {
                Ok(done) => ctx.reply(from, &Message::TxnOk(done)),
                Err((code, text)) => ctx.refuse(from, code, &text),
            },
            Message::Tell(writes) => {
                if persist_writes(ctx, &writes) {
                    writes.into_iter().for_each(|write| self.set_if_newer(write));
                    ctx.reply(from, &Message::TellOk);
                } else {
                    ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, "the disk is full");
                }
            }
            Message::TxnOk(_) | Message::TellOk => {}
        }
    }
}

/// Appends writes to the log. Returns `false` if the disk is full.
fn persist_writes(ctx: &mut Ctx<'_, LocalTxn>, writes: &[VersionedRegister]) -> bool {
    ctx.disk().append(LOG, 0, 0, json!(writes).to_string().as_bytes()).is_ok()
}

impl Node for LocalTxn {
    type Message = Message;
    type Timer = BatchTimer;
    type Pending = Push;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Message { from, body } => self.handle_message(ctx, from, body),
            Input::Timer(BatchTimer) => {
                self.is_batching = false;
                self.push_writes(ctx);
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
        out.set("registers", self.registers.len());
        let mut data = self.registers.iter().map(|(key, it)| format_entry(key, &it.value));
        set_preview(out, "data", &mut data);

        // A key and a timestamp identify a write, so the digest need not include values.
        let digest = |(key, it): (&String, &VersionedRegister)| {
            let key = key.bytes().fold(0, |sum, byte| mix(sum ^ u64::from(byte)));
            mix(key ^ mix(it.stamp.0) ^ u64::from(it.stamp.1))
        };
        out.set_replica_digest(
            "registers",
            self.registers.iter().map(digest).fold(0, u64::wrapping_add),
        );
    }
}

#[derive(Deserialize)]
struct Registers {
    registers: Vec<VersionedRegister>,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Txn(_) => "txn",
            Self::TxnOk(_) => "txn_ok",
            Self::Tell(_) => "tell",
            Self::TellOk => "tell_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let name = self.name();
        let body = match self {
            Self::Txn(steps) | Self::TxnOk(steps) => json!({ "type": name, "txn": steps }),
            Self::Tell(registers) => json!({ "type": name, "registers": registers }),
            Self::TellOk => json!({ "type": name }),
        };
        out.extend_from_slice(body.to_string().as_bytes());
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        Ok(match name {
            "txn" => Self::Txn(decode::<TxnBody>(body)?.txn),
            "tell" => Self::Tell(decode::<Registers>(body)?.registers),
            "tell_ok" => Self::TellOk,
            _ => return Err(WireError::UnknownName),
        })
    }
}
