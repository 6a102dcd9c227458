//! The database that learners build in the course. Its specifications are the `spec.md` files in
//! `lessons/projects/kv/`.
//!
//! Every node accepts every command, so a session stays with its own node. Only `TRYAGAIN` and
//! `UNKNOWN` are valid errors, and any other one is reported as a malformed reply.

use std::sync::Arc;

use redis_protocol::redis_keyslot;
use redis_protocol::resp2::types::OwnedFrame;
use serde_json::{Value, json};
use squall_node::{Refusal, code};

use super::connection::{Connection, frame_to_value};
use super::{parse_stored_reply, shards};
use crate::{
    Client, MALFORMED_REPLY_CODE, PROBE_CLIENT, Pending, Protocol, REQUEST_ID, SendOutcome,
    Session, Target, indeterminate_error, refusal, request_id, request_type, run_key_prefix,
    to_plain_text, unavailable_error, unsupported_error,
};

pub(crate) static DATABASE: Client = Client {
    name: "database",
    port: 6380,
    workloads: &["store", "pn-counter", "g-counter", "bank"],
    options: &[],
    configure: |_| {
        let prefix = run_key_prefix();
        let parts = shards::shard_keys(&prefix, PART_COUNT).into();
        Ok(Box::new(DatabaseProtocol { prefix, parts }))
    },
};

/// The number of keys that hold a counter. It is also the number of accounts in `bank`.
const PART_COUNT: u16 = 8;
const OPENING_BALANCE: &str = "100";

#[derive(Clone)]
struct DatabaseProtocol {
    prefix: String,
    /// One key in each eighth of the slots: the parts of a counter, or the accounts.
    parts: Arc<[String]>,
}

impl Protocol for DatabaseProtocol {
    fn can_find_leader(&self) -> bool {
        true
    }

    fn has_leader_per_shard(&self) -> bool {
        true
    }

    fn supports_retries(&self, workload: &str) -> bool {
        // `ONCE` does not cover `TRANSFER`.
        workload != "bank"
    }

    fn can_send_commands(&self) -> bool {
        true
    }

    fn reports_malformed_replies(&self) -> bool {
        true
    }

    fn new_session(&self, target: Target) -> Box<dyn Session> {
        Box::new(DatabaseSession { database: self.clone(), target, connection: None })
    }
}

struct DatabaseSession {
    database: DatabaseProtocol,
    target: Target,
    connection: Option<Connection>,
}

impl Session for DatabaseSession {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async {
            let fields = match (self.target.workload, request_type(request)) {
                ("bank", "read") => self.read_balances().await,
                ("bank", "transfer") => self.transfer(request).await,
                ("g-counter" | "pn-counter", "read") => self.read_counter().await,
                ("g-counter" | "pn-counter", "add") => self.add(request).await,
                _ => self.access_key(request).await,
            };
            fields.map(SendOutcome::Done)
        })
    }

    fn prepare(&mut self) -> Pending<'_, ()> {
        Box::pin(async {
            // These reads reach every shard, so the load waits for all elections.
            let parts = Arc::clone(&self.database.parts);
            for (number, key) in parts.iter().enumerate() {
                let value = self.call(&["GET", key], is_value).await?;

                // With `ONCE`, an attempt that arrives late cannot reset a balance.
                if value.is_null() && self.target.workload == "bank" {
                    let client = format!("account-{number}");
                    self.call(&["ONCE", &client, "1", "SET", key, OPENING_BALANCE], is_ok).await?;
                }
            }
            Ok(())
        })
    }

    fn is_leader(&mut self) -> Pending<'_, bool> {
        Box::pin(async {
            let info = self.call(&["INFO"], Value::is_string).await?;
            Ok(info.as_str().unwrap_or_default().lines().any(|line| line == "role:leader"))
        })
    }

    fn send_admin_command<'s>(&'s mut self, words: &'s [&'s str]) -> Pending<'s, ()> {
        Box::pin(async { self.call(words, is_ok).await.map(drop) })
    }
}

impl DatabaseSession {
    async fn access_key(&mut self, request: &Value) -> Result<Value, Refusal> {
        let key = format!("{}:{}", self.database.prefix, to_plain_text(&request["key"]));
        match request_type(request) {
            "read" => {
                let value = self.call(&["GET", &key], is_value).await?;
                Ok(json!({ "value": parse_stored_reply(&value) }))
            }
            "write" => {
                let value = request["value"].to_string();
                self.change(request, &["SET", &key, &value], is_ok).await
            }
            "delete" => self.change(request, &["DEL", &key], Value::is_i64).await,
            _ => Err(unsupported_error(request)),
        }
    }

    async fn add(&mut self, request: &Value) -> Result<Value, Refusal> {
        // The key depends only on the request, because a retry must repeat the whole command.
        let id = to_plain_text(&request_id(&self.target.client, request));
        let part = usize::from(redis_keyslot(id.as_bytes()) % PART_COUNT);
        let key = self.database.parts[part].clone();
        let delta = request["delta"].to_string();
        self.change(request, &["INCRBY", &key, &delta], Value::is_i64).await
    }

    async fn read_counter(&mut self) -> Result<Value, Refusal> {
        let mut values = Vec::new();
        let parts = Arc::clone(&self.database.parts);
        for key in parts.iter() {
            let value = self.call(&["GET", key], is_value).await?;
            values.push(if value.is_null() { 0.into() } else { parse_stored_reply(&value) });
        }
        Ok(json!({ "value": shards::merge_shards(values) }))
    }

