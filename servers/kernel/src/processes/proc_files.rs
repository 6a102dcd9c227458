//! The entries of a container's `/proc` that describe its processes; see `proc(5)`.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::Process;
use super::namespace::PIDS_MAX;
use crate::abi::SECOND;
use crate::calls::Caller;
use crate::descriptors::FileId;
use crate::disk::system_files::RESIDENT_PAGES;
use crate::memory::c_string;
use crate::time::TICK_NS;

/// Linux cuts the name of a process to this length.
const NAME_BYTES_MAX: usize = 15;
const MACHINE_ENTRIES: [&str; 6] = ["cpuinfo", "loadavg", "meminfo", "self", "stat", "uptime"];
const PROCESS_ENTRIES: [&str; 10] =
    ["cmdline", "comm", "cwd", "environ", "exe", "fd", "root", "stat", "statm", "status"];

/// A path in the directory of a process, or of one of its threads.
struct ProcessPath<'a> {
    pid: u32,
    /// The thread, or else `pid`.
    tid: u32,
    process: &'a Process,
    /// The rest of the path, without a leading slash.
    rest: &'a str,
}

fn split_first_name(path: &str) -> (&str, &str) {
    path.split_once('/').unwrap_or((path, ""))
}

fn join_strings(strings: &[Vec<u8>]) -> Vec<u8> {
    strings.iter().flat_map(|string| c_string(string)).collect()
}

impl Process {
    pub(super) fn name_after(&mut self, path: &[u8]) {
        self.name = path.rsplit(|byte| *byte == b'/').next().unwrap_or_default().to_vec();
        self.name.truncate(NAME_BYTES_MAX);
    }
}

