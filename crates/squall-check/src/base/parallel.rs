//! Scans the events of a history, in parallel if there are many.

use std::num::NonZero;
use std::thread;

use squall_history::Event;

/// Minimum number of events that justifies a thread.
const EVENTS_PER_THREAD: usize = 100_000;

/// Splits the events into chunks and returns the result of `map` for each, in order. The number of
/// chunks depends on the machine, so the combined result must not depend on the split.
pub(crate) fn map_chunks<'h, T: Send>(
    events: &'h [Event],
    map: impl Fn(&'h [Event]) -> T + Sync,
) -> Vec<T> {
    let threads = match events.len() / EVENTS_PER_THREAD {
        0 | 1 => 1,
        most => most.min(thread::available_parallelism().map_or(1, NonZero::get)),
    };
    let (first, rest) = events.split_at(events.len() / threads);
    thread::scope(|scope| {
        let map = &map;
        let others = rest.chunks(events.len().div_ceil(threads).max(1));
        let others: Vec<_> = others.map(|part| scope.spawn(move || map(part))).collect();
        let mut all = vec![map(first)];
        for other in others {
            all.push(other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        }
        all
    })
}

/// Returns whether any event satisfies the predicate.
pub(crate) fn any_event(events: &[Event], is_it: impl Fn(&Event) -> bool + Sync) -> bool {
    map_chunks(events, |part| part.iter().any(&is_it)).into_iter().any(|is_there| is_there)
}
