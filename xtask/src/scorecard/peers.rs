//! Compares squall's checkers with third-party checkers, using the program in `benches/`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::benchmark::ratio;
use super::checkers::write_transactions;
use super::topics::{Topic, row};
use super::{Effort, Figure, Target};
use crate::measure::{self, Program, ScratchDir, histories_dir, number_at};
use crate::{Error, root};

pub(super) const TOPIC: Topic = Topic {
    name: "peers",
    title: "Other checkers",
    method: "The real histories in `$HISTORIES_DIR` are each checked by squall and by the fastest \
             of adya, porcupine-rs and todc-utils. Those on which that peer takes 1 ms or more \
             are left out, because they would dominate the sum in squall's favor. Porcupine \
             itself takes part if `$PORCUPINE` names a checkout of it. The list-append times \
             include reading the file.",
    rows: &[
        row("time for short real histories", Target::at_most(0.333, "x"), short_histories_time),
        row("time for 1 M list-append transactions", Target::at_most(0.333, "x"), large_file_time),
    ],
};

/// Histories that take the fastest peer at least this many milliseconds are left out.
const LONG_FILE_MS: f64 = 1.0;

/// Builds the `versus` program and returns its path.
fn build_versus() -> Result<PathBuf, Error> {
    let dir = root().join("benches");
    let target = dir.join("target");
    let build = Program::new("cargo").args(["build", "--release", "--locked"]);
    build.current_dir(&dir).env("CARGO_TARGET_DIR", &target).run_checked()?;
    Ok(target.join("release/versus"))
}

/// The environment variable that points to a checkout of Porcupine to include in the comparison.
/// This requires Go.
const PORCUPINE_VAR: &str = "PORCUPINE";

/// Returns Porcupine's time per file in milliseconds, or an empty map if there is no checkout.
fn porcupine_times(versus: &Path) -> Result<BTreeMap<String, f64>, Error> {
    let Some(checkout) = std::env::var_os(PORCUPINE_VAR) else { return Ok(BTreeMap::new()) };
    let scratch = ScratchDir::new("porcupine")?;
    let path = |name: &str| scratch.path().join(name);
    let io = |path: PathBuf| move |error| Error::Io(path.display().to_string(), error);
    let source = root().join("benches/porcupine/main.go");
    fs::copy(&source, path("main.go")).map_err(io(source))?;
    let module = format!(
        "module versus\n\ngo 1.22\n\nrequire github.com/anishathalye/porcupine v0.0.0\n\n\
         replace github.com/anishathalye/porcupine => {}\n",
        Path::new(&checkout).display()
    );
    fs::write(path("go.mod"), module).map_err(io(path("go.mod")))?;
    let go = Program::new("go").current_dir(scratch.path()).args(["build", "-o", "judge", "."]);
    go.env("GOFLAGS", "-mod=mod").run_checked()?;
    let operations =
        Program::new(versus).args(["operations"]).args([&histories_dir()?]).run_checked()?;
    fs::write(path("operations"), operations.stdout).map_err(io(path("operations")))?;
    let ran = Program::new(path("judge")).args([path("operations")]).run_checked()?;
    let time = |line: &Value| {
        let file = line.get("file").and_then(Value::as_str).unwrap_or_default();
        Ok((file.to_owned(), number_at(line, "/porcupine")?))
    };
    ran.json_lines()?.iter().map(time).collect()
}

fn short_histories_time(_: Effort) -> Result<Figure, Error> {
    let versus = build_versus()?;
    let porcupine = porcupine_times(&versus)?;
    let output = Program::new(versus).args(["files"]).args([&histories_dir()?]).run_checked()?;
    let (mut ours, mut theirs) = (0.0, 0.0);
    for line in output.json_lines()? {
        let fields = line.as_object().into_iter().flatten();
        let peers = fields.filter(|(name, _)| *name != "squall").filter_map(|(_, ms)| ms.as_f64());
        let file = line["file"].as_str().unwrap_or_default();
        let fastest = peers.chain(porcupine.get(file).copied()).fold(f64::INFINITY, f64::min);
        if fastest < LONG_FILE_MS {
            ours += number_at(&line, "/squall")?;
            theirs += fastest;
        }
    }
    Ok(ratio(ours, theirs, "fastest peer", "ms"))
}

fn large_file_time(_: Effort) -> Result<Figure, Error> {
    let scratch = ScratchDir::new("transactions")?;
    let path = scratch.path().join("history.jsonl");
    write_transactions(&path)?;
    let seconds = |program: Program| Ok(program.args([&path]).run_checked()?.wall.as_secs_f64());
    let ours = seconds(Program::new(measure::build_release_binary()?).args(["check"]))?;
    let theirs = seconds(Program::new(build_versus()?).args(["large"]))?;
    Ok(ratio(ours, theirs, "adya", "s"))
}
