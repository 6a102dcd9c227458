//! A learner's project directory at the start or the end of a session.

use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use crate::lessons::{Check, CheckFailure, Lesson, Sandbox, read_file};
use crate::measure::Program;
use crate::{Error, root};

pub(super) const LANGUAGES: [&str; 3] = ["python", "typescript", "go"];
/// Removes each file `NAME.removed`, and `NAME` with it. It fails if there is no such file.
const REMOVE_MARKED: &str = r#"find . -name '*.removed' |
    while read -r name; do rm "$name" "${name%.removed}" || exit; done"#;

/// Returns the languages in which a session has a starter. A stage has them all.
pub(super) fn starter_languages(session: &Lesson) -> Vec<&'static str> {
    let has_starter = |name: &&str| session.dir.join("starter").join(name).is_dir();
    LANGUAGES.into_iter().filter(|name| session.is_stage() || has_starter(name)).collect()
}

/// The installed libraries, which projects with the same manifest share.
pub(super) struct Libraries(Mutex<()>);

impl Libraries {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(()))
    }

    /// Links a language's libraries into `dir`, after installing them if necessary.
    fn link(&self, language: &str, dir: &Path) -> Result<(), Error> {
        let (manifest, name, install) = match language {
            "python" => (
                "requirements.txt",
                ".venv",
                "python3 -m venv .venv && .venv/bin/pip install -q -r requirements.txt",
            ),
            "go" => return Ok(()),
            _ => ("package.json", "node_modules", "npm install --silent"),
        };
        let _turn = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let wanted = read_file(&dir.join(manifest))?;
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&wanted);
        let home = root().join(format!("target/sessions/{language}-{hash:016x}"));
        let record = home.join("installed");
        if !record.exists() {
            fs::remove_dir_all(&home).ok();
            write_file(&home.join(manifest), &wanted)?;
            let install = Program::new("sh").args(["-c", install]).env("PYTHONPATH", "");
            install.current_dir(&home).run_checked()?;
            write_file(&record, &wanted)?;
        }
        // A learner's first check leaves a lock file behind, which the Docker build then uses.
        fs::copy(home.join("package-lock.json"), dir.join("package-lock.json")).ok();
        fs::remove_file(dir.join(name)).ok();
        symlink(home.join(name), dir.join(name)).map_err(|it| Error::Io(name.to_owned(), it))
    }
}

pub(super) fn write_file(path: &Path, text: &str) -> Result<(), Error> {
    fs::create_dir_all(path.parent().unwrap_or(path))
        .and_then(|()| fs::write(path, text))
        .map_err(|error| Error::Io(path.display().to_string(), error))
}

/// A session in one language.
#[derive(Clone, Copy)]
pub(super) struct Project<'a> {
    pub(super) sandbox: &'a Sandbox,
    pub(super) libraries: &'a Libraries,
    pub(super) session: &'a Lesson,
    pub(super) language: &'static str,
    pub(super) is_real_time: bool,
    /// Whether a saved run must also replay.
    pub(super) replays: bool,
}

impl<'a> Project<'a> {
    /// Returns a check that calls `run` with a new directory that holds the session's starter.
    pub(super) fn new_check(
        self,
        name: &str,
        run: impl FnOnce(Self, &Path) -> Result<CheckFailure, Error> + Send + 'a,
    ) -> Check<'a> {
        let name = format!("{} {} {name}", self.session.name, self.language);
        let directory = name.replace(' ', "-");
        let run = move || {
            let (home, dir) = self.create_starter(&directory)?;
            let complaint = run(self, &dir)?;
            fs::remove_dir_all(home).ok();
            Ok(complaint)
        };
        Check { name, run: Box::new(run) }
    }

    /// Returns a new directory with this name, and the project's directory inside it.
    pub(super) fn create_starter(self, directory: &str) -> Result<(PathBuf, PathBuf), Error> {
        let (home, name) = (self.sandbox.create_dir(directory)?, &self.session.name);
        let start = ["learn", "start", name, "--lang", self.language, "--dir", "project"];
        let (ran, dir) = (self.sandbox.run_squall(&start, &home)?, home.join("project"));
        if ran.code != Some(0) {
            return Err(Error::Answer(ran.stderr));
        }
        self.libraries.link(self.language, &dir)?;
        Ok((home, dir))
    }

    /// Turns the starter in `dir` into the solution.
    pub(super) fn apply_solution(self, dir: &Path) -> Result<(), Error> {
        let layers =
            ["shared", self.language].map(|part| self.session.dir.join("solution").join(part));
        if !layers.iter().any(|layer| layer.is_dir()) {
            let name = &self.session.name;
            return Err(Error::Answer(format!("{name} has no solution in {}", self.language)));
        }

        for layer in layers.iter().filter(|layer| layer.is_dir()) {
            Program::new("cp").args([Path::new("-R"), &layer.join("."), dir]).run_checked()?;
        }
        Program::new("sh").args(["-c", REMOVE_MARKED]).current_dir(dir).run_checked()?;
        // The solution may need other libraries.
        self.libraries.link(self.language, dir)
    }
}
