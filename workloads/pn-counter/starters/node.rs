//! ABOUT

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Counter {
    total: i64,
}

impl Node for Counter {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body.kind() {
            "add" => {
                self.total += body["delta"].as_i64().unwrap_or(0);
                ctx.reply(from, &Json(json!({ "type": "add_ok" })));
            }
            "read" => {
                ctx.reply(from, &Json(json!({ "type": "read_ok", "value": self.total })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Counter::default, &Options::from_environment()?)
}
