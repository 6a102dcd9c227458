//! The faults that a hunt tries on real servers, and the reasons for leaving out the others.

use std::collections::BTreeSet;

use squall_servers::{ClusterFile, check_power_loss};
use squall_workbench::server_faults::{LOSE_RESPONSE, REDEPLOY, RESET, STALL, STALL_SYNC};
use squall_workbench::{POWER, Settings};
use squall_world::faults::{Family, Property};
use squall_world::knobs::Backend;

use super::faults::{KILL_BETWEEN_WRITES, LEADER_SUFFIX, family, has};

/// The faults of a hunt without `--nemesis`, if they apply to the cluster.
const DEFAULT_FAULTS: [&str; 11] = [
    LOSE_RESPONSE,
    "partition",
    POWER,
    "kill",
    "pause",
    "partition-one-way",
    KILL_BETWEEN_WRITES,
    RESET,
    STALL,
    STALL_SYNC,
    REDEPLOY,
];

/// What is known about the files that servers keep outside `{dir}`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ViewFiles {
    /// No private view holds them, so no fault may affect them.
    Unprotected,
    /// No run has shown any.
    Unseen,
    /// A run has shown some, or the user has chosen the faults.
    Assumed,
}

/// The faults of a hunt, and the others with the reason for leaving out each.
#[derive(Clone, Debug)]
pub(super) struct FaultChoice {
    pub(super) faults: Vec<String>,
    pub(super) left_out: Vec<(String, String)>,
}

pub(super) struct HuntedCluster<'a> {
    pub(super) file: &'a ClusterFile,
    pub(super) settings: &'a Settings,
    pub(super) network: Backend,
    pub(super) is_simulated: bool,
    pub(super) view_files: ViewFiles,
}

impl HuntedCluster<'_> {
    /// Returns the faults of a hunt without `--nemesis`.
    pub(super) fn choose(&self, all: &[&str], scheduled: BTreeSet<String>) -> FaultChoice {
        let faults = self.default_faults(scheduled);
        FaultChoice { left_out: self.left_out(all, &faults, false), faults }
    }

    /// Returns the default faults that apply, and the opt-in ones of the file's schedule.
    fn default_faults(&self, scheduled: BTreeSet<String>) -> Vec<String> {
        let usual = DEFAULT_FAULTS.into_iter().filter(|name| self.obstacle(name).is_none());
        let usual = usual.filter(|name| self.file.fault_commands().all(|it| it.0 != *name));
        let mut names: Vec<_> = usual.map(str::to_owned).collect();
        names.extend(Vec::from_iter(scheduled.into_iter().filter(|it| !names.contains(it))));
        names
    }

    /// Returns each of `all` faults that is not `hunted`, with the reason.
    pub(super) fn left_out(
        &self,
        all: &[&str],
        hunted: &[String],
        is_chosen: bool,
    ) -> Vec<(String, String)> {
        let usual = if is_chosen { "not in --nemesis" } else { "only on request, with --nemesis" };
        let is_hunted =
            |name: &str| hunted.iter().any(|it| it.trim_end_matches(LEADER_SUFFIX) == name);
        let reason = |name: &str| self.obstacle(name).unwrap_or_else(|| usual.to_owned());
        all.iter().filter(|it| !is_hunted(it)).map(|it| ((*it).to_owned(), reason(it))).collect()
    }

    /// Returns the reason why a fault cannot test these servers, if there is one.
    fn obstacle(&self, name: &str) -> Option<String> {
        if let Some(driver) = self.file.fault_intolerant_driver() {
            return Some(format!("the driver {driver} does not set tolerates_faults"));
        }
        if has(name, Property::NeedsVirtualTime) && !self.is_simulated {
            return Some("only in virtual time".to_owned());
        }
        if has(name, Property::NeedsPowerLoss)
            && !self.is_simulated
            && let Err(it) = check_power_loss(self.network)
        {
            return Some(format!("{}; try: {}", it.why, it.remedy));
        }
        let (retries, nodes) = (self.settings.retries, self.settings.nodes.len());
        let mut operations = self.file.operations().iter();
        let needs_files = has(name, Property::NeedsDataDirectory);
        let replaces_container = has(name, Property::ReplacesContainer);
        let text = match family(name) {
            _ if replaces_container && !self.file.is_compose() => "only for Compose files",
            _ if replaces_container && !self.is_simulated => {
                "in Docker, only on request, with --nemesis"
            }
            Family::Partition
            | Family::Loss
            | Family::Duplication
            | Family::Delay
            | Family::Reset
                if nodes == 1 =>
            {
                "there is only one node"
            }
            Family::Corruption if nodes < 3 => "corruption needs at least three nodes",
            Family::LostResponse if retries == 0 && operations.all(|it| it.max_retries(0) == 0) => {
                "the clients do not retry; see retries and retry in the cluster file"
            }
            family if needs_files && !self.file.uses_data_directory() => match self.view_files {
                _ if self.file.is_compose() => "no service has a volume of its own",
                ViewFiles::Unseen if family != Family::DiskFailure => {
                    "no server uses {dir}, or changed a file of its own in a trial run"
                }
                ViewFiles::Assumed if family != Family::DiskFailure => return None,
                _ => "no server uses {dir}",
            },
            _ => return None,
        };
        Some(text.to_owned())
    }
}
