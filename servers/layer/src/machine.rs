//! squall's end of the connection to a simulated machine.

use std::ffi::OsStr;
use std::io::{self, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::io::Errno;
use rustix::process::{Pid, WaitOptions, waitpgid};
use squall_kernel::{Frame, Relocation, Turn};

/// How often a long turn is interrupted, to ask whether to go on waiting.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const CHUNK_BYTES: usize = 64 << 10;

/// A running loader. Dropping it kills all its processes.
#[derive(Debug)]
pub struct Machine {
    init: Child,
    /// With one socket for both directions, each read would needlessly wake the writer.
    requests: UnixStream,
    replies: UnixStream,
    output: Vec<u8>,
    /// It only grows, because clearing it would take longer than most turns.
    input: Vec<u8>,
    /// Whether the machine is between two turns.
    is_idle: bool,
}

impl Machine {
    /// Starts a machine. Its first turn must begin with [`Frame::Configure`].
    ///
    /// # Errors
    /// Fails if [`executable`](crate::executable) does, or if no process can be started.
    pub fn start() -> io::Result<Self> {
        Self::start_at(crate::executable().map_err(io::Error::other)?, &[])
    }

    /// Writes the machine's processes and open files to a new file. It can continue afterward.
    ///
    /// # Errors
    /// Fails if the machine cannot be saved. The message completes "the program".
    pub fn save(&mut self, path: &Path) -> io::Result<()> {
        self.request(Frame::Save { path: path.as_os_str().as_encoded_bytes().to_vec() })
    }

    /// Starts a copy of a saved machine. The caller must have copied its private directories.
    ///
    /// # Errors
    /// Fails if a file that the machine has used is gone.
    pub fn restore(path: &Path, relocation: Relocation) -> io::Result<Self> {
        let loader = crate::executable().map_err(io::Error::other)?;
        let mut machine = Self::start_at(loader, &["--restore-snapshot".as_ref(), path.as_ref()])?;
        let result = machine.request(Frame::Restore { relocation });
        machine.is_idle = result.is_ok();
        result.map(|()| machine)
    }

    fn request(&mut self, frame: Frame) -> io::Result<()> {
        let mut turn = Turn::default();
        turn.frames.push(frame);
        match self.exchange(&turn)?.frames.pop() {
            Some(Frame::Unsupported { what }) => Err(io::Error::other(what)),
            _ => Ok(()),
        }
    }

    pub(crate) fn start_at(loader: &Path, args: &[&OsStr]) -> io::Result<Self> {
        let (requests, stdin) = UnixStream::pair()?;
        let (replies, stdout) = UnixStream::pair()?;
        replies.set_read_timeout(Some(POLL_INTERVAL))?;
        let mut command = Command::new(loader);
        command.stdin(OwnedFd::from(stdin)).stdout(OwnedFd::from(stdout));
        command.arg0("squall-machine").args(args).stderr(Stdio::null());
        // In its own process group, it gets no Ctrl-C, and ends only when squall is done with it.
        let init = command.process_group(0).spawn()?;
        Ok(Self { init, requests, replies, output: Vec::new(), input: Vec::new(), is_idle: false })
    }

    /// Gives the machine a turn, and returns its reply.
    ///
    /// # Errors
    /// Fails if the machine has died.
    pub fn exchange(&mut self, turn: &Turn) -> io::Result<Turn> {
        self.exchange_while(turn, &mut |_| true)
    }

    /// Like [`Machine::exchange`], but waits only while `is_patient` accepts the time that the
    /// turn has taken.
    ///
    /// # Errors
    /// Fails if the machine has died, or with [`io::ErrorKind::TimedOut`].
    pub fn exchange_while(
        &mut self,
        turn: &Turn,
        is_patient: &mut dyn FnMut(Duration) -> bool,
    ) -> io::Result<Turn> {
        self.is_idle = false;
        self.output.clear();
        turn.encode(&mut self.output);
        self.requests.write_all(&self.output)?;
        let (mut filled, mut waited) = (0, Duration::ZERO);
        loop {
            if let Some(reply) = Turn::decode(&self.input[..filled]) {
                self.is_idle = true;
                return Ok(reply);
            }
            self.input.resize(self.input.len().max(filled + CHUNK_BYTES), 0);
            match self.replies.read(&mut self.input[filled..]) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(count) => filled += count,
                Err(error) if is_transient(&error) => {
                    waited += POLL_INTERVAL;
                    if !is_patient(waited) {
                        return Err(io::ErrorKind::TimedOut.into());
                    }
                }
                Err(error) => return Err(error),
            }
        }
    }
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted)
}

impl Drop for Machine {
    fn drop(&mut self) {
        // Once init has reaped the processes, none writes to a file any more, and their CPU time
        // counts as squall's. Otherwise they die when init does.
        if self.is_idle {
            let mut turn = Turn::default();
            turn.frames.push(Frame::Kill { loses_power: true });
            self.exchange_while(&turn, &mut |waited| waited < 50 * POLL_INTERVAL).ok();
        }
        self.init.kill().ok();
        self.init.wait().ok();

        // If this process adopts orphans, the others are now its children.
        let group = Pid::from_child(&self.init);
        while let Ok(_) | Err(Errno::INTR) = waitpgid(group, WaitOptions::empty()) {}
    }
}
