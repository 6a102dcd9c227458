//! The configuration and errors of a node process.

use std::env::{self, VarError};
use std::fmt;
use std::io;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use squall_node::DiskError;

/// The configuration of a node process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The directory for the node's files (`SQUALL_DATA`). If unset, the disk is in memory.
    pub data: Option<PathBuf>,
    /// The seed for all of the node's random draws (`SQUALL_SEED`, in decimal or `0x`-prefixed
    /// hex). Defaults to the current time.
    pub seed: u64,
    /// Whether the node's notes are written to stderr (`SQUALL_NOTES=1`).
    pub notes: bool,
    /// Whether the harness provides the time (`SQUALL_TIMER=1`); see
    /// [`HarnessClock`](crate::HarnessClock).
    pub timer: bool,
}

impl Options {
    /// Reads the options from environment variables.
    ///
    /// # Errors
    /// Returns [`ServeError::Environment`] if the seed is not a number.
    pub fn from_environment() -> Result<Self, ServeError> {
        let seed = match env::var("SQUALL_SEED") {
            Ok(text) => parse_seed(&text).ok_or(ServeError::Environment { seed: text })?,
            Err(VarError::NotPresent) => unix_time_ns(),
            Err(VarError::NotUnicode(text)) => {
                let seed = text.to_string_lossy().into_owned();
                return Err(ServeError::Environment { seed });
            }
        };
        let data = env::var_os("SQUALL_DATA").filter(|it| !it.is_empty()).map(PathBuf::from);
        let is_on = |name: &str| env::var_os(name).is_some_and(|it| it == "1");
        Ok(Self { data, seed, notes: is_on("SQUALL_NOTES"), timer: is_on("SQUALL_TIMER") })
    }
}

fn parse_seed(text: &str) -> Option<u64> {
    match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).ok(),
        None => text.parse().ok(),
    }
}

/// Returns the current time in nanoseconds since 1970.
#[allow(clippy::disallowed_methods, reason = "this is where the wall clock is read")]
pub(crate) fn unix_time_ns() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_nanos()).unwrap_or(u64::MAX)
}

/// An error that stops a process before the end of its input.
#[derive(Debug)]
pub enum ServeError {
    /// The disk could not be opened, or a sync failed. No held message has been sent.
    Disk(DiskError),
    /// Stdin or stdout failed.
    Pipe(io::Error),
    /// `SQUALL_SEED` is not a number.
    Environment {
        /// The invalid value.
        seed: String,
    },
}

impl fmt::Display for ServeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disk(error) => write!(f, "{error}"),
            Self::Pipe(error) => write!(f, "I/O error on stdin or stdout: {error}"),
            Self::Environment { seed } => {
                write!(f, "SQUALL_SEED is not a decimal or 0x-prefixed hex number: {seed}")
            }
        }
    }
}

impl std::error::Error for ServeError {}

impl From<DiskError> for ServeError {
    fn from(error: DiskError) -> Self {
        Self::Disk(error)
    }
}

impl From<io::Error> for ServeError {
    fn from(error: io::Error) -> Self {
        Self::Pipe(error)
    }
}
