//! Measures the release rule's effect on read latency. One node, whose disk takes 4 ms to sync,
//! serves 2,000 requests per virtual second from another. Writes make up 10% of them, and the round
//! trip takes 1 ms.
//!
//! Prints a JSON object with two p99 latencies from the same run: for reads that wait for all
//! earlier writes (`reply`), and for reads that wait only for the data they return (`reply_after`).
#![allow(clippy::print_stdout, reason = "the benchmark prints its results")]

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use squall_history::trace::Role;
use squall_node::{
    ActorId, Ctx, Duration, Form, Input, Instant, Node, Outcome, Policy, Rules, Wire, WireError,
};
use squall_world::{
    Bounds, ClockKind, DiskPlan, GENERATOR, InProcess, NetworkPlan, OpsPlan, PhasesPlan, Plan,
    Shape, World,
};

const SERVER: ActorId = ActorId(0);
const REQUEST_INTERVAL: Duration = Duration(500_000);
const SECONDS: u64 = 60;

/// A request or its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum BenchMessage {
    Write,
    /// A read that is answered with `reply`.
    Read,
    /// A read of durable data that is answered with `reply_after`.
    ReadDurable,
    Ok,
}

const NAMES: [(BenchMessage, &str); 4] = [
    (BenchMessage::Write, "write"),
    (BenchMessage::Read, "read"),
    (BenchMessage::ReadDurable, "read-durable"),
    (BenchMessage::Ok, "ok"),
];

impl Wire for BenchMessage {
    fn name(&self) -> Cow<'static, str> {
        let found = NAMES.iter().find(|(message, _)| message == self);
        Cow::Borrowed(found.expect("every variant is in WORDS").1)
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.push(0);
    }

    fn decode(name: &str, _form: Form, _body: &[u8]) -> Result<Self, WireError> {
        let found = NAMES.iter().find(|(_, known)| *known == name);
        found.map(|(message, _)| *message).ok_or(WireError::UnknownName)
    }
}

/// The latencies in nanoseconds, by request type.
type Latencies = Arc<Mutex<BTreeMap<BenchMessage, Vec<u64>>>>;

/// A node that acts as either the server or its client.
#[derive(Clone)]
struct BenchNode {
    requests_sent: u64,
    latencies: Latencies,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RequestTimer;

impl Node for BenchNode {
    type Message = BenchMessage;
    type Timer = RequestTimer;
    type Pending = (BenchMessage, Instant);

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start if ctx.me() != SERVER => ctx.arm(REQUEST_INTERVAL, RequestTimer),
            Input::Timer(RequestTimer) => {
                self.requests_sent += 1;
                let request = match (self.requests_sent % 10, self.requests_sent % 2) {
                    (0, _) => BenchMessage::Write,
                    (_, 0) => BenchMessage::Read,
                    _ => BenchMessage::ReadDurable,
                };
                let policy = Policy::once(Duration::from_secs(1));
                ctx.call(SERVER, &request, policy, (request, ctx.now()));
                ctx.arm(REQUEST_INTERVAL, RequestTimer);
            }
            Input::Message { from, body: BenchMessage::Write } => {
                ctx.disk()
                    .put("value", &self.requests_sent.to_le_bytes())
                    .expect("an in-memory disk does not fail");
                ctx.reply(from, &BenchMessage::Ok);
            }
            Input::Message { from, body: BenchMessage::Read } => ctx.reply(from, &BenchMessage::Ok),
            Input::Message { from, body: BenchMessage::ReadDurable } => {
                let durable = ctx.durable();
                ctx.reply_after(durable, from, &BenchMessage::Ok);
            }
            Input::Reply { pending: (request, begun), outcome: Outcome::Ok { .. } } => {
                let took = ctx.now().0 - begun.0;
                let mut latencies = self.latencies.lock().expect("the lock is not poisoned");
                latencies.entry(request).or_default().push(took);
            }
            _ => {}
        }
    }
}

fn main() {
    let plan = Arc::new(Plan {
        format: "squall-plan".to_owned(),
        v: 1,
        generator: GENERATOR,
        build: None,
        workload: "release".to_owned(),
        seed: 1,
        clock: ClockKind::Virtual,
        nodes: vec!["n0".to_owned(), "n1".to_owned()],
        knobs: squall_world::knobs::Knobs::default(),
        network: NetworkPlan { latency_us: 500, dist: Shape::Constant },
        disk: DiskPlan { sync_us: [4_000, 4_000], read_us: [0, 0] },
        phases: PhasesPlan { main_ms: 0, recovery_ms: 0 },
        ops: OpsPlan::default(),
        events: Vec::new(),
        edits: Vec::new(),
        law_breaker: None,
        expect: None,
    });
    let members = [("n0", Role::Node), ("n1", Role::Node)];
    let mut world = World::new(plan, &members, Bounds::WORKBENCH).expect("the plan is valid");
    let (roster, ids) = (Arc::new(world.roster()), Arc::from([SERVER, ActorId(1)]));
    let latencies = Latencies::default();
    for me in [SERVER, ActorId(1)] {
        let latencies = Arc::clone(&latencies);
        let factory =
            Arc::new(move || BenchNode { requests_sent: 0, latencies: Arc::clone(&latencies) });
        let (roster, ids) = (Arc::clone(&roster), Arc::clone(&ids));
        world.assign_host(me, Box::new(InProcess::new(me, roster, ids, factory, Rules::default())));
    }
    world.boot();
    world.run_until(SECONDS * 1_000_000_000);
    let mut latencies = latencies.lock().expect("the lock is not poisoned");
    let mut p99 = |request| {
        let all: &mut Vec<u64> = latencies.entry(request).or_default();
        all.sort_unstable();
        (all.len(), all.get(all.len() * 99 / 100).map_or(f64::NAN, |&ns| ns as f64 / 1e6))
    };
    let ((reads, reply), (_, after), (writes, _)) =
        (p99(BenchMessage::Read), p99(BenchMessage::ReadDurable), p99(BenchMessage::Write));
    println!(
        "{{\"reply_p99_ms\":{reply:.3},\"reply_after_p99_ms\":{after:.3},\"reads\":{reads},\
         \"writes\":{writes}}}"
    );
}
