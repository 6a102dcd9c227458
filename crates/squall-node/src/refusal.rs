//! Errors as clients see them: a code, a text, and whether the request definitely had no effect.

use alloc::string::String;
use core::fmt;

/// The error codes of Maelstrom's protocol. Codes of 1000 and above are available to applications.
pub mod code {
    /// Indefinite: the request timed out.
    pub const TIMEOUT: u64 = 0;
    /// Definite: the destination node does not exist.
    pub const NODE_NOT_FOUND: u64 = 1;
    /// Definite: the request is not supported.
    pub const NOT_SUPPORTED: u64 = 10;
    /// Definite: the request cannot be served right now; retry later.
    pub const TEMPORARILY_UNAVAILABLE: u64 = 11;
    /// Definite: the request does not match the schema of its type.
    pub const MALFORMED_REQUEST: u64 = 12;
    /// Indefinite: something went wrong, possibly after the request took effect.
    pub const CRASH: u64 = 13;
    /// Definite: the request was aborted.
    pub const ABORT: u64 = 14;
    /// Definite: the requested data did not become available before the wait timed out.
    pub const NOT_YET: u64 = 15;
    /// Definite: the key does not exist.
    pub const KEY_DOES_NOT_EXIST: u64 = 20;
    /// Definite: the key already exists.
    pub const KEY_ALREADY_EXISTS: u64 = 21;
    /// Definite: the current value differs from the expected one.
    pub const PRECONDITION_FAILED: u64 = 22;
    /// Definite: the transaction was aborted because it conflicted with another.
    pub const TXN_CONFLICT: u64 = 30;
}

/// An error reply, either received or about to be sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// One of the constants in [`code`], or an application-defined code of 1000 or above.
    pub code: u64,
    /// A human-readable description.
    pub text: String,
}

impl Refusal {
    /// Returns `true` if the request definitely did not and will not take effect. Unknown codes are
    /// indefinite.
    #[must_use]
    pub const fn is_definite(&self) -> bool {
        matches!(self.code, 1 | 10 | 11 | 12 | 14 | 15 | 20 | 21 | 22 | 30)
    }

    /// Returns `true` if the error results from the state, such as a missing key or an unexpected
    /// value. Such an error is the final result, however often the request was retried. Other
    /// errors apply to a single attempt only.
    #[must_use]
    pub const fn is_state_error(&self) -> bool {
        matches!(self.code, 20 | 21 | 22 | 30)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error {}: {}", self.code, self.text)
    }
}
