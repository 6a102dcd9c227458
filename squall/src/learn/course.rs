//! The lessons' texts, metadata and programs, all compiled into the binary.
//!
//! Each lesson is a directory in `lessons/` and one line in [`COURSE`].

mod own;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::OnceLock;

use serde::Deserialize;

use crate::cli::unknown;
use crate::exit::Failure;

/// The contents of a lesson's directory.
#[derive(Debug)]
pub(super) struct Lesson {
    /// The directory name, which consists of a number and a topic.
    pub(super) name: &'static str,
    /// The contents of `lesson.md`.
    pub(super) text: &'static str,
    /// The contents of `lesson.toml`.
    facts: &'static str,
    /// The starter and solution in each language. Empty if the lesson has no program.
    pub(super) programs: &'static [Program],
    /// The images in the text, by file name.
    pictures: &'static [(&'static str, &'static str)],
}

/// A lesson's starter program and sample solution in one language.
#[derive(Clone, Copy, Debug)]
pub(super) struct Program {
    pub(super) language: &'static str,
    pub(super) starter: &'static str,
    pub(super) solution: &'static str,
}

/// A group of related lessons, as a range of lesson numbers.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) title: &'static str,
    pub(super) numbers: RangeInclusive<u32>,
}

/// The parts of the course, in order.
pub(super) const PARTS: &[Part] = &[
    Part { title: "Messages", numbers: 0..=5 },
    Part { title: "Many nodes, one truth", numbers: 6..=10 },
    Part { title: "Work", numbers: 11..=13 },
    Part { title: "A store", numbers: 14..=17 },
    Part { title: "Chat", numbers: 19..=20 },
    Part { title: "Agreement", numbers: 22..=26 },
];

impl Part {
    /// Returns the existing lessons in this part.
    pub(super) fn lessons(&self) -> impl Iterator<Item = &'static Lesson> {
        lessons().filter(|lesson| self.numbers.contains(&lesson.number()))
    }
}

/// Embeds a lesson, given its directory name and its languages.
macro_rules! lesson {
    ($name:literal $(, $language:literal $file:literal)* $(; $picture:literal)*) => {
        Lesson {
            name: $name,
            text: include_str!(concat!("../../../lessons/", $name, "/lesson.md")),
            facts: include_str!(concat!("../../../lessons/", $name, "/lesson.toml")),
            programs: &[$(Program {
                language: $language,
                starter: include_str!(concat!(
                    "../../../lessons/", $name, "/starter/", $language, "/", $file
                )),
                solution: include_str!(concat!(
                    "../../../lessons/", $name, "/solution/", $language, "/", $file
                )),
            }),*],
            pictures: &[$((
                $picture,
                include_str!(concat!("../../../lessons/", $name, "/", $picture)),
            )),*],
        }
    };
}

/// Embeds a lesson in Python, TypeScript and any additional languages listed.
macro_rules! in_both {
    ($name:literal $(, $language:literal $file:literal)* $(; $picture:literal)*) => {
        lesson!(
            $name, "python" "node.py", "typescript" "node.ts" $(, $language $file)* $(; $picture)*
        )
    };
}

/// All lessons, in order.
static COURSE: &[Lesson] = &[
    lesson!("00-first-picture"),
    in_both!("01-echo", "go" "main.go", "rust" "main.rs"),
    in_both!("02-lost-replies", "go" "main.go"),
    in_both!("04-clocks"),
    in_both!("05-unique-ids", "go" "main.go", "rust" "main.rs"),
    in_both!("06-broadcast", "go" "main.go", "rust" "main.rs"),
    in_both!("07-partitions", "go" "main.go", "rust" "main.rs"),
    in_both!("08-efficient-broadcast", "go" "main.go"; "topologies.svg"),
    in_both!("10-counters", "go" "main.go"),
    in_both!("11-work-queue"),
    in_both!("12-poison-jobs"),
    in_both!("13-the-log"),
    in_both!("14-a-store-that-survives"),
    in_both!("15-one-leader"),
    in_both!("16-how-stale"),
    in_both!("17-where-keys-live"),
    in_both!("19-rooms-in-order"),
    in_both!("20-who-is-online"),
    in_both!("22-election"),
    in_both!("23-replicated-log"),
    in_both!("24-crash-and-shrink"),
    in_both!("25-raft-database"),
    in_both!("26-transactions"),
];

