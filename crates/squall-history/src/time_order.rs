//! Compares the order of events with their timestamps.

use squall_collections::{SortedMap, SortedSet, sort};

use crate::event::{Event, History, Kind, Process};
use crate::jsonl::ParsedHistory;
use crate::lines::SourceMap;
use crate::problem::{Problem, ProblemCode};
use crate::value::Value;

/// The prefix of the hint that timestamps contradict the order of events.
const ORDER_CONFLICT_HINT: &str = "`time` runs backwards";

/// The `time` and position of a completed operation's invocation.
type InvocationTime = (u64, usize);

/// Finds the first pair of operations where one precedes the other in event order, but follows it
/// by `time`.
///
/// Clients that share a log never cause this: a line may be late, but not by two whole operations.
/// Concatenated logs do.
fn find_order_conflict(events: &[Event]) -> Option<(usize, usize)> {
    if events.iter().map(|event| event.time).is_sorted() {
        return None;
    }
    // The completed operation with the latest start time.
    let mut latest: InvocationTime = (0, 0);
    // Per open operation: its invocation, and the value of `latest` at that point.
    let mut open: SortedMap<&Process, (InvocationTime, InvocationTime)> = SortedMap::new();
    let clients = events.iter().enumerate().filter(|(_, event)| event.process.is_client());
    for (place, event) in clients.filter(|(_, event)| event.time > 0) {
        match event.kind {
            Kind::Invoke => {
                open.insert(&event.process, ((event.time, place), latest));
            }
            Kind::Ok | Kind::Fail => {
                let Some((begun, before)) = open.remove(&event.process) else { continue };
                if event.time < before.0 {
                    return Some((before.1, place));
                }
                latest = latest.max(begun);
            }
            Kind::Info => {
                open.remove(&event.process);
            }
        }
    }
    None
}

/// Returns the history sorted by time. Returns `None` if it is already sorted, or if a client goes
/// back in time, as in a file with several runs.
#[must_use]
pub fn sorted_by_time(history: &History) -> Option<History> {
    if history.events.is_sorted_by_key(|event| event.time) {
        return None;
    }
    let mut last: SortedMap<&Process, u64> = SortedMap::new();
    for event in history.events.iter().filter(|event| event.process.is_client()) {
        let last = last.entry(&event.process).or_default();
        if event.time < *last {
            return None;
        }
        *last = event.time;
    }
    let mut events = history.events.clone();
    sort::by_key(&mut events, |event| event.time);
    let mut sorted = History { header: history.header.clone(), events };
    sorted.assign_event_indices();
    Some(sorted)
}

/// Returns a variant of a time-sorted history in which all operations that share a timestamp are
/// concurrent, since their order is unknown. A client with several such operations is split into
/// one client per operation. Returns `None` if no client is split.
#[must_use]
pub fn with_concurrent_ties(history: &History) -> Option<History> {
    history.header.check.get(ORDER_KEY)?;
    // Per process: how often it invoked an operation at the same timestamp as its last completion.
    let mut incarnations: SortedMap<Process, u32> = SortedMap::new();
    let mut events = Vec::with_capacity(history.events.len());
    let mut has_changed = false;
    for moment in history.events.chunk_by(|a, b| a.time == b.time) {
        let is_shared = moment.iter().any(|event| event.process != moment[0].process);
        let mut ended: SortedSet<&Process> = SortedSet::new();
        let mut named = Vec::with_capacity(moment.len());
        for event in moment {
            if event.kind != Kind::Invoke {
                ended.insert(&event.process);
            } else if is_shared && ended.contains(&event.process) {
                *incarnations.entry(event.process.clone()).or_default() += 1;
                has_changed = true;
            }
            let mut event = event.clone();
            if let Some(incarnation) = incarnations.get(&event.process) {
                event.process = event.process.with_incarnation('+', *incarnation);
            }
            named.push(event);
        }
        if is_shared {
            sort::by_key(&mut named, |event| event.kind != Kind::Invoke);
        }
        events.append(&mut named);
    }
    let mut other = History { header: history.header.clone(), events };
    other.assign_event_indices();
    has_changed.then_some(other)
}

