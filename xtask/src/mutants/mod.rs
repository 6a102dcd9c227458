//! `cargo xtask mutants`: is a mistake in a checker noticed by its tests?
//!
//! Each mutant of [`MUTANTS`] is one such mistake. All of them are put into one copy of the
//! sources, each behind a switch, so that they are built once; then the tests run for each with its
//! switch on. A mutant is **caught** if a test fails, or does not end.
//!
//! Mistakes that nobody thought of are [drawn](run_drawn) from those of `cargo mutants`.

mod argued;

mod drawn;

mod list;

use std::fmt;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::measure::{Program, Scratch, histories};
use crate::{Error, root, say, tell};
pub use list::{MUTANTS, Mutant};

/// The crate that they are in.
const CRATE: &str = "crates/squall-check";
/// Names the mutant that is alive, by its place in the list, from 1.
const SWITCH: &str = "SQUALL_MUTANT";
/// A test may take so much longer than the longest of its part does without a mutant.
const PATIENCE: Duration = Duration::from_secs(5);
/// And so many times as long.
const PATIENCE_TIMES: u32 = 5;
/// How long a test may take without a mutant.
const LONGEST: Duration = Duration::from_secs(600);
/// Tests that take less come first: most mutants are caught by one of them.
const QUICK: Duration = Duration::from_millis(100);

/// What became of a mutant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    /// By this test.
    Caught(String),
    /// The tests did not end in time, or ended without a word.
    Stuck,
    /// No test noticed it.
    Survived,
}

impl fmt::Display for Fate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Caught(test) => write!(f, "caught by {test}"),
            Self::Stuck => f.write_str("caught: the tests do not end"),
            Self::Survived => f.write_str("SURVIVES"),
        }
    }
}

/// Runs all of them, tells what became of each, and says whether nine of ten are caught and the
/// others have a reason to live.
///
/// # Errors
/// If the sources can't be copied or built, or tests fail without a mutant.
pub fn run() -> Result<bool, Error> {
    let fates = fates()?;
    for (mutant, fate) in MUTANTS.iter().zip(&fates) {
        say(&format!("{}: {}: {}", mutant.file, mutant.mistake, end(fate, mutant.reason)))?;
    }
    let is_caught = |fate: &&Fate| **fate != Fate::Survived;
    let caught_count = fates.iter().filter(is_caught).count();
    say(&format!("{caught_count} of {} are caught", fates.len()))?;
    let is_known =
        |(mutant, fate): (&Mutant, &Fate)| *fate != Fate::Survived || mutant.reason.is_some();
    Ok(10 * caught_count >= 9 * fates.len() && MUTANTS.iter().zip(&fates).all(is_known))
}

/// Draws so many mutants of `cargo mutants` by a seed, and says whether nine of ten are caught and
/// the others have a reason to live.
/// With the report of an earlier run only those that survive in it.
///
/// # Errors
/// As [`run`], or if `cargo mutants` is missing.
pub fn run_drawn(count: usize, seed: u64, again: Option<&Path>) -> Result<bool, Error> {
    let mut all = drawn::shuffled(seed)?;
    if let Some(report) = again {
        all = drawn::survivors(all, &read(report)?);
        if all.is_empty() {
            let report = report.display();
            return Err(Error::Answer(format!("{report} names no survivor that is still there")));
        }
    }
    let scratch = Scratch::new("mutants")?;
    copy_sources(scratch.path())?;
    let planted = drawn::plant(scratch.path(), &all, count)?;
    let names: Vec<&str> = planted.iter().map(|mutant| &*mutant.name).collect();
    let fates = fates_of(scratch.path(), &names)?;
    let mut are_known = true;
    for (mutant, fate) in planted.iter().zip(&fates) {
        let reason = argued::reason(&mutant.name);
        are_known &= *fate != Fate::Survived || reason.is_some();
        say(&format!("{}: {}", mutant.name, end(fate, reason)))?;
    }
    let caught_count = fates.iter().filter(|fate| **fate != Fate::Survived).count();
    say(&format!("{caught_count} of {} are caught, drawn by seed {seed}", fates.len()))?;
    Ok(10 * caught_count >= 9 * fates.len() && are_known)
}

/// What became of a mutant, in words, if this is known of it.
fn end(fate: &Fate, reason: Option<&str>) -> String {
    match (fate, reason) {
        (Fate::Survived, Some(reason)) => format!("survives: {reason}"),
        (fate, _) => fate.to_string(),
    }
}

