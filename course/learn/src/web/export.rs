//! `squall learn --web --out DIR`: writes the course as a static site, which works from disk and
//! below any URL prefix.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use squall_terminal::exit::{ENVIRONMENT, Failure};
use squall_terminal::files;
use squall_terminal::out::{StatusLine, escape_for_display, print_stderr, print_stdout};

use super::recordings::{RUNS_DIR, Recording, record_demos};
use super::{Site, assets, code, front_page, install, page, path_page};
use crate::course::{HiddenBug, lessons, sessions};
use crate::guides::GUIDES;
use crate::progress::Progress;

/// The file that marks a directory as an earlier export, whose files may be replaced.
const MARKER: &str = ".squall-course";

/// Writes the site. With `only`, the runs of all other pages are not recorded.
pub(crate) fn export(dir: &Path, only: Option<&str>, has_engine: bool) -> Result<u8, Failure> {
    let is_in_use = fs::read_dir(dir).is_ok_and(|mut files| files.next().is_some());
    if is_in_use && !dir.join(MARKER).exists() {
        return Err(Failure::cannot_create(format!(
            "--out {}: the directory has other files, so nothing was written; choose a new one",
            dir.display()
        )));
    }

    // An interrupted `write_file` would leave a temporary file in an unmarked directory.
    fs::create_dir_all(dir).and_then(|()| fs::write(dir.join(MARKER), "")).map_err(|error| {
        Failure::cannot_create(format!("cannot write to {}: {error}", dir.display()))
    })?;
    let (recordings, failure_count) = write_recordings(dir, only, has_engine)?;
    write_pages(dir, Site::Exported { recordings: &recordings, has_engine })?;
    print_stdout(&format!(
        "Wrote the course with {} playable runs. Open or publish it:\n  {}",
        recordings.len(),
        dir.join("index.html").display()
    ))?;
    Ok(if failure_count == 0 { 0 } else { ENVIRONMENT })
}

/// Returns the paths of the recordings, and the number of commands that could not be run.
fn write_recordings(
    dir: &Path,
    only: Option<&str>,
    has_engine: bool,
) -> Result<(BTreeSet<String>, usize), Failure> {
    let site = Site::Exported { recordings: &BTreeSet::new(), has_engine };
    let (mut paths, mut failure_count, mut status) = (BTreeSet::new(), 0, StatusLine::new());
    let mut save = |path: String, html: &str| {
        paths.insert(path.clone());
        write_file(dir, &path, html)
    };
    for (name, html) in record_demos(site)? {
        save(format!("{RUNS_DIR}/{name}"), &html)?;
    }
    let chosen =
        lessons().chain(sessions()).filter(|lesson| only.is_none_or(|name| name == lesson.name));
    // A workspace runs its commands itself.
    let chosen = chosen.filter(|lesson| !site.has_workspace(lesson));
    let all: Vec<_> = chosen.flat_map(Recording::find_all).collect();
    for (recording, number) in all.iter().zip(1..) {
        status.set(&format!("recording run {number} of {}", all.len()));
        match recording.record(site) {
            Ok(Some(html)) => save(recording.path(), &html)?,
            Ok(None) => {}
            Err(failure) => {
                failure_count += 1;
                status.clear();
                print_stderr(&format!(
                    "squall: lesson {} lacks the recording of `{}`: {}",
                    recording.lesson.label(),
                    recording.command.line,
                    escape_for_display(failure.text().trim_start_matches("squall: "))
                ));
            }
        }
    }
    Ok((paths, failure_count))
}

fn write_pages(dir: &Path, site: Site<'_>) -> Result<(), Failure> {
    let progress = &Progress::default();
    let write_page =
        |name: &str, html: maud::Html| write_file(dir, &site.page_url(name), &html.into_string());
    write_page("", front_page::render_index(progress, site))?;
    for path in crate::path_names() {
        write_page(&path_page::path_page_name(path), path_page::render_path(path, progress, site))?;
    }

    let exercises = HiddenBug::all().iter().map(|bug| &bug.exercise);
    for lesson in lessons().chain(sessions()).chain(exercises.filter(|it| site.has_workspace(it))) {
        write_page(lesson.name, page::render_lesson(lesson, progress, site))?;
        if site.has_workspace(lesson) {
            let code = code::lesson_code(lesson, &site.languages(lesson))?;
            write_file(dir, &format!("{}/{}", lesson.name, code::CODE_FILE), &code.to_string())?;
        }
        for (name, image) in lesson.images() {
            write_file(dir, &format!("{}/{name}", lesson.name), image)?;
        }
    }
    for guide in &GUIDES {
        write_page(guide.name, page::render_guide(guide, progress, site))?;
    }
    if site.runs_in_browser() {
        write_page(install::PAGE, install::render_page(progress, site))?;
    }

    let names = if site.engine().is_some() { assets::names() } else { assets::READER_FILES.into() };
    for name in names {
        write_file(dir, name, &assets::find(name).expect("the file is listed").1)?;
    }
    Ok(())
}

fn write_file(dir: &Path, name: &str, text: &str) -> Result<(), Failure> {
    let path = dir.join(name);
    let written = fs::create_dir_all(path.parent().unwrap_or(dir))
        .and_then(|()| files::replace(&path, text.as_bytes()));
    written.map_err(|error| {
        Failure::cannot_create(format!("cannot write {}: {error}", path.display()))
    })
}
