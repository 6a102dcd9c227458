//! Heartbeats between members. An open connection does not show that its peer is running, since
//! the kernel keeps those of a frozen process open.

use std::time::Duration as StdDuration;

use serde_json::Value;
use squall_collections::SortedMap;
use squall_node::liveness::{LOADING_FIELD, Liveness};
use squall_node::{ActorId, Disk, Duration, Instant};

use super::Runtime;
use crate::clocks::ClockSample;
use crate::frame::{self, Heartbeat};
use crate::health::{ClusterHealth, DiskCondition, PeerReport};
use crate::member_list::MembershipState;
use crate::os::wall_ns;

const INTERVAL: Duration = Duration::from_millis(250);
/// A member that has been silent for this long is unreachable.
const PEER_TIMEOUT: Duration = Duration::from_secs(3);
/// A disk whose sync takes longer than this has stalled.
const SYNC_TIME_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Heartbeats {
    pub(super) due: Instant,
    pub(super) published: Value,
    /// For each connected member, the time of its last message and its last heartbeat.
    received: SortedMap<usize, (Instant, Heartbeat)>,
}

impl Heartbeats {
    pub(super) fn record_message(&mut self, member: usize, now: Instant) {
        self.received.entry(member).or_default().0 = now;
    }

    pub(super) fn forget(&mut self, member: usize) {
        self.received.remove(&member);
    }

    pub(super) fn is_stopping(&self, member: usize) -> bool {
        self.received.get(&member).is_some_and(|(_, heartbeat)| heartbeat.is_stopping)
    }

    fn is_recent(&self, member: usize, now: Instant) -> bool {
        self.received.get(&member).is_some_and(|(at, _)| now.since(*at) < PEER_TIMEOUT)
    }
}

impl Runtime<'_> {
    pub(super) fn send_heartbeats(&mut self, now: Instant) {
        if now < self.peers.heartbeats.due {
            return;
        }
        self.peers.heartbeats.due = now + INTERVAL;
        // A later hello must not report a lower checkpoint than this heartbeat.
        self.update_hellos();
        let body =
            serde_json::to_vec(&self.build_heartbeat(now)).expect("JSON values always serialize");
        for (at, link) in self.peers.links.iter_mut().enumerate() {
            let is_admitted = self.peers.levels.reported_level(at).is_some();
            if let Some(link) = link.as_mut().filter(|it| is_admitted && it.has_capacity(now)) {
                link.send_control_message(frame::HEARTBEAT, &body, self.time.clock.tick(wall_ns()));
            }
        }
    }

    pub(super) fn receive_heartbeat(&mut self, from: ActorId, body: &[u8]) {
        if body == super::keepalive::BUSY {
            return self.report_liveness(Liveness::Busy(from));
        }
        // A later version may report conditions that this one cannot read.
        let Ok(heartbeat) = serde_json::from_slice::<Heartbeat>(body) else { return };
        if heartbeat.is_stopping {
            self.report_liveness(Liveness::Stopping(from));
        } else if heartbeat.is_loading || heartbeat.disk == DiskCondition::Stalled {
            self.report_liveness(Liveness::Unready(from));
        }

        let member = from.index();
        self.directory.record_checkpoint(member, heartbeat.checkpoint);
        self.record_peer_clocks(member, heartbeat.clocks);
        self.peers.heartbeats.received.insert(member, (self.now(), heartbeat));
    }

    fn build_heartbeat(&mut self, now: Instant) -> Heartbeat {
        let disk = match self.disk.syncing {
            Some(_) if now.since(self.disk.sync_started_at) > SYNC_TIME_MAX => {
                DiskCondition::Stalled
            }
            _ if self.disk.store.is_nearly_full() => DiskCondition::Full,
            _ => DiskCondition::Working,
        };
        let published = self.peers.heartbeats.published.clone();
        let is_stopping = self.stopping.is_some();
        let is_loading = self.driver.get().view().fields.iter().any(|(it, _)| it == LOADING_FIELD);
        Heartbeat {
            checkpoint: self.directory.checkpoint,
            disk,
            published,
            is_stopping,
            is_loading,
            clocks: Some(ClockSample::now()),
        }
    }

    /// Returns whether a member is reachable.
    pub(super) fn is_responsive(&self, member: usize, now: Instant) -> bool {
        let is_linked = self.peers.links[member].as_ref().is_some_and(|link| link.is_up(now));
        member == self.options.me || is_linked && self.peers.heartbeats.is_recent(member, now)
    }

    pub(super) fn has_majority(&self) -> bool {
        let now = self.now();
        let members = self.peers.list.members.iter().zip(&self.directory.directory_ids).enumerate();
        let joined =
            members.filter(|(_, (it, disk))| it.standing == MembershipState::Active && **disk != 0);
        let is_alive = |at| at == self.options.me || self.peers.heartbeats.is_recent(at, now);
        2 * joined.clone().filter(|(at, _)| is_alive(*at)).count() > joined.count()
    }

    pub(super) fn cluster_health(&mut self) -> ClusterHealth {
        let now = self.now();
        let own = (now, self.build_heartbeat(now));
        let report = |member| {
            let received = self.peers.heartbeats.received.get(&member);
            let received = if member == self.options.me { Some(&own) } else { received };
            received.map_or_else(PeerReport::default, |(at, heartbeat)| PeerReport {
                silence: Some(StdDuration::from_nanos(now.since(*at).0)),
                disk: heartbeat.disk,
                published: heartbeat.published.clone(),
            })
        };
        let members = (0..self.peers.links.len()).map(report).collect();
        ClusterHealth { cluster: self.directory.group, members }
    }
}
