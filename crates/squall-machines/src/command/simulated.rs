//! A run on the system-call layer. Its machine has no peers, so it needs no runtime.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::Path;

use squall_kernel::{
    Config, DATA_DIR, DelayPlan, Frame, NEVER, PinnedDelay, SDK_DIR, SDK_STREAMS, TURN_NS, Turn,
};
use squall_node::{Random, hash_bytes, mix};
use squall_world::variations::Variation;

use super::{CommandRun, Delay, Ending, OUTPUT_BYTES_MAX, Schedule, SdkSink, TestCommand};
use crate::simulation::{EPOCH_NS, LiveMachine, PrivateDir, decode_status, draw_settings};
use crate::{ChangedFiles, LaunchSpec, sdk_files, switch};

const DAY_NS: u64 = 86_400_000_000_000;
/// Each run draws how rarely the first visit to a site is delayed, and for at most how many ms.
const INTENSITIES: [(u64, u64); 8] =
    [(4, 1), (16, 2), (16, 8), (64, 8), (32, 30), (128, 30), (48, 100), (200, 100)];
/// Further readings of the wall clock are not listed.
const CLOCK_READINGS_MAX: usize = 1_024;

fn delay_plan(schedule: &Schedule) -> DelayPlan {
    let mut plan = DelayPlan::default();
    if !schedule.variations.contains(&Variation::ThreadDelays) {
        return plan;
    }
    let Some(delays) = &schedule.delays else {
        plan.seed = mix(schedule.seed);
        let intensity = Random::new(plan.seed).pick(&INTENSITIES);
        (plan.one_in, plan.ms_max) = intensity.copied().unwrap_or_default();
        return plan;
    };

    for delay in delays {
        let mut pinned = PinnedDelay::default();
        pinned.site = delay.site;
        pinned.visit = delay.visit;
        pinned.step = delay.step;
        pinned.ms = delay.ms.into();
        plan.pinned.push(pinned);
    }
    plan.counts_steps = schedule.counts_steps;
    plan.pinned.sort_unstable_by_key(|it| {
        if schedule.counts_steps { (it.step, 0) } else { (it.site, it.visit) }
    });
    plan
}

/// Returns the wall clock at the start. Many tests seed their random numbers from it.
fn wall_offset(schedule: &Schedule) -> u64 {
    match schedule.variations.contains(&Variation::Midnight) {
        true => EPOCH_NS + DAY_NS - schedule.midnight_ns % DAY_NS,
        false => EPOCH_NS + mix(!schedule.seed) % (DAY_NS / 2),
    }
}

impl TestCommand {
    /// Runs the command in virtual time.
    ///
    /// # Errors
    /// Fails if the machine cannot be started.
    pub fn simulate(
        &self,
        schedule: &Schedule,
        is_cancelled: &dyn Fn() -> bool,
        sdk: SdkSink<'_>,
    ) -> io::Result<CommandRun> {
        let files = PrivateDir::create(&self.scratch_dir)?;
        let mut machine = LiveMachine::start(files.path(), self.config(schedule))?;
        let mut run = CommandRun::default();
        let mut turn = self.first_turn(schedule);
        while run.ending == Ending::Cancelled && !is_cancelled() {
            let Ok(reply) = machine.process.exchange_while(&turn, &mut |_| !is_cancelled()) else {
                if !is_cancelled() {
                    let what = "crashed the layer or was killed from outside";
                    run.ending = Ending::Unsupported(what.to_owned());
                }
                break;
            };
            run.add_to_hash(reply.time);
            for frame in reply.frames {
                run.handle_frame(frame, sdk);
            }
            let next_ms = reply.time.div_ceil(TURN_NS);
            match run.ending {
                Ending::Cancelled if reply.time == NEVER => run.ending = Ending::Deadlock,
                Ending::Cancelled if next_ms > self.time_limit_ms => run.ending = Ending::TimeLimit,
                Ending::Cancelled => run.duration_ms = next_ms,
                _ => {}
            }
            turn.time = run.duration_ms.saturating_mul(TURN_NS);
            turn.frames.clear();
        }

        for (path, is_program) in std::mem::take(&mut run.files_read) {
            run.files_read.insert(self.environment.real_path(path), is_program);
        }
        run.changed_files = Some(ChangedFiles::new(files, &self.environment));
        Ok(run)
    }

    fn config(&self, schedule: &Schedule) -> Config {
        let ip = switch::machine_address(0).ip;
        let mut config = Config::default();
        config.seed = schedule.seed;
        "squall".clone_into(&mut config.name);
        config.ip = ip.to_bits();
        config.hosts = format!("127.0.0.1 localhost\n{ip} squall\n");
        self.environment.configure(&mut config);
        config
    }

    fn first_turn(&self, schedule: &Schedule) -> Turn {
        let mut env = self.variables.clone();
        env.extend(sdk_files::variables(Path::new(SDK_DIR), "local"));
        env.push(("TMPDIR".to_owned(), DATA_DIR.to_owned()));
        let cwd = self.directory.clone();
        let launch = LaunchSpec { command: self.script.clone(), env, cwd, log: "".into() };
        let mut variations = draw_settings(&schedule.variations, &mut Random::new(schedule.seed)).0;
        variations.seed = schedule.seed;
        let mut turn = Turn::default();
        turn.wall_offset = wall_offset(schedule);
        turn.frames = vec![
            Frame::Vary { variations },
            Frame::RunAlone { delays: delay_plan(schedule) },
            Frame::Spawn { command: self.environment.command(&launch) },
        ];
        turn
    }
}

impl CommandRun {
    fn add_to_hash(&mut self, value: u64) {
        self.hash = Some(mix(self.hash.unwrap_or(0) ^ value));
    }

    fn handle_frame(&mut self, frame: Frame, sdk: SdkSink<'_>) {
        match frame {
            Frame::Log { command: stream @ SDK_STREAMS.., bytes } => sdk(stream.into(), &bytes),
            Frame::Log { bytes, .. } => {
                self.add_to_hash(hash_bytes(&bytes));
                self.output.extend(bytes);
                if self.output.len() > OUTPUT_BYTES_MAX {
                    self.output.drain(..self.output.len() - OUTPUT_BYTES_MAX / 2);
                }
            }
            Frame::Exited { status, .. } => {
                self.add_to_hash(status.into());
                self.ending = Ending::Exited(decode_status(status));
            }
            Frame::OverQuota { what } => self.ending = Ending::OverQuota(what),
            Frame::Unsupported { what } if !matches!(self.ending, Ending::OverQuota(_)) => {
                self.ending = Ending::Unsupported(what);
            }
            Frame::FileRead { path, is_program } => {
                *self.files_read.entry(OsString::from_vec(path).into()).or_default() |= is_program;
            }
            Frame::Endpoint { name, is_served } => {
                *self.endpoints.entry(name).or_default() |= is_served;
            }
            Frame::Missing { feature } => self.missing_features.push(feature),
            Frame::Delayed { delay: PinnedDelay { site, visit, step, ms, .. }, at, what } => {
                let mut delay = Delay::default();
                delay.site = site;
                delay.visit = visit;
                delay.step = step;
                delay.ms = u16::try_from(ms).unwrap_or(u16::MAX);
                delay.at_ms = at / TURN_NS;
                delay.what = what;
                if ms == 0 { self.steps.push(delay) } else { self.delays.push(delay) }
            }
            Frame::WallClockRead { at } if self.clock_readings_ns.len() < CLOCK_READINGS_MAX => {
                self.clock_readings_ns.push(at);
            }
            _ => {}
        }
    }
}
