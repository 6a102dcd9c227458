//! ABOUT

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Logs {
    /// The log for each key. A message's index is its offset.
    logs: BTreeMap<String, Vec<Value>>,
    committed: BTreeMap<String, Value>,
}

impl Node for Logs {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body.kind() {
            "send" => {
                let key = body["key"].as_str().unwrap_or_default();
                let log = self.logs.entry(key.to_owned()).or_default();
                log.push(body["msg"].clone());
                let offset = log.len() - 1;
                ctx.reply(from, &Json(json!({ "type": "send_ok", "offset": offset })));
            }
            "poll" => {
                let mut news = BTreeMap::new();
                for (key, first) in body["offsets"].as_object().into_iter().flatten() {
                    let log = self.logs.get(key).into_iter().flatten().enumerate();
                    let first = first.as_u64().unwrap_or(0);
                    let rest = log.skip_while(|(offset, _)| (*offset as u64) < first);
                    news.insert(key, rest.collect::<Vec<_>>());
                }
                ctx.reply(from, &Json(json!({ "type": "poll_ok", "msgs": news })));
            }
            "commit_offsets" => {
                let offsets = body["offsets"].as_object().cloned().unwrap_or_default();
                self.committed.extend(offsets);
                ctx.reply(from, &Json(json!({ "type": "commit_offsets_ok" })));
            }
            "list_committed_offsets" => {
                let mut known = self.committed.clone();
                let keys = body["keys"].as_array().cloned().unwrap_or_default();
                known.retain(|key, _| keys.iter().any(|wanted| wanted == key));
                let answer = json!({ "type": "list_committed_offsets_ok", "offsets": known });
                ctx.reply(from, &Json(answer));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Logs::default, &Options::from_environment()?)
}
