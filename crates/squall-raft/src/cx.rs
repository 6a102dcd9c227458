//! The interface between a member and its host.

use alloc::string::String;

use squall_node::{ActorId as NodeId, Ctx, Duration, Files, Instant, Node, Position, Random, View};

use crate::entry::Term;
use crate::message::Message;

/// The operations that a member needs from its host. [`Ctx`] implements this trait if the node's
/// timer type converts from [`Timer`] and its message type from [`Message`]. The methods have the
/// same meaning and durability guarantees as those of [`Ctx`].
pub trait Cx {
    /// Returns the time on the node's monotonic clock.
    fn now(&self) -> Instant;

    /// Returns a random number generator.
    fn random(&self) -> Random;

    /// Sends a message once all the node's writes, including those of this step, are durable.
    fn send(&mut self, to: NodeId, message: Message);

    /// Sends a message at the end of the step, without waiting for the disk.
    fn send_early(&mut self, to: NodeId, message: Message);

    /// Schedules `timer` to fire after the given delay, replacing any equal timer.
    fn arm(&mut self, after: Duration, timer: Timer);

    /// Returns the node's files.
    fn disk(&mut self) -> Files<'_>;

    /// Returns the position up to which the node's writes are durable.
    fn durable(&self) -> Position;

    /// Requests an [`Input::Synced`](crate::Input::Synced) once this step's writes are durable.
    fn tell_when_durable(&mut self);

    /// Logs a human-readable event, which can also trigger a fault.
    fn note(&mut self, name: &'static str, fields: &dyn Fn(&mut View));

    /// Records that a rare code path was reached, so that tests can check their coverage.
    fn mark(&mut self, name: &'static str);

    /// Reports a value for `key` on which all members must agree. `value` is evaluated only if the
    /// runtime compares such claims.
    fn agree(&mut self, name: &'static str, key: u64, value: &dyn Fn() -> u64);

    /// Reports the violation of a protocol invariant that must hold under any fault.
    fn broken(&mut self, promise: &'static str);

    /// Stops the node permanently, because it can no longer uphold its guarantees.
    fn halt(&mut self, reason: String);
}

/// A member's timers. The leader's timers carry their term, so that stale ones can be ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The election timeout may have elapsed.
    Election,
    /// The leader of this term sends heartbeats.
    Beat(Term),
    /// The leader of this term checks that a majority is still responding.
    Quorum(Term),
    /// The leader of this term aborts its leadership transfer if it has not completed.
    Transfer(Term),
}

impl<N: Node> Cx for Ctx<'_, N>
where
    N::Message: From<Message>,
    N::Timer: From<Timer>,
{
    fn now(&self) -> Instant {
        self.now()
    }

    fn random(&self) -> Random {
        self.random()
    }

    fn send(&mut self, to: NodeId, message: Message) {
        self.send(to, &message.into());
    }

    fn send_early(&mut self, to: NodeId, message: Message) {
        self.send_early(to, &message.into());
    }

    fn arm(&mut self, after: Duration, timer: Timer) {
        self.arm(after, timer.into());
    }

    fn disk(&mut self) -> Files<'_> {
        self.disk()
    }

    fn durable(&self) -> Position {
        self.durable()
    }

    fn tell_when_durable(&mut self) {
        self.notify_when_durable();
    }

    fn note(&mut self, name: &'static str, fields: &dyn Fn(&mut View)) {
        self.note(name, fields);
    }

    fn mark(&mut self, name: &'static str) {
        self.reached(name);
    }

    fn agree(&mut self, name: &'static str, key: u64, value: &dyn Fn() -> u64) {
        self.agree(name, key, value);
    }

    fn broken(&mut self, promise: &'static str) {
        self.always(false, promise);
    }

    fn halt(&mut self, reason: String) {
        self.halt(reason);
    }
}
