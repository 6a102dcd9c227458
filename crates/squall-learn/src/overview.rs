//! `squall learn`: lists the lessons, the learner's progress and the next step.

use crate::course::{CoursePart, Lesson, LessonMetadata, PARTS, PROJECTS};
use crate::learning_paths::{LearningPath, MEETING_FORMAT, PATHS, Section};
use crate::location::find_course_dir;
use crate::progress::{Progress, STARS_MAX};
use crate::working_dir;
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_stdout, write_paragraph};
use squall_terminal::suggestions::unknown_name_message;

/// The value of `--path` that returns to the whole course.
const WHOLE_COURSE: &str = "all";

/// Saves the chosen path for later commands in this directory.
pub(crate) fn select_learning_path(name: &str) -> Result<(), Failure> {
    let name = name.to_lowercase();
    let known: Vec<_> = PATHS.iter().map(|path| path.name).chain([WHOLE_COURSE]).collect();
    if !known.contains(&name.as_str()) {
        return Err(Failure::usage(unknown_name_message("path", &name, &known)));
    }
    let mut progress = Progress::read(&find_course_dir(&working_dir()?))?;
    let chosen = (name != WHOLE_COURSE).then_some(name);
    if std::mem::replace(&mut progress.learning_path, chosen) == progress.learning_path {
        return Ok(());
    }
    progress.write()
}

/// Returns the chosen path, if there is one.
pub(crate) fn selected_learning_path(progress: &Progress) -> Option<&'static LearningPath> {
    PATHS.iter().find(|path| Some(path.name) == progress.learning_path.as_deref())
}

/// Returns the sections of the chosen path, or else of the whole course.
pub(crate) fn sections(progress: &Progress) -> Vec<Section> {
    let of_part = |part: &CoursePart| Section {
        title: part.title,
        lessons: part.lessons().collect(),
        command: "",
    };
    let all =
        || PARTS.iter().map(of_part).chain(PROJECTS.iter().map(Section::from_project)).collect();
    let mut sections = selected_learning_path(progress).map_or_else(all, LearningPath::sections);
    sections.retain(|section| !section.lessons.is_empty());
    sections
}

/// Prints the lessons of the chosen path, or else all lessons.
pub(crate) fn run() -> Result<u8, Failure> {
    let progress = Progress::read(&find_course_dir(&working_dir()?))?;
    let (mut text, sections) = (String::new(), sections(&progress));
    if let Some(path) = selected_learning_path(&progress) {
        text.push('\n');
        write_paragraph(2, path.description, &mut text);
    }
    for section in &sections {
        write_heading(section.title, &mut text);
        section.lessons.iter().for_each(|lesson| write_lesson_row(lesson, &progress, &mut text));
        if !section.command.is_empty() {
            write_paragraph(11, &format!("squall test {}", section.command), &mut text);
        }
    }
    selected_learning_path(&progress).inspect(|path| write_meetings(path, &mut text));
    if let Some(LearningPath { name, .. }) = selected_learning_path(&progress) {
        text.push_str(&format!(
            "\n  You are on the {name} path. To list all lessons: squall learn --path \
             {WHOLE_COURSE}\n"
        ));
    }
    let listed: Vec<_> = sections.into_iter().flat_map(|section| section.lessons).collect();
    text.push_str(&format_next_steps(&listed, &progress));
    print_stdout(&text).map(|()| 0)
}

fn write_meetings(path: &LearningPath, text: &mut String) {
    if !path.meetings.is_empty() {
        write_heading("For a study group: six two-hour meetings", text);
        write_paragraph(4, MEETING_FORMAT, text);
    }
    for (meeting, number) in path.meetings.iter().zip(1..) {
        text.push_str(&format!("\n    {number}. {}\n", meeting.title));
        write_paragraph(7, &format!("{} {}", meeting.agenda, meeting.question), text);
    }
}

fn write_heading(title: &str, text: &mut String) {
    text.push_str(&format!("\n  {}\n", Painter::stdout().bold(title)));
}

/// The width of the title column.
const TITLE_WIDTH: usize = 34;

fn write_lesson_row(lesson: &Lesson, progress: &Progress, text: &mut String) {
    let paint = Painter::stdout();
    let LessonMetadata { title, minutes, .. } = lesson.metadata();
    let mark = if progress.is_done(lesson) { paint.success("✓") } else { " ".to_owned() };
    let reached = match progress.stars(lesson) {
        0 => paint.faint(&format!("{minutes} min")),
        stars => format_stars(stars),
    };
    text.push_str(&format!("  {mark} {:>3}  {title:<TITLE_WIDTH$} {reached}\n", lesson.label()));
}

/// Formats a star count, such as `★★☆`.
pub(crate) fn format_stars(stars: u8) -> String {
    "★".repeat(stars.into()) + &"☆".repeat((STARS_MAX - stars.min(STARS_MAX)).into())
}

/// Returns the lesson to take next. If some were skipped, that follows the last completed one.
pub(crate) fn next_lesson<'l>(listed: &[&'l Lesson], progress: &Progress) -> Option<&'l Lesson> {
    let last = listed.iter().rposition(|lesson| progress.is_done(lesson)).unwrap_or(0);
    listed[last..].iter().chain(listed).copied().find(|lesson| !progress.is_done(lesson))
}

/// Summarizes the remaining work and gives the command for the next lesson.
fn format_next_steps(listed: &[&Lesson], progress: &Progress) -> String {
    let left: Vec<_> = listed.iter().filter(|lesson| !progress.is_done(lesson)).collect();
    let minutes: u32 = left.iter().map(|lesson| lesson.metadata().minutes).sum();
    let done = listed.len() - left.len();
    let Some(first) = next_lesson(listed, progress) else {
        return format!("\n  All {} lessons are complete.\n", listed.len());
    };
    format!(
        "\n  {done} of {} done, about {} hours left\n\n  next  squall learn {}\n",
        listed.len(),
        minutes.div_ceil(60),
        first.label()
    )
}
