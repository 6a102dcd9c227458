//! Tests of the model by itself. `squall-layer` compares it with the real kernel.

use alloc::vec;
use alloc::vec::Vec;
use core::net::SocketAddrV4;

use crate::abi::{
    EAGAIN, ECONNRESET, EINPROGRESS, EINTR, ENETUNREACH, ENOENT, MILLISECOND, O_NONBLOCK,
};
use crate::memory::words;
use crate::{Arg, Call, Command, Config, Frame, Host, INIT, Kernel, NEVER, Next, Program, Resume};
use crate::{Segment, Stat, Turn};

/// The addresses of scratch areas in the fake memory.
const A: u64 = 0x100;
const B: u64 = 0x200;
const PEER: [u8; 4] = [198, 18, 0, 12];

/// A process with plain memory, in which `/a` is a program and any other path a directory.
struct FakeHost(Vec<u8>);

impl Host for FakeHost {
    fn read(&mut self, address: u64, buffer: &mut [u8]) -> bool {
        let bytes = self.0.get(address as usize..).and_then(|rest| rest.get(..buffer.len()));
        bytes.map(|bytes| buffer.copy_from_slice(bytes)).is_some()
    }

    fn write(&mut self, address: u64, bytes: &[u8]) -> bool {
        let target =
            self.0.get_mut(address as usize..).and_then(|rest| rest.get_mut(..bytes.len()));
        target.map(|target| target.copy_from_slice(bytes)).is_some()
    }

    fn call(&mut self, call: Call, args: &mut [Arg<'_>]) -> i64 {
        match (call, args) {
            (Call::Read, [_, Arg::Out(head), _]) => head[..4].copy_from_slice(b"\x7fELF"),
            (Call::Statat, [_, Arg::In(path), Arg::Out(stat), _]) => {
                if path.starts_with(b"/upper") {
                    return error(ENOENT);
                }
                stat[0] = u8::from(*path == b"/a\0");
                return 0;
            }
            _ => return 0,
        }
        4
    }

    fn decode_stat(&self, bytes: &[u8]) -> Stat {
        let is_program = bytes[0] == 1;
        Stat { mode: if is_program { 0o100_755 } else { 0o40755 }, ..Stat::default() }
    }

    fn encode_stat(&self, _: &Stat) -> Vec<u8> {
        Vec::new()
    }

    fn epoll_event_bytes(&self) -> usize {
        16
    }

    fn architecture(&self) -> &'static str {
        "fake"
    }

    fn copy_context(&mut self, _: Option<u64>, _: Option<u64>) -> Vec<u8> {
        vec![1]
    }

    fn load(&mut self, _: &Program) -> Result<Vec<u8>, &'static str> {
        Ok(vec![1])
    }

    fn reap(&mut self, _: u32) {}
}

/// A machine with one process, whose calls the test makes.
struct Machine {
    kernel: Kernel,
    host: FakeHost,
    process: u32,
}

impl Machine {
    fn new(seed: u64) -> Self {
        let config = Config { seed, ip: 0xc612_000b, preempt_one_in: 2, ..Config::default() };
        let command = Command { args: vec!["/a".into()], cwd: "/".into(), ..Command::default() };
        let (kernel, host) = (Kernel::default(), FakeHost(vec![0; 8 << 20]));
        let mut machine = Self { kernel, host, process: INIT };
        machine.turn(0, vec![Frame::Configure { config }, Frame::Spawn { command }]).unwrap();
        machine
    }

    /// Returns how a thread continues, or `None` at the end of the turn.
    fn run(&mut self) -> Option<Resume> {
        loop {
            match self.kernel.run(&mut self.host, self.process) {
                Next::Resume(resume) => return Some(resume),
                Next::Switch(process) => self.process = process,
                Next::Fork(_) => {}
                Next::EndTurn => return None,
            }
        }
    }

    fn turn(&mut self, time: u64, frames: Vec<Frame>) -> Option<Resume> {
        self.kernel.begin_turn(Turn { time, wall_offset: 1, frames });
        self.run()
    }

    fn begin(&mut self, call: Call, args: &[u64]) -> Option<Resume> {
        self.kernel.enter(call, core::array::from_fn(|at| args.get(at).copied().unwrap_or(0)));
        self.run()
    }

    fn call(&mut self, call: Call, args: &[u64]) -> i64 {
        self.begin(call, args).expect("the call does not wait").result.unwrap()
    }

    /// Begins a connection that does not block. Returns its descriptor and the result.
    fn connect(&mut self, ip: [u8; 4]) -> (u64, i64) {
        let fd = self.call(Call::Socket, &[2, 1 | O_NONBLOCK]) as u64;
        self.host.write(A, &[&[2, 0, 0, 80], &ip[..], &[0; 8]].concat());
        (fd, self.call(Call::Connect, &[fd, A, 16]))
    }

    /// Returns the descriptor and the own end of a connection to another machine.
    fn connected(&mut self) -> (u64, u64) {
        let (fd, result) = self.connect(PEER);
        assert_eq!(result, error(EINPROGRESS));
        let frames = self.kernel.end_turn().frames;
        let [Frame::Segment { end, segment: Segment::Connect { dest, .. } }] = frames[..] else {
            panic!("{frames:?}");
        };
        assert_eq!(dest, SocketAddrV4::new(PEER.into(), 80));
        self.turn(0, vec![Frame::Segment { end: end ^ 1, segment: Segment::Accept }]);
        (fd, end ^ 1)
    }
}

