//! `unique-ids`: ids without any coordination.
//!
//! An id consists of the node's name, its incarnation and a counter. The runtime never reuses an
//! incarnation number, so nothing needs to be stored and every node is always available.

use std::borrow::Cow;

use squall_node::{Ctx, Form, Input, Never, Node, View, Wire, WireError, to_json_string};

use squall_workload::rules::{Rule, Rules};

const NODE: Rule = Rule {
    name: "node",
    without: "ids do not include the node's name",
    anomaly: "duplicate-id",
    flags: "",
};
const INCARNATION: Rule = Rule {
    name: "life",
    without: "ids start over after a restart",
    anomaly: "duplicate-id",
    flags: "--nemesis kill",
};
const COUNT: Rule = Rule {
    name: "count",
    without: "ids use the time in seconds instead of a counter",
    anomaly: "duplicate-id",
    flags: "",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[NODE, INCARNATION, COUNT];

/// A node that generates unique ids.
#[derive(Clone, Debug)]
pub struct UniqueIds {
    rules: Rules,
    issued_count: u64,
}

impl UniqueIds {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, issued_count: 0 })
    }
}

/// The workload's messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A request for a new id.
    Generate,
    /// The generated id.
    GenerateOk(String),
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Generate => "generate",
            Self::GenerateOk(_) => "generate_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Generate => out.extend_from_slice(b"{\"type\":\"generate\"}"),
            Self::GenerateOk(id) => {
                let text = format!("{{\"type\":\"generate_ok\",\"id\":{}}}", to_json_string(id));
                out.extend_from_slice(text.as_bytes());
            }
        }
    }

    fn decode(name: &str, _form: Form, _body: &[u8]) -> Result<Self, WireError> {
        match name {
            "generate" => Ok(Self::Generate),
            _ => Err(WireError::UnknownName),
        }
    }
}

impl Node for UniqueIds {
    type Message = Message;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        if let Input::Message { from, body: Message::Generate } = input {
            self.issued_count += 1;
            let me = ctx.name(ctx.me()).filter(|_| self.rules.is_enabled(&NODE)).unwrap_or("?");
            let incarnation =
                if self.rules.is_enabled(&INCARNATION) { ctx.incarnation() } else { 0 };
            let seconds = ctx.wall() / 1_000_000_000;
            let count = if self.rules.is_enabled(&COUNT) { self.issued_count } else { seconds };
            let id = format!("{me}-{incarnation}-{count}");
            ctx.reply(from, &Message::GenerateOk(id));
        }
    }

    fn view(&self, out: &mut View) {
        out.set("given", self.issued_count);
    }
}
