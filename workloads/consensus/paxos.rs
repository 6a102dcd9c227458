//! `synod`: single-decree Paxos (Lamport, "Paxos Made Simple", §2.2), run once for each key.
//!
//! Every node is a proposer and an acceptor.
//!
//! 1. A proposer picks a ballot that is higher than any it has seen, and sends `prepare`. An
//!    acceptor promises to accept no lower ballot, and reports the last value that it accepted.
//! 2. With promises from a majority, the proposer sends `accept` with the reported value of the
//!    highest ballot, or with its own value if none was reported. Once a majority has accepted the
//!    value, it is chosen.
//!
//! Two proposers can preempt each other indefinitely, so each backs off for a random time.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_collections::{SortedMap, SortedSet};
use squall_node::{ActorId, Ctx, Duration, Input, Never, Node, Sender, View};
use squall_workload::messages;
use squall_workload::model::{persist, recover};
use squall_workload::rules::Rules;

use super::rules::{
    self, ADOPT_VALUE, CURRENT_BALLOT, DURABLE_ACCEPT, DURABLE_PROMISE, HIGHEST_BALLOT, MAJORITY,
    PROMISE,
};

/// The shortest time before a proposer tries a higher ballot. The longest starts at twice this, and
/// doubles with each attempt up to [`DOUBLINGS_MAX`] times.
const BACKOFF: Duration = Duration::from_millis(150);
const DOUBLINGS_MAX: u32 = 4;

messages! {
    pub(super) enum Message {
        Propose = "propose" { key: u64, value: Value },
        ProposeOk = "propose_ok" { value: Value },
        Prepare = "prepare" { key: u64, ballot: u64 },
        Promise = "promise" { key: u64, ballot: u64, accepted: Option<(u64, Value)> },
        Accept = "accept" { key: u64, ballot: u64, value: Value },
        Accepted = "accepted" { key: u64, ballot: u64 },
        Rejected = "rejected" { key: u64, promised: u64 },
    }
}

/// An acceptor's durable state for one key.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
struct Acceptor {
    promised: u64,
    accepted: Option<(u64, Value)>,
}

/// A proposer's state for one key, until it learns the chosen value.
#[derive(Clone, Debug, Default)]
struct Proposer {
    clients: Vec<Sender>,
    value: Value,
    attempts: u32,
    /// The highest ballot that an acceptor has reported.
    highest_seen: u64,
    round: Round,
}

