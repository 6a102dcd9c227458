//! `clocks`: logical clocks, which track causality.
//!
//! - *Lamport clocks* (Lamport 1978): every event increments a counter. A letter carries the
//!   sender's counter, and the receiver advances its own counter past it.
//! - *Vector clocks* (Fidge 1988, Mattern 1988): one counter per node. A node counts its own
//!   events, and takes the element-wise maximum with the vector in every letter.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use squall_node::{Ctx, Form, Input, Never, Node, View, Wire, WireError, code, to_json_string};

use squall_workload::decode;
use squall_workload::rules::{Rule, Rules};

const MERGE: Rule = Rule {
    name: "merge",
    without: "the timestamp on a letter is ignored",
    anomaly: "effect-before-cause",
    flags: "",
};
const TICK_ON_RECEIVE: Rule = Rule {
    name: "count",
    without: "receiving a letter does not advance the clock",
    anomaly: "effect-before-cause",
    flags: "",
};
const OWN_COUNTER: Rule = Rule {
    name: "own",
    without: "all nodes increment the first node's counter",
    anomaly: "false-order",
    flags: "",
};

/// The rules that can be disabled, for Lamport clocks and for vector clocks.
pub(crate) const RULES: &[Rule] = &[MERGE, TICK_ON_RECEIVE];
pub(crate) const VECTOR_RULES: &[Rule] = &[MERGE, TICK_ON_RECEIVE, OWN_COUNTER];

/// A vector clock, keyed by node name. A Lamport clock is a single entry with an empty name.
type Clock = BTreeMap<String, u64>;

/// A node that sends letters and records its events in an in-memory diary.
#[derive(Clone, Debug)]
pub struct Clocks {
    rules: Rules,
    has_vectors: bool,
    clock: Clock,
    /// The send and receive events, as JSON.
    events: Vec<String>,
}

impl Clocks {
    /// Creates a node with a Lamport clock.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        let rules = Rules::parse(args, RULES)?;
        Ok(Self { rules, has_vectors: false, clock: Clock::new(), events: Vec::new() })
    }

    /// Creates a node with a vector clock.
    ///
    /// # Errors
    /// See [`Clocks::new`].
    pub(crate) fn with_vector_clock(args: &[String]) -> Result<Self, String> {
        let rules = Rules::parse(args, VECTOR_RULES)?;
        Ok(Self { rules, has_vectors: true, clock: Clock::new(), events: Vec::new() })
    }

    fn increment_clock(&mut self, ctx: &Ctx<'_, Self>) {
        let whose = if self.rules.is_enabled(&OWN_COUNTER) { ctx.me() } else { ctx.members()[0] };
        let name = ctx.name(whose).filter(|_| self.has_vectors).unwrap_or_default();
        *self.clock.entry(name.to_owned()).or_default() += 1;
    }

    fn record_event(&mut self, what: &str, letter: u64) {
        self.events.push(format!("[\"{what}\",{letter},{}]", format_clock(&self.clock)));
    }
}

/// Formats a clock as JSON: a number, or a map from node names to numbers.
fn format_clock(clock: &Clock) -> String {
    if let Some(number) = clock.get("") {
        return number.to_string();
    }
    let numbers = clock.iter().map(|(node, number)| format!("{}:{number}", to_json_string(node)));
    format!("{{{}}}", numbers.collect::<Vec<_>>().join(","))
}

/// Messages exchanged with clients and other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A client's request to send a letter.
    Post {
        /// The recipient.
        to: String,
        /// The letter's number.
        letter: u64,
    },
    /// Acknowledges that the letter was sent.
    PostOk,
    /// A client's request for the diary.
    Diary,
    /// The diary, as JSON.
    DiaryOk(String),
    /// A letter from another node.
    Letter {
        /// The letter's number.
        letter: u64,
        /// The sender's clock at the time of sending.
        clock: Clock,
    },
}

impl Node for Clocks {
    type Message = Message;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body {
            Message::Post { to, letter } => {
                let Some(to) = ctx.actor(&to) else {
                    return ctx.refuse(from, code::NODE_NOT_FOUND, format!("who is {to}?"));
                };
                self.increment_clock(ctx);
                self.record_event("sent", letter);
                ctx.send(to, &Message::Letter { letter, clock: self.clock.clone() });
                ctx.reply(from, &Message::PostOk);
            }
            Message::Letter { letter, clock } => {
                for (node, number) in clock.into_iter().filter(|_| self.rules.is_enabled(&MERGE)) {
                    let known = self.clock.entry(node).or_default();
                    *known = number.max(*known);
                }
                if self.rules.is_enabled(&TICK_ON_RECEIVE) {
                    self.increment_clock(ctx);
                }
                self.record_event("got", letter);
            }
            Message::Diary => {
                ctx.reply(from, &Message::DiaryOk(format!("[{}]", self.events.join(","))));
            }
            Message::PostOk | Message::DiaryOk(_) => {}
        }
    }

    fn view(&self, out: &mut View) {
        out.set("clock", format_clock(&self.clock));
    }
}

#[derive(Deserialize)]
struct MessageFields {
    #[serde(default)]
    to: String,
    letter: u64,
    #[serde(default)]
    clock: Clock,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Post { .. } => "post",
            Self::PostOk => "post_ok",
            Self::Diary => "diary",
            Self::DiaryOk(_) => "diary_ok",
            Self::Letter { .. } => "letter",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let fields = match self {
            Self::Post { to, letter } => {
                format!(",\"to\":{},\"letter\":{letter}", to_json_string(to))
            }
            Self::DiaryOk(events) => format!(",\"events\":{events}"),
            Self::Letter { letter, clock } => {
                let clock = serde_json::to_string(clock)
                    .expect("a map of strings to numbers serializes to JSON");
                format!(",\"letter\":{letter},\"clock\":{clock}")
            }
            Self::PostOk | Self::Diary => String::new(),
        };
        out.extend_from_slice(format!("{{\"type\":\"{}\"{fields}}}", self.name()).as_bytes());
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        Ok(match name {
            "post" => {
                let MessageFields { to, letter, .. } = decode(body)?;
                Self::Post { to, letter }
            }
            "diary" => Self::Diary,
            "letter" => {
                let MessageFields { letter, clock, .. } = decode(body)?;
                Self::Letter { letter, clock }
            }
            _ => return Err(WireError::UnknownName),
        })
    }
}
