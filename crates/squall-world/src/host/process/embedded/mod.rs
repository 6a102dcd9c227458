//! Programs in a browser, where the page's interpreters take the place of processes.
//!
//! A turn is one synchronous call, which ends when the program waits for more input. Every program
//! therefore supports virtual time, and none can run in real time. The types have the names and
//! methods of their native counterparts.

mod channel;
mod host;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use serde_json::{Map, Value, json};

pub(super) use self::channel::LineChannel;
pub use self::host::ProcessHost;
use super::{HostIdentity, ProbeResult, ProcessSpec, SpawnMode};
use crate::host::Host;

/// One incarnation of a program. Dropping it kills the program.
pub trait EmbeddedProgram: Debug {
    /// Runs the program until it has handled `input`, which is empty at the end of the file.
    /// Appends what it writes meanwhile.
    fn turn(&mut self, input: &[u8], stdout: &mut Vec<u8>, stderr: &mut Vec<u8>) -> ProgramStatus;
}

/// The state of a program after a turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProgramStatus {
    /// It waits for input.
    Waiting,
    /// It has exited with this code.
    Exited(i32),
    /// It was stopped because the turn took too long.
    TimedOut,
}

/// Starts a program, given its `program`, `args`, `cwd` and `env`.
type ProgramFactory = fn(&Value) -> Box<dyn EmbeddedProgram>;

static FACTORY: OnceLock<ProgramFactory> = OnceLock::new();

/// Sets the function that starts programs. Only the first call has an effect.
pub fn set_program_factory(start: ProgramFactory) {
    FACTORY.set(start).ok();
}

fn start_program(spec: &ProcessSpec, variables: &[(&str, String)]) -> Box<dyn EmbeddedProgram> {
    let mut env = Map::new();
    for (name, value) in spec.environment(variables) {
        env.insert(name.to_string_lossy().into(), value.to_string_lossy().into());
    }
    let args: Vec<_> = spec.args.iter().map(|arg| arg.to_string_lossy()).collect();

    let start = FACTORY.get().expect("the embedder sets the factory before any run");
    start(&json!({
        "program": spec.program_path().to_string_lossy(),
        "args": args,
        "cwd": spec.working_dir().to_string_lossy(),
        "env": env,
    }))
}

pub(super) const fn probe(_: &ProcessSpec, _: &[String], _: bool) -> ProbeResult {
    ProbeResult::Turns
}

/// A guard with nothing to do, since neither programs nor files outlive squall.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Guard;

/// The programs of one run.
#[derive(Debug)]
#[non_exhaustive]
pub struct Processes;

/// The programs of a search. Starting one is always cheap, so no run is ever abandoned.
#[derive(Debug)]
#[non_exhaustive]
pub struct ProcessPool;

#[allow(missing_docs, reason = "the native type documents the methods")]
impl Guard {
    pub const fn register_dir(&mut self, _: &Path) {}
}

#[allow(missing_docs, reason = "the native type documents the methods")]
impl Processes {
    pub const fn new(_: Option<Guard>, _: SpawnMode) -> io::Result<Self> {
        Ok(Self)
    }

    pub fn create_host(
        &self,
        spec: ProcessSpec,
        identity: HostIdentity,
        log: Box<dyn Write + Send>,
    ) -> ProcessHost {
        ProcessHost::new(spec, &identity, log)
    }

    pub const fn shutdown(self) -> usize {
        0
    }
}

#[allow(missing_docs, reason = "the native type documents the methods")]
impl ProcessPool {
    pub const IS_FASTER: bool = false;

    pub const fn new(_: Option<Guard>, _: &Path, _: bool) -> Self {
        Self
    }

    pub fn create_host(&self, spec: ProcessSpec, identity: &HostIdentity) -> Box<dyn Host> {
        ProcessHost::new(spec, identity, Box::new(io::sink())).with_turn_protocol(true).boxed()
    }

    pub fn create_recorded_host(
        &self,
        spec: ProcessSpec,
        identity: &HostIdentity,
        log: Box<dyn Write + Send>,
        _: Box<dyn Write + Send>,
    ) -> Box<dyn Host> {
        ProcessHost::new(spec, identity, log).with_turn_protocol(true).boxed()
    }

    pub const fn share(&self) -> Self {
        Self
    }

    #[must_use]
    pub const fn with_reuse(self) -> Self {
        self
    }

    pub const fn reuse_count(&self) -> u64 {
        0
    }

    pub const fn stop_reusing(&self) -> bool {
        false
    }

    pub const fn unpin_thread() {}

    pub const fn pin_thread() {}

    pub fn temp_dir() -> PathBuf {
        std::env::temp_dir()
    }

    pub const fn take_abandoned_flag(&self) -> bool {
        false
    }
}
