//! ABOUT

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Places {
    places: BTreeMap<String, Value>,
}

impl Node for Places {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match (body.kind(), body["servers"].as_array()) {
            ("place", Some(servers)) if !servers.is_empty() => {
                let next = &servers[self.places.len() % servers.len()];
                let place = self.places.entry(body["key"].to_string()).or_default();
                if !servers.contains(place) {
                    *place = next.clone();
                }
                ctx.reply(from, &Json(json!({ "type": "place_ok", "server": place })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Places::default, &Options::from_environment()?)
}
