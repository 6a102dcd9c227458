//! Compares the members' digests, and decides whose replica differs from the rest.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// A hash of one replica's state after the entry at `index`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Digest {
    pub(crate) group: u16,
    pub(crate) index: u64,
    pub(crate) value: u64,
}

/// The results of one member's comparisons.
#[derive(Debug, Default)]
pub(super) struct DigestComparisons {
    /// For each group and peer, the latest index at which both have had a digest, and the peer's
    /// value there if it differed.
    latest: BTreeMap<(u16, usize), (u64, Option<u64>)>,
    /// The groups in which a majority agrees on another state.
    outvoted: BTreeSet<u16>,
    /// The number of comparisons that found equal states.
    pub(super) matches: u64,
}

/// A newly found difference.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct DigestMismatch {
    pub(super) peer: usize,
    pub(super) group: u16,
    pub(super) index: u64,
}

impl DigestComparisons {
    pub(super) fn has_mismatch(&self) -> bool {
        self.latest.values().any(|(_, other)| other.is_some())
    }

    pub(super) fn is_outvoted(&self) -> bool {
        !self.outvoted.is_empty()
    }

    /// Compares this member's digests with those of the peers, which are given by position.
    pub(super) fn update(
        &mut self,
        own: &[Digest],
        peers: &[(usize, &[Digest])],
    ) -> Vec<DigestMismatch> {
        let has = |digests: &[Digest], group| digests.iter().any(|it| it.group == group);
        // A peer that has stopped, or replaced its files, no longer serves the state in question.
        self.latest.retain(|&(group, peer), _| {
            has(own, group) && peers.iter().any(|(at, theirs)| *at == peer && has(theirs, group))
        });
        self.outvoted.retain(|group| has(own, *group));
        let mut found = Vec::new();
        for &Digest { group, index, value } in own {
            let mut votes = BTreeMap::from([(value, 1)]);
            for &(peer, theirs) in peers {
                let same = theirs.iter().find(|it| (it.group, it.index) == (group, index));
                let Some(theirs) = same else { continue };
                *votes.entry(theirs.value).or_default() += 1;
                let (last, other) = self.latest.entry((group, peer)).or_default();
                if index > *last {
                    self.matches += u64::from(theirs.value == value);
                    let is_new = theirs.value != value && other.is_none();
                    found.extend(is_new.then_some(DigestMismatch { peer, group, index }));
                    (*last, *other) = (index, Some(theirs.value).filter(|it| *it != value));
                }
            }
            let replicas = 1 + peers.iter().filter(|(_, theirs)| has(theirs, group)).count();
            // Once outvoted, a replica stays so: its clients have seen other data than the rest.
            if votes.iter().any(|(other, count)| *other != value && 2 * count > replicas) {
                self.outvoted.insert(group);
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest_at(index: u64, value: u64) -> [Digest; 1] {
        [Digest { group: 0, index, value }]
    }

    #[test]
    fn digests_at_different_indexes_prove_nothing() {
        let mut comparisons = DigestComparisons::default();
        assert_eq!(comparisons.update(&digest_at(5, 1), &[(1, &digest_at(6, 2))]), []);
        assert_eq!((comparisons.has_mismatch(), comparisons.matches), (false, 0));
    }

    #[test]
    fn everyone_reports_a_mismatch_but_only_the_minority_is_outvoted() {
        let (mut majority, mut minority) =
            (DigestComparisons::default(), DigestComparisons::default());
        let peers = [(1, &digest_at(5, 1)[..]), (2, &digest_at(5, 9)[..])];
        assert_eq!(
            majority.update(&digest_at(5, 1), &peers),
            [DigestMismatch { peer: 2, group: 0, index: 5 }]
        );
        assert_eq!(majority.update(&digest_at(5, 1), &peers), [], "it is reported once");
        assert!(majority.has_mismatch() && !majority.is_outvoted());
        minority.update(&digest_at(5, 9), &[(0, &digest_at(5, 1)), (1, &digest_at(5, 1))]);
        assert!(minority.has_mismatch() && minority.is_outvoted());
        majority.update(&digest_at(7, 3), &[(1, &digest_at(7, 3)), (2, &[])]);
        assert!(!majority.has_mismatch(), "the replica was replaced");
    }

    #[test]
    fn a_tie_outvotes_nobody() {
        let mut comparisons = DigestComparisons::default();
        comparisons.update(&digest_at(5, 1), &[(1, &digest_at(5, 2))]);
        assert!(comparisons.has_mismatch() && !comparisons.is_outvoted());
    }
}
