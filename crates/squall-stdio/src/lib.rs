//! Runs a [`Node`] as a process that speaks Maelstrom's protocol: JSON lines on stdin and stdout.
//!
//! **For users** who write a node in Rust. The node behaves as it does in the simulator, apart from
//! timing.
//!
//! ```no_run
//! use serde_json::json;
//! use squall_node::{Ctx, Input, Never, Node};
//! use squall_stdio::{Json, Options};
//!
//! struct Echo;
//!
//! impl Node for Echo {
//!     type Message = Json;
//!     type Timer = Never;
//!     type Pending = Never;
//!
//!     fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
//!         if let Input::Message { from, body } = input {
//!             ctx.reply(from, &Json(json!({ "type": "echo_ok", "echo": body["echo"] })));
//!         }
//!     }
//! }
//!
//! squall_stdio::serve(|| Echo, &Options::from_environment()?)?;
//! # Ok::<(), squall_stdio::ServeError>(())
//! ```
//!
//! The loop around the [driver](squall_node::Driver) works in turns. It waits for input or the next
//! timer, passes on all lines that have arrived, syncs the disk once, and writes all replies in one
//! batch. The node is created from the first line, `init`, which gives its id and the members in
//! order.
//!
//! With a data directory ([`Options::data`]), the node's disk consists of real files, and the
//! incarnation number is stored in a cell. Without one, the disk is in memory and is lost when the
//! process exits.
//!
//! # What this does not do
//!
//! - No virtual time of its own: timers follow the system clock, or the harness's clock if it
//!   provides one.
//! - No check of `dest`: every message on stdin is assumed to be for this node.

mod options;
mod process;
mod process_io;

mod assertions;
mod harness_clock;
mod json;
mod log;
#[doc(hidden)]
pub mod serde_wire;

use squall_disk::{FileDevice, MemoryDevice, Store};
use squall_node::{Driver, Launcher, Node, Rules};

pub use harness_clock::HarnessClock;
pub use json::Json;
pub use options::{Options, ServeError};
use process::{DriverFactory, Process, Storage};
pub use process_io::{ProcessIo, Stdio};

/// Runs a node on stdin and stdout until stdin is closed.
///
/// # Errors
/// Returns an error if the disk or stdout fails.
pub fn serve<N: Node>(factory: impl Fn() -> N, options: &Options) -> Result<(), ServeError> {
    serve_stdio(&|identity| Box::new(Driver::new(factory(), identity, Rules::default())), options)
}

/// Like [`serve`], for a node whose type is erased.
///
/// # Errors
/// If the disk or stdout fails.
pub fn serve_launcher(launcher: &Launcher, options: &Options) -> Result<(), ServeError> {
    serve_stdio(&|identity| launcher.start(identity, Rules::default()), options)
}

fn is_virtual(options: &Options) -> bool {
    options.timer && std::env::var_os("SQUALL_TURNS").is_some_and(|it| it == "1")
}

fn serve_stdio(start: DriverFactory<'_>, options: &Options) -> Result<(), ServeError> {
    let is_virtual = is_virtual(options);
    // In virtual time, a kill loses nothing that has reached the OS, so skip the fsyncs.
    let process = Process::new(start, options, open_disk(options, !is_virtual)?);
    match (options.timer, is_virtual) {
        (true, true) => {
            run_turns(&mut HarnessClock::new(Stdio::new()).with_turn_reports(), process)
        }
        (true, false) => run_turns(&mut HarnessClock::new(Stdio::new()), process),
        (false, _) => run_turns(&mut Stdio::new(), process),
    }
}

/// Like [`serve`], but with a custom [`ProcessIo`].
///
/// # Errors
/// Returns an error if the disk or `outside` fails.
pub fn serve_with_io<N: Node>(
    outside: &mut dyn ProcessIo,
    factory: impl Fn() -> N,
    options: &Options,
) -> Result<(), ServeError> {
    let start: DriverFactory<'_> =
        &|identity| Box::new(Driver::new(factory(), identity, Rules::default()));
    run_turns(outside, Process::new(start, options, open_disk(options, true)?))
}

fn open_disk(options: &Options, outlasts_power: bool) -> Result<Box<dyn Storage>, ServeError> {
    let Some(directory) = &options.data else {
        return Ok(Box::new(Store::new(MemoryDevice::new())));
    };
    let device = FileDevice::open(directory)?;
    Ok(Box::new(Store::new(if outlasts_power { device } else { device.without_fsync() })))
}

/// Runs turns until the input ends. Each turn waits, steps the node, syncs and writes.
fn run_turns(outside: &mut dyn ProcessIo, mut process: Process<'_>) -> Result<(), ServeError> {
    let mut input = LineBuffer::default();
    loop {
        let is_open = outside.wait(process.next_due(), &mut input.bytes)?;
        while let Some(line) = input.next_line() {
            process.handle_line(outside, line);
        }
        if !is_open {
            process.handle_line(outside, input.remainder());
            process.stop(outside);
        }
        process.fire_timers(outside);
        let ended = process.end_turn(outside);
        outside.say(process.output())?;
        process.clear_output();
        ended?;
        if !is_open {
            return Ok(());
        }
    }
}

/// An input buffer that splits bytes into lines, scanning each byte only once.
#[derive(Default)]
struct LineBuffer {
    bytes: Vec<u8>,
    /// The start of the next line, and the offset up to which no newline has been found.
    start: usize,
    scanned: usize,
}

impl LineBuffer {
    /// Returns the next complete line. If there is none, drops the lines already returned from the
    /// buffer.
    fn next_line(&mut self) -> Option<&[u8]> {
        match self.bytes[self.scanned..].iter().position(|&b| b == b'\n') {
            Some(length) => {
                let (start, end) = (self.start, self.scanned + length);
                (self.start, self.scanned) = (end + 1, end + 1);
                Some(&self.bytes[start..end])
            }
            None => {
                self.bytes.drain(..self.start);
                (self.start, self.scanned) = (0, self.bytes.len());
                None
            }
        }
    }

    /// Returns the unterminated last line at the end of the input, which may be empty.
    fn remainder(&self) -> &[u8] {
        &self.bytes[self.start..]
    }
}
