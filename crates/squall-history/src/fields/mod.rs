//! Normalizes histories that use nonstandard fields or omit standard ones.
//!
//! | input | interpretation |
//! |---|---|
//! | an `ok` without `f` | the function of its invocation |
//! | `"register":"x"`, `"k":"x"` | `"key":"x"` |
//! | `"input":3`, `"output":5` | `"value"` |
//! | `acquire {"lock":"L","client":"a"}` | `acquire ["L",null]` |
//! | `{"read":{"x":1}}`, `{"op":"r","key":"x","value":1}` | `["r","x",1]` |
//! | `"start":10,"end":25` and no `type` | two events |

pub(crate) mod arguments;
mod existence;
mod invocations;
mod keys;
mod locks;
mod objects;
mod omitted_steps;
mod outcomes;
mod results;
pub(crate) mod spans;
mod transactions;

use squall_collections::SortedMap;

pub use keys::{keyed_by_any_field, keyed_by_common_field};
pub use outcomes::{FailureField, LoggedOutcome, downgrade_ok_on_error, normalize_name};
pub use results::{is_known_field, leftover_result_field, returns_argument_and_result};

use crate::event::{Event, Kind, Name, Process};
use crate::jsonl::ParsedHistory;
use crate::problem::{Problem, ProblemCode};

impl ParsedHistory {
    /// Fills in each event from its nonstandard fields.
    ///
    /// # Errors
    /// Fails on the first operation whose times or argument cannot be determined.
    pub(crate) fn normalize_fields(mut self) -> Result<Self, Problem> {
        objects::flatten_objects(&mut self.history);
        if let Err(place) = arguments::normalize_arguments(&mut self.history) {
            let (event, position) = (&self.history.events[place], self.lines.position(place));
            let f = &event.f;
            let hint = format!("this `{f}` has no `value`: add its argument");
            let code = ProblemCode::E02;
            let text = event.summary();
            return Err(Problem::new(code, position.unwrap_or_default(), text.as_bytes(), &hint));
        }
        existence::normalize_existence_flags(&mut self.history);
        let has_invocation =
            |read: &Self| read.history.events.iter().any(|event| event.kind == Kind::Invoke);
        let had_invocation = has_invocation(&self);
        let mut read = self.split_operations()?;
        fill_completion_functions(&mut read.history.events);
        results::move_arguments_to_values(&mut read.history);
        locks::normalize_locks(&mut read.history);
        keys::normalize_keys(&mut read.history);
        results::move_results_to_values(&mut read.history);
        transactions::normalize_transactions(&mut read.history);
        omitted_steps::fill_omitted_steps(&mut read.history);
        if !had_invocation && has_invocation(&read) {
            read.history.mark_sorted_by_time();
        }
        Ok(read)
    }
}

/// Copies a missing function name from each completion's invocation.
fn fill_completion_functions(events: &mut [Event]) {
    let is_unnamed = |event: &Event| event.f.is_empty() && event.kind != Kind::Invoke;
    if !events.iter().any(is_unnamed) || events.iter().all(|event| event.f.is_empty()) {
        return;
    }
    let mut begun: SortedMap<Process, Name> = SortedMap::new();
    for event in events {
        if event.kind == Kind::Invoke {
            begun.insert(event.process.clone(), event.f.clone());
        } else if event.f.is_empty()
            && let Some(f) = begun.get(&event.process)
        {
            event.f = f.clone();
        }
    }
}
