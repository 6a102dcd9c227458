//! Assigns trace events to the rows of the message diagram.

use squall_collections::SortedMap;

use crate::run::{DeliveryOutcome, Run};

pub(super) struct Rows {
    /// The time of each row.
    pub(super) times: Vec<u64>,
    pub(super) count: usize,
    /// The row that represents all omitted messages.
    pub(super) gap: Option<usize>,
    row_by_event: SortedMap<u64, usize>,
}

impl Rows {
    /// Creates a row for the start and end of each message and fault that is drawn.
    pub(super) fn from_run(run: &Run<'_>) -> Self {
        let mut lines = SortedMap::new();
        // Events that fall within the gap get no rows of their own.
        let after =
            if run.messages_between > 0 { run.last.front().map(|it| it.sent) } else { None };
        let before = run.first.last().map_or(0, |message| message.sent.0);
        let is_drawn = |e: u64| after.is_none_or(|after| e <= before || e >= after.0);
        let is_near = |e: u64| run.span.as_ref().is_none_or(|span| span.contains(&e));
        for message in run.first.iter().chain(&run.last) {
            let end = match &message.outcome {
                DeliveryOutcome::Received(at) | DeliveryOutcome::Lost(at, _) => *at,
                DeliveryOutcome::InFlight => message.sent,
            };
            lines.extend([message.sent, end].into_iter().filter(|at| is_drawn(at.0)));
        }
        let faults = run.faults.iter().flat_map(|fault| [Some(fault.begin), fault.end]);
        lines.extend(faults.flatten().filter(|at| is_drawn(at.0) && is_near(at.0)));
        let mut rows =
            Self { times: Vec::new(), count: 0, gap: None, row_by_event: SortedMap::new() };
        for (e, at) in lines {
            if after.is_some_and(|after| after.0 == e) {
                rows.gap = Some(rows.times.len());
                rows.times.push(at);
            }
            rows.row_by_event.insert(e, rows.times.len());
            rows.times.push(at);
        }
        rows.count = rows.times.len();
        rows
    }

    pub(super) fn row(&self, e: u64) -> Option<usize> {
        self.row_by_event.get(&e).copied()
    }
}
