//! Measures the speed and reproducibility of the first command in the README.

use std::fs;
use std::path::{Path, PathBuf};

use super::trial::count_to_f64;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::{self, Program, ScratchDir, median_wall_time};

/// The arguments of the README's first command.
const COMMAND: &str = "test -w broadcast --node-count 25 --rate 100 --latency 100 --time-limit 20 \
                       --nemesis partition --seed 1";
/// The output files that must be identical in every environment.
const FILES: [&str; 2] = ["trace.jsonl", "history.edn"];

/// Returns the command's run time in seconds, excluding the build.
pub(super) fn wall_time(_effort: Effort) -> Result<Figure, Error> {
    let (squall, scratch) = (measure::build_release_binary()?, ScratchDir::new("first")?);
    let median = median_wall_time(5, || quickstart_command(&squall, scratch.path()))?;
    let all = median.all.iter().map(|seconds| format!("{seconds:.2}")).collect::<Vec<_>>();
    let note =
        format!("`squall {COMMAND}`: {} s; {}", all.join(", "), measure::describe_load_average());
    Ok(Figure { value: median.value, note })
}

/// Counts the output files that change with the working directory, home directory, time zone or
/// build profile.
pub(super) fn count_unreproducible_files(effort: Effort) -> Result<Figure, Error> {
    let squall = measure::build_release_binary()?;
    let (here, there) = (ScratchDir::new("here")?, ScratchDir::new("there")?);
    quickstart_command(&squall, here.path()).run_checked()?;
    let elsewhere = |squall: &PathBuf| {
        let program = quickstart_command(squall, there.path()).env("HOME", there.path());
        program.env("TZ", "Asia/Kathmandu").run_checked()
    };
    elsewhere(&squall)?;
    let mut different = count_differing_files(here.path(), there.path())?;
    let mut builds = "release build";
    if effort == Effort::Full {
        elsewhere(&measure::build_debug_binary()?)?;
        different += count_differing_files(here.path(), there.path())?;
        builds = "release and debug builds";
    }
    let files = FILES.join(" and ");
    let note =
        format!("`squall {COMMAND}`, {files}, with a different directory, HOME and TZ; {builds}");
    Ok(Figure { value: count_to_f64(different), note })
}

fn quickstart_command(squall: &Path, dir: &Path) -> Program {
    Program::new(squall).args(COMMAND.split_whitespace()).current_dir(dir)
}

fn count_differing_files(here: &Path, there: &Path) -> Result<usize, Error> {
    let read = |dir: &Path, file: &str| {
        let path = dir.join("store/latest").join(file);
        fs::read(&path).map_err(|error| Error::Io(path.display().to_string(), error))
    };
    let mut different = 0;
    for file in FILES {
        different += usize::from(read(here, file)? != read(there, file)?);
    }
    Ok(different)
}
