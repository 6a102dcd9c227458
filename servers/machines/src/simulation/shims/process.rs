//! The real process group of a command, and the channel to its shim.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use squall_kernel::ShimResponse;
use squall_world::{LaunchCall, ProcessPool, ServerProcess, ServerStart, process_cpu_time};

use super::ShimCommand;

pub(super) const MALFORMED: &str = "wrote to its standard input";
/// How often a long wait for a call is interrupted, to look at the process.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A program that uses this much CPU time between two calls hangs. Any client has long given up.
const COMPUTING_TIME_MAX: Duration = Duration::from_secs(10);
/// The limit once a program has hung. A check repeats its run, and each node may have the loop.
const REPEATED_COMPUTING_TIME_MAX: Duration = Duration::from_secs(2);
/// The limit on CPU time before the first `wait`. It is higher, because start-up may compile code.
const STARTING_TIME_MAX: Duration = Duration::from_secs(30);
/// A program that uses no CPU time for this long is blocked in the real kernel.
const BLOCKED_TIME_MAX: Duration = Duration::from_secs(20);
/// The real time in which a command must start a program with a shim.
const FIRST_CALL_TIME_MAX: Duration = Duration::from_secs(60);
/// The limits on the line and on the payload of a call. Beyond them, the run stops.
const LINE_BYTES_MAX: usize = 1 << 10;
const PAYLOAD_BYTES_MAX: usize = 1 << 30;
const CHUNK_BYTES: usize = 64 << 10;
/// This much of the output between two calls is kept, and the file is emptied once it is as long.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;

/// Dropping it kills all processes of the command.
pub(super) struct Process {
    real: ServerProcess,
    /// Its first `filled` bytes have been received. Clearing it would take longer than a call.
    input: Vec<u8>,
    filled: usize,
    /// How much of the standard output and the standard error has been taken.
    taken: u64,
    /// The real ID of the program that has the shim.
    program: Option<u32>,
    is_starting: bool,
}

pub(super) struct RawCall {
    /// The name and the arguments.
    pub(super) line: String,
    pub(super) payload: Vec<u8>,
}

pub(super) enum Event {
    Call(RawCall),
    /// The command has ended, with a status as from `waitpid`.
    Exit(u32),
    /// The program computes without making a call.
    Hang,
}

/// The progress of a program since squall began to wait for it.
struct Watch {
    first_cpu: Option<Duration>,
    last_cpu: Option<Duration>,
    last_progress: Instant,
}