/// What becomes of each of the list.
///
/// # Errors
/// As [`run`].
pub fn fates() -> Result<Vec<Fate>, Error> {
    let scratch = Scratch::new("mutants")?;
    copy_sources(scratch.path())?;
    let folder = scratch.path().join(CRATE);
    for (number, mutant) in (1..).zip(MUTANTS) {
        let path = folder.join("src").join(mutant.file);
        write(&path, &mutant.put_into(&read(&path)?, number)?)?;
    }
    let library = folder.join("src/lib.rs");
    write(&library, &(read(&library)? + SWITCHES))?;
    let names: Vec<&str> = MUTANTS.iter().map(|mutant| mutant.mistake).collect();
    fates_of(scratch.path(), &names)
}

/// What becomes of the mutants in this copy of the workspace, if these are their names.
fn fates_of(copy: &Path, mutants: &[&str]) -> Result<Vec<Fate>, Error> {
    let tests = Tests::of(copy)?;
    let next = AtomicUsize::new(0);
    let found = Mutex::new(vec![Ok(Fate::Survived); mutants.len()]);
    let work = || {
        while let at = next.fetch_add(1, Ordering::Relaxed)
            && at < mutants.len()
        {
            let fate = tests.fate(at + 1).map_err(|error| error.to_string());
            tell(&format!("{} of {}: {}: {fate:?}", at + 1, mutants.len(), mutants[at]));
            found.lock().unwrap_or_else(PoisonError::into_inner)[at] = fate;
        }
    };
    thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        (1..cores).for_each(|_| drop(scope.spawn(work)));
        work();
    });
    let found = found.into_inner().unwrap_or_else(PoisonError::into_inner);
    found.into_iter().map(|fate| fate.map_err(Error::Program)).collect()
}

