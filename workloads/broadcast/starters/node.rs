//! ABOUT

use std::collections::BTreeSet;

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Values {
    values: BTreeSet<i64>,
}

impl Node for Values {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body.kind() {
            "topology" => ctx.reply(from, &Json(json!({ "type": "topology_ok" }))),
            "broadcast" => {
                self.values.extend(body["message"].as_i64());
                ctx.reply(from, &Json(json!({ "type": "broadcast_ok" })));
            }
            "read" => {
                ctx.reply(from, &Json(json!({ "type": "read_ok", "messages": self.values })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Values::default, &Options::from_environment()?)
}
