//! The faults and the cluster size that one run of a hunt may have.

use squall_collections::sort;
use squall_workloads::maelstrom::{self, Challenge};
use squall_workloads::profiles::{Profile, find_profile};
use squall_world::faults::{self, FAULTS, Fault, FaultKind, HuntedOn};

use super::Hunt;
use crate::plan::settings::{NodeChoice, Setting, Settings};
use crate::search::hunt::Depth;

/// The number of runs at the start of a hunt that stay within the workload's challenge.
pub(super) const CHALLENGE_RUNS: u64 = 16;

pub(super) struct RunScope<'h> {
    pub(super) hunt: &'h Hunt,
    pub(super) faults: Vec<&'static Fault>,
    /// The Gossip Glomers challenge, if the run stays within it.
    pub(super) challenge: Option<&'static Challenge>,
}

impl<'h> RunScope<'h> {
    pub(super) fn whole(hunt: &'h Hunt) -> Self {
        Self { hunt, faults: hunt.faults.clone(), challenge: None }
    }

    /// Returns the scope of a run. A solution's author wants to know first whether it solves its
    /// challenge.
    pub(super) fn for_run(hunt: &'h Hunt, number: u64) -> Self {
        let is_first = number < CHALLENGE_RUNS
            && hunt.settings.has_program()
            && !hunt.settings.is_fixed(Setting::Faults);
        let known = maelstrom::find(hunt.settings.workload.name).filter(|_| is_first);
        let mut scope =
            Self { challenge: known.and_then(|it| it.challenge.as_ref()), ..Self::whole(hunt) };
        scope.faults.retain(|it| scope.challenge.is_none_or(|only| only.faults.contains(&it.name)));
        scope
    }

    pub(super) fn allows(&self, kind: FaultKind) -> bool {
        self.faults.iter().any(|fault| fault.kind == kind)
    }
}

pub(super) fn node_profile(settings: &Settings) -> &'static Profile {
    let node = match settings.node {
        NodeChoice::Embedded(node) => Some(node.name),
        NodeChoice::Program(_) | NodeChoice::Own => None,
    };
    find_profile(settings.workload.name, node)
}

/// Returns the kinds of fault that the user, the workload and the nodes all allow.
pub(super) fn allowed_faults(hunt: &Hunt) -> Vec<&'static Fault> {
    let (settings, profile) = (&hunt.settings, node_profile(&hunt.settings));
    let mut kinds = settings.faults.clone();
    if !hunt.settings.is_fixed(Setting::Faults) {
        let may_crash = !profile.optional_faults.contains(&"kill");
        let is_default = |fault: &&Fault| match fault.hunted_on {
            HuntedOn::AnyNode => true,
            HuntedOn::DurableNodes => hunt.stores_data,
            HuntedOn::DurablePrograms => {
                hunt.stores_data && may_crash && settings.has_program() && hunt.uses_virtual_time()
            }
            HuntedOn::BuiltInNodes => settings.is_built_in(),
            HuntedOn::ServiceClients => {
                hunt.uses_services && !settings.is_built_in() && hunt.depth == Depth::Full
            }
            HuntedOn::Request => false,
        };
        kinds = FAULTS.iter().filter(is_default).collect();
        kinds.retain(|kind| !profile.optional_faults.contains(&kind.name));
        sort::by_key(&mut kinds, |kind| kind.hunted_on);
    }
    if let Some(only) = profile.only_faults {
        let listed = || only.iter().filter_map(|name| faults::find(name));
        kinds.retain(|kind| listed().any(|it| it.family == kind.family));
    }
    kinds.retain(|kind| settings.knobs.clients.pipeline.is_none() || !kind.breaks_message_order());
    kinds
}
