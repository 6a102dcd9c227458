//! Operations that are recorded as `ok` but have another field that reports an error.
//!
//! | field of an `ok` | interpreted as |
//! |---|---|
//! | `"success":false`, `"ok":false`, `"acquired":false` | `fail` |
//! | `"status":409`, `"code":404`, `"status":"aborted"` | `fail`, with that as its error |
//! | `"error":"…"`, `"err":"…"`, `"status":500` | `info`, or `fail` if it only reads |

use squall_history::{Event, FailureField, History, Value, downgrade_ok_on_error};

use crate::base::parallel;

/// Returns the name and value of the field that reports an error in an `ok` completion.
pub(crate) fn error_field(event: &Event) -> Option<(&str, &Value)> {
    let objection = FailureField::find(event).filter(FailureField::contradicts_ok)?;
    Some((objection.field, objection.value))
}

/// Changes `ok` completions that report an error to `fail` or `info`.
pub(crate) fn downgrade_errored_successes(history: &mut History) {
    if parallel::any_event(&history.events, |event| FailureField::find(event).is_some()) {
        let clients = history.events.iter_mut().filter(|event| event.process.is_client());
        clients.for_each(downgrade_ok_on_error);
    }
}
