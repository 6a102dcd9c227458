//! Flooding: whoever hears something new tells everybody else, once.

use std::collections::BTreeSet;

use serde_json::{from_value, json};
use squall_node::{Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Broadcast {
    values: BTreeSet<i64>, // everything that this node knows
}

impl Node for Broadcast {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body.kind() {
            "topology" => ctx.reply(from, &Json(json!({ "type": "topology_ok" }))),
            "broadcast" => {
                let value = body["message"].as_i64().expect("a value is a number");
                self.learn(ctx, vec![value]);
                ctx.reply(from, &Json(json!({ "type": "broadcast_ok" })));
            }
            "read" => {
                ctx.reply(from, &Json(json!({ "type": "read_ok", "messages": self.values })));
            }
            "tell" => {
                let heard = from_value(body["values"].clone()).expect("values are numbers");
                self.learn(ctx, heard);
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

impl Broadcast {
    /// Only what is new is passed on. This is what ends the flood.
    fn learn(&mut self, ctx: &mut Ctx<'_, Self>, heard: Vec<i64>) {
        let mut news = Vec::new();
        for value in heard {
            // `insert` says whether the value is new.
            if self.values.insert(value) {
                news.push(value);
            }
        }
        if !news.is_empty() {
            tell_everybody(ctx, &news);
        }
    }
}

fn tell_everybody(ctx: &mut Ctx<'_, Broadcast>, known: &[i64]) {
    for peer in ctx.peers() {
        ctx.send(peer, &Json(json!({ "type": "tell", "values": known })));
    }
}

fn main() -> Result<(), ServeError> {
    serve(Broadcast::default, &Options::from_environment()?)
}
