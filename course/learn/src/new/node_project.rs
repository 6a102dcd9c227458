//! Node project directories: detects their language, lists their supporting files and builds their
//! programs.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::interpreter::runnable_script;
use super::{FileSet, LANGUAGES, Language, unknown_name_error};
use crate::tools::{self, GO};
use squall_terminal::exit::Failure;
use squall_terminal::files;
use squall_workbench::shim;

fn find_language(name: &str) -> Result<&'static Language, Failure> {
    let found = LANGUAGES.iter().find(|it| [it.name, it.short_name].contains(&name));
    found.ok_or_else(|| unknown_name_error("language", name, LANGUAGES.iter().map(|it| it.name)))
}

/// Returns a language's canonical name, given its full or short name.
pub(crate) fn language_name(name: &str) -> Option<&'static str> {
    find_language(&name.to_lowercase()).ok().map(|language| language.name)
}

/// Returns the supporting files for a language, such as its library.
pub(crate) fn support_files(name: &str) -> Result<Vec<(&'static str, String)>, Failure> {
    Ok((find_language(name)?.support_files)())
}

/// Returns the path of a language's main source file.
pub(crate) fn main_file(name: &str) -> Result<&'static str, Failure> {
    Ok(find_language(name)?.main_file)
}

/// Writes files to a directory that contains none of them yet. Also returns their names, joined for
/// use in a sentence.
pub(crate) fn create_files(
    dir: &Path,
    files: &[(&'static str, String)],
    name: &str,
) -> Result<(FileSet, String), Failure> {
    let language = find_language(name)?;
    let is_program =
        |name: &Path, _: &str| language.is_executable && name == Path::new(language.main_file);
    let created = FileSet::create(dir, files, is_program)?;

    let names: Vec<_> = files.iter().map(|(name, _)| *name).collect();
    let (last, others) = names.split_last().unwrap_or((&"nothing", &[]));
    let names = match others {
        [] => (*last).to_owned(),
        _ => format!("{} and {last}", others.join(", ")),
    };
    Ok((created, names))
}

/// Finds the main source file in a directory, preferring the newest if there are several.
pub(crate) fn find_main_file(dir: &Path) -> Option<PathBuf> {
    let mains = LANGUAGES.iter().map(|language| dir.join(language.main_file));
    // Skip JavaScript compiled from TypeScript, which is newer than its source but not written by
    // the user.
    let is_compiled = |main: &PathBuf| {
        main.extension().is_some_and(|end| end == "js") && main.with_extension("ts").exists()
    };
    let mains = mains.filter(|main| !is_compiled(main));
    mains.filter_map(|path| Some((modified_time(&path)?, path))).max().map(|(_, path)| path)
}

/// Returns the language of the main source file in a directory.
pub(crate) fn detect_language(dir: &Path) -> Option<&'static str> {
    let main = find_main_file(dir)?;
    LANGUAGES.iter().find(|it| dir.join(it.main_file) == main).map(|language| language.name)
}

fn modified_time(path: &Path) -> Option<SystemTime> {
    path.metadata().and_then(|data| data.modified()).ok()
}

/// Compiles a program if necessary, and returns the path to execute.
pub(crate) fn build(main: &Path) -> Result<PathBuf, Failure> {
    let dir = main.parent().unwrap_or(Path::new("."));
    match main.extension().and_then(|end| end.to_str()) {
        Some("go") => {
            tools::compile_go(&GO, dir, &["go", "build", "-o", "node", "."], "node")?;
            // Only source can be given a shim, which a program without the library needs.
            Ok(if shim::is_plain_go_source(dir) { dir.into() } else { dir.join("node") })
        }
        Some("rs") => super::rust_build::build(dir.parent().unwrap_or(dir)),
        Some("ts") => {
            shim::check_nodejs_of(main, &[])?;

            // The learner may have compiled it. An interrupted compiler can leave an empty file.
            let compiled = main.with_extension("js");
            let is_current =
                modified_time(&compiled) >= modified_time(main) && files::has_contents(&compiled);
            runnable_script(if is_current { &compiled } else { main })
        }
        _ => {
            shim::check_nodejs_of(main, &[])?;
            runnable_script(main)
        }
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn the_program_of_a_folder_is_found() {
        let scratch = tempfile::tempdir().expect("a temporary directory");
        let dir = scratch.path().join("files");
        assert_eq!(find_main_file(&dir), None);
        create_files(&dir, &[("node.ts", "#!/bin/sh\n".to_owned())], "typescript")
            .unwrap()
            .0
            .keep();
        let found = (detect_language(&dir), build(&dir.join("node.ts")).unwrap());
        assert_eq!(found, (Some("typescript"), dir.join("node.ts")));
        assert_eq!(language_name("Py"), Some("python"));
    }
}
