//! Flooding spreads values quickly. Resending all values once a second repairs any losses.

use std::collections::BTreeSet;

use serde_json::{from_value, json};
use squall_node::{Ctx, Duration, Input, Never, Node, Sender, code};
use squall_stdio::{Json, Options, ServeError, serve};

const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Broadcast {
    values: BTreeSet<i64>, // all values that this node has seen
}

impl Node for Broadcast {
    type Message = Json;
    type Timer = (); // there is only one timer, so it needs no id
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            // Delivered once at each start, before any message.
            Input::Start => {
                self.load(ctx);
                ctx.arm(REPEAT_INTERVAL, ());
            }
            // A timer fires only once, so rearm it each time.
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
                let value = body["message"].as_i64().expect("the value should be an integer");
                self.learn(ctx, vec![value]);
                ctx.reply(from, &Json(json!({ "type": "broadcast_ok" })));
            }
            "read" => {
                ctx.reply(from, &Json(json!({ "type": "read_ok", "messages": self.values })));
            }
            "tell" => {
                let heard =
                    from_value(body["values"].clone()).expect("the values should be integers");
                self.learn(ctx, heard);
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }

    /// Stores new values and forwards them to all peers, once.
    fn learn(&mut self, ctx: &mut Ctx<'_, Self>, heard: Vec<i64>) {
        let mut news = Vec::new();
        for value in heard {
            // `insert` returns true if the value is new.
            if self.values.insert(value) {
                save(ctx, value);
                news.push(value);
            }
        }
        if !news.is_empty() {
            tell_everybody(ctx, &news);
        }
    }

    /// Resends all values (anti-entropy), so that peers that missed one catch up.
    fn repeat(&self, ctx: &mut Ctx<'_, Self>) {
        let known: Vec<i64> = self.values.iter().copied().collect();
        tell_everybody(ctx, &known);
    }

    /// Loads the values saved before the last restart, one per record.
    fn load(&mut self, ctx: &mut Ctx<'_, Self>) {
        let loaded = ctx.disk().read_all("values", |record| {
            let bytes = record.payload.try_into().expect("`save` wrote eight bytes");
            self.values.insert(i64::from_le_bytes(bytes));
        });
        loaded.expect("disk I/O should succeed");
    }
}

fn tell_everybody(ctx: &mut Ctx<'_, Broadcast>, known: &[i64]) {
    for peer in ctx.peers() {
        ctx.send(peer, &Json(json!({ "type": "tell", "values": known })));
    }
}

/// Writes a value to disk. The library holds outgoing messages until the write is durable.
fn save(ctx: &mut Ctx<'_, Broadcast>, value: i64) {
    ctx.disk().append("values", 0, 0, &value.to_le_bytes()).expect("disk I/O should succeed");
}

fn main() -> Result<(), ServeError> {
    serve(Broadcast::default, &Options::from_environment()?)
}
