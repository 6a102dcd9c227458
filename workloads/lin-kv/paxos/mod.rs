//! `paxos`: Multi-Paxos with a stable leader (Lamport, "Paxos Made Simple", §3).
//!
//! Each slot of a log is an instance of single-decree Paxos, and every node is an acceptor, a
//! learner and a possible leader.
//!
//! - A node that receives no heartbeats runs phase 1 once, for all slots that it has not learned.
//! - As the leader, it proposes the reported value for each of those slots, fills gaps with no-ops,
//!   and from then on needs only phase 2 for each command.
//! - Every node executes the chosen commands in order, and responds to its own clients.
//!
//! Promises, accepted values and chosen values are durable before any message reveals them.

mod acceptor;
mod leader;

use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Duration, Input, Never, Node, Sender, View};
use squall_workload::model::{digest, persist, recover};
use squall_workload::rules::{Rule, Rules};
use squall_workload::{kv, messages};

use self::acceptor::{Acceptor, Vote};
use self::leader::Role;
use super::registers::{Command, Entry, NodeMessage, PendingCommands, Registers};
use crate::consensus::rules::{
    ADOPT_VALUE, DURABLE_ACCEPT, DURABLE_PROMISE, HIGHEST_BALLOT, MAJORITY, PROMISE,
};

/// The interval between heartbeats.
const TICK: Duration = Duration::from_millis(100);
/// Unanswered messages are sent again every this many ticks.
const RESEND_TICKS: u64 = 3;
/// Maximum number of entries in one `chosen` message. A learner fetches the rest afterwards.
const BATCH_MAX: usize = 256;

const PARTITION_FLAGS: &str = "--node-count 5 --rate 20 --time-limit 15 --latency 100 \
     --latency-dist exponential --nemesis partition,drop --nemesis-interval 1";
const KILL_FLAGS: &str = "--node-count 3 --concurrency 30 --rate 50 --time-limit 30 --latency 200 \
     --latency-dist exponential --nemesis kill,partition --nemesis-interval 0.2";

/// Returns a rule of Paxos, whose absence makes two learners disagree on a slot.
const fn agreement_rule(rule: Rule, flags: &'static str) -> Rule {
    Rule { anomaly: "always", flags, ..rule }
}

pub(super) const RULES: &[Rule] = &[
    agreement_rule(PROMISE, PARTITION_FLAGS),
    agreement_rule(DURABLE_PROMISE, KILL_FLAGS),
    agreement_rule(DURABLE_ACCEPT, KILL_FLAGS),
    agreement_rule(ADOPT_VALUE, PARTITION_FLAGS),
    agreement_rule(HIGHEST_BALLOT, PARTITION_FLAGS),
    agreement_rule(MAJORITY, PARTITION_FLAGS),
];

messages! {
    pub(crate) enum Message {
        Forward = "forward" { command: Command },
        /// Phase 1a, for all slots from `first` on.
        Prepare = "prepare" { ballot: u64, first: u64 },
        Promise = "promise" { ballot: u64, votes: Vec<Vote> },
        Accept = "accept" { vote: Vote },
        Accepted = "accepted" { ballot: u64, slot: u64 },
        Rejected = "rejected" { promised: u64 },
        Chosen = "chosen" { first: u64, entries: Vec<Entry> },
        /// Carries the length of the leader's log, so that a learner can detect a gap.
        Heartbeat = "heartbeat" { ballot: u64, length: u64 },
        Fetch = "fetch" { first: u64 },
    }
}

