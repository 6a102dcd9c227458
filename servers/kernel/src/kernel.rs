//! The state of a machine, and the frames that change it from outside.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use crate::abi::SECOND;
use crate::delays::Delays;
use crate::descriptors::Files;
use crate::disk::Disk;
use crate::effects::SocketUse;
use crate::frames::{Config, EffectCounts, Frame, TURN_NS, Turn};
use crate::net::Network;
use crate::probes::Probe;
use crate::processes::semaphores::SemaphoreSet;
use crate::processes::shared_memory::Segments;
use crate::processes::{Process, Thread};
use crate::scheduler::Chore;
use crate::time::Clock;
use crate::time::timers::Timer;
use crate::variations::VariationState;

/// The process that runs no program. It starts the commands, and is the real parent of all others.
pub const INIT: u32 = 1;
/// Where programs see their data directory. A path that differed between runs could change them.
pub const DATA_DIR: &str = "/squall-data";
/// The directory for the output of Antithesis's SDKs. Its files are streams to squall.
pub const SDK_DIR: &str = "/proc/antithesis";
/// The number of such a stream is this plus the ID of the process that opened it.
pub const SDK_STREAMS: u32 = 1 << 31;
pub(crate) const OUTSIDE_ROUTE: &str = "a route to any address outside the cluster";
pub(crate) const INTERNET: &str = "access to the internet, including DNS";
pub(crate) const DOCKER: &str = "access to Docker";
/// The features in [`Frame::Missing`] that are services outside the simulation.
pub const MISSING_SERVICES: [&str; 3] = [OUTSIDE_ROUTE, INTERNET, DOCKER];
/// The distance between the first process ids of two machines, which share a temporary directory.
const IDS_PER_MACHINE: u32 = 10_000;
/// A randomized machine has been running for up to this much longer than others.
const EXTRA_UPTIME_SECONDS_MAX: u64 = 86_400;

/// One simulated machine.
#[derive(Default)]
pub struct Kernel {
    pub(crate) config: Config,
    pub(crate) clock: Clock,
    pub(crate) timers: BTreeMap<u64, Timer>,
    /// The source of the bytes that programs ask for.
    pub(crate) entropy: Random,
    /// The source of the scheduler's choices.
    pub(crate) schedule: Random,
    pub(crate) threads: BTreeMap<u32, Thread>,
    pub(crate) processes: BTreeMap<u32, Process>,
    pub(crate) last_id: u32,
    /// The number of IDs that a container has used before its latest start.
    pub(crate) retired_ids: u32,
    pub(crate) segments: Segments,
    pub(crate) semaphores: Vec<SemaphoreSet>,
    pub(crate) semaphore_sets_created: u32,
    /// The thread that has the CPU.
    pub(crate) current: Option<u32>,
    /// The work that must be done before any thread continues.
    pub(crate) chores: VecDeque<Chore>,
    /// The number of consecutive calls that took no time.
    pub(crate) free_calls: u32,
    /// How often a thread was found spinning.
    pub(crate) spins: u64,
    pub(crate) is_paused: bool,
    pub(crate) is_halted: bool,
    pub(crate) files: Files,
    pub(crate) network: Network,
    pub(crate) disk: Disk,
    pub(crate) variations: VariationState,
    /// Only a machine that runs alone has these.
    pub(crate) delays: Option<Delays>,
    pub(crate) probe: Probe,
    pub(crate) socket_use: SocketUse,
    /// The output of this turn so far.
    pub(crate) effects: EffectCounts,
    pub(crate) outbox: Vec<Frame>,
    /// The frames that only some runs ask for. In `outbox`, they would keep their neighbors from
    /// being merged, and so change the run.
    pub(crate) observations: Vec<Frame>,
    /// The strings that the current call has read, with their addresses, if calls are logged.
    pub(crate) logged_strings: Vec<(u64, Vec<u8>)>,
    /// The missing features that have been reported.
    missing: Vec<&'static str>,
}

// `Send` is part of the released API.
const _: () = {
    const fn assert_send<T: Send>() {}
    assert_send::<Kernel>();
};

/// A `SplitMix64` generator.
#[derive(Default)]
pub(crate) struct Random(u64);

impl Random {
    pub(crate) const fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        if bound > 1 { self.next() % bound } else { 0 }
    }

    pub(crate) fn fill(&mut self, bytes: &mut [u8]) {
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&self.next().to_le_bytes()[..chunk.len()]);
        }
    }
}

impl core::fmt::Debug for Kernel {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Kernel").field("config", &self.config).finish_non_exhaustive()
    }
}

