//! etcd, through its JSON gateway to the v3 API.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use squall_config::Entry;
use squall_node::Refusal;

use crate::http::HttpClient;
use crate::{
    Client, Pending, Protocol, SendOutcome, Session, Target, cas_mismatch_error,
    indeterminate_error, parse_stored_value, request_type, run_key_prefix, to_plain_text,
    unsupported_error,
};

pub(crate) static ETCD: Client = Client {
    name: "etcd",
    port: 2379,
    workloads: &["lin-kv", "store", "g-set"],
    options: &["serializable"],
    configure: |options| {
        let serializable = options.get("serializable").map_or(Ok(false), Entry::flag)?;
        Ok(Box::new(EtcdProtocol { serializable, prefix: run_key_prefix() }))
    },
};

#[derive(Clone)]
struct EtcdProtocol {
    /// Whether a member serves reads from its own copy, without asking the leader.
    serializable: bool,
    prefix: String,
}

impl Protocol for EtcdProtocol {
    fn can_find_leader(&self) -> bool {
        true
    }

    fn new_session(&self, target: Target) -> Box<dyn Session> {
        Box::new(Connection { http: HttpClient::new(target), etcd: self.clone() })
    }
}

struct Connection {
    http: HttpClient,
    etcd: EtcdProtocol,
}

fn encode_base64(value: &Value) -> String {
    STANDARD.encode(value.to_string())
}

impl Connection {
    async fn call(&mut self, method: &str, body: Value) -> Result<Value, Refusal> {
        let head = hyper::Request::post(format!("/v3/{method}"));
        match self.http.send(head, body.to_string()).await? {
            (200, body) => Ok(body),
            (_, body) => {
                Err(indeterminate_error(to_plain_text(body.get("message").unwrap_or(&body))))
            }
        }
    }

    /// Returns the values of a range of keys.
    async fn read_range(&mut self, mut range: Value) -> Result<Vec<Value>, Refusal> {
        range["serializable"] = self.etcd.serializable.into();
        let body = self.call("kv/range", range).await?;
        let pairs = body["kvs"].as_array().into_iter().flatten();
        let values = pairs.map(|pair| STANDARD.decode(pair["value"].as_str().unwrap_or_default()));
        values.map(|value| Ok(parse_stored_value(&value.map_err(indeterminate_error)?))).collect()
    }

    async fn execute(&mut self, request: &Value) -> Result<Value, Refusal> {
        let prefix = &self.etcd.prefix;
        let key = STANDARD.encode(format!("{prefix}/key/{}", to_plain_text(&request["key"])));
        // The range of keys that holds a set's elements.
        let set = [format!("{prefix}/set/"), format!("{prefix}/set0")];
        let (method, body) = match request_type(request) {
            "read" if request.get("key").is_some() => {
                return Ok(
                    json!({ "value": self.read_range(json!({ "key": key })).await?.first() }),
                );
            }
            "read" => {
                let [key, end] = set.map(|key| STANDARD.encode(key));
                let elements = self.read_range(json!({ "key": key, "range_end": end })).await?;
                return Ok(json!({ "value": elements }));
            }
            "cas" => {
                let from = encode_base64(&request["from"]);
                let to = encode_base64(&request["to"]);
                let compare = json!({ "key": key, "target": "VALUE", "value": from });
                let put = json!({ "request_put": { "key": key, "value": to } });
                let body =
                    self.call("kv/txn", json!({ "compare": [compare], "success": [put] })).await?;
                return if body["succeeded"] == true {
                    Ok(Value::Null)
                } else {
                    Err(cas_mismatch_error())
                };
            }
            "write" => ("kv/put", json!({ "key": key, "value": encode_base64(&request["value"]) })),
            "delete" => ("kv/deleterange", json!({ "key": key })),
            "add" => {
                let key = STANDARD.encode(format!("{}{}", set[0], request["element"]));
                ("kv/put", json!({ "key": key, "value": encode_base64(&request["element"]) }))
            }
            _ => return Err(unsupported_error(request)),
        };
        self.call(method, body).await.map(|_| Value::Null)
    }
}

impl Session for Connection {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async { self.execute(request).await.map(SendOutcome::Done) })
    }

    /// Waits for a leader, which a linearizable read needs.
    fn prepare(&mut self) -> Pending<'_, ()> {
        Box::pin(async {
            let key = STANDARD.encode(&self.etcd.prefix);
            self.call("kv/range", json!({ "key": key })).await.map(drop)
        })
    }

    fn is_leader(&mut self) -> Pending<'_, bool> {
        Box::pin(async {
            let status = self.call("maintenance/status", json!({})).await?;
            Ok(!status["leader"].is_null() && status["leader"] == status["header"]["member_id"])
        })
    }
}
