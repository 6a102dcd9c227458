//! The rates at which `squall hunt` finds planted bugs.

use super::benchmark::{Benchmark, run_program, run_script};
use super::topics::{Topic, row};
use super::{Effort, Figure, Target};
use crate::Error;
use crate::measure::external_directory;

pub(super) const TOPIC: Topic = Topic {
    name: "hunt",
    title: "Finding bugs",
    method: "Each hunt uses one core. The six Raft bugs are patches to a correct Python node, \
             modeled on published bugs, such as a vote that is not persisted. Each is hunted for \
             60 s from seeds 1 to 3. They are kept outside the repository, in `$BUGHUNT_DIR`, and \
             were known when the hunt was designed. The 40 mistakes are a random sample of the \
             built-in nodes' `--without` switches, and each gets 30 s. The baseline is a sweep \
             with `--nemesis partition,kill`.",
    rows: &[
        row("subtle Raft bugs found", Target::informational("%"), raft_detection_rate),
        row("median time to find and shrink a Raft bug", Target::informational("s"), |effort| {
            RAFT_BUGS.figure(effort, "/median_seconds")
        }),
        row(
            "mistakes of the built-in nodes found",
            Target::informational("%"),
            mistake_detection_rate,
        ),
    ],
};

static RAFT_BUGS: Benchmark = Benchmark::new(|_| {
    let dir = external_directory("BUGHUNT_DIR", "the Raft node and its bugs")?;
    run_script("raft_bugs.py", &dir.to_string_lossy())
});
static MISTAKES: Benchmark = Benchmark::new(|_| run_program("hunts", &["40", "30"]));

fn raft_detection_rate(effort: Effort) -> Result<Figure, Error> {
    let (found, hunts) = (RAFT_BUGS.number(effort, "/found")?, RAFT_BUGS.number(effort, "/hunts")?);
    Ok(Figure { value: 100.0 * found / hunts, note: format!("{found} of {hunts} hunts") })
}

fn mistake_detection_rate(effort: Effort) -> Result<Figure, Error> {
    let number = |pointer| MISTAKES.number(effort, pointer);
    let (count, hunt, sweep) = (number("/mistakes")?, number("/hunt")?, number("/sweep")?);
    let note = format!("{hunt} of {count}; a sweep finds {sweep}");
    Ok(Figure { value: 100.0 * hunt / count, note })
}
