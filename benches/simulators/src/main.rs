//! Runs the same loads on squall's World, turmoil and madsim. See the README for details.
#![allow(clippy::print_stdout, reason = "the benchmark prints its results")]

mod on_madsim;
mod on_squall;
mod on_turmoil;

use std::process::ExitCode;
use std::time::Duration;

use cpu_time::ProcessTime;

/// The one-way latency between nodes.
const LATENCY: Duration = Duration::from_millis(1);
/// The interval between a node's heartbeats.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// The number of nodes that send heartbeats.
const CLUSTER_SIZE: u8 = 5;
/// The total number of requests and responses per measurement.
const MESSAGES: u64 = 512_000;
/// The number of measurements of each load on each simulator.
const ROUNDS: usize = 7;

/// A function that warms up a simulation and then measures its rate.
type Measure = fn() -> f64;

struct Load {
    name: &'static str,
    /// The benchmark for each simulator, with squall first.
    simulators: [(&'static str, Measure); 3],
}

const LOADS: [Load; 3] = [
    Load {
        name: "ping-1",
        simulators: [
            ("squall", || on_squall::ping(1)),
            ("turmoil", || on_turmoil::ping(1)),
            ("madsim", || on_madsim::ping(1)),
        ],
    },
    // A turmoil socket buffers at most 64 datagrams.
    Load {
        name: "ping-64",
        simulators: [
            ("squall", || on_squall::ping(64)),
            ("turmoil", || on_turmoil::ping(64)),
            ("madsim", || on_madsim::ping(64)),
        ],
    },
    Load {
        name: "idle",
        simulators: [
            ("squall", on_squall::idle),
            ("turmoil", on_turmoil::idle),
            ("madsim", on_madsim::idle),
        ],
    },
];

impl Load {
    /// Formats the round with the median ratio as a member of a JSON object. The ratio is squall's
    /// rate divided by that of the fastest other simulator.
    fn compare(&self) -> String {
        let round = |_| {
            let rates = self.simulators.map(|(_, measure)| measure());
            (rates[0] / rates[1].max(rates[2]), rates)
        };
        let mut rounds: Vec<_> = (0..ROUNDS).map(round).collect();
        rounds.sort_by(|a, b| a.0.total_cmp(&b.0));
        let (ratio, rates) = rounds[ROUNDS / 2];
        let rates = self.simulators.iter().zip(rates);
        let rates: String =
            rates.map(|((name, _), rate)| format!("\"{name}\":{rate:.0},")).collect();
        format!("\"{}\":{{{rates}\"ratio\":{ratio:.2}}}", self.name)
    }
}

/// Runs `work` and returns `count` divided by its CPU time in seconds.
fn rate(count: u64, work: impl FnOnce()) -> f64 {
    let start = ProcessTime::now();
    work();
    count as f64 / start.elapsed().as_secs_f64()
}

/// The size of a message in bytes.
const MESSAGE_BYTES: usize = 32;

/// Encodes a number as a message.
fn encode(number: u64) -> [u8; MESSAGE_BYTES] {
    let mut bytes = [7; MESSAGE_BYTES];
    bytes[..8].copy_from_slice(&number.to_le_bytes());
    bytes
}

/// Decodes the number in a message.
fn decode(bytes: &[u8]) -> Option<u64> {
    bytes.first_chunk().map(|head| u64::from_le_bytes(*head))
}

/// Panics unless each node has received a heartbeat every second, give or take one.
fn check_heartbeats(received: u64, seconds: u64) {
    let expected = u64::from(CLUSTER_SIZE) * seconds;
    assert!(
        received.abs_diff(expected) <= u64::from(CLUSTER_SIZE),
        "received {received} heartbeats, expected {expected}"
    );
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [] => println!("{{{}}}", LOADS.map(|load| load.compare()).join(",")),
        [load, simulator] => {
            let load = LOADS.iter().find(|known| known.name == load);
            let mut simulators = load.iter().flat_map(|load| load.simulators);
            let Some((_, measure)) = simulators.find(|(name, _)| name == simulator) else {
                return usage();
            };
            println!("{:.0}", measure());
        }
        _ => return usage(),
    }
    ExitCode::SUCCESS
}

fn usage() -> ExitCode {
    println!("usage: simulators [ping-1|ping-64|idle squall|turmoil|madsim]");
    ExitCode::from(64)
}
