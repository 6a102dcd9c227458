//! Validates the `src` and `dest` of the messages that a process prints.
//!
//! A node may forward a message unchanged, keeping the original sender's `src`. Any other message
//! with another actor's `src` is an error, and so is a reply that a node sends to itself.

use squall_collections::{SortedMap, sort};
use squall_history::trace::Role;
use squall_node::{ActorId, EventNo, Form, Lineage, Outgoing, draw_key};

use super::outputs::UNSOLICITED;
use super::{State, World};
use crate::host::{Finding, Notice, PrintedMessage};

const DOMAIN_PRINTED: u64 = 0x7370_6f6b_656e_0001;
/// Maximum number of actors suggested when a message has an unknown recipient.
const SUGGESTIONS_MAX: usize = 5;

/// An instant, and the number of messages that programs have sent on each link at that time.
///
/// In a hunt, a message's latency and faults depend on its link and its time, instead of the number
/// of all earlier messages. Removing one request then leaves the others' messages alone, so a plan
/// shrinks much further. Other plans keep the original keys, on which their hashes depend.
pub(super) type InstantSendCounts = (u64, SortedMap<(ActorId, ActorId), u64>);

/// The reason that a message's `src` or `dest` is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AddressError {
    /// A reply whose sender is a client: `src` and `dest` were copied from the request without
    /// being swapped.
    NotSwapped,
    /// A reply from a node to itself, although it never sent itself a request.
    ToItself,
    /// A message whose `src` is another actor that never sent it to this node.
    WrongSender,
}

impl World {
    /// Validates and posts a message that a process has printed.
    pub(super) fn handle_printed_message(&mut self, printed: PrintedMessage) {
        if self.check_printed_assertion(&printed)
            || self.record_shown_state(&printed)
            || self.belongs_to_probe(&printed.src, &printed.dest)
        {
            return;
        }
        let Some(&from) = self.names.get(printed.src.as_str()) else {
            let what = format!("the message is from {:?}, which does not exist", printed.src);
            let help = "set src to the node_id from init, or keep the original src when \
                 forwarding a message unchanged";
            return self.report_undeliverable(&printed, what, help);
        };
        let from = if self.twins.identity(printed.by) == from { printed.by } else { from };
        let to = self.names.get(printed.dest.as_str()).copied();
        if let Some(why) = self.check_addresses(&printed, from, to) {
            self.report_misaddressed(&printed, why);
            if why != AddressError::WrongSender {
                self.network.counts.undeliverable += 1;
                return;
            }
        }
        let Some(to) = to else {
            let what = format!("the message is for {:?}, which does not exist", printed.dest);
            let near = self.similar_actor_names(&printed.dest);
            let help = format!("known actors: {near}; a reply goes to the src of its request");
            return self.report_undeliverable(&printed, what, &help);
        };
        let receiver = &self.actors[to.index()];
        if let Some(monitoring) = &mut self.monitoring {
            monitoring.add_send(&self.actors[printed.by.index()], receiver, &printed.body);
        }
        if receiver.state == State::Gone {
            // A late reply to a client that has disconnected is not an error.
            self.network.counts.undeliverable += 1;
            return;
        }
        let is_served = matches!(receiver.role, Role::Client | Role::Service);
        if is_served && printed.form == Form::Json && printed.body.first() != Some(&b'{') {
            let what = format!("the body of the message to {} is not a JSON object", printed.dest);
            let help = "a body is {\"type\":…,\"in_reply_to\":…} plus the workload's fields";
            return self.report_undeliverable(&printed, what, help);
        }
        self.track_request(&printed, from, to);
        self.send_printed_message(printed, from, to);
    }

    fn send_printed_message(&mut self, printed: PrintedMessage, from: ActorId, to: ActorId) {
        let PrintedMessage { by, name, msg_id, in_reply_to, form, body, line_no, .. } = printed;
        let lineage = self.next_printed_message_lineage(by, to);
        let mut message = Outgoing {
            to,
            msg_id,
            in_reply_to,
            name: name.into(),
            form,
            body,
            cause: EventNo(0),
            lineage: Lineage(lineage),
            held_from: None,
        };
        // Findings about a forwarded message blame its original sender, so this line number does
        // not apply.
        let is_own = by == from;
        self.network.posted_line = u32::try_from(line_no).ok().filter(|_| is_own).unwrap_or(0);
        self.send_message(from, &mut message, None);
        self.network.posted_line = 0;
    }

