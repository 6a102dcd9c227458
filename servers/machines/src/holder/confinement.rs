//! Runs a command on the real kernel, where it can neither change a file nor reach a server.
//!
//! | route to a server | barrier |
//! |---|---|
//! | IP and abstract sockets | a network namespace |
//! | sockets with a path, FIFOs and devices | the file system of `read_only_root.rs` |
//! | vsock and other families without namespaces | a seccomp filter |
//! | inherited descriptors | they are closed; the holder has replaced the standard ones |
//! | signals, `/proc/PID/root` and `/proc/PID/fd` | a PID namespace with its own `/proc` |
//! | message queues and shared memory | an IPC namespace |
//!
//! If any barrier cannot be set up, the command does not start. They guard against accidents, and
//! are not a sandbox for hostile code.

use std::os::fd::RawFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use nix::libc::STDERR_FILENO;
use nix::sched::CloneFlags;

use super::linux::enter_user_namespace;
use super::read_only_root::{self, TEMP_DIR};
use super::{network, seccomp};
use crate::protocol::HolderRole;

/// Creates the namespaces. Only a child process can enter a new PID namespace.
pub(super) fn run(command: String, mount_point: PathBuf) -> io::Result<()> {
    close_inherited_descriptors()?;
    let others = CloneFlags::CLONE_NEWPID | CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWIPC;
    enter_user_namespace(0, others)?;
    run_to_success(&mut HolderRole::ConfinedInit { command, mount_point }.command()?)
}

/// Runs the command from process 1 of the namespaces, whose exit kills all other processes.
pub(super) fn run_as_init(command: &str, mount_point: &Path) -> io::Result<()> {
    network::bring_up_loopback()?;
    read_only_root::enter(mount_point)?;
    seccomp::refuse_host_sockets()?;

    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", command]).env("TMPDIR", TEMP_DIR).env("ANTITHESIS_OUTPUT_DIR", TEMP_DIR);
    shell.env("ANTITHESIS_SDK_LOCAL_OUTPUT", format!("{TEMP_DIR}/sdk.jsonl"));
    run_to_success(&mut shell)
}

/// This process has just started, so no value owns such a descriptor.
fn close_inherited_descriptors() -> io::Result<()> {
    let mut descriptors = Vec::new();
    for entry in fs::read_dir("/proc/self/fd")? {
        descriptors.extend(entry?.file_name().to_string_lossy().parse::<RawFd>().ok());
    }

    // The listing's own descriptor is closed already. Linux releases any other despite an error.
    for descriptor in descriptors.into_iter().filter(|it| *it > STDERR_FILENO) {
        nix::unistd::close(descriptor).ok();
    }
    Ok(())
}

fn run_to_success(command: &mut Command) -> io::Result<()> {
    let status = command.status()?;
    if status.success() { Ok(()) } else { Err(io::Error::other(status.to_string())) }
}
