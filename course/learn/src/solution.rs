//! `squall learn solution`: shows the sample solution of a completed lesson.

use crate::cli::SolutionArgs;
use crate::course::HiddenBug;
use crate::location::LessonLocation;
use crate::progress::Progress;
use crate::start::program_in_language;
use crate::{new, project};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_paged;

/// Prints the sample solution.
pub(crate) fn run(args: &SolutionArgs) -> Result<u8, Failure> {
    let place = LessonLocation::find(args.lesson.as_deref())?;
    let lesson = HiddenBug::find(place.lesson.name).map_or(place.lesson, |bug| bug.base);
    let title = lesson.metadata().title;
    if !lesson.has_exercise() {
        let text = format!("{title:?} has no program; its answers are in the text");
        return Err(Failure::usage(text));
    }
    if !args.anyway && !Progress::read(&place.course_dir)?.is_done(lesson) {
        return Err(Failure::usage(format!(
            "{title:?} is not complete yet: squall learn check gives a hint for your \
             program; to see the solution now, add --anyway"
        )));
    }
    if let Some(session) = lesson.session {
        return project::show_solution(session, &place.dir, args.language.as_deref());
    }
    let own = new::detect_language(&place.dir).and_then(|language| lesson.program(language));
    let program = match &args.language {
        Some(language) => program_in_language(lesson, language)?,
        None => own.unwrap_or(&lesson.programs[0]),
    };
    print_paged(program.solution).map(|()| 0)
}
