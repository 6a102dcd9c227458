//! The optional behaviors of a healthy kernel, and stalls of single threads.
//!
//! All of them are off until squall sends [`Frame::Vary`] or [`Frame::Stall`]. Each has its own
//! random stream, so that switching one off does not redraw the others. The streams start
//! afresh in each millisecond, so that removing a request does not redraw what follows it.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;

use crate::abi::{MILLISECOND, SECOND};
use crate::delays::Step;
use crate::kernel::{Kernel, Random};
use crate::time::CLOCK_REALTIME;
use crate::{Call, Frame, NEVER, StallPoint, Variations};

/// The payload of a TCP segment on Ethernet.
const SEGMENT_BYTES: u64 = 1_448;
/// Even a new connection's send buffer holds this much, so a smaller write is never short.
const SEND_BUFFER_BYTES_MIN: u64 = 32 << 10;
/// After a pause, each thread waits up to this long for a CPU.
const RESUME_DELAY_MS_MAX: u64 = 8;
/// A machine that has rebooted starts its servers within this range of uptimes.
const BOOT_SECONDS: core::ops::Range<u64> = 10..40;
/// The limit on the call sites that are reported for each [`Frame::Vary`]. Further ones are not.
const CLOCK_SITES_MAX: usize = 128;
/// Java seeds its generators from the monotonic clock, so a new seed advances that by up to this.
const UPTIME_STEP_NS_MAX: u64 = 20_000;

#[derive(Default)]
pub(crate) struct VariationState {
    pub(crate) settings: Variations,
    pub(crate) turn_time: u64,
    threads: Random,
    pub(crate) disk: Random,
    network: Random,
    /// The call sites that have been reported, or `None` before the first [`Frame::Vary`].
    clock_sites: Option<BTreeSet<u32>>,
    pending_stall: Option<PendingStall>,
    /// Whether a thread is stalled until [`Frame::EndStall`].
    pub(crate) has_stalled_thread: bool,
}

struct PendingStall {
    point: StallPoint,
    skip: u64,
    whole_process: bool,
}

impl VariationState {
    /// Returns the additional time that a sync takes.
    pub(crate) fn draw_sync_delay(&mut self) -> u64 {
        let bound = 1 + self.disk.below(self.settings.sync_delay_max_ms + 1);
        self.disk.below(bound) * MILLISECOND
    }

    /// Returns the length of the first part of a TCP write, if it arrives in two parts.
    pub(crate) fn draw_split(&mut self, length: usize) -> Option<usize> {
        let unit = match self.settings {
            Variations { splits_small_writes: true, .. } => 1,
            Variations { splits_large_writes: true, .. } => SEGMENT_BYTES,
            _ => return None,
        };
        let boundaries = (length as u64).saturating_sub(1) / unit;
        let is_split = boundaries > 0 && self.network.below(2) == 0;
        is_split.then(|| ((1 + self.network.below(boundaries)) * unit) as usize)
    }

    /// Returns the number of bytes that a nonblocking TCP write accepts, if that is not all.
    pub(crate) fn draw_short_write(&mut self, length: u64) -> Option<u64> {
        let excess = length.saturating_sub(SEND_BUFFER_BYTES_MIN);
        let is_short = self.settings.shortens_writes && excess > 0;
        is_short.then(|| SEND_BUFFER_BYTES_MIN + self.network.below(excess))
    }
}

impl Kernel {
    pub(crate) fn vary(&mut self, settings: Variations) {
        // Even if a seed is used twice, programs must not get the same random bytes twice.
        self.entropy = Random::new(self.entropy.next() ^ Random::new(settings.seed).next());
        if self.config.varies_layout {
            self.clock.extra_uptime += self.entropy.below(UPTIME_STEP_NS_MAX);
        }

        self.config.preempt_one_in = settings.preempt_one_in;
        self.config.stall_one_in = 0;
        self.variations.settings = settings;
        self.variations.clock_sites = Some(BTreeSet::new());
        for process in self.processes.values_mut() {
            process.breakpoints.renew();
        }
        self.disk.crash_points.report_all_again();
        self.restart_random_streams(self.variations.turn_time);
    }

    /// Derives the random choices of a turn from its time, once there has been a [`Frame::Vary`].
    pub(crate) fn restart_random_streams(&mut self, turn_time: u64) {
        self.variations.turn_time = turn_time;
        let VariationState { settings, threads, disk, network, clock_sites: Some(_), .. } =
            &mut self.variations
        else {
            return;
        };
        let mut seeds = Random::new(settings.seed ^ Random::new(turn_time).next());
        for stream in [&mut self.schedule, threads, disk, network] {
            *stream = Random::new(seeds.next());
        }
    }

