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
        let key = body["key"].to_string();
        match body.kind() {
            "write" => {
                self.values.insert(key, body["value"].clone());
                ctx.reply(from, &Json(json!({ "type": "write_ok" })));
            }
            "read" | "cas" if !self.values.contains_key(&key) => {
                ctx.refuse(from, code::KEY_DOES_NOT_EXIST, "key does not exist");
            }
            "read" => {
                let value = &self.values[&key];
                ctx.reply(from, &Json(json!({ "type": "read_ok", "value": value })));
            }
            "cas" if self.values[&key] != body["from"] => {
                ctx.refuse(
                    from,
                    code::PRECONDITION_FAILED,
                    "the current value does not match `from`",
                );
            }
            "cas" => {
                self.values.insert(key, body["to"].clone());
                ctx.reply(from, &Json(json!({ "type": "cas_ok" })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Store::default, &Options::from_environment()?)
}
