//! `unique-ids` on top of the `lin-tso` service: each id is a timestamp issued by the service.
//!
//! The ids are short and ordered, but each one costs a round trip to the service.

use std::borrow::Cow;

use serde::Deserialize;
use squall_node::{
    ActorId, CallError, Ctx, Duration, Form, Input, Never, Node, Policy, Sender, Wire, WireError,
    code,
};

use squall_workload::decode;
use squall_workload::reject_args;

/// Timeout for service calls. It is long because a late response is better than none; see
/// [`crate::lin_kv::proxy`].
const CALL_TIMEOUT: Duration = Duration::from_secs(600);

/// A node that gets its ids from `lin-tso`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tso {
    service: Option<ActorId>,
}

/// Messages exchanged with clients and the service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {
    /// A request for a new id.
    Generate,
    /// The generated id.
    GenerateOk(u64),
    /// A request for the next timestamp.
    Ts,
    /// The timestamp issued by the service.
    TsOk(u64),
}

impl Tso {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If any arguments are given.
    pub fn new(args: &[String]) -> Result<Self, String> {
        reject_args(args).map(|()| Self::default())
    }
}

impl Node for Tso {
    type Message = Message;
    type Timer = Never;
    type Pending = Sender;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.service = ctx.actor("lin-tso"),
            Input::Message { from, body: Message::Generate } => match self.service {
                Some(service) => ctx.call(service, &Message::Ts, Policy::once(CALL_TIMEOUT), from),
                None => ctx.refuse(from, code::NODE_NOT_FOUND, "there is no lin-tso service"),
            },
            // The service has issued a timestamp.
            Input::Reply { pending: client, outcome: Ok((_, Message::TsOk(ts))) } => {
                ctx.reply(client, &Message::GenerateOk(ts));
            }
            Input::Reply { pending: client, outcome } => match outcome {
                Err(CallError::Refused(refusal)) => ctx.refuse(client, refusal.code, refusal.text),
                _ => ctx.refuse(client, code::TIMEOUT, "no answer of the service"),
            },
            Input::Message { .. }
            | Input::Timer(_)
            | Input::Synced(_)
            | Input::Quorum { .. }
            | Input::Disk(_)
            | Input::PeerGone { .. }
            | Input::Stop => {}
        }
    }
}

#[derive(Deserialize)]
struct TimestampBody {
    ts: u64,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Generate => "generate",
            Self::GenerateOk(_) => "generate_ok",
            Self::Ts => "ts",
            Self::TsOk(_) => "ts_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let field = match self {
            Self::Generate | Self::Ts => String::new(),
            Self::GenerateOk(id) => format!(",\"id\":{id}"),
            Self::TsOk(ts) => format!(",\"ts\":{ts}"),
        };
        out.extend_from_slice(format!("{{\"type\":\"{}\"{field}}}", self.name()).as_bytes());
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        match name {
            "generate" => Ok(Self::Generate),
            "ts" => Ok(Self::Ts),
            "ts_ok" => Ok(Self::TsOk(decode::<TimestampBody>(body)?.ts)),
            _ => Err(WireError::UnknownName),
        }
    }
}
