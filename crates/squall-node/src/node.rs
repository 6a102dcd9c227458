//! The `Node` trait.

use alloc::vec::Drain;
use core::any::Any;
use core::fmt::Debug;

use crate::{Ctx, Input, Sender, View, Wire};

/// A node: one handler, called with one input at a time.
///
/// - `handle` is atomic: it runs to completion, and then its effects are executed.
/// - It accesses time, randomness and the disk only through the context, so the same inputs produce
///   the same effects.
/// - A crash drops the value. The factory creates the next incarnation, which sees only the disk.
pub trait Node: Sized {
    /// The type of the messages that the node sends and receives.
    type Message: Wire;
    /// The type that identifies the node's timers. Arming an equal value again replaces the timer,
    /// so a timer that is specific to a term should include the term. Use [`Never`] if the node has
    /// no timers.
    type Timer: Copy + Ord + Debug;
    /// Plain data that the node needs again when a call completes. Use [`Never`] if the node makes
    /// no calls.
    type Pending: Clone + Debug;

    /// Handles one input and requests effects.
    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>);

    /// Handles messages that have arrived together, in order and in one step. Override this to do
    /// work once per batch instead of once per message.
    fn handle_batch(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        messages: Drain<'_, (Sender, Self::Message)>,
    ) {
        for (from, body) in messages {
            if ctx.core.halt_reason.is_none() {
                self.handle(ctx, Input::Message { from, body });
                ctx.core.process_new_calls();
            }
        }
    }

    /// Writes a few named values that describe the node's state, in a fixed order.
    fn view(&self, out: &mut View) {
        let _: &mut View = out;
    }

    /// Sets the data size above which the node should reject writes.
    fn limit_memory(&mut self, bytes: usize) {
        let _: usize = bytes;
    }

    /// Handles an operator's request from within this process, and stores the response in it. A
    /// request of an unknown type is left unchanged.
    fn control(&mut self, _ctx: &mut Ctx<'_, Self>, _request: &mut dyn Any) {}
}

/// An uninhabited type, for nodes without timers or without calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Never {}
