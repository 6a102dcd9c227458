//! Workspace automation, built as a library so that tests can use it.
//!
//! **Internal to squall.**
//!
//! - [`checks`]: `verify`, which runs all checks, and `fix`, which applies automatic fixes.
//! - [`dist`]: packages for people who have no Rust.
//! - [`fuzz`]: short fuzzing runs.
//! - [`lessons`]: tests of the course.
//! - [`soak`]: long-running tests under faults.
//! - [`scorecard`]: the benchmarks behind `docs/scorecard.md`.
//! - [`servers`]: the examples of `squall new cluster`.
//! - [`site`]: the course as a static site that runs in the browser.
//! - [`measure`]: helpers shared by the benchmarks, such as running a program.

pub mod challenges;
pub mod checks;
pub mod control;
pub mod dist;
pub mod fuzz;
pub mod lessons;
pub mod measure;
pub mod scorecard;
pub mod servers;
pub mod site;
pub mod soak;

use std::fmt;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The reason why a task failed. A failed task changes nothing but build artifacts.
#[derive(Debug)]
pub enum Error {
    /// The command-line arguments are invalid.
    Usage(String),
    /// A required program failed or is missing.
    Program(String),
    /// A file or pipe could not be read or written.
    Io(String, io::Error),
    /// A program produced unexpected output.
    Answer(String),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Usage(text) | Self::Program(text) | Self::Answer(text) => f.write_str(text),
            Self::Io(what, error) => write!(f, "{what}: {error}"),
        }
    }
}

impl std::error::Error for Error {}

/// Returns the workspace root. It is read from Cargo's environment at run time, because two clones
/// may share a target directory.
#[must_use]
pub fn root() -> PathBuf {
    let xtask = std::env::var_os("CARGO_MANIFEST_DIR");
    let xtask = xtask.map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
    xtask.parent().map_or_else(|| xtask.clone(), Path::to_path_buf)
}

/// Writes a line of results to standard output.
///
/// # Errors
/// Fails if standard output is closed.
pub fn print_line(line: &str) -> Result<(), Error> {
    writeln!(io::stdout().lock(), "{line}")
        .map_err(|error| Error::Io("standard output".into(), error))
}

/// Writes a progress message to standard error, ignoring write errors.
pub fn print_progress(line: &str) {
    drop(writeln!(io::stderr().lock(), "{line}"));
}
