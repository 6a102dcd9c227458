//! Finds the source of a compiled Go program, such as a lesson's, so that it can be built again for
//! the recorder or a debugger.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::toolchain::run;

/// The text at the start of every Go binary's build information.
const MAGIC: &[u8] = b"\xff Go buildinf:";
/// Larger files are not searched for [`MAGIC`].
const BINARY_BYTES_MAX: u64 = 64 << 20;
/// The import path of a package that was built from a list of files.
const UNNAMED_PACKAGE: &str = "command-line-arguments";

pub(crate) fn is_go_binary(program: &Path) -> bool {
    let is_small = fs::metadata(program).is_ok_and(|it| it.len() <= BINARY_BYTES_MAX);
    // The linker aligns the build information to 16 bytes.
    let has_magic = |bytes: Vec<u8>| bytes.chunks(16).any(|it| it.starts_with(MAGIC));
    is_small && fs::read(program).is_ok_and(has_magic)
}

/// Returns the directory of a binary's main package. Its module must contain the binary or `root`.
pub(crate) fn find_source(binary: &Path, root: Option<&Path>) -> Option<PathBuf> {
    let information = run(Command::new("go").args(["version", "-m"]).arg(binary)).ok()?;
    let package = value_after(&information, "path")?;

    let mut directories =
        binary.ancestors().skip(1).chain(root.into_iter().flat_map(Path::ancestors));
    if package == UNNAMED_PACKAGE {
        // The binary may be in a subdirectory such as `bin`.
        return directories.take(2).chain(root).find(|it| super::is_source(it)).map(Path::to_owned);
    }
    directories.find_map(|directory| {
        let manifest = fs::read_to_string(directory.join("go.mod")).ok()?;
        let module = value_after(&manifest, "module")?.trim_matches('"');
        let below = Path::new(package).strip_prefix(module).ok()?;
        let source: PathBuf = directory.join(below).components().collect();
        super::is_source(&source).then_some(source)
    })
}

/// Returns the second word of the first line that starts with `keyword`.
fn value_after<'a>(text: &'a str, keyword: &str) -> Option<&'a str> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        if words.next() == Some(keyword) { words.next() } else { None }
    })
}