    /// Returns the key for the random draws about a program's next message.
    fn next_printed_message_lineage(&mut self, by: ActorId, to: ActorId) -> u64 {
        let seed = self.plan.seed;
        let Some((at_ns, counts)) = &mut self.printed_now else {
            let actor = &mut self.actors[by.index()];
            actor.printed_count += 1;
            return draw_key(seed, DOMAIN_PRINTED, u64::from(by.0), actor.printed_count);
        };
        if std::mem::replace(at_ns, self.now) != self.now {
            counts.clear();
        }
        let count = counts.entry((by, to)).or_default();
        *count += 1;
        let link = draw_key(seed, DOMAIN_PRINTED, u64::from(by.0), u64::from(to.0));
        draw_key(link, DOMAIN_PRINTED, self.now, *count)
    }

    /// Returns the reason that a message's `src` or `dest` is invalid, if any.
    fn check_addresses(
        &mut self,
        printed: &PrintedMessage,
        from: ActorId,
        to: Option<ActorId>,
    ) -> Option<AddressError> {
        let by = printed.by;
        let is_answer = printed.in_reply_to.is_some();
        if from == by {
            let is_to_itself = is_answer && to == Some(by) && !self.network.has_sent(by, by);
            return is_to_itself.then_some(AddressError::ToItself);
        }
        if is_answer && self.actors[from.index()].role == Role::Client {
            return Some(AddressError::NotSwapped);
        }
        let mut copies = [Some(from), self.twins.twin(from)].into_iter().flatten();
        let is_forwarded =
            copies.any(|src| self.network.has_sent_message_type(src, by, &printed.name));
        (!is_forwarded).then_some(AddressError::WrongSender)
    }

    /// Reports a misaddressed message. During setup the lost message is the reply to `init`, so the
    /// node cannot take part in the run.
    fn report_misaddressed(&mut self, printed: &PrintedMessage, why: AddressError) {
        let PrintedMessage { by, src, dest, .. } = printed;
        let me = self.actor_name(*by);
        let (what, help) = match why {
            AddressError::NotSwapped => (
                format!("{me} replied with src {src} and dest {dest}: they were not swapped"),
                "in a reply, dest is the src of the request, and src is the node's own id",
            ),
            AddressError::ToItself => (
                format!("{me} replied to itself: the dest of its reply is {dest}"),
                "the dest of a reply is the src of its request",
            ),
            AddressError::WrongSender => (
                format!("{me} sent a message as {src}"),
                "a node must send messages under its own id: set src to the node_id from init",
            ),
        };
        let is_setup = self.phase.is_none();
        let code = if is_setup { "SQ03" } else { "SQ04" };
        self.record_finding(*by, message_finding(code, me, printed, (what, help)), None);
        if is_setup {
            self.notify_clients(*by, Notice::Misaddressed, UNSOLICITED);
        }
    }

    pub(super) fn report_undeliverable(
        &mut self,
        printed: &PrintedMessage,
        what: String,
        help: &str,
    ) {
        self.network.counts.undeliverable += 1;
        let finding = message_finding("SQ04", self.actor_name(printed.by), printed, (what, help));
        self.record_finding(printed.by, finding, None);
    }

    /// Lists the actors whose names are closest to `name`.
    fn similar_actor_names(&self, name: &str) -> String {
        let mut known: Vec<&str> = self
            .actors
            .iter()
            .filter(|actor| actor.state != State::Gone && actor.role != Role::Fault)
            .map(|actor| &*actor.name)
            .collect();
        let wanted = name.to_lowercase();
        sort::by_key(&mut known, |known| {
            (!wanted.contains(known), known.len().abs_diff(wanted.len()))
        });
        known.truncate(SUGGESTIONS_MAX);
        known.join(", ")
    }
}

fn message_finding(
    code: &'static str,
    node: &str,
    printed: &PrintedMessage,
    (what, help): (String, &str),
) -> Finding {
    Finding {
        code,
        node: node.to_owned(),
        line_no: Some(printed.line_no),
        column: None,
        raw: reconstruct_line(printed),
        what,
        help: help.to_owned(),
    }
}

/// Reconstructs the line that a message was probably printed as, truncating its body.
fn reconstruct_line(printed: &PrintedMessage) -> String {
    const SHOWN_BYTES_MAX: usize = 200;
    let PrintedMessage { src, dest, body, .. } = printed;
    let body = String::from_utf8_lossy(&body[..body.len().min(SHOWN_BYTES_MAX)]);
    format!("{{\"src\":{src:?},\"dest\":{dest:?},\"body\":{body}}}")
}
