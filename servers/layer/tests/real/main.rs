//! Runs real programs on the layer, and compares them with themselves and with the real kernel.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod manual;
mod view;

use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::process::Command as RealCommand;

use squall_kernel::{Command, Config, DATA_DIR, Frame, NEVER, Turn};
use squall_layer::Machine;

const EPOCH_NS: u64 = 1_767_225_600_000_000_000;

/// How a command has ended on a simulated machine.
#[derive(Debug, PartialEq, Eq)]
struct Ending {
    output: String,
    /// Its status as from `waitpid`, or the reason why the machine has halted.
    status: Result<u32, String>,
    time_ns: u64,
}

fn simulate(seed: u64, args: &[&str]) -> Ending {
    simulate_with(seed, args, DATA_DIR, &|_| {})
}

fn simulate_with(seed: u64, args: &[&str], cwd: &str, configure: &dyn Fn(&mut Config)) -> Ending {
    let dir = tempfile::tempdir().unwrap();
    let bytes = |path: PathBuf| path.into_os_string().into_vec();
    let (root, mut config, mut command) =
        (dir.path().canonicalize().unwrap(), Config::default(), Command::default());
    fs::create_dir(root.join("data")).unwrap();
    (config.data_dir, config.temp_dir) = (bytes(root.join("data")), bytes(root.join("tmp")));
    (config.seed, config.preempt_one_in, config.ip) = (seed, 4, 0xc612_000b);
    command.args = args.iter().map(|arg| Vec::from(*arg)).collect();
    (command.env, command.cwd) = (vec!["PATH=/usr/bin:/bin".into()], cwd.into());
    configure(&mut config);
    let (mut machine, mut turn, mut output) =
        (Machine::start().unwrap(), Turn::default(), Vec::new());
    turn.frames = vec![Frame::Configure { config }, Frame::Spawn { command }];
    turn.wall_offset = EPOCH_NS;
    loop {
        let (reply, mut status) = (machine.exchange(&turn).unwrap(), None);
        for frame in reply.frames {
            match frame {
                Frame::Log { bytes, .. } => output.extend(bytes),
                Frame::Exited { status: code, .. } => status = Some(Ok(code)),
                Frame::Unsupported { what } => status = Some(Err(what)),
                _ => {}
            }
        }
        let output = String::from_utf8_lossy(if status.is_some() { &output } else { &[] }).into();
        match status {
            Some(status) => return Ending { output, status, time_ns: turn.time },
            None => assert_ne!(reply.time, NEVER, "{args:?} waits forever"),
        }
        (turn.time, turn.frames) = (reply.time, Vec::new());
    }
}

fn shell(seed: u64, script: &str) -> Ending {
    simulate(seed, &["/bin/sh", "-c", script])
}

/// Returns the interpreter itself, since `python3` may be a version manager's script.
fn python_path() -> String {
    let output =
        RealCommand::new("python3").args(["-c", "import sys; print(sys.executable)"]).output();
    String::from_utf8(output.unwrap().stdout).unwrap().trim().to_owned()
}

fn python(seed: u64, code: &str) -> Ending {
    simulate(seed, &[&python_path(), "-B", "-c", code])
}

/// Compiles a program of `programs.rs` and returns its path. A machine without a compiler gets the
/// program in `$LAYER_TEST_PROGRAM`.
fn compile(dir: &Path) -> String {
    if let Ok(program) = std::env::var("LAYER_TEST_PROGRAM") {
        return program;
    }
    let (source, program) = (dir.join("programs.rs"), dir.join("programs"));
    fs::write(&source, include_str!("programs.rs")).unwrap();
    let mut rustc = RealCommand::new("rustc");
    assert!(
        rustc.args(["--edition=2024", "-o"]).args([&program, &source]).status().unwrap().success()
    );
    program.display().to_string()
}

fn compare_with_real_kernel(kind: &str) {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/real/sequences.py");
    let (dir, seeds) = (tempfile::tempdir().unwrap(), std::env::var("SEQUENCES"));
    let args = [&python_path(), "-B", script, kind, seeds.as_deref().unwrap_or("25")];
    let real = RealCommand::new(args[0]).args(&args[1..]).current_dir(&dir).output().unwrap();
    assert!(real.status.success(), "{}", String::from_utf8_lossy(&real.stderr));
    let (real, model) = (String::from_utf8(real.stdout).unwrap(), simulate(1, &args));
    for (expected, found) in real.lines().zip(model.output.lines()) {
        assert_eq!(found, expected);
    }
    assert_eq!((model.status, model.output.len()), (Ok(0), real.len()));
}

