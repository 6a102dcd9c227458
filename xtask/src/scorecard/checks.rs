//! Measures checks of lessons, and hunts on nodes.

use super::benchmark::{Benchmark, run_script};
use super::topics::{Topic, row};
use super::{Effort, Figure, Target};
use crate::Error;

const SECONDS: Target = Target::informational("s");
const RATE: Target = Target::informational("runs/s");

pub(super) const TOPIC: Topic = Topic {
    name: "checks",
    title: "Checks of lessons",
    method: "A check earns three stars for the sample solution, and its figure is the CPU time of \
             all processes. The repeated failure is the first listed Python mistake of the second \
             star in ten lessons: after an edit, the next check is timed until it prints a \
             failure. The row has the upper median of the ten times. A hunt makes 100 runs of a \
             correct program in `benches/bugs` (`raft`, `paxos` and `replicated-log`), and its \
             rate is per CPU-second. The time includes its tiny runs, which are not counted. This \
             needs perf, Go and Node.js 26 or newer.",
    rows: &[
        row("check of lesson 7 in Python", SECONDS, |effort| measure(effort, "python-7")),
        row("check of lesson 14 in Python", SECONDS, |effort| measure(effort, "python-14")),
        row("check of lesson 22 in Python", SECONDS, |effort| measure(effort, "python-22")),
        row("check of lesson 7 in TypeScript", SECONDS, |effort| measure(effort, "typescript-7")),
        row("check of lesson 14 in TypeScript", SECONDS, |effort| measure(effort, "typescript-14")),
        row("check of lesson 22 in TypeScript", SECONDS, |effort| measure(effort, "typescript-22")),
        row("check of lesson 7 in Go", SECONDS, |effort| measure(effort, "go-7")),
        row("check of lesson 14 in Go", SECONDS, |effort| measure(effort, "go-14")),
        row("check of lesson 22 in Go", SECONDS, |effort| measure(effort, "go-22")),
        row("time until a repeated failure is shown", SECONDS, |effort| measure(effort, "retry")),
        row("runs of a hunt in Python", RATE, |effort| measure(effort, "python-hunt")),
        row("runs of a hunt in JavaScript", RATE, |effort| measure(effort, "javascript-hunt")),
        row("runs of a hunt in Go", RATE, |effort| measure(effort, "go-hunt")),
    ],
};

static RESULTS: Benchmark = Benchmark::new(|_| run_script("checks.py", "100"));

fn measure(effort: Effort, metric: &str) -> Result<Figure, Error> {
    RESULTS.figure(effort, &format!("/{metric}"))
}
