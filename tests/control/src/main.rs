//! Two single-node services, written with the `maelstrom-node` library as a user might write them.
//! Each has one deliberate, rare bug:
//!
//! - `lin-kv`: one read in 10,000 returns the value from before the last write.
//! - `broadcast`: one value is acknowledged but never stored.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use maelstrom::protocol::{ErrorMessageBody, Message};
use maelstrom::{Node, Result, Runtime, done};
use serde_json::{Value, json};

const STALE_EVERY: u64 = 10_000;
const DROPPED_MESSAGE: u64 = 42;

fn main() -> Result<()> {
    Runtime::init(async { Runtime::new().with_handler(Arc::new(Service::default())).run().await })
}

#[derive(Default)]
struct Service(Mutex<State>);

#[derive(Default)]
struct State {
    /// Each key's current and previous value.
    keys: HashMap<String, (Value, Value)>,
    reads: u64,
    stale_reads: u64,
    messages: Vec<Value>,
}

impl State {
    fn read(&mut self, key: &str) -> Value {
        let Some((value, previous)) = self.keys.get(key) else {
            return error(20, "key does not exist");
        };
        self.reads += 1;
        // A stale read is only possible once the key has a previous value.
        let is_stale = self.reads / STALE_EVERY > self.stale_reads && previous != value;
        self.stale_reads += u64::from(is_stale);
        json!({ "type": "read_ok", "value": if is_stale { previous } else { value } })
    }

    fn write(&mut self, key: String, value: Value) {
        let previous = self.keys.get(&key).map_or(Value::Null, |(value, _)| value.clone());
        self.keys.insert(key, (value, previous));
    }

    fn cas(&mut self, key: String, from: &Value, to: Value) -> Value {
        match self.keys.get(&key) {
            None => error(20, "key does not exist"),
            Some((value, _)) if value != from => error(22, "another value"),
            Some(_) => {
                self.write(key, to);
                json!({ "type": "cas_ok" })
            }
        }
    }
}

fn error(code: i32, text: &str) -> Value {
    json!(ErrorMessageBody::new(code, text))
}

#[async_trait]
impl Node for Service {
    async fn process(&self, runtime: Runtime, request: Message) -> Result<()> {
        let field = |name: &str| request.body.extra.get(name).cloned().unwrap_or_default();
        let key = field("key").to_string();
        let response = {
            let mut state = self.0.lock().expect("the lock is not poisoned");
            match request.get_type() {
                "read" if request.body.extra.contains_key("key") => state.read(&key),
                "read" => json!({ "type": "read_ok", "messages": state.messages }),
                "write" => {
                    state.write(key, field("value"));
                    json!({ "type": "write_ok" })
                }
                "cas" => state.cas(key, &field("from"), field("to")),
                "broadcast" => {
                    if field("message") != DROPPED_MESSAGE {
                        state.messages.push(field("message"));
                    }
                    json!({ "type": "broadcast_ok" })
                }
                "topology" => json!({ "type": "topology_ok" }),
                _ => return done(runtime, request),
            }
        };
        runtime.reply(request, response).await
    }
}
