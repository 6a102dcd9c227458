//! Builds histories whose transactions are ordered only within each session, not in real time.

use squall_collections::SortedMap;

use crate::event::{Event, Kind, Process};
use crate::jsonl::ParsedHistory;
use crate::lines::Position;
use crate::problem::Problem;
use crate::value::Value;

/// A transaction that is being parsed.
#[derive(Default)]
pub(super) struct Transaction {
    /// Its reads and writes: `["r", key, value]`, `["w", key, value]`.
    pub(super) ops: Vec<Value>,
    pub(super) is_aborted: bool,
    /// The position of the first operation.
    position: Position,
}

impl Transaction {
    pub(super) fn push_read(&mut self, key: Value, value: Value) {
        self.ops.push(Value::list(["r".into(), key, value]));
    }

    pub(super) fn push_write(&mut self, key: Value, value: Value) {
        self.ops.push(Value::list(["w".into(), key, value]));
    }
}

/// The transactions in order of first appearance, each with its session.
#[derive(Default)]
pub(super) struct Sessions {
    transactions: Vec<(i64, Transaction)>,
    indices: SortedMap<(i64, i64), usize>,
    problems: Vec<Problem>,
    pub(super) comments_count: usize,
}

impl Sessions {
    /// Returns the given transaction of a session, creating it at `position` if it is new.
    pub(super) fn get_or_insert_transaction(
        &mut self,
        session: i64,
        number: i64,
        position: Position,
    ) -> &mut Transaction {
        let list = &mut self.transactions;
        let place = *self.indices.entry((session, number)).or_insert_with(|| {
            list.push((session, Transaction { position, ..Transaction::default() }));
            list.len() - 1
        });
        &mut list[place].1
    }

    /// Reports a truncated last line. Other sessions may have read its write, since the lines are
    /// not in time order.
    pub(super) fn report_truncated_line(&mut self, position: Position, line: &[u8]) {
        self.problems
            .push(Problem { hides_operations: true, ..Problem::truncated_line(position, line) });
    }

    /// Reports that the last line has no newline and was used as is.
    pub(super) fn report_missing_newline(&mut self, position: Position, line: &[u8]) {
        self.problems.push(Problem::missing_newline(position, line));
    }

    /// Converts the transactions to a history in order of first appearance, which does not imply a
    /// real-time order.
    pub(super) fn into_parsed_history(self) -> ParsedHistory {
        let (problems, lines_skipped) = (self.problems, self.comments_count);
        let mut read = ParsedHistory { problems, lines_skipped, ..ParsedHistory::default() };
        for (session, transaction) in self.transactions {
            let invoked = Value::list(transaction.ops.iter().map(without_result));
            let done = if transaction.is_aborted { Kind::Fail } else { Kind::Ok };
            let value = Value::list(transaction.ops);
            let process = Process::Client(session);
            for (kind, value) in [(Kind::Invoke, invoked), (done, value)] {
                read.lines.add(read.history.events.len(), transaction.position);
                read.history.push(Event::new(kind, process.clone(), "txn", value));
            }
        }
        read
    }
}

/// Returns an operation as it was invoked, without a read's result.
fn without_result(op: &Value) -> Value {
    match op.as_list() {
        Some([f, key, _]) if f.as_text() == Some("r") => {
            Value::list([f.clone(), key.clone(), Value::Nil])
        }
        _ => op.clone(),
    }
}
