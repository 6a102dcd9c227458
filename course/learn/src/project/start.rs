//! `squall learn start` for a session: creates a project's directory, or adds files to it.

use std::path::{Path, PathBuf};

use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stdout, quote_path, write_paragraph};

use super::stage::{StageStart, spec_path};
use super::{Language, go_cache};
use crate::cli::StartArgs;
use crate::course::{Lesson, Session, lessons, sessions};
use crate::location::{find_course_dir, read_current_lesson, write_current_lesson};
use crate::progress::Progress;
use crate::{new, working_dir};

/// Writes the files that the directory lacks, and prints the next steps. Of the existing files,
/// only the marker is replaced.
pub(crate) fn start(lesson: &Lesson, session: Session, args: &StartArgs) -> Result<u8, Failure> {
    let here = working_dir()?;
    let home = find_course_dir(&here);
    let dir = project_dir(lesson, args.dir.as_deref(), &here);
    let dir_arg = quote_path(&relative_path(&dir, &here));
    let language = select_language(lesson, session, args, &dir, &home)?;
    let files = session.starter_files(language.name());
    let is_present = |name: &str| dir.join(name).symlink_metadata().is_ok();
    let previous = read_current_lesson(&dir);
    let obstacle = match previous {
        Some(other) if other.dir_name() != lesson.dir_name() => Some("another project"),
        Some(_) => None,
        // An interrupted start may have left some of the files.
        None => files.iter().find_map(|(name, text)| {
            (is_present(name) && !new::is_unchanged(&dir.join(name), text)).then_some(*name)
        }),
    };
    if let Some(obstacle) = obstacle {
        return Err(Failure::cannot_create(format!(
            "{dir_arg} already contains {obstacle}, so nothing was written; choose a different \
             directory with --dir DIR"
        )));
    }

    // A learner who has reached a stage may have renamed or deleted any of the project's files.
    let has_own_layout = previous.is_some_and(|current| current.is_stage() || lesson.is_stage());
    let mut created = new::FileSet::default();
    let mut added = Vec::new();
    for (name, text) in files.iter().filter(|(name, _)| !has_own_layout && !is_present(name)) {
        created.add(&dir.join(name), text, false)?;
        added.push(*name);
    }

    let mut summary = match previous {
        None => describe_new_directory(lesson, session, language, &dir_arg),
        Some(_) if has_own_layout => {
            format!("You continue with your own code in {}.", describe_dir(&dir_arg))
        }
        Some(_) if added.is_empty() => "All files of this session are already here.".to_owned(),
        Some(_) => {
            format!("Added {}. Your own files are unchanged.", join_paths(added.into_iter()))
        }
    };
    if lesson.is_stage() {
        let stage = StageStart { stage: lesson, session, language, dir: &dir, home: &home };
        if previous.is_some_and(|current| !current.is_stage()) && stage.is_first_in_directory() {
            summary.push_str(&stage.add_library(&mut created)?);
        }
        stage.add_specifications(&mut created)?;
        let spec = spec_path(lesson);
        summary.push_str(&format!(" There is no starter: extend the program to meet {spec}."));
    }
    write_current_lesson(&dir, lesson)?;
    created.keep();

    let mut text = format_next_steps(&summary, &dir_arg);
    if previous.is_some() {
        text.push_str(&describe_missing_prerequisite(lesson, session, &home)?);
    }
    if args.language.is_none() && previous.is_none() {
        let language = language.name();
        let mut others = super::language_names(session);
        others.retain(|name| *name != language);
        let others = others.join(", ");
        text.push_str(&format!("\nThe language is {language}; --lang also accepts {others}.\n"));
    }
    if previous.is_none() && matches!(language, Language::Go) {
        text.extend(go_cache::start_in_background(&dir));
    }
    print_stdout(&text).map(|()| 0)
}

fn describe_dir(dir_arg: &str) -> &str {
    if dir_arg == "." { "this directory" } else { dir_arg }
}

fn describe_new_directory(
    lesson: &Lesson,
    session: Session,
    language: Language,
    dir_arg: &str,
) -> String {
    let own = join_paths(session.added_files(language.name()).into_keys());
    let before = session.project_sessions().take_while(|other| other.name != lesson.name).last();
    let Some(before) = before else { return format!("Created {dir_arg} with {own}.") };

    let origin = format!("Created {dir_arg} from the solution of {:?}", before.metadata().title);
    match (lesson.is_stage(), before.is_stage()) {
        (false, _) => format!("{origin}, and added {own}."),
        (true, false) => format!("{origin}, with the sample's RPC library."),
        (true, true) => format!("{origin}."),
    }
}

