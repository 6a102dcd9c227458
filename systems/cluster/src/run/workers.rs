//! The demo workers that start with a system, and process its sample tasks. Each is a separate
//! process and can be killed without affecting the others.

use std::fmt::Write;
use std::io::{self, Read};
use std::process;
use std::thread;

use super::System;
use super::addresses::Ports;
use crate::members::Worker;
use squall_terminal::exit::Failure;

/// The number of workers.
pub(super) const WORKER_COUNT: usize = 3;

/// Starts the workers for the members that listen on `ports`.
pub(super) fn start(system: &str, ports: &[Ports]) -> Result<Vec<Worker>, Failure> {
    let program = std::env::current_exe()?;
    let members = ports.iter().map(|ports| format!("http://127.0.0.1:{}", ports.client_ports[0]));
    let members = members.collect::<Vec<_>>().join(",");
    let start = |number| {
        let name = format!("worker-{number}");
        let args = ["run", system, "--work-as", &name, "--listen", &members, "--with-parent"];
        Worker::start(&name, program.clone(), args.map(Into::into).into())
    };
    Ok((1..=WORKER_COUNT).map(start).collect::<io::Result<_>>()?)
}

/// Formats the list of workers for the terminal.
pub(super) fn format_workers(workers: &[Worker]) -> String {
    if workers.is_empty() {
        return String::new();
    }
    let mut text =
        "\nThese demo workers take only sample tasks, such as those of put 100:\n\n".to_owned();
    for (worker, process) in workers.iter().filter_map(|it| Some((it, it.pid()?))) {
        writeln!(text, "  {}  process {process}", worker.name())
            .expect("writing to a string cannot fail");
    }
    text
}

/// Processes tasks as worker `name`. With a parent process, exits when standard input closes.
pub(super) fn run_worker(
    system: &System,
    name: &str,
    members: &[String],
    has_parent: bool,
) -> Result<u8, Failure> {
    let worker =
        system.worker.ok_or_else(|| Failure::usage(format!("{} has no workers", system.name)))?;
    if has_parent {
        thread::spawn(|| {
            io::stdin().read_to_end(&mut Vec::new()).ok();
            // Exit without finishing the current task; its lease will expire.
            process::exit(0);
        });
    }
    // PID 1 in a container receives only the signals for which it has a handler.
    thread::spawn(|| {
        squall_terminal::stop::wait();
        process::exit(0);
    });
    worker(name, members)
}
