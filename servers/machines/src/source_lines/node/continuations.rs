//! Finds the request for which Node.js makes a call.
//!
//! The search goes outwards from the call: through the frames on the stack, and then through the
//! callbacks and `async` calls that wait for their result. The first of them that has a request or
//! a response among its variables decides. Where the search branches, all branches must agree.
//!
//! A client that queues its commands may send one within another request's code. The search then
//! starts at the queued command's callback instead, or at the promise that `fetch` has returned.

use squall_collections::SortedMap;

use super::fetch::{Deferred, find_deferred};
use super::heap::{Heap, Type};
use super::promises::Waiter;
use super::{
    FRAME_CONTEXT, FRAME_OFFSET, FRAME_RECEIVER, Frame, POOL_FILE, QUERY_FILE, file_of, is_in_pool,
    is_own_file, redis,
};
use crate::attribution::{Continuation, Executor};

/// The distance of a frame's number of arguments below its pointer.
const FRAME_ARGUMENT_COUNT: u64 = 24;
/// `node:http` sends a request once its socket is connected or free.
const SOCKET_FILE: &str = "node:net";

/// Further arguments and registers of a frame are not searched.
const ARGUMENTS_MAX: u64 = 8;
const REGISTERS_MAX: usize = 256;
/// A larger frame is not that of the built-in function which runs a promise's callback.
const JOB_FRAME_BYTES_MAX: u64 = 128;
/// A search that visits more promises has no result.
const PROMISES_MAX: usize = 128;

/// The results of a search's branches.
type Found = Vec<Continuation>;

struct Search<'a> {
    heap: &'a Heap<'a>,
    /// The connection behind each object that has been examined.
    connections: SortedMap<u64, Option<u32>>,
    /// The results for each promise that has been visited.
    promises: SortedMap<u64, Found>,
}

/// `frames` has the innermost frame first.
pub(super) fn identify(heap: &Heap<'_>, frames: &[Frame]) -> Option<Executor> {
    let mut search = Search { heap, connections: SortedMap::new(), promises: SortedMap::new() };
    let files: Vec<String> =
        frames.iter().map(|frame| file_of(heap, frame.function).unwrap_or_default()).collect();

    if let Some(queue) = redis::find_queue(heap, frames) {
        let owner = |resolver: Option<u64>| {
            let found = search.callback(resolver?);
            search.conclude(&found)
        };
        let continuations = redis::resolvers(heap, queue)?.into_iter().map(owner).collect();
        return Some(Executor::Batch { continuations, lines: Vec::new() });
    }
    let found = match find_deferred(heap, frames) {
        Some(Deferred::Fetch(promise)) => search.promise(promise),
        Some(Deferred::Ambiguous) => return None,
        None => search.stack(frames, &files),
    };
    search.conclude(&found).map(Executor::Callback)
}

fn registers_of(frame: &Frame) -> impl Iterator<Item = u64> {
    let fields = (frame.callee..frame.pointer - FRAME_OFFSET).rev().filter(|at| at % 8 == 0);
    fields.take(REGISTERS_MAX)
}

