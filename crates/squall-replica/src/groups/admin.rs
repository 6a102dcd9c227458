//! Operators' requests to a member that hosts many groups.

use alloc::borrow::ToOwned;
use alloc::vec::Vec;

use squall_node::binary::Reader;
use squall_node::{ActorId, Ctx, Disk, DiskError, Refusal, code};

use super::rebalance::PLACEMENT_CELL;
use super::{Groups, Placement, ShardedService};
use crate::control::{Control, GroupStatus, Inspection, Request, Response, Status};

/// Returns the groups in which the stopped member that owns `disk` is a voter. The files of its
/// other groups are missing or outdated.
///
/// # Errors
/// Fails if the disk is unreadable or corrupt.
pub fn voting_groups(disk: &mut dyn Disk, member: ActorId) -> Result<Vec<u16>, DiskError> {
    let cell = disk.get(PLACEMENT_CELL)?.unwrap_or_default();
    let places = Placement::decode(&mut Reader::new(&cell));
    let places = places.map_err(|_| DiskError::Corrupt("invalid placement table".to_owned()))?;
    let mut groups = places.groups_hosted_by(member);
    groups.retain(|group| places.members(*group).is_some_and(|it| it.is_voter(member)));
    Ok(groups)
}

impl<S: ShardedService> Groups<S> {
    pub(super) fn handle_admin_request(&mut self, ctx: &mut Ctx<'_, Self>, control: &mut Control) {
        if matches!(control.request, Request::Status) {
            control.response = Some(Ok(Response::Status(self.status(ctx))));
        } else if let Some(replica) = self.replicas.get_mut(&control.group) {
            ctx.control_inner(replica, control);
        } else {
            let text = "this member does not host the group".to_owned();
            control.response = Some(Err(Refusal { code: code::TEMPORARILY_UNAVAILABLE, text }));
        }
    }

    pub(super) fn inspect(&mut self, ctx: &mut Ctx<'_, Self>, inspection: &mut Inspection) {
        inspection.is_running = true;
        inspection.is_recovering |= self.options.recovers && self.replicas.is_empty();
        for (&group, replica) in &mut self.replicas {
            let known = inspection.digests.len();
            ctx.control_inner(replica, inspection);
            inspection.digests[known..].iter_mut().for_each(|digest| digest.group = group);
            inspection.recovering_groups.extend(replica.node().is_recovering().then_some(group));
        }
    }

    fn status(&mut self, ctx: &mut Ctx<'_, Self>) -> Status {
        let mut status = Status::default();
        for group in 0..self.layout.groups {
            let mut control = Control { group, request: Request::Status, response: None };
            if let Some(replica) = self.replicas.get_mut(&group) {
                ctx.control_inner(replica, &mut control);
            }
            let mut lags = Vec::new();
            if let Some(Ok(Response::Status(local))) = control.response {
                lags.extend(local.groups.into_iter().flat_map(|it| it.lags));
                if group == 0 {
                    status.member_list = local.member_list;
                }
            }
            let members = self.placement.members(group).cloned();
            status.groups.push(GroupStatus { leader: self.leader(group), members, lags });
        }
        status
    }

    /// Learns the names of new members, and unseats those that are leaving. The leaders then move
    /// the groups away from them.
    pub(super) fn sync_with_member_list(&mut self, ctx: &mut Ctx<'_, Self>) {
        for &member in &ctx.members()[self.names.len()..] {
            self.names.insert(member, ctx.name(member).unwrap_or_default().to_owned());
        }
        let mut has_changed = false;
        for &member in &ctx.cluster().retired {
            has_changed |= self.placement.set_membership(member, false);
        }
        if has_changed {
            self.apply_placement(ctx);
        }
    }
}
