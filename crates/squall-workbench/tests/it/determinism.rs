//! Determinism: running a plan twice, running a node in two styles, and forking a World mid-run.

use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

use serde_json::Value;
use squall_node::{ActorId, Moment, Rules};
use squall_workbench::nodes::{NODES, Seat};
use squall_workbench::{Build, build, compare, double_run, header};
use squall_world::{Bounds, Host, HostInput, Life, Outputs, Progress};

use crate::bench::{plan_of, settings, trace, under};

#[test]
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
        let settings = under(&["partition", "kill"], settings(node.name));
        let mut divergences = 0;
        for seed in seeds.clone() {
            if let Err(divergence) = double_run(&plan_of(&settings, seed)).unwrap() {
                divergences += 1;
                println!("{} seed {seed}: {divergence}", node.name);
            }
        }
        assert_eq!(divergences, 0, "{}", node.name);
    }
}

/// A host wrapper that ignores one message if `deaf_at` is set, so that two runs diverge.
struct Fickle {
    inner: Box<dyn Host>,
    deaf_at: Option<u64>,
    heard: u64,
}

impl Host for Fickle {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        if matches!(input, HostInput::Message { .. }) {
            self.heard += 1;
            if Some(self.heard) == self.deaf_at {
                return Progress::Quiescent;
            }
        }
        self.inner.step(at, input, out)
    }

    fn life(&mut self, at: Moment, actor: ActorId, life: Life, out: &mut Outputs) -> Progress {
        self.inner.life(at, actor, life, out)
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

#[test]
fn divergence_is_reported_with_its_event() {
    let plan = plan_of(&settings("broadcast"), 5);
    let made = Cell::new(0);
    let make = || {
        let mut build = Build::new(&plan, Bounds::WORKBENCH)?;
        let node = NODES.iter().find(|node| node.name == "broadcast").unwrap();
        for at in 0..5 {
            let seat = Seat {
                me: ActorId(at),
                roster: Arc::new(build.world.roster()),
                members: (0..5).map(ActorId).collect(),
                rules: Rules::default(),
                args: Vec::new(),
            };
            // The first and third Worlds get a correct node; the second and fourth do not.
            let deaf_at = Some(20).filter(|_| at == 2 && made.get() % 2 == 1);
            let inner = (node.host)(seat).unwrap();
            build.world.settle(ActorId(at), Box::new(Fickle { inner, deaf_at, heard: 0 }));
        }
        made.set(made.get() + 1);
        Ok(build.world)
    };
    let divergence = compare(&make, &header(&plan)).unwrap().unwrap_err();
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
    compare(&plain, &header(&plan)).unwrap().unwrap();
}

/// Returns the full trace lines of all messages that nodes and clients send, receive or lose.
fn messages(node: &str, seed: u64) -> Vec<Value> {
    let mut settings = under(&["partition", "kill"], settings(node));
    settings.latency_ms = 20;
    settings.dist = squall_world::Shape::Exponential;
    let plan = plan_of(&settings, seed);
    let kept = |line: &Value| ["send", "recv", "lost"].contains(&line["k"].as_str().unwrap());
    let lines = trace(&plan);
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
    for seed in 0..50 {
        let (handler, futures) = (messages("abd", seed), messages("abd-async", seed));
        let differ = handler.iter().zip(&futures).find(|(a, b)| a != b);
        assert_eq!(differ, None, "seed {seed}");
        assert_eq!(handler.len(), futures.len(), "seed {seed}");
        count += handler.len();
    }
    println!("{count} lines of messages in both styles");
    assert!(count > 50_000, "only {count}");
}

/// Async nodes, which can be replayed but not forked.
const ASYNC: [&str; 7] = [
    "abd-async",
    "files",
    "kafka-naive",
    "rpc-counter",
    "seq-counter",
    "txn-list-append",
    "txn-rw-register",
];

#[test]
fn whole_workbench_can_be_forked() {
    for node in NODES.iter().filter(|node| !ASYNC.contains(&node.name)) {
        let settings = under(&["partition", "kill"], settings(node.name));
        let plan = plan_of(&settings, 3);
        let mut world = build(&plan).unwrap();
        world.boot();
        world.run_until(5_000_000_000);
        let copy = world.fork().expect("a node in handler style can be cloned");
        let [first, second] = [world, copy].map(|mut world| {
            while world.end().is_none() {
                world.turn();
            }
            (world.hash(), world.events())
        });
        assert_eq!(first, second, "{}", node.name);
    }
    let plan = plan_of(&settings("abd-async"), 3);
    assert!(build(&plan).unwrap().fork().is_none(), "futures cannot be cloned");
}
