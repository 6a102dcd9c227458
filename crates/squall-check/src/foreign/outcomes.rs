//! Operations that are recorded as `ok` but have another field that reports an error.
//!
//! | field of an `ok` | interpreted as |
//! |---|---|
//! | `"success":false`, `"ok":false`, `"acquired":false` | `fail` |
//! | `"status":409`, `"code":404`, `"status":"aborted"` | `fail`, with that as its error |
//! | `"error":"…"`, `"err":"…"`, `"status":500` | `info`, or `fail` if it only reads |

use squall_history::{Event, History, Objection, Value, doubt_success};

use crate::base::parallel;

/// Returns the name and value of the field that reports an error in an `ok` completion.
pub(crate) fn error_of_success(event: &Event) -> Option<(&str, &Value)> {
    let objection = Objection::of(event).filter(Objection::contradicts)?;
    Some((objection.field, objection.value))
}

/// Changes `ok` completions that report an error to `fail` or `info`.
pub(crate) fn doubt_successes(history: &mut History) {
    if parallel::any(&history.events, |event| Objection::of(event).is_some()) {
        let clients = history.events.iter_mut().filter(|event| event.process.is_client());
        clients.for_each(doubt_success);
    }
}
