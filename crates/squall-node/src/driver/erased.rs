//! Drivers with their node type erased, so that each runtime is compiled once for all nodes.

use alloc::boxed::Box;
use alloc::sync::Arc;
use core::any::Any;
use core::fmt;

use super::{Driver, DriverInput, Identity, IncomingMessage, Moment, Rules, StepOutcome};
use crate::{ActorId, Cluster, Disk, Effects, Node, View};

/// The interface between a runtime and a [`Driver`] of any node type.
pub trait DynDriver {
    /// See [`Driver::step`].
    fn step(
        &mut self,
        at: Moment,
        input: DriverInput<'_>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> StepOutcome;

    /// See [`Driver::step_batch`]. By default, each request is a step of its own.
    fn step_batch(
        &mut self,
        at: Moment,
        requests: &[IncomingMessage<'_>],
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) {
        for (number, request) in (0..).zip(requests) {
            let at = Moment { lineage: at.lineage.child(number), ..at };
            self.step(at, DriverInput::Message(*request), disk, fx);
        }
    }

    /// See [`Driver::flush`].
    fn flush(&mut self, fx: &mut Effects);

    /// See [`Driver::view`].
    fn view(&self) -> View;

    /// See [`Driver::register_actor`].
    fn meet(&mut self, name: &str) -> ActorId;

    /// See [`Driver::name`].
    fn name(&self, actor: ActorId) -> Option<&str>;

    /// See [`Node::limit_memory`].
    fn limit_memory(&mut self, bytes: usize);

    /// See [`Driver::control`]. By default, the request is ignored.
    fn control(&mut self, _: Moment, _: &mut dyn Any, _: &mut dyn Disk, _: &mut Effects) {}

    /// See [`Driver::reconfigure`]. By default, the change is ignored.
    fn reconfigure(&mut self, _names: &[&str], _cluster: Cluster) {}

    /// Returns an independent copy, or `None` if the node cannot be cloned.
    fn fork(&self) -> Option<Box<dyn DynDriver>> {
        None
    }
}

/// Implements the required methods of [`DynDriver`] by calling those of `$target` on `$driver`.
macro_rules! forward {
    ($this:ident => $target:ty, $register:ident, $($driver:tt)+) => {
        #[inline(always)]
        fn step(
            &mut $this,
            at: Moment,
            input: DriverInput<'_>,
            disk: &mut dyn Disk,
            fx: &mut Effects,
        ) -> StepOutcome {
            <$target>::step(&mut $($driver)+, at, input, disk, fx)
        }

        fn step_batch(
            &mut $this,
            at: Moment,
            requests: &[IncomingMessage<'_>],
            disk: &mut dyn Disk,
            fx: &mut Effects,
        ) {
            <$target>::step_batch(&mut $($driver)+, at, requests, disk, fx);
        }

        #[inline]
        fn flush(&mut $this, fx: &mut Effects) {
            <$target>::flush(&mut $($driver)+, fx);
        }

        fn view(&$this) -> View {
            <$target>::view(&$($driver)+)
        }

        fn meet(&mut $this, name: &str) -> ActorId {
            <$target>::$register(&mut $($driver)+, name)
        }

        fn name(&$this, actor: ActorId) -> Option<&str> {
            <$target>::name(&$($driver)+, actor)
        }
    };
}

impl<N: Node> DynDriver for Driver<N> {
    forward!(self => Self, register_actor, *self);

    fn control(
        &mut self,
        at: Moment,
        request: &mut dyn Any,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) {
        Self::control(self, at, request, disk, fx);
    }

    fn reconfigure(&mut self, names: &[&str], cluster: Cluster) {
        Self::reconfigure(self, names, cluster);
    }

    fn limit_memory(&mut self, bytes: usize) {
        self.node.limit_memory(bytes);
    }
}

impl DynDriver for Box<dyn DynDriver + '_> {
    forward!(self => dyn DynDriver, meet, **self);

    fn limit_memory(&mut self, bytes: usize) {
        (**self).limit_memory(bytes);
    }

    fn fork(&self) -> Option<Box<dyn DynDriver>> {
        (**self).fork()
    }
}

/// A driver whose node can be cloned.
struct CloneableDriver<N: Node>(Driver<N>);

impl<N: Node + Clone + 'static> DynDriver for CloneableDriver<N>
where
    N::Message: Clone,
{
    forward!(self => Driver<N>, register_actor, self.0);

    fn limit_memory(&mut self, bytes: usize) {
        self.0.node.limit_memory(bytes);
    }

    fn fork(&self) -> Option<Box<dyn DynDriver>> {
        Some(Box::new(Self(self.0.clone())))
    }
}

type DriverFactory = dyn Fn(Identity, Rules) -> Box<dyn DynDriver> + Send + Sync;

/// Creates the driver for each incarnation of a node.
///
/// The node's code is compiled in the crate that creates its launcher, and nowhere else.
#[derive(Clone)]
pub struct Launcher {
    start: Arc<DriverFactory>,
    is_cloneable: bool,
}

impl Launcher {
    /// Creates a launcher for a node that cannot be cloned, such as an async one.
    pub fn new<N: Node + 'static>(make: impl Fn() -> N + Send + Sync + 'static) -> Self {
        let start = move |identity, rules| -> Box<dyn DynDriver> {
            Box::new(Driver::new(make(), identity, rules))
        };
        Self { start: Arc::new(start), is_cloneable: false }
    }

    /// Creates a launcher whose drivers support [`DynDriver::fork`].
    pub fn cloneable<N: Node + Clone + 'static>(
        make: impl Fn() -> N + Send + Sync + 'static,
    ) -> Self
    where
        N::Message: Clone,
    {
        let start = move |identity, rules| -> Box<dyn DynDriver> {
            Box::new(CloneableDriver(Driver::new(make(), identity, rules)))
        };
        Self { start: Arc::new(start), is_cloneable: true }
    }

    /// Wraps each driver in another, which must support [`DynDriver::fork`] if the inner one does.
    #[must_use]
    pub fn with_wrapper(
        self,
        wrap: fn(Box<dyn DynDriver>, &Identity) -> Box<dyn DynDriver>,
    ) -> Self {
        let Self { start, is_cloneable } = self;
        let start =
            move |identity: Identity, rules| wrap(start(identity.clone(), rules), &identity);
        Self { start: Arc::new(start), is_cloneable }
    }

    /// Creates the driver of one incarnation.
    #[must_use]
    pub fn start(&self, identity: Identity, rules: Rules) -> Box<dyn DynDriver> {
        (self.start)(identity, rules)
    }

    /// Whether its drivers support [`DynDriver::fork`].
    #[must_use]
    pub const fn is_cloneable(&self) -> bool {
        self.is_cloneable
    }
}

impl fmt::Debug for Launcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Launcher").finish_non_exhaustive()
    }
}
