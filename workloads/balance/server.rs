//! The servers of `balance`. Each handles one request at a time, in order of arrival, and cannot
//! tell whether the caller is still waiting.

use serde_json::json;
use squall_node::{Ctx, Duration, Input, Instant, Never, Node, Sender, View, code, mix};
use squall_stdio::Json;
use squall_workload::handler_launcher;
use squall_workload::servers::Servers;
use squall_world::Plan;

pub(super) const SERVERS: Servers = Servers {
    count: 4,
    launch: |plan, index| {
        let (service_time, stall) = (service_time(plan, index), stall_interval(plan));
        handler_launcher(Server {
            seed: plan.seed,
            service_time,
            stall,
            idle_at: Instant(0),
            queue_length: 0,
        })
    },
};

/// The mean time for one request. The actual time is between half and one and a half times that.
const SERVICE_TIME: Duration = Duration::from_millis(20);
const SLOW_FACTOR: u64 = 10;
const STALL_AT: Instant = Instant(5_000_000_000);
/// Maximum length of a server's queue. Further requests are refused.
const QUEUE_MAX: u64 = 10_000;
/// How long a value may be cached.
pub(super) const TIME_TO_LIVE: Duration = Duration::from_secs(2);

/// Returns a server's mean service time. The seed decides which servers are slow.
pub(super) fn service_time(plan: &Plan, index: u64) -> Duration {
    let count = SERVERS.names(plan).len() as u64;
    let is_slow =
        (index + mix(plan.seed) % count) % count < plan.knobs.workload.slow_servers.unwrap_or(0);
    SERVICE_TIME.saturating_mul(if is_slow { SLOW_FACTOR } else { 1 })
}

/// Returns the start and the end of the stall, if there is one.
pub(super) fn stall_interval(plan: &Plan) -> Option<(Instant, Instant)> {
    plan.knobs.workload.stall.map(|seconds| (STALL_AT, STALL_AT + Duration::from_secs(seconds)))
}

/// Returns a key's value at a given time. Its second part proves that a server computed it.
pub(super) fn value_at(seed: u64, key: u64, time_ms: u64) -> String {
    format!("{time_ms}-{:08x}", mix(mix(mix(seed) ^ key) ^ time_ms) >> 32)
}

#[derive(Clone, Debug)]
struct Server {
    seed: u64,
    service_time: Duration,
    stall: Option<(Instant, Instant)>,
    /// When the last request in the queue will be finished.
    idle_at: Instant,
    queue_length: u64,
}

impl Server {
    fn enqueue(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, key: u64) {
        let work = Duration(self.service_time.0 / 2 + ctx.random().below(self.service_time.0));
        let start = self.idle_at.max(ctx.now());
        let stall = self.stall.filter(|(begin, end)| (*begin..*end).contains(&start));
        self.idle_at = stall.map_or(start, |(_, end)| end) + work;
        self.queue_length += 1;
        ctx.arm(self.idle_at.since(ctx.now()), (self.idle_at, from, key));
    }
}

impl Node for Server {
    type Message = Json;
    /// A request is finished: the time, its sender and its key.
    type Timer = (Instant, Sender, u64);
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Message { from, body } => match (body.kind(), body["key"].as_u64()) {
                ("fetch", Some(key)) if self.queue_length < QUEUE_MAX => {
                    self.enqueue(ctx, from, key);
                }
                ("fetch", Some(_)) => {
                    ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, "the queue is full");
                }
                ("fetch", None) => {
                    ctx.refuse(from, code::MALFORMED_REQUEST, "key must be an integer");
                }
                _ => ctx.refuse(from, code::NOT_SUPPORTED, "a server supports only fetch"),
            },
            Input::Timer((now, from, key)) => {
                self.queue_length -= 1;
                let value = value_at(self.seed, key, Duration(now.0).as_millis());
                let ttl_ms = TIME_TO_LIVE.as_millis();
                ctx.reply(from, &Json(json!({"type":"fetch_ok", "value":value, "ttl_ms":ttl_ms})));
            }
            _ => {}
        }
    }

    fn view(&self, out: &mut View) {
        out.set("queue", self.queue_length);
    }
}
