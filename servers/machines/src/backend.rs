//! The back ends, and whether this computer supports them.

use std::path::PathBuf;
use std::process::Stdio;

use squall_world::knobs::Backend;

use crate::protocol::{HolderRole, NamespaceConfig};
use crate::{compose, switch};

/// The reason why a feature is unavailable.
#[derive(Clone, Debug)]
pub struct Unavailable {
    /// A description of the failure.
    pub why: String,
    /// How to enable the feature.
    pub remedy: &'static str,
}

/// Tries a back end.
///
/// # Errors
/// Fails if it does not work on this computer.
pub fn check_backend(backend: Backend) -> Result<(), Unavailable> {
    match backend {
        Backend::Namespaces => probe_namespaces(false)
            .map_err(|why| Unavailable { why, remedy: namespace_setup_hint() }),
        Backend::Compose => compose::find_compose_command().map(drop).map_err(|why| Unavailable {
            why,
            remedy: "install Docker with Compose, start it, and check that docker ps works",
        }),
        Backend::Proxies => crate::proxies::check_loopback().map_err(|error| Unavailable {
            why: format!("cannot listen on 127.0.0.1: {error}"),
            remedy: "check the loopback interface: ip address show lo",
        }),
    }
}

/// Tries a disk that can lose power.
///
/// # Errors
/// Fails if the back end or this computer has none.
pub fn check_power_loss(backend: Backend) -> Result<(), Unavailable> {
    if backend != Backend::Namespaces {
        let why = format!("the {} back end cannot discard unsynced writes", backend.name());
        let is_fallback = backend == Backend::Proxies && cfg!(target_os = "linux");
        return Err(match is_fallback.then(|| check_backend(Backend::Namespaces)) {
            Some(Err(cause)) => {
                let why = format!("{why}, and namespaces are unavailable: {}", cause.why);
                Unavailable { why, ..cause }
            }
            _ => Unavailable { why, remedy: "use kill, or the namespaces back end on Linux" },
        });
    }
    let remedy = "enable FUSE: sudo modprobe fuse; in a container, add --device /dev/fuse";
    probe_namespaces(true).map_err(|why| Unavailable { why, remedy })
}

/// Returns how to enable unprivileged namespaces on this computer.
fn namespace_setup_hint() -> &'static str {
    let is = |setting: &str, value: &str| {
        std::fs::read_to_string(format!("/proc/sys/{setting}")).is_ok_and(|it| it.trim() == value)
    };
    if !cfg!(target_os = "linux") {
        "use Linux, or one of the other back ends"
    } else if is("kernel/apparmor_restrict_unprivileged_userns", "1") {
        "sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0"
    } else if is("kernel/unprivileged_userns_clone", "0") {
        "sudo sysctl kernel.unprivileged_userns_clone=1"
    } else if is("user/max_user_namespaces", "0") {
        "sudo sysctl user.max_user_namespaces=15000"
    } else {
        "allow user namespaces and /dev/net/tun; in a container, use --privileged"
    }
}

/// Starts a holder that exits as soon as it has set up its machine.
fn probe_namespaces(can_lose_power: bool) -> Result<(), String> {
    let (name, hosts, dir) = ("probe".to_owned(), String::new(), unused_dir_path());
    let (addresses, connection) = (vec![switch::machine_address(0)], switch::machine_address(1).ip);
    let identity =
        NamespaceConfig { name, addresses, guest: connection, hosts, dir, can_lose_power };
    let command = HolderRole::Isolate(identity).command();
    let output = command.and_then(|mut it| it.stdin(Stdio::null()).output());
    let stderr = output.map_err(|error| error.to_string())?.stderr;
    match String::from_utf8_lossy(&stderr).trim() {
        "" => Ok(()),
        why => Err(why.trim_start_matches("squall: ").to_owned()),
    }
}

/// Returns an unused path for a machine's directory. It never needs quoting in a shell command.
/// squall's own members recognize the name, and keep no record of a start there.
pub(crate) fn unused_dir_path() -> PathBuf {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-".contains(c);
    let parent = Some(std::env::temp_dir())
        .filter(|it| it.is_absolute() && it.to_str().is_some_and(|it| it.chars().all(is_plain)));
    parent.unwrap_or_else(|| "/tmp".into()).join(format!("squall-{:012x}", crate::nonce() >> 16))
}
