//! Redis: a single server, a deployment with Sentinel, or a Redis Cluster.
//!
//! Like an application's client, a session stays with one server until it gets an error. It then
//! asks its own node where to go.

mod connection;
mod database;
mod shards;
mod topology;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use serde_json::{Value, json};
use squall_config::{Entry, Error};
use squall_node::Refusal;

use self::connection::Connection;
pub(crate) use self::database::DATABASE;
use self::topology::{Address, SentinelConfig};
use crate::{
    Client, Pending, Protocol, SendOutcome, Session, Target, cas_mismatch_error,
    indeterminate_error, parse_stored_value, request_type, run_key_prefix, to_plain_text,
    unsupported_error,
};

pub(crate) static SINGLE: Client = Client {
    name: "redis",
    port: 6379,
    workloads: &["g-set", "lin-kv", "store", "pn-counter", "g-counter"],
    options: &["wait", "password"],
    configure: |options| configure(options, Mode::Single),
};

pub(crate) static CLUSTER: Client = Client {
    name: "redis-cluster",
    configure: |options| configure(options, Mode::Cluster),
    ..SINGLE
};

pub(crate) static SENTINEL: Client = Client {
    name: "redis-sentinel",
    port: 26379,
    options: &["wait", "password", "master", "sentinel_password"],
    configure: |options| {
        let master = options.text_or("master", "mymaster")?;
        let password = options.text_or("sentinel_password", &options.text_or("password", "")?)?;
        configure(options, Mode::Sentinel(SentinelConfig { master, password }))
    },
    ..SINGLE
};

const CAS_SCRIPT: &str = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end \
                          redis.call('SET', KEYS[1], ARGV[2]) return 1";
/// How long `WAIT` waits for replicas, in ms.
const WAIT_MS: &str = "500";
/// Maximum number of `MOVED` replies to follow for one request.
const REDIRECTS_MAX: usize = 3;

#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Mode {
    Single,
    Cluster,
    /// The nodes' ports are those of Sentinels.
    Sentinel(SentinelConfig),
    /// squall's own stores, which have a `CAS` command.
    Squall,
}

#[derive(Clone)]
struct RedisProtocol {
    mode: Mode,
    /// The number of replicas that must acknowledge a write.
    wait_replicas: u16,
    password: String,
    prefix: String,
    /// The keys that together hold the set or the counter.
    shard_keys: Arc<[String]>,
}

pub(crate) fn configure(options: &Entry, mode: Mode) -> Result<Box<dyn Protocol>, Error> {
    let wait_replicas =
        options.get("wait").map_or(Ok(0), |wait_replicas| wait_replicas.number(0, 100))?;
    let (password, prefix) = (options.text_or("password", "")?, run_key_prefix());
    let is_sharded = matches!(mode, Mode::Cluster | Mode::Squall);
    let shard_keys =
        shards::shard_keys(&prefix, if is_sharded { shards::SHARD_COUNT } else { 1 }).into();
    Ok(Box::new(RedisProtocol { mode, wait_replicas, password, prefix, shard_keys }))
}

impl Protocol for RedisProtocol {
    fn can_find_leader(&self) -> bool {
        self.mode != Mode::Squall
    }

    fn new_session(&self, target: Target) -> Box<dyn Session> {
        Box::new(RedisSession {
            redis: self.clone(),
            target,
            connection: None,
            last_error: Rc::default(),
        })
    }
}

struct RedisSession {
    redis: RedisProtocol,
    target: Target,
    connection: Option<Connection>,
    /// The latest error, which determines the next server.
    last_error: Rc<RefCell<Option<Refusal>>>,
}

/// Converts a reply to the fields of a response.
type ReplyConverter = fn(Value) -> Result<Value, Refusal>;

fn parse_stored_reply(reply: &Value) -> Value {
    reply.as_str().map_or_else(|| reply.clone(), |text| parse_stored_value(text.as_bytes()))
}

impl RedisProtocol {
    /// Returns the command for a request. `part` selects the key of a set or a counter.
    fn build_command(
        &self,
        workload: &str,
        request: &Value,
        part: usize,
    ) -> Result<(Vec<String>, ReplyConverter), Refusal> {
        let key = format!("{}:{}", self.prefix, to_plain_text(&request["key"]));
        let part = &self.shard_keys[part % self.shard_keys.len()];
        let [value, element, delta, from, to] =
            ["value", "element", "delta", "from", "to"].map(|name| request[name].to_string());
        let done: ReplyConverter = |_| Ok(Value::Null);
        let swapped: ReplyConverter =
            |reply| if reply == 1 { Ok(Value::Null) } else { Err(cas_mismatch_error()) };
        let (command, convert): (&[&str], ReplyConverter) = match (request_type(request), workload)
        {
            ("read", "g-set") => (&["SMEMBERS", part], |reply| {
                let elements = reply.as_array().into_iter().flatten().map(parse_stored_reply);
                Ok(json!({ "value": elements.collect::<Value>() }))
            }),
            ("add", "g-set") => (&["SADD", part, &element], done),
            ("read", "g-counter" | "pn-counter") => (&["GET", part], |reply| {
                let value = if reply.is_null() { 0.into() } else { parse_stored_reply(&reply) };
                Ok(json!({ "value": value }))
            }),
            ("add", _) => (&["INCRBY", part, &delta], done),
            ("read", _) => {
                (&["GET", &key], |reply| Ok(json!({ "value": parse_stored_reply(&reply) })))
            }
            ("write", _) => (&["SET", &key, &value], done),
            ("delete", _) => (&["DEL", &key], done),
            ("cas", _) if self.mode == Mode::Squall => (&["CAS", &key, &from, &to], swapped),
            ("cas", _) => (&["EVAL", CAS_SCRIPT, "1", &key, &from, &to], swapped),
            _ => return Err(unsupported_error(request)),
        };
        Ok((command.iter().map(|part| (*part).to_owned()).collect(), convert))
    }
}

