//! The system-call layer: runs an ordinary Linux program on the model of `squall-kernel`.
//!
//! **Internal to squall.** This library only embeds the *loader*, a small executable whose source
//! is in `loader/`. All of the layer's `unsafe` code, and all that is specific to a CPU, is there.
//!
//! Without arguments, the loader is one machine that exchanges [`Turn`]s on its stdin and stdout.
//! With a program and its arguments, it runs that program as a node on standard input and output,
//! and follows the protocol for shims on its behalf.
//!
//! The layer keeps a program from reaching the network by accident. It is not a security boundary:
//! the program shares its address space with the loader, and can use the user's files.

#[cfg(all(clippy, target_os = "linux"))]
extern crate alloc;

#[cfg(all(clippy, target_os = "linux"))]
#[path = "../loader/mod.rs"]
#[allow(dead_code, reason = "this copy exists only to be linted")]
mod loader;

mod machine;
#[cfg_attr(target_os = "linux", path = "platform/linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "platform/other.rs")]
mod platform;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use squall_kernel::{Frame, Turn};

pub use self::machine::Machine;
pub use self::platform::caveat;

const IMAGE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/loader"));

/// Returns the path at which this process can start the loader.
///
/// # Errors
/// Returns the reason why the layer does not work on this computer. It completes "the layer".
pub fn executable() -> Result<&'static Path, &'static str> {
    static LOADER: OnceLock<Result<(File, PathBuf), String>> = OnceLock::new();
    let loader = LOADER.get_or_init(|| {
        if IMAGE.is_empty() {
            return Err(env!("LOADER_PROBLEM").to_owned());
        }
        platform::check_memory_layout()?;

        let failed = |error| match address_space_limit() {
            Some(bytes) => format!(
                "cannot reserve its address space, which ulimit -v limits to {} MiB",
                bytes >> 20
            ),
            None => format!("cannot be started: {error}"),
        };
        let (file, path) = platform::unpack(IMAGE).map_err(failed)?;
        let reply = Machine::start_at(&path, &[]).and_then(|mut it| it.exchange(&Turn::default()));
        match reply.map_err(failed)?.frames.pop() {
            Some(Frame::Unsupported { what }) => Err(what),
            _ => Ok((file, path)),
        }
    });
    loader.as_ref().map(|(_, path)| path.as_path()).map_err(String::as_str)
}

fn address_space_limit() -> Option<u64> {
    rustix::process::getrlimit(rustix::process::Resource::As).current
}
