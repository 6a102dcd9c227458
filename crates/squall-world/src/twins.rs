//! Byzantine nodes, built with the Twins method (Bano et al., OPODIS 2021).
//!
//! A Byzantine node is two unmodified copies of a node, which have separate disks but one identity.
//! Together they equivocate, vote twice and forget their promises, but never forge a message.

use squall_node::ActorId;

use crate::Plan;

/// Pairs the twins of a plan. With N Byzantine nodes, the plan's last N nodes are the second copies
/// of its first N nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Twins {
    pairs: u32,
    identities: u32,
}

impl Twins {
    /// Returns the twins of a plan. The knob is capped at half of its nodes.
    #[must_use]
    pub fn from_plan(plan: &Plan) -> Self {
        let nodes = u32::try_from(plan.nodes.len()).unwrap_or(u32::MAX);
        let requested = plan.knobs.nodes.byzantine;
        let pairs = u32::try_from(requested).unwrap_or(u32::MAX).min(nodes / 2);
        Self { pairs, identities: nodes - pairs }
    }

    /// Returns the number of Byzantine nodes.
    #[must_use]
    pub const fn pair_count(self) -> usize {
        self.pairs as usize
    }

    /// Returns the size of the cluster as its nodes see it, in which a pair counts once.
    #[must_use]
    pub const fn identity_count(self) -> usize {
        self.identities as usize
    }

    /// Returns the identity under which other nodes know an actor.
    #[must_use]
    pub const fn identity(self, actor: ActorId) -> ActorId {
        match actor.0.checked_sub(self.identities) {
            Some(original) if original < self.pairs => ActorId(original),
            _ => actor,
        }
    }

    /// Returns the second copy of a node, if it has one.
    #[must_use]
    pub const fn twin(self, node: ActorId) -> Option<ActorId> {
        if node.0 < self.pairs { Some(ActorId(node.0 + self.identities)) } else { None }
    }

    /// Returns whether an actor is either copy of a Byzantine node.
    #[must_use]
    pub const fn is_byzantine(self, actor: ActorId) -> bool {
        self.identity(actor).0 < self.pairs
    }
}
