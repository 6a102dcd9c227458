//! The syntax of micro-operations: `["r", key, result]`, `["w", key, value]`, `["append", key,
//! value]`.
//!
//! Some tools spell out `read` and `write`, and omit the result of a read that has none: `["r",
//! key]`. A transaction is a list of micro-operations, regardless of the operation's name.

use squall_history::{Event, History, Value};

use crate::base::parallel;

/// The kind of a micro-operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MicroOpKind {
    Read,
    Write,
    Append,
}

/// One step of a transaction, as recorded in the history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MicroOperation<'h> {
    pub function: MicroOpKind,
    pub key: &'h Value,
    /// The value written or appended, or the result of a read.
    pub value: &'h Value,
    /// Whether this is a read without a result field. If so, `value` is nil and has no meaning.
    pub is_open: bool,
}

impl<'h> MicroOperation<'h> {
    /// Parses a micro-operation. Returns `None` if the value has a different shape.
    pub(crate) fn parse(value: &'h Value) -> Option<Self> {
        let (name, key, value) = match value.as_list()? {
            [name, key, value] => (name, key, Some(value)),
            [name, key] => (name, key, None),
            _ => return None,
        };
        let function = match name.as_text()? {
            "r" | "read" => MicroOpKind::Read,
            "w" | "write" => MicroOpKind::Write,
            "append" => MicroOpKind::Append,
            _ => return None,
        };
        let is_open = value.is_none();
        let value = value.unwrap_or(&Value::Nil);
        (!is_open || function == MicroOpKind::Read).then_some(Self {
            function,
            key,
            value,
            is_open,
        })
    }
}

/// Returns whether a value is a transaction: a non-empty list of micro-operations.
pub(crate) fn is_transaction(value: &Value) -> bool {
    let is_step = |step: &Value| MicroOperation::parse(step).is_some();
    value.as_list().is_some_and(|steps| !steps.is_empty() && steps.iter().all(is_step))
}

/// Returns the write function of a history that consists only of transactions:
/// [`MicroOpKind::Append`] if any of them appends, otherwise [`MicroOpKind::Write`] if any of them
/// writes. Returns `None` if there are only reads, because those could also be key-value pairs with
/// the key `r`.
pub(crate) fn detect_write_kind(history: &History) -> Option<MicroOpKind> {
    // Most histories are not transactional, which is evident from their first events.
    let (first, rest) = history.events.split_at(history.events.len().min(SAMPLE_EVENTS));
    let mut found = most_specific_kind(first)?;
    for part in parallel::map_chunks(rest, most_specific_kind) {
        found = found.max(part?);
    }
    Some(found).filter(|found| *found != MicroOpKind::Read)
}

/// Number of events checked before the rest are scanned in parallel.
const SAMPLE_EVENTS: usize = 1_000;

/// Returns the most specific function used in these events, or `None` if any of them is not a
/// transaction.
fn most_specific_kind(events: &[Event]) -> Option<MicroOpKind> {
    let mut found = MicroOpKind::Read;
    for event in events.iter().filter(|event| event.process.is_client()) {
        let steps = match &event.value {
            Value::Nil => continue,
            value => value.as_list()?,
        };
        for step in steps {
            found = found.max(MicroOperation::parse(step)?.function);
        }
    }
    Some(found)
}
