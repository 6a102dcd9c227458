//! A plan's `recording` knob: the result of its run, and the files that the run depended on. With
//! it, a plan that is committed without its run can still be compared with a replay.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use squall_node::{hash_bytes, mix};
use squall_terminal::secrets::{mentions_secret, mentions_variable};
use squall_workbench::CheckedRun;
use squall_world::Plan;
use squall_world::knobs::RecordingKnob;

use super::environment::RecordedEnvironment;
use super::project::Project;
use super::secrets::may_be_secret;

/// The limit on the recorded files. Programs and the project's own files come first.
const FILES_MAX: usize = 2_000;
/// Only the start of a larger file is compared, and its length.
const CHUNK_BYTES: u64 = 1 << 20;
const CHUNKS_MAX: usize = 512;
/// A larger file is not searched for the names of variables.
const SEARCHED_BYTES_MAX: u64 = 64 << 20;
/// Directories of the system, and of installed packages, from which only programs are recorded.
const SYSTEM_DIRS: [&str; 7] = ["/dev", "/etc", "/lib", "/lib64", "/proc", "/sys", "/usr"];
const PACKAGE_DIRS: [&str; 3] = ["node_modules", "site-packages", "dist-packages"];

#[derive(Clone, Debug)]
pub(crate) struct Recording {
    /// The portable digest of the plan that was run.
    plan: String,
    pub(crate) hash: String,
    pub(crate) verdict: String,
    pub(crate) files: Fingerprints,
}

/// The programs and other files that a run has read, each with a short hash. Paths in the project
/// are relative to the cluster file, or to the directory of a command.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Fingerprints(BTreeMap<String, String>);

fn fingerprint(path: &Path) -> Option<String> {
    let length = path.metadata().ok().filter(std::fs::Metadata::is_file)?.len();
    let name = path.file_name()?.to_string_lossy();
    // A hash would let an attacker test guesses of a password.
    let is_config = name.starts_with('.') || name.ends_with("env") || !name.contains('.');
    if is_config && (name.contains("env") || mentions_secret(&name)) && length < CHUNK_BYTES {
        if !name.contains("env") {
            return Some(length.to_string());
        }
        let text = std::fs::read(path).unwrap_or_default();
        let hash = hash_settings(&String::from_utf8_lossy(&text));
        return Some(format!("{length}-{:04x}", hash >> 48));
    }
    let file = File::open(path).ok()?;
    let mut chunk = Vec::new();
    let mut hash = 0;
    for _ in (0..length.div_ceil(CHUNK_BYTES)).take(CHUNKS_MAX) {
        chunk.clear();
        (&file).take(CHUNK_BYTES).read_to_end(&mut chunk).ok()?;
        hash = mix(hash ^ hash_bytes(&chunk));
    }
    Some(format!("{length}-{:04x}", hash >> 48))
}

/// Hashes the lines of an env file that a plan could show, and only the lengths of the others.
fn hash_settings(text: &str) -> u64 {
    text.lines().fold(0, |hash, line| {
        // A padded Base64 string looks like a variable without a value.
        let setting = line.trim_end().trim_end_matches('=').split_once('=');
        let is_harmless = setting.is_some_and(|(name, value)| !may_be_secret(name, value));
        mix(hash ^ if is_harmless { hash_bytes(line.as_bytes()) } else { line.len() as u64 })
    })
}

/// Returns the source of a compiled Python module, which a fresh checkout reads instead.
fn python_source(path: &Path) -> Option<PathBuf> {
    let cache = path.parent().filter(|dir| dir.ends_with("__pycache__"))?;
    let module = path.file_name()?.to_str()?.split('.').next()?;
    Some(cache.with_file_name(format!("{module}.py")))
}

