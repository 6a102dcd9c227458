//! Runs a member on real sockets and files.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_tcp::{Handle, Member, Options, Protocol, ServeError};

use crate::node::{Node, node};
use crate::redis::{AuthenticatedRedis, PasswordCheck, Redis};

/// Serves until `stop` is set.
///
/// # Errors
/// Returns [`ServeError`] if the member fails to start or stops because of an error.
pub fn serve(options: Options, stop: &AtomicBool) -> Result<(), ServeError> {
    serve_with(options, stop, drop)
}

/// Like [`serve`], but passes `ready` a handle to the member after its files and sockets are open,
/// and before it accepts any input.
///
/// # Errors
/// Fails in the same cases as [`serve`].
pub fn serve_with(
    options: Options,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle),
) -> Result<(), ServeError> {
    serve_with_auth(options, None, stop, |handle, _| ready(handle))
}

/// Like [`serve_with`], but requires a password if `knows` is given. `ready` also receives the
/// client address, since the OS may have chosen the port.
///
/// # Errors
/// Fails in the same cases as [`serve`].
pub fn serve_with_auth(
    options: Options,
    knows: Option<Arc<PasswordCheck>>,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle, SocketAddr),
) -> Result<(), ServeError> {
    let mut ready = Some(ready);
    open_and_serve(options, knows, stop, &mut |handle, address| {
        if let Some(ready) = ready.take() {
            ready(handle, address);
        }
    })
}

/// Non-generic body of [`serve_with_auth`], so that the member is compiled once here rather than in
/// every program that starts it.
fn open_and_serve(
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
