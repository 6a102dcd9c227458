//! Runs the published Gossip Glomers challenges (<https://fly.io/dist-sys>) against the built-in
//! nodes, both in virtual time and as processes in real time.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::measure::{Program, ProgramOutput, ScratchDir, build_release_binary, number_at};
use crate::{Error, print_progress, root};

/// A challenge's published command, without `--bin`, and its target.
struct Challenge {
    number: &'static str,
    flags: &'static str,
    target: &'static str,
    /// The target, expressed as `--assert` arguments.
    asserts: &'static [&'static str],
}

const fn challenge(number: &'static str, flags: &'static str) -> Challenge {
    Challenge { number, flags, target: "valid", asserts: &[] }
}

const BROADCAST_FLAGS: &str =
    "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100";
const REGISTER_FLAGS: &str = "-w txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 \
    --rate 1000 --consistency-models";

/// All challenges, in their published order.
const CHALLENGES: &[Challenge] = &[
    challenge("1", "-w echo --node-count 1 --time-limit 10"),
    challenge(
        "2",
        "-w unique-ids --time-limit 30 --rate 1000 --node-count 3 --availability total \
         --nemesis partition",
    ),
    challenge("3a", "-w broadcast --node-count 1 --time-limit 20 --rate 10"),
    challenge("3b", "-w broadcast --node-count 5 --time-limit 20 --rate 10"),
    challenge("3c", "-w broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition"),
    Challenge {
        number: "3d",
        flags: BROADCAST_FLAGS,
        target: "< 30 messages per operation, median < 400 ms, maximum < 600 ms",
        asserts: &["msgs-per-op<30", "stable-p50<400ms", "stable-max<600ms"],
    },
    Challenge {
        number: "3e",
        flags: BROADCAST_FLAGS,
        target: "< 20 messages per operation, median < 1 s, maximum < 2 s",
        asserts: &["msgs-per-op<20", "stable-p50<1s", "stable-max<2s"],
    },
    challenge("4", "-w g-counter --node-count 3 --rate 100 --time-limit 20 --nemesis partition"),
    challenge("5a", "-w kafka --node-count 1 --concurrency 2n --time-limit 20 --rate 1000"),
    challenge("5b", "-w kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000"),
    challenge(
        "6a",
        "-w txn-rw-register --node-count 1 --time-limit 20 --rate 1000 --concurrency 2n \
         --consistency-models read-uncommitted --availability total",
    ),
    Challenge { number: "6b", flags: "read-uncommitted", target: "valid", asserts: &[] },
    Challenge {
        number: "6b",
        flags: "read-uncommitted --availability total --nemesis partition",
        target: "valid",
        asserts: &[],
    },
    Challenge {
        number: "6c",
        flags: "read-committed --availability total --nemesis partition",
        target: "valid",
        asserts: &[],
    },
];

const BEGIN_MARKER: &str = "<!-- cargo xtask challenges writes from here -->\n";
const END_MARKER: &str = "<!-- to here -->\n";

impl Challenge {
    fn command_line(&self) -> String {
        let is_short = !self.flags.starts_with("-w");
        if is_short { format!("{REGISTER_FLAGS} {}", self.flags) } else { self.flags.to_owned() }
    }

    /// Runs the challenge once. In real time, this takes the time limit plus ten seconds of
    /// recovery.
    fn run(&self, squall: &Path, is_real: bool) -> Result<(ProgramOutput, Value), Error> {
        let (line, scratch) = (self.command_line(), ScratchDir::new("challenge")?);
        // Total availability requires a node that responds without contacting any other.
        let node = match line.split_whitespace().nth(1).unwrap_or_default() {
            "txn-rw-register" => "local-txn",
            workload => workload,
        };
        let program = Program::new(squall).args(["test", "--json", "--seed", "1", "--store"]);
        let mut program = program.args([scratch.path()]).args(line.split_whitespace());
        for assert in self.asserts {
            program = program.args(["--assert", assert]);
        }
        if is_real {
            program = program
                .args(["--clock", "wall", "--bin"])
                .args([squall])
                .args(["--", "node", node]);
        } else {
            program = program.args(["--impl", node]);
        }
        let ran = program.run()?;
        let verdict = ran.json_lines()?.pop().unwrap_or_default();
        Ok((ran, verdict))
    }
}

/// Formats a result as a table cell.
fn format_cell((ran, verdict): &(ProgramOutput, Value)) -> String {
    let name = verdict["verdict"].as_str().unwrap_or("no verdict");
    let figure = |pointer: &str| number_at(verdict, &format!("/results{pointer}")).ok();
    let mut parts = vec![name.to_owned()];
    if let Some(messages) = figure("/net/servers/msgs-per-op") {
        parts.push(format!("{messages:.2} msgs/op"));
    }
    let latencies = ["0.5", "1"].map(|q| figure(&format!("/workload/stable-latencies/{q}")));
    if let [Some(median), Some(greatest)] = latencies {
        parts.push(format!("{median:.0} / {greatest:.0} ms"));
    }
    parts.push(format!("{:.1} s", ran.wall.as_secs_f64()));
    parts.join(", ")
}

/// Runs all challenges, prints the table and returns whether they all held. If `out` is given, the
/// table also replaces the text between the two markers in that file.
///
/// # Errors
/// Fails if squall cannot be built or started, or if the file lacks the markers.
pub fn run(is_real: bool, out: Option<&Path>) -> Result<bool, Error> {
    let squall = build_release_binary()?;
    let columns = if is_real { " as processes, real time |" } else { "" };
    let rule = if is_real { "---|" } else { "" };
    let mut table = format!(
        "| | `squall test …` | target | virtual time |{columns}\n|---|---|---|---|{rule}\n"
    );
    let mut all_held = true;
    for challenge in CHALLENGES {
        let (number, line, target) = (challenge.number, challenge.command_line(), challenge.target);
        let mut row = format!("| {number} | `{line}` | {target} |");
        for is_real in [false, true].into_iter().take(1 + usize::from(is_real)) {
            let ended = challenge.run(&squall, is_real)?;
            all_held &= ended.0.code == Some(0);
            row.push_str(&format!(" {} |", format_cell(&ended)));
        }
        print_progress(&row);
        table.push_str(&format!("{row}\n"));
    }
    if let Some(out) = out {
        let path = root().join(out);
        let failed = |error| Error::Io(path.display().to_string(), error);
        let text = fs::read_to_string(&path).map_err(failed)?;
        let parts = text.split_once(BEGIN_MARKER).and_then(|(before, rest)| {
            rest.split_once(END_MARKER)
                .map(|(_, after)| format!("{before}{BEGIN_MARKER}\n{table}\n{END_MARKER}{after}"))
        });
        let no_marks =
            || Error::Usage(format!("{} lacks the markers that delimit the table", path.display()));
        fs::write(&path, parts.ok_or_else(no_marks)?).map_err(failed)?;
    }
    Ok(all_held)
}
