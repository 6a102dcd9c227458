//! The parts of a host that a rule needs to run a cluster in place of one service.

use std::path::{Path, PathBuf};

use mlua::{Error, Result};
use squall_history::observations::ObservationLog;

use super::ProgramHost;
use crate::project::Engine;
use crate::rules::TestedProgram;

impl ProgramHost {
    /// Returns the script that starts the service's programs, and their engine.
    pub(in crate::rules) fn launcher(&self) -> Result<(PathBuf, Engine)> {
        match &self.subject {
            TestedProgram::Service(launcher, engine) => Ok((launcher.clone(), *engine)),
            TestedProgram::Node(_) => Err(Error::runtime("only a service can form a cluster")),
        }
    }

    pub(in crate::rules) fn share_pool(&self) -> Option<squall_world::ProcessPool> {
        self.pool.as_ref().map(squall_world::ProcessPool::share)
    }

    /// Returns the rule's temporary directory.
    pub(in crate::rules) fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Removes the single service's machine. Returns the log for the cluster, if it is recorded.
    pub(in crate::rules) fn switch_to_cluster(
        &mut self,
        names: &[String],
    ) -> Option<ObservationLog> {
        self.kill();
        self.service = None;
        self.is_cluster = true;

        let recorded = self.recorded.as_mut()?;
        drop(recorded.update());
        recorded.cluster_nodes = names.to_vec();
        recorded.service.as_ref().map(|(log, _)| log.clone())
    }

    /// Tells the debugger that a node's next process starts with an empty disk.
    pub(in crate::rules) fn forget_service_disk(&self, name: &str) {
        if let Some(recorded) = &self.recorded {
            recorded.erase_disk(name, Path::new(name));
        }
    }
}
