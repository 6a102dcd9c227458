//! Runs the sharded store with its Redis listener.

use std::net::SocketAddr;

use squall_store::server::{Cluster, Levels, serve as serve_member};
use squall_tcp::Handle;

use super::Start;
use super::raft_kv::serve_redis;
use crate::exit::Failure;

/// Runs a member.
pub(super) fn serve(start: Start, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    let address = start.announced.clone().map_or_else(|| reachable_address(&start), Ok)?;
    let cluster = Cluster { founders: start.founders, address, levels: start.levels.clone() };
    serve_redis(start, ready, |options, knows, stop, ready| {
        serve_member(options, cluster, knows, stop, ready)
    })
}

/// Returns the address to advertise without `--announce`. Clients cannot connect to a wildcard
/// address, so the member's host in `--members` replaces it.
fn reachable_address(start: &Start) -> Result<String, Failure> {
    let listen = start.doors[0];
    if !listen.ip().is_unspecified() {
        return Ok(listen.to_string());
    }
    let own = &start.options.members[start.options.me].address;
    let is_wildcard = own.parse::<SocketAddr>().is_ok_and(|own| own.ip().is_unspecified());
    match own.rsplit_once(':') {
        Some((host, _)) if !is_wildcard => Ok(format!("{host}:{}", listen.port())),
        _ => Err(Failure::usage(format!(
            "clients cannot connect to {listen}; use --announce to set the address that they \
             should use"
        ))),
    }
}

/// Parses the `--level` values. Each is either `LEVEL`, for all keys, or `PREFIX=LEVEL`.
pub(super) fn levels(choices: &[String]) -> Result<Levels, Failure> {
    choices.iter().try_fold(Levels::new(), |levels, choice| {
        let (prefix, name) = choice.rsplit_once('=').unwrap_or(("", choice));
        let level = name.parse().map_err(|why| Failure::usage(format!("--level: {why}")))?;
        Ok(levels.with(prefix.as_bytes(), level))
    })
}
