//! Carries out the plan's [late deliveries](crate::LateDelivery).

use squall_history::trace::{Kind, Line, Role};
use squall_node::{ActorId, Outgoing};

use super::network::{DeliveryState, Route, SendMetadata};
use super::{Event, HistoryRecord, RecordKind, World};
use crate::{Envelope, LateDelivery};

/// Maximum total size of the retained messages. Later messages cannot be delivered late.
const RETAINED_BYTES_MAX: usize = 64 << 20;

/// The planned deliveries, and the messages that they may need.
#[derive(Clone, Debug)]
pub(super) struct LateDeliveries {
    pub(super) planned: Vec<LateDelivery>,
    retained: Vec<RetainedMessage>,
    bytes: usize,
}

#[derive(Clone, Debug)]
struct RetainedMessage {
    departure: SendMetadata,
    message: Outgoing,
    /// The trace line on which the message was sent.
    send_line: u64,
}

impl LateDeliveries {
    pub(super) const fn new(planned: Vec<LateDelivery>) -> Self {
        Self { planned, retained: Vec::new(), bytes: 0 }
    }
}

impl World {
    /// Retains a message that is being sent if it may be delivered late. Returns the time of that
    /// delivery if it replaces the usual one.
    #[cold]
    pub(super) fn retain_for_late_delivery(
        &mut self,
        departure: SendMetadata,
        message: &Outgoing,
    ) -> Option<u64> {
        let is_node =
            |id: ActorId| self.actors.get(id.index()).is_some_and(|it| it.role == Role::Node);
        let size = size_of::<RetainedMessage>() + message.body.len();
        if !is_node(departure.src)
            || !is_node(message.to)
            || self.late_deliveries.bytes + size > RETAINED_BYTES_MAX
        {
            return None;
        }
        let planned = self.late_deliveries.planned.iter();
        let mut planned =
            planned.filter(|it| self.matches_late_delivery(it, departure, message.to)).peekable();
        // In a steered run, any message may be chosen later.
        if planned.peek().is_none() && self.observations.is_none() {
            return None;
        }
        let due = planned.find(|it| !it.copy).map(|it| self.main_ns + it.at_us * 1_000);
        self.late_deliveries.bytes += size;
        let send_line = self.journal.next_line_number();
        self.late_deliveries.retained.push(RetainedMessage {
            departure,
            message: message.clone(),
            send_line,
        });
        due.filter(|due| *due >= self.now && self.phase.is_some())
    }

    /// Returns the body of a message between two nodes, if it was retained while observing.
    #[must_use]
    pub fn retained_body(&self, id: u64) -> Option<&[u8]> {
        let retained = &self.late_deliveries.retained;
        let index = retained.binary_search_by_key(&id, |it| it.departure.id).ok()?;
        Some(&retained[index].message.body)
    }

    fn matches_late_delivery(
        &self,
        late: &LateDelivery,
        departure: SendMetadata,
        to: ActorId,
    ) -> bool {
        late.k == departure.k
            && late.from == self.actor_name(departure.src)
            && late.to == self.actor_name(to)
            && late.name == self.network.symbols.text(departure.name)
    }

    /// Schedules one late delivery of the plan.
    pub(super) fn schedule_late_delivery(&mut self, index: usize) {
        let due = self.main_ns + self.late_deliveries.planned[index].at_us * 1_000;
        self.queue.push_planned(due, Event::LateDelivery(index));
    }

    /// Delivers a message late, unless it has not been sent.
    #[cold]
    pub(super) fn deliver_late(&mut self, index: usize) {
        let late = self.late_deliveries.planned[index].clone();
        let mut retained = self.late_deliveries.retained.iter();
        let found =
            retained.rfind(|it| self.matches_late_delivery(&late, it.departure, it.message.to));
        let Some(RetainedMessage { departure, message, mut send_line }) = found.cloned() else {
            return;
        };
        let what = RecordKind::Edited { until_ns: self.now };
        self.history.push(HistoryRecord { time_ns: self.now, what });
        let mut line = Line::new(self.journal.next_line_number(), self.now, Kind::Note, "nemesis");
        line.what_is_done = Some(if late.copy { "repeat" } else { "deliver" }.into());
        (line.of, line.link) = (Some(send_line), Some(late.k));
        (line.from, line.to) = (Some(late.from.into()), Some(late.to.into()));
        line.name = Some(late.name.into());
        self.journal.write_line(&line);
        self.hash_event(11, message.to, departure.id);
        if late.copy {
            send_line = self.journal.next_line_number();
            self.trace_send((departure, 1), &message, (self.now, None));
        }
        self.network.body_bytes += message.body.len();
        let envelope = Envelope {
            id: departure.id,
            src: departure.src,
            dest: message.to,
            lineage: if late.copy { message.lineage.child(1) } else { message.lineage },
            msg_id: message.msg_id,
            in_reply_to: message.in_reply_to,
            name: departure.name,
            form: message.form,
            body: message.body,
        };
        // The message has left its link, so no partition applies.
        let (route, transit, link) = (Route::Servers, DeliveryState::Arrived, departure.link);
        let delivery =
            Event::Deliver { envelope, sent: send_line, route, transit, link, line_no: 0 };
        self.queue.push(self.now, delivery);
    }
}
