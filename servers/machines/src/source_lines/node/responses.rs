//! Finds the connection of an HTTP request that a server of `node:http` has not finished answering.

use super::heap::Heap;

/// Fastify and Koa keep the request or the response in one of these properties.
const WRAPPER_PROPERTIES: [&str; 2] = ["raw", "req"];
/// A socket's handle has a pointer to its C++ object, and that has one to its `uv_tcp_t`, within
/// these many bytes.
const HANDLE_BYTES: u64 = 64;
const WRAPPER_BYTES: u64 = 256;
/// The offsets in a `uv_tcp_t`, which are part of libuv's stable ABI.
const UV_TYPE: u64 = 16;
const UV_DESCRIPTOR: u64 = 184;
const UV_TCP: u32 = 12;

impl Heap<'_> {
    /// Returns the file descriptor behind a request, a response, or a framework's wrapper of one.
    pub(super) fn connection_of(&self, object: u64) -> Option<u32> {
        let mut wrapped = WRAPPER_PROPERTIES.iter().filter_map(|name| self.member(object, name));
        let socket =
            self.open_socket(object).or_else(|| wrapped.find_map(|own| self.open_socket(own)));
        self.descriptor_of(self.any_object(self.property(socket?, "kHandle")?)?)
    }

    /// Returns the socket of a message, unless that has turned to a later request.
    fn open_socket(&self, message: u64) -> Option<u64> {
        // An outgoing request is a socket's message too, but it has no `req`.
        let socket = self.member(message, "socket")?;
        let response = self.member(socket, "_httpMessage")?;
        let request = self.member(response, "req")?;
        [request, response].contains(&message).then_some(socket)
    }

    fn descriptor_of(&self, handle: u64) -> Option<u32> {
        let process = self.process;
        let pointers = |start: u64, bytes: u64| {
            let words = (start..start + bytes).step_by(8).filter_map(|field| process.word(field));
            words.filter(|word| word % 8 == 0)
        };

        // A `uv_tcp_t` begins with a pointer back to its C++ object.
        let stream = pointers(handle, HANDLE_BYTES).find_map(|wrapper| {
            pointers(wrapper, WRAPPER_BYTES).find(|stream| {
                process.word(*stream) == Some(wrapper)
                    && process.u32(stream + UV_TYPE) == Some(UV_TCP)
            })
        })?;
        process.u32(stream + UV_DESCRIPTOR)
    }
}
