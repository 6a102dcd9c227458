//! Debugging exercises: a lesson's solutions with one of the bugs in its `bugs.toml`.
//!
//! Each is an unlisted lesson with a name such as `07-partitions-bug-2`. It therefore has its own
//! page, directory and stored code, and cannot affect the learner's work on the full lesson.

use std::sync::OnceLock;

use serde::Deserialize;

use super::{Lesson, LessonMetadata, LessonProgram, lessons};
use crate::progress::STARS_TO_PASS;

const FILE: &str = "bugs.toml";
/// Separates the name of the full lesson from the number of the bug.
const NAME_INFIX: &str = "-bug-";
const TEXT_TEMPLATE: &str = include_str!("hidden_bug.txt");

/// A debugging exercise.
#[derive(Debug)]
pub(crate) struct HiddenBug {
    /// The exercise as a lesson, whose starters have the bug.
    pub(crate) exercise: Lesson,
    pub(crate) base: &'static Lesson,
    /// The position in [`FILE`], from 0. Names and titles count from 1.
    pub(crate) index: usize,
    /// The flags of a hunt that finds the bug.
    pub(crate) hunt: String,
    /// The text that the learner gets after fixing the bug.
    pub(crate) explanation: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct BugsFile {
    hunt: String,
    bug: Vec<BugEntry>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct BugEntry {
    name: String,
    cause: String,
    python: Vec<[String; 2]>,
    typescript: Vec<[String; 2]>,
    #[serde(default)]
    go: Vec<[String; 2]>,
    #[serde(default)]
    rust: Vec<[String; 2]>,
}

impl HiddenBug {
    pub(crate) fn all() -> &'static [Self] {
        static BUGS: OnceLock<Vec<HiddenBug>> = OnceLock::new();
        BUGS.get_or_init(|| {
            let mut bugs = Vec::new();
            for base in lessons() {
                let Some(text) = base.file(FILE) else { continue };
                let file: BugsFile = toml::from_str(text).expect("every bugs.toml is tested");
                bugs.extend((0..file.bug.len()).map(|index| Self::assemble(base, &file, index)));
            }
            bugs
        })
    }

    /// Returns the exercises of a full lesson, in order.
    pub(crate) fn list(base: &Lesson) -> Vec<&'static Self> {
        Self::all().iter().filter(|bug| bug.base.name == base.name).collect()
    }

    /// Finds an exercise by its name, which may have a suffix, as a copy of its directory does.
    pub(crate) fn find(name: &str) -> Option<&'static Self> {
        let (base, rest) = name.split_once(NAME_INFIX)?;
        let number: usize = rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()?;
        Self::all().iter().find(|bug| bug.base.name == base && bug.index + 1 == number)
    }

    /// Returns the lesson's next exercise. The first follows the last.
    pub(crate) fn next(&self) -> &'static Self {
        let bugs = Self::list(self.base);
        bugs[(self.index + 1) % bugs.len()]
    }

    fn assemble(base: &'static Lesson, file: &BugsFile, index: usize) -> Self {
        let entry = &file.bug[index];
        let hunt = Vec::from_iter(file.hunt.split_whitespace()).join(" ");
        let title_suffix = format!(": hidden bug {}", index + 1);

        let mut metadata = adapt_stars(base.metadata(), &hunt);
        let heading = base.text.lines().next().unwrap_or_default();
        let body = TEXT_TEMPLATE
            .replace("LESSON_LINK", &format!("[{}](../{}/lesson.md)", metadata.title, base.name))
            .replace("WORKLOAD", &metadata.workload)
            .replace("HUNT_FLAGS", &hunt);
        metadata.title.push_str(&title_suffix);

        let scripts = base.files.iter().copied().filter(|(name, _)| name.ends_with(".lua"));
        let exercise = Lesson {
            name: format!("{}{NAME_INFIX}{}", base.name, index + 1).leak(),
            text: format!("{heading}{title_suffix}\n\n{body}").leak(),
            metadata_toml: base.metadata_toml,
            parsed_metadata: metadata.into(),
            programs: Vec::from_iter(base.programs.iter().filter_map(|it| entry.insert(it))).leak(),
            files: Vec::from_iter(scripts).leak(),
            session: None,
        };
        let explanation = format!("You have fixed the bug ({}). {}", entry.name, entry.cause);
        Self { exercise, base, index, hunt, explanation }
    }
}

impl BugEntry {
    /// Returns the replacements in a solution, as old and new text.
    fn changes(&self, language: &str) -> &[[String; 2]] {
        match language {
            "python" => &self.python,
            "typescript" => &self.typescript,
            "go" => &self.go,
            "rust" => &self.rust,
            _ => &[],
        }
    }

    /// Returns a program whose starter has this bug, if the bug exists in its language.
    fn insert(&self, program: &LessonProgram) -> Option<LessonProgram> {
        let changes = self.changes(program.language);
        if changes.is_empty() {
            return None;
        }

        let mut starter = program.solution.to_owned();
        for [old, new] in changes {
            starter = starter.replace(old, new);
        }
        Some(LessonProgram { starter: starter.leak(), ..*program })
    }
}

/// Keeps the stars that complete the lesson, and adds the exercise's hunt to the last one.
fn adapt_stars(mut metadata: LessonMetadata, hunt: &str) -> LessonMetadata {
    metadata.star.truncate(STARS_TO_PASS.into());
    if let Some(star) = metadata.star.last_mut() {
        star.hunt.insert(0, hunt.to_owned());
    }

    // A hint would name the cause.
    metadata.hints.clear();
    for star in &mut metadata.star {
        star.hints.clear();
    }
    metadata
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_hidden_bug_applies_in_python_typescript_and_go() {
        assert!(HiddenBug::all().len() >= 15);
        for HiddenBug { exercise, base, index, .. } in HiddenBug::all() {
            let name = exercise.name;
            let file: BugsFile = toml::from_str(base.file(FILE).unwrap()).unwrap();
            assert!(file.bug.len() >= 3 && file.hunt.contains("--runs"), "{name}");
            assert!(base.text.contains(" --debug\n"), "{} omits its exercises", base.name);

            for language in ["python", "typescript", "go"] {
                assert!(exercise.has_starter(language), "{name} {language}");
            }
            for program in exercise.programs {
                for [old, _] in file.bug[*index].changes(program.language) {
                    assert_eq!(program.solution.matches(old).count(), 1, "{name}: {old}");
                }
            }
        }
    }

    #[test]
    fn a_downloaded_copy_of_an_exercise_is_not_taken_for_the_full_lesson() {
        let found = HiddenBug::find("07-partitions-bug-2-typescript").unwrap();
        assert_eq!(found.exercise.name, "07-partitions-bug-2");

        for name in ["07-partitions", "07-partitions-bug-0", "07-partitions-bug-21"] {
            assert!(HiddenBug::find(name).is_none(), "{name}");
        }
    }
}
