//! An id is the name of the node, the number of its life, and a count.

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Ids {
    name: String,
    life: u64,  // how often this node was started
    count: u64, // how many ids it has given in this life
}

impl Node for Ids {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            // This comes once at each start, before any client asks.
            Input::Start => {
                self.name = ctx.name(ctx.me()).expect("every node has a name").to_owned();
                // One more empty record at each start, on disk. The first one gets the number 1.
                self.life = ctx.disk().append("starts", 0, 0, &[]).expect("the disk works");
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
