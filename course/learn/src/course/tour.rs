//! The stops of the tour: short lessons that borrow the tests and the solutions of a full one.
//!
//! A stop has its own text, and a `tour.toml` in place of `lesson.toml`. Its starters are the
//! borrowed solutions with a few lines removed.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{Lesson, LessonMetadata, LessonProgram};

pub(super) const FILE: &str = "tour.toml";

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Stop {
    title: String,
    minutes: u32,
    based_on: String,
    /// Replaces the full lesson's hints, which refer to its text.
    hint: String,
    /// For each language, the replacements that turn the solution into the starter.
    gaps: BTreeMap<String, Vec<[String; 2]>>,
}

/// Builds a stop from its files and the full lesson that they name.
pub(super) fn assemble_stop(
    name: &'static str,
    text: &'static str,
    settings: &'static str,
    lessons: &[Lesson],
) -> Option<Lesson> {
    let Stop { title, minutes, based_on, hint, gaps } =
        toml::from_str(settings).expect("every tour.toml is tested");
    let base = lessons.iter().find(|lesson| lesson.name == based_on)?;

    let mut metadata = LessonMetadata { title, minutes, builds_on: Vec::new(), ..base.metadata() };
    let star_hints = metadata.star.iter_mut().flat_map(|star| &mut star.hints);
    for (key, text) in metadata.hints.iter_mut().chain(star_hints) {
        // The hints for findings, such as a crash, apply to any program.
        if !key.starts_with("SQ") {
            text.clone_from(&hint);
        }
    }

    let with_gaps = |program: &LessonProgram| {
        let mut starter = program.solution.to_owned();
        for [old, new] in gaps.get(program.language)? {
            starter = starter.replace(old, new);
        }
        Some(LessonProgram { starter: starter.leak(), ..*program })
    };
    let scripts = base.files.iter().copied().filter(|(name, _)| name.ends_with(".lua"));
    Some(Lesson {
        name,
        text,
        metadata_toml: base.metadata_toml,
        parsed_metadata: metadata.into(),
        programs: Vec::from_iter(base.programs.iter().filter_map(with_gaps)).leak(),
        files: Vec::from_iter(scripts.chain([(FILE, settings)])).leak(),
        session: None,
    })
}

impl Lesson {
    pub(crate) fn is_tour_stop(&self) -> bool {
        self.file(FILE).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_gap_applies_once_in_three_languages() {
        let stops: Vec<_> = crate::course::lessons().filter(|it| it.is_tour_stop()).collect();
        assert_eq!(stops.len(), 5);
        for lesson in stops {
            let stop: Stop = toml::from_str(lesson.file(FILE).unwrap()).unwrap();
            assert!(lesson.text.starts_with(&format!("# {}\n", stop.title)));

            for language in ["python", "typescript", "go"] {
                let program = lesson.program(language).unwrap();
                assert_ne!(program.starter, program.solution);
                for [old, _] in &stop.gaps[language] {
                    assert_eq!(program.solution.matches(old).count(), 1, "{}: {old}", lesson.name);
                }
            }
        }
    }
}
