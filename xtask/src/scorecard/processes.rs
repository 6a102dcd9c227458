//! Measures the overhead of running nodes as child processes, and checks their verdicts.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use super::trial::{TestResult, count_held, count_to_f64, run_test_cached};
use super::{Effort, Figure};
use crate::measure::{self, Median, Program, build_benchmark, describe_load_average, number_at};
use crate::{Error, root};

/// Runs the `processes` benchmark with these arguments and returns its result.
fn run_benchmark(words: &[&str]) -> Result<Value, Error> {
    let ran = Program::new(build_benchmark("processes")?).args(words).run_checked()?;
    let last = ran.stdout.lines().last().unwrap_or_default();
    serde_json::from_str(last).map_err(|error| Error::Answer(format!("{error}: {last:?}")))
}

fn format_note(args: &str, made_of: &str) -> String {
    let command = "`cargo run --release -p squall-benchmarks --bin processes --";
    format!("{command} {args}`: {made_of}; {}", describe_load_average())
}

/// Returns the messages per second routed between two processes, with tracing enabled.
pub(super) fn routing_throughput(_effort: Effort) -> Result<Figure, Error> {
    let value = number_at(&run_benchmark(&["routed"])?, "/routed")?;
    Ok(Figure { value, note: format_note("routed", "2 nodes, 3 s, trace written") })
}

/// Returns the engine's overhead for a one-second run, in milliseconds.
pub(super) fn engine_overhead(_effort: Effort) -> Result<Figure, Error> {
    let all = (0..3).map(|_| number_at(&run_benchmark(&["echo"])?, "/overhead_ms"));
    let Median { value, all } = Median::from_samples(all.collect::<Result<_, Error>>()?)?;
    Ok(Figure { value, note: format_note("echo", &format!("5 nodes, {all:?} ms")) })
}

/// Returns the total overhead of a one-second `squall test`, in milliseconds.
pub(super) fn test_overhead(_effort: Effort) -> Result<Figure, Error> {
    let trials = (1..=3).map(|seed| {
        let load = "--node-count 5 --time-limit 1 --seed";
        run_test_cached(&format!("-w echo --clock wall --bin squall {load} {seed} -- node echo"))
    });
    let trials = trials.collect::<Result<Vec<_>, Error>>()?;
    let all = trials.iter().map(|trial| ((trial.seconds() - 1.0) * 1_000.0).round());
    let Median { value, all } = Median::from_samples(all.collect())?;
    Ok(trials[0].figure(value, &format!("seeds 1 to 3, {all:?} ms; {}", describe_load_average())))
}

/// Returns how much later deliveries are than a plain sleep, at p99 and in milliseconds.
pub(super) fn delivery_lateness(_effort: Effort) -> Result<Figure, Error> {
    let output = run_benchmark(&["late", "25"])?;
    let (late, slept) = (number_at(&output, "/late_p99_ms")?, number_at(&output, "/sleep_p99_ms")?);
    let count = number_at(&output, "/deliveries")?;
    let made_of =
        format!("p99 lateness: {late} ms for {count} deliveries, {slept} ms for 200 sleeps");
    Ok(Figure { value: (late - slept).max(0.0), note: format_note("late 25", &made_of) })
}

/// Returns the arguments that run Gossip Glomers challenges 3b and 3c with the given nodes.
fn challenge_3_args(nodes: &str, node_args: &str, effort: Effort) -> [String; 2] {
    let load = "--node-count 5 --rate 10";
    ["", " --nemesis partition"].map(|faults| {
        let limit = time_limit_flags(20, effort);
        format!("-w broadcast --clock wall {nodes} {load} {limit}{faults} --seed 1{node_args}")
    })
}

/// Returns the time limit flags, with a shorter limit for quick runs.
fn time_limit_flags(seconds: u32, effort: Effort) -> String {
    match effort {
        Effort::Quick => String::from("--time-limit 3 --nemesis-interval 1 --recovery 2"),
        Effort::Full => format!("--time-limit {seconds}"),
    }
}

/// Counts how many of challenges 3b and 3c the Python node passes.
pub(super) fn python_challenges_passed(effort: Effort) -> Result<Figure, Error> {
    count_held(&challenge_3_args("--bin nodes/python/broadcast.py", "", effort))
}

/// Counts how many of challenges 3b and 3c the built-in node passes as a process.
pub(super) fn built_in_challenges_passed(effort: Effort) -> Result<Figure, Error> {
    count_held(&challenge_3_args("--bin squall", " -- node broadcast", effort))
}

/// Counts how many of challenges 3b and 3c pass with Python and built-in nodes in one cluster.
pub(super) fn mixed_challenges_passed(effort: Effort) -> Result<Figure, Error> {
    let nodes =
        "--bin squall --bin n1=nodes/python/broadcast.py --bin n3=nodes/python/broadcast.py";
    count_held(&challenge_3_args(nodes, " -- node broadcast", effort))
}

