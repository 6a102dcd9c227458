//! Transactions on top of the `lin-kv` service. They form a log whose n-th entry is stored under
//! key n.
//!
//! A node caches a prefix of the log and the resulting state. It runs a transaction against that
//! state, and claims the next log position with compare-and-set. If the position is taken, it
//! applies that entry and retries. Every transaction thus takes effect atomically between its
//! request and its response, which gives strict serializability. A read-only transaction completes
//! once there is no newer entry.
//!
//! If the outcome of the compare-and-set is unknown, that is reported to the client.
//!
//! A node stores nothing on disk. After a restart it rereads the log in batches of increasing size.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};
use squall_node::task::{AsyncNode, Cx};
use squall_node::{CallError, Duration, Form, Policy, Refusal, Sender, Wire, WireError, code};

use squall_workload::decode;
use squall_workload::kv;
use squall_workload::rules::{Rule, Rules};

/// Timeout for service calls. It is long because a late response is better than none; see
/// [`crate::lin_kv::proxy`].
const CALL_TIMEOUT: Duration = Duration::from_secs(600);

const COMPARE: Rule = Rule {
    name: "compare",
    without: "a transaction overwrites a log position that is already taken",
    anomaly: "lost-update",
    flags: "--rate 100 --latency 10 --time-limit 10",
};
const ATOMIC_TXN: Rule = Rule {
    name: "at-once",
    without: "each step of a transaction commits separately",
    anomaly: "G1b",
    // A longer run has so many other anomalies that the report omits this one.
    flags: "--rate 100 --latency 10 --time-limit 2",
};
const OWN_WRITES: Rule = Rule {
    name: "own-writes",
    without: "a transaction does not see its own writes",
    anomaly: "internal",
    flags: "",
};
const FRESH_READS: Rule = Rule {
    name: "fresh",
    without: "read-only transactions are served from the node's stale state",
    anomaly: "G-single-item-realtime",
    flags: "",
};
const HONEST_ERRORS: Rule = Rule {
    name: "honest",
    without: "a transaction that commits after a retry is reported as aborted",
    anomaly: "G1a",
    flags: "--rate 100 --latency 10 --time-limit 10",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[COMPARE, ATOMIC_TXN, OWN_WRITES, FRESH_READS, HONEST_ERRORS];

/// Maximum number of log entries requested at a time.
const ENTRIES_MAX: u64 = 256;

/// The transaction node that uses `lin-kv`.
#[derive(Clone, Debug, Default)]
pub struct Txn {
    rules: Rules,
    /// Number of log entries applied, and the resulting state.
    applied_count: u64,
    keys: Keys,
}

/// Messages exchanged with clients and the service.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// A client's transaction request.
    Txn(Vec<Step>),
    /// The completed steps of a committed transaction.
    TxnOk(Vec<Step>),
    /// A message to or from the service.
    Service(kv::Message),
}

/// One step of a transaction: function, key and value.
pub(crate) type Step = [Value; 3];
/// Values, indexed by the JSON text of their keys.
pub(crate) type Keys = BTreeMap<String, Value>;

impl Txn {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, ..Self::default() })
    }

    /// Evaluates a transaction on a copy of the keys that it touches, and returns the completed
    /// steps.
    fn evaluate(&self, steps: &[Step]) -> Result<Vec<Step>, String> {
        let touched = steps.iter().map(|[_, key, _]| key.to_string());
        let touched = touched.filter_map(|key| Some((key.clone(), self.keys.get(&key)?.clone())));
        let mut keys: Keys = touched.collect();
        let before = keys.clone();
        let step = |step: &Step| match step[0] == "r" && !self.rules.is_enabled(&OWN_WRITES) {
            true => apply_step(&mut before.clone(), step),
            false => apply_step(&mut keys, step),
        };
        steps.iter().map(step).collect()
    }

    /// Applies a log entry if it is the next one.
    fn apply_entry(&mut self, place: u64, entry: &[Step]) {
        if place == self.applied_count + 1 {
            self.applied_count = place;
            for step in entry {
                // The node that appended the entry has already validated it.
                apply_step(&mut self.keys, step).ok();
            }
        }
    }
}

fn refusal(code: u64, text: impl Into<String>) -> Refusal {
    Refusal { code, text: text.into() }
}

/// Sends a request to the service and waits for the response.
async fn call_service(cx: &Cx<Txn>, question: kv::Message) -> Result<kv::Message, Refusal> {
    call_service_batch(cx, [question])?.remove(0).await
}

/// Sends all requests at once. The responses may arrive in any order.
fn call_service_batch(
    cx: &Cx<Txn>,
    questions: impl IntoIterator<Item = kv::Message>,
) -> Result<Vec<impl Future<Output = Result<kv::Message, Refusal>>>, Refusal> {
    let Some(service) = cx.actor("lin-kv") else {
        return Err(refusal(code::NODE_NOT_FOUND, "there is no lin-kv service"));
    };
    let send = |question| {
        let call = cx.call(service, Message::Service(question), Policy::once(CALL_TIMEOUT));
        async {
            match call.await {
                Ok((_, Message::Service(answer))) => Ok(answer),
                Err(CallError::Refused(refusal)) => Err(refusal),
                odd => Err(refusal(code::TIMEOUT, format!("the service: {odd:?}"))),
            }
        }
    };
    Ok(questions.into_iter().map(send).collect())
}

