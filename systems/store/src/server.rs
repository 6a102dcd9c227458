//! Runs a store member on real sockets and files.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_raft_kv::message::{
    AuthenticatedRedis, Command, Dialect, KeyScope, PasswordCheck, Redis,
};
use squall_replica::Options as Replication;
use squall_replica::groups::Layout;
pub use squall_replica::groups::{Level, Levels};
use squall_tcp::{Handle, Member, Options, Protocol, ServeError};

use crate::node::Node;
use crate::protocol::ClusterProtocol;

/// The system name recorded in the member's data files.
const SYSTEM_NAME: &str = "store";

/// Cluster settings that supplement a member's [`Options`].
#[derive(Debug)]
pub struct Cluster {
    /// Number of founding members, which come first in the member list.
    pub founders: usize,
    /// The address advertised to cluster clients.
    pub address: String,
    /// The listener at that address, unless it is the Redis port.
    pub cluster_port: Option<TcpListener>,
    /// The consistency levels for requests that do not specify one.
    pub levels: Levels,
}

/// Serves until `stop` is set, requiring a password if `knows` is given. `ready` receives a handle
/// to the member and its client address before the member accepts any input.
///
/// # Errors
/// Returns [`ServeError`] if the member fails to start or stops because of an error.
pub fn serve(
    options: Options,
    cluster: Cluster,
    knows: Option<Arc<PasswordCheck>>,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle, SocketAddr),
) -> Result<(), ServeError> {
    match knows {
        Some(knows) => run(options, cluster, AuthenticatedRedis { knows }, stop, ready),
        None => run(options, cluster, Redis, stop, ready),
    }
}

fn run<D: Protocol<Message = squall_replica::Message<Command>, Client = Dialect>>(
    options: Options,
    cluster: Cluster,
    inner: D,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle, SocketAddr),
) -> Result<(), ServeError> {
    let Cluster { founders, address, cluster_port, levels } = cluster;
    let protocol = ClusterProtocol {
        inner,
        address: address.clone(),
        levels: levels.clone(),
        default_scope: if cluster_port.is_some() { KeyScope::Store } else { KeyScope::Unknown },
    };
    let node = |recovers| {
        let node = Node::new(Replication::local(recovers), Layout::standard(), address);
        node.with_founders(founders).with_levels(levels)
    };

    let mut member = Member::open_with_founders(SYSTEM_NAME, options, founders, node, protocol)?;
    if let Some(listener) = cluster_port {
        member.add_client_listener(listener)?;
    }
    ready(member.handle(), member.clients_address()?);
    member.run(stop)
}
