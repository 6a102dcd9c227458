//! Builds histories from lists of timed calls, for programs that do not log events.

use squall_collections::{SortedMap, sort};

use crate::event::{Event, History, Kind, Process};
use crate::value::Value;

/// A finished call. Calls that definitely had no effect should be omitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimedCall {
    /// The thread or client. It makes one call at a time.
    pub process: i64,
    /// The function.
    pub f: &'static str,
    /// The argument.
    pub asked: Value,
    /// The value of the `ok` event: the argument, the result or both, as the checker requires.
    /// `None` if the outcome is unknown.
    pub answered: Option<Value>,
    /// The start time in nanoseconds, on a clock shared by all processes.
    pub from_ns: u64,
    /// The end time in nanoseconds.
    pub to_ns: u64,
}

impl History {
    /// Builds a history from calls in any order. Calls that meet at the same instant count as
    /// concurrent, unless they belong to one process. After a call with an unknown outcome, its
    /// process continues under a new name.
    #[must_use]
    pub fn from_calls(calls: impl IntoIterator<Item = TimedCall>) -> Self {
        let mut calls: Vec<TimedCall> = calls.into_iter().collect();
        sort::by_key(&mut calls, |call| (call.from_ns, call.to_ns));
        // Per process: the number of unknown outcomes, and the time and tie-breaking rank of its
        // last completion.
        let mut incarnations: SortedMap<i64, (u64, Option<(u64, u32)>)> = SortedMap::new();
        let mut events = Vec::new();
        for call in calls {
            let (incarnation, last) = incarnations.entry(call.process).or_default();
            let process = match *incarnation {
                0 => Process::Client(call.process),
                incarnation => {
                    Process::from_name(&format!("{} after {incarnation} unknown", call.process))
                }
            };
            // A call that starts at the instant when the process's previous call ended is ordered
            // after it.
            let begin = match *last {
                Some((ns, turn)) if ns == call.from_ns => turn + 1,
                _ => 0,
            };
            let end = if call.to_ns == call.from_ns { begin + 1 } else { 1 };
            *last = Some((call.to_ns, end));
            let (kind, value) = match call.answered {
                Some(value) => (Kind::Ok, value),
                None => {
                    *incarnation += 1;
                    (Kind::Info, call.asked.clone())
                }
            };
            let invocation = Event::new(Kind::Invoke, process.clone(), call.f, call.asked);
            events.push((begin, Event { time: call.from_ns, ..invocation }));
            let completion = Event::new(kind, process, call.f, value);
            events.push((end, Event { time: call.to_ns, ..completion }));
        }
        sort::by_key(&mut events, |(turn, event)| (event.time, *turn));
        Self::new(events.into_iter().map(|(_, event)| event))
    }
}
