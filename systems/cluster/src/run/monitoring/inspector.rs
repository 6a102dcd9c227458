//! The thread that inspects a member's replicas, and publishes their condition to the others.

use std::thread;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use serde_json::json;
use squall_node::FEATURE_LEVEL;
use squall_replica::control::Inspection;
use squall_tcp::{ClusterOverview, Handle, PeerReport};

use super::divergence::{Digest, DigestComparisons, DigestMismatch};
use super::recovery::RecoveryStatus;
use crate::operations::query_status;

const INSPECT_INTERVAL: Duration = Duration::from_millis(200);
/// The pause between two steps of a digest, in which the member serves its clients.
const HASHING_PAUSE: Duration = Duration::from_millis(2);
/// How long a recovery must be held up before the log says why.
const ADVICE_DELAY: Duration = Duration::from_secs(5);

/// The condition of a member's replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReplicaHealth {
    pub(crate) is_recovering: bool,
    /// The groups whose replicas are recovering, if the member has several and knows them.
    pub(super) recovering_groups: Vec<u16>,
    /// The number of groups that lack a majority, if any member is recovering.
    pub(super) groups_without_majority: u64,
    /// Whether its state differs from that of any peer, and from that of a majority.
    pub(crate) has_mismatch: bool,
    pub(crate) is_outvoted: bool,
    /// The number of comparisons that found equal states.
    pub(crate) matches: u64,
    /// Digests are compared only within one release, so that an upgrade may change their form.
    release: String,
    digests: Vec<Digest>,
}

impl ReplicaHealth {
    /// Returns `None` for a member that is starting, unreachable or older.
    pub(crate) fn from_peer_report(member: &PeerReport) -> Option<Self> {
        Self::deserialize(&member.published).ok()
    }
}

struct Inspector {
    handle: Handle,
    memory_limit: Option<usize>,
    log: fn(&str),
    comparisons: DigestComparisons,
    /// The reason why this member's recovery is stuck. Its start time is cleared once it is logged.
    advice: Option<(String, Option<Instant>)>,
}

/// Inspects a member until it stops.
pub(crate) fn start(handle: Handle, memory_limit: Option<usize>, log: fn(&str)) {
    let mut inspector = Inspector {
        handle,
        memory_limit,
        log,
        comparisons: DigestComparisons::default(),
        advice: None,
    };
    thread::spawn(move || while inspector.inspect().is_some() {});
}

impl Inspector {
    /// Publishes the member's condition, and then waits or hashes for one interval.
    fn inspect(&mut self) -> Option<()> {
        let mut inspection = self.handle.control(Inspection::default())?;
        if inspection.is_running {
            self.publish(&inspection)?;
        }
        let mut left = INSPECT_INTERVAL;
        while inspection.is_hashing && left >= HASHING_PAUSE {
            thread::sleep(HASHING_PAUSE);
            left -= HASHING_PAUSE;
            inspection = self.handle.control(Inspection::default())?;
        }
        thread::sleep(left);
        Some(())
    }

    fn publish(&mut self, inspection: &Inspection) -> Option<()> {
        if let Some(limit) = self.memory_limit {
            // A buffer's capacity can be twice its contents.
            self.handle.limit_subscriber_backlog(limit.saturating_sub(inspection.state_bytes) / 2);
        }
        let release = format!("{}/{FEATURE_LEVEL}", env!("CARGO_PKG_VERSION"));
        let digests = inspection.digests.iter();
        let digests: Vec<_> = digests
            .map(|it| Digest { group: it.group, index: it.index, value: it.value })
            .collect();
        let (overview, roll_call) = (self.handle.overview()?, self.handle.cluster_health()?);
        let published: Vec<_> =
            roll_call.members.iter().map(ReplicaHealth::from_peer_report).collect();
        let peers = published.iter().enumerate().filter(|(at, _)| *at != overview.me);
        let peers = peers.filter_map(|(at, peer)| {
            Some((at, &peer.as_ref().filter(|peer| peer.release == release)?.digests[..]))
        });
        let mismatches = self.comparisons.update(&digests, &peers.collect::<Vec<_>>());
        for DigestMismatch { peer, group, index } in mismatches {
            let name = overview.list.members.get(peer).map_or("a member", |it| &it.name);
            (self.log)(&format!(
                "error: the data here differs from that of {name} (group {group}, entry {index}); \
                 see \"Diverged replicas\" in `squall help operations`"
            ));
        }

        // As a leader, this member would serve its state to the clients of all others too.
        if self.comparisons.is_outvoted() {
            let name = &overview.list.members[overview.me].name;
            self.handle.fence(format!(
                "the data of {name} differs from that of a majority of the members. Move this \
                 directory aside, and start {name} with an empty one and --recover {name}"
            ));
        }

        let groups_without_majority = self.report_stuck_recovery(inspection, &overview, &published);
        self.handle.set_heartbeat_payload(json!(ReplicaHealth {
            is_recovering: inspection.is_recovering,
            recovering_groups: inspection.recovering_groups.clone(),
            groups_without_majority,
            has_mismatch: self.comparisons.has_mismatch(),
            is_outvoted: self.comparisons.is_outvoted(),
            matches: self.comparisons.matches,
            release,
            digests,
        }));
        Some(())
    }

    /// Logs why this member's recovery is stuck, and returns the number of groups that lack a
    /// majority.
    fn report_stuck_recovery(
        &mut self,
        inspection: &Inspection,
        overview: &ClusterOverview,
        replica_health: &[Option<ReplicaHealth>],
    ) -> u64 {
        let is_any = replica_health.iter().flatten().any(|member| member.is_recovering);
        let status = is_any.then(|| query_status(&self.handle)).flatten().unwrap_or_default();
        let recovery = RecoveryStatus { overview, replica_health, groups: &status.groups };
        let advice = inspection.is_recovering.then(|| recovery.advice()).flatten();
        match &mut self.advice {
            Some((text, since)) if Some(&*text) == advice.as_ref() => {
                if since.take_if(|since| since.elapsed() >= ADVICE_DELAY).is_some() {
                    (self.log)(text);
                }
            }
            known => *known = advice.map(|text| (text, Some(Instant::now()))),
        }
        recovery.groups_without_majority()
    }
}
