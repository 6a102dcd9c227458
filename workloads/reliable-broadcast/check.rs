//! Checks the properties of Byzantine reliable broadcast (Cachin, Guerraoui and Rodrigues 2011,
//! module 3.12). Only the responses of honest nodes count.
//!
//! | property | anomaly |
//! |---|---|
//! | integrity: a delivered message was sent | `forged-message` |
//! | consistency: honest nodes never deliver different values for one message | `equivocation` |
//! | totality: if one honest node delivers a message, all of them eventually do | `partial-delivery` |
//! | validity: an honest sender's message is eventually delivered | `undelivered` |

use squall_check::{Anomaly, Class, OpRef, Outcome};
use squall_collections::{SortedMap, SortedSet};
use squall_history::{Kind, Operation, Value};
use squall_workload::CheckerInput;
use squall_world::{Twins, node_id};

static FORGED_MESSAGE: Class = Class::new(
    "forged-message",
    5,
    "A node delivered a message that its sender had not sent.",
    "check where the sender, the number and the value of a delivered message come from",
);
static EQUIVOCATION: Class = Class::new(
    "equivocation",
    5,
    "Honest nodes delivered different values for the same message.",
    "check that any two quorums share an honest node, and that it votes for only one value",
);
static PARTIAL_DELIVERY: Class = Class::new(
    "partial-delivery",
    4,
    "One honest node delivered a message, but another never did.",
    "check how a node can deliver a message if it receives no votes from the Byzantine nodes",
);
static UNDELIVERED: Class = Class::new(
    "undelivered",
    4,
    "A message from an honest sender was never delivered.",
    "check that lost messages are retried, and that the honest nodes alone form a quorum",
);

type Op<'h> = &'h Operation<'h>;
/// A message's sender and number.
type MessageId<'h> = (&'h str, &'h Value);

fn node_name(op: Op<'_>) -> &str {
    op.invocation.node.as_deref().unwrap_or_default()
}

fn delivered_messages(read: Op<'_>) -> impl Iterator<Item = (MessageId<'_>, &Value)> {
    read.value().as_list().unwrap_or_default().iter().filter_map(|message| {
        let [sender, seq, value] = message.as_list()? else { return None };
        Some(((sender.as_text()?, seq), value))
    })
}

fn format_message_id((sender, seq): MessageId<'_>) -> String {
    format!("message {} of {sender}", seq.to_edn())
}

fn build_anomaly(class: &'static Class, title: String, ops: &[Op<'_>]) -> Option<Anomaly> {
    Some(Anomaly::new(class, title, ops.iter().copied().map(OpRef::from_operation).collect()))
}

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let (nodes, twins) = (&seen.plan.nodes, Twins::from_plan(seen.plan));
    let operations = seen.history.operations();
    let mut log = Log::default();
    for op in &operations.list {
        let Some(node) = node_id(nodes, node_name(op)) else { continue };
        let is_trusted = op.outcome() == Kind::Ok && !twins.is_byzantine(node);
        let request = &op.invocation.value;
        if let (Some(seq), Some(value)) = (request.get("seq"), request.get("value")) {
            let id = (nodes[twins.identity(node).index()].as_str(), seq);
            log.sent.entry((id, value)).or_insert(op.start);
            log.acknowledged.extend(is_trusted.then_some((id, op)));
        } else if is_trusted {
            log.reads.push(op);
        }
    }
    let found = log.check_safety().or_else(|| log.check_liveness());
    Outcome::from_anomaly(found, log.reads.len().min(log.acknowledged.len()))
}

#[derive(Default)]
struct Log<'h> {
    /// The position in the history at which each message was first sent.
    sent: SortedMap<(MessageId<'h>, &'h Value), usize>,
    /// The messages that honest senders have acknowledged.
    acknowledged: Vec<(MessageId<'h>, Op<'h>)>,
    /// The successful reads from honest nodes.
    reads: Vec<Op<'h>>,
    /// The first read that contains each message, and the value in it.
    delivered: SortedMap<MessageId<'h>, (Op<'h>, &'h Value)>,
}

impl Log<'_> {
    fn check_safety(&mut self) -> Option<Anomaly> {
        for &read in &self.reads {
            for (id, value) in delivered_messages(read) {
                let describe = || {
                    format!(
                        "{} delivered {} as {}",
                        node_name(read),
                        value.to_edn(),
                        format_message_id(id)
                    )
                };
                if self.sent.get(&(id, value)).is_none_or(|&start| Some(start) > read.end) {
                    return build_anomaly(
                        &FORGED_MESSAGE,
                        format!("{}, which it never sent", describe()),
                        &[read],
                    );
                }
                let (first, other) = *self.delivered.entry(id).or_insert((read, value));
                if other != value {
                    let title = format!(
                        "{}, but {} delivered {}",
                        describe(),
                        node_name(first),
                        other.to_edn()
                    );
                    return build_anomaly(&EQUIVOCATION, title, &[first, read]);
                }
            }
        }
        None
    }

    fn check_liveness(&self) -> Option<Anomaly> {
        self.reads.iter().filter(|read| read.is_final()).find_map(|&read| {
            let has: SortedSet<MessageId<'_>> =
                delivered_messages(read).map(|(id, _)| id).collect();
            let node = node_name(read);
            if let Some(&(id, send)) = self.acknowledged.iter().find(|(id, _)| !has.contains(id)) {
                let title =
                    format!("{node} never delivered {}, an honest sender", format_message_id(id));
                return build_anomaly(&UNDELIVERED, title, &[send, read]);
            }
            let (&id, &(first, _)) = self.delivered.iter().find(|(id, _)| !has.contains(id))?;
            let title = format!(
                "{} delivered {}, but {node} never did",
                node_name(first),
                format_message_id(id)
            );
            build_anomaly(&PARTIAL_DELIVERY, title, &[first, read])
        })
    }
}
