//! Generates ids by prefixing a counter with the node's unique name.

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Ids {
    name: String,
    count: u64, // the number of ids issued so far
}

impl Node for Ids {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            // Delivered once at each start, before any request.
            Input::Start => {
                self.name = ctx.name(ctx.me()).expect("every node has a name").to_owned();
            }
            Input::Message { from, body } if body.kind() == "generate" => {
                self.count += 1;
                let id = format!("{}-{}", self.name, self.count);
                ctx.reply(from, &Json(json!({ "type": "generate_ok", "id": id })));
            }
            Input::Message { from, .. } => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
            _ => {}
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Ids::default, &Options::from_environment()?)
}
