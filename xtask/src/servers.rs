//! Runs the examples of `squall new cluster` on real servers, and checks their verdicts.

use std::path::{Path, PathBuf};
use std::thread;

use crate::measure::{Program, ScratchDir, build_release_binary};
use crate::{Error, print_line};

/// Each example with a weak and a strong configuration, the end of their file names, and the
/// anomaly that the weak one shows.
const CONFIG_PAIRS: &[(&str, &str, &str)] = &[
    ("etcd", "toml", "not-linearizable"),
    ("redis", "toml", "lost"),
    ("redis-sentinel", "toml", "forgotten-write"),
    ("redis-cluster", "toml", "forgotten-write"),
    ("postgres", "toml", "lost-update"),
    ("postgres", "power.toml", "lost-commit"),
    ("postgres", "bank.toml", "wrong-total"),
    ("sqlite", "toml", "lost-commit"),
    ("nats", "toml", "lost"),
    ("beanstalkd", "toml", "lost-job"),
    ("http", "toml", "not-linearizable"),
];
/// The files of the example with squall's own systems.
const SQUALL_FILES: [&str; 4] = ["queue.toml", "chat.toml", "raft-kv.toml", "store.toml"];

/// A cluster file, and the anomaly that it must show, or `None` if it must hold.
type Case = (&'static str, String, Option<&'static str>);

/// Runs each file with `runs` seeds, two at a time, and returns whether all verdicts were as
/// expected. `is_third_party` leaves out squall's own systems, which the test suite covers.
///
/// # Errors
/// Fails if squall cannot be built or started.
pub fn run(runs: u64, binary: Option<PathBuf>, is_third_party: bool) -> Result<bool, Error> {
    let squall = binary.map_or_else(build_release_binary, Ok)?;
    let pair = |&(name, end, anomaly)| {
        [(name, format!("weak.{end}"), Some(anomaly)), (name, format!("strong.{end}"), None)]
    };
    let own = SQUALL_FILES
        .iter()
        .filter(|_| !is_third_party)
        .map(|file| ("squall", (*file).to_owned(), None));
    let cases: Vec<Case> = CONFIG_PAIRS.iter().flat_map(pair).chain(own).collect();
    let mut all_passed = true;
    for two in cases.chunks(2) {
        let results: Vec<_> = thread::scope(|scope| {
            let threads: Vec<_> =
                two.iter().map(|case| scope.spawn(|| check_case(&squall, case, runs))).collect();
            threads.into_iter().map(|thread| thread.join().unwrap_or(Ok(false))).collect()
        });
        for result in results {
            all_passed &= result?;
        }
    }
    Ok(all_passed)
}

fn check_case(squall: &Path, &(name, ref file, anomaly): &Case, runs: u64) -> Result<bool, Error> {
    let scratch = ScratchDir::new(&format!("{name}-{file}"))?;
    let command = || Program::new(squall).current_dir(scratch.path());
    command().args(["new", "cluster", name, "--dir", "."]).run_checked()?;
    let (mut right, mut longest) = (0, 0.0_f64);
    for seed in 1..=runs {
        let ran = command().args(["test", "--cluster", file, "--seed", &seed.to_string()]).run()?;
        longest = longest.max(ran.wall.as_secs_f64());
        let is_shown =
            |anomaly| ran.code == Some(1) && ran.stdout.contains(&format!("  {anomaly}: "));
        if anomaly.map_or(ran.code == Some(0), is_shown) {
            right += 1;
        } else {
            print_line(&format!("{}{}", ran.stdout, ran.stderr))?;
        }
    }
    let verdict =
        anomaly.map_or_else(|| "held".to_owned(), |anomaly| format!("broken ({anomaly})"));
    print_line(&format!(
        "{name:<15} {file:<18} {verdict} in {right} of {runs} runs, each within {longest:.0} s"
    ))?;
    Ok(right == runs)
}
