//! The lines to and from a [`StandaloneProcess`](crate::StandaloneProcess).

use std::fs::File;
use std::time::Duration;

use super::pipes::Pipes;
use super::pool::PooledChannel;
use super::{Guard, ProcessPool, ProcessSpec};
use crate::host::process::standalone::StandaloneError;

/// Dropping this value kills the incarnation.
#[derive(Debug)]
pub(crate) enum LineChannel {
    Own(Pipes),
    Pooled(Box<PooledChannel>),
}

impl LineChannel {
    pub(crate) fn open(
        spec: &ProcessSpec,
        variables: &[(&str, String)],
        log: File,
        guard: Option<Guard>,
    ) -> Result<Self, StandaloneError> {
        Pipes::open(spec, variables, log, guard).map(Self::Own)
    }

    pub(crate) fn open_in_pool(
        spec: &ProcessSpec,
        variables: &[(&str, String)],
        log: File,
        pool: &ProcessPool,
    ) -> Result<Self, StandaloneError> {
        Ok(Self::Pooled(PooledChannel::open(spec, variables, log, pool)?.into()))
    }

    pub(crate) fn exit_status(&mut self) -> Option<String> {
        match self {
            Self::Own(pipes) => pipes.exit_status(),
            Self::Pooled(_) => None,
        }
    }

    pub(crate) fn write_line(&mut self, line: String) {
        match self {
            Self::Own(pipes) => pipes.write_line(line),
            Self::Pooled(channel) => channel.write_line(&line),
        }
    }

    /// Returns `None` if no line arrives in time.
    pub(crate) fn read_line(
        &mut self,
        timeout: Duration,
    ) -> Result<Option<Vec<u8>>, StandaloneError> {
        match self {
            Self::Own(pipes) => pipes.read_line(timeout),
            Self::Pooled(channel) => channel.read_line().map(Some),
        }
    }
}