    async fn read_balances(&mut self) -> Result<Value, Refusal> {
        let parts = Arc::clone(&self.database.parts);
        let mut command = vec!["MGET"];
        command.extend(parts.iter().map(String::as_str));
        let has_all = |reply: &Value| {
            let values = reply.as_array().map_or(&[][..], Vec::as_slice);
            values.len() == usize::from(PART_COUNT) && values.iter().all(is_value)
        };

        let reply = self.call(&command, has_all).await?;
        let balances = reply.as_array().into_iter().flatten().map(parse_stored_reply);
        Ok(json!({ "balances": balances.collect::<Value>() }))
    }

    async fn transfer(&mut self, request: &Value) -> Result<Value, Refusal> {
        let parts = Arc::clone(&self.database.parts);
        let account = |field: &str| parts.get(usize::try_from(request[field].as_u64()?).ok()?);
        let (Some(from), Some(to)) = (account("from"), account("to")) else {
            return Err(unsupported_error(request));
        };
        let amount = request["amount"].to_string();
        let is_flag = |reply: &Value| *reply == 0 || *reply == 1;
        if self.call(&["TRANSFER", from, to, &amount], is_flag).await? == 0 {
            return Err(refusal(code::PRECONDITION_FAILED, "insufficient funds"));
        }
        Ok(Value::Null)
    }

    /// Sends a change, through `ONCE` if it may be retried.
    async fn change(
        &mut self,
        request: &Value,
        command: &[&str],
        is_valid: fn(&Value) -> bool,
    ) -> Result<Value, Refusal> {
        let identity = once_identity(&self.target.client, request, self.target.pipelines);
        let mut words = Vec::new();
        if let Some((client, number)) = &identity {
            words.extend(["ONCE", client.as_str(), number.as_str()]);
        }
        words.extend(command);
        self.call(&words, is_valid).await.map(|_| Value::Null)
    }

    async fn call(
        &mut self,
        command: &[&str],
        is_valid: fn(&Value) -> bool,
    ) -> Result<Value, Refusal> {
        let connection = match self.connection.take().filter(Connection::is_healthy) {
            Some(connection) => connection,
            None => Connection::new(self.target.connect(self.target.node_address()).await?),
        };
        let frame = self.connection.insert(connection).send_for_frame(command).await.await?;
        check_reply(command, frame, is_valid)
    }
}

/// Returns the client and the number for `ONCE`, or `None` if the request is never retried.
fn once_identity(client: &str, request: &Value, pipelines: bool) -> Option<(String, String)> {
    // Probes share one name, and several of them may be in flight.
    let id = request.get(REQUEST_ID).filter(|_| client != PROBE_CLIENT)?;

    // A client may have only one command outstanding, so each pipelined request is its own client.
    if pipelines {
        return Some((to_plain_text(id), "1".to_owned()));
    }
    Some((client.to_owned(), request["msg_id"].to_string()))
}

fn check_reply(
    command: &[&str],
    frame: OwnedFrame,
    is_valid: fn(&Value) -> bool,
) -> Result<Value, Refusal> {
    let reply = match frame {
        OwnedFrame::Error(text) => match text.split(' ').next() {
            Some("TRYAGAIN") => return Err(unavailable_error(text)),
            Some("UNKNOWN") => return Err(indeterminate_error(text)),
            _ => format!("-{text}"),
        },
        frame => match frame_to_value(frame) {
            Ok(value) if is_valid(&value) => return Ok(value),
            Ok(value) => value.to_string(),
            Err(error) => format!("an array with -{}", error.text),
        },
    };

    // Without its arguments, the text is the same for every occurrence.
    let name = match command {
        ["ONCE", _, _, name, ..] => format!("ONCE with {name}"),
        _ => command.first().copied().unwrap_or_default().to_owned(),
    };
    Err(refusal(MALFORMED_REPLY_CODE, format!("{name} got the reply {reply}")))
}

fn is_ok(reply: &Value) -> bool {
    reply == "OK"
}

fn is_value(reply: &Value) -> bool {
    reply.is_string() || reply.is_null()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_of(command: &[&str], frame: OwnedFrame) -> Refusal {
        check_reply(command, frame, is_ok).expect_err("the reply is not OK")
    }

    #[test]
    fn only_tryagain_is_a_definite_failure() {
        let error = |text: &str| error_of(&["SET", "x", "1"], OwnedFrame::Error(text.to_owned()));
        assert!(error("TRYAGAIN no leader").is_definite());
        for text in ["UNKNOWN timed out", "ERR no leader", "READONLY replica"] {
            assert!(!error(text).is_definite(), "{text}");
        }
        assert_ne!(error("UNKNOWN timed out").code, MALFORMED_REPLY_CODE);
    }

    #[test]
    fn a_reply_outside_the_specification_is_malformed() {
        let unknown = OwnedFrame::Error("ERR unknown command".to_owned());
        let error = error_of(&["ONCE", "c4", "2", "SET", "x", "1"], unknown);
        assert_eq!(error.code, MALFORMED_REPLY_CODE);
        assert_eq!(error.text, "ONCE with SET got the reply -ERR unknown command");
        assert_eq!(error_of(&["SET"], OwnedFrame::Integer(1)).text, "SET got the reply 1");
    }

    #[test]
    fn a_once_client_has_one_command_outstanding() {
        let request = json!({ "msg_id": 7, "request_id": "c4-7" });
        let pair = |client: &str, number: &str| Some((client.to_owned(), number.to_owned()));
        assert_eq!(once_identity("c4", &request, false), pair("c4", "7"));
        assert_eq!(once_identity("c4", &request, true), pair("c4-7", "1"));
        assert_eq!(once_identity(PROBE_CLIENT, &request, false), None);
        assert_eq!(once_identity("c4", &json!({ "msg_id": 7 }), false), None);
    }
}
