//! The last line of a report.

use std::sync::OnceLock;

use squall_workbench::RunVerdict;

static IS_IN_COURSE: OnceLock<fn() -> bool> = OnceLock::new();

/// Registers a test for whether the user is taking the course. Learners mistake Maelstrom's closing
/// lines for failures of the tool, so they get plain ones. Their sessions and tokens are
/// not masked.
pub fn set_course_detector(is_in_course: fn() -> bool) {
    IS_IN_COURSE.get_or_init(|| is_in_course);
    squall_terminal::secrets::set_course_detector(is_in_course);
}

pub(crate) fn is_plain() -> bool {
    IS_IN_COURSE.get().is_some_and(|is_in_course| is_in_course())
}

pub(crate) fn closing_line(verdict: RunVerdict) -> &'static str {
    match verdict {
        RunVerdict::Broken if is_plain() => "The test found a violation.",
        RunVerdict::NodeError if is_plain() => "The test found an error in a node.",
        RunVerdict::NotExercised | RunVerdict::Unknown if is_plain() => "There is no verdict yet.",
        _ => verdict.closing_line(),
    }
}
