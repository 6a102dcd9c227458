//! The acceptor of Multi-Paxos. One promise covers all slots.

use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;
use squall_node::Ctx;
use squall_workload::model::persist;
use squall_workload::rules::Rules;

use super::{Message, MultiPaxos, Record};
use crate::consensus::rules::{DURABLE_ACCEPT, DURABLE_PROMISE, PROMISE};
use crate::lin_kv::registers::Entry;

/// An entry that was proposed for a slot in a ballot.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Vote {
    pub(super) ballot: u64,
    pub(super) slot: u64,
    pub(super) entry: Entry,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Acceptor {
    pub(super) promised: u64,
    /// The latest vote for each slot.
    accepted: SortedMap<u64, Vote>,
}

impl Acceptor {
    /// Phase 1b: promises to accept no lower ballot, and reports the votes from slot `first` on.
    pub(super) fn prepare(
        &mut self,
        ctx: &mut Ctx<'_, MultiPaxos>,
        ballot: u64,
        first: u64,
    ) -> Message {
        if ballot < self.promised {
            return Message::Rejected { promised: self.promised };
        }
        self.promised = ballot;
        persist(ctx, &Record::Promised(ballot));
        let votes = self.accepted.range(first..).map(|(_, vote)| vote.clone());
        Message::Promise { ballot, votes: votes.collect() }
    }

    /// Phase 2b: accepts a proposal, unless a higher ballot has been promised.
    pub(super) fn accept(
        &mut self,
        ctx: &mut Ctx<'_, MultiPaxos>,
        rules: Rules,
        vote: Vote,
    ) -> Message {
        let Vote { ballot, slot, .. } = vote;
        if ballot < self.promised && rules.is_enabled(&PROMISE) {
            return Message::Rejected { promised: self.promised };
        }
        self.promised = self.promised.max(ballot);
        persist(ctx, &Record::Accepted(vote.clone()));
        self.accepted.insert(slot, vote);
        Message::Accepted { ballot, slot }
    }

    pub(super) fn restore(&mut self, rules: Rules, record: Record) {
        match record {
            Record::Promised(ballot) if rules.is_enabled(&DURABLE_PROMISE) => {
                self.promised = ballot;
            }
            Record::Accepted(vote) if rules.is_enabled(&DURABLE_ACCEPT) => {
                if rules.is_enabled(&DURABLE_PROMISE) {
                    self.promised = self.promised.max(vote.ballot);
                }
                self.accepted.insert(vote.slot, vote);
            }
            _ => {}
        }
    }
}
