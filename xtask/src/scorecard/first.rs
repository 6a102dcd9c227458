//! Measures the speed and reproducibility of the first command in the README.

use std::fs;
use std::path::{Path, PathBuf};

use super::trial::number;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::{self, Program, Scratch, median_wall};

/// The arguments of the README's first command.
const COMMAND: &str = "test -w broadcast --node-count 25 --rate 100 --latency 100 --time-limit 20 \
                       --nemesis partition --seed 1";
/// The output files that must be identical in every environment.
const FILES: [&str; 2] = ["trace.jsonl", "history.edn"];

/// Returns the command's run time in seconds, excluding the build.
pub(super) fn wall(_effort: Effort) -> Result<Figure, Error> {
    let (squall, scratch) = (measure::squall()?, Scratch::new("first")?);
    let median = median_wall(5, || first(&squall, scratch.path()))?;
    let all = median.all.iter().map(|seconds| format!("{seconds:.2}")).collect::<Vec<_>>();
    let note = format!("`squall {COMMAND}`: {} s; {}", all.join(", "), measure::load());
    Ok(Figure { value: median.value, note })
}

/// Counts the output files that change with the working directory, home directory, time zone or
/// build profile.
pub(super) fn different_files(effort: Effort) -> Result<Figure, Error> {
    let squall = measure::squall()?;
    let (here, there) = (Scratch::new("here")?, Scratch::new("there")?);
    first(&squall, here.path()).run_checked()?;
    let elsewhere = |squall: &PathBuf| {
        let program = first(squall, there.path()).env("HOME", there.path());
        program.env("TZ", "Asia/Kathmandu").run_checked()
    };
    elsewhere(&squall)?;
    let mut different = differing(here.path(), there.path())?;
    let mut builds = "release build";
    if effort == Effort::Full {
        elsewhere(&measure::squall_for_debugging()?)?;
        different += differing(here.path(), there.path())?;
        builds = "release and debug builds";
    }
    let files = FILES.join(" and ");
    let note =
        format!("`squall {COMMAND}`, {files}, with a different directory, HOME and TZ; {builds}");
    Ok(Figure { value: number(different), note })
}

fn first(squall: &Path, folder: &Path) -> Program {
    Program::new(squall).args(COMMAND.split_whitespace()).in_folder(folder)
}

fn differing(here: &Path, there: &Path) -> Result<usize, Error> {
    let read = |folder: &Path, file: &str| {
        let path = folder.join("store/latest").join(file);
        fs::read(&path).map_err(|error| Error::Io(path.display().to_string(), error))
    };
    let mut different = 0;
    for file in FILES {
        different += usize::from(read(here, file)? != read(there, file)?);
    }
    Ok(different)
}
