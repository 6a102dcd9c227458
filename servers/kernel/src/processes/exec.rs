//! Starts commands, and replaces a process's program.

use alloc::vec;
use alloc::vec::Vec;

use super::{Process, Thread};
use crate::abi::{
    AT_EMPTY_PATH, AT_FDCWD, E2BIG, EACCES, ELOOP, ENOEXEC, O_RDWR, O_WRONLY, S_IFMT, S_IFREG, X_OK,
};
use crate::calls::{Caller, Outcome, Stop, fail, require, unsupported};
use crate::container::users::Credentials;
use crate::descriptors::Object;
use crate::disk::paths::{LastLink, Path};
use crate::kernel::Kernel;
use crate::memory::integers;
use crate::scheduler::{Attempt, Chore, Wait};
use crate::switches::Breakpoints;
use crate::{Arg, Args, Call, Command, Program};

/// Linux's limits on nested interpreters, and on the first line of a script.
const INTERPRETERS_MAX: usize = 5;
const HEAD_BYTES: usize = 256;
/// The limit on the arguments and on the environment, each. Beyond it, `execve` fails.
const STRINGS_BYTES_MAX: usize = 1 << 20;
/// The status of a command that cannot be started, as a shell would give it.
const NOT_STARTED: u32 = 127 << 8;

impl Kernel {
    pub(crate) fn spawn(&mut self, command: Command) {
        let parent = if command.is_main { self.start_container() } else { self.outside_pid() };
        let attempt = Attempt { call: Some((Call::Start, [0; 6])), ..Attempt::default() };
        let pid = self.add_thread(None, Thread { attempt, ..Thread::default() });
        let mut process = Process {
            parent,
            started_ns: self.clock.uptime(),
            group: pid,
            session: pid,
            thread_count: 1,
            credentials: self.config.container.as_ref().map(Credentials::of).unwrap_or_default(),
            ..Process::default()
        };
        // The streams must exist before the next frame, which may be their first data.
        let log = self.create_file(Object::Log(command.id), O_WRONLY);
        let stdin = command.stdin.map(|end| self.attach_pipe(end, true));
        let stdout = command.stdout.map_or(log, |end| self.attach_pipe(end, false));
        for (fd, file) in stdin.map(|it| (0, it)).into_iter().chain([(1, stdout), (2, log)]) {
            self.file(file).references += 1;
            process.descriptors.insert(fd, super::Descriptor { file, closes_on_exec: false });
        }
        self.processes.insert(pid, Process { command: Some(command), ..process });
        self.chores.push_back(Chore::Fork { parent: self.outside_pid(), child: pid });
    }
}