impl Kernel {
    /// Advances the clock, and applies the frames that have arrived.
    pub fn begin_turn(&mut self, turn: Turn) {
        if turn.time != self.variations.turn_time {
            self.restart_random_streams(turn.time);
        }
        self.follow_wall_clock(turn.wall_offset);
        self.clock.begin_turn(turn.time, turn.time + TURN_NS, turn.wall_offset);

        // Other programs may have changed the files that this machine writes to directly.
        if !self.config.is_copy_on_write {
            self.disk.view.clear_cache();
        }
        for frame in turn.frames {
            match frame {
                Frame::Segment { end, segment } => self.receive_segment(end, segment),
                Frame::Datagram { src, dest, bytes } => {
                    self.receive_datagram(src, dest, bytes);
                }
                Frame::Configure { config } => self.configure(config),
                Frame::Spawn { command } => self.spawn(command),
                Frame::Kill { loses_power } => self.kill_all(loses_power),
                Frame::SignalContainer { signal } => self.signal_container(signal),
                Frame::Recreate { ip } => self.config.ip = ip,
                Frame::NameRecords { records } => self.network.name_records = records,
                Frame::ChangeTime { inode, changed } => self.disk.set_change_time(inode, changed),
                Frame::SharedLocks { locks } => self.receive_locks(locks),
                Frame::FollowView { can_lose_power } => self.follow_view(can_lose_power),
                Frame::Pause => self.is_paused = true,
                Frame::Resume => self.resume(),
                Frame::StopAfter { operations, kinds } => {
                    self.disk.crash_points.countdown = (operations, kinds);
                }
                Frame::StopAt { point, count } => {
                    self.disk.crash_points.awaited = Some((point, count));
                }
                Frame::StopAfterSending => self.disk.crash_points.awaits_message = true,
                Frame::InterruptWrites => self.disk.crash_points.interrupts_writes = true,
                Frame::FailDisk { failure } => self.disk.failure = Some(failure),
                Frame::Vary { variations } => self.vary(variations),
                Frame::Stall { point, skip, whole_process } => {
                    self.arm_stall(point, skip, whole_process);
                }
                Frame::RunAlone { delays } => self.delays = Some(Delays::new(delays)),
                Frame::Probe => self.probe = Probe::Due(0),
                Frame::EndStall => self.release_stalled_threads(),
                Frame::StallSyncs => self.disk.stalls_syncs = true,
                Frame::RestoreInode { real, inode, modified } => {
                    self.disk.restore_inode(real, inode, modified);
                }
                Frame::ViewChanged { path, inode, modified } => {
                    self.receive_view_change(path, inode, modified);
                }
                _ => {}
            }
        }
    }

    /// Returns the frames of this turn, and the time at which the machine needs the next.
    pub fn end_turn(&mut self) -> Turn {
        self.report_view_changes();
        self.report_locks();
        self.outbox.append(&mut self.observations);
        self.effects = EffectCounts::default();
        Turn {
            time: self.next_deadline(),
            wall_offset: 0,
            frames: core::mem::take(&mut self.outbox),
        }
    }

    /// Stops the machine for good. `what` completes "the program", as in "called ptrace".
    pub fn halt(&mut self, what: String) {
        if !core::mem::replace(&mut self.is_halted, true) {
            self.outbox.push(Frame::Unsupported { what });
        }
        self.current = None;
    }

    /// Returns a thread's saved context, which only the [`Host`](crate::Host) interprets.
    pub fn context_mut(&mut self, thread: u32) -> Option<&mut Vec<u8>> {
        self.threads.get_mut(&thread).map(|thread| &mut thread.context)
    }

    /// Returns whether this is a node on standard input and output, which has no network.
    pub(crate) const fn is_standalone(&self) -> bool {
        self.config.ip == 0
    }

    /// Notes that a program was refused a feature, which may explain why it fails.
    pub(crate) fn report_missing(&mut self, feature: &'static str) {
        if !self.missing.contains(&feature) {
            self.missing.push(feature);
            let is_observation = [INTERNET, DOCKER].contains(&feature);
            let frames = if is_observation { &mut self.observations } else { &mut self.outbox };
            frames.push(Frame::Missing { feature: feature.into() });
        }
    }

    fn configure(&mut self, config: Config) {
        let mut seeds = Random(config.seed);
        (self.entropy, self.schedule) = (Random(seeds.next()), Random(seeds.next()));
        self.last_id = (config.index + 1) * IDS_PER_MACHINE + config.id_offset;
        self.network.ports_tried = config.id_offset;
        if config.varies_layout {
            self.clock.extra_uptime = seeds.below(EXTRA_UPTIME_SECONDS_MAX) * SECOND;
        }
        self.config = config;
    }

    fn kill_all(&mut self, loses_power: bool) {
        let sent = self.outbox.len();
        self.kill_processes();
        // Sockets that are in transit over each other would otherwise stay open.
        self.discard_all_rights();
        assert!(self.threads.is_empty(), "every thread belongs to a process");
        if loses_power {
            for frame in &mut self.outbox[sent..] {
                if let Frame::Segment { segment, .. } = frame {
                    *segment = crate::Segment::Vanish;
                }
            }
            self.network.time_wait.clear();
            self.restart_monotonic_clock();
        }
        self.release_stalled_threads();
        self.is_paused = false;
        self.segments.clear();
        self.semaphores.clear();
        self.disk.reset(loses_power);
    }
}
