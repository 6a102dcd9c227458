//! The advice that a check adds for a stage of the database.

use super::{Grader, StartFailure};
use crate::course::Lesson;
use crate::from_scratch::{self, ExerciseCommands};
use crate::location::read_current_lesson;
use crate::project;

impl Grader<'_> {
    /// Returns the failure of a stage whose further program has not been written yet.
    pub(super) fn find_missing_program(&self) -> Option<StartFailure> {
        let (name, dir) = (self.location.lesson.further_program()?, &self.location.dir);
        let missing = match ExerciseCommands::read(dir).ok()? {
            Some(commands) if commands.by_program().any(|(own, _)| own == name) => return None,
            Some(_) => format!("squall-run.toml has no command for {name} under [programs]"),
            None => {
                let path = project::program_path(dir, name)?;
                if dir.join(&path).exists() {
                    return None;
                }
                format!("{path} does not exist")
            }
        };
        let why = format!("This stage needs a second program:\n{missing}.");
        Some(StartFailure { why, is_running: false, is_missing: true })
    }

    /// Returns the line that leads a learner from a failure to the stage's specification.
    pub(super) fn format_spec_row(&self) -> String {
        let (lesson, dir) = (self.location.lesson, &self.location.dir);
        if !lesson.is_stage() {
            return String::new();
        }

        let (path, label) = (self.location.spec_path(), lesson.label());
        if read_current_lesson(dir).is_some_and(|current| current.number() < lesson.number()) {
            format!("  You have not started this stage: squall learn start {label}\n")
        } else if dir.join(&path).is_file() {
            format!("  spec       {path}\n")
        } else {
            format!("  spec       squall learn {label}\n")
        }
    }
}

/// Returns the command that leads from a lesson to the next stage, if there is one. `verb` follows
/// `squall learn`. An optional stage comes with the command that skips it.
pub(super) fn format_next_stage(lesson: &Lesson, verb: &str) -> Option<String> {
    let stages = from_scratch::exercise_stages(lesson).into_iter();
    let mut later = stages.skip_while(|stage| stage.name != lesson.name).skip(1);
    let command = |stage: &Lesson| format!("squall learn {verb}{}", stage.label());

    let next = later.next()?;
    Some(match later.next().filter(|_| next.is_optional()) {
        Some(after) => {
            format!("{}\n  That stage is optional. To skip it: {}", command(next), command(after))
        }
        None => command(next),
    })
}
