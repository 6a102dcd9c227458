//! Lets the final writes continue the numbers of the load.
//!
//! The workload draws them before the run, far beyond any number that the load can reach. But a
//! number often names a row that `setup` has created, and an application rightly refuses others.

use std::cell::{Cell, RefCell};

use serde_json::Value;
use squall_collections::SortedMap;
use squall_workload::Request;
use squall_world::operations::{ArgumentSpec, OperationSpec};

/// The highest numbers that the load has sent.
#[derive(Default)]
pub(crate) struct Numbering {
    /// All unique numbers form one sequence, whatever their names.
    unique: Cell<u64>,
    hot_keys: RefCell<SortedMap<String, u64>>,
}

impl Numbering {
    pub(crate) fn record(&self, operations: &[OperationSpec], request: &Value) {
        // The final reads have high numbers too, but leave no data.
        let operation = operations.iter().find(|it| request["type"] == it.name && !it.read_only);
        for (name, argument) in operation.into_iter().flat_map(|it| &it.args) {
            let number = request[name].as_u64().unwrap_or(0);
            match argument {
                ArgumentSpec::UniqueNumber => self.unique.update(|it| it.max(number)),
                ArgumentSpec::HotKey { .. } => {
                    let mut keys = self.hot_keys.borrow_mut();
                    let highest = keys.entry(name.clone()).or_default();
                    *highest = number.max(*highest);
                }
                _ => {}
            }
        }
    }

    /// Returns a final write with the next unused numbers.
    pub(crate) fn renumber(&self, operations: &[OperationSpec], write: &Request) -> Request {
        let operation = operations.iter().find(|it| it.name == write.f);
        let Some(operation) = operation else { return write.clone() };
        let mut values: Value = serde_json::from_str(&write.value).unwrap_or_default();

        self.unique.update(|it| it.saturating_add(1));
        for (name, argument) in &operation.args {
            values[name] = match argument {
                ArgumentSpec::UniqueNumber => self.unique.get().into(),
                ArgumentSpec::HotKey { .. } => {
                    let mut keys = self.hot_keys.borrow_mut();
                    let highest = keys.entry(name.clone()).or_default();
                    *highest = highest.saturating_add(1);
                    (*highest).into()
                }
                _ => continue,
            };
        }
        Request::from_map(write.f, &values)
    }
}
