//! ABOUT

use serde_json::{Value, json};
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Clocks {
    events: Vec<Value>,
}

impl Clocks {
    /// Records an event, using its position in the list as its timestamp.
    fn write_down(&mut self, what: &str, letter: &Value) {
        self.events.push(json!([what, letter, self.events.len() + 1]));
    }
}

impl Node for Clocks {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body.kind() {
            "post" => {
                let Some(to) = body["to"].as_str().and_then(|name| ctx.actor(name)) else {
                    return ctx.refuse(from, code::NODE_NOT_FOUND, "no such node");
                };
                self.write_down("sent", &body["letter"]);
                ctx.send(to, &Json(json!({ "type": "letter", "letter": body["letter"] })));
                ctx.reply(from, &Json(json!({ "type": "post_ok" })));
            }
            "letter" => self.write_down("got", &body["letter"]),
            "diary" => ctx.reply(from, &Json(json!({ "type": "diary_ok", "events": self.events }))),
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Clocks::default, &Options::from_environment()?)
}
