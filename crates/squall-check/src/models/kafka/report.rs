//! Collects and describes the anomalies found in a log.

use squall_collections::SortedSet;
use squall_history::Value;

use super::columns::OpColumns;
use super::orders::OffsetOrders;
use crate::base::anomaly::{Anomalies, Anomaly, Class, OpRef};

/// Default limit on the number of cases listed per class.
const SHOWN_MAX: usize = 8;

/// Describes log operations for reports.
#[derive(Clone, Copy)]
pub(super) struct Reporter<'a, 'h> {
    pub columns: &'a OpColumns<'h>,
    pub orders: &'a OffsetOrders,
}

impl Reporter<'_, '_> {
    pub(super) fn op_ref(&self, op: u32) -> OpRef {
        OpRef::from_operation(&self.columns.ops[op as usize])
    }

    pub(super) fn format_client(&self, op: u32) -> String {
        self.columns.ops[op as usize].invocation.process.to_value().to_edn()
    }

    pub(super) fn message_value(&self, message: u32) -> Value {
        self.columns.messages[message as usize].value.clone()
    }

    pub(super) fn key_and_value(&self, message: u32) -> (Value, Value) {
        let key = self.columns.messages[message as usize].key;
        (self.columns.key_name(key).clone(), self.message_value(message))
    }

    /// Formats a message's key and offset, preferring the offset that `op` observed.
    pub(super) fn format_location(&self, message: u32, op: u32) -> String {
        let key = self.key_and_value(message).0;
        format!("key {}{}", key.to_edn(), self.format_offset(message, op).replace(" at", ","))
    }

    /// Formats a message's offset as ` at offset 3`, or as an empty string if it is unknown.
    pub(super) fn format_offset(&self, message: u32, op: u32) -> String {
        let key = self.columns.messages[message as usize].key;
        let mut steps = match self.columns.ops.get(op as usize) {
            Some(_) => self.columns.op_accesses(op).iter(),
            None => [].iter(),
        };
        let own = steps.find(|step| step.message == message).and_then(|step| step.offset);
        let any = || self.orders.message_entries(key, message).next().map(|entry| entry.offset);
        own.or_else(any).map_or_else(String::new, |offset| format!(" at offset {offset}"))
    }

    pub(super) fn build_anomaly(
        &self,
        class: &'static Class,
        title: String,
        ops: impl IntoIterator<Item = u32>,
        details: &[(&str, Value)],
    ) -> Anomaly {
        let ops: SortedSet<u32> = ops.into_iter().collect();
        let details = Value::record(details.iter().cloned());
        let ops = ops.into_iter().map(|op| self.op_ref(op)).collect();
        Anomaly::new(class, title, ops).with_details(details)
    }

    pub(super) fn message_anomaly(
        &self,
        class: &'static Class,
        title: String,
        ops: impl IntoIterator<Item = u32>,
        message: u32,
        more: &[(&str, Value)],
    ) -> Anomaly {
        let (key, value) = self.key_and_value(message);
        let known = [("key", key), ("value", value)];
        let details: Vec<_> = known.into_iter().chain(more.iter().cloned()).collect();
        self.build_anomaly(class, title, ops, &details)
    }
}

/// The anomalies found, grouped by class.
#[derive(Default)]
pub(super) struct Findings {
    pub anomalies: Anomalies,
    /// For each class, the number of cases and the details of those listed in the result.
    pub rows: Vec<(&'static Class, usize, Vec<Value>)>,
}

impl Findings {
    /// Adds the cases of a class.
    pub(super) fn add_cases<T>(
        &mut self,
        class: &'static Class,
        cases: &[T],
        build: impl Fn(&T) -> Anomaly,
    ) {
        self.add_cases_up_to(class, cases, SHOWN_MAX, build);
    }

    /// Adds the cases of a class, listing at most `shown_max` of them in the result.
    pub(super) fn add_cases_up_to<T>(
        &mut self,
        class: &'static Class,
        cases: &[T],
        shown_max: usize,
        build: impl Fn(&T) -> Anomaly,
    ) {
        if cases.is_empty() {
            return;
        }
        let errs = cases.iter().take(shown_max).map(|case| build(case).details).collect();
        self.rows.push((class, cases.len(), errs));
        for case in cases {
            self.anomalies.add(class, || build(case));
        }
    }

    pub(super) fn contains(&self, class: &Class) -> bool {
        self.rows.iter().any(|(found, ..)| *found == class)
    }
}
