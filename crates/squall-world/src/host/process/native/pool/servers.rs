//! The processes of servers on the shims, and their starts without a new interpreter.
//!
//! A Python server is forked from a [template](super::template). Node.js cannot fork, so a process
//! that has been stopped may run a later server, once it has reset itself. Both use the channel:
//!
//! ```text
//! squall    #squall start {"args":…,"cwd":…,"env":{…}}
//! process   #squall started         or it exits, and the command starts as usual
//!           …                       the calls of `runtimes/services.md`
//! squall    #squall stop            only to Node.js, in place of a response
//! ```

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitOptions, kill_process_group, waitpgid};
use serde::{Deserialize, Serialize};

use super::super::child::lock;
use super::super::{affinity, with_spawn_lock};
use super::launcher::{Interpreter, Launcher};
use super::template::Template;
use super::worker::CONTROL_TIMEOUT;
use super::{PoolState, ProcessPool};
use crate::LockedSpawn;
use crate::host::process::language::first_line;

const STARTED: &[u8] = b"#squall started\n";
const STOP: &[u8] = b"#squall stop\n";
/// The variable that makes Python's shim wait for a fork before it begins.
const TEMPLATE_VARIABLE: &str = "SQUALL_TEMPLATE";
const TEMPLATE_FILE: &str = "server_template.py";
/// The beginnings of the variables that an interpreter reads before it runs a script.
const STARTUP_VARIABLES: [&str; 14] = [
    "DYLD_",
    "HOME",
    "LANG",
    "LC_",
    "LD_",
    "NODE_DEBUG",
    "NODE_NO_",
    "NODE_OPTIONS",
    "NODE_PATH",
    "PATH",
    "PYTHON",
    "SQUALL_PARTS",
    "TZ",
    "UV_",
];
/// The flags of each interpreter that have no value, and load no code.
const PYTHON_FLAGS: [&str; 7] = ["-B", "-O", "-OO", "-b", "-q", "-s", "-u"];
const NODE_FLAGS: [&str; 4] =
    ["--enable-source-maps", "--experimental-strip-types", "--no-deprecation", "--no-warnings"];
/// Maximum number of stopped processes that are kept. Each takes about 100 MB.
const IDLE_MAX: usize = 12;
/// The number of servers after which a process is replaced, since it never frees ES modules.
const STARTS_MAX: u32 = 40;

/// A program that a shell is about to execute.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Invocation {
    /// The program, followed by its arguments.
    pub args: Vec<String>,
    /// The working directory.
    pub cwd: PathBuf,
    /// The whole environment.
    pub env: BTreeMap<String, String>,
}

/// The payload of the call `launch`.
#[derive(Debug, Deserialize, Serialize)]
pub struct LaunchCall {
    invocation: Invocation,
    pid: u32,
    /// The device and the inode of the standard output, and of the standard error.
    outputs: [(u64, u64); 2],
}

/// The way in which a pool starts a server.
#[derive(Debug)]
pub enum ServerStart {
    /// This process runs it.
    Warm(ServerProcess),
    /// The shell's own process must run it, and may be [kept](ServerProcess::keep_for) afterward.
    Reusable(ReuseKey),
    /// The shell's own process must run it.
    Cold,
}

/// Identifies the invocations that one process can run in turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReuseKey(String);

/// A process group whose standard input is a socket, and whose output goes to a file. Dropping it
/// kills the group.
#[derive(Debug)]
pub struct ServerProcess {
    /// The other end of its standard input.
    pub channel: UnixStream,
    /// Its standard output and standard error.
    pub output: File,
    group: Pid,
    parent: Parent,
    reuse_key: Option<ReuseKey>,
    starts: u32,
}

/// The party that reaps a process.
#[derive(Debug)]
enum Parent {
    Squall(Child),
    Template(Arc<Template>),
    /// A template has reaped it, so its ID may belong to another process.
    None(ExitStatus),
}

/// An invocation of an interpreter on a script.
struct ScriptCommand {
    interpreter: Interpreter,
    /// The interpreter and its flags.
    head: Vec<String>,
    /// The invocation without `head`, so that its `args` begin with the script.
    script: Invocation,
}

impl LaunchCall {
    /// Describes an invocation that would replace the calling process.
    ///
    /// # Errors
    /// If the standard input is not a socket, or an output is closed.
    pub fn from_this_process(invocation: Invocation) -> io::Result<Self> {
        rustix::net::getsockname(io::stdin())?;
        let outputs = [identify(&io::stdout())?, identify(&io::stderr())?];
        Ok(Self { invocation, pid: std::process::id(), outputs })
    }