    pub(crate) fn resume(&mut self) {
        self.is_paused = false;
        if !self.variations.settings.shuffles_after_pause {
            return;
        }
        let random = &mut self.variations.threads;
        for thread in self.threads.values_mut() {
            let delay = random.below(RESUME_DELAY_MS_MAX) * MILLISECOND;
            thread.stalled_until = thread.stalled_until.max(self.clock.now + delay);
        }
        self.files.shuffle_ready_lists(random);
    }

    pub(crate) fn restart_monotonic_clock(&mut self) {
        if self.variations.settings.restarts_clock {
            let extra = self.schedule.below(BOOT_SECONDS.end - BOOT_SECONDS.start);
            self.clock.set_uptime((BOOT_SECONDS.start + extra) * SECOND);
        }
    }

    pub(crate) const fn arm_stall(&mut self, point: StallPoint, skip: u64, whole_process: bool) {
        self.variations.pending_stall = Some(PendingStall { point, skip, whole_process });
    }

    pub(crate) fn release_stalled_threads(&mut self) {
        self.variations.pending_stall = None;
        self.variations.has_stalled_thread = false;
        for thread in self.threads.values_mut() {
            thread.stalled_until = 0;
        }
    }

    /// Decides whether the running thread stalls, now that it has read the clock with this id. If
    /// so, it must make a call before it continues. `call_site` returns a hash of the innermost
    /// return addresses, and one of the sizes of their frames.
    pub fn stalls_after_reading(
        &mut self,
        id: u64,
        call_site: &dyn Fn() -> Option<[u32; 2]>,
    ) -> bool {
        let (point, moment) = match id {
            CLOCK_REALTIME => (StallPoint::WallClock, "reading the wall clock"),
            _ => (StallPoint::MonotonicClock, "reading a monotonic clock"),
        };
        if self.delays.is_some() {
            let frames = call_site().map_or(0, |[_, sizes]| sizes);
            return self.delays_at(Step::Reading { clock: id, frames });
        }
        if let Some(sites) = self.variations.clock_sites.as_mut().filter(|_| id == CLOCK_REALTIME)
            && let Some([site, _]) = call_site()
        {
            if sites.len() < CLOCK_SITES_MAX && sites.insert(site) {
                self.observations.push(Frame::ClockSite { site });
            }
            if self.trigger_stall(&StallPoint::Site { site }, moment) {
                return true;
            }
        }
        self.trigger_stall(&point, moment) || self.draw_thread_delay()
    }

    pub(crate) fn stalls_after_call(&mut self, call: Call) -> bool {
        if self.delays.is_some() {
            return self.delays_at(Step::After(call));
        }
        self.trigger_stall(&StallPoint::Call, call.name())
            || call.transfers_data() && self.trigger_stall(&StallPoint::Transfer, call.name())
            || self.draw_thread_delay()
    }

    /// Stalls the running thread if squall has asked for that at this point.
    pub(crate) fn trigger_stall(&mut self, point: &StallPoint, moment: &str) -> bool {
        let pending = self.variations.pending_stall.as_mut().filter(|it| it.point == *point);
        let Some((pending, tid)) = pending.zip(self.current) else { return false };
        if pending.skip > 0 {
            pending.skip -= 1;
            return false;
        }
        let pid = self.threads[&tid].process;
        for (id, thread) in &mut self.threads {
            if *id == tid || pending.whole_process && thread.process == pid {
                thread.stalled_until = NEVER;
            }
        }
        let (kind, id) = if pending.whole_process { ("process", pid) } else { ("thread", tid) };
        let name = self.processes[&pid].executable.rsplit(|byte| *byte == b'/').next();
        let name = String::from_utf8_lossy(name.unwrap_or_default());
        let what = format!("{kind} {id} of {name} was stalled after {moment}");
        self.outbox.push(Frame::Stalled { what });
        self.variations.has_stalled_thread = true;
        // A stalled disk holds up every sync.
        if *point != StallPoint::Sync {
            self.variations.pending_stall = None;
        }
        true
    }

    /// Sometimes takes the CPU from the running thread for a moment, as a busy machine would.
    fn draw_thread_delay(&mut self) -> bool {
        let VariationState { settings, threads: random, .. } = &mut self.variations;
        if settings.delay_one_in == 0 || random.below(settings.delay_one_in) != 0 {
            return false;
        }
        let delay = (1 + random.below(settings.delay_max_ms)) * MILLISECOND;
        if let Some(thread) = self.current.and_then(|id| self.threads.get_mut(&id)) {
            thread.stalled_until = self.clock.now - self.clock.now % MILLISECOND + delay;
        }
        true
    }
}
