//! `echo`: the simplest possible node.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use squall_node::{Ctx, Form, Input, Never, Node, Wire, WireError};

use squall_workload::decode;
use squall_workload::rules::{Rule, Rules};

const SAME_PAYLOAD: Rule = Rule {
    name: "own-answer",
    without: "each reply contains the payload of the previous request",
    anomaly: "request-mismatch",
    flags: "",
};
const REPLY_TYPE: Rule = Rule {
    name: "own-type",
    without: "the reply has the request's type instead of echo_ok",
    anomaly: "not-answered",
    flags: "",
};
const ALWAYS_REPLY: Rule = Rule {
    name: "every-one",
    without: "every tenth request is dropped",
    anomaly: "not-answered",
    flags: "",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[SAME_PAYLOAD, REPLY_TYPE, ALWAYS_REPLY];

/// A node that echoes every request.
#[derive(Clone, Debug)]
pub struct Echo {
    rules: Rules,
    count: u64,
    previous_payload: String,
}

impl Echo {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self {
            rules: Rules::parse(args, RULES)?,
            count: 0,
            previous_payload: "null".to_owned(),
        })
    }
}

/// The workload's messages. The payload is preserved byte for byte.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A request to echo the payload.
    Echo(String),
    /// The echoed payload.
    EchoOk(String),
}

#[derive(Deserialize)]
struct MessageFields<'b> {
    #[serde(borrow)]
    echo: &'b RawValue,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Echo(_) => "echo",
            Self::EchoOk(_) => "echo_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let (Self::Echo(echo) | Self::EchoOk(echo)) = self;
        out.extend_from_slice(b"{\"type\":\"");
        out.extend_from_slice(self.name().as_bytes());
        out.extend_from_slice(b"\",\"echo\":");
        out.extend_from_slice(echo.as_bytes());
        out.push(b'}');
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        let echo = || decode::<MessageFields<'_>>(body).map(|fields| fields.echo.get().to_owned());
        match name {
            "echo" => echo().map(Self::Echo),
            "echo_ok" => echo().map(Self::EchoOk),
            _ => Err(WireError::UnknownName),
        }
    }
}

impl Node for Echo {
    type Message = Message;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        if let Input::Message { from, body: Message::Echo(mut echo) } = input {
            self.count += 1;
            if !self.rules.is_enabled(&ALWAYS_REPLY) && self.count.is_multiple_of(10) {
                return;
            }
            if !self.rules.is_enabled(&SAME_PAYLOAD) {
                std::mem::swap(&mut self.previous_payload, &mut echo);
            }
            let is_correct = self.rules.is_enabled(&REPLY_TYPE);
            let answer = if is_correct { Message::EchoOk(echo) } else { Message::Echo(echo) };
            ctx.reply(from, &answer);
        }
    }
}
