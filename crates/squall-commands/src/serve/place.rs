//! Resolves request paths to locations inside the run directory, and never outside it.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};

use axum::response::{IntoResponse, Redirect, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The target of a request path.
#[derive(Debug)]
pub(super) enum Place {
    Folder(Folder),
    /// A directory to send as an archive: the path ends in `.zip`, but no such file exists.
    Zip(Folder),
    File(PathBuf),
}

/// A directory within the run directory.
#[derive(Clone, Debug)]
pub(super) struct Folder {
    /// The canonical path of the run directory.
    root: PathBuf,
    /// The canonical path of this directory.
    pub(super) path: PathBuf,
    /// The path components relative to the run directory, as given in the request.
    pub(super) names: Vec<String>,
}

impl Place {
    /// Resolves a request path. Returns `None` if it does not exist or is outside the run
    /// directory.
    pub(super) fn find(store: &Path, path: &str) -> Option<Self> {
        let root = store.canonicalize().ok()?;
        let names = names(path)?;
        if let Some(found) = inside(&root, &names) {
            return match fs::metadata(&found).ok()? {
                data if data.is_dir() => Some(Self::Folder(Folder { root, path: found, names })),
                data if data.is_file() => Some(Self::File(found)),
                // Opening a pipe or a device could block forever.
                _ => None,
            };
        }
        let (last, before) = names.split_last()?;
        let folder = last.strip_suffix(".zip").filter(|name| is_name(name))?;
        let names: Vec<_> = before.iter().cloned().chain([folder.to_owned()]).collect();
        let path = inside(&root, &names).filter(|path| path.is_dir())?;
        Some(Self::Zip(Folder { root, path, names }))
    }
}

impl Folder {
    /// Returns the canonical path of an entry, or `None` if it is outside the run directory.
    pub(super) fn entry(&self, name: &OsStr) -> Option<PathBuf> {
        let path = self.path.join(name).canonicalize().ok()?;
        path.starts_with(&self.root).then_some(path)
    }

    pub(super) fn redirect(&self) -> Response {
        Redirect::permanent(&url(&self.names)).into_response()
    }
}

/// Returns the URL path of a directory's listing, given its components relative to the run
/// directory.
pub(super) fn url(names: &[String]) -> String {
    names.iter().fold("/files/".to_owned(), |url, name| url + &encoded(name) + "/")
}

/// Splits a path into components and decodes each once. Returns `None` if any could escape its
/// directory.
fn names(path: &str) -> Option<Vec<String>> {
    let path = path.strip_suffix('/').unwrap_or(path);
    if path.is_empty() {
        return Some(Vec::new());
    }
    path.split('/').map(|name| decoded(name).filter(|name| is_name(name))).collect()
}

fn is_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..") && !name.contains(['/', '\\', '\0'])
}

/// Returns the canonical path for the components, if it lies inside `root`.
fn inside(root: &Path, names: &[String]) -> Option<PathBuf> {
    let path = root.join(names.iter().collect::<PathBuf>()).canonicalize().ok()?;
    path.starts_with(root).then_some(path)
}

/// Percent-decodes a URL component.
pub(super) fn decoded(part: &str) -> Option<String> {
    percent_decode_str(part).decode_utf8().ok().map(|text| text.into_owned())
}

/// Percent-encodes a name as a URL component.
pub(super) fn encoded(name: &str) -> String {
    const OTHERS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(name, OTHERS).to_string()
}
