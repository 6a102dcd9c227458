//! The sharded store as `squall run` sees it.

use std::net::{SocketAddr, TcpListener};

use squall_cluster::{
    ClientProfile, Descriptor, Endpoint, Failure, StartConfig, listen, serve_failure,
};
use squall_raft_kv::cluster::{
    CLIENTS, ServeMember, SingleReplicaRequest, behind_tls, serve_redis,
};
use squall_replica::groups::Layout;
use squall_tcp::Handle;

use crate::node::default_cluster_address;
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
    cluster_port: Some(|port| default_cluster_address(([127, 0, 0, 1], port).into()).port()),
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
    let mut address = start.announced.clone().map_or_else(|| reachable_address(&start), Ok)?;
    let levels = parse_levels(&start.levels)?;

    // Cluster clients are told the cluster port, which is how a member recognizes them.
    let mut cluster_port = None;
    let mut tunnel = None;
    if let Some(public) = open_cluster_port(&start)? {
        let port = public.local_addr().map_err(|error| serve_failure(error.into()))?.port();
        let (host, _) = address.rsplit_once(':').expect("an advertised address has a port");
        address = format!("{host}:{port}");

        let (plain, running) = behind_tls(public, &start.entry)?;
        cluster_port = Some(plain);
        tunnel = running;
    }

    let cluster = Cluster { founders: start.founders, address, cluster_port, levels };
    let member: ServeMember<'_> =
        Box::new(|options, knows, stop, ready| serve_member(options, cluster, knows, stop, ready));
    let ended = serve_redis(start, ready, member);
    drop(tunnel);
    ended
}

/// Opens the port for cluster clients. There is a default only if they run on this machine, since a
/// firewall or a proxy would keep them from a port that the operator has not chosen.
fn open_cluster_port(start: &StartConfig) -> Result<Option<TcpListener>, Failure> {
    let redis = start.doors[0];
    let opened = match start.cluster_port {
        Some(port) => listen(SocketAddr::new(redis.ip(), port)),
        None if redis.ip().is_loopback() && start.announced.is_none() => {
            let taken = |address: &SocketAddr| start.doors.contains(address);
            let any_port = SocketAddr::new(redis.ip(), 0);
            let preferred = Some(default_cluster_address(redis)).filter(|address| !taken(address));
            listen(preferred.unwrap_or(any_port)).or_else(|_| listen(any_port))
        }
        None => return Ok(None),
    };
    opened.map(Some).map_err(serve_failure)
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
