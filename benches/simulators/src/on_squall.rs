//! The loads on squall's World.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use squall_history::trace::Role;
use squall_node::{ActorId, Ctx, Duration, Form, Input, Never, Node, Rules, Wire, WireError};
use squall_world::{
    Bounds, ClockKind, DiskPlan, GENERATOR, InProcess, NetworkPlan, OpsPlan, PhasesPlan, Plan,
    Shape, World,
};

use super::{CLUSTER_SIZE, HEARTBEAT_INTERVAL, LATENCY, MESSAGES, decode, encode, rate};

/// The simulated seconds per measurement of `idle`.
const SECONDS: u64 = 200_000;

struct Number(u64);

impl Wire for Number {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed("number")
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&encode(self.0));
    }

    fn decode(_name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        decode(body).map(Self).ok_or_else(|| WireError::Malformed("expected a number".to_owned()))
    }
}

/// A node that responds to each number with its successor. The first node starts the exchange.
struct Pinger {
    window: u64,
}

impl Node for Pinger {
    type Message = Number;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start if ctx.me() == ActorId(0) => {
                for number in 0..self.window {
                    ctx.send(ActorId(1), &Number(number));
                }
            }
            Input::Message { from, body: Number(number) } => {
                ctx.send(from.actor, &Number(number + 1));
            }
            _ => {}
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Heartbeat;

/// Sends a heartbeat to the next node every second.
struct HeartbeatNode {
    sent: u64,
    received: Arc<AtomicU64>,
}

impl Node for HeartbeatNode {
    type Message = Number;
    type Timer = Heartbeat;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start | Input::Timer(Heartbeat) => {
                let next = (ctx.me().0 + 1) % u32::from(CLUSTER_SIZE);
                ctx.send(ActorId(next), &Number(self.sent));
                self.sent += 1;
                ctx.arm(Duration::from_secs(HEARTBEAT_INTERVAL.as_secs()), Heartbeat);
            }
            Input::Message { .. } => {
                self.received.fetch_add(1, Ordering::Relaxed);
            }
            _ => {}
        }
    }
}

fn plan(nodes: u32) -> Arc<Plan> {
    let latency_us = u64::try_from(LATENCY.as_micros()).expect("the latency fits in a u64");
    Arc::new(Plan {
        format: "squall-plan".to_owned(),
        v: 1,
        generator: GENERATOR,
        build: None,
        workload: "ping".to_owned(),
        seed: 1,
        clock: ClockKind::Virtual,
        nodes: (0..nodes).map(|number| format!("n{number}")).collect(),
        knobs: squall_world::knobs::Knobs::default(),
        network: NetworkPlan { latency_us, dist: Shape::Constant },
        disk: DiskPlan { sync_us: [200, 1_000], read_us: [0, 0] },
        phases: PhasesPlan { main_ms: 0, recovery_ms: 0 },
        ops: OpsPlan::default(),
        events: Vec::new(),
        edits: Vec::new(),
        law_breaker: None,
        expect: None,
    })
}

/// Builds a World and starts its nodes.
fn world<N: Node + Send + 'static>(
    nodes: u32,
    new: impl Fn() -> N + Send + Sync + 'static,
) -> World {
    let plan = plan(nodes);
    let members: Vec<_> = plan.nodes.iter().map(|name| (name.as_str(), Role::Node)).collect();
    let mut world =
        World::new(Arc::clone(&plan), &members, Bounds::WORKBENCH).expect("the plan is valid");
    let roster = Arc::new(world.roster());
    let ids: Arc<[ActorId]> = (0..nodes).map(ActorId).collect();
    let new = Arc::new(new);
    for &me in &*ids {
        let (roster, ids) = (Arc::clone(&roster), Arc::clone(&ids));
        let host = InProcess::new(me, roster, ids, new.clone(), Rules::default());
        world.assign_host(me, Box::new(host));
    }
    world.boot();
    world
}

/// Returns the messages per second.
pub(crate) fn ping(window: u64) -> f64 {
    let mut world = world(2, move || Pinger { window });
    // Every event is a message delivery.
    let mut run = |messages| {
        let before = world.events();
        while world.events() - before < messages {
            world.handle_next_event();
        }
    };
    run(MESSAGES / 8);
    rate(MESSAGES, || run(MESSAGES))
}

/// Returns the simulated seconds per CPU second.
pub(crate) fn idle() -> f64 {
    let received = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&received);
    let mut world = world(u32::from(CLUSTER_SIZE), move || HeartbeatNode {
        sent: 0,
        received: Arc::clone(&counter),
    });
    let mut run_until = |seconds| world.run_until(seconds * 1_000_000_000);
    run_until(SECONDS / 8);
    let rate = rate(SECONDS, || run_until(SECONDS / 8 + SECONDS));
    super::check_heartbeats(received.load(Ordering::Relaxed), SECONDS / 8 + SECONDS);
    rate
}
