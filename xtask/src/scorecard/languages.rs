//! Checks that runs are reproducible in every language. The test program is the `broadcast`
//! starter, patched to forward each value to the other nodes once, after a random delay and without
//! retries.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::trial::count_to_f64;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::{
    Program, ProgramOutput, ScratchDir, build_release_binary, describe_load_average,
};

/// A language's starter, and the patch that makes it forward values.
struct Language {
    name: &'static str,
    source: &'static str,
    /// Search-and-replace pairs to apply to the starter.
    replacements: &'static [[&'static str; 2]],
    build: &'static str,
    program: &'static str,
}

const SCRIPT: &[[&str; 2]] = &[[
    "  node.reply(msg, { type: \"broadcast_ok\" });",
    "  if (node.peers.includes(msg.src)) return;
  node.after(Math.random() / 10, () => node.peers.forEach((peer) => node.send(peer, msg.body)));
  node.reply(msg, { type: \"broadcast_ok\" });",
]];

const LANGUAGES: &[Language] = &[
    Language {
        name: "python",
        source: "node.py",
        replacements: &[[
            "    node.reply(msg, {\"type\": \"broadcast_ok\"})",
            "    if msg.src in node.peers:
        return
    node.after(node.random.random() / 10, lambda: [node.send(p, msg.body) for p in node.peers])
    node.reply(msg, {\"type\": \"broadcast_ok\"})",
        ]],
        build: "true",
        program: "./node.py",
    },
    Language {
        name: "javascript",
        source: "node.js",
        replacements: SCRIPT,
        build: "true",
        program: "./node.js",
    },
    Language {
        name: "typescript",
        source: "node.ts",
        replacements: SCRIPT,
        build: "npm install && npm run build",
        program: "./node.js",
    },
    Language {
        name: "go",
        source: "main.go",
        replacements: &[
            ["import \"node/squall\"", "import (\n\"math/rand\"\n\"node/squall\"\n)"],
            [
                "node.Reply(msg, squall.Body{\"type\": \"broadcast_ok\"})",
                "if msg.Src[0] == 'n' { return }
                node.After(rand.Float64()/10, func() {
                    for _, peer := range node.Peers { node.Send(peer, msg.Body) }
                })
                node.Reply(msg, squall.Body{\"type\": \"broadcast_ok\"})",
            ],
        ],
        build: "go build -o node .",
        program: "./node",
    },
    Language {
        name: "rust",
        source: "src/main.rs",
        replacements: &[
            ["type Timer = Never;", "type Timer = i64;"],
            [
                "let Input::Message {",
                "if let Input::Timer(value) = input {
                    let tell = Json(json!({ \"type\": \"broadcast\", \"message\": value }));
                    return ctx.peers().into_iter().for_each(|peer| ctx.send(peer, &tell));
                }
                let Input::Message {",
            ],
            [
                "ctx.reply(from, &Json(json!({ \"type\": \"broadcast_ok\" })));",
                "if ctx.members().contains(&from.actor) { return; }
                let delay = squall_node::Duration::from_millis(ctx.random().below(100));
                ctx.arm(delay, body[\"message\"].as_i64().unwrap_or(0));
                ctx.reply(from, &Json(json!({ \"type\": \"broadcast_ok\" })));",
            ],
        ],
        build: "cargo build --release",
        program: "target/release/node",
    },
];

const LOAD: &str = "test --json -w broadcast --node-count 3 --rate 10 --time-limit 5";
/// The number of seeds that run twice in each language, for a total of 1,000.
const RERUN_SEEDS: usize = 200;

/// Counts the runs whose hashes differ between two processes.
pub(super) fn count_diverged_runs(_effort: Effort) -> Result<Figure, Error> {
    let flags = format!("--recovery 2 --nemesis partition,kill --seeds 0..{RERUN_SEEDS}");
    let (mut all, mut notes) = (0, Vec::new());
    for language in LANGUAGES {
        let node = BuiltNode::new(language)?;
        let [(_, first), (_, second)] = [node.sweep(&flags)?, node.sweep(&flags)?];
        let is_same = |(a, b): &(&Value, &Value)| !a["hash"].is_null() && a["hash"] == b["hash"];
        let differing = RERUN_SEEDS - first.iter().zip(&second).filter(is_same).count();
        all += differing;
        notes.push(format!("{} {differing} of {RERUN_SEEDS}", language.name));
    }
    Ok(Figure {
        value: count_to_f64(all),
        note: format!("`squall {LOAD} {flags}`: {}", notes.join(", ")),
    })
}

/// Returns the slowest language's time for 50 seeds, in seconds, or infinity if a replay does not
/// reproduce a failure.
pub(super) fn slowest_sweep_time(_effort: Effort) -> Result<Figure, Error> {
    const FLAGS: &str = "--nemesis partition --seeds 0..50";
    let (mut slowest, mut notes) = (0.0_f64, Vec::new());
    for language in LANGUAGES {
        let node = BuiltNode::new(language)?;
        let (seconds, seeds) = node.sweep(FLAGS)?;
        let broken = seeds.iter().filter(|seed| seed["verdict"] == "broken").count();
        let again = node.run("replay latest")?;
        let is_repeated = again.code == Some(1) && again.stdout.contains("identical run");
        slowest = slowest.max(if is_repeated { seconds } else { f64::INFINITY });
        notes.push(format!("{} {broken} broken in {seconds:.1} s", language.name));
    }
    let note =
        format!("`squall {LOAD} {FLAGS}`: {}; {}", notes.join(", "), describe_load_average());
    Ok(Figure { value: slowest, note })
}

/// A language's test program, built in its own temporary directory.
struct BuiltNode {
    program: &'static str,
    scratch: ScratchDir,
}

impl BuiltNode {
    fn new(language: &Language) -> Result<Self, Error> {
        let written = Self { program: language.program, scratch: ScratchDir::new("languages")? };
        generate_and_build(language, &build_release_binary()?, &written.dir())?;
        Ok(written)
    }

    fn dir(&self) -> PathBuf {
        self.scratch.path().join("node")
    }

    fn run(&self, line: &str) -> Result<ProgramOutput, Error> {
        Program::new(build_release_binary()?).args(line.split(' ')).current_dir(&self.dir()).run()
    }

    /// Runs a sweep and returns its duration in seconds and the result of each seed.
    fn sweep(&self, flags: &str) -> Result<(f64, Vec<Value>), Error> {
        let ran = self.run(&format!("{LOAD} --clock virtual --bin {} {flags}", self.program))?;
        Ok((ran.wall.as_secs_f64(), read_sweep_results(&ran, &self.dir())?))
    }
}

/// Generates, patches and builds the program.
fn generate_and_build(language: &Language, squall: &Path, dir: &Path) -> Result<(), Error> {
    let new = Program::new(squall).args(["new", language.name, "broadcast", "--dir"]);
    new.args([dir]).run_checked()?;
    let path = dir.join(language.source);
    let failed = |error| Error::Io(path.display().to_string(), error);
    let mut source = fs::read_to_string(&path).map_err(failed)?;
    for [old, new] in language.replacements {
        if !source.contains(old) {
            return Err(Error::Answer(format!("{} does not contain {old:?}", language.source)));
        }
        source = source.replace(old, new);
    }
    fs::write(&path, source).map_err(failed)?;
    Program::new("sh").args(["-c", language.build]).current_dir(dir).run_checked().map(drop)
}

/// Returns the lines of the `sweep.jsonl` file that a sweep wrote in `dir`.
fn read_sweep_results(ran: &ProgramOutput, dir: &Path) -> Result<Vec<Value>, Error> {
    let verdict = ran.json_lines()?.pop().unwrap_or_default();
    let path = verdict.pointer("/paths/sweep").and_then(Value::as_str);
    let path = path
        .ok_or_else(|| Error::Answer(format!("the output names no sweep file: {}", ran.stderr)))?;
    super::trial::read_json_lines(&dir.join(path))
}
