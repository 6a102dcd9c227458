//! Settles which of two running agents keeps a name that both use.
//!
//! Each refutes the other's claims, so both see the other's incarnation rise again and again. The
//! claims of an earlier process with this name soon stop instead. The agent that had the name first
//! keeps it, since a newcomer gives up after fewer rounds.

use std::time::Duration;

use squall_swim::Identity;

/// An agent is a newcomer if it meets its rival within this time of its start.
const NEWCOMER_AGE_MAX: Duration = Duration::from_secs(10);
/// How many rising claims make a newcomer give up.
const CONFLICT_ROUNDS_MAX: u32 = 4;
/// Claims further apart belong to different disputes.
const CLAIM_GAP_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct NameConflictResolver {
    conflict: Option<NameConflict>,
}

#[derive(Debug)]
struct NameConflict {
    address: String,
    incarnation: u64,
    /// This agent's age at the latest claim.
    latest: Duration,
    rounds_left: u32,
}

impl NameConflictResolver {
    /// Records that this agent, at the given `age`, has refuted a claim of `other` to its name.
    pub(crate) fn record_refutation(
        &mut self,
        own: &Identity,
        other: &Identity,
        incarnation: u64,
        age: Duration,
    ) {
        let address = other.address().split('/').next().unwrap_or_default();
        match &mut self.conflict {
            Some(it) if it.address == address && age.saturating_sub(it.latest) < CLAIM_GAP_MAX => {
                it.rounds_left =
                    it.rounds_left.saturating_sub((incarnation > it.incarnation).into());
                (it.incarnation, it.latest) = (incarnation, age);
            }
            dispute => {
                // The two must not give up together, so their addresses break a tie.
                let seniority = if age > NEWCOMER_AGE_MAX { 2 } else { 0 };
                let rank = seniority + u32::from(own.address() < other.address());
                let (address, rounds_left) = (address.to_owned(), CONFLICT_ROUNDS_MAX * (rank + 1));
                *dispute = Some(NameConflict { address, incarnation, latest: age, rounds_left });
            }
        }
    }

    /// Returns the address of the agent that keeps the name, if this one must give it up.
    pub(crate) fn winner_address(&self) -> Option<&str> {
        self.conflict.as_ref().filter(|it| it.rounds_left == 0).map(|it| it.address.as_str())
    }
}
