//! Embeds every lesson in `lessons/`, and every session in `lessons/projects/`.

mod scan;

use std::path::Path;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=../../lessons");
    embed_files("lessons", "../../lessons", scan::lesson_paths)?;
    embed_files("projects", "../../lessons/projects", scan::project_paths)
}

fn embed_files(
    name: &str,
    home: &str,
    paths: fn(&Path) -> io::Result<Vec<String>>,
) -> io::Result<()> {
    let home = Path::new(home).canonicalize()?;
    let entry = |path: String| format!("({path:?}, include_str!({:?})),\n", home.join(&path));
    let entries: String = paths(&home)?.into_iter().map(entry).collect();
    let out = env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?;
    fs::write(Path::new(&out).join(format!("{name}.rs")), format!("&[{entries}]"))
}
