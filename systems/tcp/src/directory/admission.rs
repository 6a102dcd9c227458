//! Decides from a peer's hello whether the two directories belong to one cluster and are current.

use super::{DirectoryIdentity, INCARNATIONS_MAX};
use crate::frame::Hello;

/// The decision on a peer that has sent a hello.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The peer is accepted.
    Admitted,
    /// The decision is deferred, because one side does not belong to a group yet.
    Deferred,
    /// This member has the wrong data and must stop. The text explains how to fix it.
    Misconfigured(String),
    /// The peer is rejected for the given reason.
    Refused(String),
}

impl DirectoryIdentity {
    /// Handles a hello from another cluster that expects one of its members at this address.
    /// Returns `None` for any other hello. `has_same_founders` compares the founders' names.
    pub(crate) fn check_former_peer(
        &self,
        hello: &Hello,
        has_same_founders: bool,
    ) -> Option<Admission> {
        let (from, our_name) = (hello.from as usize, &self.names[self.me]);
        if hello.group == 0 || hello.group == self.group {
            return None;
        }
        if self.group == 0 && self.expected_group != 0 {
            let why = || format!("{our_name} was started with --join to another cluster");
            return (hello.group != self.expected_group).then(|| Admission::Refused(why()));
        }
        // A name alone is weak evidence, so it never stops a member that has begun to serve.
        let is_recipient = match has_same_founders {
            true => hello.to as usize == self.me,
            false => self.group == 0 && hello.notice.recipient.as_ref() == Some(our_name),
        };
        let recorded = hello.directory_ids.get(hello.to as usize).copied().unwrap_or(0);
        let is_recovering = self.group == 0 && self.is_replacement;
        if !is_recipient || recorded == 0 || recorded == self.id || is_recovering {
            return None;
        }
        let listed = hello.notice.list.as_ref().and_then(|list| list.members.get(from));
        let known = self.names.get(from).filter(|_| has_same_founders);
        let their_name = listed.map(|it| &it.name).or(known).map_or("a member", String::as_str);
        let join = listed.map_or_else(String::new, |it| format!("--join {} ", it.address));
        let recover = format!("{join}--recover {our_name}");
        Some(match (self.group, self.backup_id) {
            (0, 0) => Admission::Misconfigured(format!(
                "{our_name} has lost its data: {their_name} has a different directory on record \
                 for it. Check --data first. If the data is gone, start it with an empty \
                 directory and {recover}, which restores its data from the other members. (If \
                 this is meant to be a new group, {their_name} still has data from an old one.)"
            )),
            (0, _) if hello.notice.has_majority == Some(false) => Admission::Refused(format!(
                "{their_name} belongs to a cluster that was replaced by a restored backup"
            )),
            (0, _) => Admission::Misconfigured(format!(
                "{our_name} holds a restored backup, but {their_name} expects it to be a member \
                 of a running cluster. To replace a lost disk, start {our_name} with an empty \
                 directory and {recover}. To replace the whole cluster, stop its members first"
            )),
            // A restore, a membership change or a new directory for the sender shows that the
            // operator meant to start another cluster.
            (_, 0)
                if !self.has_member_list
                    && self.directory_ids.get(from).is_none_or(|disk| *disk == 0) =>
            {
                Admission::Misconfigured(format!(
                    "{our_name} has lost its data, and has founded a second cluster: \
                     {their_name} has a different directory on record for it. Move this \
                     directory aside, and start {our_name} with an empty one and {recover}"
                ))
            }
            _ => return None,
        })
    }

