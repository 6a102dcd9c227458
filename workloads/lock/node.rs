//! `lock` on top of the `lin-kv` service: one key stores the name of the lock holder.
//!
//! A client acquires the lock by setting the key from null to its name with compare-and-set, and
//! releases it by resetting the key. If the lock is taken, the client gets an error and may retry.
//! A client that disappears while holding the lock holds it forever.

use std::borrow::Cow;

use squall_node::{
    ActorId, CallError, Ctx, Duration, Form, Input, Never, Node, Policy, Sender, Wire, WireError,
    code, to_json_string,
};

use squall_workload::kv;
use squall_workload::rules::{Rule, Rules};

/// Timeout for service calls. It is long because a late response is better than none; see
/// [`crate::lin_kv::proxy`].
const CALL_TIMEOUT: Duration = Duration::from_secs(600);
const KEY: &str = "\"lock\"";
const NO_HOLDER: &str = "null";

const SINGLE_LOCK: Rule = Rule {
    name: "one",
    without: "every node has its own lock",
    anomaly: "mutual-exclusion",
    flags: "",
};
const REPORT_REJECTION: Rule = Rule {
    name: "refuse",
    without: "a request that the service rejects is reported as successful",
    anomaly: "mutual-exclusion",
    flags: "",
};
const COMPARE_HOLDER: Rule = Rule {
    name: "compare",
    without: "every client that asks gets the lock",
    anomaly: "mutual-exclusion",
    flags: "",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[SINGLE_LOCK, REPORT_REJECTION, COMPARE_HOLDER];

/// The lock node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lock {
    rules: Rules,
    service: Option<ActorId>,
}

/// Messages exchanged with clients and the service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A client's request to acquire the lock.
    Lock,
    /// The lock was acquired.
    LockOk,
    /// A client's request to release the lock.
    Unlock,
    /// The lock was released.
    UnlockOk,
    /// A message to or from the service.
    Service(kv::Message),
}

impl Lock {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, service: None })
    }
}

impl Node for Lock {
    type Message = Message;
    type Timer = Never;
    /// The client, and whether it is acquiring rather than releasing the lock.
    type Pending = (Sender, bool);

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.service = ctx.actor("lin-kv"),
            Input::Message { from: client, body: body @ (Message::Lock | Message::Unlock) } => {
                let Some(service) = self.service else {
                    return ctx.refuse(client, code::NODE_NOT_FOUND, "there is no lin-kv service");
                };
                let name = ctx.name(client.actor).map(to_json_string);
                let name = name.unwrap_or_else(|| to_json_string(&format!("{:?}", client.actor)));
                let key = if self.rules.is_enabled(&SINGLE_LOCK) {
                    KEY.to_owned()
                } else {
                    ctx.me().0.to_string()
                };
                let (from, to) = match body {
                    Message::Lock => (NO_HOLDER.to_owned(), name),
                    _ => (name, NO_HOLDER.to_owned()),
                };
                let change = if self.rules.is_enabled(&COMPARE_HOLDER) {
                    kv::Message::Cas { key, from, to, create: true }
                } else {
                    kv::Message::Write { key, value: to }
                };
                ctx.call(
                    service,
                    &Message::Service(change),
                    Policy::once(CALL_TIMEOUT),
                    (client, body == Message::Lock),
                );
            }
            Input::Reply { pending: (client, takes), outcome: Ok(_) } => {
                ctx.reply(client, if takes { &Message::LockOk } else { &Message::UnlockOk });
            }
            Input::Reply { pending: (client, takes), outcome: Err(error) } => match error {
                CallError::Refused(_) if !self.rules.is_enabled(&REPORT_REJECTION) => {
                    ctx.reply(client, if takes { &Message::LockOk } else { &Message::UnlockOk });
                }
                CallError::Refused(refusal) if refusal.code == code::PRECONDITION_FAILED => {
                    let text = if takes { "somebody else has it" } else { "you do not have it" };
                    ctx.refuse(client, code::PRECONDITION_FAILED, text);
                }
                CallError::Refused(refusal) => ctx.refuse(client, refusal.code, refusal.text),
                CallError::Timeout => ctx.refuse(client, code::TIMEOUT, "no answer of the service"),
                CallError::Malformed(what) => ctx.refuse(client, code::CRASH, what),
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

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Lock => "lock".into(),
            Self::LockOk => "lock_ok".into(),
            Self::Unlock => "unlock".into(),
            Self::UnlockOk => "unlock_ok".into(),
            Self::Service(message) => message.name(),
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Service(message) => message.encode(out),
            _ => out.extend_from_slice(format!("{{\"type\":\"{}\"}}", self.name()).as_bytes()),
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        match name {
            "lock" => Ok(Self::Lock),
            "unlock" => Ok(Self::Unlock),
            _ => kv::Message::decode(name, form, body).map(Self::Service),
        }
    }
}
