//! Decides whether the kills of a hunt also discard a program's unsynced writes, and finds the
//! writes that need runs of their own: those of a restart, and those that bypass the file hooks.

use std::fs;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use squall_world::{
    Bounds, CHECKPOINT_BYTES_MAX, End, LARGE_CHECKPOINT_BYTES_MAX, Plan, RecordKind, World,
};

use super::{Hunt, crash_plans, plans};
use crate::plan::RunError;
use crate::plan::settings::Setting;
use crate::run::clock::{describe_real_clock_use, findings};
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
    /// Whether the plans need the knob `large_data`.
    pub(super) has_large_data: bool,
    /// The result of [`checkpoint_obstacle`].
    obstacle: Option<String>,
    /// A file whose writes only the system-call layer can tell apart.
    unwatched_file: Option<String>,
    /// The result of [`Hunt::writes_at_restart`].
    writes_at_restart: OnceLock<bool>,
    /// The result of [`Hunt::kills_on_layer`].
    kills_on_layer: OnceLock<bool>,
    layer_power: LayerPower,
    /// The result of [`Hunt::try_power_on_layer`], which short hunts do not need.
    passes_layer_trial: OnceLock<bool>,
}

/// Whether some runs lose power on the system-call layer. Unlike the hooks, it sees the syncs of
/// native code, and can undo a rename or an overwrite.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum LayerPower {
    #[default]
    Unwanted,
    /// The hooks have seen the programs sync.
    Wanted,
    /// The hooks cannot see whether they do.
    WantedIfSynced,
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

    /// Describes the kills that the file hooks cannot produce, and what would allow them, if a run
    /// without faults has shown any. A run of the strategy `native-writes` has such kills.
    #[must_use]
    pub fn hidden_writes(&self) -> Option<String> {
        let FileUsage { obstacle, unwatched_file, .. } = &self.files;
        obstacle.clone().or_else(|| {
            let file = unwatched_file.as_ref()?;
            Some(format!("kills between the writes to {file} (a longer hunt, on Linux)"))
        })
    }

    /// Returns whether a restart can be killed between two changes. The first call performs a trial
    /// run.
    pub(super) fn writes_at_restart(&self) -> bool {
        if !self.settings.has_program() || !self.uses_virtual_time() {
            return false;
        }

        *self.files.writes_at_restart.get_or_init(|| {
            let plan = Arc::new(crash_plans::restart_trial_plan(self));
            let runner = self.lease_runner();
            let Ok(report) = runner.run(&plan, self.bounds(), World::run) else { return false };
            report.history.iter().any(|record| match record.what {
                RecordKind::Fault { event, .. } => {
                    plan.events[event].parameters.contains_key("on_restart")
                }
                _ => false,
            })
        })
    }

    /// Returns whether some runs have kills between writes on the system-call layer. The first call
    /// may perform a trial run.
    pub(super) fn kills_on_layer(&self) -> bool {
        let is_wanted = self.files.unwatched_file.is_some() && self.files.obstacle.is_none();
        if !is_wanted || squall_layer::executable().is_err() {
            return false;
        }

        *self.files.kills_on_layer.get_or_init(|| {
            let plan = Arc::new(crash_plans::layer_trial_plan(self));
            let runner = self.new_runner(false);
            let Ok(report) = runner.run(&plan, Bounds::WORKBENCH, World::run) else { return false };
            let is_complete = report.end == End::Done && report.exits.is_empty();
            is_complete && describe_real_clock_use(findings(&report)).is_none()
        })
    }

    /// Returns whether some runs lose power on the system-call layer. The first call may perform a
    /// trial run.
    pub(super) fn loses_power_on_layer(&self) -> bool {
        self.files.layer_power != LayerPower::Unwanted
            && squall_layer::executable().is_ok()
            && *self.files.passes_layer_trial.get_or_init(|| self.try_power_on_layer())
    }

    /// Returns whether the programs run on the layer, and are meant to survive a power loss. If
    /// they cannot run there, the hunt goes on without it, and the report lists what it left out.
    fn try_power_on_layer(&self) -> bool {
        let plan = Arc::new(plans::power_trial_plan(self));
        let runner = self.new_runner(false);
        let Ok(report) = runner.run(&plan, Bounds::WORKBENCH, World::run) else { return false };
        let is_complete = report.end == End::Done && report.exits.is_empty();
        if !is_complete || describe_real_clock_use(findings(&report)).is_some() {
            return false;
        }
        if self.files.layer_power == LayerPower::Wanted {
            return true;
        }

        // The run has ended with a power loss, so only synced data is left.
        let Some(dir) = runner.pool_dir() else { return false };
        let names = runner.stored_files();
        plan.nodes.iter().any(|node| {
            let data = dir.join("data").join(node);
            names.iter().any(|name| has_contents(&data.join(name)))
        })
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
        let mut files = FileUsage::default();
        for node in &plan.nodes {
            let data = dir.join("data").join(node);
            if !data.is_dir() {
                continue;
            }
            let bytes = copyable_bytes(&data);
            files.obstacle = files.obstacle.or_else(|| checkpoint_obstacle(bytes));
            files.has_large_data |= is_full && bytes > Some(CHECKPOINT_BYTES_MAX as u64);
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
                files.unwatched_file.get_or_insert(file);
            }
        }

        let may_add_faults = is_full && !self.settings.is_fixed(Setting::Faults);
        let sync_usage = match unsynced.into_iter().find(|name| !is_debug_log(name)) {
            _ if !is_tracked || !may_add_faults => SyncUsage::Unknown,
            Some(name) if !has_syncs => SyncUsage::NeverSynced(name),
            _ => SyncUsage::Synced,
        };
        let layer_power = if may_add_faults && has_syncs {
            LayerPower::Wanted
        } else if may_add_faults && !is_tracked {
            LayerPower::WantedIfSynced
        } else {
            LayerPower::Unwanted
        };
        Ok(FileUsage {
            sync_usage,
            has_native_writes: is_full && !is_tracked,
            layer_power,
            ..files
        })
    }

    fn plan_that_logs_syncs(&self) -> Arc<Plan> {
        let mut plan = self.calibration_plan();
        plan.knobs.nodes.sync_log = true;
        Arc::new(plan)
    }
}