/// Returns a paragraph that offers the sample, if the previous lesson is not complete.
fn describe_missing_prerequisite(
    lesson: &Lesson,
    session: Session,
    home: &Path,
) -> Result<String, Failure> {
    let progress = Progress::read(home)?;
    let earlier = session.project_sessions().take_while(|other| other.name != lesson.name);
    let before = earlier.filter(|other| !other.is_optional()).last();
    let Some(before) = before.filter(|before| !progress.is_done(before)) else {
        return Ok(String::new());
    };

    let label = lesson.label();
    let (kind, origin) =
        if lesson.is_stage() { ("stage", "a sample") } else { ("session", "its solution") };
    let advice = format!(
        "This {kind} builds on {:?}, which is not complete yet. To start from {origin} instead:",
        before.metadata().title
    );
    let mut text = String::from("\n");
    write_paragraph(0, &advice, &mut text);
    Ok(text + &format!("\n  squall learn start {label} --dir my-{label}\n"))
}

fn format_next_steps(summary: &str, dir_arg: &str) -> String {
    let mut text = String::new();
    write_paragraph(0, summary, &mut text);
    text.push('\n');
    if dir_arg != "." {
        text.push_str(&format!("  cd {dir_arg}\n"));
    }
    text.push_str("  squall learn check     test your service\n");
    text + "  squall learn play      run it, and inject faults by hand\n"
}

/// Returns the project's directory, given the value of `--dir` and the current directory.
fn project_dir(lesson: &Lesson, chosen: Option<&Path>, here: &Path) -> PathBuf {
    let home = find_course_dir(here);
    let is_here = read_current_lesson(here).is_some_and(|it| it.dir_name() == lesson.dir_name());
    match chosen {
        // A second copy of a project belongs beside the first, where it shares the progress file.
        Some(name) if is_here && name.parent() == Some(Path::new("")) && name != Path::new(".") => {
            home.join(name)
        }
        Some(path) => here.join(path),
        None if is_here => here.to_owned(),
        None => home.join(lesson.dir_name()),
    }
}

/// Returns the language of the directory's code, or else the requested one, or else that of the
/// latest other project. A stage prefers that of its own project.
fn select_language(
    lesson: &Lesson,
    session: Session,
    args: &StartArgs,
    dir: &Path,
    home: &Path,
) -> Result<Language, Failure> {
    let requested =
        args.language.as_deref().map(|name| Language::parse(name, session)).transpose()?;
    match (Language::detect(dir), requested) {
        (Some(own), Some(other)) if own != other => Err(Failure::usage(format!(
            "{} has a service in {}; to start one in {}, add --dir DIR",
            dir.display(),
            own.name(),
            other.name()
        ))),
        (own, requested) => {
            let of = |other: &Lesson| Language::detect(&home.join(other.dir_name()));
            let projects = lessons().filter(|other| other.session.is_some()).chain(sessions());
            let latest =
                of(lesson).filter(|_| lesson.is_stage()).or(projects.filter_map(of).last());
            let chosen = own.or(requested).or(latest).filter(|it| session.has_starter(it.name()));
            Ok(chosen.unwrap_or(Language::Python))
        }
    }
}

/// Returns the path from `here` to `dir`, if that is short.
fn relative_path(dir: &Path, here: &Path) -> PathBuf {
    let sibling = here.parent().and_then(|parent| dir.strip_prefix(parent).ok());
    match (dir.strip_prefix(here), sibling) {
        (Ok(path), _) if path.as_os_str().is_empty() => ".".into(),
        (Ok(path), _) => path.to_owned(),
        (Err(_), Some(path)) => Path::new("..").join(path),
        (Err(_), None) => dir.to_owned(),
    }
}

/// Joins paths for use in a sentence. A directory stands for all its files.
pub(super) fn join_paths<'p>(paths: impl Iterator<Item = &'p str>) -> String {
    let mut names: Vec<_> = paths.filter_map(|path| path.split_inclusive('/').next()).collect();
    names.dedup();
    match names.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}
