//! Assigns processes to the columns of the timeline.
//!
//! After an operation with an unknown outcome, a client continues under a new process number but
//! keeps its column. The number of columns therefore equals the number of concurrent clients.

use std::collections::BTreeMap;

use squall_history::{Kind, Operation, Process};

use super::name;

pub(super) struct Columns<'h> {
    /// The heading of each column.
    pub(super) names: Vec<String>,
    /// For each operation, its column and the time in ns until the next one starts in that column.
    pub(super) places: Vec<(usize, u64)>,
    of_process: BTreeMap<&'h Process, usize>,
    /// Each column's last operation, with its completion time if its process may have ended there.
    last: Vec<(usize, Option<u64>)>,
}

impl<'h> Columns<'h> {
    pub(super) fn of(operations: &[Operation<'h>]) -> Self {
        let mut columns = Self {
            names: Vec::new(),
            places: Vec::with_capacity(operations.len()),
            of_process: BTreeMap::new(),
            last: Vec::new(),
        };
        for (place, operation) in operations.iter().enumerate() {
            let (column, begin) = (columns.find(operation), operation.invocation.time);
            if let Some((before, _)) = columns.last.get(column) {
                columns.places[*before].1 =
                    begin.saturating_sub(operations[*before].invocation.time);
            } else {
                columns.last.push((place, None));
            }
            let is_over = operation.outcome() == Kind::Info;
            let over = operation.completion.filter(|_| is_over).map(|completion| completion.time);
            columns.last[column] = (place, over);
            columns.places.push((column, u64::MAX));
        }
        columns
    }

    /// Returns the column of an operation's process. A new process reuses a vacated column.
    fn find(&mut self, operation: &Operation<'h>) -> usize {
        let process = &operation.invocation.process;
        if let Some(column) = self.of_process.get(process) {
            return *column;
        }
        let begin = operation.invocation.time;
        let is_free = |(_, over): &(usize, Option<u64>)| over.is_some_and(|over| over <= begin);
        let column = self.last.iter().position(is_free).unwrap_or(self.last.len());
        match self.names.get_mut(column) {
            Some(names) if names.ends_with('…') => {}
            Some(names) => names.push_str(", …"),
            None => self.names.push(name(process)),
        }
        self.of_process.insert(process, column);
        column
    }
}
