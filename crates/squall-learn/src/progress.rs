//! The learner's progress, stored in a small text file next to the lesson directories.
//!
//! Each line holds a lesson and its stars. The highest count for a lesson wins, so files can be
//! concatenated in any order, and merge conflict markers are harmless. The word `partial` after the
//! stars means that some of their tests were skipped. A line `path NAME` records the chosen
//! learning path.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::course::{Lesson, lessons, sessions};
use squall_terminal::exit::Failure;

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
    /// The number of stars, and whether all of their tests were run.
    stars: BTreeMap<&'static str, (u8, bool)>,
    /// The name of the chosen learning path.
    pub(crate) learning_path: Option<String>,
}

impl Progress {
    /// Reads the progress file in `dir`. A missing file means no progress.
    pub(crate) fn read(dir: &Path) -> Result<Self, Failure> {
        let path = dir.join(PROGRESS_FILE);
        let text = match fs::read(&path) {
            Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            Err(error) => {
                let text = format!("cannot read {}: {error}", path.display());
                return Err(Failure::input_output(text));
            }
        };
        let mut progress = Self { path, stars: BTreeMap::new(), learning_path: None };
        for line in text.trim_start_matches('\u{feff}').lines() {
            let mut words = line.split_whitespace();
            let (Some(name), Some(stars)) = (words.next(), words.next()) else { continue };
            if name == "path" {
                progress.learning_path = Some(stars.to_lowercase());
            }
            let lesson =
                lessons().chain(sessions()).find(|lesson| lesson.name.eq_ignore_ascii_case(name));
            if let (Some(lesson), Ok(stars)) = (lesson, stars.parse()) {
                progress.record_result(lesson, stars, words.next() != Some(PARTIAL_WORD));
            }
        }
        Ok(progress)
    }

    pub(crate) fn stars(&self, lesson: &Lesson) -> u8 {
        self.stars.get(lesson.name).map_or(0, |(stars, _)| *stars)
    }

    /// Returns whether some tests of the lesson's stars were skipped.
    pub(crate) fn is_partial(&self, lesson: &Lesson) -> bool {
        self.stars.get(lesson.name).is_some_and(|(_, is_whole)| !is_whole)
    }

    pub(crate) fn is_done(&self, lesson: &Lesson) -> bool {
        self.stars(lesson) >= STARS_TO_PASS
    }

    /// Records `stars` if it beats the previous best. Returns whether it did.
    pub(crate) fn record_stars(&mut self, lesson: &Lesson, stars: u8) -> bool {
        self.record_result(lesson, stars, true)
    }

    /// Like [`Self::record_stars`]. For the same stars, it is better if all tests were run.
    pub(crate) fn record_result(&mut self, lesson: &Lesson, stars: u8, is_whole: bool) -> bool {
        let result = (stars.min(STARS_MAX), is_whole);
        let is_new = stars > 0 && self.stars.get(lesson.name).is_none_or(|best| result > *best);
        if is_new {
            self.stars.insert(lesson.name, result);
        }
        is_new
    }

    pub(crate) fn write(&self) -> Result<(), Failure> {
        let mut text = format!("{FILE_HEADER}\n");
        text.extend(self.learning_path.iter().map(|name| format!("path {name}\n")));
        for (name, (stars, is_whole)) in &self.stars {
            let line = format!("{name} {stars} {}", if *is_whole { "" } else { PARTIAL_WORD });
            text.push_str(&format!("{}\n", line.trim_end()));
        }
        fs::write(&self.path, text).map_err(|error| {
            Failure::input_output(format!("cannot write {}: {error}", self.path.display()))
        })
    }
}

#[cfg(test)]
mod tests {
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
        for (stars, is_whole, expected) in [
            (2, false, true),
            (1, true, true),
            (2, true, false),
            (2, false, false),
            (3, false, true),
        ] {
            let mut progress = read();
            progress.record_result(echo, stars, is_whole);
            progress.write().unwrap();
            assert_eq!(read().is_partial(echo), expected);
        }
    }
}