/// A durable state change.
#[derive(Debug, Deserialize, Serialize)]
enum Record {
    Promised(u64),
    Accepted(Vote),
    Chosen(u64, Entry),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    Election,
    Tick,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct MultiPaxos {
    rules: Rules,
    /// Whether reads bypass the log, which is sequentially consistent but not linearizable.
    reads_locally: bool,
    acceptor: Acceptor,
    role: Role,
    /// The highest ballot seen, and the node that last acted as the leader in it.
    highest_ballot: u64,
    leader: Option<ActorId>,
    /// The number of elections since this node last knew a leader.
    elections: u32,
    /// The chosen entries up to the first gap, all of which have been executed.
    log: Vec<Entry>,
    /// The chosen entries after that gap.
    chosen_after_gap: SortedMap<u64, Entry>,
    registers: Registers,
    waiting: PendingCommands,
    ticks: u64,
}

impl MultiPaxos {
    pub(super) fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, ..Self::default() })
    }

    /// Creates a node that serves reads from its own replica.
    pub(crate) fn with_local_reads() -> Self {
        Self { reads_locally: true, ..Self::default() }
    }

    fn log_len(&self) -> u64 {
        self.log.len() as u64
    }

    fn send(&mut self, ctx: &mut Ctx<'_, Self>, to: ActorId, message: Message) {
        if to == ctx.me() {
            self.receive(ctx, to, message);
        } else {
            ctx.send(to, &NodeMessage::Peer(message));
        }
    }

    fn broadcast(&mut self, ctx: &mut Ctx<'_, Self>, message: Message) {
        let copy = NodeMessage::Peer(message.clone());
        ctx.peers().into_iter().for_each(|peer| ctx.send(peer, &copy));
        self.receive(ctx, ctx.me(), message);
    }

    fn handle_request(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, body: kv::Message) {
        if let (kv::Message::Read { key }, true) = (&body, self.reads_locally) {
            return self.registers.read(key).send(ctx, from);
        }
        let Some(command) = Command::from_request(ctx, from, body) else { return };
        self.waiting.add(command.clone(), Some(from), ctx.now());
        self.waiting.respond_to_executed(ctx, &self.registers);
        if let Some(leader) = self.leader {
            self.send(ctx, leader, Message::Forward { command });
        }
    }

    fn receive(&mut self, ctx: &mut Ctx<'_, Self>, from: ActorId, message: Message) {
        match message {
            Message::Forward { command } => self.submit(ctx, command),
            Message::Prepare { ballot, first } => {
                self.observe_ballot(ctx, ballot, None);
                let reply = self.acceptor.prepare(ctx, ballot, first);
                self.send(ctx, from, reply);
            }
            Message::Accept { vote } => {
                self.observe_ballot(ctx, vote.ballot, Some(from));
                let reply = self.acceptor.accept(ctx, self.rules, vote);
                self.send(ctx, from, reply);
            }
            Message::Promise { ballot, votes } => self.handle_promise(ctx, from, ballot, votes),
            Message::Accepted { ballot, slot } => self.handle_accepted(ctx, from, ballot, slot),
            Message::Rejected { promised } => self.observe_ballot(ctx, promised, None),
            Message::Chosen { first, entries } => {
                (first..).zip(entries).for_each(|(slot, entry)| self.learn(ctx, slot, entry));
                self.waiting.respond_to_executed(ctx, &self.registers);
            }
            Message::Heartbeat { ballot, .. } if ballot < self.highest_ballot => {
                self.send(ctx, from, Message::Rejected { promised: self.highest_ballot });
            }
            Message::Heartbeat { ballot, length } => {
                self.observe_ballot(ctx, ballot, Some(from));
                if length > self.log_len() {
                    self.send(ctx, from, Message::Fetch { first: self.log_len() });
                }
            }
            Message::Fetch { first } => {
                let missing = self.log.iter().skip(usize::try_from(first).unwrap_or(usize::MAX));
                let entries = missing.take(BATCH_MAX).cloned().collect();
                self.send(ctx, from, Message::Chosen { first, entries });
            }
        }
    }

    fn learn(&mut self, ctx: &mut Ctx<'_, Self>, slot: u64, entry: Entry) {
        ctx.agree("the value chosen for a slot", slot, || digest(&entry));
        if slot >= self.log_len() && !self.chosen_after_gap.contains_key(&slot) {
            persist(ctx, &Record::Chosen(slot, entry.clone()));
            self.execute(slot, entry);
        }
    }

    fn execute(&mut self, slot: u64, entry: Entry) {
        self.chosen_after_gap.insert(slot, entry);
        while let Some(entry) = self.chosen_after_gap.remove(&self.log_len()) {
            self.registers.execute(&entry);
            self.log.push(entry);
        }
    }

    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        for record in recover(ctx) {
            match record {
                Record::Chosen(slot, entry) => self.execute(slot, entry),
                other => self.acceptor.restore(self.rules, other),
            }
        }
        self.highest_ballot = self.acceptor.promised;
        self.reset_election_timer(ctx);
        ctx.arm(TICK, Timer::Tick);
    }

    fn tick(&mut self, ctx: &mut Ctx<'_, Self>) {
        ctx.arm(TICK, Timer::Tick);
        self.ticks += 1;
        self.send_heartbeats(ctx);
        if !self.ticks.is_multiple_of(RESEND_TICKS) {
            return;
        }
        self.resend_accepts(ctx);
        let overdue = self.waiting.iter().filter(|it| ctx.now().since(it.since) >= TICK);
        let overdue: Vec<Command> = overdue.map(|it| it.command.clone()).collect();
        for (command, leader) in overdue.into_iter().zip(self.leader.into_iter().cycle()) {
            self.send(ctx, leader, Message::Forward { command });
        }
    }
}

impl Node for MultiPaxos {
    type Message = NodeMessage<Message>;
    type Timer = Timer;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Message { from, body: NodeMessage::Client(body) } => {
                self.handle_request(ctx, from, body);
            }
            Input::Message { from, body: NodeMessage::Peer(body) } => {
                self.receive(ctx, from.actor, body);
            }
            Input::Timer(Timer::Election) => self.campaign(ctx),
            Input::Timer(Timer::Tick) => self.tick(ctx),
            _ => {}
        }
    }

    fn view(&self, out: &mut View) {
        let (role, label) = match self.role {
            Role::Follower => ("follower", "promised"),
            Role::Candidate(_) => ("candidate", "ballot"),
            Role::Leader(_) => ("leader", "ballot"),
        };
        out.set("role", role);
        out.set("term", self.acceptor.promised);
        out.set_display("detail", format_args!("{label} {}", self.acceptor.promised));
        out.set("chosen", self.log_len());
    }
}
