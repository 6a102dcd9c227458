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

mod answers;
pub(crate) mod arguments;
mod asked;
mod endings;
mod found;
mod keys;
mod locks;
mod objects;
mod short;
pub(crate) mod spans;
mod transactions;

pub use answers::{is_known_field, returns_beside_argument, unread_answer};
pub use endings::{Ending, Objection, doubt_success, letters, says_error};
pub use keys::{by_other_field, by_usual_field};

use std::collections::BTreeMap;

use crate::event::{Event, Kind, Name, Process};
use crate::jsonl::Read;
use crate::problem::{Problem, ProblemCode};

impl Read {
    /// Fills in each event from its nonstandard fields.
    ///
    /// # Errors
    /// Fails on the first operation whose times or argument cannot be determined.
    pub(crate) fn take_fields(mut self) -> Result<Self, Problem> {
        objects::take(&mut self.history);
        if let Err(place) = arguments::take(&mut self.history) {
            let (event, position) = (&self.history.events[place], self.lines.of(place));
            let f = &event.f;
            let hint = format!("this `{f}` has no `value`: add its argument");
            let code = ProblemCode::E02;
            let text = event.text();
            return Err(Problem::new(code, position.unwrap_or_default(), text.as_bytes(), &hint));
        }
        found::take(&mut self.history);
        let has_invocation =
            |read: &Self| read.history.events.iter().any(|event| event.kind == Kind::Invoke);
        let is_whole = has_invocation(&self);
        let mut read = self.split_operations()?;
        name_completions(&mut read.history.events);
        answers::take_arguments(&mut read.history);
        locks::take(&mut read.history);
        keys::take(&mut read.history);
        answers::take(&mut read.history);
        transactions::take(&mut read.history);
        short::take(&mut read.history);
        if !is_whole && has_invocation(&read) {
            read.history.order_by_time();
        }
        Ok(read)
    }
}

/// Copies a missing function name from each completion's invocation.
fn name_completions(events: &mut [Event]) {
    let is_unnamed = |event: &Event| event.f.is_empty() && event.kind != Kind::Invoke;
    if !events.iter().any(is_unnamed) || events.iter().all(|event| event.f.is_empty()) {
        return;
    }
    let mut begun: BTreeMap<Process, Name> = BTreeMap::new();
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
