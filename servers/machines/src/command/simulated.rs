//! A run on the system-call layer. Its machine has no peers, so it needs no runtime.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use squall_kernel::{Config, DATA_DIR, Frame, NEVER, SDK_DIR, SDK_STREAMS, TURN_NS, Turn};
use squall_node::{hash_bytes, mix};

use super::schedule::{boot_schedule, delay_plan, to_delay, variations_frame};
use super::wall_clock::step_after_start_up;
use super::{CommandRun, Ending, Expiry, OUTPUT_BYTES_MAX, Schedule, SdkSink, TestCommand};
use crate::simulation::{Image, LiveMachine, PrivateDir, decode_status};
use crate::{ChangedFiles, LaunchSpec, sdk_files, switch};

/// Runtimes get this long to dump their stacks.
const PROBE_MS: u64 = 300;
/// Further readings of the wall clock are not listed.
const CLOCK_READINGS_MAX: usize = 1_024;

/// A snapshot of a command at the end of its start-up. Clones share it.
#[derive(Clone, Default)]
pub struct BootCache(Arc<OnceLock<Option<Boot>>>);

struct Boot {
    seed: Option<u64>,
    wall_offset: u64,
    image: Image,
    run: CommandRun,
}

/// A run in progress.
struct Session<'s> {
    machine: LiveMachine,
    files: Arc<PrivateDir>,
    run: CommandRun,
    /// The next turn.
    turn: Turn,
    time_limit_ms: u64,
    is_cancelled: &'s dyn Fn() -> bool,
    /// The machine's replies to a probe.
    stack_frames: Vec<Frame>,
}

impl std::fmt::Debug for BootCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BootCache").finish_non_exhaustive()
    }
}

