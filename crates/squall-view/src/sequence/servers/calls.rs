//! The steps for the calls between nodes.

use std::cmp::Reverse;

use squall_collections::{SortedMap, sort};

use super::super::StepKind;
use super::abbreviation::{abbreviate, whole_statement};
use super::reasons::Reason;
use super::{STEPS, Story, format_ms, to_ms};
use crate::accesses::activity::{Activity, Kind, Outcome, Purpose, is_id, words};

const CALL_CHARS_MAX: usize = 130;
const RESULT_CHARS_MAX: usize = 70;
/// The limit on a decisive result, and on a decisive call that is not SQL.
const DECISIVE_CHARS_MAX: usize = 300;
/// A message that takes longer than this is said to be late, and so is a response.
const LATE_MS: i64 = 4;
const WAIT_MS: i64 = 20;
/// Background work within this time after a response may belong to its request.
const FOLLOW_UP_MS: i64 = 100;
/// The number of repetitions of a call that are shown.
const REPETITIONS_MAX: usize = 3;

/// Returns whether a call can explain nothing. That includes one that the server has ignored.
pub(super) fn is_housekeeping(call: &Activity) -> bool {
    match (call.purpose, call.outcome()) {
        (Purpose::Greeting, _) | (_, Some(Outcome::NotRun)) => true,
        (Purpose::Housekeeping, outcome) => {
            !matches!(outcome, Some(Outcome::Error | Outcome::Null))
        }
        _ => false,
    }
}