    /// Decides whether to accept a peer, and updates the records from its hello. Changes must be
    /// persisted before they are relied on.
    pub(crate) fn admit(&mut self, hello: &Hello) -> Admission {
        let (from, me) = (hello.from as usize, self.me);
        let (their_name, our_name) = (&self.names[from], &self.names[me]);
        let is_known = hello.directory_id == self.directory_ids[from];
        // 0 means that the peer has no directory on record for this member.
        let their_disk_of_us = hello.directory_ids.get(me).copied().unwrap_or(0);
        if hello.to as usize != me {
            return Admission::Refused(format!(
                "{their_name} expected a different member at this address; check the addresses in \
                 its --members"
            ));
        }
        if self.group == 0 || hello.group == 0 {
            return self.admit_ungrouped(hello, their_disk_of_us);
        }
        // A member that recovered into a restored cluster inherits its origin.
        if hello.group == self.group && self.backup_id == 0 {
            self.backup_id = hello.notice.origin;
        }
        match (self.group, hello.group) {
            (ours, theirs) if theirs != ours => Admission::Refused(format!(
                "{their_name} and {our_name} have data from different groups; check their --data"
            )),
            _ if hello.replaced.contains(&self.id) => Admission::Misconfigured(format!(
                "{our_name} has outdated data: it has since recovered into another directory. \
                 Start it with that directory, or with an empty one and --recover {our_name}"
            )),
            _ if their_disk_of_us == self.id
                && (is_incarnation_missing(
                    hello.peer_incarnations.get(me),
                    &self.incarnation_ids,
                    self.incarnation,
                ) || hello.notice.recipient_checkpoint > Some(self.checkpoint)) =>
            {
                Admission::Misconfigured(format!(
                    "{our_name} has an old copy of its data: {their_name} has seen a newer \
                     version, so acknowledged writes could be lost. Start it with its latest \
                     data, or with an empty directory and --recover {our_name}"
                ))
            }
            _ if is_known
                && (is_incarnation_missing(
                    self.peer_incarnations.get(from),
                    &hello.incarnation_ids,
                    hello.incarnation,
                ) || hello
                    .notice
                    .checkpoint
                    .is_some_and(|it| it < self.peer_checkpoint(from))) =>
            {
                Admission::Refused(format!("{their_name} has an old copy of its data"))
            }
            _ if is_known => Admission::Admitted,
            // The peer knows the group ID, so another member has already admitted it.
            _ if self.directory_ids[from] == 0 => {
                self.directory_ids[from] = hello.directory_id;
                Admission::Admitted
            }
            _ if hello.is_replacement && !self.replaced.contains(&hello.directory_id) => {
                self.replace_peer_directory(from, hello.directory_id);
                Admission::Admitted
            }
            _ => Admission::Refused(format!(
                "{their_name} has outdated data: it has since recovered into another directory"
            )),
        }
    }

    /// Handles a hello when at least one side does not belong to a group yet.
    fn admit_ungrouped(&mut self, hello: &Hello, their_disk_of_us: u64) -> Admission {
        let (from, me) = (hello.from as usize, self.me);
        let (their_name, our_name) = (&self.names[from], &self.names[me]);
        let is_known = hello.directory_id == self.directory_ids[from];
        match (self.group, hello.group) {
            (0, 0) if hello.notice.origin != self.backup_id => Admission::Refused(format!(
                "{their_name} and {our_name} were not restored from the same backup"
            )),
            (0, 0) => {
                self.ungrouped_members.insert(from);
                // A peer that tries to recover in a new group will stop and restart, so do not
                // record its directory.
                self.directory_ids[from] =
                    if hello.is_replacement { 0 } else { hello.directory_id };
                self.maybe_bootstrap();
                let why = self.recovery_error();
                // Clear the flag, so that the next start does not try to recover again.
                self.is_replacement &= why.is_none();
                why.map_or(Admission::Deferred, Admission::Misconfigured)
            }
            (0, theirs) if their_disk_of_us == self.id || self.is_replacement => {
                (self.group, self.directory_ids) = (theirs, hello.directory_ids.clone());
                self.directory_ids.resize(self.names.len(), 0);
                self.replaced.clone_from(&hello.replaced);
                self.backup_id = self.backup_id.max(hello.notice.origin);
                self.replace_peer_directory(me, self.id);
                Admission::Admitted
            }
            // Wait for the first member to admit this one.
            (0, _) if their_disk_of_us == 0 => Admission::Deferred,
            (0, _) => Admission::Misconfigured(format!(
                "{our_name} has lost its data: {their_name} has a different directory on record \
                 for it. Check --data first. If the data is gone, start it with --recover \
                 {our_name}, which restores its data from the other members. (If this is meant \
                 to be a new group, {their_name} still has data from an old one.)"
            )),
            (_, 0) if is_known => Admission::Deferred,
            (_, 0) if hello.notice.origin != 0 => Admission::Refused(format!(
                "{their_name} holds a restored backup, which cannot join an existing cluster"
            )),
            (_, 0) if hello.is_replacement => Admission::Deferred,
            (_, 0) if self.directory_ids[from] == 0 => {
                if me == 0 && !self.has_member_list {
                    self.directory_ids[from] = hello.directory_id;
                }
                Admission::Deferred
            }
            _ => Admission::Refused(format!(
                "{their_name} has lost its data, but was started without --recover"
            )),
        }
    }
}

/// Returns whether the incarnation `observed` is missing from a directory's recent `incarnations`,
/// which reveals a stale copy. Incarnations long before the current `incarnation` cannot be
/// checked.
fn is_incarnation_missing(
    observed: Option<&(u64, u32)>,
    incarnations: &[u64],
    incarnation: u32,
) -> bool {
    let Some(&(id, then)) = observed.filter(|(id, _)| *id != 0) else { return false };
    // Leave a margin: an incarnation that crashed before it was counted still occupies a slot.
    let is_recent = (incarnation.saturating_sub(then) as usize) < INCARNATIONS_MAX / 2;
    !incarnations.is_empty() && is_recent && !incarnations.contains(&id)
}
