//! `queue`: the replicated work queue of `squall run queue`, with JSON messages.
//!
//! The implementation is in `systems/queue`. This module lists the anomaly that clients see when
//! each of its rules is disabled.

use squall_node::{Launcher, Sender};
use squall_queue::json_lines::{JsonLinesService, Message};
use squall_queue::service::ServiceMessage;
use squall_queue::{Queue, Rule as Law};
use squall_replica::{Options, Replicated, Service};
use squall_workload::{Dialect, gateway, replicated};

use squall_workload::rules::{self, Rule};

/// The node: `Replicated<JsonLinesService>`.
pub type Node = Replicated<JsonLinesService>;

const fn define_rule(law: Law, anomaly: &'static str, flags: &'static str) -> Rule {
    let known = law.known();
    Rule { name: known.name, without: known.without, anomaly, flags }
}

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[
    define_rule(Law::TakeAway, "two-workers", ""),
    define_rule(Law::Tokens, "late-worker", ""),
    define_rule(Law::RunOut, "lost-job", ""),
    define_rule(Law::Priorities, "wrong-priority", ""),
    define_rule(Law::Age, "order", ""),
    define_rule(Law::Delays, "too-early", ""),
    define_rule(Law::Attempts, "too-many-attempts", ""),
    define_rule(Law::DeadLetters, "lost-job", ""),
    define_rule(Law::Keys, "duplicate", ""),
    define_rule(Law::Refuse, "lost-job", ""),
    define_rule(Law::GiveBack, "lost-job", ""),
    define_rule(Law::Heartbeats, "two-workers", ""),
    define_rule(Law::KeepReserved, "lost-job", "--nemesis kill"),
];

/// Creates the node from its arguments: those of every replicated node, or `--without` and one of
/// its own rules.
///
/// # Errors
/// If an argument is unknown or invalid.
pub fn new(args: &[String]) -> Result<Node, String> {
    parse_settings(args).map(|(options, initial)| Node::new(options).with_initial_state(initial))
}

/// Launches the production node behind a gateway, with the same arguments as [`new`].
pub(super) fn launch(args: &[String]) -> Result<Launcher, String> {
    parse_settings(args)
        .map(|(options, initial)| gateway::<JsonDialect>(squall_queue::launcher(options, initial)))
}

/// The replication options, and the constructor of the initial state.
type Settings = (Options, fn() -> Queue);

fn parse_settings(args: &[String]) -> Result<Settings, String> {
    let Some(law) = rules::parse_disabled_rule(args, RULES)?.and_then(Law::find) else {
        return Ok((replicated::parse_options(args)?, Queue::default));
    };
    let needs_snapshots = law == Law::KeepReserved;
    let options =
        if needs_snapshots { replicated::with_frequent_snapshots() } else { Options::standard() };
    Ok((options, law.known().initial))
}

#[derive(Clone, Default)]
struct JsonDialect;

impl Dialect for JsonDialect {
    type Json = Message;
    type Native = ServiceMessage;

    fn request(&mut self, _: Sender, request: &Message) -> Option<ServiceMessage> {
        request.to_service_message()
    }

    fn response(&mut self, _: Sender, response: ServiceMessage) -> Message {
        let ServiceMessage::Answer(answer) = response else {
            unreachable!("a member sends only answers")
        };
        JsonLinesService::answer(answer)
    }
}
