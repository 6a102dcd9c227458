//! `squall learn watch`: judges a program each time that it is saved.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, SystemTime};

use super::check::Examiner;
use super::place::Place;
use crate::cli::LessonArgs;
use crate::exit::{Failure, INTERRUPTED};
use crate::out::{is_lively, remark, say};
use crate::stop;

/// Between two looks at the files.
const GLANCE: Duration = Duration::from_millis(200);
/// Folders that are not written by hand.
const LEFT_OUT: &[&str] = &["store", "node_modules", "target", "__pycache__"];
/// How the names of files end that are. Compiled programs have other names.
const ENDS: &[&str] = &["py", "ts", "js", "go", "rs", "toml", "json"];

/// Judges until somebody ends it.
pub(super) fn run(args: &LessonArgs) -> Result<u8, Failure> {
    let place = Place::find(args.lesson.as_deref())?;
    let facts = place.lesson.facts();
    if facts.star.is_empty() {
        return Err(Failure::usage("this lesson has no program: use squall learn check"));
    }
    let (examiner, mut suspect) = (Examiner { place: &place, facts: &facts, args }, None);
    stop::listen();
    while !stop::is_asked() {
        let seen = newest(&place.folder);
        if is_lively(&std::io::stdout()) {
            say("\x1b[2J\x1b[H")?;
        }
        // What is wrong with a file is told, and mended with the next one.
        if let Err(failure) = examiner.judge(&mut suspect, true) {
            remark(&format!("squall: {}", failure.into_text()));
        }
        if newest(&place.folder) == seen {
            say("\nSave a file to judge it again. Ctrl-C ends this.")?;
        }
        while newest(&place.folder) == seen && !stop::is_asked() {
            thread::sleep(GLANCE);
        }
    }
    Ok(INTERRUPTED)
}

/// When a file of the learner was written last.
pub(super) fn newest(folder: &Path) -> Option<SystemTime> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let written = entries.filter_map(|entry| {
        let name = entry.file_name();
        let is_own = !LEFT_OUT.iter().any(|left| name == *left);
        let kind = entry.file_type().ok().filter(|_| is_own)?;
        if kind.is_dir() {
            return newest(&entry.path());
        }
        let path = entry.path();
        let end = path.extension()?.to_str()?;
        ENDS.contains(&end).then(|| entry.metadata().ok()?.modified().ok()).flatten()
    });
    written.max()
}
