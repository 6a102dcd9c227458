//! Sets up a machine's namespaces and network device, without privileges.

use std::fmt::Display;
use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{getegid, geteuid, sethostname};

use super::{Devices, PowerSwitch, disk, network};
use crate::protocol::{HolderRole, NamespaceConfig};
use crate::switch::RETRANSMISSION_LIMIT;

/// The user and group id of servers. Some, such as PostgreSQL, refuse to run as root.
const SERVER_ID: u32 = 1_000;

/// Describes the step that failed.
pub(super) fn error_context<E: Display>(what: &str) -> impl FnOnce(E) -> io::Error {
    move |error| io::Error::other(format!("cannot {what}: {error}"))
}

/// Enters a new user namespace as `id`, along with the namespaces in `others`.
pub(super) fn enter_user_namespace(id: u32, others: CloneFlags) -> io::Result<()> {
    let (user, group) = (geteuid(), getegid());
    unshare(CloneFlags::CLONE_NEWUSER | others)
        .map_err(error_context("create a user namespace"))?;
    fs::write("/proc/self/setgroups", "deny")
        .and_then(|()| fs::write("/proc/self/uid_map", format!("{id} {user} 1")))
        .and_then(|()| fs::write("/proc/self/gid_map", format!("{id} {group} 1")))
        .map_err(error_context("set up a user namespace"))
}

/// Runs the holder in new namespaces. Only a child process can enter a new PID namespace.
pub(super) fn run_in_namespaces(identity: &NamespaceConfig) -> io::Result<()> {
    let others = CloneFlags::CLONE_NEWPID
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWUTS
        | CloneFlags::CLONE_NEWIPC;
    enter_user_namespace(0, others)?;
    // The child reports its own errors.
    HolderRole::Init(identity.clone()).command()?.status().map(drop)
}

/// Mounts the machine's file systems and connects it to the switch.
pub(super) fn init_machine(identity: &NamespaceConfig) -> io::Result<Devices> {
    let NamespaceConfig { name, addresses, guest: connection, hosts, dir, can_lose_power } =
        identity;
    let none = None::<&str>;
    unshare(CloneFlags::CLONE_NEWNS)
        .and_then(|()| mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none))
        .map_err(error_context("create a mount namespace"))?;
    sethostname(name).map_err(error_context("set the host name"))?;
    let size = format!("size={},mode=700", crate::disk::CAPACITY_BYTES);
    let tmpfs = |at: &Path| mount(none, at, Some("tmpfs"), MsFlags::empty(), Some(size.as_str()));
    tmpfs(dir).map_err(error_context("mount a data directory"))?;
    let file = dir.join("hosts");
    fs::write(&file, hosts)?;
    mount(Some(&file), "/etc/hosts", none, MsFlags::MS_BIND, none)
        .map_err(error_context("mount /etc/hosts"))?;
    fs::remove_file(file)?;
    // Some containers forbid these two mounts, and servers work without them.
    mount(Some("proc"), "/proc", Some("proc"), MsFlags::empty(), none).ok();
    if !dir.starts_with("/dev/shm") {
        tmpfs(Path::new("/dev/shm")).ok();
    }
    network::bring_up_loopback().map_err(error_context("bring up the loopback interface"))?;
    fs::write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0").ok();
    fs::write(RETRANSMISSION_LIMIT.path, RETRANSMISSION_LIMIT.value).ok();
    let power = PowerSwitch::default();
    let network = Some(network::create_device(addresses, &power, Some(*connection))?);
    let disk = can_lose_power.then(|| disk::mount(dir, power.clone())).transpose()?;
    Ok(Devices { network, disk, power })
}

/// Replaces this process with a shell that runs `command` under an ordinary user id.
pub(super) fn run_unprivileged(command: &str) -> io::Result<()> {
    enter_user_namespace(SERVER_ID, CloneFlags::empty())?;
    Err(Command::new("/bin/sh").args(["-c", command]).exec())
}
