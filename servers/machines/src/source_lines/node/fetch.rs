//! Finds the call of `fetch` whose request a socket is sending.
//!
//! undici, the HTTP client behind `fetch`, usually writes a request in a later turn of the event
//! loop, when the caller has left the stack. The socket leads to undici's client, the client to the
//! handler of its request, and the handler's closures to the promise that `fetch` has returned.

use super::heap::{ARRAY_DATA, Heap, Type};
use super::{FRAME_RECEIVER, Frame, file_of};

/// The files of the functions through which a socket writes.
const WRITE_FILES: [&str; 3] =
    ["node:internal/stream_base_commons", "node:net", "node:internal/streams/writable"];
/// A handler has the first method up to undici 7, and the second from undici 8.
const ERROR_METHODS: [&str; 2] = ["onError", "onResponseError"];
/// An interceptor's handler keeps the next one in one of these properties.
const INNER_HANDLERS: [&str; 2] = ["#handler", "handler"];
/// A handler within more interceptors is not found.
const HANDLERS_MAX: usize = 8;
/// The offsets in a `JSArray`.
const LIST_ELEMENTS: u64 = 16;
const LIST_LENGTH: u64 = 24;

/// The origin of a write whose caller is not on the stack.
pub(super) enum Deferred {
    /// The call of `fetch` that has returned this promise.
    Fetch(u64),
    /// One of several requests that share a connection.
    Ambiguous,
}

/// Returns `None` if the frames on the stack are the only evidence of the caller.
pub(super) fn find_deferred(heap: &Heap<'_>, frames: &[Frame]) -> Option<Deferred> {
    let client = heap.member(writing_socket(heap, frames)?, "client")?;
    let queue = heap.any_object(heap.property(client, "queue")?)?;
    let first_unanswered = heap.integer(heap.property(client, "running index")?)?;
    if heap.integer(queue + LIST_LENGTH)? != first_unanswered + 1 {
        return Some(Deferred::Ambiguous);
    }

    let requests = heap.any_object(queue + LIST_ELEMENTS)? + ARRAY_DATA;
    let request = heap.object(requests + 8 * first_unanswered, Type::Plain)?;
    let inner = |outer: &u64| INNER_HANDLERS.iter().find_map(|name| heap.member(*outer, name));
    let mut handlers =
        std::iter::successors(heap.member(request, "handler"), inner).take(HANDLERS_MAX);
    let promise = handlers.find_map(|handler| promise_of(heap, handler))?;

    // `fetch` adds a `catch` before it returns, so without a reaction its caller is on the stack.
    heap.reactions(promise).next().map(|_| Deferred::Fetch(promise))
}

/// V8 may have inlined some of the socket's calls. Each has it as `this` or as its first argument.
fn writing_socket(heap: &Heap<'_>, frames: &[Frame]) -> Option<u64> {
    let is_writing = |frame: &&Frame| {
        file_of(heap, frame.function).is_some_and(|file| WRITE_FILES.contains(&file.as_str()))
    };
    let receivers = frames.iter().take_while(is_writing).map(|own| own.pointer + FRAME_RECEIVER);
    let fields = receivers.flat_map(|receiver| [receiver, receiver + 8]);
    let mut objects = fields.filter_map(|field| heap.object(field, Type::Plain));
    objects.find(|object| heap.property(*object, "kHandle").is_some())
}

/// The handler's methods capture the Fetch Standard's "fetch params". Their `processResponse`
/// captures the promise, in an object with its resolvers.
fn promise_of(heap: &Heap<'_>, handler: u64) -> Option<u64> {
    let method = ERROR_METHODS.iter().find_map(|name| heap.property(handler, name))?;
    let method = heap.object(method, Type::Function)?;
    let process_response = captured_member(heap, method, "processResponse", Type::Function)?;
    captured_member(heap, process_response, "promise", Type::Promise)
}

/// Returns a property of the innermost object that has it, among the variables around a closure.
fn captured_member(heap: &Heap<'_>, closure: u64, name: &str, expected: Type) -> Option<u64> {
    let scopes = heap.local_scopes(closure + heap.layout.offsets.function_context);
    let variables = scopes.into_iter().flat_map(|scope| heap.variables(scope));
    let mut objects = variables.filter_map(|field| heap.object(field, Type::Plain));
    objects.find_map(|object| heap.object(heap.property(object, name)?, expected))
}
