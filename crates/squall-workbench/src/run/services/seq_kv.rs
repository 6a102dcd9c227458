//! The `seq-kv` service: a sequentially consistent map whose reads may be stale.
//!
//! All updates are totally ordered, and each request sees a random prefix of them that never
//! shrinks for a given client. An update always runs on the latest state, so a client can get a
//! fresh read by first writing a unique value.

use squall_collections::SortedMap;
use squall_history::Value;
use squall_node::{ActorId, Ctx, Input, Never, Node, View};

use super::kv::{ParsedValue, Request};
use super::send_response;
use crate::plan::nodes::kv::Message;

/// Maximum number of updates by which a client can lag.
const LAG_MAX: u64 = 32;

/// A multi-version map.
///
/// - Updates are numbered from 1, and state `n` is the state after `n` updates.
/// - `versions` holds each key's values in order, with the update that wrote each one. Versions
///   that are no longer visible are removed.
#[derive(Clone, Debug, Default)]
pub(super) struct SeqKv {
    versions: SortedMap<Value, Vec<(u64, ParsedValue)>>,
    latest_version: u64,
    /// The latest state that each client has seen.
    client_versions: SortedMap<ActorId, u64>,
}

impl SeqKv {
    /// Returns the value of `key` after `state` updates.
    fn get_at_version(&self, key: &Value, state: u64) -> Option<&ParsedValue> {
        let versions = self.versions.get(key)?;
        let upto = versions.partition_point(|(change, _)| *change <= state);
        upto.checked_sub(1).map(|last| &versions[last].1)
    }

    fn put(&mut self, key: Value, datum: ParsedValue) {
        self.latest_version += 1;
        let oldest = self.latest_version.saturating_sub(LAG_MAX);
        let versions = self.versions.entry(key).or_default();
        let unseen = versions.partition_point(|(change, _)| *change <= oldest).saturating_sub(1);
        versions.drain(..unseen);
        versions.push((self.latest_version, datum));
    }
}

impl Node for SeqKv {
    type Message = Message;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from: client, body } = input else { return };
        let Some(request) = Request::from_message(body) else { return };
        let answer = request.and_then(|request| {
            let last = self.client_versions.get(&client.actor).copied().unwrap_or(0);
            let oldest = last.max(self.latest_version.saturating_sub(LAG_MAX));
            let mut state = ctx.random().range(oldest..self.latest_version + 1);
            let (mut answer, mut changed) =
                request.evaluate(self.get_at_version(&request.key, state));
            if changed.is_some() {
                // Updates always run on the latest state.
                state = self.latest_version;
                (answer, changed) = request.evaluate(self.get_at_version(&request.key, state));
            }
            if let Some(datum) = changed {
                self.put(request.key, datum);
                state = self.latest_version;
            }
            self.client_versions.insert(client.actor, state);
            ctx.note("served", |note| {
                note.set("client", u64::from(client.actor.0));
                note.set("state", state);
                note.set("newest", self.latest_version);
            });
            answer
        });
        send_response(ctx, client, answer);
    }

    fn view(&self, out: &mut View) {
        out.set("changes", self.latest_version);
    }
}