impl Caller<'_> {
    /// The first step of every thread. One that `clone` has made stores its id, and returns 0.
    pub(crate) fn start(&mut self, [id_out, ..]: Args) -> Outcome {
        if !self.thread().context.is_empty() {
            return self.store_optional(id_out, &integers(&[self.tid])).or(Ok(0));
        }
        let command = self.process().command.clone().unwrap_or_default();
        match self.start_command(command) {
            Err(Stop::Error(_)) => self.kernel.terminate(self.pid, NOT_STARTED),
            other => return other,
        }
        Err(Stop::NoReturn)
    }

    fn start_command(&mut self, Command { args, env, cwd, stdin, .. }: Command) -> Outcome {
        self.enter_first_directory(&cwd)?;
        if stdin.is_none() {
            let null = self.resolve(AT_FDCWD, b"/dev/null", LastLink::Follow)?;
            self.open_path(null, O_RDWR, 0)?;
        }
        let program = self.search_path(args.first().cloned().unwrap_or_default(), &env)?;
        self.execute(program, args, env)
    }

    pub(crate) fn execve(&mut self, [path, args, env, ..]: Args) -> Outcome {
        self.is_free = true;
        let (path, args) = (self.load_string(path)?, self.load_strings(args)?);
        let env = self.load_strings(env)?;
        self.execute(path, args, env)
    }

    pub(crate) fn execveat(&mut self, [dir, path, args, env, flags, _]: Args) -> Outcome {
        let path = match self.load_string(path)? {
            path if path.is_empty() && flags & AT_EMPTY_PATH != 0 => self.path_of(dir)?,
            path => self.resolve(dir, &path, LastLink::Stop)?.absolute,
        };
        let args = self.load_strings(args)?;
        let env = self.load_strings(env)?;
        self.execute(path, args, env)
    }

    fn load_strings(&mut self, list: u64) -> Outcome<Vec<Vec<u8>>> {
        let (mut strings, mut size) = (Vec::new(), 0);
        while list != 0
            && let address @ 1.. = self.load_words::<1>(list + 8 * strings.len() as u64)?[0]
        {
            let string = self.load_string(address)?;
            size += string.len() + 9;
            require(size <= STRINGS_BYTES_MAX, E2BIG)?;
            strings.push(string);
        }
        Ok(strings)
    }

    fn execute(&mut self, mut path: Vec<u8>, mut args: Vec<Vec<u8>>, env: Vec<Vec<u8>>) -> Outcome {
        let invoked = path.clone();
        for _ in 0..INTERPRETERS_MAX {
            let file = self.resolve(AT_FDCWD, &path, LastLink::Follow)?;
            let (fd, head) = self.open_executable(&file)?;
            if head.starts_with(b"\x7fELF") {
                self.describe_program(&invoked, &env);
                let linker_fd = self.open_dynamic_linker(fd);
                let layout =
                    if self.kernel.config.varies_layout { self.kernel.entropy.next() } else { 0 };
                let mut program =
                    Program { fd, path, args, env, random: [0; 16], layout, linker_fd };
                self.kernel.add_python_hooks(&file.absolute, &mut program.env);
                self.kernel.entropy.fill(&mut program.random);
                return self.replace_program(program, self.kernel.mounted_path(file.absolute));
            }
            self.forward(Call::Close, [fd])?;
            let mut words = parse_shebang(&head).ok_or(ENOEXEC)?;
            words.push(path);
            path = words[0].clone();
            args.splice(..args.len().min(1), words);
        }
        fail(ELOOP)
    }

    /// Returns a real descriptor for a file that may be executed, and its first bytes.
    fn open_executable(&mut self, path: &Path) -> Outcome<(u64, Vec<u8>)> {
        require(self.stat_path(path)?.mode & S_IFMT == S_IFREG, EACCES)?;
        self.call_on_path(Call::Faccessat, path, [X_OK, 0])?;
        self.report_file_read(path, true);
        let fd = self.call_on_path(Call::Openat, path, [0, 0])?;

        let mut head = vec![0; HEAD_BYTES];
        let args = [Arg::Value(fd), Arg::Out(&mut head), Arg::Value(HEAD_BYTES as u64)];
        let count = self.real(Call::Read, &mut { args })?;
        head.truncate(count as usize);
        Ok((fd, head))
    }

    /// Opens the dynamic linker of an ELF file in the view, whose root may have another one.
    fn open_dynamic_linker(&mut self, fd: u64) -> Option<u64> {
        let name = self.host.dynamic_linker(fd)?;
        let path = self.resolve(AT_FDCWD, &name, LastLink::Follow).ok()?;
        self.call_on_path(Call::Openat, &path, [0, 0]).ok()
    }

    fn replace_program(&mut self, program: Program, executable: Vec<u8>) -> Outcome {
        self.release_robust_futexes(&self.kernel.robust_lists(self.pid));
        self.forget_mappings(&(0..u64::MAX));
        self.process().io_contexts.clear();
        self.kernel.delete_posix_timers(self.pid);
        let scheduling = self.thread().scheduling;
        let loaded = self.host.load(&program);
        for fd in [program.fd].into_iter().chain(program.linker_fd) {
            self.forward(Call::Close, [fd])?;
        }
        let context = loaded.or_else(unsupported)?;
        let closing = self.process().descriptors.iter().filter(|(_, it)| it.closes_on_exec);
        for fd in closing.map(|(fd, _)| *fd).collect::<Vec<_>>() {
            self.remove_descriptor(fd)?;
        }
        let (pid, signals) = (self.pid, self.thread().signals.inherit(false));
        let process = self.process();
        process.credentials.keeps_capabilities = false;
        process.breakpoints = Breakpoints::default();
        process.actions.retain(|_, action| action.survives_exec());
        (process.executable, process.args, process.thread_count) = (executable, program.args, 1);
        let parent = process.parent;
        self.kernel.wake(parent, |wait| *wait == Wait::Vfork(pid));
        self.kernel.threads.retain(|_, thread| thread.process != pid);
        let deadline = crate::NEVER;
        let thread =
            Thread { process: pid, context, signals, deadline, scheduling, ..Thread::default() };
        self.kernel.threads.insert(pid, thread);
        (self.tid, self.kernel.current, self.is_free) = (pid, Some(pid), false);
        Err(Stop::NoReturn)
    }
}

/// Returns the interpreter in a script's first line, followed by its one argument if it has one.
fn parse_shebang(head: &[u8]) -> Option<Vec<Vec<u8>>> {
    let is_blank = |byte: &u8| b" \t".contains(byte);
    let trim = |text: &[u8]| {
        let start = text.iter().position(|byte| !is_blank(byte))?;
        Some(text[start..=text.iter().rposition(|byte| !is_blank(byte))?].to_vec())
    };
    let line = trim(head.strip_prefix(b"#!")?.split(|byte| *byte == b'\n').next()?)?;
    Some(line.splitn(2, is_blank).filter_map(trim).collect())
}
