//! Spells the names of a lesson's Python programs as its programs in another language do.
//!
//! `job_of` becomes `jobOf`, and `node.ids` becomes `node.IDs`. A name that the programs of both
//! languages contain, such as a field of a message, stays as it is.

use std::collections::BTreeSet;

use super::DEFAULT_LANGUAGE;
use crate::course::Lesson;

#[derive(Debug)]
pub(crate) struct Spelling {
    python_names: BTreeSet<&'static str>,
    own_names: BTreeSet<&'static str>,
}

impl Spelling {
    pub(crate) fn new(lesson: &Lesson, language: &str) -> Self {
        Self {
            python_names: program_names(lesson, DEFAULT_LANGUAGE),
            own_names: program_names(lesson, language),
        }
    }

    /// Respells each name in a piece of inline code.
    pub(crate) fn apply(&self, code: &str) -> String {
        split_names(code).map(|name| self.counterpart(name).unwrap_or(name)).collect()
    }

    fn counterpart(&self, name: &str) -> Option<&'static str> {
        // A plain word, such as `read`, may be anything: a message, a file or a command.
        let is_identifier = name.contains(['_', '.']) && name.contains(char::is_alphabetic);
        if !is_identifier || !self.python_names.contains(name) || self.own_names.contains(name) {
            return None;
        }

        // Lowercase sorts last, so a function is preferred to a type or constant of the same name.
        let letters = name.replace('_', "");
        self.own_names.iter().copied().rfind(|own| own.eq_ignore_ascii_case(&letters))
    }
}

/// Returns the names in the starter and the solution. A member is listed with and without its dot.
fn program_names(lesson: &Lesson, language: &str) -> BTreeSet<&'static str> {
    let mut sources = Vec::new();
    // A stage's text names only what its specification has, which is the same in every language.
    if let Some(session) = lesson.session.filter(|_| !lesson.is_stage()) {
        sources.extend(session.starter_files(language).into_values());
        sources.extend(session.solution_files(language).into_values());
    } else if let Some(program) = lesson.program(language) {
        sources.extend([program.starter, program.solution]);
    }

    let mut names = BTreeSet::new();
    for name in sources.into_iter().flat_map(split_names).filter(|name| name.len() > 1) {
        names.insert(name);
        names.extend(name.strip_prefix('.'));
    }
    names
}

/// Splits code into names, each with its leading dot if any, and single other characters.
fn split_names(mut code: &str) -> impl Iterator<Item = &str> {
    let is_name_part = |character: char| character.is_ascii_alphanumeric() || character == '_';
    std::iter::from_fn(move || {
        let first = code.chars().next()?;
        let mut rest = &code[first.len_utf8()..];
        if first == '.' || is_name_part(first) {
            rest = rest.trim_start_matches(is_name_part);
        }

        let piece = &code[..code.len() - rest.len()];
        code = rest;
        Some(piece)
    })
}
