//! The holder: a helper process that stands for one machine.
//!
//! It starts and signals the machine's processes, passes its packets to and from the switch, and
//! relays the clients' connections. It exits when its stdin closes, and takes all processes with
//! it, so nothing outlives squall even if squall is killed.

#[cfg(target_os = "linux")]
mod confinement;
#[cfg(target_os = "linux")]
mod disk;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "linux")]
mod network;
mod process_tree;
mod processes;
#[cfg(target_os = "linux")]
mod read_only_root;
#[cfg(target_os = "linux")]
mod seccomp;
mod streams;

use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::channel;
use std::thread;

use self::processes::Supervisor;
use self::streams::Streams;
use crate::protocol::{ControlMessage, Frame, HolderRole};

/// The hidden subcommand that calls [`main`].
const SUBCOMMAND: &str = "__holder";

/// Injects a packet into the machine's network.
type PacketInjector = Box<dyn Fn(&[u8])>;

/// The parts of a machine that exist only with some back ends.
#[derive(Default)]
struct Devices {
    network: Option<PacketInjector>,
    disk: Option<Box<dyn VolatileDisk + Send>>,
    power: PowerSwitch,
}

/// Whether the machine has lost power. Clones share their state.
#[derive(Clone, Default)]
struct PowerSwitch(Arc<AtomicBool>);

impl PowerSwitch {
    fn is_off(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }

    fn set_off(&self, is_off: bool) {
        self.0.store(is_off, Ordering::SeqCst);
    }
}

/// A disk that distinguishes synced from unsynced writes.
trait VolatileDisk {
    /// Makes all writes durable, before the load begins.
    fn sync(&self);
    /// Sets whether the next write turns the power off.
    fn tear_next_write(&self, is_armed: bool);
    /// Keeps syncs from completing until the power is cut. Returns whether one is waiting.
    fn stall_syncs(&self) -> bool;
    /// Discards all writes that are not durable. `seed` selects the remains of a torn write.
    /// Returns whether the servers have written anything since the load began.
    fn cut_power(&self, seed: u64) -> bool;
}

/// Runs a helper process, given the argument of its subcommand. It must be called before the
/// process has started any thread.
///
/// # Errors
/// Fails if the machine cannot be set up.
pub fn main(role: &str) -> io::Result<()> {
    match serde_json::from_str(role)? {
        HolderRole::Plain(dir) => with_private_dir(&dir, || serve(Devices::default(), false)),
        #[cfg(target_os = "linux")]
        HolderRole::Isolate(identity) => {
            with_private_dir(&identity.dir, || linux::run_in_namespaces(&identity))
        }
        #[cfg(target_os = "linux")]
        HolderRole::Init(identity) => serve(linux::init_machine(&identity)?, true),
        #[cfg(target_os = "linux")]
        HolderRole::Container(addresses) => {
            let network = Some(network::create_device(&addresses, &PowerSwitch::default(), None)?);
            serve(Devices { network, ..Devices::default() }, false)
        }
        HolderRole::Copy { from, to } => crate::compose::copy_tree(&from, &to),
        HolderRole::Clear(dir) => fs::remove_dir_all(dir),
        #[cfg(target_os = "linux")]
        HolderRole::Unprivileged(command) => linux::run_unprivileged(&command),
        #[cfg(target_os = "linux")]
        HolderRole::Confine { command, mount_point } => confinement::run(command, mount_point),
        #[cfg(target_os = "linux")]
        HolderRole::ConfinedInit { command, mount_point } => {
            confinement::run_as_init(&command, &mount_point)
        }
        #[cfg(not(target_os = "linux"))]
        _ => Err(io::Error::other("namespaces exist only on Linux")),
    }
}

impl HolderRole {
    /// Returns the arguments that make squall take this role.
    pub(crate) fn args(&self) -> [String; 2] {
        [SUBCOMMAND.to_owned(), serde_json::to_string(self).unwrap_or_default()]
    }

    /// Returns a command that runs this executable in this role.
    pub(crate) fn command(&self) -> io::Result<Command> {
        // Unlike the executable's path, this one stays valid if squall is rebuilt during a run.
        let this = Path::new("/proc/self/exe");
        let mut command =
            Command::new(if this.exists() { this.to_owned() } else { std::env::current_exe()? });
        command.arg0("squall").args(self.args());
        Ok(command)
    }
}

/// Creates a private directory that exists while `work` runs.
fn with_private_dir(dir: &Path, work: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let created = fs::DirBuilder::new().mode(0o700).create(dir);
    created
        .map_err(|error| io::Error::other(format!("cannot create {}: {error}", dir.display())))?;
    let result = work();
    fs::remove_dir_all(dir).ok();
    result
}

/// Sends a frame to squall. If squall is gone, the main thread is about to find out.
fn send_frame(frame: &Frame) {
    let mut out = io::stdout().lock();
    out.write_all(&frame.encode()).and_then(|()| out.flush()).ok();
}

/// Handles frames until stdin closes.
fn serve(Devices { network, disk, power }: Devices, is_init: bool) -> io::Result<()> {
    let (orders, inbox) = channel();
    let supervisor = thread::spawn(move || Supervisor::new(disk, power, is_init).run(&inbox));
    let mut streams = Streams::default();
    while let Ok(frame) = read_frame() {
        match frame {
            Frame::Packet(packet) => network.iter().for_each(|inject| inject(&packet)),
            Frame::Data(id, data) => streams.write(id, data),
            Frame::Control(ControlMessage::Connect { id, address }) => streams.connect(id, address),
            Frame::Control(ControlMessage::Close { id }) => streams.close(id),
            Frame::Control(attach @ ControlMessage::Attach { id, .. }) => {
                orders.send((attach, streams.open_socket_pair(id).ok())).ok();
            }
            Frame::Control(other) => drop(orders.send((other, None))),
        }
    }
    drop(orders);
    supervisor.join().map_err(|_| io::Error::other("the supervisor panicked"))
}

fn read_frame() -> io::Result<Frame> {
    let (mut input, mut header) = (io::stdin().lock(), [0; 4]);
    input.read_exact(&mut header)?;
    let mut body = Frame::allocate_body(header)?;
    input.read_exact(&mut body)?;
    Frame::decode(&body)
}
