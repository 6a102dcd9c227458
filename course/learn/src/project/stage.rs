//! `squall learn start` for a stage of the database, which has a specification and no starter.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use squall_terminal::exit::Failure;

use super::Language;
use super::start::join_paths;
use crate::course::{Lesson, Session, stages};
use crate::from_scratch::{self, SPEC_FILE};
use crate::new::{self, FileSet};
use crate::progress::Progress;

/// The package that holds the library in Go.
const GO_PACKAGE: &str = "rpc";

/// Returns the path of a lesson's specification in a directory that is not one from scratch.
pub(crate) fn spec_path(lesson: &Lesson) -> String {
    format!("specs/{}.md", lesson.name)
}

/// The start of a stage in one directory.
pub(super) struct StageStart<'a> {
    pub(super) stage: &'a Lesson,
    pub(super) session: Session,
    pub(super) language: Language,
    pub(super) dir: &'a Path,
    /// The directory that holds all projects.
    pub(super) home: &'a Path,
}

impl StageStart<'_> {
    /// Writes the specifications up to this stage, since each one builds on the earlier ones.
    pub(super) fn add_specifications(&self, created: &mut FileSet) -> Result<(), Failure> {
        for lesson in self.session.project_sessions() {
            let path = self.dir.join(spec_path(lesson));
            if let Some(spec) = lesson.file(SPEC_FILE)
                && lesson.number() <= self.stage.number()
                && path.symlink_metadata().is_err()
            {
                created.add(&path, spec, false)?;
            }
        }
        Ok(())
    }

    /// Returns whether no stage has been started in the directory. Only then does it get the
    /// library, whose files the learner may later rename or delete.
    pub(super) fn is_first_in_directory(&self) -> bool {
        let mut stages = self.session.project_sessions().filter(|lesson| lesson.is_stage());
        !stages.any(|stage| self.dir.join(spec_path(stage)).exists())
    }

    /// Copies the learner's RPC library, or else the sample's. Returns sentences that say which.
    pub(super) fn add_library(&self, created: &mut FileSet) -> Result<String, Failure> {
        let Some(lesson) = stages::library_lesson() else { return Ok(String::new()) };
        let source = lesson.dir_name();
        let own = read_own_library(&self.home.join(&source), self.language);
        let is_own = own.is_some();
        let files = own.unwrap_or_else(|| {
            let sample = stages::library_files(self.language.name()).into_iter();
            sample.map(|(path, text)| (path.to_owned(), text.to_owned())).collect()
        });

        let (mut added, mut kept) = (Vec::new(), Vec::new());
        for (name, text) in &files {
            let path = self.dir.join(name);
            if path.symlink_metadata().is_err() {
                created.add(&path, text, false)?;
                added.push(name.as_str());
            } else if !new::is_unchanged(&path, text) {
                kept.push(name.as_str());
            }
        }

        let (has_added, added) = (!added.is_empty(), join_paths(added.into_iter()));
        let mut summary = match (has_added, is_own) {
            (false, _) => String::new(),
            (true, true) => format!(" Copied your RPC library from {source}: {added}."),
            (true, false) => format!(
                " You have no RPC library in {} from an earlier session ({source}), so you get the \
                 sample's, which you need not use: {added}.",
                self.language.name()
            ),
        };
        if has_added && is_own && !Progress::read(self.home)?.is_done(lesson) {
            summary.push_str(" That library has not earned two stars yet.");
        }
        if !kept.is_empty() {
            let kept = kept.join(", ");
            summary.push_str(&format!(" These files were here, and are not replaced: {kept}."));
        }
        Ok(summary)
    }
}

/// Returns the files of the learner's library, if `dir` has one in this language.
fn read_own_library(dir: &Path, language: Language) -> Option<BTreeMap<String, String>> {
    if Language::detect(dir) != Some(language) || from_scratch::is_exercise_dir(dir) {
        return None;
    }
    let library = stages::library_files(language.name());
    let project = stages::library_project_files(language.name());
    let prefix = if language == Language::Go { format!("{GO_PACKAGE}/") } else { String::new() };

    // The learner may have added modules. The lesson's other files and any tests need its counter.
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(dir.join(&prefix)).ok()?.flatten() {
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        let is_source = entry.path().extension().is_some_and(|end| end == language.extension());
        let is_test = name.split(['/', '.', '_']).any(|word| word == "test");
        let is_added = is_source && !is_test && !project.contains_key(name.as_str());
        if is_added || library.contains_key(name.as_str()) {
            files.insert(name, fs::read_to_string(entry.path()).ok()?);
        }
    }
    library.keys().any(|name| files.contains_key(*name)).then_some(files)
}
