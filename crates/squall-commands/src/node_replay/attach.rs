//! The instructions for attaching a debugger to a program that waits before a step.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use squall_terminal::out::{quote_path, shell_quote};
use squall_workbench::shim::debugging::{self, DebugServer};
use squall_workbench::shim::{is_python_or_node, may_load_shim};
use squall_world::{LockedSpawn, ProcessSpec};

/// The search for a program behind wrappers ends at this depth.
const WRAPPERS_MAX: usize = 8;
/// The offset of an ELF file's type, and the type of a position-independent executable.
const ELF_TYPE_OFFSET: usize = 16;
const ET_DYN: u8 = 3;
const DEBUG_BUILD_NOTE: &str =
    "variables need a debug build; for Rust, run cargo build and add --bin target/debug/NAME";

/// A label and its text. A row without a label continues the previous one.
pub(super) type Row = (&'static str, String);

/// The place of a breakpoint, or placeholders for it.
#[derive(PartialEq, Eq)]
pub(super) struct Breakpoint {
    pub(super) file: String,
    pub(super) line: String,
}

/// Returns the instructions for the process `pid`, which was started from `spec`.
pub(super) fn instructions(
    spec: &ProcessSpec,
    pid: u32,
    server: Option<DebugServer>,
    breakpoints: &[Breakpoint],
) -> Vec<Row> {
    match server {
        Some(DebugServer::Debugpy { port }) => {
            let connect = format!(r#""connect":{{"host":"127.0.0.1","port":{port}}}"#);
            let mut rows = vec![
                (
                    "debugpy",
                    format!(r#"{{"name":"squall","type":"debugpy","request":"attach",{connect}}}"#),
                ),
                ("", "add this configuration to VS Code's launch.json, and start it".to_owned()),
            ];
            for Breakpoint { file, line } in breakpoints {
                rows.push(("", format!("set a breakpoint at {file}:{line}")));
            }
            rows
        }
        Some(DebugServer::NoDebugpy { python, error }) => vec![
            ("note", format!("debugpy did not start: {error}. Install it, and replay again:")),
            ("", format!("{} -m pip install debugpy", shell_quote(&python))),
        ],
        Some(DebugServer::Inspector { address }) => {
            let mut rows = vec![("inspector", format!("node inspect {address}"))];
            for Breakpoint { file, line } in breakpoints {
                rows.push(("", format!("setBreakpoint({}, {line})", serde_json::json!(file))));
            }
            rows.push((
                "Chrome",
                format!("open chrome://inspect, and add {address} under Configure"),
            ));
            rows
        }
        _ if is_python_or_node(&spec.program) => {
            let why = "the program has started no debug server; Python's -E and -I prevent that";
            vec![("note", why.to_owned())]
        }
        _ => for_compiled_program(spec, pid, breakpoints),
    }
}

fn for_compiled_program(spec: &ProcessSpec, pid: u32, breakpoints: &[Breakpoint]) -> Vec<Row> {
    let session = |label: &'static str, tool: &str, arguments: &str| {
        let mut rows = vec![(label, format!("{} {arguments}", with_privileges(tool)))];
        for Breakpoint { file, line } in breakpoints {
            rows.push(("", format!("b {file}:{line}")));
        }
        rows.push(("", "continue".to_owned()));
        rows
    };
    let note = vec![("note", DEBUG_BUILD_NOTE.to_owned())];

    if let Some(program) = debugging::program_on_layer(spec) {
        let arguments = gdb_arguments_on_layer(program, innermost_process(pid));
        return [session("gdb", "gdb", &arguments), note].concat();
    }

    let pid = if may_load_shim(&spec.program) { innermost_process(pid) } else { pid };
    let executable = fs::read_link(format!("/proc/{pid}/exe"));
    if debugging::is_go_binary(executable.as_ref().unwrap_or(&spec.program)) {
        // A distribution's Delve is often older than the Go that squall needs.
        return session("Delve", "dlv", &format!("attach {pid} --check-go-version=false"));
    }

    let arguments = format!("-p {pid}");
    [session("gdb", "gdb", &arguments), session("lldb", "lldb", &arguments), note].concat()
}

/// The layer maps the program itself, so gdb does not find its symbols. It also handles every
/// system call as a signal.
fn gdb_arguments_on_layer(program: &Path, pid: u32) -> String {
    let offset = load_offset(program, pid).unwrap_or(0);
    let symbols = format!("symbol-file -o {offset:#x} {}", quote_path(program));
    let commands = ["set confirm off", "handle all nostop noprint pass", &symbols];
    let options = commands.map(|command| format!(" -ex {}", shell_quote(command)));
    format!("-p {pid}{}", options.concat())
}

/// Returns the address of a position-independent executable in a process.
fn load_offset(program: &Path, pid: u32) -> Option<u64> {
    if fs::read(program).ok()?.get(ELF_TYPE_OFFSET) != Some(&ET_DYN) {
        return None;
    }

    let path = program.canonicalize().ok()?;
    let maps = fs::read_to_string(format!("/proc/{pid}/maps")).ok()?;
    let first = maps.lines().find(|line| line.ends_with(&*path.to_string_lossy()))?;
    u64::from_str_radix(first.split_once('-')?.0, 16).ok()
}

/// Follows each process to its oldest child.
fn innermost_process(pid: u32) -> u32 {
    let oldest_child = |parent: &u32| -> Option<u32> {
        // macOS has no such file, and small Linux images have no pgrep.
        let children = fs::read(format!("/proc/{parent}/task/{parent}/children")).or_else(|_| {
            Command::new("pgrep")
                .args(["-o", "-P", &parent.to_string()])
                .output_locked()
                .map(|it| it.stdout)
        });
        String::from_utf8(children.ok()?).ok()?.split_whitespace().next()?.parse().ok()
    };
    std::iter::successors(Some(pid), oldest_child).take(WRAPPERS_MAX).last().unwrap_or(pid)
}

/// Ubuntu and some other systems let only root attach to a running process.
fn with_privileges(tool: &str) -> String {
    let scope = fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope");
    if scope.is_ok_and(|it| it.trim() != "0") && !is_root() {
        // sudo has a PATH of its own.
        format!("sudo \"$(command -v {tool})\"")
    } else {
        tool.to_owned()
    }
}

fn is_root() -> bool {
    fs::metadata("/proc/self").is_ok_and(|it| it.uid() == 0)
}
