//! Embeds every lesson in `lessons/`, every session in `lessons/projects/`, `ui/` and the manual.

mod bundle;
mod scan;

use std::path::Path;
use std::{env, fs, io};

use self::scan::SourceFile;

const LESSONS_DIR: &str = "../../lessons";
/// Set for packages, which include the editor that `npm run build` has bundled in `editor/`.
const EDITOR_VARIABLE: &str = "SQUALL_EMBED_EDITOR";
/// The manual's pages outside `docs/`.
const OTHER_PAGES: [&str; 10] = [
    "README.md",
    "GLOSSARY.md",
    "crates/squall-rpc/README.md",
    "deploy/sweep/README.md",
    "nodes/README.md",
    "nodes/python/README.md",
    "systems/chat/README.md",
    "systems/queue/README.md",
    "systems/raft-kv/README.md",
    "systems/store/README.md",
];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={LESSONS_DIR}");
    let lessons = scan::lesson_files(Path::new(LESSONS_DIR))?;

    // WebAssembly runs no services and shows no pages, and learners must download it.
    if env::var("CARGO_CFG_TARGET_FAMILY").is_ok_and(|family| family.contains("wasm")) {
        write_table("lessons", &lessons, include_for_checks)?;
        return write_table("projects", &[], include);
    }

    println!("cargo::rerun-if-changed=ui\ncargo::rerun-if-env-changed={EDITOR_VARIABLE}");
    println!("cargo::rerun-if-changed=ui/{}", bundle::DRAWING_DIR);
    let projects = scan::project_files(&Path::new(LESSONS_DIR).join("projects"))?;
    write_table("lessons", &lessons, include)?;
    write_table("projects", &projects, include)?;
    write_table("manual", &manual_files()?, include)?;
    write_table("ui", &page_files()?, include_page_file)
}

fn manual_files() -> io::Result<Vec<SourceFile>> {
    println!("cargo::rerun-if-changed=../../docs");
    let mut paths = Vec::from(OTHER_PAGES.map(str::to_owned));
    for entry in fs::read_dir("../../docs")? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') && name.ends_with(".md") {
            paths.push(format!("docs/{name}"));
        }
    }

    paths.sort();
    Ok(paths.into_iter().map(|path| (path.clone(), Path::new("../..").join(path))).collect())
}

fn page_files() -> io::Result<Vec<SourceFile>> {
    let mut files = Vec::new();
    for entry in fs::read_dir("ui")? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') && (name.ends_with(".js") || name.ends_with(".css")) {
            files.push((name, entry.path()));
        }
    }
    files.extend(bundle::BUNDLES.map(|name| (name.to_owned(), "ui".into())));
    files.sort();

    if env::var_os(EDITOR_VARIABLE).is_some() {
        files.push(("codemirror.js".to_owned(), "editor/codemirror.js".into()));
    }
    Ok(files)
}

/// Returns the expression for a file's text.
fn include((_, source): &SourceFile) -> io::Result<String> {
    // Cargo does not run this script again after a checkout is moved, so the path is relative.
    Ok(format!(r#"include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/", {source:?}))"#))
}

fn include_page_file(file: &SourceFile) -> io::Result<String> {
    let (name, source) = file;
    if source.is_dir() { Ok(format!("{:?}", bundle::bundle(source, name)?)) } else { include(file) }
}

/// Like [`include`], but without the programs and pictures, and with only the title of each text.
/// The worker supplies the one starter that a run needs; see `platform::read_starter`.
fn include_for_checks(file: &SourceFile) -> io::Result<String> {
    let (path, source) = file;
    if path.contains("/starter/") || path.contains("/solution/") || path.ends_with(".svg") {
        return Ok(format!("{:?}", ""));
    } else if path.ends_with(".lua") {
        return Ok(format!("{:?}", shrink_lua(&fs::read_to_string(source)?)));
    } else if !path.ends_with(".md") {
        return include(file);
    }
    Ok(format!("{:?}", fs::read_to_string(source)?.lines().next().unwrap_or_default()))
}

/// Removes a script's indentation and lines of comments, and keeps its line numbers. A line that
/// may be part of a string stays as it is.
fn shrink_lua(script: &str) -> String {
    if script.contains("[=") || script.contains("\\\n") {
        return script.to_owned();
    }

    let mut shrunk = String::new();
    let mut is_in_brackets = false;
    for line in script.lines() {
        let code = line.trim_start();
        if is_in_brackets {
            shrunk.push_str(line);
        } else if !code.starts_with("-- ") {
            shrunk.push_str(code);
        }
        shrunk.push('\n');

        let (opening, closing) = (line.rfind("[["), line.rfind("]]"));
        if opening.is_some() || closing.is_some() {
            is_in_brackets = opening > closing;
        }
    }
    shrunk
}

fn write_table(
    name: &str,
    files: &[SourceFile],
    text: fn(&SourceFile) -> io::Result<String>,
) -> io::Result<()> {
    let mut entries = String::new();
    for file in files {
        entries.push_str(&format!("({:?}, {}),\n", file.0, text(file)?));
    }
    let out = env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?;
    fs::write(Path::new(&out).join(format!("{name}.rs")), format!("&[{entries}]"))
}