/// One attempt to have a value chosen.
#[derive(Clone, Debug, Default)]
struct Round {
    ballot: u64,
    promises: SortedSet<ActorId>,
    /// The value to adopt, with the ballot in which it was accepted.
    reported: Option<(u64, Value)>,
    /// The value that was sent in phase 2, once it has begun.
    proposed: Option<Value>,
    accepts: SortedSet<ActorId>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Synod {
    rules: Rules,
    acceptors: SortedMap<u64, Acceptor>,
    proposers: SortedMap<u64, Proposer>,
    chosen: SortedMap<u64, Value>,
    /// The key of the latest message, whose state the page shows.
    displayed_key: u64,
}

/// Returns this node's lowest ballot above `seen`. Each of the n nodes owns every nth ballot.
pub(crate) fn next_ballot<N: Node>(ctx: &Ctx<'_, N>, seen: u64) -> u64 {
    let size = ctx.members().len() as u64;
    let own = ctx.members().iter().position(|&id| id == ctx.me()).unwrap_or(0) as u64;
    (seen / size + 1) * size + own
}

/// Returns the number of acceptors that form a quorum.
pub(crate) fn quorum_size(rules: Rules, size: usize) -> usize {
    if rules.is_enabled(&MAJORITY) { size / 2 + 1 } else { size.min(2) }
}

impl Synod {
    pub(super) fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, rules::ALL)?, ..Self::default() })
    }

    fn send(&mut self, ctx: &mut Ctx<'_, Self>, to: ActorId, message: Message) {
        if to == ctx.me() {
            self.receive(ctx, Sender { actor: to, msg_id: None }, message);
        } else {
            ctx.send(to, &message);
        }
    }

    fn broadcast(&mut self, ctx: &mut Ctx<'_, Self>, message: Message) {
        ctx.peers().into_iter().for_each(|peer| ctx.send(peer, &message));
        self.send(ctx, ctx.me(), message);
    }

    fn receive(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, message: Message) {
        match message {
            Message::Propose { key, value } => self.propose(ctx, from, key, value),
            Message::Prepare { key, ballot } => {
                let reply = self.vote(ctx, key, ballot, None);
                self.send(ctx, from.actor, reply);
            }
            Message::Accept { key, ballot, value } => {
                let reply = self.vote(ctx, key, ballot, Some(value));
                self.send(ctx, from.actor, reply);
            }
            Message::Promise { key, ballot, accepted } => {
                self.handle_promise(ctx, from.actor, (key, ballot), accepted);
            }
            Message::Accepted { key, ballot } => {
                self.handle_accepted(ctx, from.actor, (key, ballot));
            }
            Message::Rejected { key, promised } => {
                if let Some(proposer) = self.proposers.get_mut(&key) {
                    ctx.sometimes(true, "a proposer was preempted by a higher ballot");
                    proposer.highest_seen = proposer.highest_seen.max(promised);
                }
            }
            Message::ProposeOk { .. } => {}
        }
    }

    fn propose(&mut self, ctx: &mut Ctx<'_, Self>, client: Sender, key: u64, value: Value) {
        if let Some(chosen) = self.chosen.get(&key) {
            ctx.reply(client, &Message::ProposeOk { value: chosen.clone() });
        } else if let Some(proposer) = self.proposers.get_mut(&key) {
            proposer.clients.push(client);
        } else {
            let proposer = Proposer { clients: vec![client], value, ..Proposer::default() };
            self.proposers.insert(key, proposer);
            self.prepare(ctx, key);
        }
    }

    /// Phase 1a. The node's own acceptor records the ballot, so a restarted node never reuses it.
    fn prepare(&mut self, ctx: &mut Ctx<'_, Self>, key: u64) {
        let Some(proposer) = self.proposers.get_mut(&key) else { return };
        let promised = self.acceptors.get(&key).map_or(0, |acceptor| acceptor.promised);
        let ballot = next_ballot(ctx, promised.max(proposer.highest_seen));
        proposer.round = Round { ballot, ..Round::default() };
        let jitter = ctx.random().below(BACKOFF.0 << proposer.attempts.min(DOUBLINGS_MAX));
        proposer.attempts += 1;
        ctx.arm(Duration(BACKOFF.0 + jitter), key);
        self.broadcast(ctx, Message::Prepare { key, ballot });
    }

    /// Phase 1b, or phase 2b if there is a value. Returns the acceptor's reply.
    fn vote(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        key: u64,
        ballot: u64,
        value: Option<Value>,
    ) -> Message {
        self.displayed_key = key;
        let acceptor = self.acceptors.entry(key).or_default();
        if ballot < acceptor.promised && (value.is_none() || self.rules.is_enabled(&PROMISE)) {
            return Message::Rejected { key, promised: acceptor.promised };
        }
        acceptor.promised = acceptor.promised.max(ballot);
        let reply = match value {
            None => Message::Promise { key, ballot, accepted: acceptor.accepted.clone() },
            Some(value) => {
                acceptor.accepted = Some((ballot, value));
                Message::Accepted { key, ballot }
            }
        };
        persist(ctx, &(key, &*acceptor));
        reply
    }

    /// Returns the proposer to which a reply for this key and ballot belongs.
    fn proposer(&mut self, (key, ballot): (u64, u64)) -> Option<&mut Proposer> {
        let is_strict = self.rules.is_enabled(&CURRENT_BALLOT);
        self.proposers.get_mut(&key).filter(|it| it.round.ballot == ballot || !is_strict)
    }

    /// Phase 2a.
    fn handle_promise(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        (key, ballot): (u64, u64),
        accepted: Option<(u64, Value)>,
    ) {
        let rules = self.rules;
        let Some(Proposer { value, round, .. }) = self.proposer((key, ballot)) else { return };
        if let Some(new) = accepted.filter(|_| rules.is_enabled(&ADOPT_VALUE))
            && round
                .reported
                .as_ref()
                .is_none_or(|old| (new.0 > old.0) == rules.is_enabled(&HIGHEST_BALLOT))
        {
            round.reported = Some(new);
        }
        round.promises.insert(from);
        if round.proposed.is_none()
            && round.promises.len() >= quorum_size(rules, ctx.members().len())
        {
            let value = round.reported.as_ref().map_or(&*value, |(_, adopted)| adopted).clone();
            round.proposed = Some(value.clone());
            let ballot = round.ballot;
            self.broadcast(ctx, Message::Accept { key, ballot, value });
        }
    }

    fn handle_accepted(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        (key, ballot): (u64, u64),
    ) {
        let quorum = quorum_size(self.rules, ctx.members().len());
        let Some(Proposer { clients, round, .. }) = self.proposer((key, ballot)) else { return };
        round.accepts.insert(from);
        let Some(value) = round.proposed.clone().filter(|_| round.accepts.len() >= quorum) else {
            return;
        };
        for &client in &*clients {
            ctx.reply(client, &Message::ProposeOk { value: value.clone() });
        }
        ctx.disarm(key);
        self.proposers.remove(&key);
        self.chosen.insert(key, value);
    }

    fn restore(&mut self, key: u64, mut acceptor: Acceptor) {
        if !self.rules.is_enabled(&DURABLE_PROMISE) {
            acceptor.promised = acceptor.accepted.as_ref().map_or(0, |(ballot, _)| *ballot);
        }
        acceptor.accepted.take_if(|_| !self.rules.is_enabled(&DURABLE_ACCEPT));
        self.acceptors.insert(key, acceptor);
    }
}

impl Node for Synod {
    type Message = Message;
    /// The key whose ballot has timed out.
    type Timer = u64;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => {
                recover(ctx).into_iter().for_each(|(key, acceptor)| self.restore(key, acceptor));
            }
            Input::Message { from, body } => self.receive(ctx, from, body),
            Input::Timer(key) => self.prepare(ctx, key),
            _ => {}
        }
    }

    fn view(&self, out: &mut View) {
        let key = self.displayed_key;
        let Some(Acceptor { promised, accepted }) = self.acceptors.get(&key) else { return };
        match self.proposers.get(&key) {
            Some(proposer) => {
                out.set("role", "proposer");
                out.set_display("detail", format_args!("ballot {}", proposer.round.ballot));
            }
            None => {
                out.set("role", "acceptor");
                out.set_display("detail", format_args!("promised {promised}"));
            }
        }
        out.set("key", key);
        out.set("promised", *promised);
        match accepted {
            Some((ballot, value)) => {
                out.set_display("accepted", format_args!("{value} in ballot {ballot}"));
            }
            None => out.set("accepted", "nothing"),
        }
    }
}