impl Process {
    pub(super) fn spawn(command: &ShimCommand, temp_dir: &Path) -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &command.script]).current_dir(&command.cwd);
        shell.env_clear().envs(command.env.iter().cloned());

        // A shim exits once squall's end of the channel is closed.
        Self::new(ServerProcess::spawn(shell, create_output(temp_dir)?)?)
    }

    fn new(real: ServerProcess) -> io::Result<Self> {
        real.channel.set_read_timeout(Some(POLL_INTERVAL))?;
        Ok(Self { real, input: Vec::new(), filled: 0, taken: 0, program: None, is_starting: true })
    }

    /// Answers the call `launch`, or continues the command in a warm process.
    pub(super) fn launch(&mut self, payload: &[u8], pool: Option<&ProcessPool>, temp_dir: &Path) {
        let call = serde_json::from_slice::<LaunchCall>(payload).ok();
        let start = match call.and_then(|call| call.replacing(&self.real)).zip(pool) {
            Some((invocation, pool)) => pool.start_server(invocation, &|| create_output(temp_dir)),
            None => ServerStart::Cold,
        };
        let is_reusable = match start {
            ServerStart::Warm(real) => match Self::new(real) {
                Ok(warm) => return *self = warm,
                Err(_) => false,
            },
            ServerStart::Reusable(key) => {
                self.real.keep_for(key);
                true
            }
            ServerStart::Cold => false,
        };
        self.respond(&[], &ShimResponse::with_values(u8::from(is_reusable).to_string()));
    }

    /// Ends a program that is waiting for a response. The pool may keep its process.
    pub(super) fn release(self, pool: &ProcessPool) {
        pool.release_server(self.real);
    }

    /// Notes that the command has started another program with a shim.
    pub(super) const fn set_program(&mut self, real_pid: u32) {
        self.program = Some(real_pid);
        self.is_starting = true;
    }

    pub(super) fn respond(&mut self, readiness: &[(u32, u8)], response: &ShimResponse) {
        let mut line = format!("{} {}", response.payload.len(), readiness.len());
        for (socket, events) in readiness {
            write!(line, " {socket} {events}").ok();
        }
        for word in [response.error.unwrap_or("ok"), &response.values] {
            if !word.is_empty() {
                line.extend([" ", word]);
            }
        }

        // If the program has been killed from outside, the next read shows that.
        self.real.channel.write_all(&[line.as_bytes(), b"\n", &response.payload].concat()).ok();
    }

    /// Waits until the program makes a call, ends or hangs.
    ///
    /// # Errors
    /// Describes why it cannot be simulated.
    pub(super) fn next_event(&mut self, is_cancelled: fn() -> bool) -> Result<Event, String> {
        let mut watch = None;
        loop {
            if let Some(call) = self.take_call()? {
                return Ok(Event::Call(call));
            }

            self.input.resize(self.input.len().max(self.filled + CHUNK_BYTES), 0);
            match self.real.channel.read(&mut self.input[self.filled..]) {
                Ok(0) => return self.await_exit(is_cancelled),
                Ok(count) => self.filled += count,
                Err(_) if is_cancelled() => return Err("was interrupted".to_owned()),
                Err(error) if !is_transient(&error) => return self.await_exit(is_cancelled),
                Err(_) if self.is_hanging(&mut watch)? => return Ok(Event::Hang),
                Err(_) => {}
            }
        }
    }

    /// Notes that the program has waited, which ends the time that a start may take.
    pub(super) const fn end_startup(&mut self) {
        self.is_starting = false;
    }

    /// Returns the output since the previous call.
    pub(super) fn take_output(&mut self) -> Vec<u8> {
        // This runs after every call, and there is rarely any.
        if self.real.output.read_at(&mut [0], self.taken).unwrap_or(0) == 0 {
            return Vec::new();
        }
        let length = self.real.output.metadata().map_or(self.taken, |metadata| metadata.len());
        let count = length.saturating_sub(self.taken).min(OUTPUT_BYTES_MAX);
        let mut bytes = vec![0; usize::try_from(count).unwrap_or(0)];
        self.real.output.read_exact_at(&mut bytes, self.taken).ok();

        self.taken = length;
        if length > OUTPUT_BYTES_MAX && self.real.output.set_len(0).is_ok() {
            self.taken = 0;
        }
        bytes
    }

    fn take_call(&mut self) -> Result<Option<RawCall>, &'static str> {
        let input = &self.input[..self.filled];
        let Some(end) = input.iter().take(LINE_BYTES_MAX).position(|byte| *byte == b'\n') else {
            return if input.len() < LINE_BYTES_MAX { Ok(None) } else { Err(MALFORMED) };
        };
        let text = str::from_utf8(&input[..end]).ok();
        let (length, line) = text.and_then(|text| text.split_once(' ')).ok_or(MALFORMED)?;
        let length = length.parse::<usize>().ok().filter(|length| *length <= PAYLOAD_BYTES_MAX);
        let call_end = end + 1 + length.ok_or(MALFORMED)?;
        let Some(payload) = input.get(end + 1..call_end) else { return Ok(None) };

        let call = RawCall { line: line.to_owned(), payload: payload.to_vec() };
        self.input.copy_within(call_end..self.filled, 0);
        self.filled -= call_end;
        Ok(Some(call))
    }

    /// Compares the CPU time of a silent program with the limits. Real time would also count the
    /// time that a busy computer gives to other programs.
    fn is_hanging(&self, watch: &mut Option<Watch>) -> Result<bool, &'static str> {
        let cpu = self.program.and_then(process_cpu_time);
        let begin = || Watch { first_cpu: cpu, last_cpu: cpu, last_progress: Instant::now() };
        let watch = watch.get_or_insert_with(begin);
        if std::mem::replace(&mut watch.last_cpu, cpu) != cpu {
            watch.last_progress = Instant::now();
        }

        let idle = watch.last_progress.elapsed();
        match (watch.first_cpu, cpu) {
            (Some(_), Some(_)) if idle > BLOCKED_TIME_MAX => {
                Err("blocked in a call to the real kernel")
            }
            (Some(first), Some(now)) => {
                static HAS_HUNG: AtomicBool = AtomicBool::new(false);
                let limit = match (self.is_starting, HAS_HUNG.load(Ordering::Relaxed)) {
                    (true, _) => STARTING_TIME_MAX,
                    (false, false) => COMPUTING_TIME_MAX,
                    (false, true) => REPEATED_COMPUTING_TIME_MAX,
                };
                let is_hanging = now.saturating_sub(first) > limit;
                HAS_HUNG.fetch_or(is_hanging, Ordering::Relaxed);
                Ok(is_hanging)
            }
            _ if idle > FIRST_CALL_TIME_MAX => Err("runs a program that loads no shim"),
            _ => Ok(false),
        }
    }

    /// Waits for the shell, once no process has the channel any more.
    fn await_exit(&mut self, is_cancelled: fn() -> bool) -> Result<Event, String> {
        let begun = Instant::now();
        while begun.elapsed() < BLOCKED_TIME_MAX && !is_cancelled() {
            if let Some(status) = self.real.try_wait() {
                return Ok(Event::Exit(status.into_raw().cast_unsigned()));
            }
            std::thread::sleep((begun.elapsed() / 4).min(POLL_INTERVAL));
        }
        Err("closed its standard input".to_owned())
    }
}

fn create_output(temp_dir: &Path) -> io::Result<File> {
    Ok(tempfile::Builder::new().append(true).tempfile_in(temp_dir)?.into_file())
}

fn is_transient(error: &io::Error) -> bool {
    use io::ErrorKind::{Interrupted, TimedOut, WouldBlock};
    matches!(error.kind(), WouldBlock | TimedOut | Interrupted)
}
