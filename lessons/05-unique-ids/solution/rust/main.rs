//! Generates ids from the node's name, its incarnation number and a counter.

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Ids {
    name: String,
    life: u64,  // the incarnation: how many times this node has started
    count: u64, // the number of ids issued since the last start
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
                // Append an empty record to disk at each start. Records are numbered from 1.
                self.life =
                    ctx.disk().append("starts", 0, 0, &[]).expect("disk I/O should succeed");
            }
            Input::Message { from, body } if body.kind() == "generate" => {
                self.count += 1;
                let id = format!("{}-{}-{}", self.name, self.life, self.count);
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
