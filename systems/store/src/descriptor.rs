//! The sharded store as `squall run` sees it.

use std::net::SocketAddr;

use squall_cluster::{ClientProfile, Descriptor, Endpoint, Failure, StartConfig};
use squall_raft_kv::cluster::{CLIENTS, SingleReplicaRequest, serve_redis};
use squall_replica::groups::Layout;
use squall_tcp::Handle;

use crate::server::{Cluster, Levels, serve as serve_member};

/// The system's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    clients: ClientProfile {
        functions: &[
            ("set", &["key", "value"]),
            ("get", &["key"]),
            ("poke", &["key", "value"]),
            ("peek", &["key"]),
        ],
        parse: SingleReplicaRequest::parse,

        hint: "kill a member and see who takes over its groups.",
        ..CLIENTS
    },
    check_levels: Some(|choices| parse_levels(choices).map(drop)),
    announces: true,
    layout: Some(Layout::standard()),
    ..Descriptor::new(
        "store",
        "a sharded key-value store for Redis Cluster clients",
        ENDPOINTS,
        serve,
    )
};

const ENDPOINTS: &[Endpoint] =
    &[Endpoint::redis(7_101, "redis-cli -c -p "), Endpoint::http(4_001).optional()];

/// Runs a member.
fn serve(start: StartConfig, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    let address = start.announced.clone().map_or_else(|| reachable_address(&start), Ok)?;
    let cluster =
        Cluster { founders: start.founders, address, levels: parse_levels(&start.levels)? };
    serve_redis(start, ready, &|options, knows, stop, ready| {
        serve_member(options, cluster.clone(), knows, stop, ready)
    })
}

/// Returns the address to advertise without `--announce`. Clients cannot connect to a wildcard
/// address, so the member's host in `--members` replaces it.
fn reachable_address(start: &StartConfig) -> Result<String, Failure> {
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
fn parse_levels(choices: &[String]) -> Result<Levels, Failure> {
    choices.iter().try_fold(Levels::new(), |levels, choice| {
        let (prefix, name) = choice.rsplit_once('=').unwrap_or(("", choice));
        let level = name.parse().map_err(|why| Failure::usage(format!("--level: {why}")))?;
        Ok(levels.with(prefix.as_bytes(), level))
    })
}
