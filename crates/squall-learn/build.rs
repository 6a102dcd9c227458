//! Embeds every lesson in `lessons/`.

mod scan;

use std::path::Path;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=../../lessons");
    let home = Path::new("../../lessons").canonicalize()?;
    let entry = |path: String| format!("({path:?}, include_str!({:?})),\n", home.join(&path));
    let entries: String = scan::paths(&home)?.into_iter().map(entry).collect();
    let out = env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?;
    fs::write(Path::new(&out).join("lessons.rs"), format!("&[{entries}]"))
}
