//! Finds the running asyncio task, and the task that waits for another one.
//!
//! A waiting task is reached through the callbacks of futures. `await` adds the task itself as a
//! callback. `gather`, `wait`, `wait_for`, `shield` and `run_in_executor` add a function that holds
//! a further future, and a task group adds one that holds the group.

use std::iter::successors;

use squall_collections::SortedSet;

use super::super::FRAMES_MAX;
use super::super::process::is_address;
use super::layouts::Coroutines;
use super::objects::Objects;

const TASK: &str = "_asyncio.Task";
pub(super) const FUTURE: &str = "_asyncio.Future";
const FIRST_CALLBACK: u64 = 24;
const FURTHER_CALLBACKS: u64 = 40;
const PARTIAL_ARGUMENTS: u64 = 24;
const METHOD_SELF: u64 = 24;
const INTEGER_DIGITS: u64 = 24;
/// The types of the callback that wakes a task, each with the offset of that task.
const WAKERS: [(&str, u64); 2] =
    [("builtin_function_or_method", 24), ("TaskWakeupMethWrapper", 16)];
/// A task's coroutine is in this range, and its name follows. The offset differs between patch
/// releases.
const TASK_FIELDS: std::ops::Range<u64> = 96..192;
/// A task that is further up the C stack is not found.
const STACK_BYTES_MAX: u64 = 64 << 10;
/// A task that waits through more futures than this is not found.
const FUTURES_MAX: usize = 16;

/// A task that waits for a future.
#[derive(Clone, Copy)]
pub(super) struct Waiter {
    pub(super) task: u64,
    /// Whether it waits in `wait_for`, which before Python 3.12 runs its argument as a task.
    pub(super) has_timeout: bool,
}

