//! Decides whether the kills of a hunt also discard a program's unsynced writes, and finds the
//! writes that bypass the file hooks.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use squall_world::{Bounds, CHECKPOINT_BYTES_MAX, End, Plan, World};

use super::Hunt;
use crate::plan::RunError;
use crate::plan::settings::Setting;
use crate::run::programs::process_spec;
use crate::run::runner::is_debug_log;
use crate::run::shim::{file_hooks, layer};
use crate::run::sync_log::{self, PowerLoss};
use crate::search::hunt::Depth;

/// How programs treat their files in a run without faults.
#[derive(Debug, Default)]
pub(super) struct FileUsage {
    pub(super) sync_usage: SyncUsage,
    /// Whether the plans need the knob `native_writes`.
    pub(super) has_native_writes: bool,
    /// See [`Hunt::hidden_writes`].
    hidden_writes: Option<String>,
}

/// The syncs that the hooks have seen.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) enum SyncUsage {
    /// The hooks cannot see their syncs, or the hunt has no use for them.
    #[default]
    Unknown,
    /// They sync, so they are meant to survive a power loss.
    Synced,
    /// They write this file, and sync nothing. They may be meant to survive only a kill, and a
    /// power loss would hide all their other bugs.
    NeverSynced(String),
}

impl Hunt {
    /// Returns a file that the programs write, if they were seen to sync nothing.
    #[must_use]
    pub fn unsynced_file(&self) -> Option<&str> {
        match &self.files.sync_usage {
            SyncUsage::NeverSynced(name) => Some(name),
            SyncUsage::Unknown | SyncUsage::Synced => None,
        }
    }

    /// Returns whether some kills also discard the programs' unsynced writes.
    #[must_use]
    pub fn has_power_loss(&self) -> bool {
        self.files.sync_usage == SyncUsage::Synced || self.settings.loses_power()
    }

    /// Returns which of the programs' writes a kill cannot interrupt, as the end of a sentence
    /// about kills, if a run without faults has shown any.
    #[must_use]
    pub fn hidden_writes(&self) -> Option<&str> {
        self.files.hidden_writes.as_deref()
    }

    /// Returns whether any program syncs a file in a run without faults.
    pub(super) fn syncs_files(&self) -> Result<bool, RunError> {
        if !self.uses_virtual_time() || self.real_time_reason.is_some() {
            return Ok(false);
        }

        let plan = self.plan_that_logs_syncs();
        let runner = self.lease_runner();
        runner.run(&plan, Bounds::WORKBENCH, World::run)?;
        let Some(dir) = runner.pool_dir() else { return Ok(false) };
        Ok(plan.nodes.iter().any(|node| sync_log::has_own_syncs(&dir.join("data").join(node))))
    }

    /// Performs a run without faults, in which the programs log their syncs.
    pub(super) fn observe_files(&self) -> Result<FileUsage, RunError> {
        let has_hooks = self.faults.iter().any(|fault| fault.needs_file_hooks());
        if !has_hooks || !self.settings.has_program() || !self.uses_virtual_time() {
            return Ok(FileUsage::default());
        }

        let plan = self.plan_that_logs_syncs();
        let runner = self.lease_runner();
        let report = runner.run(&plan, Bounds::WORKBENCH, World::run)?;
        let is_complete = report.end == End::Done && report.exits.is_empty();
        let Some(dir) = runner.pool_dir().filter(|_| is_complete) else {
            return Ok(FileUsage::default());
        };

        let is_full = self.depth == Depth::Full;
        let mut is_tracked = true;
        let mut has_syncs = false;
        let mut unsynced = Vec::new();
        let mut hidden_writes = None;
        for node in &plan.nodes {
            let data = dir.join("data").join(node);
            if !data.is_dir() {
                continue;
            }
            hidden_writes = hidden_writes.or_else(|| checkpoint_obstacle(&data));
            has_syncs |= sync_log::has_own_syncs(&data);

            let Ok(loss) = PowerLoss::apply(&data) else { return Ok(FileUsage::default()) };
            unsynced.extend(loss.truncated_files());
            let Some(file) = loss.untracked_file() else { continue };
            is_tracked = false;

            // The system-call layer sees every write, although it logs no sync.
            let is_watched = process_spec(&plan, node, dir.as_ref())?.is_some_and(|spec| {
                layer::runs(&spec) || is_full && file_hooks::can_watch_native_writes(&spec)
            });
            if !is_watched {
                let text =
                    format!("may miss the writes to {file}, which can bypass squall's hooks");
                hidden_writes.get_or_insert(text);
            }
        }

        let may_add_faults = is_full && !self.settings.is_fixed(Setting::Faults);
        let sync_usage = match unsynced.into_iter().find(|name| !is_debug_log(name)) {
            _ if !is_tracked || !may_add_faults => SyncUsage::Unknown,
            Some(name) if !has_syncs => SyncUsage::NeverSynced(name),
            _ => SyncUsage::Synced,
        };
        Ok(FileUsage { sync_usage, has_native_writes: is_full && !is_tracked, hidden_writes })
    }

    fn plan_that_logs_syncs(&self) -> Arc<Plan> {
        let mut plan = self.calibration_plan();
        plan.knobs.nodes.sync_log = true;
        Arc::new(plan)
    }
}

/// Returns why a data directory gets no checkpoints, as the end of a sentence about kills.
fn checkpoint_obstacle(data: &Path) -> Option<String> {
    let mut bytes = 0;
    let mut directories = vec![data.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).ok()?.flatten() {
            let metadata = entry.metadata().ok()?;
            if metadata.is_dir() {
                directories.push(entry.path());
            } else if metadata.is_file() {
                bytes += metadata.len();
            } else {
                return Some("cannot interrupt a step, since the data has a link or a pipe".into());
            }
        }
    }

    let limit = CHECKPOINT_BYTES_MAX >> 20;
    (bytes > CHECKPOINT_BYTES_MAX as u64)
        .then(|| format!("cannot interrupt a step once the data exceeds {limit} MiB"))
}
