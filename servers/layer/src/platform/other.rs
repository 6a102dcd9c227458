//! The fallback for operating systems without a loader.

use std::fs::File;
use std::io;
use std::path::PathBuf;

/// Returns the ways in which the layer is weaker on this computer. Here, it does not run at all.
#[must_use]
pub const fn caveat() -> Option<&'static str> {
    None
}

pub(crate) fn check_memory_layout() -> Result<(), String> {
    Err(env!("LOADER_PROBLEM").to_owned())
}

pub(crate) fn unpack(_image: &[u8]) -> io::Result<(File, PathBuf)> {
    Err(io::ErrorKind::Unsupported.into())
}
