//! The built-in node of `membership`, which hosts [`Swim`]. A node's address is its name.

use std::sync::Arc;

use serde_json::{Value, json};
use squall_node::{Ctx, Duration, Input, Never, Node, Sender, View, code};
use squall_stdio::Json;
use squall_swim::{Body, Claim, Config, Identity, Output, Packet, State, Swim};
use squall_workload::rules::{Rule, Rules};

/// The number of nodes through which the others join.
const SEED_COUNT: usize = 5;
const NEVER: u64 = 100_000;
const STATES: [State; 4] = [State::Alive, State::Suspect, State::Dead, State::Left];

const SUSPICION: Rule = Rule {
    name: "suspicion",
    without: "a node is declared dead after one unanswered direct probe",
    anomaly: "false-death",
    flags: "--nemesis partition-bridge --time-limit 60",
};
const EXPIRY: Rule = Rule {
    name: "expiry",
    without: "a suspicion never expires",
    anomaly: "undetected-failure",
    flags: "--outage kill --time-limit 100",
};
const REJOIN: Rule = Rule {
    name: "rejoin",
    without: "nobody contacts a dead node again",
    anomaly: "false-death",
    flags: "--outage partition --time-limit 300",
};

pub(super) const RULES: &[Rule] = &[SUSPICION, EXPIRY, REJOIN];

#[derive(Clone, Debug)]
pub(super) struct Member {
    config: Config,
    /// `None` until the node has started.
    swim: Option<Swim>,
}

/// The timer for [`Swim::tick`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TickTimer;

impl Member {
    pub(super) fn new(args: &[String]) -> Result<Self, String> {
        let (rules, mut config) = (Rules::parse(args, RULES)?, Config::default());
        config.probe_interval = Duration::from_millis(500);
        config.probe_timeout = Duration::from_millis(250);
        config.sync_interval =
            Duration::from_secs(if rules.is_enabled(&REJOIN) { 1 } else { NEVER });
        if !rules.is_enabled(&SUSPICION) {
            (config.suspicion_factor, config.indirect_probes) = (0, 0);
        } else if !rules.is_enabled(&EXPIRY) {
            config.suspicion_factor = NEVER;
        }
        Ok(Self { config, swim: None })
    }

    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(identity) = ctx.name(ctx.me()).and_then(|name| Identity::new(name, name)) else {
            return ctx.halt("the node's name is too long");
        };
        let mut swim = Swim::new(identity, self.config, ctx.random().next_u64(), ctx.now());
        ctx.members()
            .iter()
            .take(SEED_COUNT)
            .filter_map(|it| ctx.name(*it))
            .for_each(|it| swim.join(it));
        self.swim = Some(swim);
    }
}

fn handle_message(swim: &mut Swim, ctx: &mut Ctx<'_, Member>, from: Sender, body: &Json) {
    if body.kind() == "members" {
        let alive = swim.members().filter(|claim| claim.state.is_live());
        let alive: Vec<_> = alive.map(|claim| claim.member.name()).collect();
        ctx.reply(from, &Json(json!({ "type": "members_ok", "alive": alive })));
    } else if let Some(packet) = decode(body) {
        swim.receive(packet, ctx.now());
    } else {
        ctx.refuse(from, code::NOT_SUPPORTED, "unknown type");
    }
}

impl Node for Member {
    type Message = Json;
    type Timer = TickTimer;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        if matches!(input, Input::Start) {
            self.start(ctx);
        }
        let Some(swim) = &mut self.swim else { return };
        match input {
            Input::Message { from, body } => handle_message(swim, ctx, from, &body),
            Input::Timer(TickTimer) => swim.tick(ctx.now()),
            _ => {}
        }
        for output in swim.take_output() {
            match output {
                Output::Send(address, packet) => {
                    ctx.actor(&address).into_iter().for_each(|to| ctx.send(to, &encode(&packet)));
                }
                Output::Changed(claim) if claim.state != State::Alive => {
                    ctx.note(claim.state.name(), |view| {
                        view.set_display("node", claim.member.name());
                    });
                }
                _ => {}
            }
        }
        ctx.arm(swim.next_tick().since(ctx.now()), TickTimer);
    }

    fn view(&self, out: &mut View) {
        for state in [State::Suspect, State::Dead] {
            let claims = self.swim.iter().flat_map(Swim::members).filter(|it| it.state == state);
            let names: Vec<_> = claims.map(|claim| claim.member.name()).collect();
            if !names.is_empty() {
                out.set_display(state.name(), names.join(" "));
            }
        }
    }
}

/// Encodes a packet. Each claim is a list, and the first one is the sender's.
fn encode(packet: &Packet) -> Json {
    let mut json = match &packet.body {
        Body::Ping(probe, node) => json!({ "type": "ping", "probe": probe, "node": **node }),
        Body::PingFor(probe, to) => json!({"type":"ping_req", "probe":probe, "node":to.name()}),
        Body::Ack(probe) => json!({ "type": "ack", "probe": probe }),
        Body::Nack(probe) => json!({ "type": "nack", "probe": probe }),
        Body::Gossip => json!({ "type": "gossip" }),
        Body::Pull(after, digest) => json!({ "type": "pull", "after": **after, "digest": digest }),
        Body::Page(after, next) => json!({"type":"page", "after":**after, "next":next.as_deref()}),
    };
    let claim = |it: &Claim| {
        json!([it.member.name(), it.state.name(), it.incarnation, it.accuser.as_deref()])
    };
    json["claims"] = [&packet.sender].into_iter().chain(&packet.claims).map(claim).collect();
    Json(json)
}

fn decode(json: &Json) -> Option<Packet> {
    let text = |value: &Value| value.as_str().map(Arc::from);
    let identity = |name: &Value| Identity::new(name.as_str()?, name.as_str()?);
    let probe = json["probe"].as_u64().and_then(|probe| u32::try_from(probe).ok());
    let body = match json.kind() {
        "ping" => Body::Ping(probe?, text(&json["node"])?),
        "ping_req" => Body::PingFor(probe?, identity(&json["node"])?),
        "ack" => Body::Ack(probe?),
        "nack" => Body::Nack(probe?),
        "gossip" => Body::Gossip,
        "pull" => Body::Pull(text(&json["after"])?, json["digest"].as_u64()?),
        "page" => Body::Page(text(&json["after"])?, text(&json["next"])),
        _ => return None,
    };
    let mut claims = json["claims"].as_array()?.iter().map(|claim| {
        Some(Claim {
            member: identity(&claim[0])?,
            state: STATES.into_iter().find(|state| claim[1] == state.name())?,
            incarnation: claim[2].as_u64()?,
            accuser: text(&claim[3]),
        })
    });
    Some(Packet { sender: claims.next()??, body, claims: claims.collect::<Option<_>>()? })
}
