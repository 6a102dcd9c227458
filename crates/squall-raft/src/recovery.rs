//! Recovery of a member that has lost its disk, including its votes and acknowledgments. This is
//! based on Viewstamped Replication's recovery protocol (Liskov and Cowling 2012, §4.3).
//!
//! The member may have voted in any term known to another member, and acknowledged any entry from
//! those terms. It therefore asks all others for their terms, and starts in a later one. A leader
//! elected from then on, without its vote, has every entry that it ever acknowledged. Once the
//! member has a committed entry from such a leader, it has regained those entries and participates
//! normally.
//!
//! Several members can recover at once if the rest form a majority, because the quorum of every
//! past election and commit then includes at least one intact member.

use alloc::format;
use alloc::vec::Vec;

use squall_collections::{SortedMap, SortedSet};
use squall_node::binary::{Reader, put_u64};
use squall_node::{ActorId as NodeId, DiskError};

use crate::cx::Cx;
use crate::entry::{EntryId, Term};
use crate::members::Members;
use crate::message::Body;
use crate::raft::Raft;
use crate::rules::Rule;

/// The cell that marks a recovery in progress. It is emptied when recovery ends.
pub(crate) const RECOVERY_CELL: &str = "recovery";

/// The progress of a recovery.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recovery {
    /// The term in which the member restarted, or 0 while it is collecting the others' terms.
    start_term: Term,
    /// Distinguishes current responses from those sent to an earlier incarnation.
    nonce: u64,
    /// The other members' terms, with `None` for those that have also lost their disks.
    peer_terms: SortedMap<NodeId, Option<Term>>,
    /// The members that have been removed since the recovery began.
    removed: SortedSet<NodeId>,
}

impl Recovery {
    /// Loads the recovery state from disk, if a recovery is in progress.
    pub(crate) fn open(cx: &mut dyn Cx) -> Result<Option<Self>, DiskError> {
        let Some(cell) = cx.disk().get(RECOVERY_CELL)?.filter(|cell| !cell.is_empty()) else {
            return Ok(None);
        };
        let begun = Reader::new(&cell).u64().map_err(|error| {
            DiskError::Corrupt(format!("invalid stored recovery state: {error}"))
        })?;
        Ok(Some(Self { start_term: Term(begun), ..Self::new_collecting_terms(cx) }))
    }

    fn new_collecting_terms(cx: &dyn Cx) -> Self {
        Self { nonce: cx.random().next_u64(), ..Self::default() }
    }

    /// Returns whether the member is still collecting the others' terms.
    pub(crate) fn is_collecting_terms(&self) -> bool {
        self.start_term == Term(0)
    }
}

impl Raft {
    /// Starts recovery as the replacement for a member with the same ID that lost its disk. The
    /// member neither votes nor campaigns until it has caught up, which requires a response from
    /// every other member. Does nothing unless the disk is empty.
    pub fn recover(&mut self, cx: &mut dyn Cx) {
        let is_blank = self.term == Term(0) && self.log.last() == EntryId::default();
        if !is_blank || self.recovery.is_some() || !self.is_rule_enabled(Rule::RecoverFirst) {
            return;
        }
        self.recovery = Some(Recovery::new_collecting_terms(cx));
        self.persist_recovery(cx);
        self.request_terms(cx);
    }

    /// Makes a recovery stop waiting for members that an operator has removed. A recovering member
    /// accepts no entries at first, so it cannot learn of their removal from the log.
    pub fn exclude_from_recovery(&mut self, removed: &[NodeId]) {
        if let Some(recovery) = &mut self.recovery {
            recovery.removed.extend(removed.iter().filter(|node| **node != self.me));
        }
    }

    /// Asks all other members for their terms.
    pub(crate) fn request_terms(&self, cx: &mut dyn Cx) {
        let Some(recovery) = self.recovery.as_ref().filter(|it| it.is_collecting_terms()) else {
            return;
        };
        for node in self.log.members().all_nodes().into_iter().filter(|&node| node != self.me) {
            self.send_when_durable(cx, node, Body::Recover { nonce: recovery.nonce });
        }
    }

    /// Responds to a recovery request with this member's durable term. A member that is itself
    /// recovering sends `RecoverToo` while it collects terms, and then nothing until it is done.
    pub(crate) fn on_recover_request(&self, cx: &mut dyn Cx, from: NodeId, nonce: u64) {
        match &self.recovery {
            None => self.send_when_durable(cx, from, Body::RecoverReply { nonce }),
            Some(ours) if ours.is_collecting_terms() => {
                self.send_when_durable(cx, from, Body::RecoverToo { nonce });
            }
            Some(_) => {}
        }
    }

    pub(crate) fn on_recover_reply(
        &mut self,
        cx: &mut dyn Cx,
        from: NodeId,
        nonce: u64,
        term: Option<Term>,
    ) {
        let Some(recovery) = &mut self.recovery else { return };
        if !recovery.is_collecting_terms() || recovery.nonce != nonce {
            return;
        }
        recovery.peer_terms.insert(from, term);
        let peer_terms = recovery.peer_terms.clone();
        let mut remaining = self.log.members().all_nodes();
        remaining.retain(|node| !recovery.removed.contains(node));
        let electorate = match recovery.removed.is_empty() {
            true => self.quorum_members().into_owned(),
            false => {
                let is_voter = |node: &NodeId| self.quorum_members().is_voter(*node);
                Members::from_voters(
                    &remaining.iter().copied().filter(is_voter).collect::<Vec<_>>(),
                )
            }
        };
        let knows = |node: NodeId| peer_terms.get(&node).is_some_and(Option::is_some);
        let is_alone = peer_terms.values().all(Option::is_some);
        let is_enough = is_alone || electorate.quorum_value(knows) == Some(true);
        let is_complete =
            remaining.iter().all(|node| *node == self.me || peer_terms.contains_key(node));
        if !is_complete || !is_enough {
            return;
        }
        cx.mark("raft: a member that lost its disk starts in a new term");
        let latest = peer_terms.values().flatten().max().copied().unwrap_or_default();
        if let Some(recovery) = &mut self.recovery {
            recovery.start_term = latest.next();
        }
        self.enter_term(latest.next());
        // Prevent a vote for any other member in this term.
        self.vote_for(self.me);
        self.persist_recovery(cx);
    }

    /// Ends recovery once the member has every entry that it may have acknowledged.
    pub(crate) fn end_recovery(&mut self, cx: &mut dyn Cx) {
        let Some(recovery) = self.recovery.as_ref().filter(|it| !it.is_collecting_terms()) else {
            return;
        };
        if self.log.term_at(self.commit).is_some_and(|term| term >= recovery.start_term) {
            cx.mark("raft: a member that lost its disk rejoins the quorum");
            self.recovery = None;
            self.persist_recovery(cx);
        }
    }

    fn persist_recovery(&mut self, cx: &mut dyn Cx) {
        let mut cell = Vec::new();
        self.recovery.iter().for_each(|recovery| put_u64(&mut cell, recovery.start_term.0));
        if let Err(error) = cx.disk().put(RECOVERY_CELL, &cell) {
            cx.halt(format!("cannot persist the recovery state: {error}"));
        }
    }
}
