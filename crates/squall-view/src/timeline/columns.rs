//! Assigns processes to the columns of the timeline.
//!
//! After an operation with an unknown outcome, a client continues under a new process number but
//! keeps its column. The number of columns therefore equals the number of concurrent clients.

use squall_collections::SortedMap;
use squall_history::{Kind, Operation, Process};

use super::process_name;

pub(super) struct Columns<'h> {
    /// The heading of each column.
    pub(super) names: Vec<String>,
    /// For each operation, its column and the time in ns until the next one starts in that column.
    pub(super) placements: Vec<(usize, u64)>,
    by_process: SortedMap<&'h Process, usize>,
    /// Each column's last operation, with its completion time if its process may have ended there.
    last_operations: Vec<(usize, Option<u64>)>,
}

impl<'h> Columns<'h> {
    pub(super) fn from_operations(operations: &[Operation<'h>]) -> Self {
        let mut columns = Self {
            names: Vec::new(),
            placements: Vec::with_capacity(operations.len()),
            by_process: SortedMap::new(),
            last_operations: Vec::new(),
        };
        for (place, operation) in operations.iter().enumerate() {
            let (column, begin) = (columns.assign_column(operation), operation.invocation.time);
            if let Some((before, _)) = columns.last_operations.get(column) {
                columns.placements[*before].1 =
                    begin.saturating_sub(operations[*before].invocation.time);
            } else {
                columns.last_operations.push((place, None));
            }
            let is_over = operation.outcome() == Kind::Info;
            let over = operation.completion.filter(|_| is_over).map(|completion| completion.time);
            columns.last_operations[column] = (place, over);
            columns.placements.push((column, u64::MAX));
        }
        columns
    }

    /// Returns the column of an operation's process. A new process reuses a vacated column.
    fn assign_column(&mut self, operation: &Operation<'h>) -> usize {
        let process = &operation.invocation.process;
        if let Some(column) = self.by_process.get(process) {
            return *column;
        }
        let begin = operation.invocation.time;
        let is_free = |(_, over): &(usize, Option<u64>)| over.is_some_and(|over| over <= begin);
        let column =
            self.last_operations.iter().position(is_free).unwrap_or(self.last_operations.len());
        match self.names.get_mut(column) {
            Some(names) if names.ends_with('…') => {}
            Some(names) => names.push_str(", …"),
            None => self.names.push(process_name(process)),
        }
        self.by_process.insert(process, column);
        column
    }
}
