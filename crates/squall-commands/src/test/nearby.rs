//! Detects a user's node nearby when no program was given. In that case a built-in node is tested,
//! and users may mistake its result for their own.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use super::command_line::CommandLine;
use super::program::{INTERPRETERS, is_executable};
use crate::cli::TestArgs;
use squall_terminal::out::{print_stderr, shell_quote};

/// Maximum number of files to inspect in a directory, and of bytes to read from each.
const FILES_MAX: usize = 200;
const BYTES_MAX: u64 = 64 << 10;
/// Suggested time limit. The default suits virtual time, and is too long for a program in real
/// time.
const TIME_LIMIT_S: &str = "10";

/// Path of a program that looks like a node, in the form that `--bin` accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DetectedNodeProgram(String);

impl DetectedNodeProgram {
    /// If no node was selected, looks for one in the current directory and in the directory that
    /// `squall new` creates for the workload.
    pub(super) fn find(args: &TestArgs, workload: &str) -> Option<Self> {
        let is_chosen =
            !args.bin.is_empty() || args.implementation.is_some() || args.cluster.is_some();
        if is_chosen || !args.args.is_empty() {
            return None;
        }
        [Path::new("."), &Path::new(".").join(workload)]
            .into_iter()
            .find_map(find_node_in)
            .map(Self)
    }

    /// Returns the command that tests this program instead of the built-in node.
    pub(super) fn test_command(&self, typed: &CommandLine) -> CommandLine {
        let typed = typed.clone().with_flag("--bin", &self.0);
        if typed.has_flag("--time-limit") {
            typed
        } else {
            typed.with_flag("--time-limit", TIME_LIMIT_S)
        }
    }

    /// Warns that the built-in node is being tested rather than this program.
    pub(super) fn warn_not_selected(&self, workload: &str) {
        let program = shell_quote(&self.0);
        print_stderr(&format!(
            "squall: no program given, so testing the built-in {workload} node, not {}; to test \
             yours, add --bin {program}",
            self.0
        ));
    }
}

/// Finds a node in a directory, preferring files named like `node.py`.
fn find_node_in(dir: &Path) -> Option<String> {
    let files = fs::read_dir(dir).ok()?.flatten().take(FILES_MAX);
    let mut paths: Vec<_> =
        files.map(|file| file.path()).filter(|path| looks_like_node(path)).collect();
    paths.sort_by_key(|path| (path.file_stem() != Some("node".as_ref()), path.clone()));
    paths.first().map(|path| path.display().to_string())
}

/// Returns whether a file looks like a node: a script that uses the protocol or squall's library,
/// or an executable named `node`.
fn looks_like_node(path: &Path) -> bool {
    let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
    if !path.is_file() || stem == "squall" {
        return false;
    }
    let Some(end) = path.extension() else { return stem == "node" && is_executable(path) };
    let is_script = INTERPRETERS.iter().any(|(_, ends)| ends.iter().any(|known| end == *known));
    let mut text = Vec::new();
    let is_read = is_script
        && File::open(path).is_ok_and(|it| it.take(BYTES_MAX).read_to_end(&mut text).is_ok());
    let text = String::from_utf8_lossy(&text);
    let uses_library = text.lines().any(|line| {
        let is_import = line.contains("import") || line.contains("require(");
        is_import && line.contains("squall") && line.contains("Node")
    });
    is_read && (uses_library || text.contains("init_ok"))
}
