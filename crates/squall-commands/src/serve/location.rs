//! Resolves request paths to locations inside the run directory, and never outside it.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};

use axum::response::{IntoResponse, Redirect, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The target of a request path.
#[derive(Debug)]
pub(super) enum Location {
    Directory(Directory),
    /// A directory to send as an archive: the path ends in `.zip`, but no such file exists.
    Zip(Directory),
    File(PathBuf),
}

/// A directory within the run directory.
#[derive(Clone, Debug)]
pub(super) struct Directory {
    /// The canonical path of the run directory.
    root: PathBuf,
    /// The canonical path of this directory.
    pub(super) path: PathBuf,
    /// The path components relative to the run directory, as given in the request.
    pub(super) components: Vec<String>,
}

impl Location {
    /// Resolves a request path. Returns `None` if it does not exist or is outside the run
    /// directory.
    pub(super) fn resolve(store: &Path, path: &str) -> Option<Self> {
        let root = store.canonicalize().ok()?;
        let components = split_path(path)?;
        if let Some(found) = canonicalize_within(&root, &components) {
            return match fs::metadata(&found).ok()? {
                data if data.is_dir() => {
                    Some(Self::Directory(Directory { root, path: found, components }))
                }
                data if data.is_file() => Some(Self::File(found)),
                // Opening a pipe or a device could block forever.
                _ => None,
            };
        }
        let (last, before) = components.split_last()?;
        let dir = last.strip_suffix(".zip").filter(|name| is_valid_component(name))?;
        let components: Vec<_> = before.iter().cloned().chain([dir.to_owned()]).collect();
        let path = canonicalize_within(&root, &components).filter(|path| path.is_dir())?;
        Some(Self::Zip(Directory { root, path, components }))
    }
}

impl Directory {
    /// Returns the canonical path of an entry, or `None` if it is outside the run directory.
    pub(super) fn entry_path(&self, name: &OsStr) -> Option<PathBuf> {
        let path = self.path.join(name).canonicalize().ok()?;
        path.starts_with(&self.root).then_some(path)
    }

    pub(super) fn redirect(&self) -> Response {
        Redirect::permanent(&listing_url(&self.components)).into_response()
    }
}

/// Returns the URL path of a directory's listing, given its components relative to the run
/// directory.
pub(super) fn listing_url(names: &[String]) -> String {
    names.iter().fold("/files/".to_owned(), |url, name| url + &percent_encode(name) + "/")
}

/// Splits a path into components and decodes each once. Returns `None` if any could escape its
/// directory.
fn split_path(path: &str) -> Option<Vec<String>> {
    let path = path.strip_suffix('/').unwrap_or(path);
    if path.is_empty() {
        return Some(Vec::new());
    }
    path.split('/')
        .map(|name| percent_decode(name).filter(|name| is_valid_component(name)))
        .collect()
}

fn is_valid_component(name: &str) -> bool {
    !matches!(name, "" | "." | "..") && !name.contains(['/', '\\', '\0'])
}

/// Returns the canonical path for the components, if it lies inside `root`.
fn canonicalize_within(root: &Path, names: &[String]) -> Option<PathBuf> {
    let path = root.join(names.iter().collect::<PathBuf>()).canonicalize().ok()?;
    path.starts_with(root).then_some(path)
}

/// Percent-decodes a URL component.
pub(super) fn percent_decode(part: &str) -> Option<String> {
    percent_decode_str(part).decode_utf8().ok().map(|text| text.into_owned())
}

/// Percent-encodes a name as a URL component.
pub(super) fn percent_encode(name: &str) -> String {
    const ESCAPED_CHARS: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(name, ESCAPED_CHARS).to_string()
}
