//! Checks that state which nodes declare as replicated is identical on all of them once the cluster
//! has healed.

use squall_collections::{SortedMap, sort};
use squall_history::trace::Role;
use squall_node::ActorId;

use super::{End, State, World};
use crate::host::{Finding, Phase};

/// The nodes that reported each digest.
type Digests = SortedMap<u64, Vec<ActorId>>;

impl World {
    /// Compares the digests of all nodes that are up. The check is skipped if the run was cut short
    /// or its plan allows no recovery time.
    pub(super) fn compare_replicas(&mut self) {
        let has_healed = matches!(self.phase, Some(Phase::Final));
        let has_time = self.plan.phases.recovery_ms > 0;
        if self.end != Some(End::Done) || !has_healed || !has_time {
            return;
        }
        for (name, digests) in self.collect_digests() {
            if digests.len() > 1 {
                self.report_disagreement(name, &digests);
            }
        }
    }

    /// Collects the digests of all nodes. Nodes that are busy or not yet ready after a restart have
    /// not recovered, and are skipped.
    fn collect_digests(&mut self) -> SortedMap<&'static str, Digests> {
        let mut replicas: SortedMap<_, Digests> = SortedMap::new();
        for at in 0..self.actors.len() {
            let actor = &self.actors[at];
            let takes_part = actor.state == State::Up && actor.is_ready && !actor.is_busy;
            if actor.role != Role::Node || !takes_part {
                continue;
            }
            let Some(host) = actor.host else { continue };
            let id = ActorId(u32::try_from(at).expect("fewer than 2^32 actors"));
            if self.twins.is_byzantine(id) {
                continue;
            }
            self.out.clear();
            let view = self.hosts[host].view(&mut self.out);
            self.execute_outputs(super::UNSOLICITED);
            for (name, digest) in view.replicated {
                replicas.entry(name).or_default().entry(digest).or_default().push(id);
            }
        }
        replicas
    }

    /// Reports a mismatch. The finding blames a node in the smallest group, since the majority is
    /// less likely to be wrong.
    fn report_disagreement(&mut self, name: &str, digests: &Digests) {
        let mut groups: Vec<_> = digests.iter().collect();
        sort::by_key(&mut groups, |(_, nodes)| (usize::MAX - nodes.len(), nodes[0]));
        let names = |nodes: &[ActorId]| {
            let names: Vec<_> = nodes.iter().map(|&id| self.actor_name(id)).collect();
            names.join(", ")
        };
        let row =
            |(digest, nodes): &(&u64, &Vec<ActorId>)| format!("{digest:016x}  {}", names(nodes));
        let Some((_, odd)) = groups.last() else { return };
        let node = self.actor_name(odd[0]).to_owned();
        let finding = Finding {
            code: "replicated",
            line_no: None,
            column: None,
            raw: groups.iter().map(row).collect::<Vec<_>>().join("\n"),
            what: format!("the nodes still disagree on {name} after all faults have ended"),
            help: format!(
                "nodes with the same checksum agree on {name}; `squall view` shows what {node} \
                 missed"
            ),
            node,
        };
        self.record_finding(odd[0], finding, None);
    }
}
