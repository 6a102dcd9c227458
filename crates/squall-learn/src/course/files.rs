//! Assembles the lessons from their files. These are embedded in the binary, unless
//! `SQUALL_LESSONS_DIR` names a directory to read instead, as it does for lesson authors.

use std::path::Path;

use super::{Lesson, Program};

#[path = "../../scan.rs"]
mod scan;

use self::scan::LANGUAGES;

/// Each file's path below `lessons/`, and its text. Sorted by path.
type Files = &'static [(&'static str, &'static str)];

static EMBEDDED: Files = include!(concat!(env!("OUT_DIR"), "/lessons.rs"));

/// Returns all lessons, in order.
pub(super) fn lessons() -> Vec<Lesson> {
    let files = std::env::var_os("SQUALL_LESSONS_DIR").and_then(|home| read(Path::new(&home)));
    let files = files.unwrap_or(EMBEDDED);
    let names = files.iter().filter_map(|(path, _)| path.strip_suffix("/lesson.md"));
    names.filter_map(|name| lesson(name, files)).collect()
}

/// Reads the lessons in a directory. They stay in memory until the process exits.
fn read(home: &Path) -> Option<Files> {
    let read = |path: String| {
        let text = std::fs::read_to_string(home.join(&path)).ok()?;
        Some((&*path.leak(), &*text.leak()))
    };
    Some(scan::paths(home).ok()?.into_iter().filter_map(read).collect::<Vec<_>>().leak())
}

fn lesson(name: &'static str, files: Files) -> Option<Lesson> {
    let own = |(path, text): &(&'static str, &'static str)| {
        Some((path.strip_prefix(name)?.strip_prefix('/')?, *text))
    };
    let own: Vec<_> = files.iter().filter_map(own).collect();
    let text = |wanted: &str| own.iter().find(|(path, _)| *path == wanted).map(|(_, text)| *text);
    let program = |(language, file): &(&'static str, &str)| {
        let starter = text(&format!("starter/{language}/{file}"))?;
        Some(Program { language, starter, solution: text(&format!("solution/{language}/{file}"))? })
    };
    let pictures = own.iter().copied().filter(|(path, _)| path.ends_with(".svg"));
    Some(Lesson {
        name,
        text: text("lesson.md")?,
        facts: text("lesson.toml")?,
        programs: LANGUAGES.iter().filter_map(program).collect::<Vec<_>>().leak(),
        pictures: pictures.collect::<Vec<_>>().leak(),
    })
}
