//! Puts the servers' logs on the run's clock. Their lines go into the trace as they appear, and
//! each fault leaves a timestamped marker in the files.

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_world::{Line, Output};
use tokio::time::Instant;

use crate::host::Mailbox;
use crate::runtime::actor_id;

/// The start of the lines that squall adds to a log.
pub const MARKER_PREFIX: &str = "--- squall";
/// The number of lines, and at most bytes, shown from the end of a log.
const TAIL_LINES: usize = 10;
const TAIL_BYTES: u64 = 8 << 10;
/// The most that is read from one log at a time. A log that grows faster loses lines in the trace.
const CHUNK_BYTES: u64 = 64 << 10;
/// Maximum length of a line in the trace, in characters.
const LINE_CHARS_MAX: usize = 400;
/// The lines of each node that go into the trace: a first allowance, and then one for each poll.
const BURST_LINES: u32 = 1_000;

pub(crate) struct Logs {
    files: Vec<RefCell<LogTailer>>,
    mailboxes: Arc<[Mailbox]>,
    /// The start of the load, from which reports measure time.
    load_started_at: Cell<Option<Instant>>,
}

struct LogTailer {
    path: PathBuf,
    offset: u64,
    /// Whether the file ends in the middle of a line.
    is_mid_line: bool,
    line_budget: u32,
}

impl Logs {
    pub(crate) fn new(paths: impl Iterator<Item = PathBuf>, mailboxes: Arc<[Mailbox]>) -> Self {
        let follower = |path| LogTailer { path, offset: 0, is_mid_line: false, line_budget: 0 };
        let files = paths.take(mailboxes.len()).map(follower).map(RefCell::new).collect();
        Self { files, mailboxes, load_started_at: Cell::new(None) }
    }

    pub(crate) fn mark_load_start(&self) {
        for file in &self.files {
            let mut file = file.borrow_mut();
            file.offset = file.path.metadata().map_or(0, |it| it.len());
            file.line_budget = BURST_LINES;
        }
        self.load_started_at.set(Some(Instant::now()));
        self.append_marker_to_all("the load begins");
    }

    /// Passes new lines on to the World.
    pub(crate) fn poll(&self) {
        (0..self.files.len())
            .filter(|_| self.load_started_at.get().is_some())
            .for_each(|it| self.read_node_log(it));
    }

    fn read_node_log(&self, node: usize) {
        let mut file = self.files[node].borrow_mut();
        file.line_budget = BURST_LINES.min(file.line_budget + 1);
        let text = file.read_new_lines().unwrap_or_default();
        for line in
            text.lines().filter(|it| !it.trim().is_empty() && !it.starts_with(MARKER_PREFIX))
        {
            let Some(left) = file.line_budget.checked_sub(1) else { break };
            file.line_budget = left;
            self.add_line_to_trace(node, line);
        }
    }

    /// Adds a line about a node to the trace.
    pub(crate) fn add_line_to_trace(&self, node: usize, text: &str) {
        let text = text.chars().take(LINE_CHARS_MAX).collect();
        let line = Line { actor: actor_id(node), text, finding: None };
        self.mailboxes[node].push_output(None, Output::Line(line));
    }

    /// Appends a marker to a node's log.
    pub(crate) fn append_marker(&self, node: usize, text: &str) {
        let (Some(begun), Some(file)) = (self.load_started_at.get(), self.files.get(node)) else {
            return;
        };
        self.read_node_log(node);
        let (file, seconds) = (file.borrow(), begun.elapsed().as_secs_f64());
        let line_break = if file.is_mid_line { "\n" } else { "" };
        let line = format!("{line_break}{MARKER_PREFIX}, {seconds:.3} s: {text}\n");
        let log = File::options().create(true).append(true).open(&file.path);
        log.and_then(|mut log| log.write_all(line.as_bytes())).ok();
    }

    pub(crate) fn append_marker_to_all(&self, text: &str) {
        (0..self.files.len()).for_each(|node| self.append_marker(node, text));
    }
}

impl LogTailer {
    /// Returns the complete lines that have been added since the previous call.
    fn read_new_lines(&mut self) -> Option<String> {
        let length = self.path.metadata().ok().filter(|it| it.len() != self.offset)?.len();
        // A log that grows too large is emptied.
        let start = if length < self.offset { 0 } else { self.offset };
        let start = start.max(length.saturating_sub(CHUNK_BYTES));
        let bytes = read_file_range(&self.path, start, CHUNK_BYTES)?;
        let complete = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        (self.offset, self.is_mid_line) = (start + complete as u64, complete < bytes.len());
        Some(String::from_utf8_lossy(&bytes[..complete]).into_owned())
    }
}

fn read_file_range(path: &Path, offset: u64, count: u64) -> Option<Vec<u8>> {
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