/// What asks for the mutant that is alive.
const SWITCHES: &str = "
/// Whether a mutant is alive.
pub(crate) fn mutant(number: usize) -> bool {
    static ALIVE: std::sync::LazyLock<usize> = std::sync::LazyLock::new(|| {
        std::env::var(\"SQUALL_MUTANT\").ok().and_then(|text| text.parse().ok()).unwrap_or(0)
    });
    *ALIVE == number
}
";

impl Mutant {
    /// The text of its file with the mutant behind its switch.
    ///
    /// # Errors
    /// If what it changes is not there exactly once.
    pub fn put_into(&self, text: &str, number: usize) -> Result<String, Error> {
        let count = text.matches(self.was).count();
        if count != 1 {
            let (file, was) = (self.file, self.was);
            return Err(Error::Answer(format!("{file} has {was:?} {count} times, not once")));
        }
        let switch = format!("crate::mutant({number})");
        let becomes = if self.becomes.contains("MUTANT") {
            self.becomes.replace("MUTANT", &switch)
        } else {
            format!("(if {switch} {{ {} }} else {{ {} }})", self.becomes, self.was)
        };
        Ok(text.replace(self.was, &becomes))
    }
}

fn read(path: &Path) -> Result<String, Error> {
    fs::read_to_string(path).map_err(|error| Error::Io(path.display().to_string(), error))
}

fn write(path: &Path, text: &str) -> Result<(), Error> {
    fs::write(path, text).map_err(|error| Error::Io(path.display().to_string(), error))
}

/// Copies the working tree, without what git ignores.
fn copy_sources(to: &Path) -> Result<(), Error> {
    let files = Program::new("git")
        .args(["ls-files", "-z", "-co", "--exclude-standard"])
        .run_checked()?
        .stdout;
    for file in files.split_terminator('\0') {
        let (from, to) = (root().join(file), to.join(file));
        let failed = |error| Error::Io(from.display().to_string(), error);
        if from.is_file() {
            fs::create_dir_all(to.parent().unwrap_or(&to)).map_err(failed)?;
            fs::copy(&from, &to).map_err(failed)?;
        }
    }
    Ok(())
}

/// Some tests of a program.
struct Part {
    program: PathBuf,
    /// Which; none for all.
    names: Vec<String>,
    /// How long each may take.
    patience: Duration,
}

/// The tests of the crate.
struct Tests {
    folder: PathBuf,
    /// The quickest first.
    parts: Vec<Part>,
}

impl Tests {
    /// Builds them, and looks how long each takes without a mutant.
    fn of(copy: &Path) -> Result<Self, Error> {
        let package = Path::new(CRATE).file_name().unwrap_or_default();
        let cargo = Program::new("cargo").in_folder(copy).args(["test", "--locked", "--no-run"]);
        let cargo = cargo.args(["--lib", "--test=it", "--message-format=json", "--package"]);
        let cargo = cargo.args([package]).env("CARGO_TARGET_DIR", root().join("target/mutants"));
        let built = cargo.env("RUSTFLAGS", "-Awarnings").run_checked()?.json_lines()?;
        let programs = built.iter().filter_map(|line| line["executable"].as_str());
        let folder = copy.join(CRATE);
        let (mut quick, mut slow) = (Vec::new(), Vec::new());
        for program in programs.map(PathBuf::from) {
            let all = Part { program: program.clone(), names: Vec::new(), patience: LONGEST };
            let (fate, times) = all.run(&folder, 0)?;
            if fate != Fate::Survived {
                return Err(Error::Program(format!("without a mutant: {fate}")));
            }
            let (short, long): (Vec<_>, Vec<_>) =
                times.into_iter().partition(|(_, time)| *time < QUICK);
            quick.extend(Part::of(&program, short));
            slow.extend(Part::of(&program, long));
        }
        Ok(Self { folder, parts: quick.into_iter().chain(slow).collect() })
    }

    /// What becomes of a mutant.
    fn fate(&self, number: usize) -> Result<Fate, Error> {
        for part in &self.parts {
            let (fate, _) = part.run(&self.folder, number)?;
            if fate != Fate::Survived {
                return Ok(fate);
            }
        }
        Ok(Fate::Survived)
    }
}

impl Part {
    /// Those with these names, which took so long without a mutant; `None` without any.
    fn of(program: &Path, times: Vec<(String, Duration)>) -> Option<Self> {
        let longest = times.iter().map(|(_, time)| *time).max()?;
        let names = times.into_iter().map(|(name, _)| name).collect();
        Some(Self {
            program: program.to_owned(),
            names,
            patience: PATIENCE + PATIENCE_TIMES * longest,
        })
    }

    /// Runs them with one mutant alive, until the first of them fails or takes too long. Also how
    /// long each took that passed.
    fn run(&self, folder: &Path, number: usize) -> Result<(Fate, Vec<(String, Duration)>), Error> {
        let failed = |error| Error::Io(self.program.display().to_string(), error);
        let mut command = Command::new(&self.program);
        command.current_dir(folder).env(SWITCH, number.to_string());
        command.args(["--test-threads", "1", "--exact"]).args(&self.names);
        command.env("HISTORIES_DIR", histories());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut running = Running(command.spawn().map_err(failed)?);
        let mut times = Vec::new();
        let Some(output) = running.0.stdout.take() else { return Ok((Fate::Stuck, times)) };
        let (said, lines) = mpsc::channel();
        thread::spawn(move || {
            let lines = BufReader::new(output).lines().map_while(Result::ok);
            lines.take_while(|line| said.send(line.clone()).is_ok()).for_each(drop);
        });
        loop {
            let begun = Instant::now();
            match lines.recv_timeout(self.patience) {
                Ok(line) => {
                    let test = line.strip_prefix("test ").and_then(|line| line.split_once(" ... "));
                    match test {
                        Some((name, "FAILED")) => {
                            return Ok((Fate::Caught(name.to_owned()), times));
                        }
                        Some((name, _)) => times.push((name.to_owned(), begun.elapsed())),
                        None => {}
                    }
                }
                Err(mpsc::RecvTimeoutError::Timeout) => return Ok((Fate::Stuck, times)),
                Err(mpsc::RecvTimeoutError::Disconnected) => {
                    let is_well = running.0.wait().map_err(failed)?.success();
                    return Ok((if is_well { Fate::Survived } else { Fate::Stuck }, times));
                }
            }
        }
    }
}

/// A process that does not outlive its name.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Whoever changes a line that a mutant is about must change the mutant.
    #[test]
    fn every_mutant_finds_its_place() {
        let mut files: BTreeMap<&str, String> = BTreeMap::new();
        for (number, mutant) in (1..).zip(MUTANTS) {
            let path = root().join(CRATE).join("src").join(mutant.file);
            let text = files.entry(mutant.file).or_insert_with(|| read(&path).expect("a file"));
            *text = mutant.put_into(text, number).unwrap_or_else(|error| panic!("{error}"));
        }
        assert!(MUTANTS.len() >= 60, "{}", MUTANTS.len());
    }
}
