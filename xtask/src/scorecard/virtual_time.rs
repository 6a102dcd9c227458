//! Measures external programs in virtual time: their total run time, and the cost of waiting for
//! each turn.

use std::path::Path;

use super::trial::run_test_cached;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::{Program, ScratchDir, build_release_binary, describe_load_average};

/// The load of Gossip Glomers challenge 3d. Its 20 simulated seconds pass as fast as the nodes can
/// run.
const CHALLENGE_3D: &str = "--node-count 25 --rate 100 --latency 100 --time-limit 20";
const PYTHON: &str = "--bin nodes/python/broadcast.py";

/// Times challenge 3d with the Python node, in seconds.
pub(super) fn python_run_time(_effort: Effort) -> Result<Figure, Error> {
    time_challenge_3d(PYTHON, "")
}

/// Times challenge 3d with the built-in node as a process, in seconds.
pub(super) fn rust_run_time(_effort: Effort) -> Result<Figure, Error> {
    time_challenge_3d("--bin squall", " -- node broadcast")
}

fn time_challenge_3d(nodes: &str, node_args: &str) -> Result<Figure, Error> {
    let trial =
        run_test_cached(&format!("-w broadcast {nodes} {CHALLENGE_3D} --seed 1{node_args}"))?;
    Ok(trial
        .figure(trial.seconds(), &format!("{}; {}", trial.verdict_name(), describe_load_average())))
}

/// The metrics of challenge 3d, with their JSON pointers into the results.
const METRICS: [(&str, &str); 4] = [
    ("operations", "/stats/count"),
    ("msgs-per-op", "/net/servers/msgs-per-op"),
    ("stable-p50", "/workload/stable-latencies/0.5"),
    ("stable-max", "/workload/stable-latencies/1"),
];
/// The number of seeds to average, because a run's median latency depends on when each node happens
/// to start its batches.
const SEEDS: u32 = 3;

/// Returns the largest percentage difference in any metric between virtual and real time.
pub(super) fn difference_from_real_time(_effort: Effort) -> Result<Figure, Error> {
    let command = format!("-w broadcast {PYTHON} {CHALLENGE_3D}");
    let mean = |clock: &str, pointer: &str| -> Result<f64, Error> {
        let of_seed =
            |seed| run_test_cached(&format!("{command} --seed {seed}{clock}"))?.result_at(pointer);
        Ok((1..=SEEDS).map(of_seed).sum::<Result<f64, Error>>()? / f64::from(SEEDS))
    };
    let (mut value, mut note) = (0.0_f64, format!("`squall test {command}`, {SEEDS} seeds: "));
    for (name, pointer) in METRICS {
        let (ours, wall) = (mean("", pointer)?, mean(" --clock wall", pointer)?);
        value = value.max(100.0 * (ours / wall - 1.0).abs());
        note += &format!("{name} {ours:.2} vs. {wall:.2}; ");
    }
    Ok(Figure { value, note: note + &describe_load_average() })
}

/// The number of sequential requests that the single client sends.
const REQUESTS: f64 = 20_000.0;
const ECHO: &str = "-w echo --node-count 1 --concurrency 1 --recovery 0 --seed 1";

/// Returns the echo requests per second in virtual time. The note gives the real-time rate for
/// comparison.
fn echo_rate(language: &str, build: &str, program: &str) -> Result<Figure, Error> {
    let (squall, scratch) = (build_release_binary()?, ScratchDir::new("turns")?);
    let dir = scratch.path().join("echo");
    Program::new(&squall).args(["new", language, "echo", "--dir"]).args([&dir]).run_checked()?;
    if !build.is_empty() {
        Program::new("sh").args(["-c", build]).current_dir(&dir).run_checked()?;
    }
    let turns =
        time_echo_test(&squall, &dir, program, "--clock virtual --rate 10000 --time-limit 2")?;
    let idle = time_echo_test(&squall, &dir, program, "--clock virtual --rate 1 --time-limit 2")?;
    let plain = Program::new(&squall).args(["test", "--json"]).current_dir(&dir);
    let plain = plain.args(ECHO.split(' ')).args(["--bin", program, "--clock", "wall"]);
    let plain = plain.args(["--rate", "100000", "--time-limit", "2"]).run_checked()?;
    let verdict = plain.json_lines()?.pop().unwrap_or_default();
    let answered = crate::measure::number_at(&verdict, "/results/stats/ok-count")? / 2.0;
    let value = REQUESTS / (turns - idle).max(0.001);
    let note = format!(
        "`squall new {language} echo`, 20,000 sequential requests; {answered:.0}/s in real time; \
         {}",
        describe_load_average()
    );
    Ok(Figure { value, note })
}

fn time_echo_test(squall: &Path, dir: &Path, program: &str, load: &str) -> Result<f64, Error> {
    let test = Program::new(squall).args(["test"]).args(ECHO.split(' ')).args(load.split(' '));
    Ok(test.args(["--bin", program]).current_dir(dir).run_checked()?.wall.as_secs_f64())
}

pub(super) fn python_echo_rate(_effort: Effort) -> Result<Figure, Error> {
    echo_rate("python", "", "./node.py")
}

pub(super) fn javascript_echo_rate(_effort: Effort) -> Result<Figure, Error> {
    echo_rate("javascript", "", "./node.js")
}

pub(super) fn go_echo_rate(_effort: Effort) -> Result<Figure, Error> {
    echo_rate("go", "go build -o node .", "./node")
}

pub(super) fn rust_echo_rate(_effort: Effort) -> Result<Figure, Error> {
    echo_rate("rust", "cargo build --release", "target/release/node")
}
