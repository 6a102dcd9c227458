//! Loads lessons from the directory in `SQUALL_LESSONS_DIR` instead of the built-in ones, for
//! lesson authors.

use std::path::Path;
use std::{env, fs};

use super::{Lesson, Program};

const FOLDER_VARIABLE: &str = "SQUALL_LESSONS_DIR";
/// Each language, with the name of its main file.
const FILES: &[(&str, &str)] =
    &[("python", "node.py"), ("typescript", "node.ts"), ("go", "main.go"), ("rust", "main.rs")];

/// Loads all lessons from the configured directory, if any. The data is leaked, so it lives until
/// the process exits.
pub(super) fn lessons() -> Option<Vec<Lesson>> {
    let home = env::var_os(FOLDER_VARIABLE)?;
    let folders = fs::read_dir(home).ok()?.flatten();
    let mut lessons: Vec<_> = folders.filter_map(|folder| lesson(&folder.path())).collect();
    lessons.sort_by_key(|lesson| lesson.name);
    Some(lessons)
}

fn lesson(folder: &Path) -> Option<Lesson> {
    let read = |name: String| -> Option<&'static str> {
        fs::read_to_string(folder.join(name)).ok().map(|text| &*text.leak())
    };
    let program = |(language, file): &(&'static str, &str)| {
        let starter = read(format!("starter/{language}/{file}"))?;
        let solution = read(format!("solution/{language}/{file}"))?;
        Some(Program { language, starter, solution })
    };
    Some(Lesson {
        name: folder.file_name()?.to_str()?.to_owned().leak(),
        text: read("lesson.md".to_owned())?,
        facts: read("lesson.toml".to_owned())?,
        programs: FILES.iter().filter_map(program).collect::<Vec<_>>().leak(),
        pictures: pictures(folder).leak(),
    })
}

fn pictures(folder: &Path) -> Vec<(&'static str, &'static str)> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|file| file.path());
    let pictures = files.filter(|path| path.extension().is_some_and(|end| end == "svg"));
    let read = pictures.filter_map(|path| {
        let name: &str = path.file_name()?.to_str()?.to_owned().leak();
        Some((name, &*fs::read_to_string(&path).ok()?.leak()))
    });
    read.collect()
}
