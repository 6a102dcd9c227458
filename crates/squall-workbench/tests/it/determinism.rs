//! Determinism: running a plan twice, running a node in two styles, and forking a World mid-run.

use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

use serde_json::Value;
use squall_harness::quick_or_thorough;
use squall_node::{ActorId, Moment, Rules};
use squall_workbench::nodes::{NODES, NodeSetup};
use squall_workbench::{WorldBuilder, build, compare, double_run, trace_header};
use squall_world::{Bounds, Host, HostInput, LifecycleChange, Outputs, Progress};

use crate::fixture::{generate_plan, run_and_trace, settings, with_faults};

#[test]
#[ignore = "slow: several seconds"]
fn double_runs_do_not_differ() {
    assert_deterministic(0..1);
}

#[test]
#[ignore = "slow: 19 seeds for every built-in node"]
fn double_runs_do_not_differ_with_more_seeds() {
    assert_deterministic(1..20);
}

fn assert_deterministic(seeds: Range<u64>) {
    for node in NODES {
        let settings = with_faults(&["partition", "kill"], settings(node.name));
        let mut divergences = 0;
        for seed in seeds.clone() {
            if let Err(divergence) = double_run(&generate_plan(&settings, seed)).unwrap() {
                divergences += 1;
                println!("{} seed {seed}: {divergence}", node.name);
            }
        }
        assert_eq!(divergences, 0, "{}", node.name);
    }
}

/// A host wrapper that ignores one message if `drop_at` is set, so that two runs diverge.
struct DivergingHost {
    inner: Box<dyn Host>,
    drop_at: Option<u64>,
    received_count: u64,
}

impl Host for DivergingHost {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        if matches!(input, HostInput::Message { .. }) {
            self.received_count += 1;
            if Some(self.received_count) == self.drop_at {
                return Progress::Quiescent;
            }
        }
        self.inner.step(at, input, out)
    }

    fn life(
        &mut self,
        at: Moment,
        actor: ActorId,
        incarnation: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        self.inner.life(at, actor, incarnation, out)
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

#[test]
fn divergence_is_reported_with_its_event() {
    let plan = generate_plan(&settings("broadcast"), 5);
    let made = Cell::new(0);
    let make = || {
        let mut build = WorldBuilder::new(&plan, Bounds::WORKBENCH)?;
        let node = NODES.iter().find(|node| node.name == "broadcast").unwrap();
        for at in 0..5 {
            let seat = NodeSetup {
                me: ActorId(at),
                roster: Arc::new(build.world.roster()),
                members: (0..5).map(ActorId).collect(),
                rules: Rules::default(),
                args: Vec::new(),
            };
            // The first and third Worlds get a correct node; the second and fourth do not.
            let drop_at = (at == 2 && made.get() % 2 == 1).then_some(20);
            let inner = (node.host)(seat).unwrap();
            build.world.assign_host(
                ActorId(at),
                Box::new(DivergingHost { inner, drop_at, received_count: 0 }),
            );
        }
        made.set(made.get() + 1);
        Ok(build.world)
    };
    let divergence = compare(&make, &trace_header(&plan)).unwrap().unwrap_err();
    let text = divergence.to_string();
    println!("{text}");
    assert!(0 < divergence.event && divergence.event < divergence.events);
    let difference = divergence.difference.expect("the traces differ as well");
    assert!(difference.same.is_some());
    assert_ne!(difference.first, difference.second);
    for part in ["same until", "run 1", "run 2", "differs in", "state of n", "last step of"] {
        assert!(text.contains(part), "{part}");
    }
    // Two correct Worlds do not diverge.
    let plain = || {
        made.set(0);
        make()
    };
    compare(&plain, &trace_header(&plan)).unwrap().unwrap();
}

/// Returns the full trace lines of all messages that nodes and clients send, receive or lose.
fn message_lines(node: &str, seed: u64) -> Vec<Value> {
    let mut settings = with_faults(&["partition", "kill"], settings(node));
    settings.latency_ms = 20;
    settings.dist = squall_world::Shape::Exponential;
    let plan = generate_plan(&settings, seed);
    let kept = |line: &Value| ["send", "recv", "lost"].contains(&line["k"].as_str().unwrap());
    let lines = run_and_trace(&plan);
    let sends = lines.iter().map(|line| line["id"].clone()).collect::<Vec<_>>();
    let mut kept: Vec<Value> = lines.into_iter().filter(kept).collect();
    // Line numbers may differ if other events are traced in between, so refer to each received
    // message by its id instead.
    for line in &mut kept {
        let line = line.as_object_mut().unwrap();
        line.remove("e");
        line.remove("c");
        if let Some(of) = line.remove("of") {
            let id = sends[usize::try_from(of.as_u64().unwrap()).unwrap()].clone();
            line.insert("of".to_owned(), id);
        }
    }
    kept
}

#[test]
fn handler_and_async_styles_send_the_same_messages() {
    let mut count = 0;
    let seeds = quick_or_thorough(8, 50);
    for seed in 0..seeds {
        let (handler, futures) = (message_lines("abd", seed), message_lines("abd-async", seed));
        let differ = handler.iter().zip(&futures).find(|(a, b)| a != b);
        assert_eq!(differ, None, "seed {seed}");
        assert_eq!(handler.len(), futures.len(), "seed {seed}");
        count += handler.len();
    }
    println!("{count} lines of messages in both styles");
    assert!(count as u64 > 1_000 * seeds, "only {count}");
}

/// Async nodes, which can be replayed but not forked.
const ASYNC_NODES: [&str; 7] = [
    "abd-async",
    "files",
    "kafka-naive",
    "rpc-counter",
    "seq-counter",
    "txn-list-append",
    "txn-rw-register",
];

#[test]
#[ignore = "slow: several seconds"]
fn whole_workbench_can_be_forked() {
    for node in NODES.iter().filter(|node| !ASYNC_NODES.contains(&node.name)) {
        let settings = with_faults(&["partition", "kill"], settings(node.name));
        let plan = generate_plan(&settings, 3);
        let mut world = build(&plan).unwrap();
        world.boot();
        world.run_until(5_000_000_000);
        let copy = world.fork().expect("a node in handler style can be cloned");
        let [first, second] = [world, copy].map(|mut world| {
            while world.end().is_none() {
                world.handle_next_event();
            }
            (world.hash(), world.events())
        });
        assert_eq!(first, second, "{}", node.name);
    }
    let plan = generate_plan(&settings("abd-async"), 3);
    assert!(build(&plan).unwrap().fork().is_none(), "futures cannot be cloned");
}