#[test]
fn streams_behave_as_on_the_real_kernel() {
    compare_with_real_kernel("Streams");
}

#[test]
fn datagrams_behave_as_on_the_real_kernel() {
    compare_with_real_kernel("Datagrams");
}

#[test]
fn unix_datagrams_behave_as_on_the_real_kernel() {
    compare_with_real_kernel("UnixDatagrams");
}

#[test]
fn epoll_behaves_as_on_the_real_kernel() {
    compare_with_real_kernel("Readiness");
}

#[test]
fn files_behave_as_on_the_real_kernel() {
    compare_with_real_kernel("Files");
}

#[test]
fn signals_and_processes_behave_as_on_the_real_kernel() {
    compare_with_real_kernel("Processes");
}

#[test]
fn passed_descriptors_behave_as_on_the_real_kernel() {
    compare_with_real_kernel("Rights");
}

#[test]
fn named_pipes_behave_as_on_the_real_kernel() {
    compare_with_real_kernel("NamedPipes");
}

#[test]
fn inotify_behaves_as_on_the_real_kernel() {
    compare_with_real_kernel("Watches");
}

#[test]
fn record_locks_behave_as_on_the_real_kernel() {
    compare_with_real_kernel("Locks");
}

#[test]
fn semaphores_behave_as_on_the_real_kernel() {
    compare_with_real_kernel("Semaphores");
}

#[test]
fn a_day_passes_at_once_in_a_pipeline_of_processes() {
    let ending = shell(1, "sleep 86400; date -u +%F | tr - /; exit 3");
    assert_eq!((&*ending.output, ending.status), ("2026/01/02\n", Ok(3 << 8)));
}

#[test]
fn only_the_seed_determines_randomness_addresses_inodes_and_schedules() {
    let code = "import os, random, tempfile, threading, time\n\
                def work(name): [(os.getpid(), print(name, end='')) for _ in range(30)]\n\
                threads = [threading.Thread(target=work, args=[it]) for it in 'abc']\n\
                [it.start() for it in threads], [it.join() for it in threads]\n\
                name = tempfile.mkstemp()[1]\n\
                print(name, os.stat(name), id(object()), hash('a'), random.random(), time.time())";
    let first = python(1, code);
    assert_eq!(first.status, Ok(0), "{}", first.output);
    assert_eq!(python(1, code), first);
    assert_ne!(python(2, code).output, first.output);
}

#[test]
fn a_program_can_reach_no_real_socket() {
    let real = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = real.local_addr().unwrap().port();
    let code = format!("import socket; print(socket.socket().connect_ex(('127.0.0.1', {port})))");
    assert_eq!(python(1, &code).output, "111\n");
    real.set_nonblocking(true).unwrap();
    assert!(real.accept().is_err());
}

#[test]
fn a_dual_stack_listener_accepts_both_families() {
    let code = "from socket import *\n\
                getaddrinfo(None, 80, flags=AI_PASSIVE)\n\
                server = create_server(('', 80), family=AF_INET6, dualstack_ipv6=True)\n\
                clients = [create_connection((ip, 80)) for ip in ['::1', '127.0.0.1']]\n\
                print(*[server.accept()[1][0] for _ in clients])";
    assert_eq!(python(1, code).output, "::1 ::ffff:127.0.0.1\n");
}

#[test]
fn an_unsupported_call_halts_the_machine_and_is_named() {
    let ending = python(1, "import ctypes; ctypes.CDLL(None).msgget(0, 0); print('went on')");
    assert_eq!(ending.status, Err("made the unsupported system call msgget".to_owned()));
    assert_eq!(ending.output, "");
}

#[test]
fn a_bad_address_fails_the_call_but_kills_a_program_that_uses_it() {
    let code = "import ctypes; print(ctypes.CDLL(None).write(1, 8, 1), flush=True); \
                ctypes.string_at(8)";
    let ending = python(1, code);
    assert_eq!((&*ending.output, ending.status), ("-1\n", Ok(11)));
}

#[test]
fn spinning_threads_let_others_run_and_repeat_exactly() {
    let dir = tempfile::tempdir().unwrap();
    let program = compile(dir.path());
    for mode in ["spin", "spin-lock", "poll-clock", "counter"] {
        let first = simulate(1, &[&program, mode]);
        assert_eq!(first.status, Ok(0), "{mode}: {}", first.output);
        assert!(first.time_ns >= 3_000_000, "{mode}");
        assert_eq!(simulate(1, &[&program, mode]), first);
    }
    assert_eq!(simulate(1, &[&program, "overflow"]).status, Ok(6));
}