impl Search<'_> {
    /// Returns the result on which all branches agree, and prepares for the next search.
    fn conclude(&mut self, found: &[Continuation]) -> Option<Continuation> {
        let is_complete = std::mem::take(&mut self.promises).len() <= PROMISES_MAX;
        let first = *found.first()?;
        (is_complete && found.iter().all(|other| *other == first)).then_some(first)
    }

    fn stack(&mut self, frames: &[Frame], files: &[String]) -> Found {
        let heap = self.heap;
        // The waiters of the promises that the application's closures on the stack can settle. Such
        // a closure may be another request's job, which the frames further out have only started.
        let mut rivals = Found::new();
        let mut outermost_call = None;
        // The variables of the running `async` calls, which have no request among them.
        let mut registers = Vec::new();

        for (frame, file) in frames.iter().zip(files) {
            let found = if let Some(call) = heap.resumed_by(frame.function) {
                self.async_call(&call)
            } else if file.ends_with(POOL_FILE) {
                return self.pooled_query(frame.function);
            } else if file.ends_with(QUERY_FILE) {
                match heap.query_callback(frame) {
                    Some(closure) if is_in_pool(heap, closure) => {
                        return self.pooled_query(closure);
                    }
                    Some(callback) => self.callback(callback),
                    None => Found::new(),
                }
            } else if file == SOCKET_FILE {
                self.outgoing_request(frame).unwrap_or_default()
            } else if file.starts_with('/') {
                self.frame_variables(frame)
            } else {
                Found::new()
            };
            if !found.is_empty() {
                let jobs = self.held_jobs(&registers, &found);
                return [found, rivals, jobs].concat();
            }

            if is_own_file(file) {
                rivals.extend(self.captured_resolvers(frame.function));
                if let Some(call) = self.call_in(frame) {
                    outermost_call = Some(call);
                    registers.extend(registers_of(frame));
                }
            }
        }

        // The outermost function is the callback of a `then`, or else of a timer or an event.
        let result = frames.last().zip(files.last()).filter(|(_, file)| file.starts_with('/'));
        let result = result.and_then(|(frame, _)| self.promise_of_job(frame));
        let mut found = result.map(|promise| self.promise(promise)).unwrap_or_default();
        if found.is_empty() {
            found.extend(outermost_call.map(Continuation::Detached));
        }
        [found, rivals].concat()
    }

    /// Returns the promise that the result of a `then`'s callback will settle. The built-in
    /// function that has called the callback keeps that promise in its own frame.
    fn promise_of_job(&self, callback: &Frame) -> Option<u64> {
        let heap = self.heap;
        let end = heap.process.word(callback.pointer)?;
        if end > callback.pointer + JOB_FRAME_BYTES_MAX {
            return None;
        }
        let slots = (callback.pointer + FRAME_RECEIVER..end).step_by(8);
        let promises = slots.filter_map(|slot| heap.object(slot, Type::Promise));
        let mut pending = promises.filter(|promise| heap.is_pending(*promise));

        let first = pending.next()?;
        pending.all(|other| other == first).then_some(first)
    }

    /// Searches from the listener for the response to the HTTP request that a socket is sending.
    fn outgoing_request(&mut self, frame: &Frame) -> Option<Found> {
        let heap = self.heap;
        let socket = heap.object(frame.pointer + FRAME_RECEIVER, Type::Plain)?;
        let listeners = heap.member(heap.member(socket, "_httpMessage")?, "_events")?;
        let field = heap.property(listeners, "response")?;

        // `once` wraps its listener.
        let wrapped = heap.property(heap.any_object(field)?, "listener");
        Some(self.callback(heap.object(wrapped.unwrap_or(field), Type::Function)?))
    }

    fn frame_variables(&mut self, frame: &Frame) -> Found {
        let count = self.heap.process.u32(frame.pointer - FRAME_ARGUMENT_COUNT).unwrap_or(0);
        let arguments = 0..u64::from(count).min(ARGUMENTS_MAX);
        let found =
            self.responses(arguments.map(|index| frame.pointer + FRAME_RECEIVER + 8 * index));
        if found.is_empty() { self.scopes(frame.pointer - FRAME_CONTEXT) } else { found }
    }

    /// Returns the state of a running `async` function, which one of its registers holds.
    fn call_in(&self, frame: &Frame) -> Option<u64> {
        let calls =
            registers_of(frame).filter_map(|field| self.heap.object(field, Type::AsyncCall));
        let mut calls = calls.filter_map(|call| self.heap.describe_call(call));
        calls.find(|call| call.function == frame.function).map(|call| call.call)
    }

    /// Searches from a closure with which node-postgres's pool sends a query.
    fn pooled_query(&mut self, closure: u64) -> Found {
        let heap = self.heap;
        heap.pool_callbacks(closure).flat_map(|callback| self.callback(callback)).collect()
    }

    fn callback(&mut self, function: u64) -> Found {
        let heap = self.heap;
        if let Some(call) = heap.resumed_by(function) {
            return self.async_call(&call);
        } else if let Some(promise) = heap.settled_by(function) {
            return self.promise(promise);
        }

        let found = self.scopes(function + heap.layout.offsets.function_context);
        if found.is_empty() { self.captured_resolvers(function) } else { found }
    }

    fn captured_resolvers(&mut self, function: u64) -> Found {
        // A module's variables belong to no single call.
        let heap = self.heap;
        if heap.local_scopes(function + heap.layout.offsets.function_context).is_empty() {
            return Found::new();
        }
        let promises = heap.captured(function).filter_map(|resolver| heap.settled_by(resolver));
        promises.flat_map(|promise| self.promise(promise)).collect()
    }

    fn async_call(&mut self, call: &Waiter) -> Found {
        let heap = self.heap;
        let registers = heap.any_object(call.registers).into_iter();
        let registers = Vec::from_iter(registers.flat_map(|array| heap.elements(array)));
        let mut found = self.responses(registers.iter().copied());
        if found.is_empty() {
            found = self.scopes(call.scope);
        }
        if found.is_empty() {
            found = self.promise(call.promise);
            found.extend(self.held_jobs(&registers, &found));
        }
        if found.is_empty() { vec![Continuation::Detached(call.call)] } else { found }
    }

    /// Searches from the jobs in an `async` call's variables. A call that works off a queue holds
    /// the job of one request, while another request is among the `waiters` for the call itself.
    fn held_jobs(&mut self, registers: &[u64], waiters: &[Continuation]) -> Found {
        let heap = self.heap;
        let is_request = |it: &Continuation| matches!(it, Continuation::Response(_));
        if !waiters.iter().any(is_request) {
            return Found::new();
        }

        let jobs = registers.iter().filter_map(|field| heap.object(*field, Type::Plain));
        let parts = jobs.flat_map(|job| heap.inline_fields(job));
        let fields = Vec::from_iter(registers.iter().copied().chain(parts));

        let mut found = self.responses(fields.iter().copied());
        for function in fields.iter().filter_map(|field| heap.object(*field, Type::Function)) {
            if heap.resumed_by(function).is_none() {
                found.extend(self.callback(function));
            }
        }
        found.retain(is_request);
        found
    }

    fn promise(&mut self, promise: u64) -> Found {
        if self.promises.len() > PROMISES_MAX {
            return Found::new();
        } else if let Some(found) = self.promises.get(&promise) {
            return found.clone();
        }
        self.promises.insert(promise, Found::new());

        let heap = self.heap;
        let mut all = Found::new();
        let mut after_catch = Found::new();
        for reaction in heap.reactions(promise) {
            let found: Found =
                reaction.handlers.iter().flat_map(|handler| self.callback(*handler)).collect();
            match reaction.derived.filter(|_| found.is_empty()) {
                Some(derived) if reaction.is_catch => after_catch.extend(self.promise(derived)),
                Some(derived) => all.extend(self.promise(derived)),
                None => all.extend(found),
            }
        }

        // A lock that is a chain of promises passes to its next holder through a `catch`.
        if all.is_empty() {
            all = after_catch;
        }
        all.dedup();
        self.promises.insert(promise, all.clone());
        all
    }

    /// Returns the responses in the innermost scope that has any.
    fn scopes(&mut self, field: u64) -> Found {
        let heap = self.heap;
        let scopes = heap.local_scopes(field).into_iter();
        let mut found = scopes.map(|scope| self.responses(heap.variables(scope)));
        found.find(|found| !found.is_empty()).unwrap_or_default()
    }

    fn responses(&mut self, fields: impl Iterator<Item = u64>) -> Found {
        let heap = self.heap;
        let objects = fields.filter_map(|field| heap.object(field, Type::Plain));
        let connections = objects.filter_map(|object| {
            *self.connections.entry(object).or_insert_with(|| heap.connection_of(object))
        });
        connections.map(Continuation::Response).collect()
    }
}
