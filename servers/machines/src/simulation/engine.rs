//! The two ways to run the machines of a simulation.

use std::io;
use std::path::PathBuf;

use squall_kernel::Config;

use super::live::{Reply, Request};
use super::shims::ShimMachine;
use super::snapshots::Session;
use super::{Environment, Simulation};
use crate::source_lines::LineReader;

pub(super) enum Engine {
    /// The system-call layer, which has snapshots.
    Layer(Box<Session>),
    Shims(Vec<ShimMachine>),
}

impl Engine {
    /// The machines' private files are below `root`.
    pub(super) fn create(
        root: PathBuf,
        configs: Vec<Config>,
        environment: &Environment,
        is_cancelled: fn() -> bool,
    ) -> io::Result<Self> {
        let Some(launcher) = &environment.shims else {
            Simulation::check().map_err(io::Error::other)?;
            let session = Session::new(root, configs, environment.snapshots.clone(), is_cancelled);
            return Ok(Self::Layer(Box::new(session)));
        };
        let create = |config| {
            ShimMachine::create(
                &root,
                config,
                launcher.clone(),
                environment.observations.clone(),
                is_cancelled,
            )
        };
        configs.into_iter().map(create).collect::<Result<_, _>>().map(Self::Shims)
    }

    /// See [`LiveMachine::execute`](super::LiveMachine::execute).
    pub(super) fn execute(
        &mut self,
        machine: usize,
        request: Request,
        lines: Option<&mut LineReader>,
    ) -> Result<Reply, String> {
        match self {
            Self::Layer(session) => session.execute(machine, request, lines),
            Self::Shims(machines) => machines[machine].execute(request),
        }
    }

    /// Returns the run's use of the snapshots, if it can have any.
    pub(super) fn snapshots(&mut self) -> Option<&mut Session> {
        match self {
            Self::Layer(session) => Some(session),
            Self::Shims(_) => None,
        }
    }

    /// Returns whether programs see the same addresses, process IDs and paths in each run, so that
    /// their logs can be a part of its hash.
    pub(super) const fn has_repeatable_logs(&self) -> bool {
        matches!(self, Self::Layer(_))
    }
}
