//! `g-counter` and `pn-counter` on top of the `seq-kv` service. The sum is a single value, which
//! every node updates with compare-and-set.
//!
//! The service may return stale values indefinitely, but it applies updates to the latest state, so
//! no addition is lost. To get a fresh read, a node first writes a unique value. The service then
//! shows it every update that preceded that write.

use std::borrow::Cow;

use squall_node::task::{AsyncNode, Cx};
use squall_node::{
    CallError, Duration, Form, Policy, Refusal, Sender, View, Wire, WireError, code,
};

use crate::pn_counter::node as counter;
use squall_workload::kv;
use squall_workload::rules::{Rule, Rules};

/// Timeout for service calls. It is long because a late response is better than none; see
/// [`crate::lin_kv::proxy`].
const CALL_TIMEOUT: Duration = Duration::from_secs(600);
const SUM_KEY: &str = "\"sum\"";

const COMPARE_SUM: Rule = Rule {
    name: "compare",
    without: "the sum is overwritten even if it has changed since it was read",
    anomaly: "counter-out-of-bounds",
    flags: "--rate 50 --latency 10 --time-limit 5",
};
const CATCH_UP: Rule = Rule {
    name: "catch-up",
    without: "a read returns a possibly stale value without catching up first",
    anomaly: "counter-out-of-bounds",
    flags: "",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[COMPARE_SUM, CATCH_UP];

/// The counter node that uses `seq-kv`.
#[derive(Clone, Copy, Debug, Default)]
pub struct SeqCounter {
    rules: Rules,
    /// Number of unique values written so far.
    unique_write_count: u64,
}

/// Messages exchanged with clients and the service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A message to or from a client.
    Client(counter::Message),
    /// A message to or from the service.
    Service(kv::Message),
}

impl SeqCounter {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, unique_write_count: 0 })
    }
}

async fn call_service(cx: &Cx<SeqCounter>, question: kv::Message) -> Result<Message, Refusal> {
    let refusal = |code, text: &str| Refusal { code, text: text.to_owned() };
    let Some(service) = cx.actor("seq-kv") else {
        return Err(refusal(code::NODE_NOT_FOUND, "there is no seq-kv service"));
    };
    let answer = cx.call(service, Message::Service(question), Policy::once(CALL_TIMEOUT)).await;
    answer.map(|(_, message)| message).map_err(|error| match error {
        CallError::Refused(refusal) => refusal,
        CallError::Timeout => refusal(code::TIMEOUT, "no answer of the service"),
        CallError::Malformed(what) => refusal(code::CRASH, &what),
    })
}

/// Reads the sum from the service, or returns 0 if it does not exist.
async fn read_sum(cx: &Cx<SeqCounter>) -> Result<i128, Refusal> {
    match call_service(cx, kv::Message::Read { key: SUM_KEY.to_owned() }).await {
        Ok(Message::Service(kv::Message::ReadOk { value })) => value
            .parse()
            .map_err(|_| Refusal { code: code::CRASH, text: format!("the sum is {value}") }),
        Err(Refusal { code: code::KEY_DOES_NOT_EXIST, .. }) => Ok(0),
        Ok(odd) => Err(Refusal { code: code::CRASH, text: format!("an odd answer: {odd:?}") }),
        Err(refusal) => Err(refusal),
    }
}

/// Writes a unique value, so that later reads reflect all earlier updates.
async fn write_barrier(cx: &Cx<SeqCounter>) -> Result<(), Refusal> {
    let fresh = cx.with(|node| {
        node.unique_write_count += 1;
        node.unique_write_count
    });
    let (me, incarnation) = (cx.me().0, cx.incarnation());
    let write =
        kv::Message::Write { key: me.to_string(), value: format!("[{incarnation},{fresh}]") };
    call_service(cx, write).await.map(drop)
}

async fn add(cx: &Cx<SeqCounter>, delta: i64) -> Result<counter::Message, Refusal> {
    loop {
        let sum = read_sum(cx).await?;
        let (from, to) = (sum.to_string(), (sum + i128::from(delta)).to_string());
        let change = if cx.with(|node| node.rules.is_enabled(&COMPARE_SUM)) {
            kv::Message::Cas { key: SUM_KEY.to_owned(), from, to, create: true }
        } else {
            kv::Message::Write { key: SUM_KEY.to_owned(), value: to }
        };
        match call_service(cx, change).await {
            Ok(_) => return Ok(counter::Message::AddOk),
            // The sum changed after it was read.
            Err(Refusal { code: code::PRECONDITION_FAILED, .. }) => write_barrier(cx).await?,
            Err(refusal) => return Err(refusal),
        }
    }
}

async fn read(cx: &Cx<SeqCounter>) -> Result<counter::Message, Refusal> {
    if cx.with(|node| node.rules.is_enabled(&CATCH_UP)) {
        write_barrier(cx).await?;
    }
    read_sum(cx).await.map(counter::Message::ReadOk)
}

impl AsyncNode for SeqCounter {
    type Message = Message;

    async fn handle(cx: Cx<Self>, client: Sender, body: Message) {
        let done = match body {
            Message::Client(counter::Message::Add(delta)) => add(&cx, delta).await,
            Message::Client(counter::Message::Read) => read(&cx).await,
            _ => return,
        };
        match done {
            Ok(answer) => cx.reply(client, Message::Client(answer)),
            Err(refusal) => cx.refuse(client, refusal.code, refusal.text),
        }
    }

    fn view(&self, out: &mut View) {
        out.set("fresh", self.unique_write_count);
    }
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Client(message) => message.name(),
            Self::Service(message) => message.name(),
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Client(message) => message.encode(out),
            Self::Service(message) => message.encode(out),
        }
    }

    /// Dispatches by name: only clients send `add` and `read` to this node.
    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        match name {
            "add" | "read" => counter::Message::decode(name, form, body).map(Self::Client),
            _ => kv::Message::decode(name, form, body).map(Self::Service),
        }
    }
}
