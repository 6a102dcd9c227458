//! `squall learn start` for a session: creates a project's directory, or adds files to it.

use std::path::{Path, PathBuf};

use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stdout, shell_quote, write_paragraph};

use super::Language;
use crate::cli::StartArgs;
use crate::course::{Lesson, Session, sessions};
use crate::location::{find_course_dir, read_current_lesson, write_current_lesson};
use crate::progress::Progress;
use crate::{new, working_dir};

/// Writes the files that the directory lacks, and prints the next steps. Of the existing files,
/// only the marker is replaced.
pub(crate) fn start(lesson: &Lesson, session: Session, args: &StartArgs) -> Result<u8, Failure> {
    let (here, label) = (working_dir()?, lesson.label());
    let home = find_course_dir(&here);
    let dir = project_dir(lesson, args.dir.as_deref(), &here);
    let dir_arg = shell_quote(&relative_path(&dir, &here).to_string_lossy()).into_owned();
    let language = select_language(session, args, &dir, &home)?;
    let files = session.starter_files(language.name());
    let is_present = |name: &str| dir.join(name).symlink_metadata().is_ok();
    let previous = read_current_lesson(&dir);
    let own = session.added_files(language.name());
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
    let mut created = new::FileSet::default();
    let mut added = Vec::new();
    for (name, text) in files.iter().filter(|(name, _)| !is_present(name)) {
        created.add(&dir.join(name), text, false)?;
        added.push(*name);
    }
    write_current_lesson(&dir, lesson)?;
    created.keep();

    let before = session.project_sessions().take_while(|it| it.name != lesson.name).last();
    let mut summary = match (previous, before) {
        (None, None) => format!("Created {dir_arg} with {}.", join_paths(own.keys().copied())),
        (None, Some(before)) => format!(
            "Created {dir_arg} from the solution of {:?}, and added {}.",
            before.metadata().title,
            join_paths(own.keys().copied())
        ),
        (Some(_), _) if added.is_empty() => {
            "All files of this session are already here.".to_owned()
        }
        (Some(_), _) => {
            format!("Added {}. Your own files are unchanged.", join_paths(added.into_iter()))
        }
    };
    if let Some(before) = before.filter(|_| previous.is_some())
        && !Progress::read(&home)?.is_done(before)
    {
        summary.push_str(&format!(
            " This session builds on {:?}, which is not complete yet. To start from its \
             solution instead: squall learn start {label} --dir my-{label}",
            before.metadata().title
        ));
    }
    let mut text = String::new();
    write_paragraph(0, &summary, &mut text);
    text.push('\n');
    if dir_arg != "." {
        text.push_str(&format!("  cd {dir_arg}\n"));
    }
    text.push_str("  squall learn check     test your service\n");
    text.push_str("  squall learn play      run it, and inject faults by hand\n");
    if args.language.is_none() && previous.is_none() {
        let language = language.name();
        let mut others = super::language_names(session);
        others.retain(|name| *name != language);
        let others = others.join(", ");
        text.push_str(&format!("\nThe language is {language}; --lang also accepts {others}.\n"));
    }
    print_stdout(&text).map(|()| 0)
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
/// latest other project.
fn select_language(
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
            let latest =
                sessions().filter_map(|it| Language::detect(&home.join(it.dir_name()))).last();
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
fn join_paths<'p>(paths: impl Iterator<Item = &'p str>) -> String {
    let mut names: Vec<_> = paths.filter_map(|path| path.split_inclusive('/').next()).collect();
    names.dedup();
    match names.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}
