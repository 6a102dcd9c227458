//! Collects the workloads' Rust starters into one example, so that the tests link them only once.

use std::path::Path;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=../workloads");
    let mut sources = Vec::new();
    for entry in fs::read_dir("../workloads")? {
        sources.extend(fs::read_to_string(entry?.path().join("starters/node.rs")));
    }
    sources.sort();
    let mut entries = String::new();
    for source in &sources {
        let run = "pub(super) fn run() -> std::process::ExitCode { \
                   std::process::Termination::report(main()) }";
        let module = format!("mod starter {{\n{source}\n{run} }}");
        entries.push_str(&format!("({source:?}, {{ {module} starter::run }}),\n"));
    }
    let out = env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?;
    fs::write(Path::new(&out).join("starters.rs"), format!("&[{entries}]"))
}
