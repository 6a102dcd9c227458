//! Runs the key-value store with its Redis and HTTP listeners.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_raft_kv::http::routes;
use squall_raft_kv::message::Knows;
use squall_raft_kv::server::serve_guarded;
use squall_raft_kv::state::VALUE_BYTES_MAX;
use squall_tcp::{Handle, Options, ServeError};
use squall_web::{Limits, start_api, start_tunnel};

use super::Start;
use super::addresses::listen;
use crate::exit::Failure;
use crate::out::remark;
use crate::stop;

/// An HTTP request body holds one value, so it has the same size limit.
const LIMITS: Limits = Limits { body_bytes: VALUE_BYTES_MAX };

/// Runs a member.
pub(super) fn serve(start: Start, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    serve_redis(start, ready, |options, knows, stop, ready| {
        serve_guarded(options, knows, stop, ready)
    })
}

/// Runs a member with a Redis listener, plus an HTTP listener if there is a second address. With
/// TLS, Redis clients connect through a tunnel, and the plaintext port is bound to localhost only.
pub(super) fn serve_redis(
    start: Start,
    ready: &mut dyn FnMut(Handle),
    member: impl FnOnce(
        Options,
        Option<Arc<Knows>>,
        &AtomicBool,
        &mut dyn FnMut(Handle, SocketAddr),
    ) -> Result<(), ServeError>,
) -> Result<(), Failure> {
    let Start { mut options, doors, entry, .. } = start;
    let mut listener = None;
    if entry.tls.is_some() {
        listener = Some(listen(doors[0])?);
        options.clients = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    }
    let mut web = doors.get(1).map(|address| listen(*address)).transpose()?;
    let (mut tunnel, mut api, mut tls) = (None, None, entry.tls.clone());
    member(options, entry.knows.clone(), stop::flag(), &mut |handle, inside| {
        if let (Some(listener), Some(tls)) = (listener.take(), tls.take()) {
            match start_tunnel(listener, tls, inside) {
                Ok(running) => tunnel = Some(running),
                Err(error) => remark(&format!("squall: cannot accept TLS connections: {error}")),
            }
        }
        if let Some(listener) = web.take() {
            let routes = routes(handle.requests());
            match start_api(listener, routes, LIMITS, entry.clone()) {
                Ok(running) => api = Some(running),
                Err(error) => remark(&format!("squall: cannot serve HTTP: {error}")),
            }
        }
        ready(handle);
    })?;
    drop((tunnel, api));
    Ok(())
}
