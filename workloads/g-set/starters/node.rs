//! ABOUT

use std::collections::BTreeSet;

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Set {
    elements: BTreeSet<i64>,
}

impl Node for Set {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body.kind() {
            "add" => {
                self.elements.extend(body["element"].as_i64());
                ctx.reply(from, &Json(json!({ "type": "add_ok" })));
            }
            "read" => {
                ctx.reply(from, &Json(json!({ "type": "read_ok", "value": self.elements })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Set::default, &Options::from_environment()?)
}
