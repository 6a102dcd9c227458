//! Prepares the loader on Linux, and checks the kernel's configuration.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::path::PathBuf;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::time_stamp_counter_readability;

const AT_PAGESZ: u64 = 6;
const PAGE_BYTES: u64 = 4_096;
/// The loader uses addresses with this many bits.
const ADDRESS_BITS: u32 = 47;

/// Returns the ways in which the layer is weaker on this computer. The text completes "the layer".
#[must_use]
pub fn caveat() -> Option<&'static str> {
    cfg!(target_arch = "aarch64").then(|| match time_stamp_counter_readability() {
        Ok(_) => "is experimental on ARM64, and switches threads at fewer atomic instructions",
        Err(_) => {
            "is experimental on ARM64, switches threads at fewer atomic instructions, and needs \
             Linux 6.12 to simulate the CPU's counter"
        }
    })
}

/// ARM64 kernels can be built with larger pages, or with a smaller address space.
pub(crate) fn check_memory_layout() -> Result<(), String> {
    let auxiliary = fs::read("/proc/self/auxv").unwrap_or_default();
    for entry in auxiliary.as_chunks().0.as_chunks().0 {
        if let [AT_PAGESZ, bytes] = entry.map(u64::from_ne_bytes)
            && bytes != PAGE_BYTES
        {
            return Err(format!("needs 4 KiB pages, but this kernel uses {} KiB", bytes >> 10));
        }
    }

    // Stacks lie in the upper part of the address space, which has 39, 42 or at least 48 bits.
    let bits = (&raw const auxiliary).addr().ilog2() + 1;
    if cfg!(target_arch = "aarch64") && bits < ADDRESS_BITS {
        return Err(format!("needs 48-bit addresses, but this kernel uses {bits} bits"));
    }
    Ok(())
}

/// Puts the loader into a file that exists only in memory, and as long as this process.
pub(crate) fn unpack(image: &[u8]) -> io::Result<(File, PathBuf)> {
    let mut file = File::from(memfd_create("squall-loader", MemfdFlags::CLOEXEC)?);
    let path = format!("/proc/self/fd/{}", file.as_raw_fd());
    file.write_all(image).map(|()| (file, path.into()))
}
