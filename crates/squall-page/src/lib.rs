//! The web page for watching a cluster and injecting faults interactively.
//!
//! **Internal to squall.** The scripts are in `ui/`.
//!
//! ```text
//! a saved run  ─┐
//! a World      ─┼→ RunSource → rows → browser
//! real members ─┘            ← commands ← browser, terminal
//! ```
//!
//! - A [`RunSource`] runs on its own thread, because a World cannot move between threads. Other
//!   threads access it by sending it a [job](SourceHandle::with).
//! - Every action on the page is a text command (`kill n2`) that can also be typed in a terminal.
//! - A page is read-only unless it has the access key, which is part of the URL printed in the
//!   terminal.
//! - The display is a function of a run and a point in time. Only for real members does the page
//!   also keep the earlier verdicts and panel data, which the rows lack.
//! - Rows are append-only. A run that was rewound and changed shares a prefix of rows with the
//!   original.
//! - The script consists of plain ES modules, with no framework, build step or external requests.
//!   An exported run concatenates them into one script, so no two modules may declare the same
//!   name.
//! - A system can supply its own `Panel`: a script, a style sheet, and a function that fetches the
//!   data from its members.

pub mod assets;
pub mod commands;
pub mod quoting;
#[cfg_attr(target_family = "wasm", path = "no_server.rs")]
mod server;
mod verdict;

use std::fmt;
use std::sync::mpsc;
use std::thread;

use serde_json::Value;

use squall_terminal::exit::Failure;

pub use self::server::*;
pub use self::verdict::verdict_from_results;

/// The port on which to serve the page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Port {
    /// The default port, or the next free one.
    Usual,
    /// A specific port; 0 selects any free port.
    Exactly(u16),
}

/// The provider of the run that a page displays.
pub trait RunSource {
    /// Returns the metadata that stays constant while the page is open; see `ui/run.js`.
    fn about(&self) -> Value;

    /// Returns everything that has happened since the page last polled.
    fn look(&mut self, request: PollRequest) -> PollResponse;

    /// Executes a command at the given time in the run (µs; `None` means now). Returns a sentence
    /// that describes the result, or an error that suggests valid commands.
    fn act(&mut self, at_us: Option<u64>, words: &str) -> Result<String, String>;

    /// Returns the result of the last typed command if `act` deferred it, or `None` while it is
    /// pending. External programs can be slow to respond, and pages must be able to poll in the
    /// meantime.
    fn outcome(&mut self) -> Option<String> {
        Some(String::new())
    }

    /// Returns the report to print in the terminal once the run is over.
    fn report(&mut self) -> Option<String> {
        None
    }

    /// Ends the session and saves the run if it was changed interactively.
    fn end(&mut self) {}

    /// Returns the exit code of the verdict, or of the error that ended the run.
    fn exit(&self) -> u8 {
        0
    }
}

/// A poll request: the rows that a page already has, and how far ahead it needs the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PollRequest {
    /// The branch that the page's rows belong to.
    pub branch: u64,
    /// The number of rows that the page has.
    pub rows: usize,
    /// The time that the page will display soon, in µs. A simulated World runs up to this time; 0
    /// means that the page does not advance the run.
    pub until_us: u64,
}

/// The response to a page's poll request.
#[derive(Clone, Debug)]
pub struct PollResponse {
    /// The current branch. An action in the past starts a new branch.
    pub branch: u64,
    /// The number of the page's rows that are still valid.
    pub keep: usize,
    /// The rows after the first `keep`, as a JSON array.
    pub rows: String,
    /// The time up to which the run is known, in µs.
    pub end_us: u64,
    /// Whether the run has ended.
    pub is_over: bool,
    /// The verdict so far; see [`verdict_from_results`].
    pub verdict: Value,
}

impl PollResponse {
    /// Serializes the response as a JSON object. `about` is sent only with the first rows.
    pub fn to_json(&self, about: Option<&Value>) -> String {
        let Self { branch, keep, rows, end_us, is_over, verdict } = self;
        let about = about.map(|about| format!("\"about\":{about},")).unwrap_or_default();
        format!(
            "{{{about}\"branch\":{branch},\"keep\":{keep},\"end\":{end_us},\"over\":{is_over},\
             \"verdict\":{verdict},\"rows\":{rows}}}"
        )
    }
}

/// Creates a source on the thread that will own it.
pub type SourceFactory = Box<dyn FnOnce() -> Result<Box<dyn RunSource>, Failure> + Send>;

type SourceJob = Box<dyn FnOnce(&mut dyn RunSource) + Send>;

/// A handle for sending jobs to a source's thread.
#[derive(Clone)]
pub struct SourceHandle(mpsc::Sender<SourceJob>);

impl SourceHandle {
    /// Creates a source on a new thread.
    pub fn start<S: RunSource>(
        make: impl FnOnce() -> Result<S, Failure> + Send + 'static,
    ) -> Result<Self, Failure> {
        Self::spawn(make, |source| source)
    }

    /// Like [`Self::start`], for a source of any type.
    pub fn from_factory(make: SourceFactory) -> Result<Self, Failure> {
        Self::spawn(make, |source| &mut **source)
    }

    fn spawn<S>(
        make: impl FnOnce() -> Result<S, Failure> + Send + 'static,
        as_source: impl (Fn(&mut S) -> &mut dyn RunSource) + Send + 'static,
    ) -> Result<Self, Failure> {
        let (jobs, inbox) = mpsc::channel::<SourceJob>();
        let (made, is_made) = mpsc::channel();
        thread::spawn(move || match make() {
            Ok(mut source) => {
                made.send(Ok(())).ok();
                for job in inbox {
                    job(as_source(&mut source));
                }
            }
            Err(failure) => drop(made.send(Err(failure))),
        });
        let failed = || Failure::environment("the run ended during startup");
        is_made.recv().unwrap_or_else(|_| Err(failed()))?;
        Ok(Self(jobs))
    }

    /// Runs a job on the source's thread and waits for the result. Returns `None` if the thread has
    /// exited.
    pub fn with<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut dyn RunSource) -> T + Send + 'static,
    ) -> Option<T> {
        let (answer, done) = mpsc::channel();
        self.0.send(Box::new(move |source| drop(answer.send(job(source))))).ok()?;
        done.recv().ok()
    }
}

impl fmt::Debug for SourceHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handle").finish_non_exhaustive()
    }
}
