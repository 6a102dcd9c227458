//! Implements `--log-net-send` and `--log-net-recv` by echoing messages to stderr as they are
//! written to the trace. In real time, some messages appear with a short delay.

use std::collections::BTreeMap;
use std::io::{self, Write};

use squall_history::trace::{Kind, Line};

use squall_terminal::out::{escape_for_display, print_stderr};

/// Selects the outputs of a run besides its report and its directory.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogOptions {
    /// Print the nodes' stderr output.
    pub(crate) stderr: bool,
    /// Print messages when they are sent.
    pub(crate) sent: bool,
    /// Print messages when they are received.
    pub(crate) received: bool,
    /// Copy the files that the check of simulated servers writes to their real paths.
    pub(crate) delivers_reports: bool,
    /// If an application has errors, send the requests again one at a time.
    pub(crate) compares_errors: bool,
    /// Fail if no response has a value that the cluster file's HTTP mapping requires. A lesson's
    /// mapping is known to be right, and a shrunk run has too few responses to tell.
    #[cfg_attr(target_family = "wasm", allow(dead_code, reason = "a browser runs no servers"))]
    pub(crate) checks_mapping: bool,
    /// End the load of servers on the shims once the history has a violation.
    #[cfg_attr(target_family = "wasm", allow(dead_code, reason = "a browser runs no servers"))]
    pub(crate) stops_early: bool,
    pub(crate) detail: RunDetail,
}

/// How much is saved of a run of simulated servers. All levels have the same hash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum RunDetail {
    /// No activity, diagrams or fingerprints of programs. A run that does not hold is discarded.
    Brief,
    /// Everything but source lines, which a replay adds if the run needs a story.
    #[default]
    Usual,
    /// Everything, for a run that is expected to fail, or that the user wants to examine.
    WithLines,
}

/// A trace writer that also prints the messages to stderr.
pub(super) struct MessageLogger {
    trace: Box<dyn Write>,
    options: LogOptions,
    /// The incomplete line written so far.
    partial_line: Vec<u8>,
    /// Sender and body of each message in flight, keyed by its trace line number.
    in_flight: BTreeMap<u64, (String, String)>,
}

impl MessageLogger {
    /// Wraps `trace`, or returns it unchanged if no messages are to be printed.
    pub(super) fn wrap(trace: Box<dyn Write>, options: LogOptions) -> Box<dyn Write> {
        if !options.sent && !options.received {
            return trace;
        }
        Box::new(Self { trace, options, partial_line: Vec::new(), in_flight: BTreeMap::new() })
    }

    fn log_line(&mut self, line: &Line<'_>) {
        let seconds = format!("t={}.{:03}s", line.t / 1_000_000_000, line.t / 1_000_000 % 1_000);
        let here = &line.a;
        match (line.k, line.body, &line.to, line.of) {
            (Kind::Send, Some(body), Some(to), _) => {
                // For a binary body, print its text representation.
                let body = line.text.as_deref().unwrap_or_else(|| body.get());
                if self.options.sent {
                    print_stderr(&escape_for_display(&format!("{seconds} {here} → {to} {body}")));
                }
                if self.options.received && line.fate.is_none() {
                    self.in_flight.insert(line.e, (here.to_string(), body.to_owned()));
                }
            }
            (Kind::Recv | Kind::Lost, _, _, Some(of)) => {
                let sent = self.in_flight.remove(&of);
                if let (Kind::Recv, Some((from, body))) = (line.k, sent) {
                    print_stderr(&escape_for_display(&format!("{seconds} {here} ← {from} {body}")));
                }
            }
            _ => {}
        }
    }
}

impl Write for MessageLogger {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.trace.write(bytes)?;
        for piece in bytes[..count].split_inclusive(|&b| b == b'\n') {
            self.partial_line.extend_from_slice(piece);
            if piece.ends_with(b"\n") {
                let whole = std::mem::take(&mut self.partial_line);
                // The header line is not an event, so it fails to parse and is skipped.
                if let Ok(line) = serde_json::from_slice(&whole) {
                    self.log_line(&line);
                }
            }
        }
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.trace.flush()
    }
}
