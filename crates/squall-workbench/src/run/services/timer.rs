//! The `timer` service: simulated time and randomness for external programs, which otherwise have
//! only those of the real machine.
//!
//! The service is local to each node, so calls have no latency and are not affected by network
//! faults. A node that waits only on this service stops while it is paused, and loses its timers
//! when it is killed. Other harnesses lack the service, so `SQUALL_TIMER=1` in the environment
//! announces it. `docs/timer.md` describes the protocol.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use squall_collections::{SortedMap, SortedSet};
use squall_node::{
    ActorId, Ctx, Duration, Form, Input, Instant, Never, Node, Sender, Wire, WireError, code,
};

use squall_workload::decode;

/// Every JSON library represents integers below this value exactly.
const SAFE_INTEGER_LIMIT: u64 = 1 << 53;
/// Maximum number of random bytes per request.
const RANDOM_BYTES_MAX: usize = 1_024;

/// The pending sleeps, and the seed of each node's current incarnation.
#[derive(Clone, Debug, Default)]
pub(super) struct TimerService {
    /// Whether time is virtual.
    is_virtual: bool,
    sleeping: SortedSet<Sender>,
    seeds: SortedMap<ActorId, u64>,
}

/// A request or response.
#[derive(Clone, Debug)]
pub(super) enum Message {
    Request(Request),
    Response(Response),
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Request {
    /// Declares that the node waits only on this service.
    Hello {
        v: u64,
    },
    /// Requests a response after `ms` milliseconds.
    Sleep {
        ms: u64,
    },
    /// Cancels the `sleep` request whose `msg_id` is `timer`.
    Cancel {
        timer: u64,
    },
    Now,
    /// Requests a random number, or the given number of random bytes.
    Random {
        bytes: Option<usize>,
    },
    /// Requests a seed for the node's own generator. It is constant within an incarnation.
    Seed,
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Response {
    HelloOk {
        v: u64,
        clock: &'static str,
    },
    SleepOk {
        now: u64,
    },
    CancelOk {
        cancelled: bool,
    },
    NowOk {
        ms: u64,
        wall_ms: u64,
    },
    #[serde(rename = "random_ok")]
    Number {
        value: u64,
    },
    #[serde(rename = "random_ok")]
    Bytes {
        hex: String,
    },
    SeedOk {
        seed: String,
    },
}

const REQUEST_NAMES: [&str; 6] = ["hello", "sleep", "cancel", "now", "random", "seed"];

impl Node for TimerService {
    type Message = Message;
    /// The `sleep` request to answer when the timer fires.
    type Timer = Sender;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Message { from, body: Message::Request(request) } => {
                if let Some(answer) = self.handle_request(ctx, from, request) {
                    ctx.reply(from, &Message::Response(answer));
                }
            }
            // A sleep has elapsed, and was not canceled by a request or a kill.
            Input::Timer(sleeper) if self.sleeping.remove(&sleeper) => {
                ctx.reply(sleeper, &Message::Response(Response::SleepOk { now: now_ms(ctx) }));
            }
            // A node has stopped, so discard its seed and timers.
            Input::PeerGone { peer, hint: _ } => {
                self.seeds.remove(&peer);
                self.sleeping.retain(|sleeper| sleeper.actor != peer);
            }
            _ => {}
        }
    }
}

impl TimerService {
    pub(super) fn new(is_virtual: bool) -> Self {
        Self { is_virtual, ..Self::default() }
    }

    /// Handles a request, and returns the response if it is due immediately.
    fn handle_request(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: Sender,
        request: Request,
    ) -> Option<Response> {
        Some(match request {
            Request::Hello { v } => {
                Response::HelloOk { v, clock: if self.is_virtual { "virtual" } else { "wall" } }
            }
            Request::Sleep { .. } if from.msg_id.is_none() => {
                ctx.refuse(from, code::MALFORMED_REQUEST, "sleep: a msg_id is needed");
                return None;
            }
            Request::Sleep { ms } => {
                self.sleeping.insert(from);
                ctx.arm(Duration::from_millis(ms), from);
                return None;
            }
            Request::Cancel { timer } => {
                let sleeper = Sender { msg_id: Some(timer), ..from };
                Response::CancelOk { cancelled: self.sleeping.remove(&sleeper) }
            }
            Request::Now => Response::NowOk { ms: now_ms(ctx), wall_ms: ctx.wall() / 1_000_000 },
            Request::Random { bytes: None } => {
                Response::Number { value: ctx.random().below(SAFE_INTEGER_LIMIT) }
            }
            Request::Random { bytes: Some(count) } => {
                let mut random = ctx.random();
                let hex = (0..count).map(|_| format!("{:02x}", random.below(256))).collect();
                Response::Bytes { hex }
            }
            Request::Seed => {
                let seed = self.seeds.entry(from.actor).or_insert_with(|| ctx.random().next_u64());
                Response::SeedOk { seed: seed.to_string() }
            }
        })
    }
}

/// Returns the time since the start of the run, in ms.
fn now_ms(ctx: &Ctx<'_, TimerService>) -> u64 {
    ctx.now().since(Instant::ZERO).as_millis()
}

impl Request {
    fn validate(self) -> Result<Self, &'static str> {
        match self {
            Self::Hello { v } if v != 1 => Err("v must be 1"),
            Self::Sleep { ms } if ms > SAFE_INTEGER_LIMIT => Err("ms must be at most 2^53"),
            Self::Random { bytes: Some(count) } if count > RANDOM_BYTES_MAX => {
                Err("bytes must be at most 1024")
            }
            _ => Ok(self),
        }
    }
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Request(_) => "asked",
            Self::Response(Response::HelloOk { .. }) => "hello_ok",
            Self::Response(Response::SleepOk { .. }) => "sleep_ok",
            Self::Response(Response::CancelOk { .. }) => "cancel_ok",
            Self::Response(Response::NowOk { .. }) => "now_ok",
            Self::Response(Response::Number { .. } | Response::Bytes { .. }) => "random_ok",
            Self::Response(Response::SeedOk { .. }) => "seed_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let Self::Response(answer) = self else { return };
        serde_json::to_writer(out, answer).expect("every response serializes to JSON");
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        if !REQUEST_NAMES.contains(&name) {
            return Err(WireError::UnknownName);
        }
        let request = decode::<Request>(body)?.validate();
        request.map(Self::Request).map_err(|why| WireError::Malformed(why.to_owned()))
    }
}
