//! Benchmarks the store against Redis. Usage: `beside SQUALL speed`, `beside SQUALL fail-over` or
//! `beside SQUALL KEYS`, where `SQUALL` is the path of the binary. Requires Redis and its tools.
//!
//! Prints one JSON object. Like the store, Redis is configured to sync each write before it
//! responds.
#![allow(clippy::disallowed_methods, reason = "a benchmark needs a clock")]
#![allow(clippy::print_stdout, reason = "the benchmark prints its results")]

mod cluster;
mod fail_over;
mod large_dataset;
#[path = "../../servers.rs"]
mod servers;

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use self::cluster::{Cluster, find_key_leader};
use self::servers::{measure_write_rate, median, require_redis, start_redis};

const PAIRS: usize = 5;

/// Returns the requests per second that `redis-benchmark` measures over `keys` keys.
fn run_redis_benchmark(address: SocketAddr, test: &str, pipeline: usize, keys: usize) -> f64 {
    let (port, count) = (address.port(), 40_000 * pipeline.min(8));
    let flags =
        format!("-p {port} -t {test} -P {pipeline} -n {count} -r {keys} -c 50 -d 100 --csv");
    let output = Command::new("redis-benchmark").args(flags.split(' ')).output();
    let text =
        String::from_utf8_lossy(&output.expect("redis-benchmark is installed").stdout).into_owned();
    let figure = text.lines().last().and_then(|line| line.split('"').nth(3)?.parse().ok());
    figure.unwrap_or_else(|| panic!("redis-benchmark printed no result for {test}: {text}"))
}

/// Takes `count` paired measurements and returns the medians for the store, for Redis and for their
/// ratio.
fn measure_paired_medians(count: usize, mut pair: impl FnMut() -> [f64; 2]) -> Value {
    let pairs: Vec<_> = (0..count).map(|_| pair()).collect();
    let of = |part: fn(&[f64; 2]) -> f64| median(pairs.iter().map(part).collect());
    json!({ "ours": of(|it| it[0]), "redis": of(|it| it[1]), "ratio": of(|it| it[0] / it[1]) })
}

fn measure_throughput(squall: &Path, data: &Path) -> Value {
    let mut results = json!({});
    let (ours, theirs) = (Cluster::start_store(squall, &data.join("one"), 1), start_redis(data, 1));
    let both = [ours.servers[0].address, theirs[0].address];
    for (test, pipeline) in [("set", 16), ("get", 16), ("set", 1), ("get", 1)] {
        results[format!("{test}_{pipeline}")] = measure_paired_medians(PAIRS, || {
            both.map(|it| run_redis_benchmark(it, test, pipeline, 100_000))
        });
    }
    drop((ours, theirs));
    let (ours, theirs) =
        (Cluster::start_store(squall, &data.join("three"), 3), start_redis(data, 3));
    let leader =
        |tag: &str| find_key_leader(ours.servers[0].address, tag).expect("every key has a leader");
    let length = Duration::from_secs(2);
    results["three"] = measure_paired_medians(PAIRS, || {
        [
            measure_write_rate(leader, false, length),
            measure_write_rate(|_| theirs[0].address, true, length),
        ]
    });
    results
}

fn main() -> Result<(), String> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [squall, what] = &args[..] else {
        println!("usage: beside SQUALL speed|fail-over|KEYS");
        return Ok(());
    };
    require_redis()?;
    let squall = Path::new(squall);
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let data = scratch.path().join("files");
    let results = match what.as_str() {
        "speed" => measure_throughput(squall, &data),
        "fail-over" => fail_over::measure_failover(squall, &data),
        keys => large_dataset::measure_large_dataset(
            squall,
            &data,
            keys.parse().map_err(|why| format!("{keys}: {why}"))?,
        ),
    };
    println!("{results}");
    Ok(())
}