impl Story<'_> {
    pub(super) fn add_calls(&mut self) {
        let mut reasons = Vec::from_iter(self.activity.iter().map(|call| self.classify(call)));
        let lost = self.choose_lost_data();
        let lost_calls = lost.iter().flat_map(|lost| [lost.write, lost.witness]);
        let found = [
            lost_calls.map(|call| (call, Reason::Conflict)).collect(),
            self.conflicting_calls(),
            self.held_calls(),
            self.interrupted_calls(),
            self.calls_on_subjects(),
            self.calls_before_failure(),
        ];
        for (index, reason) in found.into_iter().flatten() {
            let call = &self.activity[index];
            if call.held || !is_housekeeping(call) {
                reasons[index] = Some(reasons[index].map_or(reason, |known| known.min(reason)));
            }
        }

        // Beside a cause, calls that are merely nearby would distract from it.
        let worst = match (lost, self.conflicts) {
            (None, []) => Reason::Undecoded,
            (Some(_), []) => Reason::WritesEvidence,
            (_, [..]) => Reason::ServesRequest,
        };

        // If a call between nodes was held up, SQLite's reads and commits would crowd that out.
        if self.conflicts.is_empty() && self.activity.iter().any(|call| call.held) {
            for (call, reason) in self.activity.iter().zip(&mut reasons) {
                let is_local = call.kind == Kind::Call && !self.events.nodes.contains(&call.to);
                reason.take_if(|reason| is_local && !call.writes() && *reason >= Reason::SameTask);
            }
        }

        let mut repetitions: SortedMap<String, Vec<(Reason, usize)>> = SortedMap::new();
        for (index, call) in self.activity.iter().enumerate() {
            if let Some(reason) = reasons[index].filter(|reason| *reason <= worst)
                && (reason <= Reason::HeldUp || !self.is_incidental(index))
            {
                let kind = format!("{:?}{}", call.request, call.template());
                repetitions.entry(kind).or_default().push((reason, index));
            }
        }

        // Of equally relevant repetitions, the first has created the state, and the latest are
        // closest to the violation.
        let mut chosen = Vec::new();
        for calls in repetitions.values_mut() {
            let first = calls.iter().min().copied();
            sort::by_key(calls, |it| (Some(*it) != first, it.0, Reverse(it.1)));
            chosen.extend(calls.iter().take(REPETITIONS_MAX).map(|it| (it.1, it.0)));
        }
        sort::ascending(&mut chosen);
        for (index, reason) in chosen {
            match self.activity[index].kind {
                Kind::File => self.add_file_access(reason, index),
                _ => self.add_call(reason, index),
            }
        }
        if let Some(lost) = lost {
            self.add_lost_data(lost);
        }
    }

    /// Adds the failure of a driver or an assertion.
    pub(super) fn add_failure(&mut self) {
        let Some(Activity { ms, node, text, .. }) = self.failure else { return };
        self.add(Reason::Essential, (*ms, usize::MAX), StepKind::Finding, node.clone(), text);
    }

    /// Without requests, only their time says which calls have led to a failure.
    fn calls_before_failure(&self) -> Vec<(usize, Reason)> {
        let (Some(failure), []) = (self.failure, &self.requests[..]) else { return Vec::new() };
        let is_shown = |call: &Activity| {
            call.kind == Kind::Call
                && (0..=failure.ms).contains(&call.ms)
                && !is_housekeeping(call)
                && call.outcome() != Some(Outcome::NoRows)
                && (call.purpose != Purpose::End || call.outcome() == Some(Outcome::Error))
        };
        let calls = self.activity.iter().enumerate().rev().filter(|(_, call)| is_shown(call));

        // The last call of the failing program has usually returned the wrong value.
        let last = calls.clone().find(|(_, call)| call.node == failure.node);
        let others = calls.take(STEPS).map(|(index, _)| (index, Reason::Related));
        others.chain(last.map(|(index, _)| (index, Reason::SameTask))).collect()
    }

    /// Returns the reason to show a call that follows from the requests that are shown.
    fn classify(&self, call: &Activity) -> Option<Reason> {
        if call.kind == Kind::Data {
            return self.is_during_request(call.ms).then_some(Reason::Undecoded);
        } else if call.kind != Kind::Call || is_housekeeping(call) {
            return None;
        }

        if let Some(request) = call.request {
            // The check reads everything, which explains nothing.
            let is_check = call.ms >= to_ms(self.events.end) && call.purpose == Purpose::Read;
            return if is_check || self.requests.iter().all(|(shown, _)| *shown != request) {
                None
            } else if call.outcome() == Some(Outcome::Error) {
                Some(Reason::Fails)
            } else if self.evidence.is_changed_by(call) {
                Some(Reason::WritesEvidence)
            } else {
                Some(Reason::ServesRequest)
            };
        }

        let arguments = || self.requests.iter().flat_map(|(_, it)| words(&it.request));
        let mut numbers = words(&call.text).filter(|word| word.parse::<u64>().is_ok());
        let mut ends = self.requests.iter().filter_map(|(_, it)| it.completion.as_ref());
        let is_follow_up = ends.any(|end| (0..FOLLOW_UP_MS).contains(&(call.ms - to_ms(end.0))));
        let is_concurrent = self.is_during_request(call.ms);
        if self.routine.contains(&call.template()) && call.is_empty() {
            None
        } else if (is_concurrent || is_follow_up)
            && numbers.any(|it| arguments().any(|own| own == it))
        {
            Some(Reason::Related)
        } else {
            (is_concurrent && !self.routine.contains(&call.template()))
                .then_some(Reason::Concurrent)
        }
    }

    /// Returns when a response reached its caller, unless that had crashed by then.
    fn delivery_ms(&self, call: &Activity) -> Option<i64> {
        let ms = call.returned_ms()?;
        let mut crashes = self.activity.iter().filter(|it| it.kind == Kind::Crash);
        (!crashes.any(|it| it.node == call.node && call.ms < it.ms && it.ms < ms)).then_some(ms)
    }

    fn add_file_access(&mut self, reason: Reason, index: usize) {
        let line = &self.activity[index];
        let text = match abbreviate(&line.data, &self.ids, RESULT_CHARS_MAX) {
            data if data.is_empty() => line.text.clone(),
            data => format!("{}: {data}", line.text),
        };
        let label = self.label(index);
        self.add(reason, (line.ms, index + 1), StepKind::Disk, line.node.clone(), &text);
        self.label_last(&label);
        self.attach_code(line);
    }

    fn add_call(&mut self, reason: Reason, index: usize) {
        let call = &self.activity[index];
        let order = index + 1;
        let is_decisive = reason <= Reason::WritesSubject;
        let request = self.describe_request(call, reason);
        let mut text = request.clone() + &describe_delay("arrives", call.ms, call.arrived_ms);
        let is_obvious = self.requests.len() == 1 && self.conflicts.is_empty();
        let label =
            if is_obvious || call.kind == Kind::Data { String::new() } else { self.label(index) };

        if let Some(response) = &call.response {
            let is_whole = is_decisive && response.outcome == Outcome::Error;
            let chars_max = if is_whole { DECISIVE_CHARS_MAX } else { RESULT_CHARS_MAX };
            let result = abbreviate(&response.text, &self.ids, chars_max);
            let delivery_ms = self.delivery_ms(call);
            let has_waited = response.ms > call.arrived_ms.unwrap_or(call.ms) + WAIT_MS;
            if has_waited {
                let name = Vec::from_iter(request.split(' ').take(2)).join(" ");
                let delay = describe_delay("arrives", response.ms, delivery_ms);
                let text = format!("{result}, in response to {name}{delay}");
                let ends = [call.to.as_str(), &call.node];

                // The calls behind a service's response say more than the response does.
                let is_minor = self.log.is_relayed(index) && !call.held && delivery_ms.is_some();
                let reason = if is_minor { reason.max(Reason::ServesRequest) } else { reason };
                self.add_message(reason, (response.ms, order), ends, delivery_ms, &text);
                self.label_last(&label);

                // Omit a blocking call that began before all the requests.
                if self.requests.first().is_some_and(|(_, it)| call.ms < to_ms(it.invoked)) {
                    return self.attach_code(call);
                }
            } else {
                if response.outcome != Outcome::Queued && !result.is_empty() && result != call.text
                {
                    text.push_str(&format!(" ⇒ {result}"));
                }
                if delivery_ms.is_none() {
                    text.push_str(" (the response never arrives)");
                } else if call.held || delivery_ms > Some(response.ms + WAIT_MS) {
                    text.push_str(&describe_delay(
                        "the response arrives",
                        response.ms,
                        delivery_ms,
                    ));
                }
            }
        } else if call.arrived_ms.is_some() && call.kind == Kind::Call {
            text.push_str(" (no response)");
        }

        self.add_message(reason, (call.ms, order), [&call.node, &call.to], call.arrived_ms, &text);
        self.label_last(&label);
        self.attach_code(call);
    }

    /// Returns the text of a call. Any part of a decisive one may be the bug, such as a missing
    /// `FOR UPDATE` at its end.
    fn describe_request(&self, call: &Activity, reason: Reason) -> String {
        if let Some(statement) =
            whole_statement(&call.text).filter(|_| reason <= Reason::WritesSubject)
        {
            statement
        } else if reason == Reason::Conflict && call.text.chars().count() <= DECISIVE_CHARS_MAX {
            call.text.clone()
        } else if call.purpose == Purpose::Script {
            abbreviate(&call.text.replace("redis.call", ""), &self.ids, 2 * CALL_CHARS_MAX)
        } else {
            abbreviate(&call.text, &self.ids, CALL_CHARS_MAX)
        }
    }

    fn add_message(
        &mut self,
        reason: Reason,
        at: (i64, usize),
        ends: [&str; 2],
        arrived_ms: Option<i64>,
        text: &str,
    ) {
        match arrived_ms {
            Some(_) => self.add(reason, at, StepKind::Message, ends.join(" → "), text),
            None => self.add(reason, at, StepKind::Lost, ends.join(" ↛ "), text),
        }
    }

    /// Names the request behind a call, or else its task, or else its connection.
    pub(super) fn label(&mut self, index: usize) -> String {
        let call = &self.activity[index];
        let task = self.log.origins[index].filter(|it| it.is_certain).map(|it| it.task);
        let is_background = task.is_some_and(|task| self.log.tasks[task].is_background);
        let request = self.requests.iter().find(|(index, _)| Some(*index) == call.request);

        if let (Some((own, request)), false) = (request, is_background) {
            let others = || self.requests.iter().filter(|(index, _)| index != own);
            let is_shared =
                |id: &str| others().any(|(_, it)| words(&it.request).any(|it| it == id));
            let id = words(&request.request).find(|word| is_id(word) && !is_shared(word));
            let name = abbreviate(id.unwrap_or(&request.client), &[], RESULT_CHARS_MAX);
            let is_retry = task.is_some_and(|task| self.log.tasks[task].is_retry);
            return if is_retry { format!("retry of {name}") } else { name };
        }

        let Some(task) = task else { return format!("connection {}", call.connection) };
        if !self.numbered_tasks.contains(&task) {
            self.numbered_tasks.push(task);
        }
        let number = self.numbered_tasks.iter().take_while(|known| **known != task).count() + 1;
        let is_request = self.log.tasks[task].request.is_some() && !is_background;
        format!("{} {number}", if is_request { "other request" } else { "task" })
    }

    fn label_last(&mut self, label: &str) {
        if let Some(last) = self.candidates.last_mut() {
            label.clone_into(&mut last.step.context);
        }
    }
}

fn describe_delay(verb: &str, sent_ms: i64, arrived_ms: Option<i64>) -> String {
    let late_ms = arrived_ms.filter(|ms| *ms > sent_ms + LATE_MS);
    late_ms.map(|ms| format!(" ({verb} at {})", format_ms(ms))).unwrap_or_default()
}
