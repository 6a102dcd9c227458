//! `bracha`: Byzantine reliable broadcast (Bracha 1987).
//!
//! 1. The sender broadcasts `initial`.
//! 2. A node broadcasts `echo` for the first value that it receives from the sender.
//! 3. A node broadcasts `ready` once more than (n + f) / 2 nodes have echoed a value, or once f + 1
//!    nodes are ready for it.
//! 4. A node delivers a value once 2f + 1 nodes are ready for it.
//!
//! Every vote is retried until it is acknowledged. A node persists the votes that it receives, and
//! replays them after a restart, which repeats its own votes.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_collections::{SortedMap, SortedSet};
use squall_node::{ActorId, Ctx, Duration, Input, Node, Policy, Sender, View};
use squall_workload::messages;
use squall_workload::model::{persist, recover};
use squall_workload::rules::{Rule, Rules};

const RETRY_POLICY: Policy = Policy::forever(Duration::from_millis(500));

const BYZANTINE_FLAGS: &str = "--node-count 4 --byzantine 1 --rate 10 --time-limit 5 --latency 50";
const ECHO_ONCE: Rule = Rule {
    name: "echo-once",
    without: "a node echoes every value that a sender gives it",
    anomaly: "partial-delivery",
    flags: BYZANTINE_FLAGS,
};
const ECHO_QUORUM: Rule = Rule {
    name: "echo-quorum",
    without: "echoes from a simple majority make a node ready",
    anomaly: "equivocation",
    flags: "--node-count 5 --byzantine 1 --rate 10 --time-limit 5 --latency 50",
};
const READY_PHASE: Rule = Rule {
    name: "ready-phase",
    without: "a node delivers a value as soon as a quorum has echoed it",
    anomaly: "partial-delivery",
    flags: BYZANTINE_FLAGS,
};
const AMPLIFY: Rule = Rule {
    name: "amplify",
    without: "a node does not join f + 1 nodes that are ready",
    anomaly: "partial-delivery",
    flags: BYZANTINE_FLAGS,
};
pub(super) const RULES: &[Rule] = &[ECHO_ONCE, ECHO_QUORUM, READY_PHASE, AMPLIFY];

/// A message's sender, its number and its value.
type Payload = (String, u64, Value);

messages! {
    pub(super) enum Message {
        Send = "send" { seq: u64, value: Value },
        SendOk = "send_ok" {},
        Delivered = "delivered" {},
        DeliveredOk = "delivered_ok" { messages: Vec<Payload> },
        Initial = "initial" { message: Payload },
        Echo = "echo" { message: Payload },
        Ready = "ready" { message: Payload },
        Ack = "ack" {},
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
enum Phase {
    Initial,
    Echo,
    Ready,
}

/// The progress of one message.
#[derive(Clone, Debug, Default)]
struct BroadcastInstance {
    /// The nodes that have voted in each step for each value, which is given as JSON text.
    votes: SortedMap<(Phase, String), SortedSet<ActorId>>,
    has_echoed: bool,
    is_ready: bool,
    delivered: Option<Value>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Bracha {
    rules: Rules,
    instances: SortedMap<(String, u64), BroadcastInstance>,
}

impl Bracha {
    pub(super) fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, ..Self::default() })
    }

    fn broadcast(&mut self, ctx: &mut Ctx<'_, Self>, step: Phase, payload: &Payload) {
        let message = payload.clone();
        let vote = match step {
            Phase::Initial => Message::Initial { message },
            Phase::Echo => Message::Echo { message },
            Phase::Ready => Message::Ready { message },
        };
        ctx.peers().into_iter().for_each(|peer| ctx.call(peer, &vote, RETRY_POLICY, ()));
        self.record_vote(ctx, ctx.me(), step, payload);
    }

    fn record_vote(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        step: Phase,
        payload: &Payload,
    ) {
        let (n, rules, (sender, seq, value)) = (ctx.members().len(), self.rules, payload);
        let f = (n - 1) / 3;
        let echo_quorum =
            if rules.is_enabled(&ECHO_QUORUM) { usize::midpoint(n, f) } else { n / 2 } + 1;
        let instance = self.instances.entry((sender.clone(), *seq)).or_default();
        let voters = instance.votes.entry((step, value.to_string())).or_default();
        if !voters.insert(from) || step == Phase::Initial && ctx.name(from) != Some(sender) {
            return;
        }
        let (is_ready, delivers) = match step {
            Phase::Initial => (false, false),
            Phase::Echo if rules.is_enabled(&READY_PHASE) => (voters.len() >= echo_quorum, false),
            Phase::Echo => (false, voters.len() >= echo_quorum),
            Phase::Ready => (voters.len() > f && rules.is_enabled(&AMPLIFY), voters.len() > 2 * f),
        };
        if delivers {
            instance.delivered.get_or_insert_with(|| value.clone());
        }
        if step == Phase::Initial && !(instance.has_echoed && rules.is_enabled(&ECHO_ONCE)) {
            instance.has_echoed = true;
            self.broadcast(ctx, Phase::Echo, payload);
        } else if is_ready && !instance.is_ready {
            instance.is_ready = true;
            self.broadcast(ctx, Phase::Ready, payload);
        }
    }

    /// Handles another node's vote, or a client's request if the vote is this node's own.
    fn apply_vote(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        (from, step, payload): (String, Phase, Payload),
    ) {
        match ctx.actor(&from) {
            Some(from) if from == ctx.me() => self.broadcast(ctx, step, &payload),
            Some(from) => self.record_vote(ctx, from, step, &payload),
            None => {}
        }
    }

    fn receive(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, message: Message) {
        let name = |id: ActorId| ctx.name(id).unwrap_or_default().to_owned();
        let (me, peer) = (name(ctx.me()), name(from.actor));
        let (vote, reply) = match message {
            Message::Send { seq, value } => {
                ((me.clone(), Phase::Initial, (me, seq, value)), Message::SendOk {})
            }
            Message::Initial { message } => ((peer, Phase::Initial, message), Message::Ack {}),
            Message::Echo { message } => ((peer, Phase::Echo, message), Message::Ack {}),
            Message::Ready { message } => ((peer, Phase::Ready, message), Message::Ack {}),
            Message::Delivered {} => {
                let messages = self.delivered_payloads().collect();
                return ctx.reply(from, &Message::DeliveredOk { messages });
            }
            Message::SendOk {} | Message::DeliveredOk { .. } | Message::Ack {} => return,
        };
        persist(ctx, &vote);
        self.apply_vote(ctx, vote);
        ctx.reply(from, &reply);
    }

    fn delivered_payloads(&self) -> impl Iterator<Item = Payload> {
        self.instances.iter().filter_map(|((sender, seq), instance)| {
            instance.delivered.clone().map(|value| (sender.clone(), *seq, value))
        })
    }
}

impl Node for Bracha {
    type Message = Message;
    type Timer = squall_node::Never;
    type Pending = ();

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => recover(ctx).into_iter().for_each(|vote| self.apply_vote(ctx, vote)),
            Input::Message { from, body } => self.receive(ctx, from, body),
            _ => {}
        }
    }

    fn view(&self, out: &mut View) {
        out.set("delivered", self.instances.values().filter(|it| it.delivered.is_some()).count());
    }
}
