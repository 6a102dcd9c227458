//! Follows promises to the functions that await them, as V8's asynchronous stack traces do.

use super::super::FRAMES_MAX;
use super::heap::{ARRAY_DATA, ARRAY_LENGTH, Heap, Type};
use super::{FRAME_RECEIVER, Frame};

/// The slot of a built-in closure's context that holds its promise or its suspended call.
const CONTEXT_TARGET: u64 = 32;
const PROMISE_REACTIONS: u64 = 24;
const PROMISE_FLAGS: u64 = 32;
const STATUS_MASK: u64 = 3;
/// The offsets in a `PromiseReaction`, from its link to the next one.
const REACTION_REJECT_HANDLER: u64 = 8;
const REACTION_HANDLER: u64 = 16;
const REACTION_PROMISE: u64 = 24;
/// The offsets in a `JSAsyncFunctionObject`.
const CALL_FUNCTION: u64 = 24;
const CALL_SCOPE: u64 = 32;
const CALL_OFFSET: u64 = 48;
const CALL_REGISTERS: u64 = 72;
const CALL_PROMISE: u64 = 80;
/// Further variables of a closure are not searched.
const CAPTURED_MAX: usize = 16;
/// The offset of the promise in a capability, which also holds its two resolvers.
const CAPABILITY_PROMISE: u64 = 8;
/// The context of a built-in closure, such as one of `Promise.all`, has at most this many slots.
const BUILT_IN_SLOTS_MAX: u64 = 8;

/// A call that is suspended at an `await`.
pub(super) struct Waiter {
    pub(super) call: u64,
    pub(super) function: u64,
    /// The field with the offset of that `await`.
    pub(super) saved_offset: u64,
    /// The promise of its own result.
    pub(super) promise: u64,
    /// The fields with its innermost scope, and with the array of its parameters and registers.
    pub(super) scope: u64,
    pub(super) registers: u64,
}

/// The callbacks that one `then` or `await` has added to a promise.
pub(super) struct Reaction {
    pub(super) handlers: Vec<u64>,
    /// The promise that `then` has returned.
    pub(super) derived: Option<u64>,
    /// Whether it only handles a rejection.
    pub(super) is_catch: bool,
}

impl Heap<'_> {
    /// Returns the call that a built-in closure resumes after an `await`.
    pub(super) fn resumed_by(&self, closure: u64) -> Option<Waiter> {
        self.describe_call(self.target_of(closure, Type::AsyncCall)?)
    }

    pub(super) fn describe_call(&self, call: u64) -> Option<Waiter> {
        Some(Waiter {
            call,
            scope: call + CALL_SCOPE,
            registers: call + CALL_REGISTERS,
            function: self.object(call + CALL_FUNCTION, Type::Function)?,
            saved_offset: call + CALL_OFFSET,
            promise: self.object(call + CALL_PROMISE, Type::Promise)?,
        })
    }

    /// Returns the only call that awaits a pending promise, directly or through other promises.
    pub(super) fn waiter_of(&self, mut promise: u64) -> Option<Waiter> {
        for _ in 0..FRAMES_MAX {
            let is_pending = self.integer(promise + PROMISE_FLAGS)? & STATUS_MASK == 0;
            let reaction = self.any_object(promise + PROMISE_REACTIONS)?;
            let next = reaction + self.layout.offsets.reaction_next;
            if !is_pending || self.integer(next) != Some(0) {
                break;
            }

            let handler = self.object(next + REACTION_HANDLER, Type::Function);
            if let Some(waiter) = handler.and_then(|it| self.resumed_by(it)) {
                return Some(waiter);
            }
            let resolved = handler.and_then(|it| self.target_of(it, Type::Promise));
            promise = resolved.or_else(|| self.object(next + REACTION_PROMISE, Type::Promise))?;
        }
        None
    }

    pub(super) fn is_pending(&self, promise: u64) -> bool {
        self.integer(promise + PROMISE_FLAGS).is_some_and(|flags| flags & STATUS_MASK == 0)
    }

    /// Returns the reactions of a pending promise.
    pub(super) fn reactions(&self, promise: u64) -> impl Iterator<Item = Reaction> {
        let link = |field| Some(self.any_object(field)? + self.layout.offsets.reaction_next);
        let first = link(promise + PROMISE_REACTIONS).filter(|_| self.is_pending(promise));

        std::iter::successors(first, move |next| link(*next)).take(FRAMES_MAX).map(|next| {
            let handlers = [REACTION_HANDLER, REACTION_REJECT_HANDLER].into_iter();
            Reaction {
                handlers: handlers
                    .filter_map(|offset| self.object(next + offset, Type::Function))
                    .collect(),
                derived: self.object(next + REACTION_PROMISE, Type::Promise),
                is_catch: self.object(next + REACTION_HANDLER, Type::Function).is_none(),
            }
        })
    }

    /// Returns the promise that a built-in closure settles, alone or with others.
    pub(super) fn settled_by(&self, closure: u64) -> Option<u64> {
        if self.script(closure).is_some() {
            return None;
        }
        let context = self.any_object(closure + self.layout.offsets.function_context)?;

        // The context of an ordinary built-in function is the global one, which is far larger.
        let length =
            self.integer(context + ARRAY_LENGTH).filter(|slots| *slots <= BUILT_IN_SLOTS_MAX)?;
        let mut fields = (context + CONTEXT_TARGET..context + ARRAY_DATA + 8 * length).step_by(8);
        fields.find_map(|field| {
            let in_capability =
                || self.object(self.any_object(field)? + CAPABILITY_PROMISE, Type::Promise);
            self.object(field, Type::Promise).or_else(in_capability)
        })
    }

    /// Returns the callback of the node-postgres query whose method has this frame.
    pub(super) fn query_callback(&self, frame: &Frame) -> Option<u64> {
        let query = self.object(frame.pointer + FRAME_RECEIVER, Type::Plain)?;
        self.object(self.property(query, "callback")?, Type::Function)
    }

    /// Returns the functions in the two scopes around a closure of node-postgres's pool. The
    /// callback of the query is one of them.
    pub(super) fn pool_callbacks(&self, closure: u64) -> impl Iterator<Item = u64> {
        let scopes = self.local_scopes(closure + self.layout.offsets.function_context);
        let variables = scopes.into_iter().take(2).flat_map(|scope| self.variables(scope));
        variables.filter_map(|field| self.object(field, Type::Function))
    }

    /// Returns the only promise that these callbacks settle.
    pub(super) fn promise_of_callbacks(&self, callbacks: impl Iterator<Item = u64>) -> Option<u64> {
        let resolvers = callbacks.flat_map(|callback| self.captured(callback));
        let mut promises = resolvers.filter_map(|it| self.target_of(it, Type::Promise));

        let first = promises.next()?;
        promises.all(|it| it == first).then_some(first)
    }

    /// Returns the functions in the scope around a function.
    pub(super) fn captured(&self, function: u64) -> impl Iterator<Item = u64> {
        let scope = self.any_object(function + self.layout.offsets.function_context);
        let variables = scope.into_iter().flat_map(|scope| self.variables(scope));
        variables.take(CAPTURED_MAX).filter_map(|field| self.object(field, Type::Function))
    }

    fn target_of(&self, closure: u64, expected: Type) -> Option<u64> {
        if self.script(closure).is_some() {
            return None;
        }
        let context = self.any_object(closure + self.layout.offsets.function_context)?;
        self.object(context + CONTEXT_TARGET, expected)
    }
}
