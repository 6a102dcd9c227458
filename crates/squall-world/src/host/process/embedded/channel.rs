//! The lines to and from the embedded program of a [`StandaloneProcess`](crate::StandaloneProcess).

use std::collections::VecDeque;
use std::fs::File;
use std::io::Write;
use std::time::Duration;

use serde_json::json;
use squall_wire::parse_line;

use super::{EmbeddedProgram, Guard, ProcessPool, ProgramStatus, start_program};
use crate::host::process::protocol::{TIMER_SERVICE, TURN_MESSAGE, is_end_of_turn};
use crate::host::{LOG_BYTES_MAX, ProcessSpec, StandaloneError};

#[derive(Debug)]
pub(crate) struct LineChannel {
    program: Box<dyn EmbeddedProgram>,
    status: ProgramStatus,
    lines_sent: u64,
    output: VecDeque<Vec<u8>>,
    log: File,
    log_bytes: u64,
}

impl LineChannel {
    pub(crate) fn open(
        spec: &ProcessSpec,
        variables: &[(&str, String)],
        log: File,
        _: Option<Guard>,
    ) -> Result<Self, StandaloneError> {
        // Only virtual time adds variables.
        if variables.is_empty() {
            let why = "it needs real time, which a browser cannot provide";
            return Err(StandaloneError::Failed(why.to_owned()));
        }
        Ok(Self {
            program: start_program(spec, variables),
            status: ProgramStatus::Waiting,
            lines_sent: 0,
            output: VecDeque::new(),
            log,
            log_bytes: 0,
        })
    }

    pub(crate) fn open_in_pool(
        spec: &ProcessSpec,
        variables: &[(&str, String)],
        log: File,
        _: &ProcessPool,
    ) -> Result<Self, StandaloneError> {
        Self::open(spec, variables, log, None)
    }

    pub(crate) fn exit_status(&mut self) -> Option<String> {
        let ProgramStatus::Exited(code) = self.status else { return None };
        Some(format!("exit status: {code}"))
    }

    pub(crate) fn write_line(&mut self, line: String) {
        if self.status != ProgramStatus::Waiting {
            return;
        }
        let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
        self.status = self.program.turn(line.as_bytes(), &mut stdout, &mut stderr);
        self.lines_sent += 1;

        if self.log_bytes < LOG_BYTES_MAX {
            self.log_bytes += stderr.len() as u64;
            self.log.write_all(&stderr).ok();
        }
        self.output.extend(stdout.split_inclusive(|byte| *byte == b'\n').map(Vec::from));

        // A program without a library does not report the end of its turn.
        let last = self.output.back().and_then(|line| parse_line(line.trim_ascii_end()).ok());
        let has_reported =
            last.is_some_and(|it| is_end_of_turn(it.head.name.as_deref().unwrap_or(""), &it.dest));
        if self.status == ProgramStatus::Waiting && !has_reported {
            let body = json!({ "type": TURN_MESSAGE, "read": self.lines_sent });
            self.output
                .push_back(json!({ "dest": TIMER_SERVICE, "body": body }).to_string().into());
        }
    }

    /// Returns `None` at once if there is no line, since a program runs only during its turn.
    pub(crate) fn read_line(&mut self, _: Duration) -> Result<Option<Vec<u8>>, StandaloneError> {
        match self.output.pop_front() {
            None if self.exit_status().is_some() => {
                Err(StandaloneError::Failed("it has exited".to_owned()))
            }
            line => Ok(line),
        }
    }
}
