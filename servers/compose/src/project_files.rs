//! Finds the files, the variables and the name of the project to which a Compose file belongs.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use squall_config::Entry;
use squall_terminal::files::text_reader;

use crate::long_forms::absolute_path;
use crate::variables::{Variables, interpolate, parse_env_file};
use crate::warn_once;

/// The files that Compose reads by default. It merges `NAME.override.yaml` into them.
const DEFAULT_FILE_NAMES: [&str; 2] = ["compose", "docker-compose"];
/// The variable that lists the enabled profiles.
pub const PROFILES_VARIABLE: &str = "COMPOSE_PROFILES";
const NAME_VARIABLE: &str = "COMPOSE_PROJECT_NAME";
/// A larger file is rejected.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Compose merges the first of these that exists into a file that has a default name.
const OVERRIDE_FILES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

/// The files and variables of a Compose project.
#[derive(Debug)]
pub struct ProjectFiles {
    /// The name of the project.
    pub name: String,
    /// The Compose files, in the order in which they are merged. There is at least one.
    pub files: Vec<PathBuf>,
    /// The environment, and the variables of `.env` that it does not set.
    pub variables: Variables,
    /// All files that have been read so far.
    pub sources: Vec<PathBuf>,
}

impl ProjectFiles {
    /// Finds the project as `docker compose up` would in the directory of `path`.
    pub fn find(path: &Path, variables: Variables) -> Result<Self, String> {
        let files = vec![path.to_owned()];
        let mut project = Self { name: String::new(), files, variables, sources: Vec::new() };

        // Compose reads `.env` twice, so that its own settings are visible in earlier lines too.
        let outer = project.variables.clone();
        project.add_default_variables(directory_of(path))?;
        project
            .variables
            .retain(|name, _| outer.contains_key(name) || name.starts_with("COMPOSE_"));
        project.add_default_variables(directory_of(path))?;

        project.list_files(path);
        let first = project.files[0].clone();
        if first.parent() != path.parent() {
            project.add_default_variables(directory_of(&first))?;
        }

        project.name = project.find_name()?;
        project.variables.insert(NAME_VARIABLE.to_owned(), project.name.clone());
        Ok(project)
    }

    /// Returns the enabled profiles.
    pub fn profiles(&self) -> Vec<String> {
        let names = self.setting(PROFILES_VARIABLE).into_iter().flat_map(|it| it.split(','));
        names.map(|it| it.trim().to_owned()).collect()
    }

    /// Reads a text file, and records it as a source.
    pub(crate) fn read(&mut self, path: &Path) -> Result<String, String> {
        if !self.sources.iter().any(|it| it == path) {
            self.sources.push(path.to_owned());
        }

        let mut bytes = Vec::new();
        let read = |file: File| text_reader(file).take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
        let unreadable = |error: io::Error| format!("cannot read {}: {error}", display(path));
        File::open(path).and_then(read).map_err(unreadable)?;

        // A comment in Latin-1 does no harm.
        let is_comment = |line: &[u8]| line.trim_ascii_start().starts_with(b"#");
        let mut lines = bytes.split(|byte| *byte == b'\n');
        let is_text = lines.all(|line| is_comment(line) || str::from_utf8(line).is_ok());
        if bytes.len() as u64 > FILE_BYTES_MAX || bytes.contains(&0) || !is_text {
            return Err(format!("{} is not UTF-8 text of at most 1 MiB", display(path)));
        }

        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Adds the variables of an env file to `own`. In its values, those of `outer` take precedence.
    pub(crate) fn read_env_file(
        &mut self,
        path: &Path,
        outer: &Variables,
        own: &mut Variables,
    ) -> Result<(), String> {
        let text = self.read(path)?;
        if text.contains('\r') && !text.contains('\n') {
            warn_once(format!("{} is read as one line; end its lines with LF", display(path)));
        }

        let parsed = parse_env_file(&text, outer, own);
        parsed.map_err(|error| error.in_file(&display(path)))
    }

    /// Adds the variables of env files that are not set yet.
    pub(crate) fn add_variables(&mut self, files: &[PathBuf]) -> Result<(), String> {
        let outer = self.variables.clone();
        let mut all = Variables::new();
        for file in files {
            self.read_env_file(file, &outer, &mut all)?;
        }
        all.extend(outer);
        self.variables = all;
        Ok(())
    }

    pub(crate) fn add_default_variables(&mut self, directory: &Path) -> Result<(), String> {
        let file = directory.join(".env");
        if file.is_file() { self.add_variables(&[file]) } else { Ok(()) }
    }

    fn setting(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|it| !it.is_empty())
    }

    fn list_files(&mut self, path: &Path) {
        if let Some(list) = self.setting("COMPOSE_FILE") {
            let names = list.split(self.setting("COMPOSE_PATH_SEPARATOR").unwrap_or(":"));
            let files = Vec::from_iter(names.map(|it| absolute_path(&directory_of(path).join(it))));

            // As with Compose's --file, the file on the command line takes precedence.
            if files.iter().any(|file| file.canonicalize().ok() == path.canonicalize().ok()) {
                self.files = files;
            } else {
                warn_once(format!("COMPOSE_FILE is ignored, because it lacks {}", display(path)));
            }
        } else if path.file_stem().is_some_and(|it| it == "compose" || it == "docker-compose") {
            let mut candidates = OVERRIDE_FILES.iter().map(|name| path.with_file_name(name));
            self.files.extend(candidates.find(|file| file.is_file()));
        }
    }

    fn find_name(&mut self) -> Result<String, String> {
        if let Some(name) = self.setting(NAME_VARIABLE) {
            return match normalize_name(name) == name {
                true => Ok(name.to_owned()),
                false => Err(format!(
                    "{NAME_VARIABLE} must consist of lowercase letters, digits, dashes and \
                     underscores, and start with a letter or a digit"
                )),
            };
        }

        // The last name counts. Errors in the files are reported when they are loaded.
        let mut name = String::new();
        for file in self.files.clone() {
            let documents = Entry::from_yaml_documents(&self.read(&file).unwrap_or_default());
            let mut names = documents.iter().flatten().filter_map(|it| it.get("name")?.text().ok());
            name = names.next_back().unwrap_or(name);
        }

        let name = normalize_name(&interpolate(&name, &self.variables)?);
        Ok(if name.is_empty() { normalize_name(&directory_name(&self.files[0])) } else { name })
    }
}

/// Returns the directory that contains a file.
pub fn directory_of(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}

/// Returns a path as the user would type it.
pub fn display(path: &Path) -> std::path::Display<'_> {
    path.strip_prefix(std::env::current_dir().unwrap_or_default()).unwrap_or(path).display()
}

fn directory_name(file: &Path) -> String {
    directory_of(file).file_name().unwrap_or_default().to_string_lossy().to_lowercase()
}

fn remove_punctuation(name: &str) -> String {
    name.chars().filter(|c| c.is_ascii_alphanumeric() || "-_".contains(*c)).collect()
}

fn normalize_name(name: &str) -> String {
    remove_punctuation(&name.to_lowercase()).trim_start_matches(['-', '_']).to_owned()
}

/// Returns the file that `docker compose up` would merge into the one at `path`, if it exists.
#[must_use]
pub fn find_override_file(path: &Path) -> Option<PathBuf> {
    let stem = path.file_stem()?.to_str().filter(|stem| DEFAULT_FILE_NAMES.contains(stem))?;
    let named = |extension| path.with_file_name(format!("{stem}.override.{extension}"));
    ["yaml", "yml"].into_iter().map(named).find(|file| file.is_file())
}
