//! Routes the messages of Byzantine nodes; see [`Twins`](crate::Twins).

use squall_history::trace::Role;
use squall_node::{ActorId, Outgoing};

use super::World;

impl World {
    /// Sends a message in a run with twins. A node's message to a Byzantine node goes to both
    /// copies, and partitions decide which of them receives it. Clients and services address a
    /// single copy, and the copies never hear from each other.
    #[cold]
    pub(super) fn send_with_twins(
        &mut self,
        src: ActorId,
        message: &mut Outgoing,
        cause: Option<u64>,
    ) {
        let is_from_node = self.actors.get(src.index()).is_some_and(|it| it.role == Role::Node);
        if let Some(twin) = self.twins.twin(message.to).filter(|_| is_from_node) {
            if self.twins.identity(src) == message.to {
                message.to = src;
            } else {
                let lineage = message.lineage.child(u64::MAX);
                self.send_to_actor(
                    src,
                    &mut Outgoing { to: twin, lineage, ..message.clone() },
                    cause,
                );
            }
        }
        self.send_to_actor(src, message, cause);
    }

    /// With an odd seed, drops all further messages from Byzantine nodes to other nodes. The honest
    /// nodes then have to recover without their help.
    pub(super) fn maybe_isolate_twins(&mut self) {
        if self.twins.pair_count() == 0 || self.plan.seed.is_multiple_of(2) {
            return;
        }
        let (twins, nodes) = (self.twins, (0..).map(ActorId).take(self.plan.nodes.len()));
        for src in nodes.clone().filter(|&node| twins.is_byzantine(node)) {
            nodes.clone().for_each(|dest| self.network.link(src, dest).cuts += 1);
        }
    }

    /// Returns whether an actor's errors are ignored. A Byzantine node may do anything, but it must
    /// start.
    pub(super) fn ignores_errors_from(&self, actor: ActorId) -> bool {
        self.phase.is_some() && self.twins.is_byzantine(actor)
    }
}
