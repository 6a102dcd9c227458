//! The `lww-kv` service: an eventually consistent map in which the last write wins.
//!
//! A random replica serves each request. Writes are timestamped and spread by gossip, and the later
//! value for a key wins. Reads may therefore be stale and concurrent writes may be lost, but the
//! replicas converge once writes stop.

use squall_collections::SortedMap;
use squall_history::Value;
use squall_node::{Ctx, Duration, Input, Never, Node, View};

use super::kv::{ParsedValue, Request};
use super::send_response;
use crate::plan::nodes::kv::Message;

/// The default number of replicas.
pub(super) const DEFAULT_REPLICAS: u64 = 5;
/// The gossip interval while the replicas differ.
const GOSSIP_INTERVAL: Duration = Duration::from_millis(50);

/// A value with its timestamp and the index of the replica that wrote it, which breaks ties.
type Version = ((u64, usize), ParsedValue);

/// The state of all replicas.
#[derive(Clone, Debug)]
pub(super) struct LwwKv {
    replicas: Vec<SortedMap<Value, Version>>,
    is_gossiping: bool,
}

/// The gossip timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct GossipTimer;

impl LwwKv {
    pub(super) fn new(replicas: usize) -> Self {
        Self { replicas: vec![SortedMap::new(); replicas], is_gossiping: false }
    }

    fn schedule_gossip(&mut self, ctx: &mut Ctx<'_, Self>) {
        let differ = self.replicas.iter().any(|replica| *replica != self.replicas[0]);
        if differ && !self.is_gossiping {
            self.is_gossiping = true;
            ctx.arm(GOSSIP_INTERVAL, GossipTimer);
        }
    }

    /// Merges each replica's state into a randomly chosen replica.
    fn gossip(&mut self, ctx: &mut Ctx<'_, Self>) {
        let mut random = ctx.random();
        for from in 0..self.replicas.len() {
            let to = random.below(self.replicas.len() as u64);
            let source = self.replicas[from].clone();
            let target =
                &mut self.replicas[usize::try_from(to).expect("a replica index fits in usize")];
            for (key, version) in source {
                let is_late = target.get(&key).is_some_and(|known| known.0 >= version.0);
                if !is_late {
                    target.insert(key, version);
                }
            }
        }
    }
}

impl Node for LwwKv {
    type Message = Message;
    type Timer = GossipTimer;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Timer(GossipTimer) => {
                self.is_gossiping = false;
                self.gossip(ctx);
            }
            Input::Message { from: client, body } => {
                let Some(request) = Request::from_message(body) else { return };
                let place = ctx.random().below(self.replicas.len() as u64);
                let place = usize::try_from(place).expect("a replica index fits in usize");
                let replica = &mut self.replicas[place];
                let answer = request.and_then(|request| {
                    let current = replica.get(&request.key);
                    let (answer, changed) = request.evaluate(current.map(|(_, datum)| datum));
                    if let Some(datum) = changed {
                        // Clocks are roughly synchronized, but a new write must be later than the
                        // value it replaces.
                        let known = current.map_or(0, |((time, _), _)| time + 1);
                        let time = ctx.now().0.max(known);
                        replica.insert(request.key, ((time, place), datum));
                    }
                    answer
                });
                send_response(ctx, client, answer);
            }
            _ => return,
        }
        self.schedule_gossip(ctx);
    }

    fn view(&self, out: &mut View) {
        let differs = |replica: &&SortedMap<_, _>| **replica != self.replicas[0];
        out.set("behind", self.replicas.iter().filter(differs).count());
    }
}