    /// Returns the invocation, if another process could replace `shell` without any difference.
    /// That is not so after a redirection, or if the shell waits for the program.
    #[must_use]
    pub fn replacing(self, shell: &ServerProcess) -> Option<Invocation> {
        let is_shell = self.pid.cast_signed() == shell.group.as_raw_nonzero().get();
        (is_shell && self.outputs == [identify(&shell.output).ok()?; 2]).then_some(self.invocation)
    }
}

fn identify(file: &impl AsFd) -> io::Result<(u64, u64)> {
    let metadata = File::from(file.as_fd().try_clone_to_owned()?).metadata()?;
    Ok((metadata.dev(), metadata.ino()))
}

impl ServerProcess {
    /// Starts a command in its own process group, so that it gets no Ctrl-C.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn spawn(mut command: Command, output: File) -> io::Result<Self> {
        let (channel, stdin) = with_spawn_lock(UnixStream::pair)?;
        command.stdin(OwnedFd::from(stdin)).stdout(output.try_clone()?).stderr(output.try_clone()?);
        let child = command.process_group(0).spawn_locked()?;
        Ok(Self::new(Pid::from_child(&child), Parent::Squall(child), channel, output))
    }

    const fn new(group: Pid, parent: Parent, channel: UnixStream, output: File) -> Self {
        Self { channel, output, group, parent, reuse_key: None, starts: 1 }
    }

    /// Allows [`ProcessPool::release_server`] to keep this process.
    pub fn keep_for(&mut self, key: ReuseKey) {
        self.reuse_key = Some(key);
    }

    /// Returns the status of the first process, if it has exited.
    pub fn try_wait(&mut self) -> Option<ExitStatus> {
        let status = match &mut self.parent {
            Parent::Squall(child) => return child.try_wait().ok()?,
            Parent::Template(template) => ExitStatus::from_raw(template.try_reap(self.group)?),
            Parent::None(status) => *status,
        };
        self.parent = Parent::None(status);
        Some(status)
    }

    fn fork(template: Arc<Template>, output: File) -> Option<Self> {
        let (channel, stdin) = with_spawn_lock(UnixStream::pair).ok()?;
        let group = template.fork([stdin.as_fd(), output.as_fd(), output.as_fd()])?;
        Some(Self::new(group, Parent::Template(template), channel, output))
    }

    /// Asks a process that is waiting for a script to run one.
    fn start(mut self, script: &Invocation) -> Option<Self> {
        affinity::pin_process(self.group);
        self.output.set_len(0).ok()?;
        let request = format!("#squall start {}\n", serde_json::to_string(script).ok()?);
        self.channel.write_all(request.as_bytes()).ok()?;

        let mut response = [0; STARTED.len()];
        self.channel.set_read_timeout(Some(CONTROL_TIMEOUT)).ok()?;
        self.channel.read_exact(&mut response).ok()?;
        (response == STARTED).then_some(self)
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        match &mut self.parent {
            Parent::Squall(child) => {
                kill_process_group(self.group, Signal::KILL).ok();
                child.wait().ok();

                // If this process adopts orphans, the others are now its children.
                while let Ok(_) | Err(Errno::INTR) = waitpgid(self.group, WaitOptions::empty()) {}
            }
            Parent::Template(template) => {
                kill_process_group(self.group, Signal::KILL).ok();
                template.reap(self.group);
            }
            Parent::None(_) => {}
        }
    }
}

impl ProcessPool {
    /// Starts a server without a new interpreter, if that is possible. `create_output` returns the
    /// file for the output of a new process, opened for appending.
    pub fn start_server(
        &self,
        invocation: Invocation,
        create_output: &dyn Fn() -> io::Result<File>,
    ) -> ServerStart {
        let Some(command) = ScriptCommand::parse(invocation) else { return ServerStart::Cold };
        match command.interpreter {
            Interpreter::Python => {
                let fork = |template| ServerProcess::fork(template, create_output().ok()?);
                let process = self.state.server_template(&command).and_then(fork);
                let started = process.and_then(|process| process.start(&command.script));
                started.map_or(ServerStart::Cold, ServerStart::Warm)
            }
            Interpreter::Node if self.reuses && self.state.allows_reuse.load(Relaxed) => {
                let key = ReuseKey(command.identity());
                while let Some(process) = self.state.take_idle_server(&key) {
                    if let Some(started) = process.start(&command.script) {
                        self.state.reuse_count.fetch_add(1, Relaxed);
                        return ServerStart::Warm(started);
                    }
                }
                ServerStart::Reusable(key)
            }
            Interpreter::Node => ServerStart::Cold,
        }
    }

