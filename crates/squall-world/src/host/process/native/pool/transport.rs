//! Takes the incarnations of one node from the pool, and abandons the run if one fails.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::PoolState;
use super::worker::Worker;
use crate::host::process::log::Stderr;
use crate::host::process::turn_host::{OutputReceiver, Transport, TurnError};
use crate::host::{Output, ProcessSpec};

/// Timeout for one turn, after which the run is abandoned.
const TURN_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct PooledTransport {
    pool: Arc<PoolState>,
    worker: Option<Worker>,
}

impl PooledTransport {
    pub(super) const fn new(pool: Arc<PoolState>) -> Self {
        Self { pool, worker: None }
    }
}

impl Transport for PooledTransport {
    fn start(&mut self, spec: &ProcessSpec, variables: &[(&str, String)]) -> Result<(), TurnError> {
        self.worker =
            Some(Worker::start(&self.pool, spec, variables).ok_or(TurnError::NotStarted)?);
        Ok(())
    }

    fn exchange(&mut self, input: &[u8], receive: OutputReceiver<'_>) -> Result<(), TurnError> {
        // A launcher shares its pipe with its copies, so the pipe cannot be closed.
        if input.is_empty() {
            return Err(TurnError::InputClosed);
        }
        let worker = self.worker.as_mut().ok_or(TurnError::NotStarted)?;
        worker.exchange(input, TURN_TIMEOUT, receive).map_err(|_| TurnError::Unresponsive)
    }

    fn stop(&mut self) {
        if let Some(worker) = self.worker.take() {
            self.pool.release(worker);
        }
    }

    fn fail(&mut self, _: TurnError, _: Option<&mut Stderr>, out: &mut Vec<Output>) {
        if let Some(worker) = self.worker.take() {
            self.pool.discard(worker);
        }
        self.pool.is_abandoned.store(true, Ordering::Relaxed);
        out.push(Output::Done);
    }
}
