//! The model of accesses: which request read or wrote which key, row or file, when, and through
//! which services. Hunts and stories share it.
//!
//! ```text
//! activity.jsonl → calls → tasks → windows    where a hunt can provoke a conflict
//!                                → conflicts  those that a run did have
//! ```
//!
//! A *task* is the work for one attempt of a request, on all nodes, or one round of a background
//! worker. Nothing here knows a protocol: `squall-clients` has reduced each call to its accesses.

pub(crate) mod activity;
mod causes;
pub(crate) mod conflicts;
mod files;
mod guesses;
mod tasks;
mod windows;

use squall_collections::SortedMap;

use self::activity::{Activity, Boundary, Kind};
pub(crate) use self::tasks::{Origin, Task};
pub use self::windows::{Footprint, Survey, Window};

/// One transmission of a client's request.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Attempt {
    /// Identifies the request.
    pub request: u64,
    /// The name of the client, if known.
    pub client: String,
    /// The receiving node.
    pub node: String,
    /// A text with the values of its arguments.
    pub arguments: String,
    /// The time at which it was sent.
    pub start_ms: i64,
    /// The time of its response, if it had one.
    pub end_ms: Option<i64>,
    /// Whether the node may have worked on it after that time.
    pub may_continue: bool,
    /// Whether the request has been sent before.
    pub is_retry: bool,
}

/// The lines of a run's activity, with the tasks of its calls. All indexes refer to `lines`.
pub(crate) struct AccessLog {
    pub(crate) lines: Vec<Activity>,
    /// The origin of each line that is a call under load.
    pub(crate) origins: Vec<Option<Origin>>,
    pub(crate) tasks: Vec<Task>,
    /// The origin of each file operation whose handler was observed.
    file_origins: SortedMap<usize, Origin>,
    /// The last boundary of each explicit transaction.
    boundaries: SortedMap<u64, usize>,
}

impl AccessLog {
    pub(crate) fn new(mut lines: Vec<Activity>, attempts: &[Attempt]) -> Self {
        let tasks::Assigned { tasks, origins, file_origins } = tasks::assign(&lines, attempts);
        assert_eq!(origins.len(), lines.len());

        let mut boundaries = SortedMap::new();
        for (index, line) in lines.iter_mut().enumerate().filter(|(_, it)| it.kind == Kind::Call) {
            if line.boundary.is_some() {
                boundaries.insert(line.transaction, index);
            }
            if let Some(origin) = origins[index].filter(|it| it.is_certain) {
                line.request = tasks[origin.task].request.or(line.request);
            }
        }
        Self { lines, origins, tasks, file_origins, boundaries }
    }

    pub(crate) fn task_of(&self, call: usize) -> Option<usize> {
        self.origins[call].map(|origin| origin.task)
    }

    /// Returns the calls of the task to which a call belongs.
    pub(crate) fn siblings(&self, call: usize) -> &[usize] {
        self.task_of(call).map_or(&[], |task| &self.tasks[task].calls)
    }

    /// Returns the calls between services that have led to a call, starting with the nearest.
    pub(crate) fn route(&self, call: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(call), |call| self.origins[*call]?.parent).skip(1)
    }

    /// Returns whether a call went to a service whose own calls show the data that it has used.
    pub(crate) fn is_relayed(&self, call: usize) -> bool {
        self.origins[call].is_some_and(|origin| origin.is_relayed)
    }

    /// Returns the call that made a write visible: its commit, or else the write itself. Returns
    /// `None` if it wrote nothing, or was rolled back.
    pub(crate) fn commit_of(&self, write: usize) -> Option<usize> {
        let line = &self.lines[write];
        let commit = match self.boundaries.get(&line.transaction) {
            None => write,
            Some(&end) if self.lines[end].boundary == Some(Boundary::Commit) => end,
            Some(_) => return None,
        };
        (line.writes() && self.lines[commit].response.is_some()).then_some(commit)
    }
}
