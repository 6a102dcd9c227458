//! Compares squall's Raft with TiKV's `raft` crate (0.7) in the same loop, measuring the CPU time
//! until three members have applied an entry.
//!
//! The benchmark is single-threaded and has no disk, so writes are durable immediately. Messages
//! are serialized, as they would be between machines. Both libraries are used as intended and tuned
//! for speed: each turn's proposals are batched, and no message is sent only to announce the commit
//! index.

mod ours;
mod theirs;

use std::collections::VecDeque;
use std::process::ExitCode;

use cpu_time::ProcessTime;

const MEMBERS: usize = 3;
/// The client's command, about the size of a small write.
const COMMAND: [u8; 100] = [b'x'; 100];
/// The number of entries per measurement, and of measurement pairs. The median is reported.
const ENTRIES: usize = 100_000;
const PAIRS: usize = 15;
/// The batch sizes: how many proposals are waiting at the start of the leader's turn.
const BATCH_SIZES: [usize; 3] = [1, 16, 256];

/// A group member in either implementation. The first member is the leader.
trait Member {
    /// The type of a message between members.
    type Packet;

    fn new(me: usize) -> Self;
    /// Starts an election.
    fn campaign(&mut self);
    /// Sends a heartbeat, which carries the commit index.
    fn heartbeat(&mut self);
    fn propose(&mut self, count: usize);
    fn receive(&mut self, from: usize, packet: &Self::Packet);
    /// Ends the turn: persists all writes and collects the outgoing messages.
    fn end_turn(&mut self, out: &mut Vec<(usize, Self::Packet)>);
    /// Returns the number of commands applied.
    fn applied(&self) -> usize;
}

struct Group<M: Member> {
    members: [M; MEMBERS],
    inboxes: [VecDeque<(usize, M::Packet)>; MEMBERS],
    out: Vec<(usize, M::Packet)>,
}

impl<M: Member> Group<M> {
    fn new() -> Self {
        let members = std::array::from_fn(M::new);
        let inboxes = std::array::from_fn(|_| VecDeque::new());
        let mut group = Self { members, inboxes, out: Vec::new() };
        group.members[0].campaign();
        group.run_until_idle();
        group
    }

    /// Runs turns until no messages are in flight.
    fn run_until_idle(&mut self) {
        let mut is_first = true;
        while is_first || self.inboxes.iter().any(|inbox| !inbox.is_empty()) {
            is_first = false;
            for me in 0..MEMBERS {
                while let Some((from, packet)) = self.inboxes[me].pop_front() {
                    self.members[me].receive(from, &packet);
                }
                self.members[me].end_turn(&mut self.out);
                for (to, packet) in self.out.drain(..) {
                    self.inboxes[to].push_back((me, packet));
                }
            }
        }
    }
}

/// Returns the CPU time per entry in microseconds, for batches of `batch_size` proposals.
fn cpu_time_per_entry<M: Member>(batch_size: usize) -> f64 {
    let mut group = Group::<M>::new();
    let rounds = ENTRIES / batch_size;
    let start = ProcessTime::now();
    for _ in 0..rounds {
        group.members[0].propose(batch_size);
        group.run_until_idle();
    }
    group.members[0].heartbeat();
    group.run_until_idle();
    let elapsed = start.elapsed();
    for member in &group.members {
        assert_eq!(member.applied(), rounds * batch_size, "every member has applied every entry");
    }
    elapsed.as_secs_f64() * 1e6 / (rounds * batch_size) as f64
}

/// Prints the cost of both implementations and the median ratio between them.
pub(crate) fn run() -> ExitCode {
    let mut results = Vec::new();
    for batch_size in BATCH_SIZES {
        let pair = |_| {
            (
                cpu_time_per_entry::<ours::Replica>(batch_size),
                cpu_time_per_entry::<theirs::Replica>(batch_size),
            )
        };
        let mut pairs: Vec<_> = (0..PAIRS).map(pair).collect();
        pairs.sort_by(|a, b| (a.0 / a.1).total_cmp(&(b.0 / b.1)));
        let (squall_us, tikv_us) = pairs[PAIRS / 2];
        results.push(format!(
            "\"{batch_size}\":{{\"ours\":{squall_us:.3},\"raft\":{tikv_us:.3},\"ratio\":{:.3}}}",
            squall_us / tikv_us
        ));
    }
    println!("{{{}}}", results.join(","));
    ExitCode::SUCCESS
}
