//! Embeds every lesson in `lessons/`, and every session in `lessons/projects/`.

mod scan;

use std::path::Path;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=../../lessons");
    embed_files("lessons", "../../lessons", scan::lesson_files)?;
    embed_files("projects", "../../lessons/projects", scan::project_files)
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
