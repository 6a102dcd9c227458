//! Replies to every request, but stores nothing.

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Broadcast {
    // Add the node's state here.
}

impl Node for Broadcast {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body.kind() {
            "topology" => ctx.reply(from, &Json(json!({ "type": "topology_ok" }))),
            "broadcast" => {
                // The new value is body["message"].as_i64().
                ctx.reply(from, &Json(json!({ "type": "broadcast_ok" })));
            }
            "read" => {
                let known: Vec<i64> = Vec::new();
                ctx.reply(from, &Json(json!({ "type": "read_ok", "messages": known })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Broadcast::default, &Options::from_environment()?)
}