impl Caller<'_> {
    /// Records the program that is about to replace the current one.
    pub(super) fn describe_program(&mut self, path: &[u8], env: &[Vec<u8>]) {
        if self.kernel.is_container() {
            self.process().name_after(path);
            self.process().environment = join_strings(env);
        }
    }

    /// A process has the name of its first thread.
    pub(crate) fn rename_process(&mut self, address: u64) {
        if self.kernel.is_container()
            && self.tid == self.pid
            && let Ok(mut name) = self.load_string(address)
        {
            name.truncate(NAME_BYTES_MAX);
            self.process().name = name;
        }
    }

    fn parse_process_path<'a>(&'a self, path: &'a [u8]) -> Option<ProcessPath<'a>> {
        if !self.kernel.is_container() {
            return None;
        }
        let (name, mut rest) = split_first_name(str::from_utf8(path).ok()?.strip_prefix("/proc/")?);
        let pid = if name == "self" { self.pid } else { name.parse().ok()? };
        let process = self.kernel.processes.get(&pid)?;

        let mut tid = pid;
        if let Some((name, inner)) = rest.strip_prefix("task/").map(split_first_name) {
            tid = name.parse().ok().filter(|tid| self.threads_of(pid).contains(tid))?;
            rest = inner;
        }
        Some(ProcessPath { pid, tid, process, rest })
    }

    /// The first thread is listed even if it has exited.
    fn threads_of(&self, pid: u32) -> Vec<u32> {
        let others = self.kernel.threads.iter().filter(|(id, it)| it.process == pid && **id != pid);
        [pid].into_iter().chain(others.map(|(id, _)| *id)).collect()
    }

    /// Returns the names in a directory, if it is one of these.
    pub(crate) fn list_proc_directory(&self, path: &[u8]) -> Option<Vec<Vec<u8>>> {
        let to_name = |number: &u32| number.to_string().into_bytes();
        if path == b"/proc" && self.kernel.is_container() {
            let pids = self.kernel.processes.keys().map(to_name);
            return Some(pids.chain(MACHINE_ENTRIES.map(Vec::from)).collect());
        }

        let ProcessPath { pid, process, rest, .. } = self.parse_process_path(path)?;
        Some(match rest {
            "" if path.windows(6).any(|it| it == b"/task/") => {
                PROCESS_ENTRIES.map(Vec::from).into()
            }
            "" => PROCESS_ENTRIES.into_iter().chain(["task"]).map(Vec::from).collect(),
            "fd" => process.descriptors.keys().map(to_name).collect(),
            "task" => self.threads_of(pid).iter().map(to_name).collect(),
            _ => return None,
        })
    }

    /// Returns the open file behind a path such as `/proc/1/fd/1`.
    pub(crate) fn find_proc_descriptor(&self, path: &[u8]) -> Option<FileId> {
        let ProcessPath { process, rest, .. } = self.parse_process_path(path)?;
        Some(process.descriptors.get(&rest.strip_prefix("fd/")?.parse().ok()?)?.file)
    }

    /// Returns the target of a link that is not a descriptor.
    pub(crate) fn read_proc_link(&self, path: &[u8]) -> Option<Vec<u8>> {
        let ProcessPath { pid, process, rest, .. } = self.parse_process_path(path)?;
        match rest {
            _ if path == b"/proc/self" => Some(pid.to_string().into()),
            "exe" => Some(process.executable.clone()),
            "cwd" if !process.cwd.is_empty() => Some(process.cwd.clone()),
            "cwd" | "root" => Some(b"/".to_vec()),
            _ => None,
        }
    }

    pub(crate) fn read_proc_file(&self, path: &[u8]) -> Option<String> {
        let uptime = self.kernel.clock.uptime();
        match path {
            _ if !self.kernel.is_container() => return None,
            b"/proc/sys/kernel/pid_max" => return Some(format!("{PIDS_MAX}\n")),
            b"/proc/uptime" => {
                return Some(format!(
                    "{}.{:02} 0.00\n",
                    uptime / SECOND,
                    uptime % SECOND / TICK_NS
                ));
            }
            _ => {}
        }

        let found = self.parse_process_path(path)?;
        let ProcessPath { pid, process, .. } = found;
        let state = match process.status {
            Some(_) => "Z (zombie)",
            None if process.is_stopped => "T (stopped)",
            None if pid == self.pid => "R (running)",
            None => "S (sleeping)",
        };
        Some(match found.rest {
            "cmdline" | "environ" if process.status.is_some() => String::new(),
            "cmdline" => String::from_utf8_lossy(&join_strings(&process.args)).into(),
            "environ" => String::from_utf8_lossy(&process.environment).into(),
            "comm" => format!("{}\n", String::from_utf8_lossy(&process.name)),
            "stat" => found.format_stat(&state[..1]),
            "statm" => format!("{RESIDENT_PAGES} {RESIDENT_PAGES} 0 0 0 0 0\n"),
            "status" => found.format_status(state),
            _ => return None,
        })
    }
}

impl ProcessPath<'_> {
    fn format_stat(&self, state: &str) -> String {
        const FIELDS_AFTER_MEMORY: usize = 28;

        let Self { tid, process, .. } = self;
        let Process { parent, group, session, thread_count, .. } = process;
        let name = String::from_utf8_lossy(&process.name);
        let [busy, started] = [process.cpu_ns, process.started_ns].map(|ns| ns / TICK_NS);
        format!(
            "{tid} ({name}) {state} {parent} {group} {session} 0 -1 0 0 0 0 0 {busy} 0 0 0 20 0 \
             {thread_count} 0 {started} {} {RESIDENT_PAGES}{}\n",
            RESIDENT_PAGES << 12,
            " 0".repeat(FIELDS_AFTER_MEMORY)
        )
    }

    fn format_status(&self, state: &str) -> String {
        let Self { pid, tid, process, .. } = self;
        let Process { parent, thread_count, credentials, .. } = process;
        let name = String::from_utf8_lossy(&process.name);
        let [users, groups] = credentials
            .ids
            .map(|[real, effective, saved]| format!("{real}\t{effective}\t{saved}\t{effective}"));
        let kib = RESIDENT_PAGES * 4;
        format!(
            "Name:\t{name}\nState:\t{state}\nTgid:\t{pid}\nPid:\t{tid}\nPPid:\t{parent}\n\
             TracerPid:\t0\nUid:\t{users}\nGid:\t{groups}\nVmSize:\t{kib} kB\nVmRSS:\t{kib} kB\n\
             Threads:\t{thread_count}\n"
        )
    }
}
