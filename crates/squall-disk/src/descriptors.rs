//! The file descriptors that clients must leave free for a member's files and peers.
//!
//! A new descriptor always has the lowest unused number. Turning away the clients that get a high
//! one therefore keeps the highest numbers free, however many listeners the process has.

use std::os::fd::AsRawFd;

use rustix::process::{Resource, getrlimit};

/// Number of reserved descriptors. At most a quarter of the open-file limit is reserved.
const RESERVED_MAX: u64 = 256;

/// Returns whether a newly accepted client has taken a reserved descriptor, and must be closed.
#[must_use]
pub fn has_reserved_descriptor(connection: &impl AsRawFd) -> bool {
    is_in_reserve(connection, 1)
}

/// Like [`has_reserved_descriptor`], for a health check or an operator. Those may use half of the
/// reserve, so that they still get through when clients do not.
#[must_use]
pub fn has_critical_descriptor(connection: &impl AsRawFd) -> bool {
    is_in_reserve(connection, 2)
}

fn is_in_reserve(connection: &impl AsRawFd, divisor: u64) -> bool {
    let Some(limit) = getrlimit(Resource::Nofile).current else { return false };
    let reserved = RESERVED_MAX.min(limit / 4) / divisor;
    u64::try_from(connection.as_raw_fd()).is_ok_and(|number| number >= limit - reserved)
}
