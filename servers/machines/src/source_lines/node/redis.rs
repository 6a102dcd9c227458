//! Reads the queue of node-redis, which from version 5 sends all commands of one turn of the event
//! loop together.

use super::heap::{Heap, Type};
use super::{FRAME_RECEIVER, Frame, file_of};

const CLIENT_DIR: &str = "/@redis/client/dist/lib/client/";
/// The offset of a generator's `this`.
const GENERATOR_RECEIVER: u64 = 40;
/// A longer queue is not read.
const COMMANDS_MAX: usize = 256;

/// Returns the list of unanswered commands of the client that is writing.
pub(super) fn find_queue(heap: &Heap<'_>, frames: &[Frame]) -> Option<u64> {
    let is_client = |file: String| file.contains(CLIENT_DIR);
    let mut own =
        frames.iter().filter(|frame| file_of(heap, frame.function).is_some_and(is_client));

    // V8 may have inlined any of three calls that lead to the queue: the socket's `write`, which
    // gets a generator of the queue, a method of the client, and a closure that has the client.
    own.find_map(|frame| {
        let receiver = frame.pointer + FRAME_RECEIVER;
        let is_socket = file_of(heap, frame.function)?.ends_with("/socket.js");
        let generator = heap.any_object(receiver + 8).filter(|_| is_socket);
        let scope = heap.scope(frame.function + heap.layout.offsets.function_context);
        let clients =
            [receiver].into_iter().chain(scope.into_iter().flat_map(|own| heap.variables(own)));

        let queues =
            clients.filter_map(|field| heap.member(heap.object(field, Type::Plain)?, "#queue"));
        let generated =
            generator.and_then(|own| heap.object(own + GENERATOR_RECEIVER, Type::Plain));
        generated.into_iter().chain(queues).find_map(|queue| heap.member(queue, "#waitingForReply"))
    })
}

/// Returns the function that resolves each command in that list.
pub(super) fn resolvers(heap: &Heap<'_>, list: u64) -> Option<Vec<Option<u64>>> {
    let nodes =
        std::iter::successors(heap.member(list, "#head"), |node| heap.member(*node, "next"));

    let resolver =
        |node| heap.object(heap.property(heap.member(node, "value")?, "resolve")?, Type::Function);
    let resolvers = Vec::from_iter(nodes.take(COMMANDS_MAX + 1).map(resolver));
    (resolvers.len() <= COMMANDS_MAX).then_some(resolvers)
}
