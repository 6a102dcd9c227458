//! Exit codes for commands that end without a verdict. The names and numbers follow `sysexits`.

use std::fmt::Write as _;
use std::io::Write as _;
use std::panic::PanicHookInfo;
use std::process::ExitCode;

use serde_json::json;

use crate::out::plain;

/// An error that ends a command, with its exit code.
#[derive(Debug)]
pub(crate) struct Failure {
    code: u8,
    text: String,
}

/// Invalid command-line usage.
const USAGE: u8 = 64;
pub(crate) const DATA: u8 = 65;
const NO_INPUT: u8 = 66;
pub(crate) const ENVIRONMENT: u8 = 69;
/// A bug in squall.
pub(crate) const INTERNAL: u8 = 70;
const CANNOT_CREATE: u8 = 73;
const INPUT_OUTPUT: u8 = 74;
const CONFIGURATION: u8 = 78;
/// Interrupted by Ctrl-C.
pub(crate) const INTERRUPTED: u8 = 130;

impl Failure {
    /// Conflicting or invalid arguments (exit code 64).
    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self { code: USAGE, text: text.into() }
    }

    /// A file is corrupt or has a newer format (exit code 65).
    pub(crate) fn data(text: impl Into<String>) -> Self {
        Self { code: DATA, text: text.into() }
    }

    /// An input does not exist (exit code 66).
    pub(crate) fn no_input(text: impl Into<String>) -> Self {
        Self { code: NO_INPUT, text: text.into() }
    }

    /// A node cannot be started (exit code 69).
    pub(crate) fn environment(text: impl Into<String>) -> Self {
        Self { code: ENVIRONMENT, text: text.into() }
    }

    /// A file or directory cannot be created (exit code 73).
    pub(crate) fn cannot_create(text: impl Into<String>) -> Self {
        Self { code: CANNOT_CREATE, text: text.into() }
    }

    /// A read or write failed (exit code 74).
    pub(crate) fn input_output(text: impl Into<String>) -> Self {
        Self { code: INPUT_OUTPUT, text: text.into() }
    }

    /// The configuration is invalid (exit code 78).
    pub(crate) fn configuration(text: impl Into<String>) -> Self {
        Self { code: CONFIGURATION, text: text.into() }
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn code(&self) -> u8 {
        self.code
    }

    pub(crate) fn into_text(self) -> String {
        self.text
    }

    /// Returns the last line of `--json` output, which reports the error with an `unknown` verdict.
    pub(crate) fn json_line(&self) -> String {
        let Self { code, text } = self;
        let verdict = "unknown";
        json!({ "v": 1, "type": "verdict", "verdict": verdict, "exit": code, "error": text })
            .to_string()
    }

    /// Prints the error to stderr and returns its exit code.
    pub(crate) fn tell(&self) -> ExitCode {
        let mut err = std::io::stderr().lock();
        writeln!(err, "squall: {}", plain(&self.text)).ok();
        ExitCode::from(self.code)
    }
}

impl From<squall_workbench::RunError> for Failure {
    fn from(error: squall_workbench::RunError) -> Self {
        use squall_workbench::RunError;
        match error {
            RunError::Plan(text) => Self::data(text),
            RunError::Node(text) => Self::usage(text),
            RunError::Environment(text) => Self::environment(text),
        }
    }
}

impl From<squall_workbench::nodes::ServeError> for Failure {
    fn from(error: squall_workbench::nodes::ServeError) -> Self {
        use squall_workbench::nodes::ServeError;
        match error {
            ServeError::Arguments(text) => Self::usage(text),
            ServeError::Environment(text) => Self { code: CONFIGURATION, text },
            ServeError::Failed(text) => Self::input_output(text),
        }
    }
}

impl From<squall_workbench::StoreError> for Failure {
    fn from(error: squall_workbench::StoreError) -> Self {
        use squall_workbench::StoreError;
        let code = match &error {
            StoreError::Create(..) => CANNOT_CREATE,
            StoreError::Write(..) => INPUT_OUTPUT,
        };
        Self { code, text: error.to_string() }
    }
}

impl From<squall_workbench::KeptError> for Failure {
    fn from(error: squall_workbench::KeptError) -> Self {
        use squall_workbench::KeptError;
        match &error {
            KeptError::Read(..) => Self::no_input(error.to_string()),
            KeptError::Damaged(..) => Self::data(error.to_string()),
        }
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self::input_output(error.to_string())
    }
}

/// Reports a bug in squall: prints a one-line summary, writes the details to a file and exits with
/// code 70. A panic in a node is reported as part of its run instead, and a panic while drawing
/// only loses that diagram.
pub(crate) fn panicked(info: &PanicHookInfo<'_>) {
    if squall_world::is_in_node() || squall_workbench::is_drawing() {
        return;
    }
    let mut report = format!("squall {} panicked: {info}\n", env!("CARGO_PKG_VERSION"));
    let args: Vec<_> = std::env::args_os().collect();
    writeln!(report, "arguments: {args:?}").ok();
    writeln!(report, "{}", std::backtrace::Backtrace::force_capture()).ok();
    let path = std::env::temp_dir().join(format!("squall-report-{}.txt", std::process::id()));
    let kept = std::fs::write(&path, report);
    let place = match kept {
        Ok(()) => format!("please report it and attach {}", path.display()),
        Err(_) => "please report it and include this line and your command".to_owned(),
    };
    let what = format!("{info}").split_whitespace().collect::<Vec<_>>().join(" ");
    let mut err = std::io::stderr().lock();
    writeln!(err, "squall: this is a bug in squall, not in your node: {what}; {place}").ok();
    drop(err);
    std::process::exit(i32::from(INTERNAL));
}
