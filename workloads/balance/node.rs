//! The built-in nodes of `balance`, which share their policies and their retry budget with
//! `squall run balancer`.

use std::collections::VecDeque;

use serde_json::{Value, json};
use squall_balance::{Candidate, Picker, Policy, RetryBudget};
use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Duration, Input, Instant, Node, Sender, View, code};
use squall_stdio::Json;
use squall_workload::rules::{Rule, Rules};

const TIMEOUT: Duration = Duration::from_secs(1);
const ATTEMPTS_MAX: u32 = 4;
const RETRY_BURST: u64 = 10;
/// Maximum number of requests that all nodes together have in flight at one server. Its queue then
/// takes a third of the timeout. Further requests are shed.
const IN_FLIGHT_MAX: u64 = 16;
/// Maximum number of cached values. Further ones are not cached.
const CACHE_MAX: usize = 10_000;

const TWO_CHOICES: Rule = Rule {
    name: "two-choices",
    without: "the servers take turns, however busy they are",
    anomaly: "low-goodput",
    flags: "--rate 70 --servers 3 --slow-servers 1",
};
const RETRY_BUDGET: Rule = Rule {
    name: "budget",
    without: "every timeout is retried, up to three times",
    anomaly: "low-goodput",
    flags: "--rate 130 --stall 5 --time-limit 40",
};
const BACKPRESSURE: Rule = Rule {
    name: "backpressure",
    without: "every request is forwarded, even if all servers are busy",
    anomaly: "low-goodput",
    flags: "--rate 400",
};
const EXPIRY: Rule = Rule {
    name: "expiry",
    without: "cached values are used forever",
    anomaly: "expired-value",
    flags: "--key-count 10",
};

pub(super) const RULES: &[Rule] = &[BACKPRESSURE, EXPIRY];
pub(super) const RETRYING_RULES: &[Rule] = &[RETRY_BUDGET, TWO_CHOICES];

#[derive(Clone, Debug)]
pub(super) struct Balancer {
    rules: Rules,
    has_limit: bool,
    picker: Picker,
    budget: RetryBudget,
    /// The number of requests in flight at each server.
    in_flight: SortedMap<ActorId, u64>,
    /// The clients that wait for each key that is being fetched.
    waiting: SortedMap<u64, Vec<Sender>>,
    cache: SortedMap<u64, Value>,
    /// When each cached key expires, earliest first.
    expiries: VecDeque<(Instant, u64)>,
}

/// A request to a server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Attempt {
    key: u64,
    server: ActorId,
    number: u32,
}

impl Balancer {
    pub(super) fn with_backpressure(args: &[String]) -> Result<Self, String> {
        let rules = Rules::parse(args, RULES)?;
        Ok(Self::new(rules, rules.is_enabled(&BACKPRESSURE)))
    }

    pub(super) fn with_retries(args: &[String]) -> Result<Self, String> {
        Ok(Self::new(Rules::parse(args, RETRYING_RULES)?, false))
    }

    fn new(rules: Rules, has_limit: bool) -> Self {
        let (picker, budget) = (Picker::new(Policy::RoundRobin, 0), RetryBudget::new(RETRY_BURST));
        let (in_flight, waiting, cache, expiries) = Default::default();
        Self { rules, has_limit, picker, budget, in_flight, waiting, cache, expiries }
    }

    fn handle_get(&mut self, ctx: &mut Ctx<'_, Self>, client: Sender, body: &Json) {
        let Some(key) = body["key"].as_u64().filter(|_| body.kind() == "get") else {
            return ctx.refuse(client, code::NOT_SUPPORTED, "expected get with an integer key");
        };
        let names = body["servers"].as_array().into_iter().flatten().filter_map(Value::as_str);
        for server in names.filter_map(|name| ctx.actor(name)) {
            self.in_flight.entry(server).or_default();
        }
        while let Some(&(expiry, key)) = self.expiries.front()
            && expiry <= ctx.now()
            && self.rules.is_enabled(&EXPIRY)
        {
            self.expiries.pop_front();
            self.cache.remove(&key);
        }
        if let Some(value) = self.cache.get(&key) {
            return ctx.reply(client, &Json(json!({ "type": "get_ok", "value": value })));
        }
        let waiting = self.waiting.entry(key).or_default();
        waiting.push(client);
        // Later requests for the key share the first one's fetch.
        if waiting.len() == 1 {
            self.budget.deposit();
            self.fetch(ctx, key, 1);
        }
    }

    fn fetch(&mut self, ctx: &mut Ctx<'_, Self>, key: u64, number: u32) {
        let limit = IN_FLIGHT_MAX.div_ceil(ctx.members().len() as u64);
        let open = self.in_flight.iter().filter(|(_, load)| **load < limit || !self.has_limit);
        let (servers, candidates): (Vec<ActorId>, Vec<_>) =
            open.map(|(server, &load)| (server, Candidate { id: server.0.into(), load })).unzip();
        let Some(server) = self.picker.pick(&candidates, key).map(|at| servers[at]) else {
            return self.refuse_waiting_clients(ctx, key, "all servers are busy");
        };
        *self.in_flight.entry(server).or_default() += 1;
        let request = Json(json!({ "type": "fetch", "key": key }));
        let once = squall_node::Policy::once(TIMEOUT);
        ctx.call(server, &request, once, Attempt { key, server, number });
    }

    fn handle_fetch_response(&mut self, ctx: &mut Ctx<'_, Self>, key: u64, response: &Json) {
        let value = &response["value"];
        for client in self.waiting.remove(&key).unwrap_or_default() {
            ctx.reply(client, &Json(json!({ "type": "get_ok", "value": value })));
        }
        if let Some(ttl_ms) = response["ttl_ms"].as_u64().filter(|_| self.cache.len() < CACHE_MAX) {
            self.cache.insert(key, value.clone());
            self.expiries.push_back((ctx.now() + Duration::from_millis(ttl_ms), key));
        }
    }

    fn refuse_waiting_clients(&mut self, ctx: &mut Ctx<'_, Self>, key: u64, why: &str) {
        for client in self.waiting.remove(&key).unwrap_or_default() {
            ctx.refuse(client, code::TEMPORARILY_UNAVAILABLE, why);
        }
    }

    fn can_retry(&mut self, attempt: Attempt) -> bool {
        attempt.number < ATTEMPTS_MAX
            && (self.budget.withdraw() || !self.rules.is_enabled(&RETRY_BUDGET))
    }
}

impl Node for Balancer {
    type Message = Json;
    type Timer = squall_node::Never;
    type Pending = Attempt;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start if self.rules.is_enabled(&TWO_CHOICES) => {
                self.picker = Picker::new(Policy::TwoChoices, ctx.random().next_u64());
            }
            Input::Message { from, body } => self.handle_get(ctx, from, &body),
            // A server has responded, or the attempt has timed out.
            Input::Reply { pending: attempt, outcome } => {
                self.in_flight.entry(attempt.server).and_modify(|load| *load -= 1);
                match outcome {
                    Ok((_, response)) => self.handle_fetch_response(ctx, attempt.key, &response),
                    Err(_) if self.can_retry(attempt) => {
                        self.fetch(ctx, attempt.key, attempt.number + 1);
                    }
                    Err(_) => {
                        self.refuse_waiting_clients(
                            ctx,
                            attempt.key,
                            "no server responded in time",
                        );
                    }
                }
            }
            _ => {}
        }
    }

    fn view(&self, out: &mut View) {
        out.set("in flight", self.in_flight.values().sum::<u64>());
    }
}
