//! Runs many short plans on one thread, with the caller's node or with reused processes.

use std::cell::RefCell;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_collections::SortedSet;
use squall_node::Launcher;
use squall_world::{Bounds, Plan, ProcessPool, World};

use crate::plan::RunError;
use crate::run::builder::WorldBuilder;
use crate::run::launchers;
use crate::run::programs::add_pooled_nodes;
use crate::run::sandbox::{self, TempDir};

/// The files that the node libraries keep for themselves, without their extensions.
const LIBRARY_FILES: [&str; 7] =
    ["lives", "incarnation", "marks", "LOCK", "SPARE", "DURABLE", "JOURNAL"];

/// Builds Worlds whose programs come from a [`ProcessPool`].
#[derive(Debug, Default)]
pub(crate) struct Runner {
    uses_launchers: bool,
    own_node: Option<Launcher>,
    pool: RefCell<Option<(ProcessPool, TempDir)>>,
}

impl Runner {
    pub(crate) const fn new(uses_launchers: bool, own_node: Option<Launcher>) -> Self {
        Self { uses_launchers, own_node, pool: RefCell::new(None) }
    }

    /// Builds a plan's World with ordinary processes.
    pub(crate) fn build(&self, plan: &Arc<Plan>, bounds: Bounds) -> Result<World, RunError> {
        super::build_with(plan, bounds, self.own_node.clone())
    }

    /// Builds a plan's World, and passes it to `drive`. If a program misbehaves, calls `drive`
    /// again with ordinary processes, whose hosts explain the problem.
    pub(crate) fn run<T>(
        &self,
        plan: &Arc<Plan>,
        bounds: Bounds,
        drive: impl Fn(World) -> T,
    ) -> Result<T, RunError> {
        if plan.has_program() {
            let mut slot = self.pool.borrow_mut();
            let (pool, dir) = match &mut *slot {
                Some(pool) => pool,
                None => slot.insert(self.create_pool()?),
            };
            let data = dir.path().join("data");
            let mut build = WorldBuilder::new(plan, bounds)?;
            build.own_node.clone_from(&self.own_node);
            let result = drive(add_pooled_nodes(build, plan, pool, &data, None)?);
            if !pool.take_abandoned_flag() {
                return Ok(result);
            }
        }
        self.build(plan, bounds).map(drive)
    }

    /// Returns whether its nodes may come from the [shared launchers](launchers).
    pub(crate) const fn may_share_launchers(&self) -> bool {
        self.uses_launchers && self.own_node.is_none()
    }

    fn create_pool(&self) -> Result<(ProcessPool, TempDir), RunError> {
        if self.may_share_launchers()
            && let Some(pool) = launchers::share_pool()
        {
            return Ok(pool);
        }
        sandbox::create_pool(self.uses_launchers)
    }

    pub(crate) fn pool_dir(&self) -> Option<PathBuf> {
        self.pool.borrow().as_ref().map(|(_, dir)| dir.path().to_owned())
    }

    /// Returns the files that the programs of the last pooled run left in their data directories.
    pub(crate) fn stored_files(&self) -> Vec<String> {
        let pool = self.pool.borrow();
        pool.iter().flat_map(|(_, it)| stored_files(&it.path().join("data"))).collect()
    }
}

/// Returns the distinct names of those files.
pub(super) fn stored_files(data: &Path) -> Vec<String> {
    let nodes = fs::read_dir(data).into_iter().flatten().flatten();
    let files = nodes.flat_map(|node| fs::read_dir(node.path())).flatten().flatten();
    let is_of_library = |path: &Path| {
        path.file_stem().and_then(OsStr::to_str).is_some_and(|it| LIBRARY_FILES.contains(&it))
    };
    let own = files.filter(|file| !is_of_library(&file.path()));
    let names = own.map(|file| file.file_name().to_string_lossy().into_owned());
    names.collect::<SortedSet<_>>().into_iter().collect()
}

/// Programs that were written for Maelstrom often log to their working directory, and are not meant
/// to survive a restart.
pub(crate) fn is_debug_log(name: &str) -> bool {
    const DATA_WORDS: [&str; 11] = [
        "wal", "raft", "journal", "commit", "data", "state", "store", "redo", "oplog", "txn",
        "append",
    ];
    let name = name.to_lowercase();
    let has = |words: &[&str]| words.iter().any(|word| name.contains(word));
    has(&["err", "debug", "logs", ".log", "log.txt", ".out"]) && !has(&DATA_WORDS)
}
