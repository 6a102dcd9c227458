//! Runs a cluster member with a web server for its clients.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::atomic::AtomicBool;

use axum::Router;
use squall_node::Node;
use squall_replica::Replicated;
use squall_tcp::{Handle, Member, NoProtocol, Options, Protocol, ServeError};
use squall_web::{AccessControl, Limits};

use crate::state::RouteService;
use crate::{Group, System};

/// Runs a member of system `S` until `stop` is set, serving clients at `options.clients`. `ready`
/// receives the member's handle after its files and sockets are open, but before it handles any
/// input.
///
/// # Errors
/// [`ServeError`] if the member fails to start or has to stop.
pub fn serve<S: System>(
    options: Options,
    entry: AccessControl,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle),
) -> Result<(), ServeError> {
    let address = options.clients;
    let node =
        |recovers| Replicated::<RouteService<S>>::new(squall_replica::Options::local(recovers));
    let member = Member::open_as(S::NAME, options, node, NoProtocol::default())?;
    let routes = S::routes(Group::new(member.requests()));
    serve_web(member, address, routes, entry, stop, ready)
}

/// Runs a member together with a web server.
///
/// # Errors
/// See [`serve`].
pub fn serve_web<N: Node, D: Protocol<Message = N::Message>>(
    member: Member<N, D>,
    address: SocketAddr,
    routes: Router,
    entry: AccessControl,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle),
) -> Result<(), ServeError> {
    serve_web_with_public_routes(member, address, (routes, Router::new()), entry, stop, ready)
}

/// Like [`serve_web`], with a second router that needs no password, such as
/// [`health_routes`](squall_cluster::health_routes).
///
/// # Errors
/// See [`serve`].
pub fn serve_web_with_public_routes<N: Node, D: Protocol<Message = N::Message>>(
    member: Member<N, D>,
    address: SocketAddr,
    routers: (Router, Router),
    entry: AccessControl,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle),
) -> Result<(), ServeError> {
    let refused = |error: io::Error| ServeError::Address(address.to_string(), error);
    let listener = TcpListener::bind(address).map_err(refused)?;
    let web = squall_web::start_api_with_public(listener, routers, Limits::default(), entry)?;
    ready(member.handle());
    let ended = member.run(stop);
    // Any pending requests have already failed, because the member has stopped.
    drop(web);
    ended
}
