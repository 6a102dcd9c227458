//! Proves the course: what its texts show is what squall prints, and what it says of programs is
//! what comes of them.
//!
//! - `shown`: every command of a text runs, and prints what stands below it.
//! - `programs`: every beginning comes to what `lesson.toml` says, and every solution holds.
//! - `variants`: every typical mistake gets its hint, lazy nodes are refused, and alternative
//!   solutions pass.

mod programs;
mod shown;
mod variants;

use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::thread;

use toml::Table;

use crate::measure::{Program, Ran, Scratch, squall, squall_for_debugging};
use crate::{Error, root, say, tell};

/// What is proven of a lesson.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The commands of its text.
    Text,
    /// Its beginnings and solutions.
    Programs,
    /// Its typical mistakes.
    Mistakes,
}

/// What is to be proven.
#[derive(Clone, Debug, Default)]
pub struct Order {
    /// Only this lesson, by its number.
    pub lesson: Option<u32>,
    /// Only this part.
    pub part: Option<Part>,
    /// With the debug build, which takes less time to make.
    pub is_quick: bool,
    /// With this squall, and no build.
    pub squall: Option<PathBuf>,
    /// Only the second star of programs in Python, the first mistake, and those commands of a text
    /// that run no program: a piece for CI.
    pub is_piece: bool,
}

/// A folder of `lessons/`.
struct Lesson {
    folder: PathBuf,
    name: String,
    /// `lesson.toml`.
    facts: Table,
}

/// What a check finds out: nothing, if all is true.
type Complaint = Option<String>;

/// One thing that is proven.
struct Check<'a> {
    name: String,
    run: Box<dyn FnOnce() -> Result<Complaint, Error> + Send + 'a>,
}

/// Names the folder with the lessons that are proven, in place of those in the binary.
const FOLDER_VARIABLE: &str = "SQUALL_LESSONS_DIR";

/// Where lessons are tried.
struct Place {
    squall: PathBuf,
    scratch: Scratch,
}

/// Proves what is asked for. Whether all is true.
///
/// # Errors
/// If squall does not build or start, or a lesson cannot be read.
pub fn run(order: &Order) -> Result<bool, Error> {
    let squall = match &order.squall {
        Some(squall) => squall.clone(),
        None if order.is_quick => squall_for_debugging()?,
        None => squall()?,
    };
    let place = Place { squall, scratch: Scratch::new("lessons")? };
    let mut lessons = lessons()?;
    lessons.retain(|lesson| order.lesson.is_none_or(|number| number == lesson.number()));
    if lessons.is_empty() {
        return Err(Error::Usage("there is no lesson of this number".into()));
    }
    let wants = |part| order.part.is_none_or(|it| it == part);
    let mut checks = VecDeque::new();
    for lesson in &lessons {
        if wants(Part::Text) {
            checks.push_back(Check {
                name: format!("{} text", lesson.name),
                run: Box::new(|| shown::prove(&place, lesson, order.is_piece)),
            });
        }
        if wants(Part::Programs) {
            checks.extend(programs::checks(&place, lesson, order.is_piece));
        }
        if wants(Part::Mistakes) {
            checks.extend(variants::checks(&place, lesson, order.is_piece)?);
        }
    }
    let count = checks.len();
    let bad = all(checks)?;
    say(&format!("{} of {count} are true", count - bad))?;
    Ok(bad == 0)
}

/// Runs checks on as many threads as there are cores, and counts those that are not true.
fn all(checks: VecDeque<Check<'_>>) -> Result<usize, Error> {
    let (checks, bad) = (Mutex::new(checks), Mutex::new(0_usize));
    let next = || checks.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
    let work = || -> Result<(), Error> {
        while let Some(check) = next() {
            match (check.run)()? {
                None => say(&format!("✓ {}", check.name))?,
                Some(why) => {
                    *bad.lock().unwrap_or_else(PoisonError::into_inner) += 1;
                    say(&format!("✗ {}\n  {}", check.name, why.trim_end().replace('\n', "\n  ")))?;
                }
            }
        }
        Ok(())
    };
    let cores = thread::available_parallelism().map_or(1, Into::into);
    thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("no check panics"))
    })?;
    Ok(bad.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// All lessons, by number.
fn lessons() -> Result<Vec<Lesson>, Error> {
    let home = root().join("lessons");
    let failed = |error| Error::Io(home.display().to_string(), error);
    let mut lessons = Vec::new();
    for entry in fs::read_dir(&home).map_err(failed)? {
        let folder = entry.map_err(failed)?.path();
        if !folder.is_dir() {
            continue;
        }
        let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let facts = read(&folder.join("lesson.toml"))?;
        lessons.push(Lesson { name, facts: table(&facts, &folder)?, folder });
    }
    lessons.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(lessons)
}

fn read(path: &Path) -> Result<String, Error> {
    fs::read_to_string(path).map_err(|error| Error::Io(path.display().to_string(), error))
}

fn table(text: &str, folder: &Path) -> Result<Table, Error> {
    text.parse().map_err(|error| Error::Answer(format!("{}: {error}", folder.display())))
}

impl Lesson {
    fn number(&self) -> u32 {
        self.name.split('-').next().and_then(|digits| digits.parse().ok()).unwrap_or(u32::MAX)
    }

    /// The tables of a list in `lesson.toml`.
    fn list(&self, name: &str) -> Vec<&Table> {
        let list = self.facts.get(name).and_then(toml::Value::as_array);
        list.into_iter().flatten().filter_map(toml::Value::as_table).collect()
    }
}

impl Place {
    /// `PATH`, with squall in front.
    fn path(&self) -> String {
        let folder = self.squall.parent().unwrap_or(Path::new("."));
        let path = std::env::var("PATH").unwrap_or_default();
        format!("{}:{path}", folder.display())
    }

    /// Runs squall in a folder.
    fn squall(&self, words: &[&str], folder: &Path) -> Result<Ran, Error> {
        let lessons = root().join("lessons");
        let program = Program::new(&self.squall).args(words).in_folder(folder);
        // Learners do not have it, and what they print stays in the program without a flush.
        program.env(FOLDER_VARIABLE, lessons).env("PYTHONUNBUFFERED", "").run()
    }

    /// An empty folder of this name.
    fn folder(&self, name: &str) -> Result<PathBuf, Error> {
        let folder = self.scratch.path().join(name);
        fs::create_dir_all(&folder)
            .map_err(|error| Error::Io(folder.display().to_string(), error))?;
        Ok(folder)
    }
}

/// Says once that something is left out.
fn skipped(what: &str) {
    static SAID: Mutex<Vec<String>> = Mutex::new(Vec::new());
    let mut said = SAID.lock().unwrap_or_else(PoisonError::into_inner);
    if !said.iter().any(|it| it == what) {
        tell(&format!("skipped: {what}"));
        said.push(what.to_owned());
    }
}
