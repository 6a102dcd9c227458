//! Finds the files of the lessons and sessions, for the build script and at run time.

use std::io;
use std::path::Path;

/// Each language, and the name of its program file.
pub(crate) const LANGUAGES: &[(&str, &str)] =
    &[("python", "node.py"), ("typescript", "node.ts"), ("go", "main.go"), ("rust", "main.rs")];

/// The files that only some lessons have.
const OPTIONAL_FILES: &[&str] = &["rules.lua", "spec.md"];

/// Returns the sorted paths, relative to `home`, of the files that learners see.
pub(crate) fn lesson_paths(home: &Path) -> io::Result<Vec<String>> {
    let mut paths = Vec::new();
    for entry in home.read_dir()? {
        let directory = entry?.path();
        let Ok(files) = directory.read_dir() else { continue };
        let mut own = vec!["lesson.md".to_owned(), "lesson.toml".to_owned()];
        let names = files.flatten().map(|file| file.file_name().to_string_lossy().into_owned());
        own.extend(
            names.filter(|name| name.ends_with(".svg") || OPTIONAL_FILES.contains(&&**name)),
        );
        for (language, file) in LANGUAGES {
            own.extend(["starter", "solution"].map(|kind| format!("{kind}/{language}/{file}")));
        }
        let lesson = directory.file_name().unwrap_or_default().to_string_lossy();
        own.retain(|path| directory.join(path).is_file());
        paths.extend(own.iter().map(|path| format!("{lesson}/{path}")));
    }
    paths.sort();
    Ok(paths)
}

/// The names in a project that learners never see: those for authors, and tools' leftovers.
const HIDDEN_NAMES: &[&str] =
    &["mistakes.toml", "__pycache__", "node_modules", ".mypy_cache", ".ruff_cache", ".DS_Store"];

/// Returns the sorted paths, relative to `home`, of the projects' files. Follows symbolic links.
pub(crate) fn project_paths(home: &Path) -> io::Result<Vec<String>> {
    let (mut paths, mut directories) = (Vec::new(), vec![String::new()]);
    while let Some(directory) = directories.pop() {
        for entry in home.join(&directory).read_dir()? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            let path = format!("{directory}{name}");
            match home.join(&path).is_dir() {
                _ if HIDDEN_NAMES.contains(&name.as_str()) => {}
                true => directories.push(path + "/"),
                false => paths.push(path),
            }
        }
    }
    paths.sort();
    Ok(paths)
}
