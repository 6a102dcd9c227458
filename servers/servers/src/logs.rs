//! Puts the servers' logs on the run's clock. Their lines go into the trace as they appear, and
//! each fault leaves a timestamped marker in the files. Every line is searched for assertions and
//! stack traces.

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use squall_collections::SortedSet;
use squall_world::exception::ExceptionScanner;
use squall_world::{Line, Output};
use tokio::time::Instant;

use crate::assertions::Assertions;
use crate::errors::ErrorWatch;
use crate::host::Mailbox;
use crate::runtime::actor_id;
use crate::sessions::Connector;

/// The start of the lines that squall adds to a log.
pub(crate) const MARKER_PREFIX: &str = "--- squall";
/// The number of lines, and at most bytes, shown from the end of a log.
const TAIL_LINES: usize = 10;
const TAIL_BYTES: u64 = 8 << 10;
/// The most that is read from one log at a time. The reader lags behind a log that grows faster.
const CHUNK_BYTES: u64 = 256 << 10;
/// Maximum length of a line in the trace, in characters.
const LINE_CHARS_MAX: usize = 400;
/// The lines of each node that go into the trace: a first allowance, and then one for each poll.
const BURST_LINES: u32 = 1_000;

pub(crate) struct Logs {
    /// The log of each node, followed by those of the adapters.
    files: Vec<RefCell<LogTailer>>,
    mailboxes: Arc<[Mailbox]>,
    assertions: Rc<Assertions>,
    errors: Rc<ErrorWatch>,
    /// The nodes that have been corrupted or removed. They may refuse to run, even with an
    /// `assert`.
    pub(crate) damaged: RefCell<SortedSet<usize>>,
    /// The start of the load, from which reports measure time.
    load_started_at: Cell<Option<Instant>>,
}

#[derive(Default)]
struct LogTailer {
    /// The index and the name of the node that the log is about.
    node: (usize, String),
    path: PathBuf,
    offset: u64,
    /// Whether the file ends in the middle of a line.
    is_mid_line: bool,
    line_budget: u32,
    exceptions: ExceptionScanner,
}

impl Logs {
    pub(crate) fn new(connector: &Connector) -> Self {
        let Connector { config, machines, mailboxes, assertions, .. } = connector;
        let (nodes, name) = (machines.nodes(), |node: usize| config.plan.nodes[node].clone());
        let of_nodes = (0..mailboxes.len()).map(|node| (node, nodes[node].log.clone()));
        let of_adapters = connector.adapters.keys().map(|it| (*it, config.adapter_log(&name(*it))));
        let tailer =
            |(node, path)| LogTailer { node: (node, name(node)), path, ..Default::default() };
        Self {
            files: of_nodes.chain(of_adapters).map(tailer).map(RefCell::new).collect(),
            mailboxes: Arc::clone(mailboxes),
            assertions: Rc::clone(assertions),
            errors: Rc::clone(&connector.errors),
            damaged: RefCell::default(),
            load_started_at: Cell::new(None),
        }
    }

    pub(crate) fn mark_load_start(&self) {
        self.read_to_end();
        for file in &self.files[..self.mailboxes.len()] {
            file.borrow_mut().line_budget = BURST_LINES;
        }
        self.errors.begin();
        self.load_started_at.set(Some(Instant::now()));
        self.append_marker_to_all("the load begins");
    }

    /// Ends the watch for errors, which first gets the lines that have not been read yet. They stay
    /// unread, because the times at which lines enter the trace must not change.
    pub(crate) fn end_error_watch(&self) {
        if self.errors.has_ended() {
            return;
        }
        for (node, file) in self.files[..self.mailboxes.len()].iter().enumerate() {
            let file = file.borrow();
            let unread = read_file_range(&file.path, file.offset, CHUNK_BYTES).unwrap_or_default();
            for line in String::from_utf8_lossy(&unread).lines() {
                self.errors.scan_log(node, line);
            }
        }
        self.errors.end();
    }

    /// Passes new lines on to the World.
    pub(crate) fn poll(&self) {
        (0..self.files.len())
            .filter(|_| self.load_started_at.get().is_some())
            .for_each(|it| self.read_log(it));
    }

    /// Catches up with everything that has been logged so far.
    pub(crate) fn read_to_end(&self) {
        for (index, file) in self.files.iter().enumerate() {
            let length = file.borrow().path.metadata().map_or(0, |it| it.len());
            // A chunk can end in an incomplete line, which the next one repeats.
            let chunks = 1 + 2 * length.saturating_sub(file.borrow().offset) / CHUNK_BYTES;
            (0..chunks).for_each(|_| self.read_log(index));
        }
    }