fn is_library(path: &Path, project: &Project) -> bool {
    let is_in = |names: &[&str]| path.iter().any(|part| names.iter().any(|name| part == *name));
    let is_of_runtime = |dir: &Path| dir.ends_with("lib") && dir.with_file_name("bin").exists();
    let is_of_system =
        SYSTEM_DIRS.iter().any(|dir| path.starts_with(dir)) || path.ancestors().any(is_of_runtime);
    is_in(&PACKAGE_DIRS) || is_of_system && !path.starts_with(&project.root)
}

impl Fingerprints {
    /// Each file comes with whether it was executed.
    pub(crate) fn take(mut read: Vec<(PathBuf, bool)>, project: &Project) -> Self {
        read.retain(|(path, is_program)| *is_program || !is_library(path, project));
        read.sort_by_key(|(path, is_program)| (!is_program, !path.starts_with(&project.root)));
        let paths = read.into_iter().map(|(path, _)| python_source(&path).unwrap_or(path));
        let entry = |path: PathBuf| Some((project.relative_name(&path)?, fingerprint(&path)?));
        Self(paths.filter_map(entry).take(FILES_MAX).collect())
    }

    /// Returns the contents of the project's own files.
    pub(crate) fn read_own(&self, project: &Project) -> impl Iterator<Item = Vec<u8>> {
        let own = self.0.keys().filter(|name| !name.starts_with('/'));
        let is_small =
            |path: &PathBuf| path.metadata().is_ok_and(|file| file.len() <= SEARCHED_BYTES_MAX);
        own.map(|name| project.locate(name)).filter(is_small).flat_map(std::fs::read)
    }

    /// Returns the names of the files that have changed or are gone.
    pub(crate) fn changed_files(&self, project: &Project) -> Vec<String> {
        let differs = |(name, old): &(&String, &String)| {
            // Older plans have only the length of an env file.
            let new = fingerprint(&project.locate(name));
            new.is_none_or(|new| new != **old && new.split('-').next() != Some(old))
        };
        let current_name = |name: &String| match name.starts_with('/') {
            true => project.relative_name(&project.locate(name)),
            false => Some(name.clone()),
        };
        self.0.iter().filter(differs).filter_map(|(name, _)| current_name(name)).collect()
    }
}

impl Recording {
    pub(crate) fn of(plan: &Plan) -> Option<Self> {
        let RecordingKnob { plan, hash, verdict, files } = plan.knobs.servers.recording.clone()?;
        Some(Self { plan, hash, verdict, files: Fingerprints(files) })
    }

    /// Records a run in its plan. Each file comes with whether it was executed.
    pub(crate) fn add_to(plan: &mut Plan, checked: &CheckedRun, mut read: Vec<(PathBuf, bool)>) {
        let project = Project::of(plan);
        read.insert(0, (project.file.clone(), true));
        let files = Fingerprints::take(read, &project);

        // Only now is it known which files, and so which variables, the servers have used.
        if plan.knobs.servers.environment.is_some() {
            let mut environment = RecordedEnvironment::of(plan);
            environment.record_used_values(&project, &mut files.read_own(&project));
            plan.knobs.servers.environment = Some(environment.into());
        }
        plan.knobs.servers.recording = Some(RecordingKnob {
            plan: format!("{:016x}", plan.portable_digest()),
            hash: format!("{:016x}", checked.hash),
            verdict: checked.verdict.as_str().to_owned(),
            files: files.0,
        });
    }

    /// Returns whether the plan has been edited since it was run.
    pub(crate) fn is_outdated(&self, plan: &Plan) -> bool {
        self.plan != format!("{:016x}", plan.portable_digest())
    }

    /// Returns those of the variables that the project's text files mention.
    pub(crate) fn find_mentioned(&self, mut names: Vec<String>, project: &Project) -> Vec<String> {
        let own = self.files.0.keys().filter(|name| !name.starts_with('/') && !names.is_empty());
        let texts = own.flat_map(|name| std::fs::read_to_string(project.locate(name)));
        let texts: Vec<String> = texts.collect();
        names.retain(|name| texts.iter().any(|text| mentions_variable(text, name)));
        names
    }
}