/// Returns whether a path is a file that is not empty, or a directory with such a file below it.
fn has_contents(path: &Path) -> bool {
    let is_filled = |file: &Path| {
        fs::symlink_metadata(file).is_ok_and(|metadata| metadata.is_file() && metadata.len() > 0)
    };
    is_filled(path)
        || sync_log::list_files(path).is_ok_and(|files| files.iter().any(|file| is_filled(file)))
}

/// Returns the total size of a directory's files, or `None` if it has anything that checkpoints
/// cannot copy, such as a symbolic link.
fn copyable_bytes(data: &Path) -> Option<u64> {
    let mut bytes = 0;
    let mut directories = vec![data.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let Ok(metadata) = entry.metadata() else { continue };
            if metadata.is_dir() {
                directories.push(entry.path());
            } else if metadata.is_file() {
                bytes += metadata.len();
            } else {
                return None;
            }
        }
    }
    Some(bytes)
}

/// Describes the kills that are impossible for a result of [`copyable_bytes`], and the remedy.
fn checkpoint_obstacle(bytes: Option<u64>) -> Option<String> {
    let limit = LARGE_CHECKPOINT_BYTES_MAX >> 20;
    let remedy = match bytes {
        None => "keep links and pipes out of SQUALL_DATA".to_owned(),
        Some(bytes) if bytes > LARGE_CHECKPOINT_BYTES_MAX as u64 => {
            format!("keep the data below {limit} MiB")
        }
        Some(_) => return None,
    };
    Some(format!("kills within a step ({remedy})"))
}
