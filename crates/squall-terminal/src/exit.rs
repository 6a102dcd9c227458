//! Exit codes for commands that end without a verdict. The names and numbers follow `sysexits`.

use std::process::ExitCode;

use serde_json::json;

use crate::out::{escape_for_display, print_stderr};

/// An error that ends a command, with its exit code.
#[derive(Debug)]
pub struct Failure {
    code: u8,
    text: String,
    cause: Cause,
    /// A version of the message on one line, if the message has several.
    summary: Option<Box<str>>,
}

/// The cause of a [`Failure`], which callers use to choose a fallback.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// Nothing more is known.
    #[default]
    Other,
    /// A program did something that cannot be simulated. It may work in real time.
    NotSimulated,
    /// A program exceeded a limit of the simulation, without which it could do harm.
    OverLimit,
    /// Servers are running, but have not become ready for clients.
    NotReady,
    /// An application is running, but has responded to the first requests with errors.
    Rejected,
    /// An application has rejected the first requests with an HTTP response.
    RejectedOverHttp,
}

/// Invalid command-line usage.
const USAGE: u8 = 64;
/// Invalid input data.
pub const DATA: u8 = 65;
const NO_INPUT: u8 = 66;
/// A required resource is unavailable.
pub const ENVIRONMENT: u8 = 69;
/// A bug in squall.
pub const INTERNAL: u8 = 70;
const CANNOT_CREATE: u8 = 73;
const INPUT_OUTPUT: u8 = 74;
const CONFIGURATION: u8 = 78;
/// Interrupted by Ctrl-C.
pub const INTERRUPTED: u8 = 130;

impl Failure {
    fn new(code: u8, text: String) -> Self {
        // The message may quote a command or a log.
        let text = crate::secrets::mask_for_terminal(&text).into_owned();
        Self { code, text, cause: Cause::Other, summary: None }
    }

    /// Conflicting or invalid arguments (exit code 64).
    pub fn usage(text: impl Into<String>) -> Self {
        Self::new(USAGE, text.into())
    }

    /// A file is corrupt or has a newer format (exit code 65).
    pub fn data(text: impl Into<String>) -> Self {
        Self::new(DATA, text.into())
    }

    /// An input does not exist (exit code 66).
    pub fn no_input(text: impl Into<String>) -> Self {
        Self::new(NO_INPUT, text.into())
    }

    /// A node cannot be started (exit code 69).
    pub fn environment(text: impl Into<String>) -> Self {
        Self::new(ENVIRONMENT, text.into())
    }

    /// A file or directory cannot be created (exit code 73).
    pub fn cannot_create(text: impl Into<String>) -> Self {
        Self::new(CANNOT_CREATE, text.into())
    }

    /// A read or write failed (exit code 74).
    pub fn input_output(text: impl Into<String>) -> Self {
        Self::new(INPUT_OUTPUT, text.into())
    }

    /// The configuration is invalid (exit code 78).
    pub fn configuration(text: impl Into<String>) -> Self {
        Self::new(CONFIGURATION, text.into())
    }

    /// Sets the cause.
    #[must_use]
    pub fn with_cause(self, cause: Cause) -> Self {
        Self { cause, ..self }
    }

    /// Sets the version of the message that leaves out details, such as the lines of a log.
    #[must_use]
    pub fn with_summary(self, summary: String) -> Self {
        Self { summary: Some(crate::secrets::mask_for_terminal(&summary).into()), ..self }
    }

    /// Returns the cause.
    pub const fn cause(&self) -> Cause {
        self.cause
    }

    /// Returns the message without details.
    pub fn summary(&self) -> &str {
        self.summary.as_deref().unwrap_or(&self.text)
    }

    /// Returns the message.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the exit code.
    pub fn code(&self) -> u8 {
        self.code
    }

    /// Converts the failure into its message.
    pub fn into_text(self) -> String {
        self.text
    }

    /// Returns the last line of `--json` output, which reports the error with an `unknown` verdict.
    pub fn json_line(&self) -> String {
        let Self { code, text, .. } = self;
        let verdict = "unknown";
        json!({ "v": 1, "type": "verdict", "verdict": verdict, "exit": code, "error": text })
            .to_string()
    }

    /// Prints the error to stderr and returns its exit code.
    pub fn report(&self) -> ExitCode {
        print_stderr(&format!("squall: {}", escape_for_display(&self.text)));
        ExitCode::from(self.code)
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self::input_output(error.to_string())
    }
}
