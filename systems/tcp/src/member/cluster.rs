//! Changes to the member list and to the members' feature levels, which spread in notices.

use std::any::Any;

use mio::Token;
use squall_node::{Disk, DiskError, EventNo, FEATURE_LEVEL, FEATURE_LEVEL_MIN, Moment};

use super::{FIRST_LINK, Runtime};
use crate::channel::Channel;
use crate::clocks::corrected_wall_ns;
use crate::connection::Connection;
use crate::frame::{ClusterNotice, Hello};
use crate::handle::ClusterOverview;
use crate::links::Link;
use crate::member_list::{MemberList, MemberListFile, MembershipState};
use crate::options::Peer;
use crate::os::wall_ns;

/// The cell with the last value of [`FeatureLevels::common`].
const LEVEL_CELL: &str = "level";

/// The members' feature levels.
#[derive(Debug)]
pub(super) struct FeatureLevels {
    /// The level in each member's latest hello.
    reported: Vec<Option<u32>>,
    /// The level of the members that have not sent one, according to the disk or another member.
    assumed: u32,
    /// The highest level that all members support.
    pub(super) common: u32,
}

impl FeatureLevels {
    /// A directory without a group has no log entries, and learns the level before it gets any.
    pub(super) fn load(disk: &mut dyn Disk, is_new: bool) -> Result<Self, DiskError> {
        let stored =
            disk.get(LEVEL_CELL)?.and_then(|cell| cell.try_into().ok()).map(u32::from_le_bytes);
        // Members below the minimum are rejected, so they can only return after an upgrade.
        let common = stored
            .unwrap_or(if is_new { FEATURE_LEVEL } else { FEATURE_LEVEL_MIN })
            .clamp(FEATURE_LEVEL_MIN, FEATURE_LEVEL);
        if stored.is_none() && is_new {
            disk.put(LEVEL_CELL, &common.to_le_bytes())?;
        }
        Ok(Self { reported: Vec::new(), assumed: common, common })
    }

    pub(super) fn level_for(&self, member: usize) -> u32 {
        self.reported_level(member).unwrap_or(self.assumed)
    }

    /// Returns the level in a member's latest hello.
    pub(super) fn reported_level(&self, member: usize) -> Option<u32> {
        self.reported.get(member).copied().flatten()
    }
}

/// Checks that the sender of a notice can run beside this member. An error has the upgrade step.
pub(super) fn check_feature_level(notice: &ClusterNotice) -> Result<(), String> {
    if notice.level >= FEATURE_LEVEL_MIN {
        return Ok(());
    }
    Err(format!(
        "feature level {} is too old for a rolling upgrade to level {FEATURE_LEVEL}, which needs \
         at least level {FEATURE_LEVEL_MIN}. Stop all members and start the new version on the \
         same data, or first upgrade one member at a time to release 8911823",
        notice.level
    ))
}