impl Session<'_> {
    fn run_until(&mut self, is_done: &dyn Fn(&Self) -> bool, sdk: SdkSink<'_>) {
        while self.run.ending == Ending::Cancelled && !is_done(self) && !(self.is_cancelled)() {
            self.exchange(sdk);
        }
    }

    fn exchange(&mut self, sdk: SdkSink<'_>) {
        let Self { machine, run, turn, is_cancelled, .. } = self;
        turn.time = run.duration_ms.saturating_mul(TURN_NS);
        let Ok(reply) = machine.process.exchange_while(turn, &mut |_| !is_cancelled()) else {
            if !is_cancelled() {
                let what = "crashed the layer or was killed from outside";
                run.ending = Ending::Unsupported(what.to_owned());
            }
            return;
        };
        turn.frames.clear();

        run.add_to_hash(reply.time);
        for frame in reply.frames {
            match frame {
                Frame::Probing { .. } | Frame::StackDump { .. } | Frame::RawStacks { .. } => {
                    self.stack_frames.push(frame);
                }
                _ => run.handle_frame(frame, sdk),
            }
        }

        let next_ms = reply.time.div_ceil(TURN_NS);
        match run.ending {
            Ending::Cancelled if reply.time == NEVER => run.ending = Ending::Deadlock,
            Ending::Cancelled if next_ms > self.time_limit_ms => run.ending = Ending::TimeLimit,
            Ending::Cancelled => run.duration_ms = next_ms,
            _ => {}
        }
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
        let mut session = self.start(schedule, 0, is_cancelled, sdk)?;
        session.run_until(&|_| false, sdk);

        let Session { mut run, files, .. } = session;
        // A hunt tries the last reading first.
        run.clock_readings_ns.rotate_left(usize::from(run.has_booted));
        for (path, is_program) in std::mem::take(&mut run.files_read) {
            if !path.starts_with(super::PYTHON_HOOKS_DIR) {
                run.files_read.insert(self.environment.real_path(path), is_program);
            }
        }
        run.changed_files = Some(ChangedFiles::new(files, &self.environment));
        Ok(run)
    }

    /// Repeats a run up to a step, or else until it hangs, and passes the frames with its stacks to
    /// `read`. The run's private files still exist then.
    pub(super) fn probe(
        &self,
        schedule: &Schedule,
        step: Option<u64>,
        is_cancelled: &dyn Fn() -> bool,
        read: &mut dyn FnMut(Vec<Frame>),
    ) -> io::Result<()> {
        let sdk: SdkSink<'_> = &mut |_, _| {};
        let mut session = self.start(schedule, step.unwrap_or(0), is_cancelled, sdk)?;
        session.run_until(&|it| !it.stack_frames.is_empty(), sdk);

        if step.is_none() && matches!(session.run.ending, Ending::Deadlock | Ending::TimeLimit) {
            session.run.ending = Ending::Cancelled;
            session.turn.frames.push(Frame::Probe);
        }
        session.time_limit_ms = session.run.duration_ms.saturating_add(2 * PROBE_MS);
        // The machine's own clock may be ahead of the last exchange.
        session.run.duration_ms += if step.is_none() { PROBE_MS } else { 0 };
        session.run_until(&|_| false, sdk);
        read(session.stack_frames);
        Ok(())
    }

    /// Returns a run whose start-up is over, if the schedule treats that separately.
    fn start<'s>(
        &self,
        schedule: &Schedule,
        probed_step: u64,
        is_cancelled: &'s dyn Fn() -> bool,
        sdk: SdkSink<'_>,
    ) -> io::Result<Session<'s>> {
        let files = PrivateDir::create(&self.scratch_dir)?;
        let configs = [self.config(schedule)];
        let mut turn = Turn::default();
        turn.wall_offset = self.wall_clock_at_start(schedule);

        let saved = self.boot_cache.as_ref().and_then(|cache| cache.0.get()?.as_ref());
        let saved =
            saved.filter(|it| (it.seed, it.wall_offset) == (schedule.boot_seed, turn.wall_offset));
        let machine = match saved {
            Some(boot) => boot.image.restore(files.path(), &configs)?.remove(0),
            None => LiveMachine::start(files.path(), configs[0].clone())?,
        };
        let run = saved.map(|boot| boot.run.clone()).unwrap_or_default();
        let time_limit_ms = self.time_limit_ms;
        let mut session = Session {
            machine,
            files,
            run,
            turn,
            time_limit_ms,
            is_cancelled,
            stack_frames: Vec::new(),
        };

        if let Some(boot) = boot_schedule(schedule).filter(|_| saved.is_none()) {
            self.boot(&mut session, &boot, sdk);
        }
        if session.run.has_booted {
            session.turn.wall_offset += step_after_start_up(schedule);
        }

        let mut delays = delay_plan(schedule);
        delays.probed_step = probed_step;
        delays.breakpoints.clone_from(&self.breakpoints);
        session.turn.frames = vec![variations_frame(schedule), Frame::RunAlone { delays }];
        session.turn.frames.extend(schedule.boot_seed.is_none().then(|| self.spawn_frame()));
        Ok(session)
    }

    /// Runs the start-up, and saves the first one that ends.
    fn boot(&self, session: &mut Session<'_>, schedule: &Schedule, sdk: SdkSink<'_>) {
        let mut delays = delay_plan(schedule);
        delays.awaits_start_up = true;
        delays.breakpoints.clone_from(&self.breakpoints);
        session.turn.frames =
            vec![variations_frame(schedule), Frame::RunAlone { delays }, self.spawn_frame()];

        let mut has_assertions = false;
        session.run_until(&|it| it.run.has_booted, &mut |stream, bytes| {
            has_assertions = true;
            sdk(stream, bytes);
        });
        if !session.run.has_booted {
            return;
        }
        session.run.steps.clear();
        // One midnight separates all readings of the start-up from those of the tests.
        session.run.clock_readings_ns = vec![session.run.duration_ms * TURN_NS];

        // A run from the snapshot would not repeat those assertions.
        let Some(cache) = self.boot_cache.as_ref().filter(|_| !has_assertions) else { return };
        cache.0.get_or_init(|| {
            let Session { machine, files, run, turn, .. } = session;
            let machines = std::slice::from_mut(machine);
            let image =
                Image::save(&self.scratch_dir, files.path(), &[self.config(schedule)], machines);
            Some(Boot {
                seed: Some(schedule.seed),
                wall_offset: turn.wall_offset,
                image: image.ok()?,
                run: run.clone(),
            })
        });
    }

    fn config(&self, schedule: &Schedule) -> Config {
        let ip = switch::machine_address(0).ip;
        let mut config = Config::default();
        config.seed = schedule.boot_seed.unwrap_or(schedule.seed);
        config.varies_layout = true;
        config.id_offset = schedule.id_offset.into();
        "squall".clone_into(&mut config.name);
        config.ip = ip.to_bits();
        config.hosts = format!("127.0.0.1 localhost\n{ip} squall\n");
        self.environment.configure(&mut config);
        config
    }

    fn spawn_frame(&self) -> Frame {
        let mut env = self.variables.clone();
        env.extend(sdk_files::variables(Path::new(SDK_DIR), "local"));
        env.push(("TMPDIR".to_owned(), DATA_DIR.to_owned()));
        let cwd = self.directory.clone();
        let launch = LaunchSpec { command: self.script.clone(), env, cwd, log: "".into() };
        Frame::Spawn { command: self.environment.command(&launch) }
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
            Frame::Delayed { delay, at, what } => {
                let list = if delay.ms == 0 { &mut self.steps } else { &mut self.delays };
                list.push(to_delay(&delay, at, what));
            }
            Frame::BreakpointHit { address } => drop(self.breakpoints.insert(address)),
            Frame::Expired { step, began, at } => {
                let ms = at.saturating_sub(began) / TURN_NS;
                self.expiries.push(Expiry { step, ms, at_ms: at / TURN_NS });
            }
            Frame::HooksLimited { reasons } => self.python_limits |= reasons,
            Frame::Started => self.has_booted = true,
            Frame::WallClockRead { at } if self.clock_readings_ns.len() < CLOCK_READINGS_MAX => {
                self.clock_readings_ns.push(at);
            }
            _ => {}
        }
    }
}
