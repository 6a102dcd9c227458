//! Runs the binary in a temporary directory, as a user would.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;

/// Path of the binary under test.
pub(crate) const SQUALL: &str = env!("CARGO_BIN_EXE_squall");

/// The closing lines of reports.
pub(crate) const HELD: &str = "Everything looks good! ヽ(‘ー`)ノ";
pub(crate) const BROKEN: &str = "Analysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻";
pub(crate) const UNKNOWN: &str = "Errors occurred during analysis, but no anomalies found. ಠ~ಠ";

/// A temporary working directory, removed on drop.
#[derive(Debug)]
pub(crate) struct Shell(tempfile::TempDir);

impl Shell {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().expect("a temporary directory"))
    }

    pub(crate) fn path(&self, inside: &str) -> PathBuf {
        self.0.path().join(inside)
    }

    pub(crate) fn read(&self, inside: &str) -> String {
        let path = self.path(inside);
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// Builds a command by splitting `line` on whitespace. The caller must add any arguments that
    /// contain spaces. `TESTED_BINARY` can name a release build, which makes slow tests faster.
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(std::env::var_os("TESTED_BINARY").unwrap_or(SQUALL.into()));
        command.args(line.split_whitespace()).current_dir(self.0.path()).stdin(Stdio::null());
        // Ensures that leftover temporary files are removed with the directory.
        command.env("TMPDIR", self.0.path());
        command.env("XDG_CACHE_HOME", concat!(env!("CARGO_TARGET_TMPDIR"), "/cache"));
        command.env("XDG_STATE_HOME", self.path("state"));
        command.env("PATH", &*PATH);
        // Otherwise, every Python node would compile its library again.
        command.env_remove("PYTHONDONTWRITEBYTECODE");
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("SQUALL_") {
                command.env_remove(name);
            }
        }
        // Simulated servers and commands would otherwise depend on today's date.
        command.env("SQUALL_START_TIME", "2026-01-01");
        command
    }

    pub(crate) fn run(&self, line: &str) -> CommandOutput {
        CommandOutput::from_output(line, self.command(line).output().unwrap())
    }
}

/// The exit code and output of a finished command.
#[derive(Debug)]
pub(crate) struct CommandOutput {
    pub(crate) command_line: String,
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl CommandOutput {
    pub(crate) fn from_output(line: &str, output: Output) -> Self {
        Self {
            command_line: line.to_owned(),
            code: output.status.code(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }

    /// Asserts that the command exited with `code`.
    #[track_caller]
    pub(crate) fn assert_code(&self, code: i32) -> &Self {
        assert_eq!(self.code, Some(code), "{self:#?}");
        self
    }

    /// Asserts that the last line of standard output is `closing`.
    #[track_caller]
    pub(crate) fn assert_last_line(&self, closing: &str) -> &Self {
        assert_eq!(self.stdout.lines().last(), Some(closing), "{self:#?}");
        self
    }

    /// Asserts that standard output contains `text`.
    #[track_caller]
    pub(crate) fn assert_stdout_contains(&self, text: &str) -> &Self {
        assert!(self.stdout.contains(text), "{text:?} is not in {self:#?}");
        self
    }

    /// Parses standard output, which must consist only of JSON lines.
    #[track_caller]
    pub(crate) fn json_lines(&self) -> Vec<Value> {
        let read = |line| serde_json::from_str(line).unwrap_or_else(|e| panic!("{e}: {self:#?}"));
        self.stdout.lines().map(read).collect()
    }

    /// Returns the last JSON line, which must be the verdict.
    #[track_caller]
    pub(crate) fn verdict(&self) -> Value {
        let last = self.json_lines().pop().unwrap_or_else(|| panic!("no line: {self:#?}"));
        assert_eq!(last["type"], "verdict", "{self:#?}");
        assert_eq!(last["exit"].as_i64(), self.code.map(i64::from), "{self:#?}");
        last
    }
}

/// Resolves a path relative to the repository root.
pub(crate) fn repo_path(inside: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(inside)
}

/// `$PATH`, with the real Python interpreter first. A version manager's shim would add over 100 ms
/// to the start of every node.
pub(crate) static PATH: std::sync::LazyLock<String> = std::sync::LazyLock::new(|| {
    let path = std::env::var("PATH").unwrap_or_default();
    let script = "import os, sys; print(os.path.dirname(sys.executable))";
    let found = Command::new("python3").args(["-c", script]).output().ok();
    let folder = found.and_then(|output| String::from_utf8(output.stdout).ok()).unwrap_or_default();
    let folder = folder.trim();
    // Moving a directory that is already listed could change which `node` or `go` is found.
    let is_new = !folder.is_empty() && !path.split(':').any(|listed| listed == folder);
    if is_new { format!("{folder}:{path}") } else { path }
});
