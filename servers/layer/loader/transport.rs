//! Exchanges turns with squall on the loader's own stdin and stdout.

use alloc::string::String;
use alloc::vec::Vec;

use squall_kernel::{Frame, Kernel, Stdio, Turn};

use super::arch::{self, CLOSE, plain_call};
use super::state::{self, Shared, with_shared};
use super::{FAILED, processes, system};

const EINTR: i64 = -4;
/// `O_WRONLY` and `O_APPEND`.
const APPEND_FLAGS: u64 = 0x401;
const CHUNK_BYTES: usize = 64 << 10;

#[derive(Default)]
pub(super) struct Transport {
    /// The translation to lines, for a node on standard input and output.
    stdio: Option<Stdio>,
    input: Vec<u8>,
    has_input_ended: bool,
    output: Vec<u8>,
}

/// Applies the first turn.
pub(super) fn begin(mut args: Vec<Vec<u8>>, env: Vec<Vec<u8>>) {
    with_shared(|shared| {
        processes::register_init(&mut shared.machine);
        if args.len() < 2 {
            return shared.receive_turn();
        }
        let cwd = system::current_dir();
        let stdio = shared.transport.stdio.insert(Stdio::default());
        match stdio.start(args.split_off(1), env, cwd) {
            Some(turn) => shared.kernel.begin_turn(turn),
            None => arch::exit(FAILED),
        }
    });
}

/// Reports that the machine cannot go on, and ends the process. `what` completes "the program".
pub(crate) fn die(what: &str) -> ! {
    // SAFETY: this function does not return. The state may be inconsistent, but is not used.
    unsafe { state::abandon_borrow() };
    with_shared(|shared| {
        let mut kernel = Kernel::default();
        kernel.halt(String::from(what));
        shared.transport.write_turn(kernel.end_turn());
    });
    arch::exit(FAILED)
}

/// Sends a frame in the middle of a turn, and waits for squall's empty reply.
pub(super) fn interrupt_turn(frame: Frame) {
    let mut turn = Turn::default();
    turn.frames.push(frame);

    let mut transport = Transport::default();
    transport.write_turn(turn);
    transport.read_turn();
}

fn write_all(fd: u64, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        match system::write(fd, bytes) {
            EINTR => {}
            ..=0 => arch::exit(FAILED),
            count => bytes = &bytes[count as usize..],
        }
    }
}

impl Shared {
    pub(super) fn exchange(&mut self, reply: Turn) {
        self.transport.write_turn(reply);
        self.receive_turn();
    }

    /// The model never sees a request for a snapshot, so taking one cannot change a run.
    fn receive_turn(&mut self) {
        let mut turn = self.transport.read_turn();
        match turn.frames[..] {
            [Frame::Save { .. } | Frame::Restore { .. }] => {
                self.snapshot.request = turn.frames.pop();
            }
            _ => self.kernel.begin_turn(turn),
        }
    }
}

impl Transport {
    fn write_turn(&mut self, turn: Turn) {
        let Some(stdio) = &mut self.stdio else {
            self.output.clear();
            turn.encode(&mut self.output);
            return write_all(1, &self.output);
        };
        let output = stdio.write(turn);
        if !output.journal.is_empty() {
            // A node that is replayed alone has no journal.
            if let Ok(fd) = u64::try_from(system::open(stdio.journal_path(), APPEND_FLAGS)) {
                write_all(fd, &output.journal);
                plain_call(CLOSE, [fd]);
            }
        }
        write_all(2, &output.stderr);
        write_all(1, &output.stdout);
        if let Some(status) = output.status {
            processes::exit_like(status);
        }
    }

    /// Reads more input. Returns `false` at its end.
    fn fill(&mut self) -> bool {
        self.input.reserve(CHUNK_BYTES);
        matches!(system::read_more(0, &mut self.input), EINTR | 1..)
    }

    fn read_turn(&mut self) -> Turn {
        let mut searched = 0;
        loop {
            if let Some(stdio) = &mut self.stdio {
                if let Some(at) = self.input[searched..].iter().position(|byte| *byte == b'\n') {
                    let turn = stdio.read(Some(&self.input[..searched + at]));
                    self.input.drain(..=searched + at);
                    return turn;
                }
                searched = self.input.len();
            } else if let Some(turn) = Turn::decode(&self.input) {
                self.input.clear();
                return turn;
            }
            if !self.fill() {
                // A node gets one more turn, in which it may flush its output.
                match (&mut self.stdio, core::mem::replace(&mut self.has_input_ended, true)) {
                    (Some(stdio), false) => return stdio.read(None),
                    _ => arch::exit(0),
                }
            }
        }
    }
}
