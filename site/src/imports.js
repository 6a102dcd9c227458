// The functions that `imports.rs` declares. They pass each call to `Module.host`, which the worker
// provides. A byte array that it receives is valid only during the call.

addToLibrary({
  buffer_length: (buffer) => Module.host.buffers[buffer].length,
  buffer_copy: (buffer, at) => HEAPU8.set(Module.host.buffers[buffer], at),
  emit_event: (at, length) => Module.host.emit(HEAPU8.subarray(at, at + length)),
  program_start: (at, length) => Module.host.start(HEAPU8.subarray(at, at + length)),
  program_turn: (id, at, length) => Module.host.turn(id, HEAPU8.subarray(at, at + length)),
  program_stop: (id) => Module.host.stop(id),
});
