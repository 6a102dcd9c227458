//! The programs and files on which the run of a command depended. With them, a replay can tell a
//! fix from a change that has only shifted the timing.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use squall_node::{hash_bytes, mix};

use crate::servers::simulation::{Fingerprints, Project};

/// The endings of the names of the files from which Go and Cargo build tests.
const SOURCE_SUFFIXES: [&str; 7] =
    [".go", "go.mod", "go.sum", ".rs", "Cargo.toml", "Cargo.lock", ".c"];
/// The directories with the output of builds, or with other languages' packages.
const SKIPPED_DIRS: [&str; 2] = ["target", "node_modules"];
/// The search for sources ends after this many directory entries.
const ENTRIES_MAX: usize = 50_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Inputs {
    files: Fingerprints,
    /// A hash of the project's sources, if the tests were compiled before the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sources: Option<String>,
}

/// The differences between the inputs of a saved run and today's.
#[derive(Default)]
pub(super) struct ChangedInputs {
    /// The changes within the project, any of which may be a fix.
    pub(super) own: Vec<String>,
    /// The programs and files outside it.
    pub(super) foreign: Vec<String>,
}

impl Inputs {
    /// `programs` are the test programs that were compiled, which differ for every toolchain.
    pub(super) fn record(
        directory: &Path,
        files_read: &BTreeMap<PathBuf, bool>,
        programs: &[PathBuf],
    ) -> Self {
        let project = Project::around(directory);
        let read = files_read.iter().filter(|(path, _)| !programs.contains(path));
        let read = read.map(|(path, is_program)| (path.clone(), *is_program)).collect();
        Self {
            files: Fingerprints::take(read, &project),
            sources: (!programs.is_empty()).then(|| hash_sources(project.root())),
        }
    }

    /// Returns the contents of the project's files that the run has read, or was compiled from.
    pub(super) fn read_own(&self, project: &Project) -> impl Iterator<Item = Vec<u8>> {
        let sources = self.sources.iter().flat_map(|_| list_sources(project.root()));
        self.files.read_own(project).chain(sources.flat_map(fs::read))
    }

    pub(super) fn find_changes(&self, directory: &Path) -> ChangedInputs {
        let project = Project::around(directory);
        let is_own = |name: &String| {
            !name.starts_with('/') && !is_installed(directory, name, project.root())
        };
        let (mut own, foreign): (Vec<_>, _) =
            self.files.changed_files(&project).into_iter().partition(is_own);
        if self.sources.as_ref().is_some_and(|hash| *hash != hash_sources(project.root())) {
            own.push("the source code".to_owned());
        }
        ChangedInputs { own, foreign }
    }
}

/// Returns whether a file within the project belongs to a runtime or a package instead.
pub(super) fn is_installed(directory: &Path, name: &str, root: &Path) -> bool {
    let path = directory.join(name);
    let is_environment = |dir: &Path| {
        dir.ends_with("node_modules")
            || ["pyvenv.cfg", "conda-meta"].iter().any(|it| dir.join(it).exists())
    };
    let mut dirs =
        path.ancestors().take_while(|dir| dir.canonicalize().ok().as_deref() != Some(root));
    dirs.any(is_environment) || path.canonicalize().is_ok_and(|real| !real.starts_with(root))
}

fn hash_sources(root: &Path) -> String {
    let mut hash = 0;
    for path in list_sources(root) {
        hash = mix(hash ^ hash_bytes(&fs::read(path).unwrap_or_default()));
    }
    format!("{hash:016x}")
}

fn list_sources(root: &Path) -> Vec<PathBuf> {
    let mut files = list_files(root);
    files.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        SOURCE_SUFFIXES.iter().any(|suffix| name.ends_with(suffix)) && path.is_file()
    });
    files
}

/// Lists a project, without hidden directories and the output of builds.
pub(super) fn list_files(root: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut entries_left = ENTRIES_MAX;
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop().filter(|_| entries_left > 0) {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let entries = entries.filter_map(|it| Some((it.path(), it.file_type().ok()?.is_dir())));

        for (path, is_dir) in BTreeMap::from_iter(entries) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            entries_left = entries_left.saturating_sub(1);
            if is_dir && !name.starts_with('.') && !SKIPPED_DIRS.contains(&&*name) {
                directories.push(path);
            } else {
                files.push(path);
            }
        }
    }
    files
}
