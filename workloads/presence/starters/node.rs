//! ABOUT

use std::collections::BTreeMap;

use serde_json::json;
use squall_node::{Ctx, Duration, Input, Instant, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

const PATIENCE: Duration = Duration::from_secs(6);

#[derive(Default)]
struct Presence {
    seen: BTreeMap<String, Instant>,
}

impl Node for Presence {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        let now = ctx.now();
        match body.kind() {
            "alive" => {
                self.seen.extend(body["user"].as_str().map(|user| (user.to_owned(), now)));
                ctx.reply(from, &Json(json!({ "type": "alive_ok" })));
            }
            "online" => {
                self.seen.retain(|_, at| now.0 - at.0 < PATIENCE.0);
                let users: Vec<_> = self.seen.keys().collect();
                ctx.reply(from, &Json(json!({ "type": "online_ok", "users": users })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Presence::default, &Options::from_environment()?)
}
