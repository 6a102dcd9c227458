//! ABOUT

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Chat {
    /// The messages of each room, as sequence number, user and text.
    rooms: BTreeMap<String, Vec<Value>>,
    /// Sequence numbers by room, user and message id, used to deduplicate retries.
    places: BTreeMap<[String; 3], usize>,
}

impl Node for Chat {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        let text = |name: &str| body[name].as_str().unwrap_or_default().to_owned();
        let messages = self.rooms.entry(text("room")).or_default();
        match body.kind() {
            "say" => {
                let next = messages.len() + 1;
                let key = [text("room"), text("user"), text("id")];
                let place = *self.places.entry(key).or_insert(next);
                if place == next {
                    messages.push(json!([place, body["user"], body["text"]]));
                }
                ctx.reply(from, &Json(json!({ "type": "say_ok", "sequence": place })));
            }
            "history" => {
                let number = |name: &str| {
                    body[name].as_u64().and_then(|it| usize::try_from(it).ok()).unwrap_or(0)
                };
                let news = messages.iter().skip(number("since")).take(number("limit"));
                let news: Vec<_> = news.collect();
                ctx.reply(from, &Json(json!({ "type": "history_ok", "messages": news })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Chat::default, &Options::from_environment()?)
}
