//! Embeds every lesson in `lessons/`, every session in `lessons/projects/`, and `ui/`.

mod scan;

use std::path::Path;
use std::{env, fs, io};

/// Set for packages, which include the editor that `npm run build` has bundled in `editor/`.
const EDITOR_VARIABLE: &str = "SQUALL_EMBED_EDITOR";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=../../lessons");
    embed_files("lessons", "../../lessons", scan::lesson_files)?;
    embed_files("projects", "../../lessons/projects", scan::project_files)?;

    // WebAssembly serves no pages, so it need not be rebuilt when they change.
    if env::var("CARGO_CFG_TARGET_FAMILY").is_ok_and(|family| family.contains("wasm")) {
        return Ok(());
    }
    println!("cargo::rerun-if-changed=ui\ncargo::rerun-if-env-changed={EDITOR_VARIABLE}");
    embed_files("ui", "ui", page_files)
}

fn page_files(dir: &Path) -> io::Result<Vec<scan::SourceFile>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') && (name.ends_with(".js") || name.ends_with(".css")) {
            files.push((name.clone(), dir.join(name)));
        }
    }
    files.sort();

    if env::var_os(EDITOR_VARIABLE).is_some() {
        files.push(("codemirror.js".to_owned(), "editor/codemirror.js".into()));
    }
    Ok(files)
}

fn embed_files(
    name: &str,
    home: &str,
    files: fn(&Path) -> io::Result<Vec<scan::SourceFile>>,
) -> io::Result<()> {
    // Cargo does not run this script again after a checkout is moved, so the paths are relative.
    let root = r#"env!("CARGO_MANIFEST_DIR"), "/""#;
    let entry =
        |(path, source)| format!("({path:?}, include_str!(concat!({root}, {source:?}))),\n");
    let entries: String = files(Path::new(home))?.into_iter().map(entry).collect();
    let out = env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?;
    fs::write(Path::new(&out).join(format!("{name}.rs")), format!("&[{entries}]"))
}
