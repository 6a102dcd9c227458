//! Errors, each of which states whether its call may have taken effect.

use std::fmt;

use serde_json::{Value, json};

/// How far a failed call got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The handler did not run, and never will. The call is safe to repeat.
    NotExecuted,
    /// The handler ran, and returned this error.
    Failed,
    /// The handler may have run, or may still run.
    Unknown,
}

/// The error of a call.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Error {
    /// The JSON-RPC error code. Those from -32768 to -32000 are reserved.
    pub code: i64,
    /// A short description.
    pub message: String,
    /// Further details, or null.
    pub data: Value,
    /// How far the call got.
    pub outcome: Outcome,
    /// Whether this is the result of a call that this process made.
    pub(crate) is_from_call: bool,
}

impl Error {
    /// The message is not valid JSON or MessagePack.
    pub const PARSE_ERROR: i64 = -32_700;
    /// The message is not a request, or exceeds a limit.
    pub const INVALID_REQUEST: i64 = -32_600;
    /// The service has no such method.
    pub const METHOD_NOT_FOUND: i64 = -32_601;
    /// The parameters do not fit the method.
    pub const INVALID_PARAMS: i64 = -32_602;
    /// The handler panicked, a call that it made failed, or its response is unreadable.
    pub const INTERNAL_ERROR: i64 = -32_603;
    /// The server has restarted or discarded the token, so it cannot tell whether the call ran.
    pub const UNKNOWN_TOKEN: i64 = -32_001;
    /// An earlier attempt with the same token is still running.
    pub const IN_PROGRESS: i64 = -32_002;
    /// The client received no response. This code never appears on the wire.
    pub const NO_RESPONSE: i64 = -32_003;

    /// Creates an application error, for a handler to return.
    pub fn new(code: i64, message: impl Into<String>) -> Self {
        let outcome = match code {
            Self::PARSE_ERROR | Self::INVALID_PARAMS..=Self::INVALID_REQUEST => {
                Outcome::NotExecuted
            }
            -32_768..=-32_000 => Outcome::Unknown,
            _ => Outcome::Failed,
        };
        Self { code, message: message.into(), data: Value::Null, outcome, is_from_call: false }
    }

    /// Adds details.
    #[must_use]
    pub fn with_data(self, data: impl Into<Value>) -> Self {
        Self { data: data.into(), ..self }
    }

    /// Returns the error that a server sends when its handler returns this one. The error of a
    /// nested call is wrapped, since its code says nothing about the outer call's effects.
    pub(crate) fn wrap_if_nested(self) -> Self {
        if !self.is_from_call {
            return self;
        }
        Self::new(Self::INTERNAL_ERROR, "A nested call failed").with_data(self.to_json())
    }

    pub(crate) fn to_json(&self) -> Value {
        let mut object = json!({ "code": self.code, "message": self.message });
        if !self.data.is_null() {
            object["data"] = self.data.clone();
        }
        object
    }

    pub(crate) fn from_json(object: &Value) -> Self {
        let code = object["code"].as_i64().unwrap_or(Self::INTERNAL_ERROR);
        let message = object["message"].as_str().unwrap_or("The error has no message");
        Self::new(code, message).with_data(object["data"].clone())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outcome = match self.outcome {
            Outcome::NotExecuted => "not executed",
            Outcome::Failed => "failed",
            Outcome::Unknown => "outcome unknown",
        };
        write!(f, "{} (code {}, {outcome})", self.message, self.code)?;
        if self.data.is_null() { Ok(()) } else { write!(f, ": {}", self.data) }
    }
}

impl std::error::Error for Error {}
