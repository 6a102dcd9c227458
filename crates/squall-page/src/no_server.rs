//! Replaces the server in a browser, where a page calls its source through a worker.

use squall_terminal::exit::Failure;

use super::{Port, SourceHandle};

/// Fails, because a browser has no sockets.
pub fn serve(_: Port, _: SourceHandle) -> Result<String, Failure> {
    Err(Failure::environment("a browser cannot serve a page"))
}