impl Runtime<'_> {
    /// Returns the hello for member `to`.
    pub(super) fn build_hello(&self, to: usize) -> Hello {
        let hello = self.directory.build_hello(self.peers.cluster, to);
        let notice = ClusterNotice {
            level: FEATURE_LEVEL,
            common_level: self.peers.levels.common,
            list: Some(self.peers.list.clone()).filter(|list| list.version > 0),
            has_majority: Some(self.has_majority()),
            ..hello.notice
        };
        Hello { notice, ..hello }
    }

    /// Brings the links and the node in line with the member list and the levels.
    pub(super) fn reconfigure(&mut self) {
        let (me, count) = (self.options.me, self.peers.list.members.len());
        for member in &self.peers.list.members[self.options.members.len()..] {
            let (name, address) = (member.name.clone(), member.address.clone());
            self.options.members.push(Peer { name, address });
        }
        self.peers.incarnations.resize(count, 0);
        self.handles.sent_counts.resize(count, 0);
        for at in self.peers.links.len()..count {
            let address = self.options.members[at].address.clone();
            let is_linked = at != me && !self.peers.list.is_removed(at);
            let mut link =
                is_linked.then(|| Link::new(address, Token(FIRST_LINK + at), self.build_hello(at)));
            link.iter_mut().for_each(|link| link.start_outage_timer(self.now()));
            if let (Some(link), Some(security)) = (&mut link, &self.handles.security) {
                link.enable_tls(security.clone());
            }
            if let (Some(link), Some(protection)) = (&mut link, &self.protection) {
                protection.apply_to(link);
            }
            self.peers.links.push(link);
        }
        // A member that has not joined yet has applied nothing.
        let has_data =
            |at: &usize| self.directory.group == 0 || self.directory.directory_ids[*at] != 0;
        let others = (0..count).filter(|at| self.peers.links[*at].is_some()).filter(has_data);
        let common = others.map(|at| self.peers.levels.level_for(at)).fold(FEATURE_LEVEL, u32::min);
        if std::mem::replace(&mut self.peers.levels.common, common) != common {
            // If this is lost, the next hellos correct it.
            self.disk.store.put(LEVEL_CELL, &common.to_le_bytes()).ok();
            self.disk.unrecorded_write_at = Some(self.now());
        }
        self.reconfigure_node();
        self.update_hellos();
    }

    /// Passes the member list, the common feature level and the members' clocks to the node.
    pub(super) fn reconfigure_node(&mut self) {
        let clocks = self.compare_clocks();
        let cluster = self.peers.list.to_cluster(self.peers.levels.common, clocks);
        let names: Vec<_> = self.options.members.iter().map(|peer| peer.name.as_str()).collect();
        self.driver.get_mut().reconfigure(&names, cluster);
    }

    /// Records the levels in a member's notice. Only news from a hello is passed on, so that
    /// notices cannot circulate.
    pub(super) fn record_feature_levels(
        &mut self,
        from: usize,
        notice: &ClusterNotice,
        is_hello: bool,
    ) {
        let levels = &mut self.peers.levels;
        levels.reported.resize(self.peers.links.len(), None);
        levels.reported[from] = Some(notice.level);
        // An earlier release may still count a member that this one rejects.
        levels.assumed = notice.common_level.max(FEATURE_LEVEL_MIN);
        let before = levels.common;
        self.reconfigure();
        if is_hello && (self.peers.levels.common != before || self.peers.list.version > 0) {
            self.broadcast_notice();
        }
    }

    /// Sends the current notice to the other members.
    fn broadcast_notice(&mut self) {
        let stamp = self.time.clock.tick(wall_ns());
        for link in self.peers.links.iter_mut().flatten() {
            link.send_notice(stamp);
        }
    }

    /// Stores and spreads a member list, unless this member has a later version.
    pub(super) fn adopt_member_list(&mut self, list: &MemberList) -> Result<(), String> {
        if list.version <= self.peers.list.version {
            return Ok(());
        }
        let names = self.options.members.iter().map(|peer| &peer.name);
        let listed = list.members.iter().map(|member| &member.name).take(names.len());
        if !list.is_valid() || !listed.eq(names) {
            return Err("the cluster's member list does not match --members".to_owned());
        }
        if let Some(marker) = self.handles.sole_member_marker.take() {
            // The marker may be gone already, and its loss must not stop the cluster.
            std::fs::remove_file(marker).ok();
        }

        let (disk, cluster) = (self.directory.id, self.directory.expected_group);
        let stored = MemberListFile { disk, cluster, list: Some(list.clone()) };
        let written = stored.write(&self.options.data);
        written.map_err(|error| format!("cannot store the member list: {error}"))?;
        for (at, member) in list.members.iter().enumerate() {
            let before = self.peers.list.members.get(at).map(|it| it.standing);
            let change = match member.standing {
                same if before == Some(same) => continue,
                MembershipState::Active => "was added to",
                MembershipState::Leaving => "is leaving",
                MembershipState::Removed => "was removed from",
            };
            (self.options.remark)(&format!("{} {change} the cluster", member.name));
        }
        self.peers.list = list.clone();
        self.directory.apply_member_list(list);
        self.reconfigure();
        self.broadcast_notice();
        let now = self.now();
        for at in (0..list.members.len()).filter(|at| list.is_removed(*at)) {
            // The notice makes a removed member stop.
            self.peers.links[at].take().map(|mut link| link.flush(now));
            self.drop_peer_connections(at);
        }
        self.reconfigure();
        Ok(())
    }

    pub(super) fn overview(&self) -> ClusterOverview {
        let (mut list, me, now) = (self.peers.list.clone(), self.options.me, self.now());
        for (at, member) in list.members.iter_mut().enumerate() {
            member.address.clone_from(&self.options.members[at].address);
            if self.directory.group != 0 {
                member.disk = self.directory.directory_ids[at];
            }
        }
        let is_connected = (0..self.peers.links.len()).map(|at| self.is_responsive(at, now));
        let level = |at| if at == me { FEATURE_LEVEL } else { self.peers.levels.level_for(at) };
        let levels = (0..list.members.len()).map(level).collect();
        ClusterOverview { list, me, is_connected: is_connected.collect(), levels }
    }

    /// Passes an operator's request to the node.
    pub(super) fn handle_control_request(&mut self, request: &mut dyn Any) {
        if self.has_started {
            self.time.events += 1;
            let (now, wall, lineage) =
                (self.now(), corrected_wall_ns(wall_ns()), self.time.key.child(self.time.events));
            let moment = Moment { now, wall, event: EventNo(self.time.last_event), lineage };
            self.with_keepalive(|Self { driver, disk, effects, .. }| {
                driver.get_mut().control(moment, request, &mut disk.store, effects);
            });
        }
    }

    /// Passes an operator's connection to the thread that serves them.
    pub(super) fn hand_off_operator_connection(&self, connection: Connection) {
        let (mut stream, tls) = connection.into_parts();
        if let Some(operators) = &self.handles.operators
            && self.poll.registry().deregister(&mut stream).is_ok()
            && let Ok(channel) = Channel::from_accepted(stream.into(), tls)
        {
            operators.try_send(channel).ok();
        }
    }
}
