//! Joins the files of `ui/figures/` and `ui/scenes/`, for the build script and the server.
//!
//! A plain export must work from disk, where browsers do not load modules. The bundled modules
//! share one scope, so their top-level names must be unique, and each import must fit on one line.

use std::path::Path;
use std::{fs, io};

/// Each is named after its directory, and includes the shared files. A page needs only one pair.
pub(crate) const BUNDLES: [&str; 4] = ["figures.js", "figures.css", "scenes.js", "scenes.css"];
/// The shapes that figures share with the debugging view, relative to `ui/`.
pub(crate) const DRAWING_DIR: &str = "../../../crates/squall-page/ui/drawing";
const FIGURES_DIR: &str = "figures";
/// The only module whose top level may use the others, since it comes last.
const ENTRY_MODULE: &str = "main.js";

/// Returns the text of one of the [`BUNDLES`].
pub(crate) fn bundle(ui: &Path, name: &str) -> io::Result<String> {
    let own_dir = ui.join(name).with_extension("");
    let mut dirs = vec![ui.join(DRAWING_DIR), ui.join(FIGURES_DIR), own_dir.clone()];
    dirs.dedup();

    let mut paths = Vec::new();
    for dir in dirs {
        for entry in fs::read_dir(&dir)? {
            let entry = entry?;
            let is_hidden = entry.file_name().to_string_lossy().starts_with('.');
            let is_entry = entry.file_name() == ENTRY_MODULE;
            let has_type = entry.path().extension() == Path::new(name).extension();
            if has_type && !is_hidden && (!is_entry || dir == own_dir) {
                paths.push((is_entry, entry.file_name(), entry.path()));
            }
        }
    }
    paths.sort();

    let mut text = String::new();
    for (_, _, path) in paths {
        for line in fs::read_to_string(path)?.lines().filter(|it| !it.starts_with("import ")) {
            text.push_str(line.strip_prefix("export ").unwrap_or(line));
            text.push('\n');
        }
    }
    Ok(if name.ends_with(".js") { format!("\"use strict\";\n{{\n{text}}}\n") } else { text })
}