/// Returns the address in a `MOVED` error.
fn parse_moved_address(target: &Target, error: &Refusal) -> Option<Result<Address, Refusal>> {
    let address = error.text.strip_prefix("MOVED ")?.split(' ').nth(1)?;
    let (host, port) = address.rsplit_once(':')?;
    Some(target.resolve_address(host, port))
}

impl RedisSession {
    /// Returns the connection for the next command. It never changes while replies are pending,
    /// because commands on different connections could overtake each other.
    async fn ensure_connected(&mut self) -> Result<&mut Connection, Refusal> {
        let has_failed = self.last_error.borrow().is_some();
        let is_usable = |it: &Connection| it.is_healthy() && !(has_failed && it.is_idle());
        if let Some(connection) = self.connection.take().filter(is_usable) {
            return Ok(self.connection.insert(connection));
        }
        let (RedisProtocol { mode, password, .. }, target) = (&self.redis, &self.target);
        let address = match (
            mode,
            self.last_error.take().and_then(|error| parse_moved_address(target, &error)),
        ) {
            (_, Some(address)) => address?,
            (Mode::Sentinel(sentinels), None) => {
                if target.is_final {
                    topology::check_sentinels(target, sentinels, password).await?;
                }
                topology::find_master(target, target.node_address(), sentinels).await?
            }
            (_, None) => target.node_address(),
        };
        Ok(self.connection.insert(topology::open_connection(target, address, password).await?))
    }

    async fn send_command(
        &mut self,
        request: &Value,
        part: usize,
    ) -> Result<Pending<'static, Value>, Refusal> {
        let (command, convert) = self.redis.build_command(self.target.workload, request, part)?;
        let (wait, error) = (self.redis.wait_replicas, Rc::clone(&self.last_error));
        let connection = self.ensure_connected().await?;
        let reply = connection.send(&command).await;
        let mut replicas = None;
        if wait > 0 && request_type(request) != "read" {
            replicas = Some(connection.send(&["WAIT", &wait.to_string(), WAIT_MS]).await);
        }
        Ok(Box::pin(async move {
            let mut reply = reply.await;
            if let Some(replicas) = replicas {
                let count = replicas.await.ok().and_then(|count| count.as_u64()).unwrap_or(0);
                if count < u64::from(wait) && reply.is_ok() {
                    reply = Err(indeterminate_error(format!(
                        "WAIT: {count} of {wait} replicas acknowledged"
                    )));
                }
            }
            convert(reply.inspect_err(|why| drop(error.replace(Some(why.clone()))))?)
        }))
    }

    /// Sends a command, and follows its redirects.
    async fn call(&mut self, request: &Value, part: usize) -> Result<Value, Refusal> {
        for _ in 0..REDIRECTS_MAX {
            match self.send_command(request, part).await?.await {
                Err(error) if parse_moved_address(&self.target, &error).is_some() => {}
                result => return result,
            }
        }
        self.send_command(request, part).await?.await
    }
}

impl Session for RedisSession {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async {
            if self.target.pipelines && !self.target.is_final {
                return self.send_command(request, 0).await.map(SendOutcome::Pipelined);
            } else if request_type(request) == "read" && request["key"].is_null() {
                let mut parts = Vec::new();
                for part in 0..self.redis.shard_keys.len() {
                    parts.push(self.call(request, part).await?["value"].take());
                }
                return Ok(SendOutcome::Done(json!({ "value": shards::merge_shards(parts) })));
            }
            // Additions take turns among the parts.
            let turn = usize::try_from(self.target.next_token()).unwrap_or(0);
            self.call(request, turn).await.map(SendOutcome::Done)
        })
    }

    fn is_leader(&mut self) -> Pending<'_, bool> {
        Box::pin(async {
            if let Mode::Sentinel(sentinels) = &self.redis.mode {
                let master =
                    topology::find_master(&self.target, self.target.node_address(), sentinels)
                        .await?;
                return Ok(master.0 == self.target.node);
            }
            Ok(self.ensure_connected().await?.call(&["ROLE"]).await?[0] == "master")
        })
    }

    fn prepare(&mut self) -> Pending<'_, ()> {
        Box::pin(async {
            let RedisProtocol { mode, password, .. } = self.redis.clone();
            match mode {
                Mode::Sentinel(sentinels) => {
                    topology::check_sentinels(&self.target, &sentinels, &password).await
                }
                Mode::Cluster => topology::check_cluster(self.ensure_connected().await?).await,
                Mode::Single => {
                    topology::check_replication_link(self.ensure_connected().await?).await
                }
                Mode::Squall => Ok(()),
            }
        })
    }
}
