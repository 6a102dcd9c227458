//! The speed of test runs and of the simulator.

use super::benchmark::{Benchmark, absolute, last_json_line, ratio, standalone_program};
use super::topics::{Topic, row};
use super::{Effort, Figure, Target};
use crate::Error;
use crate::measure::{
    Program, ScratchDir, build_benchmark, build_release_binary, median_wall_time,
};

pub(super) const PROGRAMS: Topic = Topic {
    name: "turns",
    title: "Test runs",
    method: "The total time of `squall test -w broadcast --node-count 25 --rate 100 --latency 100 \
             --time-limit 20 --nemesis partition --seed 1`, as the median of 3 runs. That is the \
             load of [Gossip Glomers](maelstrom.md) challenge 3d, which takes over 20 s in \
             real time.",
    rows: &[
        row("25 built-in nodes", Target::less_than(2.0, "s"), |_| broadcast_time(&[]))
            .with_quick_budget(10),
        row("25 Python processes", Target::less_than(10.0, "s"), |_| {
            broadcast_time(&["--bin", "nodes/python/broadcast.py"])
        }),
        row("25 Rust processes", Target::less_than(3.0, "s"), |_| {
            let squall = build_release_binary()?;
            broadcast_time(&["--bin", &squall.to_string_lossy(), "--", "node", "broadcast"])
        })
        .with_quick_budget(10),
    ],
};

fn broadcast_time(nodes: &[&str]) -> Result<Figure, Error> {
    const TEST: &str = "test -w broadcast --node-count 25 --rate 100 --latency 100 --time-limit 20 \
                        --nemesis partition --seed 1 --store";
    let (squall, store) = (build_release_binary()?, ScratchDir::new("broadcast")?);
    let test = || Program::new(&squall).args(TEST.split(' ')).args([store.path()]).args(nodes);
    Ok(absolute(median_wall_time(3, test)?.value))
}

pub(super) const ENGINE: Topic = Topic {
    name: "engine",
    title: "Simulator throughput",
    method: "Five nodes keep a fixed number of binary messages in flight, and every event is \
             hashed. Results are medians of 5 runs.",
    rows: &[
        row("throughput without a trace", Target::informational("messages/s"), |effort| {
            THROUGHPUT.figure(effort, "/engine")
        })
        .with_quick_budget(30),
        row(
            "throughput with a full trace",
            Target::at_least(1_500_000.0, "messages/s"),
            |effort| THROUGHPUT.figure(effort, "/traced"),
        )
        .with_quick_budget(5),
    ],
};

static THROUGHPUT: Benchmark = Benchmark::new(|effort| {
    let quick = (effort == Effort::Quick).then_some("--quick");
    last_json_line(Program::new(build_benchmark("engine")?).args(quick))
});

const SPEEDUP: Target = Target::at_least(6.0, "x");

pub(super) const SIMULATORS: Topic = Topic {
    name: "simulators",
    title: "Other simulators",
    method: "[The same loads](../benches/simulators/README.md) run on squall, turmoil and madsim. \
             Each result compares squall with the faster of the other two, by CPU time, in the \
             median of 7 rounds.",
    rows: &[
        row("ping speed, 1 request in flight", SPEEDUP, |effort| {
            speedup(effort, "ping-1", "messages/s")
        }),
        row("ping speed, 64 requests in flight", SPEEDUP, |effort| {
            speedup(effort, "ping-64", "messages/s")
        }),
        row("speed of 5 nodes with heartbeats", SPEEDUP, |effort| {
            speedup(effort, "idle", "simulated s/s")
        }),
    ],
};

static RATES: Benchmark =
    Benchmark::new(|_| last_json_line(standalone_program("benches").args(["simulators"])));

fn speedup(effort: Effort, load: &str, unit: &str) -> Result<Figure, Error> {
    let rate = |simulator| RATES.number(effort, &format!("/{load}/{simulator}"));
    let peer = if rate("turmoil")? > rate("madsim")? { "turmoil" } else { "madsim" };
    Ok(ratio(rate("squall")?, rate(peer)?, peer, unit))
}