fn error(number: i32) -> i64 {
    -i64::from(number)
}

#[test]
fn a_sleep_ends_the_turn_and_asks_for_one_on_the_grid() {
    let mut machine = Machine::new(1);
    machine.host.write(A, &words(&[2, 0]));
    assert!(machine.begin(Call::Nanosleep, &[A]).is_none());
    assert_eq!(machine.kernel.end_turn().time, 2_001 * MILLISECOND);
    assert!(machine.turn(1_000 * MILLISECOND, Vec::new()).is_none());
    assert_eq!(machine.turn(2_001 * MILLISECOND, Vec::new()).unwrap().result, Some(0));
}

#[test]
fn a_thread_that_polls_cannot_keep_the_turn_from_ending() {
    let mut machine = Machine::new(1);
    let calls = (0..2_000).take_while(|_| machine.begin(Call::Getpid, &[]).is_some()).count();
    assert!((900..1_000).contains(&calls), "{calls}");
    assert_eq!(machine.kernel.end_turn().time, MILLISECOND);
}

#[test]
fn the_seed_alone_orders_the_threads() {
    let order = |seed| {
        let mut machine = Machine::new(seed);
        (0..3).for_each(|_| assert!(machine.begin(Call::Clone, &[0x10_f00]).is_some()));
        (0..50).map(|_| machine.begin(Call::Getpid, &[]).unwrap().thread).collect::<Vec<_>>()
    };
    assert_eq!(order(1), order(1));
    assert_ne!(order(1), order(2));
}

#[test]
fn a_paused_machine_needs_no_turn_until_it_is_resumed() {
    let mut machine = Machine::new(1);
    machine.host.write(A, &words(&[1, 0]));
    machine.begin(Call::Nanosleep, &[A]);
    assert!(machine.turn(5_000 * MILLISECOND, vec![Frame::Pause]).is_none());
    assert_eq!(machine.kernel.end_turn().time, NEVER);
    assert!(machine.turn(6_000 * MILLISECOND, vec![Frame::Resume]).is_some());
}

#[test]
fn a_signal_restarts_a_read_only_if_its_handler_asks_for_that() {
    for (flags, result) in [(0, Some(error(EINTR))), (0x1000_0000, None)] {
        let mut machine = Machine::new(1);
        machine.host.write(A, &words(&[0x1234, flags, 0, 0]));
        assert_eq!(machine.call(Call::Sigaction, &[14, A]), 0);
        assert_eq!(machine.call(Call::Alarm, &[1]), 0);
        assert_eq!(machine.call(Call::Pipe2, &[A]), 0);
        assert!(machine.begin(Call::Read, &[3, B, 1]).is_none());
        let deadline = machine.kernel.end_turn().time;
        let resume = machine.turn(deadline, Vec::new()).unwrap();
        assert_eq!((resume.result, resume.restarts), (result, result.is_none()));
        assert_eq!(resume.signal.map(|it| (it.handler, it.signal().0)), Some((0x1234, 14)));
    }
}

#[test]
fn a_writer_waits_until_its_peer_has_read() {
    let mut machine = Machine::new(1);
    let (fd, end) = machine.connected();
    assert_eq!(machine.call(Call::Write, &[fd, B, 5 << 20]), 4 << 20);
    assert_eq!(machine.call(Call::Write, &[fd, B, 1]), error(EAGAIN));
    machine.turn(0, vec![Frame::Segment { end, segment: Segment::Window { bytes: 9_000 } }]);
    assert_eq!(machine.call(Call::Write, &[fd, B, 1 << 20]), 9_000);
    machine.turn(0, vec![Frame::Segment { end, segment: Segment::Reset }]);
    assert_eq!(machine.call(Call::Write, &[fd, B, 1]), error(ECONNRESET));
}

#[test]
fn a_kill_closes_connections_but_a_power_loss_does_not() {
    for (loses_power, segment) in [(false, Segment::Finish), (true, Segment::Vanish)] {
        let mut machine = Machine::new(1);
        let (_, end) = machine.connected();
        assert!(machine.turn(0, vec![Frame::Kill { loses_power }]).is_none());
        assert!(
            machine.kernel.end_turn().frames.contains(&Frame::Segment { end: end ^ 1, segment })
        );
    }
}

#[test]
fn addresses_outside_the_cluster_are_unreachable() {
    let mut machine = Machine::new(1);
    assert_eq!(machine.connect([192, 0, 2, 1]).1, error(ENETUNREACH));
    assert!(matches!(machine.kernel.end_turn().frames[..], [Frame::Missing { .. }]));
}

#[test]
fn a_turn_is_decoded_only_once_it_is_complete() {
    let command =
        Command { args: vec!["a".into(), "".into()], stdin: Some(2), ..Command::default() };
    let data = Frame::Segment { end: 7, segment: Segment::Data { bytes: "bytes".into() } };
    let turn = Turn { time: 5, wall_offset: 6, frames: vec![Frame::Spawn { command }, data] };
    let mut bytes = Vec::new();
    turn.encode(&mut bytes);
    assert!((0..bytes.len()).all(|length| Turn::decode(&bytes[..length]).is_none()));
    assert_eq!(Turn::decode(&bytes), Some(turn));
}
