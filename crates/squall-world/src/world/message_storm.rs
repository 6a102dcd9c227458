//! Detects message storms, in which nodes forward everything that they receive and keep each other
//! busy forever.
//!
//! The allowed number of messages between nodes grows with the number of client requests and, to
//! permit periodic messages, with elapsed time. The limit is far above what a correct node sends,
//! and far below what would fill a disk.

use squall_node::ActorId;

use super::{End, World};
use crate::envelope::Symbol;
use crate::host::Finding;
use squall_history::format_thousands;
use squall_history::trace::Role;

/// Number of messages with the same name on one directed link between two checks.
const MESSAGES_PER_CHECK: u64 = 4_096;
/// Base allowance of messages with the same name.
const BASE_ALLOWANCE: u64 = 50_000;
/// Those two numbers in a hunt's fault-free run of programs. No retransmissions explain a burst
/// there, and a hunt repeats the run several times.
const STRICT_MESSAGES_PER_CHECK: u64 = 1_024;
const STRICT_BASE_ALLOWANCE: u64 = 3_000;
/// Additional messages with the same name allowed per link for each client message.
const ALLOWANCE_PER_REQUEST: u64 = 8;
/// Additional messages with the same name allowed per link per second.
const ALLOWANCE_PER_SECOND: u64 = 250;
/// Maximum number of links that count toward the per-second allowance.
const REGULAR_LINKS_MAX: u64 = 20;
const SECOND_NS: u64 = 1_000_000_000;

impl World {
    /// Periodically checks for a storm, and ends the run if there is one. `carried` is the link's
    /// count of messages with this name.
    #[inline(always)]
    pub(super) fn monitor_message_storm(&mut self, src: ActorId, name: Symbol, carried: u64) {
        if self.stops_on_message_storm && (carried + 1).is_multiple_of(STRICT_MESSAGES_PER_CHECK) {
            self.check_message_storm(src, name, carried);
        }
    }

    #[cold]
    fn check_message_storm(&mut self, src: ActorId, name: Symbol, carried: u64) {
        let plan = &self.plan;
        let is_strict = plan.knobs.hunt
            && plan.knobs.nodes.bin.is_some()
            && plan.events.is_empty()
            && plan.ops.to > 0;
        if !is_strict && !(carried + 1).is_multiple_of(MESSAGES_PER_CHECK) {
            return;
        }
        let counts = self.network.sent_counts_between(name, |id| {
            self.actors.get(id.index()).is_some_and(|actor| actor.role == Role::Node)
        });
        let (links, messages) = (counts.len() as u64, counts.iter().sum::<u64>());
        let requests = self.network.counts.clients.recv;
        let regular =
            links.min(REGULAR_LINKS_MAX) * ALLOWANCE_PER_SECOND * (self.now / SECOND_NS + 1);
        let base = if is_strict { STRICT_BASE_ALLOWANCE } else { BASE_ALLOWANCE };
        let allowed = base + links * ALLOWANCE_PER_REQUEST * requests + regular;
        if messages <= allowed || self.end.is_some() {
            return;
        }
        let text = self.network.symbols.text(name).to_owned();
        let finding = Finding {
            code: "SQ13",
            node: self.actor_name(src).to_owned(),
            line_no: None,
            column: None,
            raw: String::new(),
            what: format!(
                "message storm: nodes sent each other {} {text:?} messages, but exchanged only {} \
                 with clients",
                format_thousands(messages),
                format_thousands(requests)
            ),
            help: "forward a message only if it is new: keep a set of the messages already seen"
                .to_owned(),
        };
        self.record_finding(src, finding, None);
        self.end = Some(End::EventStorm);
    }
}
