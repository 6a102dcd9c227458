//! Runs a [`Node`] as a process that speaks Maelstrom's protocol: JSON lines on stdin and stdout.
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
//! The shell around the [driver](squall_node::Driver) turns: it waits for lines or for the next
//! timer, hands in everything that has come, lets the disk sync once, and writes all answers in
//! one go. What the first line, `init`, says makes the node: its id, and the members in the
//! order given there.
//!
//! With a directory ([`Options::data`]) the node's disk is real files in it, and the life is
//! counted in a cell there. Without one the disk is memory, and lasts as long as the process.
//!
//! # What this does not do
//!
//! - No virtual time of its own: a timer is due when the machine's clock says so, or a harness that
//!   tells the time.
//! - No check of `dest`: what comes on stdin is for this node.

mod options;
mod outside;
mod process;

mod json;
mod remark;
mod told_time;

use squall_disk::{FileDevice, MemoryDevice, Store};
use squall_node::Node;

pub use json::Json;
pub use options::{Options, ServeError};
pub use outside::{Outside, Stdio};
use process::{Process, Storage};
pub use told_time::ToldTime;

/// Runs a node on stdin and stdout until stdin ends.
///
/// # Errors
/// If the disk or stdout fails.
pub fn serve<N: Node>(factory: impl Fn() -> N, options: &Options) -> Result<(), ServeError> {
    let is_virtual = options.timer && std::env::var_os("SQUALL_TURNS").is_some_and(|it| it == "1");
    // A kill in virtual time takes nothing that the system has.
    let process = Process::new(factory, options, open_disk(options, !is_virtual)?);
    match (options.timer, is_virtual) {
        (true, true) => turn(&mut ToldTime::new(Stdio::new()).saying_turns(), process),
        (true, false) => turn(&mut ToldTime::new(Stdio::new()), process),
        (false, _) => turn(&mut Stdio::new(), process),
    }
}

/// As [`serve`], with another world outside.
///
/// # Errors
/// If the disk or the outside fails.
pub fn serve_in<N: Node>(
    outside: &mut dyn Outside,
    factory: impl Fn() -> N,
    options: &Options,
) -> Result<(), ServeError> {
    turn(outside, Process::new(factory, options, open_disk(options, true)?))
}

fn open_disk(options: &Options, outlasts_power: bool) -> Result<Box<dyn Storage>, ServeError> {
    let Some(directory) = &options.data else {
        return Ok(Box::new(Store::new(MemoryDevice::new())));
    };
    let device = FileDevice::open(directory)?;
    Ok(Box::new(Store::new(if outlasts_power { device } else { device.only_writing() })))
}

/// Turns until the input ends: wait, hand in, sync, write.
fn turn<N: Node, F: Fn() -> N>(
    outside: &mut dyn Outside,
    mut process: Process<N, F>,
) -> Result<(), ServeError> {
    let mut input = Lines::default();
    loop {
        let is_open = outside.wait(process.next_due(), &mut input.bytes)?;
        while let Some(line) = input.next() {
            process.take_line(outside, line);
        }
        if !is_open {
            process.take_line(outside, input.rest());
            process.stop(outside);
        }
        process.fire_timers(outside);
        let ended = process.end_turn(outside);
        outside.say(process.lines())?;
        process.clear();
        ended?;
        if !is_open {
            return Ok(());
        }
    }
}

/// Bytes as they came, cut into lines. Every byte is looked at once.
#[derive(Default)]
struct Lines {
    bytes: Vec<u8>,
    /// Where the next line begins, and up to where no newline was found.
    start: usize,
    seen: usize,
}

impl Lines {
    /// The next whole line. When there is none, the lines that were given out are dropped.
    fn next(&mut self) -> Option<&[u8]> {
        match self.bytes[self.seen..].iter().position(|&b| b == b'\n') {
            Some(length) => {
                let (start, end) = (self.start, self.seen + length);
                (self.start, self.seen) = (end + 1, end + 1);
                Some(&self.bytes[start..end])
            }
            None => {
                self.bytes.drain(..self.start);
                (self.start, self.seen) = (0, self.bytes.len());
                None
            }
        }
    }

    /// What is left at the end of the input: a line without a newline, perhaps empty.
    fn rest(&self) -> &[u8] {
        &self.bytes[self.start..]
    }
}