    /// Ends a server that is waiting for a response, and keeps its process if that is reusable.
    pub fn release_server(&self, mut process: ServerProcess) {
        process.starts += 1;
        let is_reusable = process.reuse_key.is_some() && process.starts <= STARTS_MAX;
        if !is_reusable || process.channel.write_all(STOP).is_err() {
            return;
        }

        let mut idle = lock(&self.state.idle_servers);
        idle.push(process);
        let oldest = (idle.len() > IDLE_MAX).then(|| idle.remove(0));
        // Other threads need not wait while it dies.
        drop(idle);
        drop(oldest);
    }
}

impl PoolState {
    fn server_template(&self, command: &ScriptCommand) -> Option<Arc<Template>> {
        let identity = command.identity();
        let mut templates = lock(&self.server_templates);
        if let Some((_, template)) = templates.iter().find(|(known, _)| *known == identity) {
            return Some(Arc::clone(template));
        }

        Launcher::of(Interpreter::Python).write_files(&self.dir)?;
        let Invocation { args, cwd, env } = &command.script;
        let mut python = Command::new(&command.head[0]);
        python.args(&command.head[1..]).arg(self.dir.join(TEMPLATE_FILE)).args(args);
        python.current_dir(cwd).env_clear().envs(env).env(TEMPLATE_VARIABLE, "1").process_group(0);
        let spawn = |[stdin, stdout, stderr]: [_; 3]| {
            python.stdin(stdin).stdout(stdout).stderr(stderr).spawn_locked().ok()
        };

        let template = Arc::new(Template::spawn(&self.cleanup, spawn)?);
        templates.push((identity, Arc::clone(&template)));
        Some(template)
    }

    /// Takes the most recently used process, whose code is the most optimized.
    fn take_idle_server(&self, key: &ReuseKey) -> Option<ServerProcess> {
        let mut idle = lock(&self.idle_servers);
        let index = idle.iter().rposition(|process| process.reuse_key.as_ref() == Some(key))?;
        Some(idle.remove(index))
    }
}

impl ScriptCommand {
    /// Returns `None` for other programs, and if the interpreter has an unknown flag.
    fn parse(mut invocation: Invocation) -> Option<Self> {
        if Interpreter::named(invocation.args.first()?.as_ref()).is_none() {
            let script = invocation.find_program()?;
            let line = first_line(&script)?;
            let words = line.strip_prefix("#!")?.split_whitespace();
            let words = words.skip_while(|word| *word == "/usr/bin/env").map(str::to_owned);
            invocation.args.splice(..1, words.chain([script.to_str()?.to_owned()]));
        }

        let interpreter = Interpreter::named(invocation.args[0].as_ref())?;
        let known: &[&str] = match interpreter {
            Interpreter::Python => &PYTHON_FLAGS,
            Interpreter::Node => &NODE_FLAGS,
        };
        let flags = invocation.args[1..].iter().take_while(|word| known.contains(&word.as_str()));
        let head = invocation.args.drain(..=flags.count()).collect();
        let has_script = invocation.cwd.join(invocation.args.first()?).is_file();
        has_script.then_some(Self { interpreter, head, script: invocation })
    }

    /// Returns a text that is equal for all commands that one interpreter can run.
    fn identity(&self) -> String {
        let Invocation { args, cwd, env } = &self.script;
        let is_read_at_startup =
            |name: &str| STARTUP_VARIABLES.iter().any(|it| name.starts_with(it));
        let variables = Vec::from_iter(env.iter().filter(|(name, _)| is_read_at_startup(name)));
        format!("{:?}", (&self.head, &args[0], cwd, variables))
    }
}

impl Invocation {
    fn find_program(&self) -> Option<PathBuf> {
        let name = Path::new(&self.args[0]);
        if name.components().count() > 1 {
            return Some(self.cwd.join(name));
        }
        let directories = std::env::split_paths(self.env.get("PATH")?);
        directories.map(|dir| self.cwd.join(dir).join(name)).find(|path| path.is_file())
    }
}
