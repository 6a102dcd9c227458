//! ABOUT

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Store {
    values: BTreeMap<String, Value>,
}

impl Node for Store {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body.kind() {
            "txn" => {
                let mut txn = body["txn"].clone();
                for step in txn.as_array_mut().into_iter().flatten() {
                    let value = self.values.entry(step[1].to_string()).or_default();
                    match step[0].as_str() {
                        Some("r") => step[2] = value.clone(),
                        Some("w") => *value = step[2].clone(),
                        _ => match value {
                            Value::Array(list) => list.push(step[2].clone()),
                            _ => *value = json!([step[2]]),
                        },
                    }
                }
                ctx.reply(from, &Json(json!({ "type": "txn_ok", "txn": txn })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Store::default, &Options::from_environment()?)
}
