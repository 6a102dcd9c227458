//! Finds the directory that a plan of servers tests, and the one in which it was recorded.

use std::path::{Path, PathBuf};

use squall_world::Plan;

use crate::replay::repository_root;

/// The checkout that contains a cluster file, or else the file's directory.
pub(crate) struct Project {
    pub(super) root: PathBuf,
    /// The path under which the servers see `root`.
    pub(super) recorded_root: PathBuf,
    /// The cluster file, in a directory without symbolic links.
    pub(super) file: PathBuf,
}

/// Returns the corresponding ancestors of two files, up to the first pair with different names.
fn paired_ancestors<'p>(new: &'p Path, old: &'p Path) -> Vec<(&'p Path, &'p Path)> {
    let mut pairs: Vec<_> = new.ancestors().zip(old.ancestors()).skip(1).collect();
    let alike = pairs.iter().take_while(|(new, old)| new.file_name() == old.file_name()).count();
    pairs.truncate(alike + 1);
    pairs
}

impl Project {
    pub(crate) fn of(plan: &Plan) -> Self {
        let file = plan.knobs.servers.cluster.clone().map(|knob| knob.file).unwrap_or_default();
        let dir = file.parent().and_then(|dir| dir.canonicalize().ok()).unwrap_or_default();
        let file = dir.join(file.file_name().unwrap_or_default());
        let root = repository_root(&dir).unwrap_or(&dir);
        let Some(recorded) = &plan.knobs.servers.environment else {
            return Self { root: root.into(), recorded_root: root.into(), file };
        };
        // Without Git, only the files that were copied along show how far the project extends.
        let recording = &plan.knobs.servers.recording;
        let is_root = |(new, old): &(&Path, &Path)| {
            let outside =
                recording.iter().flat_map(|recording| recording.files.keys()).map(Path::new);
            let mut rests = outside.filter_map(|path| path.strip_prefix(old).ok());
            *old == recorded.root || can_mount(new, old) && rests.any(|it| new.join(it).exists())
        };
        let pair = paired_ancestors(&file, &recorded.file).into_iter().rfind(is_root);
        let (root, recorded_root) = pair.unwrap_or((root, &recorded.root));
        Self { root: root.into(), recorded_root: recorded_root.into(), file: file.clone() }
    }

    /// Returns a project without a cluster file, which programs see under its real path.
    pub(crate) fn in_place(root: &Path) -> Self {
        Self { root: root.into(), recorded_root: root.into(), file: PathBuf::new() }
    }

    /// Returns the checkout that contains a command's directory, to which its names are relative.
    pub(crate) fn around(directory: &Path) -> Self {
        let root = repository_root(directory).unwrap_or(directory);
        Self { file: directory.join("plan.json"), ..Self::in_place(root) }
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// Returns the project's directory and its recorded path, if it has moved.
    pub(super) fn mount(&self) -> Option<(&Path, &Path)> {
        can_mount(&self.root, &self.recorded_root).then_some((&self.root, &self.recorded_root))
    }

    /// Returns a path in the project relative to the cluster file, and any other path as it is.
    pub(super) fn relative_name(&self, path: &Path) -> Option<String> {
        let dirs = self.file.ancestors().skip(1).take_while(|dir| dir.starts_with(&self.root));
        let found = dirs.enumerate().find_map(|(up, dir)| Some((up, path.strip_prefix(dir).ok()?)));
        let (up, rest) = found.unwrap_or((0, path));
        Some("../".repeat(up) + rest.to_str()?)
    }

    /// Returns where the file with a recorded name is now.
    pub(super) fn locate(&self, name: &str) -> PathBuf {
        let moved =
            |(new, old): (&Path, &Path)| Some(new.join(Path::new(name).strip_prefix(old).ok()?));
        self.mount().and_then(moved).unwrap_or_else(|| self.file.with_file_name(name))
    }
}

fn can_mount(new: &Path, old: &Path) -> bool {
    new != old && old.is_absolute() && new.parent().and(old.parent()).is_some()
}
