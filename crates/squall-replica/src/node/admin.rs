//! Serves operators' requests, and keeps the group's membership in line with the member list.

use alloc::vec;
use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Refusal};
use squall_raft::{EntryId, Index, Members, Term};

use super::forwarding::retryable_refusal;
use super::{Group, Replicated};
use crate::control::{GroupStatus, Request, Response, Status};
use crate::record::Event;
use crate::service::Service;
use crate::state::State;

/// Maximum number of concurrent exports, each of which retains a view. Further ones are refused.
const EXPORTS_MAX: usize = 4;
/// Approximate size of the piece that one step exports.
const CHUNK_BYTES: usize = 1 << 20;
const NOT_LEADER: &str = "this member is not the leader";

/// The exports in progress, by number.
pub(super) type Exports<S> = SortedMap<u64, Export<S>>;

pub(super) enum Export<S: Service> {
    /// Waiting for a majority to confirm the leader of this term.
    Confirming(Term),
    /// Waiting for this entry to be applied.
    Applying(EntryId),
    /// Writing a view, from the cursor on.
    Writing(EntryId, <S::State as State>::View, u64),
    Ended,
}

/// Returns the members that are neither leaving nor removed.
pub(super) fn active_members<S: Service>(ctx: &Ctx<'_, Replicated<S>>) -> Vec<ActorId> {
    ctx.members().iter().copied().filter(|it| !ctx.cluster().retired.contains(it)).collect()
}

impl<S: Service> Group<S> {
    pub(super) fn handle_admin_request(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        request: &Request,
    ) -> Result<Response, Refusal> {
        match request {
            Request::Status => {
                let members = self.raft.stable_members().map(|(_, members)| members.clone());
                let group = GroupStatus {
                    leader: self.raft.leader(),
                    members,
                    lags: self.raft.follower_lags(),
                };
                let member_list = self.state.member_list.clone();
                Ok(Response::Status(Status { groups: vec![group], member_list }))
            }
            Request::Propose(version, list) => {
                let placed = self.propose_event(ctx, &Event::MemberList(*version, list.clone()));
                placed
                    .map(|_| Response::Done)
                    .map_err(|_| retryable_refusal("the log accepts no entries"))
            }
            Request::BeginExport if self.exports.len() >= EXPORTS_MAX => {
                Err(retryable_refusal("too many backups are in progress"))
            }
            Request::BeginExport => {
                self.last_request_id += 1;
                self.raft
                    .read(ctx, self.last_request_id)
                    .map_err(|_| retryable_refusal(NOT_LEADER))?;
                self.exports
                    .insert(self.last_request_id, Export::Confirming(self.raft.status().term));
                Ok(Response::Export(self.last_request_id))
            }
            Request::Export(number) => self.continue_export(*number),
            Request::EndExport(number) => {
                self.exports.remove(number);
                Ok(Response::Done)
            }
        }
    }

    /// Records the read index of an export, if `token` belongs to one.
    pub(super) fn confirm_export(&mut self, token: u64, index: Index) {
        if let Some(export) = self.exports.get_mut(&token)
            && let Export::Confirming(term) = *export
        {
            *export = Export::Applying(EntryId { term, index });
        }
    }

    fn continue_export(&mut self, number: u64) -> Result<Response, Refusal> {
        let export =
            self.exports.get_mut(&number).ok_or_else(|| retryable_refusal("no such export"))?;
        let mut piece = Vec::new();
        match export {
            Export::Confirming(term)
                if self.raft.is_leader() && self.raft.status().term == *term =>
            {
                Ok(Response::Pending)
            }
            Export::Confirming(_) => Err(retryable_refusal(NOT_LEADER)),
            Export::Applying(entry) if self.applied < entry.index => Ok(Response::Pending),
            Export::Applying(entry) => {
                let last = EntryId { index: self.applied, ..*entry };
                self.state.snapshot(&mut |bytes| piece.extend_from_slice(bytes));
                *export = Export::Writing(last, self.state.state.view(), 0);
                Ok(Response::Piece(last, piece))
            }
            Export::Writing(last, view, cursor) => {
                let (last, mut next) = (*last, Some(*cursor));
                while let Some(at) = next.filter(|_| piece.len() < CHUNK_BYTES) {
                    next = S::State::snapshot_from(view, at, &mut |it| piece.extend_from_slice(it));
                }
                match next {
                    Some(next) => *cursor = next,
                    None => *export = Export::Ended,
                }
                Ok(Response::Piece(last, piece))
            }
            Export::Ended => Ok(Response::Done),
        }
    }

    /// Takes one step toward the membership in the member list: a new member becomes a learner, and
    /// a voter once it has caught up. A step that Raft denies is tried again at the next heartbeat.
    pub(super) fn sync_with_member_list(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let Some((_, current)) = self.raft.stable_members() else { return };
        let (current, retired) = (current.clone(), &ctx.cluster().retired);
        let without = |gone: ActorId| {
            let mut next = current.clone();
            next.voters.retain(|&it| it != gone);
            next.learners.retain(|&it| it != gone);
            next
        };
        let everybody = current.all_nodes();
        let new = active_members(ctx).into_iter().filter(|it| !everybody.contains(it));
        let mut steps: Vec<Members> = Vec::new();
        for member in new {
            let mut next = current.clone();
            next.learners.push(member);
            steps.push(next);
        }
        for &learner in current.learners.iter().filter(|it| !retired.contains(it)) {
            let mut next = without(learner);
            next.voters.push(learner);
            steps.push(next);
        }
        let leaving = everybody.iter().filter(|it| retired.contains(it));
        steps.extend(leaving.map(|&member| without(member)));
        // A leader that is leaving first tries to hand over, so that no outcome is left unknown.
        if retired.contains(&ctx.me()) && !core::mem::replace(&mut self.has_tried_transfer, true) {
            let heirs = self.raft.follower_lags().into_iter();
            let heirs = heirs.filter(|(it, _)| current.is_voter(*it) && !retired.contains(it));
            let is_ready = |member| self.handover.is_ready(member, ctx.now());
            if let Some((heir, _)) = heirs.min_by_key(|&(it, lag)| (!is_ready(it), lag)) {
                self.raft.transfer_leadership(ctx, Some(heir)).ok();
            }
        }
        for next in steps {
            if self.raft.change_members(ctx, &next).is_ok() {
                return;
            }
        }
    }
}