/// Counts the lines of the Python echo node.
pub(super) fn python_echo_lines(_effort: Effort) -> Result<Figure, Error> {
    count_lines("echo.py")
}

/// Counts the lines of the Python broadcast node.
pub(super) fn python_broadcast_lines(_effort: Effort) -> Result<Figure, Error> {
    count_lines("broadcast.py")
}

/// Counts all lines, including comments, so that the result matches `wc -l`.
fn count_lines(file: &str) -> Result<Figure, Error> {
    let path = format!("nodes/python/{file}");
    let text = fs::read_to_string(root().join(&path));
    let text = text.map_err(|error| Error::Io(path.clone(), error))?;
    let bare = text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('#'));
    let note = format!("`wc -l {path}`; {} excluding blank lines and comments", bare.count());
    Ok(Figure { value: count_to_f64(text.lines().count()), note })
}

/// Counts how many of challenges 1, 2, 3a, 3b and 3c the third-party nodes pass.
pub(super) fn third_party_challenges_passed(effort: Effort) -> Result<Figure, Error> {
    // Install into the target directory, so that later runs reuse the installation.
    let squall = measure::build_release_binary()?;
    let target = squall.ancestors().nth(2).map_or_else(|| root().join("target"), PathBuf::from);
    let script = Program::new(root().join(".ci/foreign-node.sh")).args([target.join("foreign")]);
    let installed = script.run_checked()?.stdout;
    let path = |workload: &str| {
        let lines = installed.lines().filter_map(|line| line.split_once(' '));
        let mut found = lines.filter(|(name, _)| *name == workload);
        let path = found.next().map(|(_, path)| path.to_owned());
        path.ok_or_else(|| {
            Error::Answer(format!("no third-party node is installed for {workload}"))
        })
    };
    let (echo, unique_ids, broadcast) = (path("echo")?, path("unique-ids")?, path("broadcast")?);
    let second = "--rate 1000 --node-count 3 --availability total --nemesis partition --seed 1";
    let [third_b, third_c] = challenge_3_args(&format!("--bin {broadcast}"), "", effort);
    let commands = [
        format!("-w echo --bin {echo} --node-count 1 {} --seed 1", time_limit_flags(10, effort)),
        format!("-w unique-ids --bin {unique_ids} {} {second}", time_limit_flags(30, effort)),
        format!(
            "-w broadcast --bin {broadcast} --node-count 1 {} --rate 10",
            time_limit_flags(20, effort)
        ),
        third_b,
        third_c,
    ];
    let mut figure = count_held(&commands)?;
    // Use a relative path in the note, so that its commands work on any machine.
    figure.note = figure.note.replace(&*target.to_string_lossy(), "target");
    figure.note = format!("`.ci/foreign-node.sh target/foreign`; {}", figure.note);
    Ok(figure)
}

const HOSTILE_MODES: [&str; 7] =
    ["huge-line", "bad-utf8", "children", "daemon", "deep-json", "big-int", "never-reads"];
/// The time limit of runs with a hostile node.
const HOSTILE_SECONDS: f64 = 1.0;

fn run_hostile_node(mode: &str) -> Result<Arc<TestResult>, Error> {
    let node = "-w echo --clock wall --bin tests/nodes/hostile.py --node-count 2";
    run_test_cached(&format!(
        "{node} --time-limit {HOSTILE_SECONDS} --recovery 1 --seed 1 -- --mode {mode}"
    ))
}

/// Returns squall's peak resident memory over all hostile nodes, in megabytes.
pub(super) fn hostile_memory(_effort: Effort) -> Result<Figure, Error> {
    worst_hostile_figure("MB", |trial| {
        let bytes = trial.resident_bytes_max;
        let bytes = bytes.ok_or_else(|| Error::Answer(String::from("/proc is not available")))?;
        Ok(bytes as f64 / 1e6)
    })
}

/// Returns the longest delay from the time limit to the verdict over all hostile nodes, in seconds.
pub(super) fn hostile_verdict_delay(_effort: Effort) -> Result<Figure, Error> {
    worst_hostile_figure("s", |trial| match trial.verdict_name() {
        "no verdict" => Ok(f64::INFINITY),
        _ => Ok(trial.seconds() - HOSTILE_SECONDS),
    })
}

fn worst_hostile_figure(
    unit: &str,
    of: fn(&TestResult) -> Result<f64, Error>,
) -> Result<Figure, Error> {
    let (mut value, mut notes) = (f64::NEG_INFINITY, Vec::new());
    for mode in HOSTILE_MODES {
        let trial = run_hostile_node(mode)?;
        let amount = of(&trial)?;
        value = value.max(amount);
        notes.push(format!("{mode} {amount:.1} {unit} {}", trial.verdict_name()));
    }
    let command = run_hostile_node("big-int")?.command.replace("big-int", "MODE");
    Ok(Figure { value, note: format!("`{command}`: {}", notes.join(", ")) })
}
