//! `squall learn watch`: checks a program each time it is saved.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, SystemTime};

use crate::check::Grader;
use crate::cli::LessonArgs;
use crate::course::SAVED_DATA_DIR;
use crate::location::LessonLocation;
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{is_interactive, print_stderr, print_stdout};
use squall_terminal::stop;

/// How often to poll the files for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Generated directories, which are not watched.
const IGNORED_DIRS: &[&str] = &[
    "store",
    "node_modules",
    "target",
    "__pycache__",
    ".venv",
    "build",
    "checks",
    "data",
    SAVED_DATA_DIR,
];
/// The extensions of the watched source files. Compiled programs do not match.
const EXTENSIONS: &[&str] = &["py", "ts", "js", "go", "rs", "toml", "json"];

/// Checks the program after every change, until interrupted.
pub(crate) fn run(args: &LessonArgs) -> Result<u8, Failure> {
    let place = LessonLocation::find(args.lesson.as_deref())?;
    let facts = place.metadata();
    if facts.star.is_empty() {
        return Err(Failure::usage("this lesson has no program: use squall learn check"));
    }
    if args.containers {
        return Err(Failure::usage("--containers applies only to squall learn check"));
    }
    let grader = Grader { location: &place, metadata: &facts, args, listener: None };
    stop::install_handler();
    while !stop::is_requested() {
        let seen = latest_modified_time(&place.dir);
        if is_interactive(&std::io::stdout()) {
            print_stdout("\x1b[2J\x1b[H")?;
        }
        // Report the error and keep watching, since the next save may fix it.
        // A simulation may pin its thread to one CPU, which the next check must not inherit.
        let result = thread::scope(|it| it.spawn(|| grader.grade(true)).join());
        if let Err(failure) = result.unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
            print_stderr(&format!("squall: {}", failure.into_text()));
        }
        if latest_modified_time(&place.dir) == seen {
            print_stdout("\nSave a file to check again, or press Ctrl-C to stop.")?;
        }
        while latest_modified_time(&place.dir) == seen && !stop::is_requested() {
            thread::sleep(POLL_INTERVAL);
        }
    }
    Ok(INTERRUPTED)
}

/// Returns the latest modification time of the learner's source files.
pub(crate) fn latest_modified_time(dir: &Path) -> Option<SystemTime> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let written = entries.filter_map(|entry| {
        let name = entry.file_name();
        let is_own = !IGNORED_DIRS.iter().any(|left| name == *left);
        let kind = entry.file_type().ok().filter(|_| is_own)?;
        if kind.is_dir() {
            return latest_modified_time(&entry.path());
        }
        let path = entry.path();
        let end = path.extension()?.to_str()?;
        EXTENSIONS.contains(&end).then(|| entry.metadata().ok()?.modified().ok()).flatten()
    });
    written.max()
}