/// A lesson's metadata, from `lesson.toml`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct LessonMetadata {
    pub(super) title: String,
    /// The estimated duration.
    pub(super) minutes: u32,
    /// The names of the prerequisite lessons.
    #[serde(default)]
    pub(super) builds_on: Vec<String>,
    pub(super) workload: String,
    /// Whether the lesson's programs use no library, which suppresses the note about running in
    /// real time.
    #[serde(default)]
    pub(super) without_library: bool,
    /// The tests that a program must pass. Passing two completes the lesson.
    #[serde(default)]
    pub(super) star: Vec<Star>,
    /// The questions of a lesson that has no program.
    #[serde(default)]
    pub(super) question: Vec<Question>,
    /// Hints, keyed by anomaly name, `--assert` metric or finding code. A `NAME after FAULT` key
    /// takes precedence if that fault occurred.
    #[serde(default)]
    pub(super) hints: BTreeMap<String, String>,
}

/// A `squall test` run that earns a star.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Star {
    pub(super) title: String,
    pub(super) flags: String,
    /// Flags of further runs that must hold as well.
    #[serde(default)]
    pub(super) also: Vec<String>,
    /// The expected result of the starter program: `held`, or the key of a hint.
    #[allow(dead_code, reason = "verified by `cargo xtask lessons`")]
    pub(super) starter: String,
    /// Overrides the lesson's workload.
    pub(super) workload: Option<String>,
}

/// A question with one correct answer, which a command demonstrates.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Question {
    pub(super) ask: String,
    pub(super) answer: String,
    pub(super) command: String,
    #[allow(dead_code, reason = "verified by `cargo xtask lessons`")]
    pub(super) prints: Vec<String>,
    /// The feedback for a wrong answer.
    pub(super) wrong: String,
}

/// Returns all lessons, in order.
pub(super) fn lessons() -> impl Iterator<Item = &'static Lesson> + Clone {
    static OWN: OnceLock<Option<Vec<Lesson>>> = OnceLock::new();
    OWN.get_or_init(own::lessons).as_deref().unwrap_or(COURSE).iter()
}

impl Lesson {
    /// Finds a lesson by number or name: `7`, `07`, `07-partitions` or `partitions`.
    pub(super) fn find(word: &str) -> Result<&'static Self, Failure> {
        let word = word.trim().trim_end_matches('/').to_lowercase();
        let number = word.trim_start_matches('l').parse::<u32>().ok();
        let is_meant = |lesson: &&Self| {
            number == Some(lesson.number()) || word == lesson.name || word == lesson.topic()
        };
        lessons().find(is_meant).ok_or_else(|| {
            let known = lessons().map(|lesson| lesson.name).collect::<Vec<_>>();
            Failure::usage(unknown("lesson", &word, &known))
        })
    }

    pub(super) fn number(&self) -> u32 {
        let digits = self.name.split('-').next().unwrap_or_default();
        digits.parse().expect("a lesson's name starts with its number")
    }

    /// Returns the lesson's name without its number.
    fn topic(&self) -> &'static str {
        self.name.split_once('-').map_or(self.name, |(_, topic)| topic)
    }

    pub(super) fn facts(&self) -> LessonMetadata {
        toml::from_str(self.facts).expect("every lesson.toml is tested")
    }

    /// Returns the lesson's image with the given file name.
    pub(super) fn picture(&self, file: &str) -> Option<&'static str> {
        self.pictures.iter().find(|(name, _)| *name == file).map(|(_, picture)| *picture)
    }

    /// Returns the lesson's starter and solution in `language`.
    pub(super) fn program(&self, language: &str) -> Option<&Program> {
        self.programs.iter().find(|program| program.language == language)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_lesson_has_readable_facts_and_follows_what_it_builds_on() {
        let mut before: Vec<&str> = Vec::new();
        for lesson in lessons() {
            let facts: LessonMetadata = toml::from_str(lesson.facts)
                .unwrap_or_else(|error| panic!("{}: {error}", lesson.name));
            let number = lesson.number();
            assert!(lesson.text.starts_with(&format!("# {number}. {}\n", facts.title)));
            assert_eq!(lesson.programs.is_empty(), facts.star.is_empty(), "{}", lesson.name);
            assert_eq!(facts.star.is_empty(), !facts.question.is_empty(), "{}", lesson.name);
            let unknown = |name: &&String| !before.contains(&name.as_str());
            assert_eq!(facts.builds_on.iter().find(unknown), None, "{}", lesson.name);
            before.push(lesson.name);
        }
        assert!(lessons().map(Lesson::number).is_sorted());
    }

    #[test]
    fn a_lesson_is_found_by_number_and_name() {
        for word in ["7", "07", "L07", "partitions", "07-partitions", "07-partitions/"] {
            assert_eq!(Lesson::find(word).unwrap().name, "07-partitions");
        }
        assert!(Lesson::find("77").unwrap_err().text().contains("lesson"));
    }
}