impl Objects<'_> {
    /// Returns the task whose coroutine has one of these frames. Whatever the event loop is, the C
    /// function that runs the task keeps it on the stack.
    pub(super) fn running_task(&self, stack_pointer: u64, frames: &[u64]) -> Option<u64> {
        if !self.has_coroutine(frames) {
            return None;
        }

        let stack = self.process.available_bytes(stack_pointer, STACK_BYTES_MAX)?;
        let mut seen = SortedSet::new();
        let words = stack.as_chunks().0.iter().copied().map(u64::from_le_bytes);
        let mut objects =
            words.filter(|word| is_address(*word) && word % 16 == 0 && seen.insert(*word));
        objects.find(|task| self.outermost_frame(*task).is_some_and(|own| frames.contains(&own)))
    }

    pub(super) fn has_coroutine(&self, frames: &[u64]) -> bool {
        const IS_COROUTINE: u32 = 0x80;

        frames.iter().any(|frame| {
            let code = self.object(frame + self.layout.frame.code, "code");
            let flags = code.and_then(|code| self.process.u32(code + self.layout.code.flags));
            flags.is_some_and(|flags| flags & IS_COROUTINE != 0)
        })
    }

    /// Returns the only task that waits for a future, which may be a task.
    pub(super) fn waiter_of(&self, future: u64) -> Option<Waiter> {
        self.only_waiter(self.callbacks(future), future)
    }

    /// Returns the only task to which the callbacks of the future `source` lead.
    pub(super) fn only_waiter(&self, mut callbacks: Vec<u64>, source: u64) -> Option<Waiter> {
        let mut tasks = SortedSet::new();
        let mut futures = SortedSet::from([source]);
        let mut has_timeout = false;
        while let Some(callback) = callbacks.pop() {
            let woken = WAKERS.iter().find(|(name, _)| self.has_type(callback, name));
            tasks.extend(woken.and_then(|(_, offset)| self.object(callback + offset, TASK)));
            has_timeout |= self.has_type(callback, "functools.partial");

            for held in self.held_by(callback) {
                if self.has_type(held, "TaskGroup") {
                    tasks.extend(self.host_of(held));
                } else if self.is_instance(held, FUTURE)
                    && !self.has_type(held, TASK)
                    && futures.insert(held)
                {
                    callbacks.extend(self.callbacks(held));
                }
            }
            if futures.len() > FUTURES_MAX {
                return None;
            }
        }

        let task = tasks.pop_first().filter(|_| tasks.is_empty())?;
        Some(Waiter { task, has_timeout })
    }

    fn callbacks(&self, future: u64) -> Vec<u64> {
        // Each further callback is paired with its context.
        let further = self.object(future + FURTHER_CALLBACKS, "list");
        let pairs = further.into_iter().flat_map(|list| self.items(list));
        let further = pairs.filter_map(|pair| self.items(pair).first().copied());
        self.any_object(future + FIRST_CALLBACK).into_iter().chain(further).collect()
    }

    /// Returns the objects that a closure, a partial function or a bound method holds.
    fn held_by(&self, callback: u64) -> Vec<u64> {
        if self.has_type(callback, "function") {
            self.captured(callback)
        } else if self.has_type(callback, "functools.partial") {
            let arguments = self.any_object(callback + PARTIAL_ARGUMENTS);
            arguments.map(|arguments| self.items(arguments)).unwrap_or_default()
        } else if self.has_type(callback, "method") {
            Vec::from_iter(self.any_object(callback + METHOD_SELF))
        } else {
            Vec::new()
        }
    }

    /// Returns the task that has entered a task group of asyncio or AnyIO.
    fn host_of(&self, group: u64) -> Option<u64> {
        self.attributes(group).into_iter().find_map(|value| {
            if self.has_type(value, "CancelScope") {
                return self.attribute(value, TASK);
            }
            self.has_type(value, TASK).then_some(value)
        })
    }

    /// Returns a hash of a task's name, which distinguishes it from earlier tasks at its address.
    pub(super) fn name_hash(&self, task: u64) -> Option<u64> {
        // From Python 3.12, a default name is only its number until it is used.
        let field = self.coroutine_field(task)? + 8;
        if let Some(number) = self.object(field, "int") {
            return self.process.u32(number + INTEGER_DIGITS).map(u64::from);
        }
        let name = self.string(field)?;
        let number = name.strip_prefix("Task-").and_then(|number| number.parse().ok());
        Some(number.unwrap_or_else(|| squall_node::hash_bytes(name.as_bytes())))
    }

    /// Returns the frames of a suspended task, innermost first.
    pub(super) fn suspended_frames(&self, task: u64) -> Vec<u64> {
        let awaited =
            |frame: &u64| self.frame_of(self.stack_end(*frame)?.checked_sub(self.layout.awaited)?);
        let mut frames: Vec<_> =
            successors(self.outermost_frame(task), awaited).take(FRAMES_MAX).collect();
        frames.reverse();
        frames
    }

    pub(super) fn outermost_frame(&self, task: u64) -> Option<u64> {
        self.frame_of(self.coroutine_field(task)?)
    }

    fn coroutine_field(&self, task: u64) -> Option<u64> {
        if !self.has_type(task, TASK) {
            return None;
        }
        let mut fields = TASK_FIELDS.step_by(8).map(|offset| task + offset);
        fields.find(|field| self.object(*field, "coroutine").is_some())
    }

    /// Returns the frame of the coroutine to which a field refers.
    fn frame_of(&self, field: u64) -> Option<u64> {
        let coroutine = self.object(field, "coroutine")?;
        match self.layout.coroutines {
            Coroutines::Pointer { frame, .. } | Coroutines::Depth { frame, .. } => {
                self.process.word(coroutine + frame)
            }
            Coroutines::Inline { frame, .. } | Coroutines::InlinePointer { frame, .. } => {
                Some(coroutine + frame)
            }
        }
    }

    fn stack_end(&self, frame: u64) -> Option<u64> {
        let (start, depth) = match self.layout.coroutines {
            Coroutines::Pointer { end, .. } | Coroutines::InlinePointer { end, .. } => {
                return self.process.word(frame + end);
            }
            Coroutines::Depth { start, depth, .. } => (self.process.word(frame + start)?, depth),
            Coroutines::Inline { start, depth, .. } => (frame + start, depth),
        };
        Some(start + 8 * u64::from(self.process.u32(frame + depth)?))
    }
}
