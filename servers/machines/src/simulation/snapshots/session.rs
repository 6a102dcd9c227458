//! One run's use of the snapshots.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use squall_kernel::{Config, Frame, Segment, Turn};

use super::super::live::{LiveMachine, Reply, Request};
use super::{BYTES_MAX, Image, Snapshot, Snapshots, Step};
use crate::source_lines::LineReader;

/// The limit on a run's recorded steps. Beyond it, the run takes no further snapshot.
const RECORDED_BYTES_MAX: usize = 128 << 20;

/// The machines of a run, which exist only once no snapshot can answer for them.
pub(in super::super) struct Session {
    root: PathBuf,
    configs: Vec<Config>,
    is_cancelled: fn() -> bool,
    live: Option<Vec<LiveMachine>>,
    cache: Option<Snapshots>,
    /// The steps so far, as long as a later snapshot may need them.
    steps: Vec<Arc<Step>>,
    recorded_bytes: usize,
    is_recording: bool,
    /// The snapshots whose steps begin with `steps`.
    candidates: Vec<Arc<Snapshot>>,
    /// The snapshots that the run has passed or taken, in order.
    passed: Vec<Arc<Snapshot>>,
    /// The numbers of steps after which a snapshot was wanted while the machines did not exist.
    postponed: Vec<usize>,
    /// When the machines were last restored or saved.
    running_since: Instant,
}

impl Session {
    pub(in super::super) fn new(
        root: PathBuf,
        configs: Vec<Config>,
        cache: Option<Snapshots>,
        is_cancelled: fn() -> bool,
    ) -> Self {
        let cache = cache.filter(|cache| cache.obstacle().is_none());
        let mut candidates = cache.as_ref().map_or(Vec::new(), |it| it.lock().snapshots.clone());
        candidates.retain(|snapshot| snapshot.image.has_machines(&configs));
        Self {
            root,
            configs,
            is_cancelled,
            live: None,
            is_recording: cache.is_some(),
            cache,
            steps: Vec::new(),
            recorded_bytes: 0,
            candidates,
            passed: Vec::new(),
            postponed: Vec::new(),
            running_since: Instant::now(),
        }
    }

    /// See [`LiveMachine::execute`].
    pub(in super::super) fn execute(
        &mut self,
        machine: usize,
        request: Request,
        lines: Option<&mut LineReader>,
    ) -> Result<Reply, String> {
        if self.live.is_none() {
            if let Some(reply) = self.recorded_reply(machine, &request) {
                return Ok(reply);
            }
            self.catch_up().inspect_err(|why| self.disable(format!("a restored server {why}")))?;
        }
        let reply = self.execute_live(machine, &request, lines)?;
        if self.is_recording && self.recorded_bytes <= RECORDED_BYTES_MAX {
            self.record(Arc::new(Step { machine, request, reply: reply.clone() }));
        }
        Ok(reply)
    }

    /// Takes a snapshot, unless the run has just passed one.
    pub(in super::super) fn save(&mut self) {
        match self.live {
            None => self.postponed.push(self.steps.len()),
            Some(_) => self.save_after(self.steps.len()),
        }
    }

    /// Declares that the run will not call [`Session::save`] again.
    pub(in super::super) const fn stop_recording(&mut self) {
        self.is_recording = false;
    }

    fn execute_live(
        &mut self,
        machine: usize,
        request: &Request,
        lines: Option<&mut LineReader>,
    ) -> Result<Reply, String> {
        let machines = self.live.as_mut().expect("the machines exist");
        machines[machine].execute(request, lines, self.is_cancelled)
    }

    fn record(&mut self, step: Arc<Step>) {
        if let (Request::Turn(input), Reply::Turn(output)) = (&step.request, &step.reply) {
            self.recorded_bytes +=
                size_of::<Step>() + size_of_frames(input) + size_of_frames(output);
        }
        self.steps.push(step);
    }

    fn recorded_reply(&mut self, machine: usize, request: &Request) -> Option<Reply> {
        let index = self.steps.len();
        self.passed.extend(self.candidates.iter().find(|it| it.steps.len() == index).cloned());
        let matches = |step: &Arc<Step>| step.machine == machine && step.request == *request;
        self.candidates.retain(|snapshot| snapshot.steps.get(index).is_some_and(matches));
        let step = Arc::clone(&self.candidates.first()?.steps[index]);
        self.record(Arc::clone(&step));
        Some(step.reply.clone())
    }

    /// Creates the machines, and repeats the steps since the last snapshot on them.
    fn catch_up(&mut self) -> Result<(), String> {
        let start = |config: &Config| LiveMachine::start(&self.root, config.clone());
        let machines = match (self.passed.last(), &self.cache) {
            (Some(base), Some(cache)) => {
                cache.lock().branches += 1;
                base.image.restore(&self.root, &self.configs)
            }
            _ => self.configs.iter().map(start).collect(),
        };
        self.live = Some(machines.map_err(|error| format!("did not start: {error}"))?);
        self.running_since = Instant::now();
        self.mark_passed_as_used();
        for index in self.passed.last().map_or(0, |base| base.steps.len())..=self.steps.len() {
            if self.postponed.contains(&index) {
                self.save_after(index);
            }
            if let Some(step) = self.steps.get(index).cloned()
                && self.execute_live(step.machine, &step.request, None)? != step.reply
            {
                return Err("responded differently to the same input".to_owned());
            }
        }
        Ok(())
    }

    /// The earliest snapshot serves the most runs, so it is removed last.
    fn mark_passed_as_used(&self) {
        if let Some(cache) = &self.cache {
            self.passed.iter().rev().for_each(|snapshot| cache.mark_used(snapshot));
        }
    }

    fn save_after(&mut self, steps: usize) {
        let (Some(cache), Some(machines)) = (&self.cache, &mut self.live) else { return };
        // Real time decides only what is cached, so it cannot change a run.
        let cost = self.passed.last().map_or(Duration::ZERO, |base| base.image.save_time);
        let is_too_large = self.passed.last().is_some_and(|it| it.image.bytes > BYTES_MAX / 3);
        if self.running_since.elapsed() < cost || is_too_large {
            return;
        }
        let parent = cache.lock().dir.clone();
        let image = match self.recorded_bytes > RECORDED_BYTES_MAX {
            true => Err(std::io::Error::other("the servers exchange too much data as they start")),
            false => Image::save(&parent, &self.root, &self.configs, machines),
        };
        match image {
            Ok(mut image) => {
                image.bytes += self.recorded_bytes as u64;
                let snapshot = Arc::new(Snapshot { steps: self.steps[..steps].to_vec(), image });
                self.mark_passed_as_used();
                cache.insert(Arc::clone(&snapshot));
                // Only these two are needed from now on, and the others may be due for removal.
                self.passed.truncate(1);
                self.passed.push(snapshot);
            }
            Err(error) if self.passed.is_empty() => self.disable(error.to_string()),
            Err(_) => {}
        }
        self.running_since = Instant::now();
    }

    fn disable(&mut self, reason: String) {
        if let Some(cache) = self.cache.take().filter(|_| !(self.is_cancelled)()) {
            cache.disable(reason);
        }
    }
}

fn size_of_frames(turn: &Turn) -> usize {
    let payload = |frame: &Frame| match frame {
        Frame::Segment { segment: Segment::Data { bytes }, .. }
        | Frame::Datagram { bytes, .. }
        | Frame::Log { bytes, .. } => bytes.len(),
        _ => 0,
    };
    turn.frames.capacity() * size_of::<Frame>() + turn.frames.iter().map(payload).sum::<usize>()
}
