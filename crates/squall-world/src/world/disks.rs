//! Disk faults, and the nodes that halt because of them.

use squall_disk::DiskFault;
use squall_history::trace::Role;
use squall_node::{ActorId, Lineage, draw_key, random_word, scale};

use super::outputs::UNSOLICITED;
use super::{Event, State, World};
use crate::faults::DiskFailureMode;
use crate::queue::Slot;

const DOMAIN_DISK_FAULT: u64 = 0x6861_726d_0000_0001;
const DOMAIN_SLOW: u64 = 0x736c_6f77_0000_0001;
/// The fault index for a failure that lasts the whole run and belongs to no plan event.
const WHOLE_RUN: usize = usize::MAX;

impl World {
    /// Applies a failure to the disks of all nodes for the whole run.
    pub fn inject_disk_fault_on_all(&mut self, fault: DiskFault) {
        for at in 0..self.actors.len() {
            if self.actors[at].role == Role::Node {
                let id = ActorId(u32::try_from(at).expect("fewer than 2^32 actors"));
                self.start_disk_failure(id, (WHOLE_RUN, DiskFailureMode::Harm(fault)), UNSOLICITED);
            }
        }
    }

    /// Disables checksum verification in the logs of all nodes for the whole run.
    pub fn ignore_checksums(&mut self) {
        self.hosts.iter_mut().for_each(|host| host.ignore_checksums());
    }

    /// Returns `true` if the actor has a simulated disk. Only those can be made to fail or lose
    /// data.
    pub(super) fn has_disk(&self, id: ActorId) -> bool {
        self.host_index(id).is_some_and(|host| self.hosts[host].has_disk())
    }

    /// Starts a disk failure on a node.
    pub(super) fn start_disk_failure(
        &mut self,
        id: ActorId,
        disk_fault: (usize, DiskFailureMode),
        cause: u64,
    ) {
        if !self.has_disk(id) {
            return;
        }
        self.actors[id.index()].disk_faults.push(disk_fault);
        self.inject_disk_fault(id, disk_fault);
        if disk_fault.1 == DiskFailureMode::Stall {
            self.notify_blocked_status(id, cause);
        }
    }

    fn inject_disk_fault(&mut self, id: ActorId, (fault, failure): (usize, DiskFailureMode)) {
        let (DiskFailureMode::Harm(disk_fault), Some(host)) = (failure, self.host_index(id)) else {
            return;
        };
        let key = draw_key(self.plan.seed, DOMAIN_DISK_FAULT, fault as u64, u64::from(id.0));
        let strikes = self.hosts[host].harm(disk_fault, key);
        self.hash.update(key ^ u64::from(strikes));
        self.actors[id.index()].may_halt |= failure.justifies_halt();
    }

    /// Ends the disk failure caused by `fault`. Stalled operations complete now, and a node that
    /// halted because of the failure is restarted.
    pub(super) fn end_disk_failure(&mut self, id: ActorId, fault: usize, cause: u64) {
        let actor = &mut self.actors[id.index()];
        let before = actor.disk_faults.len();
        actor.disk_faults.retain(|(by, _)| *by != fault);
        if actor.disk_faults.len() == before {
            return;
        }
        let left = actor.disk_faults.clone();
        if let Some(host) = self.host_index(id) {
            self.hosts[host].heal();
        }
        left.into_iter().for_each(|disk_fault| self.inject_disk_fault(id, disk_fault));
        if !self.is_disk_stalled(id) {
            self.notify_blocked_status(id, cause);
            for slot in std::mem::take(&mut self.actors[id.index()].stalled) {
                let event = self.queue.event(&slot).clone();
                self.queue.release(slot);
                self.queue.push(self.now, event);
            }
        }
        self.restart_halted_node(id, cause);
    }

    /// Returns `true` if the node's disk is stalled.
    pub(super) fn is_disk_stalled(&self, id: ActorId) -> bool {
        self.actors[id.index()]
            .disk_faults
            .iter()
            .any(|(_, failure)| *failure == DiskFailureMode::Stall)
    }

    /// Defers the completion of a disk operation until the stall ends.
    #[cold]
    pub(super) fn defer_until_stall_ends(&mut self, id: ActorId, slot: Slot) {
        self.actors[id.index()].stalled.push(slot);
    }

    /// Returns the extra latency of a sync, or of the reads of one step.
    pub(super) fn extra_disk_latency(&self, id: ActorId, lineage: Lineage) -> u64 {
        let by = |&(fault, failure): &(usize, DiskFailureMode)| {
            let DiskFailureMode::Slow([min, max]) = failure else { return 0 };
            let key = draw_key(self.plan.seed, DOMAIN_SLOW, fault as u64, lineage.0);
            min + scale(random_word(key, 0, 0), max - min + 1)
        };
        self.actors[id.index()].disk_faults.iter().map(by).fold(0, u64::saturating_add)
    }

    /// Handles a node that halted itself. If a disk failure justified the halt, the node is
    /// restarted once the disk recovers.
    pub(super) fn handle_halt(&mut self, id: ActorId, reason: String, cause: u64) {
        let actor = &mut self.actors[id.index()];
        if !actor.may_halt {
            return self.handle_exit(id, reason, cause);
        }
        actor.waits_for_disk = true;
        self.record_exit(id, (State::Down, &reason), cause);
        self.queue.push(self.now, Event::RestartHalted { actor: id, cause });
    }

    /// Restarts a node that halted because of its disk, unless something else keeps it down.
    pub(super) fn restart_halted_node(&mut self, id: ActorId, cause: u64) {
        let actor = &mut self.actors[id.index()];
        let is_well = !actor.disk_faults.iter().any(|(_, failure)| failure.justifies_halt());
        if !actor.waits_for_disk || !is_well || actor.state != State::Down || actor.active_kills > 0
        {
            return;
        }
        actor.incarnation += 1;
        self.start_incarnation(id, Some(cause));
    }
}
