//! `chat`: the replicated chat of `squall run chat`, with JSON messages.
//!
//! The implementation is in `systems/chat`. This module lists the anomaly that clients see when
//! each of its rules is disabled.

use squall_chat::json_lines::{JsonLinesService, JsonMessage};
use squall_chat::service::ServiceMessage;
use squall_chat::{Chat, Rule as Law};
use squall_node::{Launcher, Sender};
use squall_replica::{Options, Replicated, Service};
use squall_workload::{Dialect, gateway, replicated};

use squall_workload::rules::{self, Rule};

/// The node: `Replicated<JsonLinesService>`.
pub type Node = Replicated<JsonLinesService>;

const fn rule(law: Law, anomaly: &'static str, flags: &'static str) -> Rule {
    let known = law.known();
    Rule { name: known.name, without: known.without, anomaly, flags }
}

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[
    rule(Law::Ids, "duplicate", ""),
    rule(Law::OwnIds, "inconsistent-offsets", ""),
    rule(Law::Count, "skipped-message", ""),
    rule(Law::NextPart, "skipped-message", ""),
    rule(Law::After, "repeated-message", ""),
    rule(Law::Keep, "skipped-message", ""),
    rule(Law::KeepLast, "skipped-message", "--nemesis kill"),
    rule(Law::KeepCount, "inconsistent-offsets", "--nemesis kill"),
    rule(Law::Sender, "wrong-sender", ""),
    rule(Law::OwnCount, "skipped-message", ""),
    rule(Law::FirstPlace, "inconsistent-offsets", ""),
    rule(Law::Append, "inconsistent-offsets", ""),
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
        .map(|(options, initial)| gateway::<JsonDialect>(squall_chat::launcher(options, initial)))
}

/// The replication options, and the constructor of the initial state.
type Settings = (Options, fn() -> Chat);

fn parse_settings(args: &[String]) -> Result<Settings, String> {
    let Some(law) = rules::parse_disabled_rule(args, RULES)?.and_then(Law::find) else {
        return Ok((replicated::parse_options(args)?, Chat::newest));
    };
    let needs_snapshots = matches!(law, Law::KeepLast | Law::KeepCount);
    let options =
        if needs_snapshots { replicated::with_frequent_snapshots() } else { Options::standard() };
    Ok((options, law.known().initial))
}

#[derive(Clone, Default)]
struct JsonDialect;

impl Dialect for JsonDialect {
    type Json = JsonMessage;
    type Native = ServiceMessage;

    fn request(&mut self, _: Sender, request: &JsonMessage) -> Option<ServiceMessage> {
        request.to_service_message()
    }

    fn response(&mut self, _: Sender, response: ServiceMessage) -> JsonMessage {
        let ServiceMessage::Answer(answer) = response else {
            unreachable!("a member sends only answers")
        };
        JsonLinesService::answer(answer)
    }
}
