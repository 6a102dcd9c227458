//! Sorts changes into reports, caches and all others.
//!
//! Nothing records which files belong together, so all do, unless their names or formats show
//! that no other file depends on them.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use squall_servers::{ChangeKind, FileChange};

use super::{files_below, new_metadata};

/// A word that marks a document or a directory as a report.
const REPORT_WORDS: &[&str] = &[
    "cov", "cover", "coverage", "htmlcov", "junit", "lcov", "report", "reports", "result",
    "results", "xunit",
];
/// The extensions of documents, which may or may not be reports.
const DOCUMENT_EXTENSIONS: &[&str] =
    &["csv", "html", "info", "json", "jsonl", "log", "md", "out", "txt", "xml"];
/// The extensions that only reports have.
const REPORT_EXTENSIONS: &[&str] = &["coverage", "lcov", "pprof", "prof", "sarif", "tap", "trx"];
/// The extensions of the other files in a report's directory.
const ASSET_EXTENSIONS: &[&str] =
    &["css", "gif", "gitignore", "ico", "jpg", "js", "png", "svg", "ttf", "webm", "woff2", "zip"];
/// Text near the start of JUnit's, Cobertura's, TAP's and Go's formats.
const SIGNATURES: &[&str] =
    &["<testsuite", "<coverage", "TAP version", "mode: set\n", "mode: count\n", "mode: atomic\n"];
/// A signature after this many bytes is not found.
const HEADER_BYTES_MAX: u64 = 512;
/// Directories in which a name such as `reports` belongs to a program.
const SOURCE_DIRS: &[&str] = &[".git", "node_modules", "site-packages", "src"];
/// The prefixes of the directories that tools fill and prune for themselves.
const CACHE_PREFIXES: &[&str] =
    &[".cache", ".hypothesis", ".npm", ".pytest_cache", "__pycache__", "hsperfdata_", "pytest-of-"];

/// The sets of changes that are delivered independently.
#[derive(Default)]
pub(super) struct Groups<'a> {
    /// The written files of each report.
    pub(super) reports: Vec<Vec<&'a FileChange>>,
    /// The removals in the directories of those reports.
    pub(super) stale_reports: Vec<&'a FileChange>,
    pub(super) caches: Vec<&'a FileChange>,
    pub(super) others: Vec<&'a FileChange>,
}

impl<'a> Groups<'a> {
    pub(super) fn new(changes: &[&'a FileChange]) -> Self {
        let here = std::env::current_dir().unwrap_or_default();
        let mut groups = Self::default();
        let mut report_dirs: BTreeMap<&Path, Vec<&FileChange>> = BTreeMap::new();
        for &change in changes {
            // The names of the project and of its parents imply nothing about its files.
            let is_dir = new_metadata(change).is_some_and(|it| it.is_dir());
            let dirs = change.path.ancestors().skip(usize::from(!is_dir));
            let dirs = Vec::from_iter(dirs.take_while(|dir| !here.starts_with(dir)));
            let mut outside_sources =
                dirs.iter().rev().copied().take_while(|dir| !SOURCE_DIRS.contains(&name(dir)));

            if dirs.iter().copied().any(is_cache) {
                groups.caches.push(change);
            } else if let Some(dir) = outside_sources.find(|dir| has_report_word(dir)) {
                report_dirs.entry(dir).or_default().push(change);
            } else {
                groups.add_file(change);
            }
        }

        for entries in report_dirs.into_values() {
            groups.add_directory(entries);
        }
        groups.join_rotated_reports();
        groups
    }

    /// A report whose earlier contents were moved to another file must not arrive without that.
    fn join_rotated_reports(&mut self) {
        let mut by_size: BTreeMap<u64, Vec<&Path>> = BTreeMap::new();
        for &change in &self.others {
            let file = new_metadata(change).filter(|it| it.is_file() && it.len() > 0);
            if let (Some(file), Some(copy)) = (file, &change.copy) {
                by_size.entry(file.len()).or_default().push(copy);
            }
        }

        let is_rotated = |change: &&FileChange| {
            let size = fs::metadata(&change.original).map_or(0, |it| it.len());
            by_size.get(&size).is_some_and(|copies| {
                let earlier = fs::read(&change.original).ok();
                copies.iter().any(|copy| fs::read(copy).ok() == earlier)
            })
        };
        let rotated = self.reports.extract_if(.., |report| report.iter().any(is_rotated));
        self.others.extend(rotated.flatten());
    }

    fn add_file(&mut self, change: &'a FileChange) {
        let is_report = is_written_document(change)
            && (has_report_word(&change.path)
                || has_extension(&change.path, REPORT_EXTENSIONS)
                || has_signature(change));
        if is_report {
            self.reports.push(vec![change]);
        } else {
            self.others.push(change);
        }
    }

    /// Adds the changes in a directory that is named like a report.
    fn add_directory(&mut self, entries: Vec<&'a FileChange>) {
        let is_report = entries.iter().copied().any(is_written_document)
            && entries.iter().copied().all(fits_in_report);
        if is_report {
            let (removed, written): (Vec<_>, Vec<_>) =
                entries.into_iter().partition(|it| it.kind == ChangeKind::Removed);
            self.stale_reports.extend(removed);
            self.reports.push(written);
        } else {
            for change in entries {
                self.add_file(change);
            }
        }
    }
}

fn is_written_document(change: &FileChange) -> bool {
    is_document(&change.path) && new_metadata(change).is_some_and(|it| it.is_file())
}

fn fits_in_report(change: &FileChange) -> bool {
    let fits = |path: &Path| is_document(path) || has_extension(path, ASSET_EXTENSIONS);
    match change.kind {
        ChangeKind::Created | ChangeKind::Modified => {
            fits(&change.path) || new_metadata(change).is_some_and(|it| it.is_dir())
        }
        ChangeKind::Removed => {
            files_below(&change.original).is_ok_and(|files| files.iter().all(|file| fits(file)))
        }
        _ => false,
    }
}

fn has_signature(change: &FileChange) -> bool {
    let Some(Ok(file)) = change.copy.as_ref().map(File::open) else { return false };
    let mut header = Vec::new();
    file.take(HEADER_BYTES_MAX).read_to_end(&mut header).ok();
    let header = String::from_utf8_lossy(&header);
    SIGNATURES.iter().any(|signature| header.contains(signature))
}

fn is_cache(dir: &Path) -> bool {
    CACHE_PREFIXES.iter().any(|prefix| name(dir).starts_with(prefix))
}

fn is_document(path: &Path) -> bool {
    has_extension(path, DOCUMENT_EXTENSIONS) || has_extension(path, REPORT_EXTENSIONS)
}

fn has_report_word(path: &Path) -> bool {
    let name = name(path).to_lowercase();
    name.split(|it: char| !it.is_alphabetic()).any(|word| REPORT_WORDS.contains(&word))
}

/// Unlike [`Path::extension`], it finds an extension in `.coverage`.
fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    name(path).rsplit_once('.').is_some_and(|(_, extension)| extensions.contains(&extension))
}

fn name(path: &Path) -> &str {
    path.file_name().and_then(OsStr::to_str).unwrap_or_default()
}
