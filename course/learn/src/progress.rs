//! The learner's progress, stored in a small text file next to the lesson directories.
//!
//! Each line holds a lesson and its stars. The highest count for a lesson wins, so files can be
//! concatenated in any order, and merge conflict markers are harmless. The word `partial` after the
//! stars means that they are provisional, except for those that another line has without it. A line
//! `path NAME` records the chosen learning path.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};

use crate::course::{Lesson, lessons, sessions};
use squall_terminal::exit::Failure;
use squall_terminal::files;
use squall_terminal::files::text_reader;

pub(crate) const PROGRESS_FILE: &str = "squall-progress.txt";
const FILE_HEADER: &str =
    "# Stars awarded by `squall learn check`. You can delete or merge this file.";

const PARTIAL_WORD: &str = "partial";

/// The number of stars needed to complete a lesson.
pub(crate) const STARS_TO_PASS: u8 = 2;
/// The number of stars available per lesson.
pub(crate) const STARS_MAX: u8 = 3;

/// The stars earned in each lesson.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    path: PathBuf,
    /// The number of stars, and how many of them are not provisional.
    stars: BTreeMap<&'static str, (u8, u8)>,
    /// The name of the chosen learning path.
    pub(crate) learning_path: Option<String>,
}

impl Progress {
    /// Reads the progress file in `dir`. A missing file means no progress.
    pub(crate) fn read(dir: &Path) -> Result<Self, Failure> {
        let path = dir.join(PROGRESS_FILE);
        let mut bytes = Vec::new();
        let read = File::open(&path).and_then(|file| text_reader(file).read_to_end(&mut bytes));
        let text = match read {
            Ok(_) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            Err(error) => {
                let text = format!("cannot read {}: {error}", path.display());
                return Err(Failure::input_output(text));
            }
        };
        let mut progress = Self { path, stars: BTreeMap::new(), learning_path: None };
        for line in text.lines() {
            let mut words = line.split_whitespace();
            let (Some(name), Some(stars)) = (words.next(), words.next()) else { continue };
            if name == "path" {
                progress.learning_path = Some(stars.to_lowercase());
            }
            let lesson =
                lessons().chain(sessions()).find(|lesson| lesson.name.eq_ignore_ascii_case(name));
            if let (Some(lesson), Ok(stars)) = (lesson, stars.parse()) {
                let full = if words.next() == Some(PARTIAL_WORD) { 0 } else { stars };
                progress.record_result(lesson, stars, full);
            }
        }
        Ok(progress)
    }

    pub(crate) fn stars(&self, lesson: &Lesson) -> u8 {
        self.stars.get(lesson.name).map_or(0, |(stars, _)| *stars)
    }

    /// Returns the number of stars for which all tests have run.
    pub(crate) fn full_stars(&self, lesson: &Lesson) -> u8 {
        self.stars.get(lesson.name).map_or(0, |(_, full)| *full)
    }

    pub(crate) fn is_done(&self, lesson: &Lesson) -> bool {
        self.stars(lesson) >= STARS_TO_PASS
    }

    /// Records `stars` if it beats the previous best. Returns whether it did.
    pub(crate) fn record_stars(&mut self, lesson: &Lesson, stars: u8) -> bool {
        self.record_result(lesson, stars, stars)
    }

    /// Like [`Self::record_stars`], for stars of which only the first `full` are not provisional.
    pub(crate) fn record_result(&mut self, lesson: &Lesson, stars: u8, full: u8) -> bool {
        assert!(full <= stars, "every full star is a star");
        let best = self.stars.entry(lesson.name).or_default();
        let merged = (stars.clamp(best.0, STARS_MAX), full.clamp(best.1, STARS_MAX));
        std::mem::replace(best, merged) != merged
    }

    pub(crate) fn write(&self) -> Result<(), Failure> {
        let mut text = format!("{FILE_HEADER}\n");
        text.extend(self.learning_path.iter().map(|name| format!("path {name}\n")));
        for (name, (stars, full)) in &self.stars {
            if *full > 0 {
                text.push_str(&format!("{name} {full}\n"));
            }
            if stars > full {
                text.push_str(&format!("{name} {stars} {PARTIAL_WORD}\n"));
            }
        }
        files::replace(&self.path, text.as_bytes()).map_err(|error| {
            Failure::input_output(format!("cannot write {}: {error}", self.path.display()))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_best_line_of_a_merged_file_counts() {
        let scratch = tempfile::tempdir().expect("a temporary directory");
        let dir = scratch.path().join("files");
        fs::create_dir_all(&dir).unwrap();
        let merged = "\u{feff}# note\r\n<<<<<<< ours\r\n01-echo 3\r\n=======\r\n01-Echo 1\r\n\
                      07-partitions 9\r\n99-gone 2\r\n>>>>>>> theirs 2";
        fs::write(dir.join(PROGRESS_FILE), merged).unwrap();
        let mut progress = Progress::read(&dir).unwrap();
        let [echo, partitions] = ["1", "7"].map(|name| Lesson::find(name).unwrap());
        assert_eq!([echo, partitions].map(|lesson| progress.stars(lesson)), [3, 3]);
        assert!(!progress.record_stars(echo, 2));
        progress.write().unwrap();
        let written = fs::read_to_string(dir.join(PROGRESS_FILE)).unwrap();
        assert_eq!(written, format!("{FILE_HEADER}\n01-echo 3\n07-partitions 3\n"));
    }

    #[test]
    fn skipped_tests_are_remembered_until_the_same_stars_are_earned_in_full() {
        let scratch = tempfile::tempdir().expect("a temporary directory");
        let (echo, read) = (Lesson::find("1").unwrap(), || Progress::read(scratch.path()).unwrap());
        fs::write(scratch.path().join(PROGRESS_FILE), "01-echo 2 partial\n").unwrap();
        for (stars, full, expected) in
            [(0, 0, (2, 0)), (1, 1, (2, 1)), (2, 2, (2, 2)), (3, 1, (3, 2)), (3, 3, (3, 3))]
        {
            let mut progress = read();
            progress.record_result(echo, stars, full);
            progress.write().unwrap();
            assert_eq!((read().stars(echo), read().full_stars(echo)), expected);
        }
    }
}
