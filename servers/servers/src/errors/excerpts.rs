//! Quotes the part of a server's log that is most likely to explain why its requests fail.

use std::path::Path;

use squall_terminal::out::escape_for_display;
use squall_world::exception::stack_traces::{StackTrace, StackTraceScanner, is_heading};

use crate::logs::{MARKER_PREFIX, read_file_range};
use crate::sessions::Connector;

/// The number of bytes that are read from the end of a log.
const BYTES_MAX: u64 = 256 << 10;
/// The number of lines that are quoted, and the maximum number of characters in each.
const LINES_MAX: usize = 6;
const LINE_CHARS_MAX: usize = 240;

/// The end of a log, without the frames of stack traces.
#[derive(Debug)]
#[non_exhaustive]
pub struct LogExcerpt {
    /// The last exception, with its line in the application's code.
    pub exception: Option<String>,
    /// The last lines that differ in more than their numbers.
    pub lines: Vec<String>,
}

impl LogExcerpt {
    /// Reads the log of an application whose code is in the directory `project`.
    #[must_use]
    pub fn read(log: &Path, project: &str) -> Self {
        let length = log.metadata().map_or(0, |metadata| metadata.len());
        let bytes = read_file_range(log, length.saturating_sub(BYTES_MAX), BYTES_MAX);
        let text = String::from_utf8_lossy(bytes.as_deref().unwrap_or_default());

        let mut scanner = StackTraceScanner::new(project);
        let mut plain = Vec::from_iter(text.lines().filter(|line| !scanner.scan_line(line, 0)));
        let last = scanner.traces().last();
        plain.retain(|line| {
            let is_filler = line.trim().is_empty() || line.starts_with(MARKER_PREFIX);
            !is_filler && !is_heading(line) && last.is_none_or(|trace| trace.message != *line)
        });

        // Each failed request may have logged the same lines.
        let shape = |line: &str| line.replace(|c: char| c.is_ascii_digit(), "");
        let mut lines: Vec<String> = Vec::new();
        for line in plain.into_iter().rev() {
            let line: String = line.chars().take(LINE_CHARS_MAX).collect();
            if lines.len() < LINES_MAX && lines.iter().all(|later| shape(later) != shape(&line)) {
                lines.insert(0, line);
            }
        }
        Self { exception: last.map(StackTrace::describe), lines }
    }
}

/// Appends the servers' logs to the error about a command that has failed before any load, and
/// whose own log is `command_log`. Returns whether a server has logged an exception.
pub(crate) fn quote_server_logs(
    connector: &Connector,
    command_log: &Path,
    text: &mut String,
) -> bool {
    let project = connector.config.file.project_dir();
    let mut has_exception = false;
    for (index, node) in connector.machines.nodes()[..connector.mailboxes.len()].iter().enumerate()
    {
        connector.machines.save_log(index);
        let LogExcerpt { exception, lines } = LogExcerpt::read(&node.log, &project);
        let name = &node.machine.name;
        if let Some(exception) = exception {
            text.push_str(&format!("\n{name} logged {}", escape_for_display(&exception)));
            has_exception = true;
        }

        // A database logs mostly routine, so it is quoted only if its own health check has failed.
        let is_unhealthy = connector.config.health_log(name) == command_log;
        if (node.machine.port.is_some() || is_unhealthy) && !lines.is_empty() {
            text.push_str(&format!("\nthe log of {name} ends with:"));
            text.extend(lines.iter().map(|line| format!("\n  {}", escape_for_display(line))));
        }
    }
    has_exception
}
