//! Takes the incarnations of one node from the pool, and abandons the run if one fails.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::super::now;
use super::super::sleep::SleepDetector;
use super::worker::Worker;
use super::{PoolState, ProcessPool};
use crate::host::process::log::Stderr;
use crate::host::process::turn_host::{OutputReceiver, Transport, TurnError};
use crate::host::{Output, ProcessSpec};

/// Timeout for one turn, after which the run is abandoned.
const TURN_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct PooledTransport {
    pool: Arc<PoolState>,
    is_abandoned: Arc<AtomicBool>,
    worker: Option<Worker>,
    detects_sleep: bool,
    sleep_detector: Option<SleepDetector>,
}

impl PooledTransport {
    pub(super) fn new(pool: &ProcessPool) -> Self {
        Self {
            pool: Arc::clone(&pool.state),
            is_abandoned: Arc::clone(&pool.is_abandoned),
            worker: None,
            detects_sleep: false,
            sleep_detector: None,
        }
    }

    /// Passes on output until `receive` has enough, and leaves the unsent input in `input`.
    pub(super) fn exchange_part(
        &mut self,
        input: &mut &[u8],
        receive: OutputReceiver<'_>,
    ) -> Result<(), TurnError> {
        let worker = self.worker.as_mut().ok_or(TurnError::NotStarted)?;
        worker.exchange(input, TURN_TIMEOUT, receive).map_err(|_| TurnError::Unresponsive)
    }

    pub(super) fn abandon(&mut self) {
        self.worker = None;
        self.is_abandoned.store(true, Ordering::Relaxed);
    }
}

impl Transport for PooledTransport {
    fn start(&mut self, spec: &ProcessSpec, variables: &[(&str, String)]) -> Result<(), TurnError> {
        // A hunt has examined its programs before, and a shim simulates their sleeps.
        self.detects_sleep = !spec.is_in_hunt() && !spec.has_shim();
        self.sleep_detector = None;
        self.worker =
            Some(Worker::start(&self.pool, spec, variables).ok_or(TurnError::NotStarted)?);
        Ok(())
    }

    fn exchange(&mut self, mut input: &[u8], receive: OutputReceiver<'_>) -> Result<(), TurnError> {
        // A launcher shares its pipe with its copies, so the pipe cannot be closed.
        if input.is_empty() {
            return Err(TurnError::InputClosed);
        }
        if !self.detects_sleep {
            return self.exchange_part(&mut input, receive);
        }

        let begun = now();
        self.exchange_part(&mut input, receive)?;
        let Some(detector) = &mut self.sleep_detector else {
            self.sleep_detector = self.worker.as_ref().map(|it| SleepDetector::start(it.copy_id()));
            return Ok(());
        };
        match detector.record_turn(now().duration_since(begun)) {
            Some(_) => Err(TurnError::NeedsRealTime),
            None => Ok(()),
        }
    }

    fn stop(&mut self) {
        if let Some(worker) = self.worker.take() {
            self.pool.release(worker);
        }
    }

    fn fail(&mut self, _: TurnError, _: Option<&mut Stderr>, out: &mut Vec<Output>) {
        self.abandon();
        out.push(Output::Done);
    }
}
