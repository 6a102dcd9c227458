//! Runs the chat server, which serves WebSockets, HTTP and its web page on one port.

use squall_tcp::Handle;

use super::Start;
use crate::exit::Failure;
use crate::stop;

/// Runs a member.
pub(super) fn serve(start: Start, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    let address = start.doors[0];
    let announced = start.announced.unwrap_or_else(|| address.to_string());
    let place = squall_chat::server::Place { address, announced };
    Ok(squall_chat::server::serve_at(start.options, place, start.entry, stop::flag(), ready)?)
}