/// Returns a variant of a time-sorted history in which events with equal timestamps are ordered to
/// free locks as early as possible: releases come first, and lasting acquisitions last.
#[must_use]
pub fn with_early_lock_releases(history: &History) -> Option<History> {
    history.header.check.get(ORDER_KEY)?;
    let mut events = Vec::with_capacity(history.events.len());
    for moment in history.events.chunk_by(|a, b| a.time == b.time) {
        let mut clients: Vec<(&Process, Vec<&Event>)> = Vec::new();
        for event in moment {
            match clients.iter_mut().find(|(process, _)| *process == &event.process) {
                Some((_, own)) => own.push(event),
                None => clients.push((&event.process, vec![event])),
            }
        }
        // First previous holders, then clients that both acquire and release, then all others.
        sort::by_key(&mut clients, |(_, own)| {
            let releases = own.iter().position(|event| event.f == "release");
            let takes = own.iter().position(|event| event.f != "release");
            match (releases, takes) {
                (Some(release), Some(take)) if release < take => 0,
                (Some(_), None) => 0,
                (Some(_), Some(_)) => 1,
                (None, _) => 2,
            }
        });
        events.extend(clients.into_iter().flat_map(|(_, own)| own).cloned());
    }
    let mut other = History { header: history.header.clone(), events };
    other.assign_event_indices();
    Some(other)
}

/// The key in a header's `check` that marks the history as sorted by time.
const ORDER_KEY: &str = "by_time";

impl History {
    /// Marks the history as sorted by time.
    pub(crate) fn mark_sorted_by_time(&mut self) {
        let known = self.header.check.as_pairs().unwrap_or_default().into_iter();
        let known = known.map(|(name, value)| (name.clone(), value.clone()));
        self.header.check = Value::map(known.chain([(ORDER_KEY.into(), true.into())]));
    }
}

impl ParsedHistory {
    /// Sorts the events by time and renumbers them.
    pub fn sort_by_time(&mut self) {
        let mut events: Vec<(usize, Event)> =
            std::mem::take(&mut self.history.events).into_iter().enumerate().collect();
        sort::by_key(&mut events, |(_, event)| event.time);
        let mut lines = SourceMap::default();
        for (place, (before, event)) in events.into_iter().enumerate() {
            lines.add(place, self.lines.position(before).unwrap_or_default());
            self.history.events.push(event);
        }
        self.lines = lines;
        self.history.assign_event_indices();
        self.problems.retain(|problem| !problem.hint.starts_with(ORDER_CONFLICT_HINT));
        self.history.mark_sorted_by_time();
    }

    /// Reports a problem (E06) if the timestamps contradict the order of events.
    pub(crate) fn check_timestamps(mut self) -> Self {
        let Some((earlier, later)) = find_order_conflict(&self.history.events) else { return self };
        let [line, position] =
            [earlier, later].map(|place| self.lines.position(place).unwrap_or((0, 0)));
        let event = &self.history.events[later];
        // A client goes back in time only if its clock was reset.
        let is_other_run = self.history.events[..later]
            .iter()
            .any(|before| before.process == event.process && before.time > event.time);
        let advice = if is_other_run {
            "if the file contains several runs, check each one separately"
        } else {
            "if the logs of several clients were concatenated, sort the lines by `time`"
        };
        let hint = format!(
            "{ORDER_CONFLICT_HINT}: this operation ended before the one on line {} began. The \
             order of the lines was used; {advice}",
            line.0
        );
        let problem = Problem::for_event(ProblemCode::E06, event.index, &event.summary(), &hint);
        self.problems.push(Problem { line: position.0, column: position.1, ..problem });
        self
    }
}
