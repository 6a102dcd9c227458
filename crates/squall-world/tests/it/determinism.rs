//! Determinism: identical plans produce identical traces, observing a run does not change it, and a
//! fork continues like its original.

use std::sync::Arc;

use serde_json::json;
use squall_node::task::{Async, AsyncNode, Cx};
use squall_node::{ActorId, Sender};
use squall_world::{Chain, End, Factory, Host, InProcess};

use crate::fixture::{Scenario, TestMessage, kill_fault, scripted_request};

/// Returns a cluster with a varied script and several faults.
fn busy_scenario(seed: u64) -> Scenario {
    let lines = (0..60).map(|i| {
        let word = ["put", "pass", "ball", "vote", "ring", "get", "serve"][i % 7];
        scripted_request(i as u64 * 7, i % 3, word, 1 + i as u64 % 9)
    });
    let mut partition = crate::fixture::partition_fault(100, 200, json!([["n0"], ["n1", "n2"]]));
    partition["id"] = json!(2);
    Scenario {
        seed,
        latency_us: 20_000,
        dist: "exponential",
        sync_us: [200, 3_000],
        events: vec![kill_fault(50, 100, &["n1"], true), partition],
        requests: lines.collect(),
        ..Scenario::default()
    }
}

#[test]
fn identical_plans_produce_identical_traces() {
    for seed in 0..20 {
        let (first, second) = (busy_scenario(seed).run(), busy_scenario(seed).run());
        assert_eq!(first.trace, second.trace);
        assert_eq!(first.report.hash, second.report.hash);
        assert!(first.trace.lines().count() > 300, "something happens");
    }
    assert_ne!(busy_scenario(1).run().report.hash, busy_scenario(2).run().report.hash);
}

#[test]
fn observing_changes_nothing() {
    for seed in 0..20 {
        let (seen, unseen) = (busy_scenario(seed).run().report, busy_scenario(seed).world().run());
        assert_eq!((seen.hash, seen.events), (unseen.hash, unseen.events));
        assert_eq!((seen.end_ns, seen.net), (unseen.end_ns, unseen.net));
        assert_eq!(seen.history.len(), unseen.history.len());
    }
}

#[test]
fn fork_continues_like_its_original() {
    for seed in 0..10 {
        let mut world = busy_scenario(seed).world();
        world.boot();
        // Fork in the middle of a partition, an incarnation or a sync.
        world.run_until(60_000_000 + seed * 20_000_000);
        let copy = world.fork().expect("all hosts can be cloned");
        assert_eq!((copy.hash(), copy.now_ns()), (world.hash(), world.now_ns()));
        let [first, second] = [world, copy].map(|mut world| {
            while world.end().is_none() {
                world.handle_next_event();
            }
            (world.hash(), world.events(), world.now_ns(), world.end().cloned())
        });
        assert_eq!(first, second);
        assert_eq!(
            first.0,
            busy_scenario(seed).world().run().hash,
            "and like a run that was not copied"
        );
    }
}

/// An async node.
struct AsyncTestNode;

impl AsyncNode for AsyncTestNode {
    type Message = TestMessage;

    async fn handle(cx: Cx<Self>, from: Sender, body: TestMessage) {
        cx.reply(from, TestMessage("put_ok".into(), body.1));
    }
}

#[test]
fn world_with_an_async_node_cannot_be_forked() {
    let stage =
        Scenario { requests: vec![scripted_request(1, 0, "put", 5)], ..Scenario::default() };
    let with = |host: fn(InProcess<Async<AsyncTestNode>>) -> Box<dyn Host>| {
        stage.world_with(|me, names, members| {
            let factory: Factory<Async<AsyncTestNode>> = Arc::new(|| Async::new(AsyncTestNode));
            let (names, members) = (Arc::clone(names), Arc::clone(members));
            let node = InProcess::new(me, names, members, factory, stage.rules);
            (me == ActorId(0)).then(|| host(node))
        })
    };
    let world = with(|node| Box::new(node));
    assert!(world.fork().is_none());
    let ran = stage.run_world(world);
    assert_eq!(ran.responses()[&0], (1_000, json!(5)), "it runs all the same");
}

#[test]
fn hash_chain_finds_the_first_divergence() {
    let stage = Scenario {
        requests: (0..10).map(|i| scripted_request(i * 10, 0, "put", i)).collect(),
        ..Scenario::default()
    };
    let keep = || {
        let mut world = stage.world();
        world.chain(Chain::Keep(Vec::new()));
        match world.run().chain {
            Chain::Keep(hashes) => hashes,
            other => panic!("{other:?}"),
        }
    };
    let hashes = keep();
    assert_eq!(hashes, keep());

    // An identical run matches the recorded hashes.
    let compare = |mut world: squall_world::World| {
        world.chain(Chain::Compare { hashes: hashes.clone().into(), compared: 0 });
        world.run().end
    };
    assert_eq!(compare(stage.world()), End::Done);

    // Simulate a host that leaks state between runs: it already knows the number 4, and does not
    // write it. Each earlier put takes four events: the client's timer, the message, the sync and
    // the response. The fifth starts the same way, but has no sync.
    let other = stage.world_with(|me, names, members| {
        let factory: Factory<NonPersistingNode> = Arc::new(|| NonPersistingNode);
        let (names, members) = (Arc::clone(names), Arc::clone(members));
        let node = InProcess::new(me, names, members, factory, stage.rules);
        (me == ActorId(0)).then(|| Box::new(node) as Box<dyn Host>)
    });
    assert_eq!(compare(other), End::Diverged { event: 4 * 4 + 1 });
}

/// A keeper that fails to persist the number 4.
#[derive(Clone, Default)]
struct NonPersistingNode;

impl squall_node::Node for NonPersistingNode {
    type Message = TestMessage;
    type Timer = u64;
    type Pending = squall_node::Never;

    fn handle(&mut self, ctx: &mut squall_node::Ctx<'_, Self>, input: squall_node::Input<Self>) {
        let squall_node::Input::Message { from, body } = input else { return };
        if body.1 != 4 {
            let kept = ctx.disk().append("kept", 0, 0, &body.1.to_le_bytes());
            assert!(kept.is_ok(), "the disk has no end");
        }
        ctx.reply(from, &TestMessage("put_ok".into(), body.1));
    }
}
