//! Saves the recording of a broken rule, and tells its story.

use std::path::{Path, PathBuf};

use squall_commands::debug::{RULE_FILE, check_recording_is_on, explain_refusal, tell_story};
use squall_debugger::{Debugger, RecordingError};
use squall_terminal::files;
use squall_terminal::out::{Painter, escape_for_display, write_paragraph};
use squall_workbench::{Store, write_event_sequence};

use crate::rules::Violation;

/// Returns the path of the recording, relative to the lesson's directory.
pub(crate) fn recording_path() -> PathBuf {
    Path::new("store").join(RULE_FILE)
}

/// Records a broken rule, and saves the recording for `squall debug` and the page.
pub(crate) fn record(violation: &Violation) -> Result<Debugger, RecordingError> {
    let recording = Result::as_ref(&violation.run).map_err(Clone::clone)?.record(&[])?;
    let saved = Store::new("store")
        .create()
        .and_then(|()| files::replace(&recording_path(), recording.to_json().as_ref()));
    saved.map_err(|error| {
        RecordingError::Failed(format!("cannot write {}: {error}", recording_path().display()))
    })?;
    Ok(Debugger::new(recording))
}

/// Returns the steps that led to a broken rule, with their lines if they can be recorded.
pub(super) fn format(violation: &Violation) -> String {
    match check_recording_is_on().and_then(|()| record(violation)) {
        Ok(debugger) => {
            let mut text = String::from("\n");
            write_event_sequence(&tell_story(&debugger), Painter::stdout(), &mut text);
            text + &violation.format_log()
        }
        // A rule that only reads the learner's files has no story.
        Err(_) if violation.transcript.is_empty() && violation.full_log.is_empty() => "\n".into(),
        Err(error) => {
            let mut text = violation.format_evidence();
            write_paragraph(2, &escape_for_display(&explain_refusal(&error)), &mut text);
            text + "\n"
        }
    }
}
