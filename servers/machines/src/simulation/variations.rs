//! Applies a plan's variations to the nodes, their network and their disks.

use squall_kernel::{Frame, Variations};
use squall_node::{Random, draw_key};
use squall_world::variations::{Reseed, Variation};

use super::{DOMAIN, Simulation};
use crate::Writeback;

// Each reseed draws one intensity from each list. Even the strongest stay well below the timeouts
// of ordinary servers, because a run with only variations counts as healthy.
const PREEMPT_ONE_IN: [u64; 3] = [4, 16, 64];
const JITTER_MS_MAX: [u64; 3] = [2, 6, 16];
const SYNC_DELAY_MS_MAX: [u64; 3] = [4, 10, 24];
/// How rarely a thread is delayed, and for at most how many ms.
const THREAD_DELAYS: [(u64, u64); 3] = [(100, 2), (500, 10), (3_000, 30)];
/// One in this many connections is slow, and one in this many messages is.
const SLOW_CONNECTION_ONE_IN: u64 = 3;
const SLOW_MESSAGE_ONE_IN: u64 = 8;
/// At any intensity, a rare message is late enough for several round trips to overtake it.
const SPIKE_ONE_IN: u64 = 40;
const SPIKE_MS_MAX: u64 = 32;
/// With Linux's default, a server that waits for a peer which has lost power recovers only after
/// two hours, and simulating those would take much of a hunt's budget.
const KEEP_ALIVE_SECONDS: u64 = 120;
/// The payload of a TCP segment on Ethernet.
const SEGMENT_BYTES: usize = 1_448;

/// The variations that squall applies itself.
pub(super) struct ActiveVariations {
    reseed: Reseed,
    jitter_ms_max: u64,
    random: Random,
    /// The millisecond and the sender for which `random` was seeded.
    seeded_for: (u64, usize),
}

impl Default for ActiveVariations {
    fn default() -> Self {
        Self {
            reseed: Reseed::default(),
            jitter_ms_max: 0,
            random: Random::new(0),
            seeded_for: (0, 0),
        }
    }
}

impl ActiveVariations {
    pub(super) fn has(&self, variation: Variation) -> bool {
        self.reseed.variations.contains(&variation)
    }

    /// Makes the next draws independent of earlier traffic, so that shrinking can remove that.
    pub(super) fn seed_for(&mut self, now_ms: u64, sender: usize) {
        if std::mem::replace(&mut self.seeded_for, (now_ms, sender)) != (now_ms, sender) {
            self.random = Random::new(draw_key(self.reseed.seed, !DOMAIN, now_ms, sender as u64));
        }
    }

    /// Returns the additional delay of a message on a connection, in ms.
    pub(super) fn draw_delay(&mut self, connection: u64) -> u64 {
        if !self.has(Variation::Jitter) {
            return 0;
        }
        let draw = |random: &mut Random, one_in| match random.below(one_in) {
            0 => 1 + random.below(self.jitter_ms_max),
            _ => 0,
        };
        let constant = &mut Random::new(draw_key(self.reseed.seed, DOMAIN, connection, 1));
        let own = match self.random.below(SPIKE_ONE_IN) {
            0 => 1 + self.random.below(SPIKE_MS_MAX),
            _ => draw(&mut self.random, SLOW_MESSAGE_ONE_IN),
        };
        draw(constant, SLOW_CONNECTION_ONE_IN) / 2 + own
    }

    /// Returns the length of the first part of a client's request, if it arrives in two parts.
    pub(super) fn draw_split(&mut self, length: usize) -> Option<usize> {
        let unit = match self.has(Variation::SplitSmallReads) {
            true => 1,
            false => self.has(Variation::SplitReads).then_some(SEGMENT_BYTES)?,
        };
        let boundaries = Some(length.saturating_sub(1) / unit).filter(|count| *count > 0)?;
        let part = usize::try_from(self.random.below(2 * boundaries as u64)).ok()?;
        (part < boundaries).then_some((part + 1) * unit)
    }

    /// Returns which unsynced changes survive a power loss with this seed.
    pub(super) fn writeback(&self, seed: u64) -> Writeback {
        let seed = draw_key(self.reseed.seed, DOMAIN, seed, 2);
        if self.has(Variation::UnorderedMetadata) && self.reseed.keeps_only_names {
            Writeback::OnlyNames
        } else if self.has(Variation::UnorderedMetadata) {
            Writeback::Unordered(seed)
        } else if self.has(Variation::PartialWriteback) {
            Writeback::Ordered(seed)
        } else {
            Writeback::Nothing
        }
    }
}

impl Simulation {
    /// Gives the nodes a new seed and new variations. By default, the guest is not affected.
    pub fn reseed(&self, reseed: &Reseed) {
        self.apply_variations(reseed);
        let mut state = self.state();
        state.signals.report_all_again();
        state.turns = 0;
    }

    /// Gives the guest the nodes' variations, and records its traffic, because it runs drivers.
    pub fn include_guest(&self) {
        self.state().network.includes_guest = true;
    }

    /// Ends the variations that would slow down a recovery.
    pub fn end_delays(&self) {
        self.state().interceptor = None;
        let mut reseed = self.state().network.variations.reseed.clone();
        if reseed.variations.extract_if(.., |it| it.changes_timing()).count() > 0 {
            self.apply_variations(&reseed);
        }
    }

    fn apply_variations(&self, reseed: &Reseed) {
        let mut random = Random::new(reseed.seed);
        let (mut settings, jitter_ms_max) = draw_settings(&reseed.variations, &mut random);
        self.change(|state| {
            state.network.variations = ActiveVariations {
                reseed: reseed.clone(),
                jitter_ms_max,
                random,
                seeded_for: (0, 0),
            };
            let nodes = state.machines.len() - usize::from(!state.network.includes_guest);
            for (index, machine) in (0..).zip(&mut state.machines[..nodes]) {
                settings.seed = draw_key(reseed.seed, DOMAIN, index, 0);
                machine.inbox.push(Frame::Vary { variations: settings.clone() });
            }
        });
    }
}

/// Draws the intensities. Returns the settings of a machine, and the longest jitter in ms.
pub(crate) fn draw_settings(variations: &[Variation], random: &mut Random) -> (Variations, u64) {
    let mut pick = |choices: &[u64]| random.pick(choices).copied().unwrap_or(0);
    let has = |variation| variations.contains(&variation);
    let mut settings = Variations::default();
    settings.preempt_one_in = pick(&PREEMPT_ONE_IN);
    settings.sync_delay_max_ms = pick(&SYNC_DELAY_MS_MAX) * u64::from(has(Variation::SlowSyncs));
    let jitter_ms_max = pick(&JITTER_MS_MAX);
    let delays = random.pick(&THREAD_DELAYS).filter(|_| has(Variation::ThreadDelays));
    (settings.delay_one_in, settings.delay_max_ms) = delays.copied().unwrap_or_default();
    settings.splits_large_writes = has(Variation::SplitReads);
    settings.splits_small_writes = has(Variation::SplitSmallReads);
    settings.shortens_writes = has(Variation::ShortWrites);
    settings.keeps_time_wait = has(Variation::TimeWait);
    settings.shuffles_after_pause = has(Variation::ResumeOrder);
    settings.keep_alive_seconds = Some(KEEP_ALIVE_SECONDS);
    settings.restarts_clock = has(Variation::ClockRestart);
    settings.shuffles_directories = has(Variation::DirectoryOrder);
    settings.switches_at_locks = has(Variation::LockSwitches);
    (settings, jitter_ms_max)
}
