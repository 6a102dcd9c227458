//! The directories of debugging exercises: `squall learn start --debug` creates them.

use std::fs;
use std::path::{Path, PathBuf};

use squall_commands::test::{parse_seed_flag, random_seed};
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stdout, shell_quote, write_paragraph};

use crate::cli::StartArgs;
use crate::course::{HiddenBug, Lesson, lessons};
use crate::location::find_course_dir;
use crate::start::select_program;
use crate::{new, working_dir};

/// The file that marks the directory of an exercise, and names its lesson and its bug.
const MARKER_FILE: &str = "squall-debug.txt";

pub(crate) fn is_offered(lesson: &Lesson) -> bool {
    !HiddenBug::list(lesson).is_empty()
}

pub(crate) fn is_exercise_dir(dir: &Path) -> bool {
    read_bug(dir).is_some()
}

pub(crate) fn read_lesson(dir: &Path) -> Option<&'static Lesson> {
    read_bug(dir).map(|bug| &bug.exercise)
}

/// Returns the exercise in `dir` if it is based on `lesson`, and otherwise `lesson`.
pub(crate) fn prefer_exercise(lesson: &'static Lesson, dir: &Path) -> &'static Lesson {
    read_bug(dir).filter(|bug| bug.base.name == lesson.name).map_or(lesson, |bug| &bug.exercise)
}

/// Returns the directory in which an exercise has been started, whatever its name.
pub(crate) fn find_dir(exercise: &Lesson, course_dir: &Path) -> Option<PathBuf> {
    HiddenBug::find(exercise.name)?;

    let paths = fs::read_dir(course_dir).ok()?.flatten().map(|entry| entry.path());
    let has_exercise = |dir: &Path| read_lesson(dir).is_some_and(|it| it.name == exercise.name);
    paths.filter(|path| path.is_dir() && has_exercise(path)).min()
}

/// Writes the program of the named exercise, or of one of the named lesson's exercises.
pub(crate) fn start(args: &StartArgs) -> Result<u8, Failure> {
    let lesson = Lesson::find(&args.lesson)?;
    let here = working_dir()?;
    let home = find_course_dir(&here);
    let bug = select_bug(lesson, args, &home)?;
    let program = select_program(&bug.exercise, args, &home)?;

    let first_dir = home.join(format!("debug-{}", bug.base.name));
    let dir = match &args.dir {
        Some(dir) => dir.clone(),
        None if args.debug && !first_dir.exists() => first_dir,
        None => find_dir(&bug.exercise, &home).unwrap_or_else(|| home.join(bug.exercise.name)),
    };

    // The marker would turn the learner's own program in another language into an exercise.
    if let Some(main) = new::find_main_file(&dir) {
        return Err(Failure::cannot_create(format!(
            "{} already exists, so nothing was written; choose another directory with --dir DIR",
            main.display()
        )));
    }

    let marker =
        format!("# The lesson, and the number of its bug.\n{} {}\n", bug.base.name, bug.index);
    let mut files = new::support_files(program.language)?;
    files.push((MARKER_FILE, marker));
    // The program comes last, since it would prevent another attempt after an interruption.
    files.push((new::main_file(program.language)?, program.starter.to_owned()));
    new::create_files(&dir, &files, program.language)?.0.keep();

    let dir_arg = dir.strip_prefix(&here).unwrap_or(&dir).to_string_lossy();
    print_stdout(&format_steps(bug, program.language, &shell_quote(&dir_arg))?).map(|()| 0)
}

/// Returns the text for a learner who has fixed the bug in `dir`.
pub(crate) fn format_conclusion(dir: &Path) -> String {
    let Some(bug) = read_bug(dir) else { return String::new() };
    let mut text = String::from("\n");
    write_paragraph(2, &bug.explanation, &mut text);

    let next = bug.next().exercise.name;
    let language = new::detect_language(dir).unwrap_or("python");
    text + &format!("\n  For another bug:\n  squall learn start {next} --lang {language}\n")
}

fn read_bug(dir: &Path) -> Option<&'static HiddenBug> {
    let Ok(marker) = fs::read_to_string(dir.join(MARKER_FILE)) else {
        // The site and its downloads have only the directory's name.
        return HiddenBug::find(dir.file_name()?.to_str()?);
    };

    marker.lines().find_map(|line| {
        let (lesson, index) = line.split_once(' ')?;
        let index: usize = index.trim().parse().ok()?;
        HiddenBug::list(Lesson::find(lesson).ok()?).get(index).copied()
    })
}

fn select_bug(
    lesson: &Lesson,
    args: &StartArgs,
    home: &Path,
) -> Result<&'static HiddenBug, Failure> {
    if let Some(bug) = HiddenBug::find(lesson.name) {
        return Ok(bug);
    }
    let mut bugs = HiddenBug::list(lesson);
    if bugs.is_empty() {
        let known: Vec<_> = lessons().filter(|it| is_offered(it)).map(Lesson::label).collect();
        return Err(Failure::usage(format!("--debug is for lessons {}", known.join(", "))));
    }

    // A learner who repeats the command wants another bug.
    let seed = args.seed.as_deref().map(|text| parse_seed_flag("--seed", text)).transpose()?;
    let is_new = |bug: &&HiddenBug| find_dir(&bug.exercise, home).is_none();
    if seed.is_none() && bugs.iter().any(is_new) {
        bugs.retain(is_new);
    }

    let index = seed.unwrap_or_else(random_seed) % bugs.len() as u64;
    Ok(bugs[usize::try_from(index).unwrap_or(0)])
}

fn format_steps(bug: &HiddenBug, language: &str, dir: &str) -> Result<String, Failure> {
    let mut main = new::main_file(language)?;
    let task = format!(
        "Created {dir}. Its {main} looks correct, and passes the lesson's first test, but it has \
         one bug. Make it fail, follow the failure back to its cause, and fix that."
    );
    let mut text = String::new();
    write_paragraph(0, &task, &mut text);
    text.push_str(&format!("\n  cd {dir}\n"));

    if language == "rust" {
        text.push_str("  cargo build            compile it, also after each change\n");
        main = "target/debug/node";
    }

    let workload = bug.base.metadata().workload;
    text.push_str(&format!("  squall hunt {workload} --bin ./{main} {}\n", bug.hunt));
    text.push_str("  squall debug           follow the failure to its line\n");
    text.push_str("  squall learn check     test your fix\n");
    text.push_str("  squall learn --web     do all of this in a browser\n");
    Ok(text)
}
