//! The `lin-kv` service: a linearizable map.

use squall_collections::SortedMap;
use squall_history::Value;
use squall_node::{Ctx, Input, Never, Node, View};

use super::kv::{ParsedValue, Request};
use super::send_response;
use crate::plan::nodes::kv::Message;

/// An unreplicated map, which is trivially linearizable.
#[derive(Clone, Debug, Default)]
pub(super) struct LinKv {
    map: SortedMap<Value, ParsedValue>,
}

impl Node for LinKv {
    type Message = Message;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from: client, body } = input else { return };
        let Some(request) = Request::from_message(body) else { return };
        let answer = request.and_then(|request| {
            let (answer, changed) = request.evaluate(self.map.get(&request.key));
            if let Some(datum) = changed {
                self.map.insert(request.key, datum);
            }
            answer
        });
        send_response(ctx, client, answer);
    }

    fn view(&self, out: &mut View) {
        out.set("keys", self.map.len());
    }
}
