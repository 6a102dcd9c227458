//! The key-value store as `squall run` sees it, with its Redis and HTTP listeners.

mod load;
mod requests;

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use crate::http::{ROUTE_LIST, routes};
use crate::message::PasswordCheck;
use crate::state::VALUE_BYTES_MAX;
use squall_tcp::{Handle, Options, ServeError};

use self::requests::KeyRequest;
pub use self::requests::SingleReplicaRequest;
use squall_web::{AccessControl, Limits, ServerHandle, start_api_with_public, start_tunnel};

use squall_cluster::Failure;
use squall_cluster::listen;
use squall_cluster::out::print_stderr;
use squall_cluster::stop;
use squall_cluster::{ClientProfile, Descriptor, Endpoint, StartConfig, serve_failure};

/// An HTTP request body holds one value, so it has the same size limit.
const LIMITS: Limits = Limits { body_bytes: VALUE_BYTES_MAX };

/// The system's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    clients: CLIENTS,
    ..Descriptor::new("raft-kv", "a key-value store for Redis clients", ENDPOINTS, serve)
};

const ENDPOINTS: &[Endpoint] =
    &[Endpoint::redis(7_001, "redis-cli -p "), Endpoint::http(3_101).optional()];

/// The clients of a key-value store.
pub const CLIENTS: ClientProfile = ClientProfile {
    functions: &[("set", &["key", "value"]), ("get", &["key"]), ("peek", &["key"])],
    parse: KeyRequest::parse,
    load: Some(load::start_register_clients),
    page_rate: 12,
    things: "writes",
    example: "set x 7 at n3, load 12",
    table: "keys",
    ..ClientProfile::EXTERNAL
};

/// Runs a member.
fn serve(start: StartConfig, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    serve_redis(start, ready, Box::new(crate::server::serve))
}

/// Runs a member with a Redis listener, plus an HTTP listener if there is a second address. With
/// TLS, Redis clients connect through a tunnel, and the plaintext port is bound to localhost only.
pub fn serve_redis(
    start: StartConfig,
    ready: &mut dyn FnMut(Handle),
    member: ServeMember<'_>,
) -> Result<(), Failure> {
    let StartConfig { mut options, doors, entry, .. } = start;
    let mut listener = None;
    if entry.tls.is_some() {
        listener = Some(listen(doors[0]).map_err(serve_failure)?);
        options.clients = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    }
    let mut web =
        doors.get(1).map(|address| listen(*address)).transpose().map_err(serve_failure)?;
    let (mut tunnel, mut api, mut tls) = (None, None, entry.tls.clone());
    member(options, entry.knows.clone(), stop::flag(), &mut |handle, inside| {
        if let (Some(listener), Some(tls)) = (listener.take(), tls.take()) {
            match start_tunnel(listener, tls, inside) {
                Ok(running) => tunnel = Some(running),
                Err(error) => {
                    print_stderr(&format!("squall: cannot accept TLS connections: {error}"));
                }
            }
        }
        if let Some(listener) = web.take() {
            let private = routes(handle.requests()).merge(squall_web::route_index(ROUTE_LIST));
            let routes = (private, squall_cluster::health_routes(handle.clone()));
            match start_api_with_public(listener, routes, LIMITS, entry.clone()) {
                Ok(running) => api = Some(running),
                Err(error) => print_stderr(&format!("squall: cannot serve HTTP: {error}")),
            }
        }
        ready(handle);
    })
    .map_err(serve_failure)?;
    drop((tunnel, api));
    Ok(())
}

/// Runs a member with a Redis listener, given its options, password check and stop flag. The
/// callback receives the member's handle and the listener's address.
pub type ServeMember<'a> = Box<
    dyn FnOnce(
            Options,
            Option<Arc<PasswordCheck>>,
            &AtomicBool,
            &mut dyn FnMut(Handle, SocketAddr),
        ) -> Result<(), ServeError>
        + 'a,
>;

/// Returns the listener on which a member must serve the clients of `public`. With TLS, that is a
/// new one on localhost, and the tunnel to it is returned as well.
///
/// # Errors
/// Fails if the new listener or the tunnel cannot be opened.
pub fn behind_tls(
    public: TcpListener,
    access: &AccessControl,
) -> Result<(TcpListener, Option<ServerHandle>), Failure> {
    let Some(tls) = access.tls.clone() else { return Ok((public, None)) };
    let plain = listen((Ipv4Addr::LOCALHOST, 0).into()).map_err(serve_failure)?;
    let tunnel = plain.local_addr().and_then(|inside| start_tunnel(public, tls, inside));
    Ok((plain, Some(tunnel.map_err(|error| serve_failure(error.into()))?)))
}
