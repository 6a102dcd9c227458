//! A typical first attempt at `kafka`: every log and every committed offset is a value in the
//! `lin-kv` service.
//!
//! It is correct, because compare-and-set prevents lost updates. But every request calls the
//! service for each of its keys, and retries on conflict. `squall bench kafka --vary
//! impl=kafka-naive,kafka` compares it with [`crate::kafka::node`].

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_node::task::{AsyncNode, Cx};
use squall_node::{CallError, Duration, Form, Policy, Refusal, Sender, Wire, WireError, code};

use crate::kafka::node as kafka;
use squall_workload::kv;
use squall_workload::reject_args;

/// Timeout for service calls. It is long because a late response is better than none; see
/// [`crate::lin_kv::proxy`].
const CALL_TIMEOUT: Duration = Duration::from_secs(600);
/// Maximum number of messages per key in one poll.
const POLLED_MAX: usize = 1_000;

/// The naive `kafka` node, which is stateless.
#[derive(Clone, Copy, Debug)]
pub struct KafkaNaive;

/// Messages exchanged with clients and the service.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// A message to or from a client.
    Client(kafka::Message),
    /// A message to or from the service.
    Service(kv::Message),
}

impl KafkaNaive {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If any arguments are given.
    pub fn new(args: &[String]) -> Result<Self, String> {
        reject_args(args).map(|()| Self)
    }
}

async fn call_service(cx: &Cx<KafkaNaive>, question: kv::Message) -> Result<kv::Message, Refusal> {
    let refusal = |code, text: String| Refusal { code, text };
    let Some(service) = cx.actor("lin-kv") else {
        return Err(refusal(code::NODE_NOT_FOUND, "there is no lin-kv service".to_owned()));
    };
    match cx.call(service, Message::Service(question), Policy::once(CALL_TIMEOUT)).await {
        Ok((_, Message::Service(answer))) => Ok(answer),
        Err(CallError::Refused(refusal)) => Err(refusal),
        odd => Err(refusal(code::TIMEOUT, format!("the service: {odd:?}"))),
    }
}

/// Reads a value from the service, or returns null if the key does not exist.
async fn read(cx: &Cx<KafkaNaive>, place: &Value) -> Result<Value, Refusal> {
    match call_service(cx, kv::Message::Read { key: place.to_string() }).await {
        Ok(kv::Message::ReadOk { value }) => serde_json::from_str(&value)
            .map_err(|error| Refusal { code: code::CRASH, text: error.to_string() }),
        Err(Refusal { code: code::KEY_DOES_NOT_EXIST, .. }) => Ok(Value::Null),
        Ok(odd) => Err(Refusal { code: code::CRASH, text: format!("an odd answer: {odd:?}") }),
        Err(refusal) => Err(refusal),
    }
}

/// Updates a value in the service with compare-and-set, retrying on conflict.
async fn update(
    cx: &Cx<KafkaNaive>,
    place: Value,
    to: impl Fn(&Value) -> Value,
) -> Result<Value, Refusal> {
    loop {
        let old = read(cx, &place).await?;
        let new = to(&old);
        let (key, from, to) = (place.to_string(), old.to_string(), new.to_string());
        match call_service(cx, kv::Message::Cas { key, from, to, create: true }).await {
            Ok(_) => return Ok(new),
            Err(Refusal { code: code::PRECONDITION_FAILED, .. }) => {}
            Err(refusal) => return Err(refusal),
        }
    }
}

fn log_key(key: &str) -> Value {
    json!(format!("log {key}"))
}

fn committed_offset_key(key: &str) -> Value {
    json!(format!("committed {key}"))
}

async fn handle_request(
    cx: &Cx<KafkaNaive>,
    request: kafka::Message,
) -> Result<kafka::Message, Refusal> {
    Ok(match request {
        kafka::Message::Send { key, msg } => {
            let longer = |old: &Value| {
                let old = old.as_array().into_iter().flatten();
                old.chain([&msg]).cloned().collect()
            };
            let new = update(cx, log_key(&key), longer).await?;
            kafka::Message::SendOk { offset: new.as_array().map_or(0, Vec::len) as u64 - 1 }
        }
        kafka::Message::Poll { offsets } => {
            let mut msgs = BTreeMap::new();
            for (key, from) in offsets {
                let log = read(cx, &log_key(&key)).await?;
                let all = (0..).zip(log.as_array().into_iter().flatten().cloned());
                let rest: Vec<_> = all.filter(|(at, _)| *at >= from).take(POLLED_MAX).collect();
                if !rest.is_empty() {
                    msgs.insert(key, rest);
                }
            }
            kafka::Message::PollOk { msgs }
        }
        kafka::Message::CommitOffsets { offsets } => {
            for (key, offset) in offsets {
                let further = |old: &Value| json!(old.as_u64().unwrap_or(0).max(offset));
                update(cx, committed_offset_key(&key), further).await?;
            }
            kafka::Message::CommitOffsetsOk
        }
        kafka::Message::ListCommittedOffsets { keys } => {
            let mut offsets = BTreeMap::new();
            for key in keys {
                if let Some(offset) = read(cx, &committed_offset_key(&key)).await?.as_u64() {
                    offsets.insert(key, offset);
                }
            }
            kafka::Message::ListCommittedOffsetsOk { offsets }
        }
        odd => return Err(Refusal { code: code::NOT_SUPPORTED, text: odd.name().into_owned() }),
    })
}

impl AsyncNode for KafkaNaive {
    type Message = Message;

    async fn handle(cx: Cx<Self>, client: Sender, body: Message) {
        let Message::Client(request) = body else { return };
        match handle_request(&cx, request).await {
            Ok(answer) => cx.reply(client, Message::Client(answer)),
            Err(refusal) => cx.refuse(client, refusal.code, refusal.text),
        }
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

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        match kafka::Message::decode(name, form, body) {
            Err(WireError::UnknownName) => kv::Message::decode(name, form, body).map(Self::Service),
            client => client.map(Self::Client),
        }
    }
}
