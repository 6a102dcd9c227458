//! Benchmarks the chat server against ngircd and nats-server. Usage: `crowd SQUALL [SECONDS
//! [PART]]`, where `SQUALL` is the path of the binary.
//!
//! Prints one JSON object. Readers count messages by a marker character that appears nowhere else,
//! because parsing each frame would mostly measure the parser. The parts are `rooms`,
//! `crowd`, `idle` and `resume`.
#![allow(clippy::disallowed_methods, reason = "a benchmark needs a clock")]
#![allow(clippy::print_stdout, reason = "the benchmark prints its results")]

mod readers;
mod resume;
mod servers;

use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};

use self::readers::{LoadPattern, Room};
use self::servers::{ServerKind, Servers};

/// The number of measurements per server. The servers take turns.
const ROUNDS: usize = 3;
/// The messages per second during latency measurements, low enough for the readers to keep up.
const STEADY_RATE: u32 = 20;
const LARGE_ROOM_RATE: u32 = 4;

fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all[all.len() / 2]
}

/// Measures each server's deliveries per second and p99 latency in milliseconds, in a room of
/// `members` clients.
async fn measure_room(
    squall: &str,
    data: &std::path::Path,
    members: usize,
    length: Duration,
) -> Value {
    let kinds = [ServerKind::Squall, ServerKind::Irc, ServerKind::Nats];
    let mut rooms = Vec::new();
    for kind in kinds {
        let servers = Servers::start(kind, squall, 1, &data.join(format!("{kind:?}{members}")));
        let room = Room::connect(kind, servers.addresses[0], members).await;
        rooms.push((servers, room));
    }
    let mut rates = vec![Vec::new(); kinds.len()];
    for _ in 0..ROUNDS {
        for (rates, (_, room)) in rates.iter_mut().zip(&mut rooms) {
            rates.push(room.measure_delivery_rate(LoadPattern::Window(200), length).await);
        }
    }
    let rates: Vec<f64> = rates.into_iter().map(median).collect();
    let mut delays = Vec::new();
    for (_, room) in &mut rooms {
        room.measure_delivery_rate(LoadPattern::Steady(STEADY_RATE), length).await;
        delays.push(room.delay_p99_ms());
    }
    json!({
        "ngircd": rates[0] / rates[1], "nats": rates[0] / rates[2],
        "deliveries": rates.iter().map(|rate| rate.round()).collect::<Vec<_>>(), "p99_ms": delays,
    })
}

/// Measures the p99 latency in a room of 10,000, in milliseconds. The servers run one at a time,
/// because their clients together would exceed the open file limit. ngircd is left out: it
/// announces every join to all members, so 10,000 joins take several minutes.
async fn measure_large_backlog(squall: &str, data: &std::path::Path, length: Duration) -> Value {
    let mut delays = Vec::new();
    for kind in [ServerKind::Squall, ServerKind::Nats] {
        let servers = Servers::start(kind, squall, 1, &data.join(format!("{kind:?}crowd")));
        let mut room = Room::connect(kind, servers.addresses[0], 10_000).await;
        room.measure_delivery_rate(LoadPattern::Steady(LARGE_ROOM_RATE), length).await;
        delays.push(room.delay_p99_ms());
    }
    json!({ "p99_ms": delays })
}

/// Measures the bytes of memory per connection in an idle room.
async fn measure_idle_speed(squall: &str, data: &std::path::Path, count: usize) -> Value {
    let servers = Servers::start(ServerKind::Squall, squall, 1, &data.join(format!("idle{count}")));
    let some = Room::connect(ServerKind::Squall, servers.addresses[0], 100).await;
    let before = servers.resident_bytes(0);
    let others = Room::connect(ServerKind::Squall, servers.addresses[0], count).await;
    readers::wait_for_servers().await;
    let bytes = (servers.resident_bytes(0) - before) / count as f64;
    drop((some, others));
    json!(bytes.round())
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let Some(squall) = args.first() else {
        return println!("usage: crowd SQUALL [SECONDS [PART]]");
    };
    let length = args.get(1).and_then(|text| text.parse().ok()).unwrap_or(3);
    let length = Duration::from_secs(length);
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let data: PathBuf = scratch.path().join("files");
    let is_selected = |part: &str| args.get(2).is_none_or(|arg| arg == part);
    let mut results = json!({});
    for (name, count) in [("hundred", 100), ("thousand", 1_000)] {
        if is_selected("rooms") {
            results[name] = measure_room(squall, &data, count, length).await;
        }
        if is_selected("idle") {
            results["idle"][name] = measure_idle_speed(squall, &data, 10 * count).await;
        }
        if is_selected("resume") {
            results["resume"][name] = resume::measure_resume(squall, &data, 10 * count).await;
        }
    }
    if is_selected("crowd") {
        results["crowd"] = measure_large_backlog(squall, &data, length).await;
    }
    println!("{results}");
}
