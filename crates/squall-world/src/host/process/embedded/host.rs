//! The host for a node that an embedded interpreter runs.

use std::any::Any;
use std::fmt;
use std::io::Write;
use std::sync::Arc;

use super::{EmbeddedProgram, ProgramStatus, start_program};
use crate::host::process::findings::{HANG_HELP, HANG_STATUS, STDERR_TAIL_LINES};
use crate::host::process::language::Language;
use crate::host::process::lines::truncate_line;
use crate::host::process::log::{Log, Stderr};
use crate::host::process::now;
use crate::host::process::stdout_parser::NodeInfo;
use crate::host::process::turn_host::{OutputReceiver, Stream, Transport, TurnError, TurnHost};
use crate::host::{Host, HostIdentity, Output, ProcessSpec};

/// The settings of a node's host.
pub struct ProcessHost(TurnHost<EmbeddedTransport>);

struct EmbeddedTransport {
    node: NodeInfo,
    program: Option<Box<dyn EmbeddedProgram>>,
    status: ProgramStatus,
    /// The start of the input in which the program failed.
    last_input: String,
    uses_virtual_time: bool,
    /// The time of all output, since the log is not rate-limited.
    created_at: std::time::Instant,
    _keep_alive: Option<Arc<dyn Any + Send + Sync>>,
}

#[allow(missing_docs, reason = "the native type documents the methods")]
impl ProcessHost {
    pub(super) fn new(
        spec: ProcessSpec,
        identity: &HostIdentity,
        log: Box<dyn Write + Send>,
    ) -> Self {
        let language = Language::guess(&spec.program, &spec.args);
        let node = NodeInfo { actor: identity.actor, name: identity.name.clone(), language };
        let transport = EmbeddedTransport {
            node: node.clone(),
            program: None,
            status: ProgramStatus::Waiting,
            last_input: String::new(),
            uses_virtual_time: false,
            created_at: now(),
            _keep_alive: None,
        };

        let mut log = Log::new(log);
        log.is_rate_limited = false;
        Self(TurnHost::new(transport, spec, node, log))
    }

    pub fn with_turn_protocol(mut self, _: bool) -> Self {
        self.0.transport.uses_virtual_time = true;
        self
    }

    /// Records nothing, because only `squall replay --node` reads the input, with a process.
    pub fn with_input_log(self, _: Box<dyn Write + Send>) -> Self {
        self
    }

    pub fn with_keep_alive(mut self, what: Arc<dyn Any + Send + Sync>) -> Self {
        self.0.transport._keep_alive = Some(what);
        self
    }

    pub fn boxed(self) -> Box<dyn Host> {
        Box::new(self.0)
    }
}

impl Transport for EmbeddedTransport {
    fn start(&mut self, spec: &ProcessSpec, variables: &[(&str, String)]) -> Result<(), TurnError> {
        if !self.uses_virtual_time {
            return Err(TurnError::NeedsRealTime);
        }
        self.program = Some(start_program(spec, variables));
        Ok(())
    }

    fn exchange(&mut self, input: &[u8], receive: OutputReceiver<'_>) -> Result<(), TurnError> {
        let program = self.program.as_mut().ok_or(TurnError::NotStarted)?;
        let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
        self.status = program.turn(input, &mut stdout, &mut stderr);

        if !stderr.is_empty() {
            receive(Stream::Stderr, &stderr, self.created_at);
        }
        receive(Stream::Stdout, &stdout, self.created_at);

        if self.status == ProgramStatus::Waiting {
            return Ok(());
        }
        self.last_input = truncate_line(input.trim_ascii_end());
        Err(TurnError::Unresponsive)
    }

    fn stop(&mut self) {
        self.program = None;
    }

    fn fail(&mut self, error: TurnError, stderr: Option<&mut Stderr>, out: &mut Vec<Output>) {
        self.stop();
        let node = &self.node;
        match (error, self.status) {
            (TurnError::Flood, _) => node.report_flood(out),
            // An exit would overtake the response that the program has just flushed.
            (TurnError::InputClosed, _) => {}
            (TurnError::Unresponsive, ProgramStatus::Exited(code)) => {
                let tail = stderr.map_or_else(String::new, |stderr| {
                    stderr.finish();
                    stderr.tail.last_lines(STDERR_TAIL_LINES)
                });
                let status = format!("exit status {code}");
                out.push(node.exit_finding(&status, &self.last_input, tail));
                out.push(Output::Exit { actor: node.actor, status });
            }
            (TurnError::Unresponsive, _) => {
                out.push(node.hang_finding(self.last_input.clone(), HANG_HELP));
                node.end_run(HANG_STATUS, out);
            }
            (TurnError::NeedsRealTime, _) => {
                let what = "the node needs real time, which a browser cannot provide".to_owned();
                let help = "wait only with the library's timers, or continue on your computer";
                out.push(node.finding("SQ06", String::new(), what, help));
                node.end_run("killed because it needs real time", out);
            }
            (TurnError::NotStarted, _) => {
                let what = "cannot create the node's directory".to_owned();
                out.push(node.finding("SQ09", String::new(), what, "reload the page"));
                node.end_run("not started", out);
            }
        }
    }
}

impl fmt::Debug for ProcessHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProcessHost").finish_non_exhaustive()
    }
}
