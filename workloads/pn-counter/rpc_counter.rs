//! `rpc-counter`: the first node keeps the sum, and the others call it through `squall-rpc`.
//!
//! Calls are retried, so the sum is right only if each `add` runs at most once. Faults leave many
//! outcomes unknown, which would hide a repetition from the checker, so the server also asserts it.

use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::sync::{Arc, mpsc};

use serde_json::{Value, json};
use squall_collections::SortedSet;
use squall_node::{Ctx, Duration, Input, Launcher, Never, Node, Sender, View, code};
use squall_rpc::sim::Endpoint;
use squall_rpc::{Client, Context, Error, Outcome, Policy, RetrySemantics, Server, service};
use squall_stdio::Json;
use squall_workload::rules::{Rule, Rules};

/// The log of all adds. Each record has the id as its term, and the delta as its payload.
const LOG: &str = "adds";

const TOKENS: Rule = Rule {
    name: "tokens",
    without: "an add is retried without an idempotency token",
    anomaly: "counter-out-of-bounds",
    flags: "--nemesis drop,dup",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[TOKENS];

service! {
    trait Counter, stub CounterClient {
        once fn add(id: u64, delta: i64) -> ();
        idempotent fn read() -> i64;
    }
}

struct SumService {
    total: Arc<AtomicI64>,
    /// The ids and deltas that the node has to save.
    adds: mpsc::Sender<(u64, i64)>,
}

impl Counter for SumService {
    async fn add(&self, _: Context, id: u64, delta: i64) -> Result<(), Error> {
        self.total.fetch_add(delta, Relaxed);
        self.adds.send((id, delta)).ok();
        Ok(())
    }

    async fn read(&self, _: Context) -> Result<i64, Error> {
        Ok(self.total.load(Relaxed))
    }
}

/// A client's request, and the body of its response or its error.
type CompletedRequest = (Sender, Result<Value, Error>);
type Channel<T> = (mpsc::Sender<T>, mpsc::Receiver<T>);

#[derive(Debug)]
struct RpcCounter {
    rules: Rules,
    /// `None` until the node has started.
    running: Option<(Endpoint, CounterClient)>,
    sum: Arc<AtomicI64>,
    /// The ids of all adds that have run.
    ids: SortedSet<u64>,
    adds: Channel<(u64, i64)>,
    finished: Channel<CompletedRequest>,
}

/// The timer for the endpoint's next timeout or retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct WakeTimer;

/// Creates the node from its arguments.
pub(crate) fn launch(args: &[String]) -> Result<Launcher, String> {
    let rules = Rules::parse(args, RULES)?;
    Ok(Launcher::new(move || RpcCounter {
        rules,
        running: None,
        sum: Arc::default(),
        ids: SortedSet::new(),
        adds: mpsc::channel(),
        finished: mpsc::channel(),
    }))
}

impl RpcCounter {
    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        let read = ctx.disk().read_all(LOG, |record| {
            self.ids.insert(record.term);
            self.sum.fetch_add(record.payload.try_into().map_or(0, i64::from_le_bytes), Relaxed);
        });
        if read.is_err() {
            return ctx.halt("the log cannot be read");
        }
        let mut random = ctx.random();
        let mut endpoint = Endpoint::new(random.next_u64());
        let sum = SumService { total: Arc::clone(&self.sum), adds: self.adds.0.clone() };
        endpoint.serve(Server::new(sum.dispatcher(), random.next_u64()));
        // Every call must end before the workload's client gives up, and faults are frequent.
        let mut policy = Policy::default();
        (policy.timeout, policy.attempt_timeout) =
            (Duration::from_secs(2), Duration::from_millis(400));
        (policy.retry_percent, policy.retry_burst) = (200, 1_000);
        let client = Client::with_policy(endpoint.transport(ctx.members()[0]), policy);
        self.running = Some((endpoint, CounterClient(client)));
    }

    fn handle_message(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, Json(mut body): Json) {
        let Some((endpoint, counter)) = &mut self.running else { return };
        let (counter, finished, context) =
            (counter.clone(), self.finished.0.clone(), Context::default());
        let id = ctx.random().next_u64() >> 11;
        let has_tokens = self.rules.is_enabled(&TOKENS);
        match (body["type"].as_str(), body["delta"].as_i64()) {
            (Some("rpc_request" | "rpc_response"), _) => {
                endpoint.receive(from.actor, body["rpc"].take(), ctx.now());
            }
            (Some("add"), Some(delta)) => endpoint.spawn(async move {
                let result = if has_tokens {
                    counter.add(context, id, delta).await
                } else {
                    counter
                        .0
                        .call(context, ("add", RetrySemantics::Idempotent), json!([id, delta]))
                        .await
                        .map(drop)
                };
                finished.send((from, result.map(|()| json!({ "type": "add_ok" })))).ok();
            }),
            (Some("read"), _) => endpoint.spawn(async move {
                let result = counter.read(context).await;
                finished
                    .send((from, result.map(|sum| json!({ "type": "read_ok", "value": sum }))))
                    .ok();
            }),
            (Some("add"), None) => {
                ctx.refuse(from, code::MALFORMED_REQUEST, "delta must be an integer");
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }

    /// Runs the tasks, and sends their messages. These leave only once the adds are on disk.
    fn run_tasks(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (Some((endpoint, _)), now) = (&mut self.running, ctx.now()) else { return };
        let output = endpoint.advance(now);
        for (id, delta) in self.adds.1.try_iter() {
            ctx.always(
                self.ids.insert(id) || !self.rules.is_enabled(&TOKENS),
                "an add runs at most once",
            );
            if ctx.disk().append(LOG, id, 0, &delta.to_le_bytes()).is_err() {
                return ctx.halt("the log cannot be written");
            }
        }
        for (to, rpc) in output.messages {
            let kind = if rpc.get("method").is_some() { "rpc_request" } else { "rpc_response" };
            ctx.send(to, &Json(json!({ "type": kind, "rpc": rpc })));
        }
        if let Some(at) = output.wake_at {
            ctx.arm(at.since(now), WakeTimer);
        }
        for (client, result) in self.finished.1.try_iter() {
            match result {
                Ok(body) => ctx.reply(client, &Json(body)),
                Err(error) if error.outcome == Outcome::Unknown => {
                    ctx.refuse(client, code::TIMEOUT, error.message);
                }
                Err(error) => ctx.refuse(client, code::TEMPORARILY_UNAVAILABLE, error.message),
            }
        }
    }
}

impl Node for RpcCounter {
    type Message = Json;
    type Timer = WakeTimer;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Message { from, body } => self.handle_message(ctx, from, body),
            _ => {}
        }
        self.run_tasks(ctx);
    }

    fn view(&self, out: &mut View) {
        out.set("sum", self.sum.load(Relaxed));
    }
}
