//! Finds the master of a Redis deployment, and checks whether the deployment has settled.

use serde_json::Value;
use squall_node::Refusal;

use super::connection::Connection;
use crate::{Target, to_plain_text, unavailable_error};

/// A node's index and one of its ports.
pub(super) type Address = (usize, u16);

/// Connects to a server, and authenticates if there is a password.
pub(super) async fn open_connection(
    target: &Target,
    address: Address,
    password: &str,
) -> Result<Connection, Refusal> {
    let mut connection = Connection::new(target.connect(address).await?);
    if !password.is_empty() {
        connection
            .call(&["AUTH", password])
            .await
            .map_err(|error| unavailable_error(error.text))?;
    }
    Ok(connection)
}

/// How to ask the Sentinels about a master.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SentinelConfig {
    pub(super) master: String,
    pub(super) password: String,
}

async fn query_sentinel(
    target: &Target,
    sentinel: Address,
    what: &str,
    SentinelConfig { master, password }: &SentinelConfig,
) -> Result<Value, Refusal> {
    let mut connection = open_connection(target, sentinel, "").await?;
    if !password.is_empty() {
        // A Sentinel without a password rejects this, but serves the next command anyway.
        connection.call(&["AUTH", password]).await.ok();
    }
    connection
        .call(&["SENTINEL", what, master])
        .await
        .map_err(|error| unavailable_error(error.text))
}

/// Returns the master according to a Sentinel.
pub(super) async fn find_master(
    target: &Target,
    sentinel: Address,
    settings: &SentinelConfig,
) -> Result<Address, Refusal> {
    match query_sentinel(target, sentinel, "GET-MASTER-ADDR-BY-NAME", settings).await? {
        Value::Null => {
            Err(unavailable_error(format!("Sentinel knows no master named {}", settings.master)))
        }
        address => target.resolve_address(&to_plain_text(&address[0]), &to_plain_text(&address[1])),
    }
}

/// Checks that all Sentinels name the same master, and that all replicas follow it. After a
/// partition there can be two masters for ten seconds, and reading the old one hides lost writes.
pub(super) async fn check_sentinels(
    target: &Target,
    settings: &SentinelConfig,
    password: &str,
) -> Result<(), Refusal> {
    let nodes = target.machines.nodes().iter().enumerate();
    let sentinels: Vec<_> = nodes.filter_map(|(node, it)| Some((node, it.machine.port?))).collect();
    let own = find_master(target, target.node_address(), settings).await?;
    for sentinel in &sentinels {
        if find_master(target, *sentinel, settings).await? != own {
            return Err(unavailable_error("the Sentinels disagree about the master"));
        }
    }
    let count = |list: &Value| list.as_array().map_or(0, Vec::len);
    if count(&query_sentinel(target, target.node_address(), "SENTINELS", settings).await?) + 1
        < sentinels.len()
    {
        return Err(unavailable_error("the Sentinels have not found each other"));
    }
    let replicas = query_sentinel(target, target.node_address(), "SLAVES", settings).await?;
    let role = open_connection(target, own, password).await?.call(&["ROLE"]).await?;
    if role[0] != "master" || count(&replicas) < count(&role[2]).max(1) {
        return Err(unavailable_error("Sentinel has not found the master's replicas"));
    }
    for replica in replicas.as_array().into_iter().flatten() {
        let fields = replica.as_array().map_or(&[][..], Vec::as_slice);
        let field = |name: &str| {
            fields.chunks(2).find(|it| it[0] == name).map(|it| to_plain_text(&it[it.len() - 1]))
        };
        let (host, port) = (field("ip").unwrap_or_default(), field("port").unwrap_or_default());
        let role = open_connection(target, target.resolve_address(&host, &port)?, password)
            .await?
            .call(&["ROLE"])
            .await?;
        if role[0] != "slave" || role[3] != "connected" {
            return Err(unavailable_error(format!("{host}:{port} is not replicating the master")));
        }
    }
    Ok(())
}

/// Checks that a server is a master or a connected replica.
pub(super) async fn check_replication_link(connection: &mut Connection) -> Result<(), Refusal> {
    let info = to_plain_text(&connection.call(&["INFO", "replication"]).await?);
    if info.contains("master_link_status:down") {
        return Err(unavailable_error("the replica is not connected to its master"));
    }
    Ok(())
}

/// Checks that a member of a Redis Cluster can reach the masters of all slots.
pub(super) async fn check_cluster(connection: &mut Connection) -> Result<(), Refusal> {
    if !to_plain_text(&connection.call(&["CLUSTER", "INFO"]).await?).contains("cluster_state:ok") {
        return Err(unavailable_error("CLUSTER INFO does not report cluster_state:ok"));
    }
    check_replication_link(connection).await
}
