//! Flooding is fast. Repeating everything, once a second, brings back what was lost.

use std::collections::BTreeSet;

use serde_json::{from_value, json};
use squall_node::{Ctx, Duration, Input, Never, Node, Sender, code};
use squall_stdio::{Json, Options, ServeError, serve};

const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Broadcast {
    values: BTreeSet<i64>, // everything that this node knows
}

impl Node for Broadcast {
    type Message = Json;
    type Timer = (); // one timer is enough, so it needs no name
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            // This comes once at each start, before any message.
            Input::Start => {
                self.load(ctx);
                ctx.arm(REPEAT_INTERVAL, ());
            }
            // A timer rings only once, so it is set again each time.
            Input::Timer(()) => {
                self.repeat(ctx);
                ctx.arm(REPEAT_INTERVAL, ());
            }
            Input::Message { from, body } => self.on_message(ctx, from, &body),
            _ => {}
        }
    }
}

impl Broadcast {
    fn on_message(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, body: &Json) {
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

    /// Whoever hears something new tells everybody else, once.
    fn learn(&mut self, ctx: &mut Ctx<'_, Self>, heard: Vec<i64>) {
        let mut news = Vec::new();
        for value in heard {
            // `insert` says whether the value is new.
            if self.values.insert(value) {
                save(ctx, value);
                news.push(value);
            }
        }
        if !news.is_empty() {
            tell_everybody(ctx, &news);
        }
    }

    /// Whoever missed something hears it now. For the others nothing is new.
    fn repeat(&self, ctx: &mut Ctx<'_, Self>) {
        let known: Vec<i64> = self.values.iter().copied().collect();
        tell_everybody(ctx, &known);
    }

    /// Takes in what a former life of this node wrote, one value in each record.
    fn load(&mut self, ctx: &mut Ctx<'_, Self>) {
        let loaded = ctx.disk().read_all("values", |record| {
            let bytes = record.payload.try_into().expect("`save` wrote eight bytes");
            self.values.insert(i64::from_le_bytes(bytes));
        });
        loaded.expect("the disk works");
    }
}

fn tell_everybody(ctx: &mut Ctx<'_, Broadcast>, known: &[i64]) {
    for peer in ctx.peers() {
        ctx.send(peer, &Json(json!({ "type": "tell", "values": known })));
    }
}

/// The library holds back messages and answers until the value is on disk.
fn save(ctx: &mut Ctx<'_, Broadcast>, value: i64) {
    ctx.disk().append("values", 0, 0, &value.to_le_bytes()).expect("the disk works");
}

fn main() -> Result<(), ServeError> {
    serve(Broadcast::default, &Options::from_environment()?)
}
