//! Adds the application's files to the model of accesses.
//!
//! A file operation takes no time and carries no ID, so only its handler identifies its task.

use squall_collections::SortedMap;

use super::activity::{Access, Action, Activity, HandlerId, Kind, Outcome, Response};
use super::conflicts::Conflict;
use super::{AccessLog, Attempt};

/// A handler with more calls and file operations than this is left out.
const HANDLER_LINES_MAX: usize = 256;

impl AccessLog {
    /// Returns the log in which files are stores too, or `None` if no handler has used one.
    pub(crate) fn with_files(lines: &[Activity], attempts: &[Attempt]) -> Option<Self> {
        let mut handlers: SortedMap<(HandlerId, &str), Vec<usize>> = SortedMap::new();
        lines.iter().find(|it| it.kind == Kind::File && it.handler.is_some())?;
        for (index, line) in lines.iter().enumerate() {
            if let (Some(id), Kind::Call | Kind::File) = (line.handler, line.kind) {
                handlers.entry((id, line.node.as_str())).or_default().push(index);
            }
        }
        handlers.retain(|_, own| own.len() <= HANDLER_LINES_MAX);

        let mut log = Self::new(lines.to_vec(), attempts);
        for own in handlers.values() {
            for (position, index) in own.iter().enumerate() {
                if is_access(lines, &own[position..]) {
                    log.add_file_access(*index, &own[..position]);
                }
            }
            log.add_handler(own);
        }
        Some(log)
    }

    /// Returns whether a conflict involves a file, and two handlers that are surely unrelated.
    pub(crate) fn is_file_conflict(&self, conflict: Conflict) -> bool {
        let lines = || conflict.calls().map(|it| &self.lines[it]);
        let mut route = self.route(conflict.other_write);
        lines().any(|it| it.kind == Kind::File)
            && lines().all(|it| it.handler.is_some())
            && route.all(|it| self.task_of(it) != self.task_of(conflict.read))
    }

    /// Makes a file operation a call to the node's disk, which responds at once.
    fn add_file_access(&mut self, index: usize, earlier: &[usize]) {
        // A rename publishes the data that its handler has just written.
        let is_rename = self.lines[index].action == Action::Rename;
        let write =
            earlier.iter().rfind(|it| is_rename && self.lines[**it].action == Action::Write);
        let text = self.lines[write.copied().unwrap_or(index)].data.clone();

        let line = &mut self.lines[index];
        let reads = line.action == Action::Read;
        let collection = line.path.clone();
        line.accesses = vec![Access { collection, reads, writes: !reads, ..Access::default() }];
        line.to = format!("disk of {}", line.node);
        // No explicit transaction has this number.
        line.transaction = u64::MAX;
        line.arrived_ms = Some(line.ms);
        line.response =
            Some(Response { ms: line.ms, text, outcome: Outcome::Done, arrived_ms: Some(line.ms) });
    }

    /// Adds a handler's file operations to its task.
    fn add_handler(&mut self, own: &[usize]) {
        for &index in own {
            let Some(&origin) = self.file_origins.get(&index) else { continue };
            let task = &mut self.tasks[origin.task];
            self.origins[index] = Some(origin);
            self.lines[index].request = task.request;

            if matches!(self.lines[index].action, Action::Read | Action::Write | Action::Rename) {
                task.calls.insert(task.calls.partition_point(|call| *call < index), index);
            }
        }
    }
}

/// Returns whether the first of a handler's `remaining` lines uses a file as a store.
fn is_access(lines: &[Activity], remaining: &[usize]) -> bool {
    let line = &lines[remaining[0]];
    let mut later = remaining[1..].iter().map(|it| &lines[*it]);
    match line.action {
        // A handler that reads again, perhaps under a lock, does not rely on its first read.
        Action::Read => {
            later.find(|it| it.path == line.path).is_none_or(|it| it.action != Action::Read)
        }
        // A database's pages are binary, and a temporary file counts only once it is renamed.
        Action::Write => {
            let is_text = !line.data.is_empty() && !line.data.starts_with('…');
            is_text && later.all(|it| it.action != Action::Rename)
        }
        action => action == Action::Rename,
    }
}