    fn read_log(&self, index: usize) {
        let mut file = self.files[index].borrow_mut();
        let is_traced = index < self.mailboxes.len() && self.load_started_at.get().is_some();
        file.line_budget = BURST_LINES.min(file.line_budget + u32::from(is_traced));
        let (text, (node, name)) = (file.read_new_lines().unwrap_or_default(), file.node.clone());
        for line in text.lines().filter(|it| !it.starts_with(MARKER_PREFIX)) {
            if index < self.mailboxes.len() {
                self.errors.scan_log(node, line);
            }
            let is_candidate = line.starts_with('{')
                && (line.contains("\"always\"") || line.contains("\"sometimes\""));
            let message = is_candidate.then(|| serde_json::from_str(line).ok()).flatten();
            if message.is_some_and(|it| self.assertions.record((node, &name), &it)) {
                continue;
            }
            if file.line_budget > 0 && !line.trim().is_empty() {
                file.line_budget -= 1;
                self.add_line_to_trace(node, line);
            }
            if let Some(exception) = file.exceptions.scan_line(line.as_bytes())
                && let Some(finding) = exception.to_failed_assertion(&name)
                && !self.damaged.borrow().contains(&node)
            {
                self.assertions.report(node, finding);
            }
        }
    }

    /// Adds a line about a node to the trace.
    pub(crate) fn add_line_to_trace(&self, node: usize, text: &str) {
        let text = text.chars().take(LINE_CHARS_MAX).collect();
        let line = Line { actor: actor_id(node), text, finding: None };
        self.mailboxes[node].push_output(None, Output::Line(line));
    }

    /// Adds a line about a node's connection to the trace. It counts as a line of that node's log.
    pub(crate) fn add_connection_to_trace(&self, node: usize, text: &str) {
        // A job is not an actor of the trace.
        let Some(file) = self.files[..self.mailboxes.len()].get(node) else { return };
        let budget = &mut file.borrow_mut().line_budget;
        if let Some(left) = budget.checked_sub(1) {
            *budget = left;
            self.add_line_to_trace(node, &format!("[network] {text}"));
        }
    }

    /// Appends a marker to a node's log.
    pub(crate) fn append_marker(&self, node: usize, text: &str) {
        let file = self.files[..self.mailboxes.len()].get(node);
        let (Some(begun), Some(file)) = (self.load_started_at.get(), file) else {
            return;
        };
        self.read_log(node);
        let (file, seconds) = (file.borrow(), begun.elapsed().as_secs_f64());
        let line_break = if file.is_mid_line { "\n" } else { "" };
        let line = format!("{line_break}{MARKER_PREFIX}, {seconds:.3} s: {text}\n");
        let log = File::options().create(true).append(true).open(&file.path);
        log.and_then(|mut log| log.write_all(line.as_bytes())).ok();
    }

    pub(crate) fn append_marker_to_all(&self, text: &str) {
        (0..self.mailboxes.len()).for_each(|node| self.append_marker(node, text));
    }
}

impl LogTailer {
    /// Returns the complete lines that have been added since the previous call.
    fn read_new_lines(&mut self) -> Option<String> {
        let length = self.path.metadata().ok().filter(|it| it.len() != self.offset)?.len();
        // A log that grows too large is emptied.
        let start = if length < self.offset { 0 } else { self.offset };
        let bytes = read_file_range(&self.path, start, CHUNK_BYTES)?;
        // A line that fills half a chunk is split.
        let limit = usize::try_from(CHUNK_BYTES / 2).ok()?;
        let complete = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let complete = if bytes.len() - complete > limit { bytes.len() } else { complete };
        (self.offset, self.is_mid_line) = (start + complete as u64, complete < bytes.len());
        Some(String::from_utf8_lossy(&bytes[..complete]).into_owned())
    }
}

pub(crate) fn read_file_range(path: &Path, offset: u64, count: u64) -> Option<Vec<u8>> {
    let (mut file, mut bytes) = (File::open(path).ok()?, Vec::new());
    file.seek(SeekFrom::Start(offset)).ok()?;
    file.take(count).read_to_end(&mut bytes).ok().map(|_| bytes)
}

/// Returns the last lines of a log.
pub(crate) fn tail(path: &Path) -> String {
    let length = path.metadata().map_or(0, |log| log.len());
    let bytes =
        read_file_range(path, length.saturating_sub(TAIL_BYTES), TAIL_BYTES).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<_> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
}
