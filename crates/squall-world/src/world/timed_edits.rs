//! Timed edits, which hold, deliver, resend or drop an in-flight message.
//!
//! The plan gives the time of each edit, so a message's fate is known when it is sent. Until that
//! time, the run behaves as if there were no edit.

use squall_collections::sort;
use squall_history::trace::{Kind, Line};
use squall_node::{ActorId, Outgoing};

use super::network::{DeliveryState, Route, SendMetadata};
use super::{Event, HistoryRecord, RecordKind, World};
use crate::Envelope;
use crate::edit::{Edit, OutgoingMessage};
use crate::queue::Slot;

/// An edit that has matched a message.
#[derive(Clone, Debug)]
pub(super) struct MatchedEdit {
    /// The index of the edit in the plan.
    edit: usize,
    departure: SendMetadata,
    to: ActorId,
    /// The trace line on which the message was sent.
    send_line: u64,
    /// The time until which the edit is in force, in ns since the start.
    until_ns: u64,
    /// The message to resend, with its route and latency.
    resend: Option<(Outgoing, Route, u64)>,
}

/// A message that is held until the cluster heals.
#[derive(Clone, Debug)]
pub(super) struct HeldMessage {
    message: Event,
    /// The time at which the message would have arrived, in ns since the start.
    due: u64,
}

/// The fate of an edited message.
pub(super) struct EditOutcome {
    edits: Vec<(u64, MatchedEdit)>,
    send_line: u64,
    /// The time at which the message would arrive without edits.
    unedited_due: u64,
    /// The time at which the message arrives or is dropped, or `None` if it is held until the
    /// cluster heals.
    due: Option<u64>,
    transit: DeliveryState,
}

impl World {
    /// Computes the effect of the plan's timed edits on a message, or returns `None` if none apply.
    #[cold]
    pub(super) fn match_timed_edits(
        &self,
        departure: SendMetadata,
        to: ActorId,
        (send_line, due): (u64, u64),
    ) -> Option<EditOutcome> {
        self.phase?;
        let name = self.network.symbols.text(departure.name);
        let (from, dest) = (self.actor_name(departure.src), self.actor_name(to));
        let leaving = OutgoingMessage { from, to: dest, name, link_sequence: departure.k };
        let at_ns = |edit: &Edit| {
            let at_us = edit.at_us().filter(|_| edit.applies_to(leaving))?;
            Some(self.main_ns.saturating_add(at_us.saturating_mul(1_000)))
        };
        let edits = self.plan.edits.iter().enumerate();
        let mut edits: Vec<_> =
            edits.filter_map(|(at, edit)| Some((at_ns(edit)?, at, edit))).collect();
        sort::by_key(&mut edits, |(at_ns, at, _)| (*at_ns, *at));
        let mut course = EditOutcome {
            edits: Vec::new(),
            send_line,
            unedited_due: due,
            due: Some(due),
            transit: DeliveryState::InFlight,
        };
        for (at_ns, edit, what) in edits {
            let is_over = course.due.is_some_and(|due| due < at_ns);
            if at_ns < self.now || is_over || course.transit == DeliveryState::PendingDrop {
                continue;
            }
            // This edit ends any earlier hold.
            if !matches!(what, Edit::Hold(_) | Edit::Repeat(_))
                && let Some((_, held)) =
                    course.edits.iter_mut().rfind(|(_, it)| it.until_ns == u64::MAX)
            {
                held.until_ns = at_ns;
            }
            let mut touch =
                MatchedEdit { edit, departure, to, send_line, until_ns: at_ns, resend: None };
            match what {
                Edit::Hold(_) => {
                    touch.until_ns = u64::MAX;
                    course.due = None;
                }
                Edit::Deliver(_) => course.due = Some(at_ns),
                Edit::Lose(_) => {
                    (course.due, course.transit) = (Some(at_ns), DeliveryState::PendingDrop);
                }
                Edit::Repeat(_) | Edit::Drop(_) | Edit::Delay(_) => {}
            }
            course.edits.push((at_ns, touch));
        }
        (!course.edits.is_empty()).then_some(course)
    }

    /// Sends a message and schedules its timed edits.
    #[cold]
    pub(super) fn send_with_timed_edits(
        &mut self,
        departure: SendMetadata,
        message: &mut Outgoing,
        route: Route,
        course: EditOutcome,
    ) {
        let EditOutcome { edits, send_line, unedited_due, due, transit } = course;
        for (at_ns, mut touch) in edits {
            if matches!(self.plan.edits[touch.edit], Edit::Repeat(_)) {
                let took = unedited_due.saturating_sub(self.now);
                touch.resend = Some((message.clone(), route, took));
            }
            self.queue.push(at_ns, Event::ApplyEdit(Box::new(touch)));
        }
        let envelope = Envelope {
            id: departure.id,
            src: departure.src,
            dest: message.to,
            lineage: message.lineage,
            msg_id: message.msg_id,
            in_reply_to: message.in_reply_to,
            name: departure.name,
            form: message.form,
            body: std::mem::take(&mut message.body),
        };
        let line_no = self.network.posted_line;
        let link = departure.link;
        let message = Event::Deliver { envelope, sent: send_line, route, transit, link, line_no };
        match due {
            Some(due) => self.queue.push(due, message),
            None => self.held_messages.push(HeldMessage { message, due: unedited_due }),
        }
    }

    /// Applies a timed edit that is now due.
    #[cold]
    pub(super) fn apply_timed_edit(&mut self, slot: &Slot) {
        let Event::ApplyEdit(touch) = self.queue.event_mut(slot) else { return };
        let again = touch.resend.take();
        let MatchedEdit { edit, departure, to, send_line, until_ns, .. } = **touch;
        let (what, kind) = match &self.plan.edits[edit] {
            Edit::Hold(_) => ("hold", 0),
            Edit::Deliver(_) => ("deliver", 1),
            Edit::Repeat(_) => ("repeat", 2),
            Edit::Lose(_) | Edit::Drop(_) | Edit::Delay(_) => ("lose", 3),
        };
        self.edits_matched[edit] = true;
        self.history
            .push(HistoryRecord { time_ns: self.now, what: RecordKind::Edited { until_ns } });
        let name = self.network.symbols.text(departure.name).to_owned();
        let (from, dest) =
            (self.actor_name(departure.src).to_owned(), self.actor_name(to).to_owned());
        let mut line = Line::new(self.journal.next_line_number(), self.now, Kind::Note, "nemesis");
        line.what_is_done = Some(what.into());
        line.of = Some(send_line);
        line.from = Some(from.into());
        line.to = Some(dest.into());
        line.name = Some(name.as_str().into());
        line.link = Some(departure.k);
        self.journal.write_line(&line);
        self.hash_event(10, to, departure.id << 2 | kind);
        if let Some((message, route, took)) = again {
            self.network.duplicate_delays = vec![took];
            self.send_duplicates(departure, &message, route);
        }
    }

    /// Releases all held messages when the cluster heals.
    pub(super) fn release_held_messages(&mut self) {
        let now = self.now;
        for HeldMessage { message, due } in std::mem::take(&mut self.held_messages) {
            self.queue.push(due.max(now), message);
        }
        for entry in &mut self.history {
            if let RecordKind::Edited { until_ns } = &mut entry.what {
                *until_ns = if *until_ns == u64::MAX { now } else { *until_ns };
            }
        }
    }
}
