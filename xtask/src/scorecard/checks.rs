//! Measures checks of lessons and hunts on nodes, beside a release without shared launchers.

use super::benchmark::{Benchmark, run_script};
use super::topics::{Topic, row};
use super::{Effort, Figure, Target};
use crate::Error;

const BASELINE: &str = "c3b1260";

const PYTHON: Target = Target::at_most(0.35, "x");
const TYPESCRIPT: Target = Target::at_most(0.15, "x");
const GO: Target = Target::at_most(1.0, "x");
const RETRY: Target = Target::at_most(0.25, "x");
const HUNT: Target = Target::at_least(1.5, "x");

pub(super) const TOPIC: Topic = Topic {
    name: "checks",
    title: "Checks of lessons",
    method: "The peer is a release build of commit c3b1260, and each binary uses its own node \
             libraries. A check earns three stars for the sample solution, and its figure is the \
             CPU time of all processes. The repeated failure is the first listed Python mistake \
             of the second star in ten lessons: after an edit, the next check is timed until it \
             prints a failure. The row has the upper median of the ten ratios. A hunt makes 100 \
             runs of a correct program in `benches/bugs` (`raft`, `paxos` and `replicated-log`), \
             and its rate is per CPU-second. This needs perf, Go and Node.js 22.18 or newer.",
    rows: &[
        row("check of lesson 7 in Python", PYTHON, |it| compare(it, "python-7", "s")),
        row("check of lesson 14 in Python", PYTHON, |it| compare(it, "python-14", "s")),
        row("check of lesson 22 in Python", PYTHON, |it| compare(it, "python-22", "s")),
        row("check of lesson 7 in TypeScript", TYPESCRIPT, |it| compare(it, "typescript-7", "s")),
        row("check of lesson 14 in TypeScript", TYPESCRIPT, |it| compare(it, "typescript-14", "s")),
        row("check of lesson 22 in TypeScript", TYPESCRIPT, |it| compare(it, "typescript-22", "s")),
        row("check of lesson 7 in Go", GO, |it| compare(it, "go-7", "s")),
        row("check of lesson 14 in Go", GO, |it| compare(it, "go-14", "s")),
        row("check of lesson 22 in Go", GO, |it| compare(it, "go-22", "s")),
        row("time until a repeated failure is shown", RETRY, |it| compare(it, "retry", "s")),
        row("runs of a hunt in Python", HUNT, |it| compare(it, "python-hunt", "runs/s")),
        row("runs of a hunt in JavaScript", HUNT, |it| compare(it, "javascript-hunt", "runs/s")),
        row("runs of a hunt in Go", HUNT, |it| compare(it, "go-hunt", "runs/s")),
    ],
};

static RESULTS: Benchmark = Benchmark::new(|_| run_script("checks.py", BASELINE));

fn compare(effort: Effort, metric: &str, unit: &str) -> Result<Figure, Error> {
    let pointers: [&str; 2] = [&format!("/{metric}/squall"), &format!("/{metric}/peer")];
    RESULTS.ratio(effort, pointers, BASELINE, unit)
}
