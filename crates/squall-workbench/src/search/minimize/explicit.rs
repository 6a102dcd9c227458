//! Rewrites parts of a plan so that they can be removed one by one: the load as single requests,
//! and random message faults as single messages.

use squall_collections::SortedMap;
use squall_node::ActorId;
use squall_world::faults::Family;
use squall_world::{
    Edit, EventPlan, LateDelivery, MessageDelay, MessageSelector, Observation, Plan, RecordKind,
    Stage, World,
};

use squall_world::knobs::ManualRequest;

use crate::plan::manual::SLOT_FUNCTION;

/// What a plan's random parts turned out to be in its run.
#[derive(Debug, Default)]
pub(super) struct ExplicitParts {
    /// The time, the node and the process of each request before the final ones.
    requests: Vec<(u64, ActorId, i64)>,
    edits: Vec<Edit>,
    copies: Vec<LateDelivery>,
}

impl ExplicitParts {
    pub(super) fn observe(mut world: World) -> Self {
        let (mut parts, mut observations) = (Self::default(), Vec::new());
        world.start_observing();
        world.boot();
        while world.end().is_none() {
            world.handle_next_event();
        }
        world.take_observations(&mut observations);
        let main_ns = world.main_phase_start_ns().unwrap_or(0);
        let at_us = |ns: u64| ns.saturating_sub(main_ns) / 1_000;
        for record in world.history_records() {
            if let RecordKind::Op(op) = &record.what
                && op.stage == Stage::Invoke
                && !op.is_final
            {
                parts.requests.extend(op.node.map(|it| (at_us(record.time_ns), it, op.process)));
            }
        }
        let selectors = message_selectors(&world, &observations);
        for observation in observations {
            match observation {
                Observation::Disturbed { id, delay_ns } => {
                    parts.edits.extend(selectors.get(&id).map(|it| to_edit(it.clone(), delay_ns)));
                }
                Observation::Blocked { id, delay_ns } => {
                    if let Some(request) = selectors.get(&id) {
                        let delay = to_delay(request.clone(), delay_ns);
                        parts.edits.push(Edit::Delay(MessageDelay { blocks: true, ..delay }));
                    }
                }
                Observation::Duplicated { id, due_ns } => {
                    let copy =
                        |it: &MessageSelector| LateDelivery::new(it.clone(), at_us(due_ns), true);
                    parts.copies.extend(selectors.get(&id).map(copy));
                }
                _ => {}
            }
        }
        drop(world.stop());
        parts
    }

    /// Ties each request to its time and its worker. Otherwise a request goes to the next idle
    /// worker, so removing one that never gets a response moves the later ones to other nodes.
    pub(super) fn pin_requests(&self, plan: &mut Plan) {
        let workers = plan.knobs.clients.concurrency.and_then(|it| i64::try_from(it).ok());
        let slots = (plan.ops.from..plan.ops.to).filter(|slot| plan.ops.has_slot(*slot));
        let requests =
            self.requests.iter().zip(slots).filter_map(|((at_us, node, process), slot)| {
                let args = vec![slot.to_string(), process.checked_rem(workers?)?.to_string()];
                let node = plan.nodes.get(node.index())?.clone();
                Some(ManualRequest { at_us: *at_us, node, f: SLOT_FUNCTION.to_owned(), args })
            });
        plan.knobs.clients.asks = Some(requests.collect());
        (plan.ops.to, plan.ops.only, plan.ops.without) = (plan.ops.from, Vec::new(), Vec::new());
    }

    /// Replaces the windows of message faults with the messages that they affected.
    pub(super) fn pin_messages(&self, plan: &mut Plan) {
        plan.events.retain(|event| !is_window(event));
        plan.edits.extend(self.edits.iter().cloned());
        let mut late = plan.knobs.late.clone();
        late.extend(self.copies.iter().cloned());
        if !late.is_empty() {
            plan.knobs.late = late;
        }
    }
}

/// Returns whether an event affects random messages for a period.
pub(super) fn is_window(event: &EventPlan) -> bool {
    matches!(event.fault().family, Family::Loss | Family::Duplication | Family::Delay)
}

/// Returns the messages, by id.
fn message_selectors(world: &World, all: &[Observation]) -> SortedMap<u64, MessageSelector> {
    let actor = |id: &ActorId| world.observed_actor_name(*id).to_owned();
    let selector = |observation: &Observation| {
        let Observation::Sent { id, from, to, name, k } = observation else { return None };
        let name = world.message_name(*name).to_owned();
        Some((*id, MessageSelector { from: actor(from), to: actor(to), name, k: *k }))
    };
    all.iter().filter_map(selector).collect()
}

fn to_edit(message: MessageSelector, delay_ns: Option<u64>) -> Edit {
    let Some(delay_ns) = delay_ns else { return Edit::Drop(message) };
    Edit::Delay(to_delay(message, delay_ns))
}

fn to_delay(message: MessageSelector, delay_ns: u64) -> MessageDelay {
    let MessageSelector { from, to, name, k } = message;
    MessageDelay { from, to, name, k, by_us: delay_ns.div_ceil(1_000), blocks: false }
}
