//! Runs a member on real sockets and files.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_tcp::{Handle, Member, Options, Protocol, ServeError};

use crate::node::{Node, node};
use crate::redis::{AuthenticatedRedis, PasswordCheck, Redis};

/// Serves until `stop` is set, and requires a password if `knows` is given.
///
/// Calls `ready` after the member's files and sockets are open, and before it accepts any input.
/// `ready` receives a handle and the client address, since the OS may have chosen the port.
///
/// # Errors
/// Returns [`ServeError`] if the member fails to start or stops because of an error.
pub fn serve(
    options: Options,
    knows: Option<Arc<PasswordCheck>>,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle, SocketAddr),
) -> Result<(), ServeError> {
    match knows {
        Some(knows) => run(
            Member::open_as(SYSTEM_NAME, options, node, AuthenticatedRedis { knows })?,
            stop,
            ready,
        ),
        None => run(Member::open_as(SYSTEM_NAME, options, node, Redis)?, stop, ready),
    }
}

/// The system name recorded in the member's data files.
const SYSTEM_NAME: &str = "raft-kv";

fn run<D: Protocol<Message = <Node as squall_node::Node>::Message>>(
    member: Member<Node, D>,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle, SocketAddr),
) -> Result<(), ServeError> {
    ready(member.handle(), member.clients_address()?);
    member.run(stop)
}
