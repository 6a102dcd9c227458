//! The lines to and from a [`StandaloneProcess`](crate::StandaloneProcess) that comes from a pool.

use std::collections::VecDeque;
use std::fmt;
use std::fs::File;
use std::io::{BufRead, Write};

use serde_json::Value;

use super::ProcessPool;
use super::transport::PooledTransport;
use crate::host::process::interrupt::is_interrupted;
use crate::host::process::protocol::{TIMER_SERVICE, TURN_MESSAGE};
use crate::host::process::standalone::StandaloneError;
use crate::host::process::turn_host::{Stream, Transport};
use crate::host::process::{LINE_BYTES_MAX, LOG_BYTES_MAX, ProcessSpec};

pub(crate) struct PooledChannel {
    transport: PooledTransport,
    log: File,
    log_bytes: u64,
    /// The input that is sent with the next read.
    input: Vec<u8>,
    output: VecDeque<u8>,
    last_line: Vec<u8>,
}

impl PooledChannel {
    pub(crate) fn open(
        spec: &ProcessSpec,
        variables: &[(&str, String)],
        log: File,
        pool: &ProcessPool,
    ) -> Result<Self, StandaloneError> {
        let mut channel = Self {
            transport: PooledTransport::new(pool),
            log,
            log_bytes: 0,
            input: Vec::new(),
            output: VecDeque::new(),
            last_line: Vec::new(),
        };
        channel.transport.start(spec, variables).map_err(|_| channel.abandon())?;
        Ok(channel)
    }

    pub(crate) fn write_line(&mut self, line: &str) {
        self.input.extend_from_slice(line.as_bytes());
    }

    pub(crate) fn read_line(&mut self) -> Result<Vec<u8>, StandaloneError> {
        if !self.output.contains(&b'\n') {
            self.fill_output()?;
        }

        self.last_line.clear();
        self.output.read_until(b'\n', &mut self.last_line).map_err(|_| self.abandon())?;
        Ok(self.last_line.clone())
    }

    /// Sends input until the output has a complete line.
    fn fill_output(&mut self) -> Result<(), StandaloneError> {
        let mut unsent = &self.input[..];
        let result = self.transport.exchange_part(&mut unsent, &mut |stream, bytes, _| {
            if stream == Stream::Stdout {
                self.output.extend(bytes);
                return bytes.contains(&b'\n') || self.output.len() > LINE_BYTES_MAX;
            }
            if self.log_bytes < LOG_BYTES_MAX {
                self.log_bytes += bytes.len() as u64;
                self.log.write_all(bytes).ok();
            }
            false
        });

        let sent = self.input.len() - unsent.len();
        self.input.drain(..sent);
        if result.is_err() || is_interrupted() { Err(self.abandon()) } else { Ok(()) }
    }

    /// Returns whether the program waits for input, and has no timer or thread of its own.
    fn is_between_turns(&self) -> bool {
        let message: Value = serde_json::from_slice(&self.last_line).unwrap_or_default();
        let body = &message["body"];
        message["dest"] == TIMER_SERVICE && body["type"] == TURN_MESSAGE && body["own"].is_null()
    }

    fn abandon(&mut self) -> StandaloneError {
        self.transport.abandon();
        StandaloneError::Failed("it needs a process of its own".to_owned())
    }
}

impl Drop for PooledChannel {
    fn drop(&mut self) {
        if self.is_between_turns() {
            self.transport.stop();
        }
    }
}

impl fmt::Debug for PooledChannel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PooledChannel").finish_non_exhaustive()
    }
}