/// Fetches and applies up to `count` log entries, starting at `first`. Returns how many existed.
async fn fetch_entries(cx: &Cx<Txn>, first: u64, count: u64) -> Result<u64, Refusal> {
    let read = |place: u64| kv::Message::Read { key: place.to_string() };
    let answers = call_service_batch(cx, (first..first + count).map(read))?;
    for (place, answer) in (first..).zip(answers) {
        match answer.await {
            Ok(kv::Message::ReadOk { value }) => {
                let entry: Vec<Step> = serde_json::from_str(&value).map_err(|error| {
                    refusal(code::CRASH, format!("an entry of the log: {error}"))
                })?;
                cx.with(|node| node.apply_entry(place, &entry));
            }
            Err(Refusal { code: code::KEY_DOES_NOT_EXIST, .. }) => return Ok(place - first),
            // Nothing was written, so this is a definite failure.
            odd => {
                let text = format!("the service: {odd:?}");
                return Err(refusal(code::TEMPORARILY_UNAVAILABLE, text));
            }
        }
    }
    Ok(count)
}

/// Runs a transaction, retrying on conflict.
async fn run_txn(cx: &Cx<Txn>, steps: &[Step]) -> Result<Vec<Step>, Refusal> {
    let only_reads = steps.iter().all(|step| step[0] == "r");
    let rules = cx.with(|node| node.rules);
    let mut was_overtaken = false;
    let mut entries_count = 1;
    loop {
        let (place, done) = cx.with(|node| (node.applied_count + 1, node.evaluate(steps)));
        let done = done.map_err(|text| refusal(code::MALFORMED_REQUEST, text))?;
        if only_reads && !rules.is_enabled(&FRESH_READS) {
            return Ok(done);
        }
        if !only_reads {
            let (key, to) = (place.to_string(), json!(steps).to_string());
            let put = if rules.is_enabled(&COMPARE) {
                kv::Message::Cas { key, from: "null".to_owned(), to, create: true }
            } else {
                kv::Message::Write { key, value: to }
            };
            match call_service(cx, put).await {
                Ok(_) => {
                    cx.with(|node| node.apply_entry(place, steps));
                    if was_overtaken && !rules.is_enabled(&HONEST_ERRORS) {
                        return Err(refusal(code::TXN_CONFLICT, "another one was faster"));
                    }
                    return Ok(done);
                }
                // Another transaction took this position first.
                Err(Refusal { code: code::PRECONDITION_FAILED, .. }) => was_overtaken = true,
                Err(refusal) => return Err(refusal),
            }
        }
        let learned = fetch_entries(cx, place, entries_count).await?;
        if learned == 0 {
            return Ok(done);
        }
        // Double the batch size, since a restarted node must fetch the whole log.
        if learned == entries_count {
            entries_count = (2 * entries_count).min(ENTRIES_MAX);
        }
    }
}

/// Runs each step as a separate transaction.
async fn run_steps_separately(cx: &Cx<Txn>, steps: &[Step]) -> Result<Vec<Step>, Refusal> {
    let mut done = Vec::new();
    for step in steps {
        done.extend(run_txn(cx, std::slice::from_ref(step)).await?);
    }
    Ok(done)
}

/// Applies one step and returns it with its result.
pub(crate) fn apply_step(keys: &mut Keys, [function, key, value]: &Step) -> Result<Step, String> {
    let place = key.to_string();
    let found = match function.as_str() {
        Some("r") => keys.get(&place).cloned().unwrap_or_default(),
        Some("w") => {
            keys.insert(place, value.clone());
            value.clone()
        }
        Some("append") => {
            match keys.entry(place).or_insert_with(|| json!([])) {
                Value::Array(list) => list.push(value.clone()),
                other => return Err(format!("{key} is no list, but {other}")),
            }
            value.clone()
        }
        _ => return Err(format!("there is no function {function}: r, w or append")),
    };
    Ok([function.clone(), key.clone(), found])
}

impl AsyncNode for Txn {
    type Message = Message;

    async fn handle(cx: Cx<Self>, client: Sender, body: Message) {
        let Message::Txn(steps) = body else { return };
        let done = if cx.with(|node| node.rules.is_enabled(&ATOMIC_TXN)) {
            run_txn(&cx, &steps).await
        } else {
            run_steps_separately(&cx, &steps).await
        };
        match done {
            Ok(done) => cx.reply(client, Message::TxnOk(done)),
            Err(refusal) => cx.refuse(client, refusal.code, refusal.text),
        }
    }
}

/// The body of a `txn` message.
#[derive(Deserialize)]
pub(crate) struct TxnBody {
    pub(crate) txn: Vec<Step>,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Txn(_) => "txn".into(),
            Self::TxnOk(_) => "txn_ok".into(),
            Self::Service(message) => message.name(),
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Txn(steps) | Self::TxnOk(steps) => {
                let body = json!({ "type": self.name(), "txn": steps });
                out.extend_from_slice(body.to_string().as_bytes());
            }
            Self::Service(message) => message.encode(out),
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        match name {
            "txn" => Ok(Self::Txn(decode::<TxnBody>(body)?.txn)),
            "txn_ok" => Ok(Self::TxnOk(decode::<TxnBody>(body)?.txn)),
            _ => kv::Message::decode(name, form, body).map(Self::Service),
        }
    }
}
