//! `presence`: tracks which users are online.
//!
//! Online users send regular heartbeats to any node, which counts them. Once a second, each node
//! gossips its counter for every user. Only a higher counter refreshes a user, so gossip alone
//! keeps nobody online. Old messages are harmless even after a restart, because the counters are on
//! disk. A user whose counter stops growing goes offline.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use squall_node::{
    Ctx, Duration, Form, Input, Instant, Never, Node, Sender, View, Wire, WireError,
};

use crate::preview::{format_entry, set_preview};
use squall_workload::decode;
use squall_workload::rules::{Rule, Rules};

/// The gossip interval.
const GOSSIP_INTERVAL: Duration = Duration::from_millis(1_000);
/// A user goes offline when their counter has not grown for this long.
const OFFLINE_AFTER: Duration = Duration::from_millis(5_500);
const COUNTS_CELL: &str = "counts";

const GOSSIP: Rule = Rule {
    name: "tell",
    without: "a node shows only the users that contacted it directly",
    anomaly: "not-shown",
    flags: "",
};
const REQUIRE_INCREASE: Rule = Rule {
    name: "grow",
    without: "every user mentioned in gossip counts as just seen",
    anomaly: "ghost",
    flags: "",
};
const EXPIRE_USERS: Rule =
    Rule { name: "forget", without: "users never go offline", anomaly: "ghost", flags: "" };

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[GOSSIP, REQUIRE_INCREASE, EXPIRE_USERS];

/// The presence node.
#[derive(Clone, Debug, Default)]
pub struct Presence {
    rules: Rules,
    /// Each user's heartbeat counter, and the time at which it last grew.
    heartbeats: BTreeMap<String, (u64, Instant)>,
}

/// Messages exchanged with clients and other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A user's heartbeat.
    Alive(String),
    /// Acknowledges a heartbeat.
    AliveOk,
    /// A request for the list of online users.
    Online,
    /// The users that are online.
    OnlineOk(Vec<String>),
    /// Another node's heartbeat counters, by user.
    Counts(BTreeMap<String, u64>),
}

/// The gossip timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GossipTimer;

impl Presence {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, ..Self::default() })
    }

    /// Merges heartbeat counters into the local state.
    fn merge_heartbeats(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        counts: impl IntoIterator<Item = (String, u64)>,
    ) {
        let (now, mut has_news) = (ctx.now(), false);
        for (user, count) in counts {
            let known = self.heartbeats.entry(user).or_insert((0, now));
            if count > known.0 || !self.rules.is_enabled(&REQUIRE_INCREASE) {
                has_news |= count > known.0;
                *known = (count, now);
            }
        }
        if has_news {
            let bytes = serde_json::to_vec(&self.heartbeat_counts())
                .expect("a map of strings to numbers serializes to JSON");
            // If the disk is full, the counters stay in memory only, like the timestamps.
            ctx.disk().put(COUNTS_CELL, &bytes).ok();
        }
    }

    fn heartbeat_counts(&self) -> BTreeMap<String, u64> {
        self.heartbeats.iter().map(|(user, (count, _))| (user.clone(), *count)).collect()
    }

    fn online_users(&self, now: Instant) -> Vec<String> {
        let is_there = |(_, (_, at)): &(&String, &(u64, Instant))| {
            now.0 - at.0 < OFFLINE_AFTER.0 || !self.rules.is_enabled(&EXPIRE_USERS)
        };
        self.heartbeats.iter().filter(is_there).map(|(user, _)| user.clone()).collect()
    }

    fn handle_message(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, body: Message) {
        match body {
            Message::Alive(user) => {
                let count = self.heartbeats.get(&user).map_or(0, |(count, _)| *count);
                self.merge_heartbeats(ctx, [(user, count + 1)]);
                ctx.reply(from, &Message::AliveOk);
            }
            Message::Online => ctx.reply(from, &Message::OnlineOk(self.online_users(ctx.now()))),
            // Gossip from another node.
            Message::Counts(counts) => self.merge_heartbeats(ctx, counts),
            Message::AliveOk | Message::OnlineOk(_) => {}
        }
    }
}

impl Node for Presence {
    type Message = Message;
    type Timer = GossipTimer;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => {
                ctx.arm(GOSSIP_INTERVAL, GossipTimer);
                // No user has been seen in this incarnation yet.
                let long_ago = Instant(0);
                let bytes = ctx.disk().get(COUNTS_CELL).ok().flatten().unwrap_or_default();
                let counts: BTreeMap<_, _> = serde_json::from_slice(&bytes).unwrap_or_default();
                let known = counts.into_iter().map(|(user, count)| (user, (count, long_ago)));
                self.heartbeats = known.collect();
            }
            Input::Message { from, body } => self.handle_message(ctx, from, body),
            Input::Timer(GossipTimer) => {
                ctx.arm(GOSSIP_INTERVAL, GossipTimer);
                let counts = Message::Counts(self.heartbeat_counts());
                for peer in ctx.peers().into_iter().filter(|_| self.rules.is_enabled(&GOSSIP)) {
                    ctx.send(peer, &counts);
                }
            }
            Input::Synced(_)
            | Input::Reply { .. }
            | Input::Quorum { .. }
            | Input::Disk(_)
            | Input::PeerGone { .. }
            | Input::Stop => {}
        }
    }

    fn view(&self, out: &mut View) {
        out.set("known", self.heartbeats.len());
        let mut data = self.heartbeats.iter().map(|(user, (count, _))| format_entry(user, count));
        set_preview(out, "data", &mut data);
    }
}

#[derive(Deserialize)]
struct MessageFields {
    #[serde(default)]
    user: String,
    #[serde(default)]
    counts: BTreeMap<String, u64>,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Alive(_) => "alive",
            Self::AliveOk => "alive_ok",
            Self::Online => "online",
            Self::OnlineOk(_) => "online_ok",
            Self::Counts(_) => "counts",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let fields = match self {
            Self::Alive(user) => format!(",\"user\":{}", serde_json::Value::from(user.as_str())),
            Self::OnlineOk(users) => format!(",\"users\":{}", serde_json::json!(users)),
            Self::Counts(counts) => format!(",\"counts\":{}", serde_json::json!(counts)),
            Self::AliveOk | Self::Online => String::new(),
        };
        out.extend_from_slice(format!("{{\"type\":\"{}\"{fields}}}", self.name()).as_bytes());
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        Ok(match name {
            "alive" => Self::Alive(decode::<MessageFields>(body)?.user),
            "online" => Self::Online,
            "counts" => Self::Counts(decode::<MessageFields>(body)?.counts),
            _ => return Err(WireError::UnknownName),
        })
    }
}
