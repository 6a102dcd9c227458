//! Reads the queue of node-redis, which from version 5 sends all commands of one turn of the event
//! loop together.

use super::heap::{Heap, Type};
use super::{FRAME_RECEIVER, Frame, file_of};

const CLIENT_FILE: &str = "/@redis/client/dist/lib/client/index.js";
/// A longer queue is not read.
const COMMANDS_MAX: usize = 256;

/// Returns the innermost frame that runs a method of a client.
pub(super) fn find_client<'a>(heap: &Heap<'_>, frames: &'a [Frame]) -> Option<&'a Frame> {
    let is_client = |file: String| file.ends_with(CLIENT_FILE);
    frames.iter().find(|frame| file_of(heap, frame.function).is_some_and(is_client))
}

/// Returns the function that resolves each command which a client has sent and not seen answered.
pub(super) fn resolvers(heap: &Heap<'_>, frame: &Frame) -> Option<Vec<Option<u64>>> {
    // Once V8 has inlined the method, the frame is that of a closure which has captured the client.
    let scope = heap.scope(frame.function + heap.layout.offsets.function_context);
    let captured = scope.into_iter().flat_map(|scope| heap.variables(scope));
    let mut fields = [frame.pointer + FRAME_RECEIVER].into_iter().chain(captured);
    let queue = fields.find_map(|field| heap.member(heap.object(field, Type::Plain)?, "#queue"))?;

    let list = heap.member(queue, "#waitingForReply")?;
    let nodes =
        std::iter::successors(heap.member(list, "#head"), |node| heap.member(*node, "next"));

    let resolver =
        |node| heap.object(heap.property(heap.member(node, "value")?, "resolve")?, Type::Function);
    let resolvers = Vec::from_iter(nodes.take(COMMANDS_MAX + 1).map(resolver));
    (resolvers.len() <= COMMANDS_MAX).then_some(resolvers)
}
