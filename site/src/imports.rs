//! The calls between WebAssembly and the worker. `imports.js` is the other side.

#![allow(unsafe_code, reason = "these are the WebAssembly imports")]

use serde_json::Value;
use squall_world::{EmbeddedProgram, ProgramStatus};

/// The results of `program_turn` that are not exit codes.
const WAITING: i32 = -1;
const TIMED_OUT: i32 = -2;

/// The byte arrays that JavaScript holds for Rust to copy.
#[derive(Clone, Copy)]
#[repr(u32)]
enum Buffer {
    Request,
    Stdout,
    Stderr,
}

unsafe extern "C" {
    safe fn buffer_length(buffer: Buffer) -> usize;
    fn buffer_copy(buffer: Buffer, destination: *mut u8);
    fn emit_event(json: *const u8, length: usize);
    fn program_start(json: *const u8, length: usize) -> u32;
    fn program_turn(id: u32, input: *const u8, length: usize) -> i32;
    safe fn program_stop(id: u32);
}

// SAFETY: No other symbol has this name.
#[unsafe(no_mangle)]
extern "C" fn handle_request() {
    let mut request = Vec::new();
    append_buffer(Buffer::Request, &mut request);
    crate::handle(&String::from_utf8_lossy(&request));
}

pub(crate) fn emit(event: &str) {
    // SAFETY: The import reads only these bytes, and only during the call.
    unsafe { emit_event(event.as_ptr(), event.len()) }
}

pub(crate) fn start_program(spec: &Value) -> Box<dyn EmbeddedProgram> {
    let json = spec.to_string();
    // SAFETY: The import reads only these bytes, and only during the call.
    Box::new(Program(unsafe { program_start(json.as_ptr(), json.len()) }))
}

#[derive(Debug)]
struct Program(u32);

impl EmbeddedProgram for Program {
    fn turn(&mut self, input: &[u8], stdout: &mut Vec<u8>, stderr: &mut Vec<u8>) -> ProgramStatus {
        // SAFETY: The import reads only these bytes, and only during the call.
        let status = unsafe { program_turn(self.0, input.as_ptr(), input.len()) };
        append_buffer(Buffer::Stdout, stdout);
        append_buffer(Buffer::Stderr, stderr);

        match status {
            WAITING => ProgramStatus::Waiting,
            TIMED_OUT => ProgramStatus::TimedOut,
            code => ProgramStatus::Exited(code),
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        program_stop(self.0);
    }
}

fn append_buffer(buffer: Buffer, bytes: &mut Vec<u8>) {
    let start = bytes.len();
    bytes.resize(start + buffer_length(buffer), 0);
    // SAFETY: The import writes `buffer_length` bytes, for which the vector has just made room.
    unsafe { buffer_copy(buffer, bytes[start..].as_mut_ptr()) }
}
