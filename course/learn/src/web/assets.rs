//! The scripts and style sheets in `ui/`, and the cluster page that a workspace embeds.

#[path = "../../bundle.rs"]
mod bundle;

use std::borrow::Cow;
use std::path::Path;
use std::{env, fs, io};

use self::bundle::{BUNDLES, bundle};

/// Names a directory whose files replace those of `ui/`, for working on the pages.
const DIR_VARIABLE: &str = "SQUALL_LEARN_UI_DIR";
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/ui.rs"));
const ICON: (&str, &str) =
    ("icon.svg", include_str!("../../../../crates/squall-commands/src/serve/icon.svg"));

/// The files of a page without a workspace.
pub(super) const READER_FILES: [&str; 8] =
    ["home.css", "learn.css", "learn.js", BUNDLES[0], BUNDLES[1], BUNDLES[2], BUNDLES[3], ICON.0];

/// Returns the names of all files.
pub(super) fn names() -> Vec<&'static str> {
    let cluster = page_files().map(|(name, _)| name);
    FILES.iter().chain([&ICON]).map(|(name, _)| *name).chain(cluster).collect()
}

/// Returns a file's media type and text.
pub(super) fn find(name: &str) -> Option<(&'static str, Cow<'static, str>)> {
    let media_type = match name.rsplit_once('.').filter(|_| !name.contains('/'))?.1 {
        "css" => "text/css",
        "html" => "text/html; charset=utf-8",
        "js" => "text/javascript",
        "svg" => "image/svg+xml",
        _ => return None,
    };

    if let Some(dir) = env::var_os(DIR_VARIABLE)
        && let Ok(text) = read_override(Path::new(&dir), name)
    {
        return Some((media_type, text.into()));
    } else if let Some((_, text)) = FILES.iter().chain([&ICON]).find(|(known, _)| *known == name) {
        return Some((media_type, (*text).into()));
    }
    page_files().find(|(known, _)| *known == name).map(|(_, text)| (media_type, text.into()))
}

/// Returns the files of the cluster page and of the debugging view.
fn page_files() -> impl Iterator<Item = (&'static str, String)> {
    squall_page::assets::embedded_files().into_iter().chain(squall_page::assets::debugger_files())
}

fn read_override(dir: &Path, name: &str) -> io::Result<String> {
    if BUNDLES.contains(&name) { bundle(dir, name) } else { fs::read_to_string(dir.join(name)) }
}
